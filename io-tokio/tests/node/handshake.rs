//! What waits for the handshake, and what the handshake reports when settings differ.

use proptest::prelude::*;
use rumormill_contract::wire::Label;
use rumormill_protocols::driver::session::Parameters;
use rumormill_protocols::driver::{DriverConfig, Mismatch};

use crate::driver_pair::{Host, base_config, peer};
use crate::parrot::Word;
use crate::support::{frame, ring};

const USUAL: Option<Parameters> = Some(Parameters::new(1200, false));
const LARGER: Option<Parameters> = Some(Parameters::new(1400, false));

fn config(key: Option<u8>, parameters: Option<Parameters>) -> DriverConfig {
    let mut config = base_config();
    (config.keys, config.parameters) = (key.map(ring), parameters);
    config
}

fn relabelled(mut config: DriverConfig) -> DriverConfig {
    config.label = Label::new("others").expect("it is short");
    config
}

/// Two hosts, the first of which has a word for the second.
fn dial(ours: &DriverConfig, theirs: &DriverConfig) -> (Host, Host) {
    let mut initiator = Host::new(0, ours);
    initiator.say(b"word");
    (initiator, Host::new(1, theirs))
}

#[test]
fn no_frame_is_accepted_or_sent_without_a_handshake() {
    for key in [None, Some(1)] {
        let mut host = Host::new(0, &config(key, None));
        host.receive(&frame(&Word("word".into())));
        assert!(host.heard().is_empty());
        assert!(host.sent().concat().len() <= 4);

        host.say(b"word");
        host.tick(40);
        assert_eq!(Vec::from_iter(host.sent().iter().map(Vec::len)), [72; 5]);
        assert_eq!(host.driver.counters().outgoing.unanswered, 1);
    }
}

#[test]
fn a_peer_gets_each_frame_once_however_late_it_responds() {
    for delay in 0..16 {
        let (mut a, mut b) = (Host::new(0, &base_config()), Host::new(1, &base_config()));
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

#[test]
fn different_parameters_prevent_a_session_and_both_sides_name_them() {
    let limits = |ours, theirs| Mismatch::MaxDatagram { ours, theirs: Some(theirs) };
    let overlay = |ours| Mismatch::Overlay { ours };
    for key in [None, Some(1)] {
        for (theirs, here, there) in [
            (LARGER, limits(1200, 1400), limits(1400, 1200)),
            (Some(Parameters::new(1200, true)), overlay(false), overlay(true)),
        ] {
            let (mut a, mut b) = dial(&config(key, USUAL), &config(key, theirs));
            assert_eq!(a.settle(&mut b), [72, 72]);
            assert_eq!(a.driver.poll_mismatch(), Some((peer(1).address(), here)));
            assert_eq!(b.driver.poll_mismatch(), Some((peer(0).address(), there)));
            a.tick(16);
            assert_eq!(a.driver.counters().outgoing.unanswered, 1);
        }
    }
}

#[test]
fn equal_or_absent_parameters_are_accepted() {
    for key in [None, Some(1)] {
        for (ours, theirs) in [(USUAL, USUAL), (LARGER, None), (None, LARGER)] {
            let (mut a, mut b) = dial(&config(key, ours), &config(key, theirs));
            a.settle(&mut b);
            assert_eq!(b.heard(), [b"word"]);
            assert_eq!((a.driver.poll_mismatch(), b.driver.poll_mismatch()), (None, None));
        }
    }
}

#[test]
fn an_initiator_with_parameters_learns_that_the_key_or_the_label_differs() {
    for (key, theirs, expected) in [
        (Some(1), config(None, USUAL), Mismatch::Encryption { ours: true }),
        (None, config(Some(1), USUAL), Mismatch::Encryption { ours: false }),
        (Some(1), config(Some(2), None), Mismatch::KeyRejected { ours: ring(1).ids()[0] }),
        (Some(1), relabelled(config(Some(1), USUAL)), Mismatch::Label),
        (None, relabelled(config(None, USUAL)), Mismatch::Label),
    ] {
        let (mut a, mut b) = dial(&config(key, USUAL), &theirs);
        assert_eq!(a.settle(&mut b), [72, 21]);
        assert_eq!(a.driver.poll_mismatch(), Some((peer(1).address(), expected)));
        let (mut a, mut b) = dial(&config(key, None), &theirs);
        assert_eq!(a.settle(&mut b), [72], "it may not know hints");
    }
}

#[test]
fn a_refusal_does_not_disturb_the_handshake_with_the_right_node() {
    for wrong in [config(None, USUAL), config(Some(1), LARGER)] {
        let (mut a, mut wrong) = dial(&config(Some(1), USUAL), &wrong);
        a.settle(&mut wrong);
        let mut b = Host::new(1, &config(Some(1), USUAL));
        a.tick(1);
        a.settle(&mut b);
        assert_eq!(b.heard(), [b"word"]);
    }
}

proptest! {
    /// The refusal is a Reject if the responder has key 1, and a Hint if it has key 2.
    #[test]
    fn a_changed_or_late_refusal_is_dropped(key in 1..=2_u8, at: prop::sample::Index, change in 4..=u8::MAX, how in 0..3) {
        let (mut a, mut b) = dial(&config(Some(1), USUAL), &config(Some(key), LARGER));
        b.receive(&a.sent()[0]);
        let mut refusal = b.sent().remove(0);
        let at = at.index(refusal.len());
        match how {
            0 => refusal[at] ^= change,
            1 => refusal.truncate(at),
            _ => a.tick(16),
        }
        a.say(b"again");
        a.receive(&refusal);
        prop_assert!(a.driver.last_dropped().is_some());
    }
}
