//! A read and a write of the map with values of 100 bytes, beside those of a `BTreeMap`.

use std::collections::BTreeMap;
use std::hint::black_box;
use std::time::Duration;

use criterion::{BenchmarkId, Criterion, criterion_group, criterion_main};
use rumormill_benches::Identity;
use rumormill_contract::SocketPeer;
use rumormill_contract::bytes::Bytes;
use rumormill_core::cluster::Endpoint;
use rumormill_core::cluster::map::Write;

const VALUE: Bytes = Bytes::from_static(&[0; 100]);

fn map(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("map");
    for size in [1000_u64, 100_000, 1_000_000] {
        let keys: Vec<_> = (0..size)
            .map(|it| format!("{:016x}", it.wrapping_mul(0x9e37_79b9_7f4a_7c15)))
            .collect();
        let started = Endpoint::builder().start(SocketPeer::numbered(1), &[1; 32], Duration::ZERO);
        let (mut node, mut plain) = (started.expect("the settings are valid"), BTreeMap::new());
        let put = |node: &mut Endpoint, key: &str| {
            node.map_write(Duration::ZERO, &Write::put(key, VALUE)).expect("it fits");
        };
        for key in &keys {
            put(&mut node, key);
            plain.insert(key.clone(), VALUE.to_vec());
        }
        let mut keys = keys.iter().cycle();
        let mut bench = |name, operation: &mut dyn FnMut(&str)| {
            group.bench_function(BenchmarkId::new(name, size), |bencher| {
                bencher.iter(|| operation(keys.next().expect("they repeat")));
            });
        };
        bench("get", &mut |key| drop(black_box(node.map_get(key))));
        bench("BTreeMap::get", &mut |key| _ = black_box(plain.get(key)));
        bench("put", &mut |key| put(&mut node, key));
        bench("BTreeMap::insert", &mut |key| drop(plain.insert(key.into(), VALUE.to_vec())));
    }
}

criterion_group!(benches, map);
criterion_main!(benches);
