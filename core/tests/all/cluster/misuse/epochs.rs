//! Restarts with the same epoch.

use std::iter;

use rumormill_contract::{Epoch, SocketPeer};
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::map::Write;
use rumormill_core::cluster::network::Network;
use rumormill_core::cluster::placement::Options;
use rumormill_core::cluster::{Endpoint, Event, NotReady, Outcome, Requirement, SendError};

use super::{MS, Nodes, address, mentions, settled};

/// Three nodes with the epoch 1, of which the last has sent this many broadcasts.
fn after_broadcasts(count: usize) -> Network {
    let mut nodes = settled(3);
    for _ in 0..count {
        nodes.endpoints[2].broadcast(nodes.now, "old").expect("capacity");
        nodes.wait(1000 * MS);
    }
    assert_eq!(nodes.read(0), count as u64);
    nodes
}

fn restart(nodes: &mut Network, epoch: u64) {
    let id = SocketPeer::new(address(2), Epoch(epoch));
    let node = Endpoint::builder().seeds([address(0)]).start(id, &[9; 32], nodes.now);
    nodes.endpoints[2] = node.expect("valid settings");
}

/// Sends at the earliest moment at which the node gives a final answer.
fn send(nodes: &mut Network) -> Result<(), SendError> {
    let mut result = Ok(());
    nodes.until(|nodes| {
        result = nodes.endpoints[2].send(nodes.now, "new", &Requirement::default()).map(drop);
        !result.is_err_and(|it| it.is_transient())
    });
    result
}

#[test]
fn a_reused_epoch_is_noticed_before_the_first_confirmed_message() {
    for (count, has_left, downtime) in
        [(1, false, 0), (10, false, 0), (1, false, 60), (1, true, 5), (1, false, 1000)]
    {
        let mut nodes = after_broadcasts(count);
        match has_left {
            true => nodes.endpoints[2].leave_within(nodes.now, 1000 * MS),
            false => nodes.endpoints[2].abort(),
        }
        (0..10 * downtime).for_each(|_| nodes.step(100 * MS));
        restart(&mut nodes, 1);
        assert_eq!(send(&mut nodes), Err(SendError::EpochReused), "{count}, {downtime} s");
        assert!(mentions(&nodes.warnings(2), "epoch"));

        let node = &mut nodes.endpoints[2];
        assert_eq!(node.readiness(), Err(NotReady::EpochReused));
        assert_eq!(node.broadcast(nodes.now, ""), Err(SendError::EpochReused));
        assert_eq!(node.publish(nodes.now, "topic", ""), Err(SendError::EpochReused.into()));
        let write = node.map_write(nodes.now, &Write::put("key", ""));
        assert!(write.is_err_and(|it| !it.is_transient()));
    }
}

#[test]
fn nothing_is_confirmed_whichever_datagram_of_the_join_is_lost() {
    let mut accepted = 0;
    for lost in 1..30 {
        let mut nodes = after_broadcasts(3);
        restart(&mut nodes, 1);
        let mut datagrams = 0;
        let mut has_sent = false;
        for _ in 0..1500 {
            has_sent = has_sent
                || nodes.endpoints[2].send(nodes.now, "new", &Requirement::default()).is_ok();
            nodes.step_with(10 * MS, |_| {
                datagrams += 1;
                datagrams != lost
            });
        }
        let node = &mut nodes.endpoints[2];
        let is_met = |it| matches!(it, Event::Outcome { outcome: Outcome::Met(_), .. });
        assert!(!iter::from_fn(|| node.poll_event()).any(is_met), "{lost}");
        assert_eq!(node.readiness(), Err(NotReady::EpochReused), "{lost}");
        assert_eq!(node.flushed().is_err(), has_sent);
        accepted += u32::from(has_sent);
    }
    assert!(accepted > 0, "no loss has delayed the detection");
}

#[test]
fn publications_reveal_a_reused_epoch_too() {
    let mut nodes = settled(3);
    nodes.endpoints[0].subscribe(nodes.now, "topic").expect("a valid pattern");
    let count_confirmed = |nodes: &mut Network| {
        for _ in 0..10 {
            let _may_be_refused = nodes.endpoints[2].publish_confirmed(
                nodes.now,
                "topic",
                "",
                &Requirement::default(),
            );
            nodes.wait(3000 * MS);
        }
        let events = iter::from_fn(|| nodes.endpoints[2].poll_event());
        events
            .filter(|it| matches!(it, Event::PublicationOutcome { outcome: Outcome::Met(_), .. }))
            .count()
    };
    assert!(count_confirmed(&mut nodes) > 0);
    restart(&mut nodes, 1);
    assert_eq!(count_confirmed(&mut nodes), 0);
    assert_eq!(nodes.endpoints[2].readiness(), Err(NotReady::EpochReused));
}

#[test]
fn a_node_with_a_reused_epoch_may_still_drain() {
    let mut nodes = after_broadcasts(1);
    restart(&mut nodes, 1);
    nodes.endpoints[2].set_metadata(nodes.now, "c".into(), [].into(), 0.0).expect("a valid name");
    nodes.endpoints[2].serve_shards(nodes.now, "rooms", Options::default()).expect("valid options");
    assert_eq!(send(&mut nodes), Err(SendError::EpochReused));
    assert_eq!(nodes.endpoints[2].set_shard_weight(nodes.now, "rooms", 0), Ok(()));
}

#[test]
fn a_greater_epoch_raises_no_alarm() {
    let mut nodes = after_broadcasts(10);
    restart(&mut nodes, 2);
    assert_eq!(send(&mut nodes), Ok(()));
    nodes.wait(20_000 * MS);
    assert_eq!(nodes.read(0), 1);
    assert_eq!(nodes.endpoints[2].readiness(), Ok(()));
}
