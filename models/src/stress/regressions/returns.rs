//! A situation that the oracles do not judge, since one outage closely follows another.

use std::time::Duration;

use rumormill_core::cluster::map::Write;
use rumormill_core::cluster::network::Network;
use rumormill_core::cluster::{Endpoint, Stale};

const MINUTE: Duration = Duration::from_secs(60);

/// Runs the network until node 0 meets a condition, for at most a minute. Returns whether it does.
fn run_until(network: &mut Network, condition: impl Fn(&Endpoint) -> bool) -> bool {
    let end = network.now + MINUTE;
    while !condition(&network.endpoints[0]) && network.now < end {
        network.run_for(network.conditions.delay, |_, _, _, _| {});
    }
    condition(&network.endpoints[0])
}

/// Node 4 has written while it was cut off, and has failed. Node 0 has just recovered from an outage of its own.
fn before_the_return(seed: u64) -> Network {
    let mut network = Network::new(seed);
    network.conditions.delay = Duration::from_millis(5);
    network.start(Endpoint::builder()).expect("valid settings");
    for _ in 1..5 {
        network.start(Endpoint::builder().seeds([Network::address(0)])).expect("valid settings");
    }
    network.run_for(MINUTE / 2, |_, _, _, _| {});
    network.conditions.partition([4]);
    network.endpoints[4].map_write(network.now, &Write::put("missed", "")).expect("capacity");
    network.run_for(MINUTE / 2, |_, _, _, _| {});

    network.conditions.partition([0]);
    network.run_for(Duration::from_secs(5), |_, _, _, _| {});
    network.conditions.heal();
    network.conditions.partition([4]);
    assert!(run_until(&mut network, |node| node.map_freshness().is_ok()));
    network
}

/// Node 4 returns through its seed, node 0, which is stale until it has copied the list of node 4.
#[test]
fn a_map_catches_up_with_a_member_that_returns_during_a_repair() {
    for seed in 0..5 {
        let mut network = before_the_return(seed);
        let lost = network.endpoints[4].id();
        network.conditions.heal();
        assert!(run_until(&mut network, |node| node.member(lost).is_some_and(|it| it.is_live())));
        assert_eq!(network.endpoints[0].freshness(), Err(Stale::MembersUnsynchronized));
        assert!(run_until(&mut network, |node| node.map_freshness().is_ok()));
        assert!(network.endpoints[0].map_get("missed").is_some(), "seed {seed}");
    }
}
