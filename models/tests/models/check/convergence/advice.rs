//! The advice after a counterexample to a liveness property. The tests follow it, as a user would.

use rumormill_contract::Protocol;
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Limits, PropertyKind};
use rumormill_models::check::Delays;
use rumormill_models::{ClusterCheck, ClusterProperty, ClusterState};

use super::{Replica, Way, spread};
use crate::check::{has_parts, refuted};

pub(in crate::check) const NONE_HELPS: &str = "none of the checker's stronger assumptions helps";
const UNDECIDED: &str = "it is undecided whether a stronger assumption helps";
pub(in crate::check) const FAIR: &str = "eventually_always";
pub(in crate::check) const RANDOM: &str = "eventually_always_if_random";

type Check<X> = ClusterCheck<ModelPeer, X>;

/// The default limits, for a test that needs only the counterexample.
pub(in crate::check) fn without_advice() -> Limits {
    Limits { first_refutation: true, ..Limits::default() }
}

/// Adds a liveness property by the method of this name.
pub(in crate::check) fn stating<X: Protocol<ModelPeer>>(
    check: Check<X>,
    method: &str,
    holds: impl Fn(&ClusterState<'_, ModelPeer, X>) -> bool + Send + Sync + 'static,
) -> Check<X> {
    match method {
        FAIR => check.eventually_always("goal", holds),
        RANDOM => check.eventually_always_if_random("goal", holds),
        _ => panic!("the advice names the unknown method `{method}`"),
    }
}

/// Makes the edits that the advice in `text` asks for. `check` does not have the property yet, which was stated by
/// `method`. Returns `None` if the text recommends nothing.
pub(in crate::check) fn following<'a, X: Protocol<ModelPeer>>(
    text: &'a str,
    mut check: Check<X>,
    mut method: &'a str,
    holds: impl Fn(&ClusterState<'_, ModelPeer, X>) -> bool + Send + Sync + 'static,
) -> Option<Check<X>> {
    let advice = text.lines().find(|line| line.contains("help: the property passes"))?;
    for code in advice.split('`').skip(1).step_by(2) {
        match code.strip_prefix('.') {
            Some(calls) => check = calls.split('.').fold(check, call),
            None => method = code,
        }
    }
    Some(stating(check, method, holds))
}

fn call<X: Protocol<ModelPeer>>(check: Check<X>, code: &str) -> Check<X> {
    match code {
        "delays(Delays::EventuallyShort)" => check.delays(Delays::EventuallyShort),
        "restarts(0)" => check.restarts(0),
        "new_addresses(false)" => check.new_addresses(false),
        "loss(false)" => check.loss(false),
        "false_suspicions(false)" => check.false_suspicions(false),
        "duplicates(0)" => check.duplicates(0),
        "cold_start(false)" => check.cold_start(false),
        "ordered_links(true)" => check.ordered_links(true),
        _ => panic!("the advice names the unknown call `{code}`"),
    }
}

/// Asserts that the property is refuted with this advice, and that it passes once the advice is followed.
#[track_caller]
pub(in crate::check) fn assert_helps<X: Protocol<ModelPeer>>(
    check: Check<X>,
    method: &str,
    holds: fn(&ClusterState<'_, ModelPeer, X>) -> bool,
    advice: &str,
) {
    let text = refuted(stating(check.clone(), method, holds), &[advice]);
    let advised = following(&text, check, method, holds).expect("a recommendation");
    advised.explore().expect("the advice helps");
}

fn all_have_it(all: &ClusterState<'_, ModelPeer, Replica>) -> bool {
    all.states().all(|it| it.has)
}

#[test]
fn the_advice_names_the_fault_that_the_protocol_does_not_survive() {
    let gossip = spread(Way::Gossip).nodes(2);
    for method in [FAIR, RANDOM] {
        let advice = "passes without restarts; if you can assume that, add `.restarts(0)`";
        assert_helps(gossip.clone(), method, all_have_it, advice);
    }
    let advice = "add `.restarts(0).new_addresses(false)`";
    assert_helps(gossip.new_addresses(true), FAIR, all_have_it, advice);
}

#[test]
fn the_advice_combines_assumptions_if_no_single_one_helps() {
    let greeting = spread(Way::Greet).nodes(2);
    let advice =
        "without restarts and without loss; if you can assume that, add `.restarts(0).loss(false)`";
    assert_helps(greeting.clone(), FAIR, all_have_it, advice);
    let advice = "state it with `eventually_always`, and add `.restarts(0).loss(false)`";
    assert_helps(greeting, RANDOM, all_have_it, advice);
}

/// A copy that expires again and again, under any assumption.
fn expiring() -> Check<Replica> {
    stating(spread(Way::Expire(10)).nodes(2), FAIR, all_have_it)
}

#[test]
fn none_helps_only_if_each_try_has_a_counterexample() {
    let parts = [NONE_HELPS, "still fails: `eventually_always_if_random` with `.restarts(0)"];
    assert!(!refuted(expiring(), &parts).contains("undecided"));

    let parts =
        [UNDECIDED, "not possible with this check's settings: `eventually_always_if_random`"];
    assert!(!refuted(expiring().in_flight(2), &parts).contains(NONE_HELPS));
}

#[test]
fn a_try_that_a_limit_cuts_short_is_undecided() {
    // The stuck nodes are found at once, but a state graph without restarts has more than 30 states.
    let small =
        spread(Way::Gossip).limits(Limits { states: 30, ..Limits::default() }).cold_start(false);
    let recurs = ClusterProperty::new("goal", PropertyKind::AgainIfFair, all_have_it);
    let text =
        refuted(small.clone().properties([recurs]), &[UNDECIDED, "no verdict within 30 states"]);
    assert!(!text.contains("help:") && !text.contains(NONE_HELPS));

    // Random scheduling needs no state graph.
    assert_helps(small, FAIR, all_have_it, "fewer of these assumptions may suffice");
}

#[test]
fn the_tries_are_deterministic_and_can_be_skipped() {
    assert_eq!(expiring().explore(), expiring().explore());
    let hasty = expiring().limits(without_advice());
    assert!(!refuted(hasty, &["stuck state"]).contains("assumption"));
}

#[test]
fn the_text_and_the_page_show_the_stuck_state_and_the_advice() {
    let error = expiring().restarts(0).explore().expect_err("the copy expires");
    let parts = [
        "stuck state, in which the cycle begins and ends",
        "timers of node 0: Period",
        "in the cycle, only these fields change:",
        "node 1: state.has is false or true",
        "stronger assumptions helps",
    ];
    has_parts(error.to_string(), &parts);
    has_parts(error.html(), &parts);

    let resting = stating(spread(Way::Greet).nodes(2).restarts(0), FAIR, all_have_it);
    refuted(resting, &["stuck state:\n  node 0: ", "has: false", "no message is in flight"]);
}
