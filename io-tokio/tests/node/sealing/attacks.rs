//! What an attacker without the key can do with datagrams: record, repeat, redirect and change them.

use proptest::prelude::*;
use rumormill_contract::wire::{Malformed, VERSION};
use rumormill_protocols::driver::session::OpenError;

use super::network::{Datagram, Network, address, ring};

fn acquainted() -> Network {
    acquaint(Network::new(3))
}

/// Two nodes that have exchanged frames both ways, after the state of their handshakes has expired.
fn acquaint(mut network: Network) -> Network {
    for frame in 0..20 {
        let frame = [&[b'r', b'm', VERSION][..], &[frame; 30]].concat();
        network.send(0, 1, &frame);
        network.send(1, 0, &frame);
        network.settle();
    }
    (0..16).for_each(|_| network.tick());
    network.settle();
    assert_eq!(network.take_arrived().len(), 40);
    network.refusals.clear();
    network
}

/// The node still understands the other one.
fn assert_acquainted(network: &mut Network) {
    network.take_arrived();
    network.send(0, 1, b"still there?");
    network.send(1, 0, b"yes");
    network.settle();
    let expected = [(0, 1, b"still there?".to_vec()), (1, 0, b"yes".to_vec())];
    assert_eq!(network.take_arrived(), expected);
}

#[test]
fn recorded_datagrams_change_nothing() {
    let mut network = acquainted();
    let recorded = network.recorded.clone();
    for datagrams in [recorded.clone(), recorded.into_iter().rev().collect()] {
        for datagram in datagrams {
            network.deliver(datagram);
            network.settle();
        }
        assert_eq!(network.arrived, []);
        assert_acquainted(&mut network);
    }
    assert!(network.refusals.iter().filter(|reason| **reason == OpenError::Replayed).count() >= 80);
}

#[test]
fn recorded_datagrams_change_nothing_after_a_restart_of_the_receiver_or_of_both() {
    for restarted in [&[1][..], &[0, 1]] {
        let mut network = acquainted();
        restarted.iter().for_each(|&node| network.restart(node));
        for datagram in network.recorded.clone() {
            network.deliver(datagram);
            // The real nodes react to the replies of the deceived ones.
            network.settle();
        }
        assert_eq!(network.arrived, []);
        (0..16).for_each(|_| network.tick());
        network.settle();
        network.send(0, 1, b"The first one may find that the session is gone.");
        network.settle();
        assert_acquainted(&mut network);
    }
}

/// The sessions of 8192 nodes are remembered.
#[test]
fn recorded_datagrams_change_nothing_after_their_session_was_forgotten_for_others() {
    let mut network = Network::new(8194);
    network.send(1, 0, b"remember me");
    network.settle();
    let recorded = network.recorded.clone();
    for other in 2..8194 {
        network.send(other, 0, b"a newcomer");
        network.settle();
    }
    network.take_arrived();
    network.refusals.clear();
    let to_zero = recorded.into_iter().filter(|datagram| datagram.to == 0);
    to_zero.for_each(|datagram| network.deliver(datagram));
    assert_eq!(
        (network.take_arrived(), &network.refusals[..]),
        (vec![], &[OpenError::Replayed, OpenError::NoSession][..])
    );
}

#[test]
fn a_datagram_is_accepted_only_from_its_sender_and_by_its_receiver() {
    let mut network = acquainted();
    network.send(0, 1, b"for one");
    let datagram = network.take();
    // To another node, from another address, and back to its sender.
    for (from, to) in [(0, 2), (2, 1), (1, 0)] {
        network.deliver(Datagram { from, to, ..datagram.clone() });
    }
    assert_eq!(network.refusals, [OpenError::NoSession, OpenError::NoSession, OpenError::Forged]);
    network.in_flight.clear();
    network.deliver(datagram);
    assert_eq!(network.arrived, [(0, 1, b"for one".to_vec())]);
}

#[test]
fn a_handshake_is_accepted_only_from_its_address_and_never_by_its_sender() {
    let mut network = Network::new(3);
    network.send(0, 1, b"hello");
    let hello = network.take();
    network.deliver(Datagram { from: 1, to: 0, ..hello.clone() });
    assert_eq!(network.refusals, [OpenError::Source]);
    network.deliver(hello);
    let challenge = network.take();
    network.deliver(Datagram { to: 2, ..challenge.clone() });
    assert_eq!(network.refusals[1..], [OpenError::Unsolicited]);
    network.deliver(challenge);
    let answer = network.take();
    network.deliver(Datagram { from: 2, ..answer });
    assert_eq!(network.refusals[2..], [OpenError::Unsolicited]);
}

