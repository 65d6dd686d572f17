//! The presets, and what follows from the settings.

use rumormill_contract::Event;
use rumormill_protocols::protocols::membership::{
    MAX_PROFILE, MIN_MESSAGE, Membership, Profile, Record, Settings,
};

use super::node::{alive, named};
use crate::common::{Machine, source};

#[test]
fn the_presets_are_slower_for_longer_round_trips() {
    let presets = [Settings::one_host(), Settings::local_network(), Settings::wide_area()];
    assert!(presets.iter().all(|it| it.time_out < it.period));
    let is_slower = |near: &Settings, far: &Settings| {
        near.period < far.period && near.time_out < far.time_out && near.beat < far.beat
    };
    assert!(presets.is_sorted_by(is_slower));
    let [host, local, wide] = presets;
    assert!(host.suspicion > local.suspicion, "nodes on one host pause together");
    assert!(wide.suspicion > local.suspicion, "a refutation takes longer");
    assert!(wide.pause < local.pause, "long periods do not delay a merge as much");
}

#[test]
fn nodes_draw_different_first_versions() {
    let [one, other] = [1, 2].map(|seed| {
        let protocol = Membership::new(Settings::default(), Profile::default(), []);
        let mut machine = Machine::new(0_u32, [], protocol);
        machine.act(Event::Start, &mut source(seed));
        machine.node.protocol.members()[0].version
    });
    assert_ne!(one, other);
}

#[test]
fn the_number_of_copies_is_that_of_swim() {
    let settings = Settings::default();
    for size in 1..10_000 {
        let logarithm = f64::from(size + 1).ln().ceil() as u8;
        assert_eq!(settings.copies(size), settings.spread * logarithm, "{size}");
    }
}

#[test]
fn a_message_holds_two_of_the_longest_profiles_and_a_refutation() {
    let needed =
        |length| 2 * named(1_u32, &"x".repeat(length), 1).length() + Record::length(&alive(2));
    for max_message in [0, MIN_MESSAGE as u32 + 1, 300, 301, 1100] {
        let settings = Settings { max_message, ..Settings::default() };
        let fitting = (0..=MAX_PROFILE).rfind(|length| needed(*length) <= settings.room());
        assert_eq!(Some(settings.longest_profile()), fitting, "{max_message}");
    }
}
