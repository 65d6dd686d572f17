//! Looks up the owners of keys beside the crate `hashring`, and prints the balance of the shards.

use std::hint::black_box;

use criterion::{BenchmarkId, Criterion, criterion_group, criterion_main};
use hashring::HashRing;
use rumormill_core::cluster::placement::{Candidate, Table};

fn names(cluster: u32, members: u32) -> impl Iterator<Item = String> {
    (0..members).map(move |number| format!("node-{cluster}-{number}"))
}

fn table(names: impl Iterator<Item = String>, shards: u32, owners: usize) -> Table<String> {
    Table::new(names, shards, owners, |name| Candidate::new(name)).expect("it is valid")
}

/// The ring is fastest with one point for each member, and needs about a hundred for a fair balance.
fn lookups(criterion: &mut Criterion) {
    let keys = Vec::from_iter((0..10_000).map(|number| format!("session/{number:08}")));
    let (mut keys, mut group) = (keys.iter().cycle(), criterion.benchmark_group("owners"));
    let mut key = || black_box(keys.next().expect("they repeat"));
    for members in [10, 1000] {
        for owners in [1, 3] {
            let table = table(names(0, members), 4096, owners);
            group.bench_function(BenchmarkId::new(format!("table of {owners}"), members), |it| {
                it.iter(|| table.owners(key()).for_each(|owner| _ = black_box(owner)));
            });
        }
        for points in [1, 100] {
            let mut ring = HashRing::new();
            ring.batch_add((0..members * points).map(|it| (it / points, it % points)).collect());
            group.bench_function(
                BenchmarkId::new(format!("hashring of {points}"), members),
                |it| {
                    it.iter(|| ring.get(key()));
                },
            );
        }
        group.bench_function(BenchmarkId::new("new table", members), |it| {
            it.iter(|| table(names(0, members), 4096, 1));
        });
    }
}

fn balance(_: &mut Criterion) {
    println!("the greatest share over a fair one: median and worst of 100 clusters");
    for shards in [256, 4096, 65_536] {
        for members in [3, 10, 50, 1000].into_iter().filter(|members| *members < shards) {
            let greatest =
                |cluster| table(names(cluster, members), shards, 1).shares().map(|it| it.1).max();
            let mut all = Vec::from_iter((0..100).filter_map(greatest));
            all.sort_unstable();
            let [median, worst] =
                [all[50], all[99]].map(|it| f64::from(it * members) / f64::from(shards));
            println!("{shards:6} shards, {members:4} members: {median:.2}, {worst:.2}");
        }
    }
}

criterion_group!(benches, balance, lookups);
criterion_main!(benches);
