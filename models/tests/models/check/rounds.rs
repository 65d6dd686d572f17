//! `exact` and `simulate`: the rounds until a predicate holds.

mod faults;
mod load;

use std::error::Error;

use rumormill_contract::{Bias, CallId, Callable, Context, Never, Peer, Protocol, Ticks};
use rumormill_engine::explore::Limits;
use rumormill_models::ClusterCheck;
use rumormill_models::check::{CheckError, Timings};
use serde::{Deserialize, Serialize};

use super::has_parts;
use super::push::{PERIOD, Push, push};

type Result = std::result::Result<(), Box<dyn Error>>;

/// The lines of the CSV, without the columns after the rounds.
fn first_columns(timings: &Timings) -> Vec<String> {
    timings.csv().lines().map(|line| Vec::from_iter(line.split(',').take(3)).join(",")).collect()
}

#[test]
fn push_gossip_has_its_known_values() -> Result {
    for (nodes, expected, within) in [
        (2, "1", &["0", "1"][..]),
        (3, "7/3", &["0", "0", "3/4", "15/16", "63/64"]),
        (4, "485/152", &["0", "0", "2/9", "58/81", "1990/2187"]),
        (5, "72271/18375", &["0", "0", "0", "849/2048", "403521/524288"]),
        (6, "599752873/133724448", &["0"]),
    ] {
        let answer = push().nodes(nodes).exact("all know", within.len() - 1)?;
        assert_eq!(answer.expected_rounds().to_string(), expected);
        let found = (0..).map_while(|rounds| Some(answer.within(rounds)?.to_string()));
        assert_eq!(Vec::from_iter(found), within);
    }
    Ok(())
}

/// The seeds are fixed. With other seeds, the test would raise a false alarm with a probability of 5 %.
#[test]
fn the_exact_answer_lies_within_the_interval_of_the_simulation() -> Result {
    let loss = Bias::new(1, 5)?;
    let exact = push().nodes(5).loss_rate(loss).exact("all know", 3)?;
    let timings = push().loss_rate(loss).simulate("all know", [5], 0..2000)?;
    for text in [exact.to_string(), timings.to_string()] {
        has_parts(text, &["scheduler: lockstep", "loss of 1/5", "without: a cold start"]);
    }
    let (low, high) = timings.rounds(5).and_then(|it| it.summary.interval).ok_or("no interval")?;
    assert!((low..high).contains(&exact.expected_rounds().approximately().ok_or("unknown")?));
    assert!(low > 4.5, "without loss, the mean is 3.93");
    Ok(())
}

#[test]
fn runs_without_success_are_counted() -> Result {
    let timings = push().max_rounds(1).simulate("all know", [3, 2], 7..9)?;
    assert_eq!([2, 3, 4].map(|it| timings.never(it)), [Some(0), Some(2), None]);
    assert_eq!(first_columns(&timings), ["nodes,seed,rounds", "2,7,1", "2,8,1", "3,7,", "3,8,"]);
    has_parts(timings.to_string(), &["needs 30 runs", "without success in 1 round;"]);
    assert!(timings.plot().title.contains("without 2 runs"));

    let hopeless = push().loss_rate(Bias::ALWAYS).simulate("all know", [2], 0..1)?;
    roxmltree::Document::parse(&hopeless.plot().svg())?;
    let hopeless = push().loss_rate(Bias::ALWAYS).exact("all know", 1)?;
    has_parts(hopeless.to_string(), &["expected: infinite", "P(ever): 0"]);
    Ok(())
}

#[test]
fn unsynchronised_clocks_respect_the_latency() -> Result {
    let timings = push().unsynchronised(PERIOD, Ticks(500)).simulate("all know", [2], 0..1)?;
    assert_eq!(first_columns(&timings)[1..], ["2,0,6"]);
    Ok(())
}

#[test]
fn a_predicate_can_hold_before_the_first_round() -> Result {
    let answer = push().nodes(2).request(1, ()).exact("all know", 1)?;
    has_parts(answer.to_string(), &["expected: 0", "P(within 0 rounds): 1"]);
    let check = ClusterCheck::from_index(|me| Push { knows: me == 299 })
        .sometimes("one knows", |all| all.states().filter(|it| it.knows).count() == 1);
    assert_eq!(first_columns(&check.simulate("one knows", [300], 0..1)?)[1..], ["300,0,0"]);
    Ok(())
}

/// Answers a call after it has passed a message to itself as often as the call says. Panics at 0.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Relay;

impl<P: Peer> Protocol<P> for Relay {
    type Message = (u64, u32);
    type Timer = Never;
    type Request = (u64, u32);
    type Notice = u64;

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, (call, hops): (u64, u32)) {
        assert!(hops > 0, "as ordered");
        context.send((call, hops - 1), &[context.me()]);
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, _: P, (call, hops): (u64, u32)) {
        if hops == 0 { context.notify(call) } else { self.on_request(context, (call, hops)) }
    }
}

impl<P: Peer> Callable<P> for Relay {
    type Operation = u32;
    type Answer = ();

    fn request(call: CallId, hops: u32) -> (u64, u32) {
        (call.0, hops)
    }

    fn answer(call: &u64) -> Option<(CallId, ())> {
        Some((CallId(*call), ()))
    }
}

