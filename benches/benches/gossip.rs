//! The cost of one period of periodic gossip, with 1,000 origins in its duplicate filter and a full
//! buffer.

use criterion::{Criterion, criterion_group, criterion_main};
use rumormill_benches::gossip;
use rumormill_protocols::protocols::periodic_gossip::Mode;

const PAYLOAD: usize = 64;

fn tick(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("gossip tick");
    for mode in [Mode::Push, Mode::Pull, Mode::PushPull] {
        for buffer in [1, 16, 64] {
            let mut station = gossip(PAYLOAD, mode, buffer);
            group.bench_function(format!("{mode:?}, {buffer} rumors"), |bencher| {
                bencher.iter(|| station.rest());
            });
        }
    }
}

criterion_group!(benches, tick);
criterion_main!(benches);
