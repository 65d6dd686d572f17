//! Nodes without a key complete a handshake, and then send their frames in plaintext.

use rumormill_contract::wire::{Malformed, VERSION};
use rumormill_protocols::driver::session::OpenError;

use super::network::{Network, label};
use crate::support::plain_sessions;

/// A frame, as far as sessions look at it.
const FRAME: &[u8] = &[b'r', b'm', VERSION, 0, 1, 0, 7];

#[test]
fn frames_travel_as_they_are_after_the_handshakes() {
    let mut network = Network::without_key(2);
    network.send(0, 1, FRAME);
    assert_eq!(network.recorded.len(), 1, "a greeting and nothing else");
    network.settle();
    network.send(1, 0, FRAME);
    network.settle();
    assert_eq!(network.arrived, [(0, 1, FRAME.to_vec()), (1, 0, FRAME.to_vec())]);
    let plain = network.recorded.iter().filter(|datagram| datagram.bytes == FRAME);
    assert_eq!((plain.count(), network.recorded.len()), (2, 5));
    assert_eq!((&network.refusals[..], network.dropped), (&[][..], 0));
}

#[test]
fn a_restarted_node_gets_a_new_handshake() {
    let mut network = Network::without_key(2);
    network.send(0, 1, FRAME);
    network.settle();
    (0..16).for_each(|_| network.tick());
    network.settle();
    network.nodes[1] = plain_sessions(label("tests"));
    network.take_arrived();
    for _ in 0..2 {
        network.send(0, 1, FRAME);
        network.settle();
    }
    assert_eq!(
        (network.take_arrived().len(), &network.refusals[..]),
        (1, &[OpenError::NoSession][..])
    );
}

#[test]
fn nodes_with_another_label_or_a_key_are_refused_with_the_reason() {
    let refusals = |from, to| {
        let mut network = Network::new(0);
        network.nodes = vec![from, to];
        network.send(0, 1, FRAME);
        network.settle();
        assert_eq!((&network.arrived[..], network.recorded.len()), (&[][..], 1));
        network.refusals
    };
    let plain = |cluster| plain_sessions(label(cluster));
    let with_key = || Network::new(1).nodes.remove(0);
    assert_eq!(refusals(plain("tests"), plain("others")), [Malformed::Label.into()]);
    assert_eq!(refusals(with_key(), plain("tests")), [OpenError::Encrypted]);
    assert_eq!(refusals(plain("tests"), with_key()), [OpenError::NotEncrypted]);
}

/// Each node sends to all others in turn, as in a cluster of the largest supported size.
#[test]
fn the_members_of_the_longest_list_get_one_handshake_each() {
    let mut network = Network::without_key(5001);
    for _ in 0..2 {
        for other in 1..5001 {
            network.send(0, other, FRAME);
            network.settle();
        }
    }
    assert_eq!((network.arrived.len(), network.recorded.len()), (10_000, 10_000 + 3 * 5000));
}