fn relay<P: Peer>(hops: u32) -> ClusterCheck<P, Relay> {
    ClusterCheck::new(Relay)
        .call(1, hops)
        .sometimes("done", |all| all.waiting_calls() == 0 && all.answers().count() == 1)
}

#[test]
fn predicates_see_the_answers_to_calls() -> Result {
    assert_eq!(relay(3).exact("done", 0)?.expected_rounds().to_string(), "1");
    assert_eq!(first_columns(&relay(3).simulate("done", [3], 0..1)?)[1..], ["3,0,1"]);
    Ok(())
}

#[test]
fn a_simulated_goal_can_read_an_observer() -> Result {
    let check = push::<u32>()
        .observe(|sent: &mut usize, step| *sent += step.sent().count())
        .sometimes("counted", |all| all.observed::<usize>().eq(&[3, 2]));
    assert_eq!(first_columns(&check.simulate("counted", [2], 0..1)?)[1..], ["2,0,3"]);

    let unobserved = push().sometimes("counted", |all| all.observed::<usize>().count() > 0);
    let error = unobserved.simulate("counted", [2], 0..1).expect_err("there is no observer");
    has_parts(error.to_string(), &["add one with `observe`"]);
    Ok(())
}

/// Answers each message with two messages.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Flood;

impl<P: Peer> Protocol<P> for Flood {
    type Message = ();
    type Timer = Never;
    type Request = ();
    type Notice = Never;

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        context.send_to_neighbors((), 2);
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, _: P, (): ()) {
        context.send_to_neighbors((), 2);
    }
}

#[test]
fn a_flood_ends_at_the_limit_on_events_or_on_memory() {
    let simulate = |rounds, limits| {
        ClusterCheck::<u32, _>::new(Flood)
            .request(0, ())
            .sometimes("never", |_| false)
            .unsynchronised(PERIOD, PERIOD)
            .max_rounds(rounds)
            .limits(limits)
            .simulate("never", [3], 0..1)
            .err()
    };
    let tight = Limits { bytes: 1000, ..Limits::default() };
    assert_eq!(simulate(10, Limits::default()), None);
    assert_eq!(simulate(10, tight), Some(CheckError::TooManyEvents));
    assert_eq!(simulate(20, Limits::default()), Some(CheckError::TooManyEvents));
}

#[test]
fn bad_input_is_an_error() {
    let simulate =
        |check: ClusterCheck<u32, Push>, nodes| check.simulate("all know", [nodes], 0..1).err();
    let numbered = ClusterCheck::from_fn(|_| Push::default()).sometimes("all know", |_| true);
    let half = Bias::new(1, 2).expect("a probability");
    let crashing = || push().crashes(half, 5);
    let tight = Limits { states: 50, ..Limits::default() };
    for (error, message) in [
        (push().exact("typo", 1).err(), "no property is named `typo`"),
        (push().exact("typo", 1).err(), r#"the check has ["all know"]"#),
        (push().always("it", |_| true).exact("it", 1).err(), "`it` is an invariant"),
        (push().always("it", |_| true).simulate("it", [2], 0..1).err(), "`it` is an invariant"),
        (push().nodes(7).exact("all know", 1).err(), "must be 2 to 6"),
        (push().exact("all know", usize::MAX).err(), "rounds must be 0 to 1000"),
        (push().request(0, ()).exact("all know", 1).err(), "refuses request 1"),
        (push().nodes(5).limits(tight).exact("all know", 1).err(), "too many messages or outcomes"),
        (push().sometimes("it", |_| panic!("as ordered")).exact("it", 1).err(), "as ordered"),
        (relay(0).exact("done", 1).err(), "node 1 has panicked: as ordered"),
        (relay(u32::MAX).exact("done", 1).err(), "too many messages"),
        (relay(0).simulate("done", [2], 4..5).err(), "as ordered (with 2 nodes and seed 4)"),
        (relay(u32::MAX).simulate("done", [2], 0..1).err(), "too many messages"),
        (push().simulate("all know", [], 0..1).err(), "at least one cluster size"),
        (push().simulate("all know", [2], 0..0).err(), "at least one seed"),
        (simulate(push(), 0), "nodes must be 2 to"),
        (simulate(push().request(2, ()), 2), "the node of a request"),
        (simulate(push().request(0, ()), 2), "refuses request 1"),
        (simulate(push().unsynchronised(Ticks(0), Ticks(1)), 2), "the period must be"),
        (simulate(push().load_during(0..=5), 2), "the first round of `load_during` must be 1 to 5"),
        (simulate(push().load_during(1..=1001), 2), "`max_rounds` limits, must be 1 to 1000"),
        (simulate(push().detection_delay(1), 2), "no `crashes` to detect"),
        (simulate(crashing().detection_delay(996), 2), "`detection_delay` must be 0 to 995"),
        (simulate(crashing().detection_delay(0), 5002), "nodes must be 2 to 5001"),
        (
            push().duplicate_rate(half).exact("all know", 1).err(),
            "`duplicate_rate` is not supported",
        ),
        (simulate(numbered, 257), "`from_index`"),
    ] {
        has_parts(error.as_ref().map(CheckError::to_string).unwrap_or_default(), &[message]);
    }
}
