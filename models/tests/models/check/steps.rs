//! Step properties and observers, in each engine that checks invariants.

use std::collections::BTreeSet;
use std::error::Error;

use rumormill_contract::{
    Bias, Change, Context, Durable, Event, Never, Peer, Protocol, wire_by_serde,
};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::Limits;
use rumormill_models::ClusterCheck;
use rumormill_models::check::{CheckError, Topology};
use serde::{Deserialize, Serialize};
use stateright::{Checker, Model};

use super::{has_parts, refuted};

type Outcome = Result<(), Box<dyn Error>>;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Bug {
    /// A later proposal replaces the decision.
    ChangesItsMind,
    /// Each proposal makes the node report its decision. Such a step changes no state, and sends nothing.
    ReportsAgain,
    /// By chance, the node confirms nothing. That outcome has the same state as the right one, and sends less.
    StaysSilent,
    /// The decision is not stored.
    Forgets,
}

/// Decides on the first proposal that it hears, and passes that proposal on.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Decider {
    bug: Option<Bug>,
    decision: Option<u8>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Message {
    Proposal(u8),
    Confirmation,
}

wire_by_serde!(Message);

impl<P: Peer> Protocol<P> for Decider {
    type Message = Message;
    type Timer = Never;
    type Request = u8;
    type Notice = u8;

    const IS_DURABLE: bool = true;

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, value: u8) {
        match (self.decision, self.bug) {
            (None, _) => {
                self.decision = Some(value);
                context.notify(value);
                context.send_to_all(Message::Proposal(value));
            }
            (Some(_), Some(Bug::ChangesItsMind)) => self.decision = Some(value),
            (Some(decision), Some(Bug::ReportsAgain)) => context.notify(decision),
            (Some(_), _) => {}
        }
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message) {
        let Message::Proposal(value) = message else { return };
        if self.decision.is_none() && (self.bug != Some(Bug::StaysSilent) || context.random(2) == 0)
        {
            context.send(Message::Confirmation, &[from]);
        }
        self.on_request(context, value);
    }
}

impl<P: Peer> Durable<P> for Decider {
    type Stored = Option<u8>;

    fn stored(&self) -> Option<u8> {
        self.decision.filter(|_| self.bug != Some(Bug::Forgets))
    }

    fn recover(&mut self, decision: Option<u8>) {
        self.decision = decision;
    }
}

const FINAL: &str = "a decision is final";
const ONCE: &str = "a node reports once";
const CONFIRMS: &str = "a node confirms the proposal that it adopts";

fn deciders<P: Peer>(bug: Option<Bug>) -> ClusterCheck<P, Decider> {
    let check = ClusterCheck::new(Decider { bug, decision: None });
    check.nodes(2).durable().requests([(0, 1), (0, 2)])
}

fn check<P: Peer>(bug: Option<Bug>) -> ClusterCheck<P, Decider> {
    deciders(bug)
        .every_step(FINAL, |step| {
            step.before().decision.is_none_or(|it| step.after().decision == Some(it))
        })
        .every_step(CONFIRMS, |step| match step.event() {
            Some(Event::Message { from, message: Message::Proposal(_) })
                if step.before().decision.is_none() =>
            {
                step.sent().any(|it| it == (*from, &Message::Confirmation))
            }
            _ => true,
        })
        .observe(|reports: &mut usize, step| *reports = (*reports + step.notices().count()).min(2))
        .always(ONCE, |cluster| cluster.observed::<usize>().all(|reports| *reports <= 1))
}

const BUGS: [(Bug, &str); 4] = [
    (Bug::ChangesItsMind, FINAL),
    (Bug::ReportsAgain, ONCE),
    (Bug::StaysSilent, CONFIRMS),
    (Bug::Forgets, FINAL),
];

