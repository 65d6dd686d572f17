//! The replicated map.

mod group;
mod storage;
mod wire;

use std::collections::BTreeSet;
use std::ops::Range;

use group::Group;
use rumormill_contract::{Event, SocketPeer, Ticks};
use rumormill_protocols::protocols::map::{Map, Message, Replica, Request, Settings, Timer, Write};

use crate::common::{Machine, peer_at, sent, source};

fn check(seeds: Range<u64>) {
    let mut covered = BTreeSet::new();
    for seed in seeds {
        let mut group = Group::after_faults(seed);
        group.converge();
        covered.append(&mut group.covered);
    }
    assert_eq!(Vec::from_iter(covered), group::CASES);
}

#[test]
fn replicas_keep_their_promises_under_all_faults() {
    check(0..300);
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn replicas_keep_their_promises_in_many_runs() {
    check(0..20_000);
}

type Node = Machine<SocketPeer, Map<SocketPeer>>;

/// One of two nodes with an empty replica.
fn node(index: u8, settings: &Settings) -> Node {
    let map = Map::new(settings.clone(), index.into(), Replica::default());
    Machine::new(peer_at(index, 1), [peer_at(1 - index, 1)], map)
}

/// Passes an event to one node, and its messages to the other. Returns the replies.
fn step(
    from: &mut Node,
    event: Event<SocketPeer, Map<SocketPeer>>,
    to: &mut Node,
) -> Vec<Message<SocketPeer>> {
    let messages = sent(&from.act(event, &mut source(0))).into_iter();
    let replies = messages.flat_map(|(_, message)| sent(&to.receive(from.node.me(), message)));
    replies.map(|(_, reply)| reply).collect()
}

fn delete() -> Request<SocketPeer> {
    Request::Write(Write::new("key", None, 0))
}

/// The other node is behind at each digest, since all writes to it are lost.
#[test]
fn a_node_that_is_always_ahead_pulls_after_the_timeout() {
    let settings = Settings::every(Ticks(1));
    let [mut ahead, mut behind] = [0, 1].map(|index| node(index, &settings));
    for node in [&mut ahead, &mut behind] {
        node.ask(Request::Synchronized);
        node.ask(delete());
    }
    let pulled_at = (0..100).find(|_| {
        ahead.ask(delete());
        matches!(
            step(&mut behind, Event::Timer(Timer::Period), &mut ahead)[..],
            [Message::Query(_)]
        )
    });
    assert_eq!(pulled_at, Some(settings.timeout));
}

#[test]
fn a_purge_spreads_without_a_pass() {
    let [mut early, mut late] = [0, 1].map(|index| node(index, &Settings::every(Ticks(1))));
    step(&mut early, Event::Request(delete()), &mut late);
    step(&mut early, Event::Timer(Timer::Purge), &mut late);
    assert_eq!(late.node.protocol.replica().tombstones(), 1);
    for reply in step(&mut late, Event::Timer(Timer::Period), &mut early) {
        assert!(sent(&late.receive(early.node.me(), reply)).is_empty());
    }
    assert_eq!(late.node.protocol.replica(), early.node.protocol.replica());
}
