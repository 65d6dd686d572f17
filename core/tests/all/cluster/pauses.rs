//! A node that was suspended refreshes its member list before it confirms a share.

use rumormill_core::cluster::network::Network;
use rumormill_core::cluster::{Config, Endpoint, Requirement, SendError, Uncertainty};

use super::{MS, Nodes, joined};

const RESUMED: Result<u32, SendError> = Err(SendError::Uncertain(Uncertainty::Resumed));

/// Sends a message to all, and returns their number.
fn recipients(nodes: &mut Network, index: usize) -> Result<u32, SendError> {
    Ok(nodes.endpoints[index].send(nodes.now, "x", &Requirement::default())?.reach.of)
}

#[test]
fn a_member_that_joins_during_a_pause_is_counted() {
    for (suspended, outage) in [(vec![2], 0), (vec![1, 2], 0), (vec![1, 2], 4000)] {
        let mut nodes = joined(3, &Config::default());
        nodes.conditions.suspended.extend(suspended);
        nodes.wait(30_000 * MS);
        nodes.add(Endpoint::builder());
        nodes.wait(30_000 * MS);
        assert_eq!(recipients(&mut nodes, 2), RESUMED);

        // The network may come back later than the host.
        nodes.conditions.suspended.clear();
        nodes.conditions.partition([0]);
        nodes.conditions.partition([3]);
        nodes.wait(outage * MS);
        assert_eq!(recipients(&mut nodes, 2), RESUMED);
        nodes.conditions.heal();
        nodes.until(|nodes| recipients(nodes, 2).inspect(|all| assert_eq!(*all, 4)).is_ok());
    }
}

#[test]
fn the_system_time_shows_that_the_host_of_all_nodes_was_suspended() {
    let mut nodes = joined(3, &Config::default());
    nodes
        .endpoints
        .iter_mut()
        .for_each(|it| it.set_system_time(nodes.now, nodes.now + 60_000 * MS));
    assert_eq!(recipients(&mut nodes, 0), RESUMED);
    nodes.wait(100 * MS);
    assert_eq!([0, 1, 2].map(|index| recipients(&mut nodes, index)), [Ok(3); 3]);
}

#[test]
fn a_short_pause_or_one_of_a_lone_node_delays_nothing() {
    for (count, pause) in [(3, 3000), (1, 60_000)] {
        let mut config = Config::default();
        config.expected_size = Some(count as u32);
        let mut nodes = joined(count, &config);
        nodes.wait(4000 * MS);
        nodes.now += pause * MS;
        assert_eq!(recipients(&mut nodes, 0), Ok(count as u32));
    }
}

#[test]
fn a_pause_that_outlasts_the_retention_brings_no_departed_member_back() {
    let mut config = Config::default();
    config.probe_interval = Some(100 * MS);
    let mut nodes = joined(8, &config);
    nodes.conditions.suspended = [2, 3, 5].into();
    nodes.endpoints[4].leave_within(nodes.now, 1000 * MS);
    nodes.wait(750_000 * MS);
    assert_eq!(nodes.endpoints[0].members().len(), 4);

    nodes.conditions.suspended = [5].into();
    nodes.wait(10_000 * MS);
    assert_eq!([0, 1].map(|index| nodes.endpoints[index].members().len()), [6; 2]);
    assert_eq!([0, 1, 2, 3].map(|index| recipients(&mut nodes, index)), [Ok(6); 4]);
    nodes.conditions.suspended.clear();
    nodes.wait(10_000 * MS);
    assert_eq!([0, 2, 5].map(|index| recipients(&mut nodes, index)), [Ok(7); 3]);
}
