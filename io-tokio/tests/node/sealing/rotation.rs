//! Replacing the key of a cluster while messages flow.

use rumormill_protocols::driver::session::{KeyState, OpenError, Sessions};
use rumormill_protocols::keys::KeyRefused;
use rumormill_tokio::{KeyId, MAX_KEYS};

use super::network::{Network, ring};

fn id(key: u8) -> KeyId {
    ring(&[key]).keys()[0].id()
}

fn states(node: &Sessions) -> Vec<(KeyId, bool, usize)> {
    let state = |KeyState { id, is_active, sessions }| (id, is_active, sessions);
    node.keys().into_iter().map(state).collect()
}

/// Each node sends to each other one, and all frames arrive.
fn talk(network: &mut Network) {
    network.take_arrived();
    let nodes = network.nodes.len();
    for from in 0..nodes {
        (0..nodes).filter(|&to| to != from).for_each(|to| network.send(from, to, b"word"));
    }
    network.settle();
    assert_eq!(network.arrived.len(), nodes * (nodes - 1));
    for _ in 0..16 {
        network.tick();
        network.settle();
    }
}

#[test]
fn the_key_of_a_cluster_is_replaced_without_a_lost_frame() {
    let mut network = Network::new(4);
    talk(&mut network);
    for step in 0..3 {
        for node in 0..4 {
            let sessions = &mut network.nodes[node];
            match step {
                0 => sessions.install(&ring(&[2]).keys()[0]),
                1 => sessions.activate(id(2)),
                _ => sessions.retire(id(1)),
            }
            .expect("the steps have this order");
            talk(&mut network);
        }
    }
    assert_eq!(states(&network.nodes[3]), [(id(2), true, 3)]);
    assert_eq!((&network.refusals[..], network.dropped), (&[][..], 0));
}

/// The other node refuses handshakes with the next key, so the session with the previous key
/// remains in use.
#[test]
fn a_node_without_the_next_key_is_reached_with_the_previous_one() {
    let mut network = Network::new(2);
    talk(&mut network);
    network.nodes[0].install(&ring(&[2]).keys()[0]).expect("there is room");
    network.nodes[0].activate(id(2)).expect("it is installed");
    talk(&mut network);
    assert_eq!(states(&network.nodes[0]), [(id(2), true, 0), (id(1), false, 1)]);
    assert!(network.refusals.iter().all(|reason| *reason == OpenError::UnknownKey { id: id(2) }));
    // A retired key ends its sessions.
    network.nodes[0].retire(id(1)).expect("it is not active");
    network.take_arrived();
    network.send(1, 0, b"with the previous key");
    network.settle();
    assert_eq!(network.arrived, []);
}

#[test]
fn nodes_with_different_active_keys_do_not_replace_their_session_without_end() {
    let mut network = Network::new(2);
    for (node, keys) in [[1, 2], [2, 1]].iter().enumerate() {
        network.nodes[node] = network.process(&ring(keys), "tests");
    }
    (0..10).for_each(|_| talk(&mut network));
    let hellos = network.recorded.iter().filter(|datagram| datagram.bytes[3] == 1).count();
    assert!(hellos <= 2, "{hellos} greetings");
}

#[test]
fn an_impossible_change_is_refused() {
    let mut node = Network::new(1).nodes.remove(0);
    assert_eq!(node.activate(id(2)), Err(KeyRefused::Unknown { id: id(2) }));
    assert_eq!(node.retire(id(2)), Err(KeyRefused::Unknown { id: id(2) }));
    assert_eq!(node.retire(id(1)), Err(KeyRefused::Active { id: id(1) }));
    for key in 1..=MAX_KEYS as u8 {
        assert_eq!(node.install(&ring(&[key]).keys()[0]), Ok(()));
    }
    assert_eq!(node.install(&ring(&[99]).keys()[0]), Err(KeyRefused::TooMany));
    assert_eq!(node.keys().len(), MAX_KEYS);
}
