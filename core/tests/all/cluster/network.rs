//! The simulated network itself. The testbed's tests cover its limited links under load.

use rumormill_core::cluster::Output;
use rumormill_core::cluster::network::{Bottleneck, Datagram, Impairment, Traffic};

use super::*;

fn builder() -> EndpointBuilder {
    Endpoint::builder().seeds([Network::address(0)])
}

fn three_nodes(seed: u64) -> Network {
    let mut network = Network::new(seed);
    network.conditions.delay = 10 * MS;
    for _ in 0..3 {
        network.start(builder()).expect("valid settings");
    }
    network.run_for(secs(10), |_, _, _, _| {});
    network
}

/// Node 1 broadcasts. Returns each receiver with its latency.
fn broadcast(network: &mut Network, wait: Duration) -> Vec<(usize, Duration)> {
    let sent_at = network.now;
    network.endpoints[1].broadcast(sent_at, "x").expect("capacity");
    let mut deliveries = Vec::new();
    network.run_for(wait, |node, _, now, output| {
        if let Output::Event(Event::Message { .. }) = output {
            deliveries.push((node, now - sent_at));
        }
    });
    deliveries
}

/// A network without delay, and a datagram from node 1 to node 0 that makes a packet of 1,000 bytes.
fn one_datagram() -> (Network, Datagram) {
    let mut network = Network::new(1);
    for _ in 0..2 {
        network.start(builder()).expect("valid settings");
    }
    network.now += secs(1);
    network.endpoints[1].handle_timeout(network.now);
    let mut datagram = network.intercept(1).expect("it has contacted its seed");
    datagram.contents.resize(972, 0);
    (network, datagram)
}

/// Sends three copies of a datagram, and returns when they arrive.
fn arrivals(network: &mut Network, datagram: &Datagram) -> Vec<Duration> {
    let sent_at = network.now;
    (0..3).for_each(|_| network.send(datagram.clone()));
    let next = || network.next_input(sent_at + secs(10)).map(|_| network.now - sent_at);
    std::iter::from_fn(next).collect()
}

#[test]
fn the_seed_determines_the_run() {
    let run = |seed| -> (Vec<_>, Traffic) {
        let mut network = three_nodes(seed);
        network.conditions.loss = 0.2;
        network.conditions.jitter = 30 * MS;
        let deliveries = (0..10).flat_map(|_| broadcast(&mut network, secs(1))).collect();
        assert!(network.traffic.lost > 0);
        (deliveries, network.traffic)
    };
    assert_eq!(run(1), run(1));
    assert_ne!(run(1), run(2));
}

#[test]
fn a_suspended_node_receives_only_after_it_has_resumed() {
    let mut network = three_nodes(1);
    network.conditions.suspended.insert(2);
    assert_eq!(broadcast(&mut network, secs(1)), [(0, 10 * MS)]);
    network.conditions.suspended.clear();
    network.run_for(secs(5), |_, _, _, _| {});
    assert_eq!(network.endpoints[2].metrics().delivered, 1);
}

#[test]
fn a_restarted_node_replaces_its_earlier_run_without_a_warning() {
    let mut network = three_nodes(1);
    network.conditions.suspended.insert(2);
    network.restart(2, builder()).expect("valid settings");
    network.run_for(secs(20), |_, _, _, output| {
        assert!(!matches!(output, Output::Event(Event::Warning(_))), "{output:?}");
    });
    let ids = Vec::from_iter(network.endpoints.iter().map(Endpoint::id));
    let members = network.endpoints[0].members();
    assert_eq!(Vec::from_iter(members.iter().filter(|it| it.is_live()).map(|it| it.id())), ids);
}

#[test]
fn a_limited_link_spaces_packets_and_drops_what_exceeds_its_queue() {
    let link = Bottleneck::new(8000.0, secs(1));
    let healthy = Impairment::default();
    for (node, impairment) in [(0, healthy.downlink(link)), (1, healthy.uplink(link))] {
        let (mut network, datagram) = one_datagram();
        network.conditions.impair(node, impairment);
        assert_eq!(arrivals(&mut network, &datagram), [secs(1), secs(2)]);
    }
}

#[test]
fn each_cut_loses_datagrams_and_counts_them() {
    let cuts: [fn(&mut Network); 6] = [
        |it| it.conditions.partition([0]),
        |it| _ = it.conditions.blocked.insert((1, 0)),
        |it| _ = it.conditions.lossy.insert((1, 0), 1.0),
        |it| _ = it.conditions.narrow.insert((1, 0), 999),
        |it| it.conditions.impair(0, Impairment::default().mtu(999)),
        |it| it.conditions.impair(1, Impairment::default().loss(1.0)),
    ];
    for cut in cuts {
        let (mut network, datagram) = one_datagram();
        network.conditions.blocked.insert((0, 1));
        network.conditions.narrow.insert((1, 0), 1000);
        assert_eq!(arrivals(&mut network, &datagram), [Duration::ZERO; 3]);
        cut(&mut network);
        assert_eq!(arrivals(&mut network, &datagram), []);
        assert_eq!((network.traffic.bytes, network.traffic.lost), (6000, 3));
    }
}