#[test]
fn a_forged_challenge_does_not_take_the_place_of_the_real_one() {
    let mut network = Network::new(2);
    network.send(0, 1, b"a secret");
    let hello = network.take();
    network.deliver(hello);
    let challenge = network.take();
    for place in 8..challenge.bytes.len() {
        let mut forged = challenge.clone();
        forged.bytes[place] ^= 1;
        network.deliver(forged);
    }
    assert!(network.refusals.iter().all(|reason| *reason == OpenError::Forged));
    assert_eq!((network.refusals.len(), network.in_flight.len()), (64, 0));
    network.deliver(challenge);
    network.settle();
    assert_eq!(network.arrived, [(0, 1, b"a secret".to_vec())]);
}

#[test]
fn nodes_with_another_key_or_label_ignore_each_other() {
    for (keys, cluster) in [(&[2][..], "tests"), (&[1], "others")] {
        let mut network = Network::new(2);
        network.nodes[1] = network.process(&ring(keys), cluster);
        network.send(0, 1, b"a secret");
        network.settle();
        let other = ring(&[1]).keys()[0].id();
        let expected = if cluster == "tests" {
            OpenError::UnknownKey { id: other }
        } else {
            OpenError::Forged
        };
        assert_eq!((&network.arrived[..], &network.refusals[..]), (&[][..], &[expected][..]));
        assert_eq!(network.recorded.len(), 1, "there is no reply");
    }
}

#[test]
fn another_format_is_refused_with_its_reason() {
    let mut network = acquainted();
    let mut refused = |bytes: &[u8]| {
        network.nodes[1].open(&mut bytes.to_vec(), address(0)).expect_err("it is not a datagram")
    };
    assert_eq!(refused(&[b'r', b'm', VERSION, 0]), OpenError::NotEncrypted);
    assert_eq!(refused(b""), Malformed::Foreign.into());
    assert_eq!(refused(b"GET /"), Malformed::Foreign.into());
    assert_eq!(refused(b"rs"), Malformed::Garbled.into());
    assert_eq!(refused(b"rs\xff\0"), Malformed::Version { version: 255 }.into());
    assert_eq!(refused(&[b'r', b's', VERSION, 9]), Malformed::UnknownKind { tag: 9 }.into());
    for kind in 0..5 {
        assert_eq!(refused(&[b'r', b's', VERSION, kind, 1]), Malformed::Garbled.into());
    }
}

/// An attacker can give its datagrams the address of a victim.
#[test]
fn an_address_that_has_not_answered_gets_no_more_bytes_than_came_from_there() {
    for network in [Network::new(3), Network::without_key(3)] {
        let mut network = acquaint(network);
        let victim = 2;
        let mut received = 0;
        for datagram in network.recorded.clone() {
            received += datagram.bytes.len();
            network.deliver(Datagram { from: victim, ..datagram });
            let sent = network.in_flight.drain(..).filter(|datagram| datagram.to == victim);
            let sent: usize = sent.map(|datagram| datagram.bytes.len()).sum();
            assert!(sent <= received, "{sent} for {received}");
            received -= sent;
        }
        assert_eq!(network.arrived, []);
    }
}

#[test]
fn a_forged_notice_of_an_unknown_session_costs_a_handshake_in_a_while() {
    let mut network = acquainted();
    network.send(0, 1, b"observed");
    let mut forged = network.in_flight[0].bytes[..16].to_vec();
    forged[3] = 4;
    network.settle();
    let before = network.recorded.len();
    for _ in 0..100 {
        network.deliver(Datagram { from: 1, to: 0, bytes: forged.clone() });
    }
    assert_eq!(network.recorded.len(), before + 1);
    assert_acquainted(&mut network);
}

proptest! {
    /// Datagrams of all kinds, with changed bytes, shortened or extended.
    #[test]
    fn a_changed_datagram_is_refused(
        chosen in any::<prop::sample::Index>(),
        place in any::<prop::sample::Index>(),
        change in 1..=u8::MAX,
        length in prop::option::of(0..200_usize),
    ) {
        let mut network = acquainted();
        network.send(0, 1, b"the last one");
        network.send(2, 1, b"the first one");
        let last: Vec<_> = network.in_flight.drain(..).collect();
        let all = [network.recorded.clone(), last].concat();
        let Datagram { from, to, mut bytes } = all[chosen.index(all.len())].clone();
        match length {
            Some(length) if length != bytes.len() => bytes.resize(length, change),
            _ => {
                let place = place.index(bytes.len());
                bytes[place] ^= change;
            }
        }
        let refused = network.nodes[to].open(&mut bytes, address(from));
        // A changed notice may be about another session.
        prop_assert!(refused.is_err() || bytes.get(3) == Some(&4), "{:?}", refused);
        prop_assert_eq!(network.nodes[to].is_handshaking(), to == 2);
        assert_acquainted(&mut network);
    }
}
