//! The cost of a new 64-byte message, and of a gossip interval, in the `Standard` stack, by the
//! number of origins.

use std::time::{Duration, Instant};

use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use rumormill_benches::{BATCH, FANOUT, Relay};
use rumormill_protocols::protocols::streams::Timer;

fn batch(relay: &mut Relay) -> Duration {
    let (segments, start) = (relay.segments(BATCH), Instant::now());
    let effects = relay.take(segments);
    let time = start.elapsed();
    assert_eq!(effects, (BATCH, BATCH * FANOUT));
    relay.rest();
    time
}

fn streams(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("streams");
    for origins in [1, 30, 100, 1000] {
        let mut relay = Relay::new(origins, 64);
        group.throughput(Throughput::Elements(BATCH as u64));
        group.bench_function(BenchmarkId::new("segments", origins), |bencher| {
            bencher.iter_custom(|batches| (0..batches).map(|_| batch(&mut relay)).sum());
        });
        group.throughput(Throughput::Elements(1));
        group.bench_function(BenchmarkId::new("period", origins), |bencher| {
            bencher.iter(|| relay.fire(Timer::Period));
        });
    }
}

criterion_group!(benches, streams);
criterion_main!(benches);
