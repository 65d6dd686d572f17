//! Model checker throughput on the reference model: push gossip to one random peer, in rounds,
//! until all nodes are informed, without anonymous senders.

use criterion::{Criterion, SamplingMode, Throughput, criterion_group, criterion_main};
use rumormill_contract::Ticks;
use rumormill_contract::bytes::Bytes;
use rumormill_contract::util::seen::Memory;
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Exploration, Limits, explore};
use rumormill_engine::world::{Scheduler, Setting, Witness, World, group};
use rumormill_protocols::protocols::periodic_gossip::{
    Interest, Mode, PeriodicGossip, Request, Settings,
};

const NODES: u8 = 6;

/// The model's number of transitions, as counted by independent programs.
const TRANSITIONS: usize = 2_108_005;

fn reference_world(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("explore");
    group.sampling_mode(SamplingMode::Flat).sample_size(10);
    group.throughput(Throughput::Elements(TRANSITIONS as u64));
    group.bench_function(format!("reference world of {NODES} nodes"), |bencher| {
        bencher.iter_with_large_drop(explored);
    });
}

/// Explores from scratch, so that filling the memo of handler results is measured too.
fn explored() -> Exploration {
    let world = World::new(setting()).expect("a sound world");
    let exploration = explore(&world, &[], Limits::default()).expect("a small world");
    assert_eq!(exploration.graph.transitions(), TRANSITIONS);
    exploration
}

fn setting() -> Setting<PeriodicGossip<ModelPeer>, Witness> {
    let nodes = group(NODES, &PeriodicGossip::new(pushing()));
    let mut setting = Setting::new(nodes, Witness::default(), Scheduler::Rounds);
    setting.first_requests = vec![(ModelPeer(0), Request::Publish(Bytes::from_static(b"a")))];
    setting.stop = Some(Box::new(|at| at.alive().all(|l| !l.application.delivered.is_empty())));
    setting
}

fn pushing() -> Settings {
    Settings {
        mode: Mode::Push,
        fanout: 1,
        period: Ticks(1),
        hot: Interest::ForEver,
        buffer: 2,
        max_message: 1000,
        memory: Memory { origins: 4, forget_after: None },
    }
}

criterion_group!(benches, reference_world);
criterion_main!(benches);
