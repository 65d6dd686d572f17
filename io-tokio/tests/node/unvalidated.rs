//! The two policies for an address that has not completed a handshake: send it nothing, or send
//! within a budget.

use rumormill_core::Epoch;
use rumormill_core::driver::DriverConfig;
use rumormill_core::wire::{Header, MAGIC};

use crate::driver_pair::{Host, strict};
use crate::parrot::Word;
use crate::support::{EPOCH, frame_with, label, ring};

fn lenient() -> DriverConfig {
    let mut config = strict();
    config.accept_unvalidated = true;
    config
}

/// A word whose frame has 100 bytes.
const WORD: &[u8] = &[7; 88];

fn frame(to: Epoch) -> Vec<u8> {
    frame_with(Header { label: label(), from: EPOCH, to }, &Word(WORD.into()))
}

/// The bytes of the frames that the host has sent since the last call.
fn frame_bytes(host: &mut Host) -> usize {
    host.sent().iter().filter(|datagram| datagram.starts_with(&MAGIC)).map(Vec::len).sum()
}

#[test]
fn by_default_and_with_a_key_no_frame_is_accepted_or_sent() {
    let mut keyed = lenient();
    keyed.keys = Some(ring(1).into());
    for config in [strict(), keyed] {
        let mut host = Host::new(0, &config);
        host.receive(&frame(EPOCH));
        assert!(host.heard().is_empty() && host.sent().concat().len() <= 4);
        host.say(WORD);
        host.tick(40);
        assert_eq!(host.sent().iter().map(Vec::len).collect::<Vec<_>>(), [72; 5]);
        assert_eq!(host.driver.counters().outgoing.unanswered, 1);
    }
}

#[test]
fn a_valid_frame_earns_a_multiple_of_its_length() {
    for (to, earned) in [(Epoch::UNKNOWN, 300), (EPOCH, 6400), (Epoch(6), 0)] {
        let mut host = Host::new(0, &lenient());
        host.receive(&frame(to));
        (0..200).for_each(|_| host.say(WORD));
        assert_eq!(frame_bytes(&mut host), earned);
        host.receive(&frame(to));
        assert_eq!(frame_bytes(&mut host), earned, "the others have waited");
    }
}

#[test]
fn a_silent_address_gets_one_allowance_for_each_timeout() {
    let mut host = Host::new(0, &lenient());
    (0..100).for_each(|_| host.say(WORD));
    for (ticks, bytes) in [(15, 0), (1, 1200), (15, 0), (1, 1200), (100, 0)] {
        host.tick(ticks);
        assert_eq!(frame_bytes(&mut host), bytes);
    }
    let outgoing = host.driver.counters().outgoing;
    assert_eq!((outgoing.sent, outgoing.unanswered), (24, 76));
}

#[test]
fn a_short_frame_each_second_sustains_a_flow_for_an_hour() {
    let mut host = Host::new(0, &lenient());
    for _ in 0..3600 {
        host.receive(&frame(EPOCH));
        (0..5).for_each(|_| host.say(&[7; 1000]));
        host.tick(10);
        assert_eq!((host.heard().len(), host.sent().len()), (1, 5));
    }
}

#[test]
fn a_node_with_a_handshake_gets_each_frame_once_however_late_it_responds() {
    for theirs in [strict(), lenient()] {
        for delay in 0..16 {
            let (mut a, mut b) = (Host::new(0, &lenient()), Host::new(1, &theirs));
            for word in 0..40 {
                a.say(&[word]);
                if word >= delay {
                    a.settle(&mut b);
                }
                a.tick(1);
            }
            assert_eq!(b.heard().concat(), Vec::from_iter(0..40));
        }
    }
}

#[test]
fn credit_ends_when_a_strict_node_takes_the_address() {
    let (mut a, mut b) = (Host::new(0, &lenient()), Host::new(1, &strict()));
    a.receive(&frame(EPOCH));
    for word in [b"lost", b"next"] {
        a.say(word);
        a.settle(&mut b);
    }
    assert_eq!(b.heard(), [b"next"]);
}