#[test]
fn explore_and_sample_find_each_bug_of_a_step() -> Outcome {
    assert!(check(None).cross_check(true).explore()?.covers_unbounded_network());
    check(None).sample(0..50)?;
    for (bug, property) in BUGS {
        let check = check(Some(bug));
        for result in [check.explore(), check.clone().in_flight(2).explore(), check.sample(0..200)]
        {
            assert_eq!(result.err().and_then(|it| it.property()), Some(property), "{bug:?}");
        }
    }
    Ok(())
}

#[test]
fn stateright_finds_each_bug_of_a_step() -> Outcome {
    let checked =
        |bug| check(bug).in_flight(2).stateright_model().map(|it| it.checker().spawn_bfs().join());
    checked(None)?.assert_properties();
    for (bug, property) in BUGS {
        assert!(checked(Some(bug))?.discovery(property).is_some(), "{bug:?}");
    }
    Ok(())
}

/// The correct protocol must pass although crashes lose commits, and with them decisions that nobody has seen.
#[test]
fn stress_finds_each_bug_of_a_step() -> Outcome {
    let summary = check(None).stress(0..60)?.to_string();
    assert!(!has_parts(summary, &["commits lost in a crash"]).contains(" 0  commits lost"));
    for (bug, property) in BUGS {
        let error = check(Some(bug)).stress(0..100).err().ok_or(format!("{bug:?} has passed"))?;
        assert_eq!(error.property(), Some(property), "{bug:?}: {error}");
    }
    Ok(())
}

#[test]
fn a_recovery_is_a_step_from_the_state_at_the_crash() -> Outcome {
    refuted(check(Some(Bug::Forgets)), &["crashes; loses state.decision: Some(1) → None"]);
    refuted(check(None).disk_loss(true), &[FINAL]);
    let keeps_all = deciders(Some(Bug::Forgets)).every_step("only a recovery forgets", |step| {
        step.is_recovery() || step.after().decision >= step.before().decision
    });
    keeps_all.explore()?;
    Ok(())
}

#[test]
fn a_counterexample_shows_the_observers() {
    refuted(check(Some(Bug::ReportsAgain)), &["observed: 1 → 2", "}; observed 2"]);
}

/// Reports each proposal once, and forgets that in a crash.
#[derive(Clone, Default, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Volatile(BTreeSet<u8>);

impl<P: Peer> Protocol<P> for Volatile {
    type Message = Message;
    type Timer = Never;
    type Request = u8;
    type Notice = u8;

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, value: u8) {
        if self.0.insert(value) {
            context.notify(value);
        }
        context.send_to_all(Message::Proposal(value));
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, _: P, message: Message) {
        let Message::Proposal(value) = message else { return };
        if self.0.insert(value) {
            context.notify(value);
        }
    }
}

fn volatile<P: Peer>() -> ClusterCheck<P, Volatile> {
    ClusterCheck::new(Volatile::default()).nodes(2).requests([(0, 7), (1, 7)])
}

fn reports_once<P: Peer>() -> ClusterCheck<P, Volatile> {
    volatile()
        .observe(|seen: &mut BTreeSet<u8>, step| seen.extend(step.notices()))
        .every_step(ONCE, |step| {
            step.notices().all(|it| !step.observed_before::<BTreeSet<u8>>().contains(it))
        })
}

#[test]
fn without_a_disk_only_observers_survive_a_restart() -> Outcome {
    let grows = volatile().every_step("grows", |step| step.after().0.is_superset(&step.before().0));
    has_parts(grows.explore()?.to_string(), &["note: without `durable`"]);
    assert!(!grows.restarts(0).explore()?.to_string().contains("note:"));

    reports_once().restarts(0).explore()?;
    reports_once().restarts(0).stress(0..10)?;
    refuted(reports_once(), &[ONCE, "crashes"]);
    assert_eq!(reports_once().stress(0..100).err().and_then(|it| it.property()), Some(ONCE));
    Ok(())
}

