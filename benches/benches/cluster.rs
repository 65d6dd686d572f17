//! Each call of `Cluster`, on loopback. A time is that of one call of each caller.

#[path = "../../io-tokio/tests/cluster/round_trips/calls.rs"]
mod calls;
#[path = "../fixtures/loopback.rs"]
mod loopback;
#[path = "../fixtures/timing.rs"]
mod timing;

use std::cell::LazyCell;
use std::hint::black_box;

use criterion::{Criterion, criterion_group, criterion_main};
use rumormill_benches::SIZES;
use rumormill_tokio::cluster::Cluster;

use self::calls::Call;
use self::loopback::group::NAME;
use self::loopback::{Loopback, group, ping};
use self::timing::time;

/// The last number exceeds the node's limits on calls in progress, so most callers wait.
const CALLERS: [u64; 4] = [1, 64, 500, 5000];

type Local = fn(&Cluster);

/// The calls that send no message.
const LOCAL: [(&str, Local); 6] = [
    ("Get", |node| drop(black_box(node.map().get("keys/1000")))),
    ("ListTen", |node| _ = black_box(node.map().list("keys/").take(10).count())),
    ("Watch", |node| drop(node.map().watch("other/"))),
    ("Members", |node| drop(black_box(node.members()))),
    ("Owner", |node| drop(black_box(node.placement(NAME).owner("key")))),
    ("GaugeAdd", |node| node.gauge(NAME).add(1.0).expect("it is valid")),
];

fn cluster(criterion: &mut Criterion) {
    for size in SIZES {
        let name = format!("cluster/{}", size.name);
        let loopback = LazyCell::new(|| Loopback::new(size));
        for call in Call::ALL {
            for callers in CALLERS {
                time(criterion, &name, &format!("{call:?}"), callers, |times| {
                    let Loopback { group, runtime } = &*loopback;
                    runtime
                        .block_on(call.repeat(group, callers, times))
                        .expect("the calls succeed");
                });
            }
        }
        for (call, make) in LOCAL {
            time(criterion, &name, call, 1, |times| {
                let node = loopback.group.caller();
                (0..times).for_each(|_| make(node));
            });
        }
    }
}

criterion_group!(name = benches; config = timing::settings(); targets = cluster);
criterion_main!(benches);
