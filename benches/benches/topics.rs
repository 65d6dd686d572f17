//! The time for a node to publish to its own subscription and read the message. It should not
//! depend on the number of unrelated subscriptions.

use std::hint::black_box;
use std::time::Duration;

use criterion::{BenchmarkId, Criterion, criterion_group, criterion_main};
use rumormill_benches::Identity;
use rumormill_contract::SocketPeer;
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::{Config, Endpoint};

const NOW: Duration = Duration::ZERO;

fn topics(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("topics");
    for unrelated in [0, 100, 10_000] {
        let mut config = Config::default();
        config.expected_size = Some(1);
        let started =
            Endpoint::builder().config(config).start(SocketPeer::numbered(1), &[1; 32], NOW);
        let mut node = started.expect("the settings are valid");
        for number in 0..unrelated {
            let patterns =
                [format!("orders.{number}.*"), format!("*.eu.{number}"), format!("{number}.>")];
            node.subscribe(NOW, &patterns[number % 3]).expect("it is valid");
        }
        let id = node.subscribe(NOW, "orders.*.new").expect("it is valid");
        let _learns = node.publish(NOW, "other", "");
        group.bench_function(BenchmarkId::new("publish and read", unrelated), |bencher| {
            bencher.iter(|| {
                node.publish(NOW, black_box("orders.eu.new"), "two pizzas").expect("it is read");
                node.poll_subscription(NOW, id).expect("it matches")
            });
        });
    }
}

criterion_group!(benches, topics);
criterion_main!(benches);