/// The protocol ignores its neighbours' changes, so the checker would otherwise leave these steps out.
#[test]
fn a_report_of_the_failure_detector_is_a_step() -> Outcome {
    fn nobody_fails<P: Peer>() -> ClusterCheck<P, Volatile> {
        volatile()
            .every_step("nobody fails", |step| !matches!(step.change(), Some(Change::Down(_))))
    }
    refuted(nobody_fails(), &["sees Down"]);
    nobody_fails().restarts(0).false_suspicions(false).explore()?;
    let error = nobody_fails().stress(0..20).err().ok_or("a node has failed")?;
    assert_eq!(error.property(), Some("nobody fails"));
    Ok(())
}

#[test]
fn a_step_in_an_overlay_shows_its_receivers() {
    let check = volatile::<ModelPeer>().topology(Topology::ring(1), 1);
    let check = check.every_step("node 0 gets nothing", |step| step.sent().all(|it| it.0.0 != 0));
    refuted(check, &["node 1 gets request 7"]);
}

#[test]
fn liveness_and_exact_read_observers() -> Outcome {
    let heard = |check: ClusterCheck<ModelPeer, Volatile>| {
        check
            .observe(|heard: &mut bool, step| {
                *heard |= matches!(step.event(), Some(Event::Message { .. }));
            })
            .eventually_always("all hear", |cluster| cluster.observed::<bool>().all(|it| *it))
    };
    refuted(heard(volatile()), &["all hear"]);
    let reliable = volatile().restarts(0).loss(false).cold_start(false).false_suspicions(false);
    heard(reliable).explore()?;
    let lossy = volatile().loss_rate(Bias::new(1, 3)?);
    assert_eq!(heard(lossy).exact("all hear", 1)?.ever().to_string(), "4/9");
    Ok(())
}

#[test]
fn observers_are_told_apart_by_their_types() -> Outcome {
    fn two<P: Peer>() -> ClusterCheck<P, Volatile> {
        volatile()
            .observe(|number: &mut u8, _| *number = 5)
            .observe(|copy: &mut u16, step| *copy = u16::from(*step.observed_after::<u8>()))
            .every_step("both are updated", |step| *step.observed_after::<u16>() == 5)
            .sometimes("goal", |_| true)
    }
    fn repeated<P: Peer>() -> ClusterCheck<P, Volatile> {
        two().observe(|_: &mut u8, _| {})
    }
    two().explore()?;
    for error in [
        repeated().explore().err(),
        repeated().sample(0..1).err(),
        repeated().stateright_model().err(),
        repeated().exact("goal", 0).err(),
        repeated().simulate("goal", [2], 0..1).err(),
        repeated().stress(0..1).err(),
    ] {
        assert_eq!(error, Some(CheckError::RepeatedObserver("u8")));
    }
    Ok(())
}

#[test]
fn a_panic_or_a_missing_observer_fails_the_check_with_its_cause() {
    let reads = |check: ClusterCheck<ModelPeer, Volatile>| {
        check.always("reads", |cluster| cluster.observed::<u8>().all(|it| *it == 0))
    };
    for (check, cause) in [
        (volatile().every_step("sure", |_| panic!("a mistake")), "`sure` has panicked: a mistake"),
        (reads(volatile()), "the check has no observer"),
        (reads(volatile().observe(|_: &mut u32, _| {})), "no observer has the type `u8`"),
        (
            reads(volatile().observe(|_: &mut u8, _| panic!("a mistake"))),
            "the observer of type `u8` has panicked: a mistake",
        ),
    ] {
        for result in [check.explore(), check.clone().in_flight(1).explore(), check.sample(0..1)] {
            has_parts(result.expect_err("a panic").to_string(), &[cause]);
        }
    }
}

#[test]
fn an_observer_that_grows_for_ever_is_named() {
    let counts = volatile()
        .restarts(0)
        .cold_start(false)
        .observe(|steps: &mut u64, _| *steps += 1)
        .always("true", |_| true);
    let limits = Limits { states: 20_000, ..Default::default() };
    let error = counts.limits(limits).explore().expect_err("endless states");
    has_parts(error.to_string(), &["`observed` keeps growing"]);
}
