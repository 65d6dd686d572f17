//! A differential test: on random protocols and faults, the search without a bound must reach every combination of
//! node states that the bounded world reaches. Where the bound drops nothing, it must report no other.
//!
//! For liveness, the default search is compared with a network that holds four messages.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::{Arc, Mutex};

use rumormill_contract::{Change, Context, Durable, Never, Protocol, Randomness, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::exact::seeded;
use rumormill_engine::explore::Limits;
use rumormill_models::check::{CheckError, Summary};
use rumormill_models::{ClusterCheck, ClusterState};
use serde::{Deserialize, Serialize};

use super::convergence::advice::{FAIR, following, stating};

/// A protocol whose reaction to each input in each state is drawn from its seed.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Random {
    seed: u32,
    me: u8,
    watches_view: bool,
    /// Whether a request also sends three messages to each neighbour.
    sends_bursts: bool,
    /// A bit that a timer flips for ever, so that the nodes are never stuck.
    blink: Option<bool>,
    state: u8,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Timer {
    React,
    Blink,
}

type Cx<'a> = Context<'a, ModelPeer, Random>;
type Check = ClusterCheck<ModelPeer, Random>;
/// The running nodes with their states, and the requests that were made.
type Observation = (Vec<(ModelPeer, u8)>, Vec<u8>);

impl Random {
    fn react(&mut self, context: &mut Cx<'_>, input: u8, from: Option<ModelPeer>) {
        let situation = u32::from_be_bytes([0, self.me, self.state, input]);
        let mut dice = seeded(u64::from(self.seed) << 32 | u64::from(situation));
        if from.is_some() && dice.below(2) == 0 {
            return;
        }
        self.state = match dice.below(8) {
            0..3 => self.state,
            3 => self.state.saturating_sub(1),
            _ => (self.state + 1 + dice.below(2) as u8).min(6),
        };
        let message = dice.below(3) as u8;
        match (dice.below(7), from) {
            (0, _) => context.send_to_all(message),
            (1, _) | (2, None) => context.send_to_neighbors(message, 1),
            (2 | 3, Some(from)) => context.send(message, &[from]),
            (4, _) => context.send(message, &[context.me()]),
            _ => {}
        }
        match dice.below(6) {
            0 | 1 => context.set_timer(Ticks(1), Timer::React),
            2 => context.cancel_timer(Timer::React),
            _ => {}
        }
    }
}

impl Protocol<ModelPeer> for Random {
    type Message = u8;
    type Timer = Timer;
    type Request = u8;
    type Notice = Never;

    const IS_DURABLE: bool = true;

    fn has_room(&self, _: &u8) -> bool {
        self.state != 3
    }

    fn on_message(&mut self, context: &mut Cx<'_>, from: ModelPeer, message: u8) {
        self.react(context, message, Some(from));
    }

    fn on_timer(&mut self, context: &mut Cx<'_>, timer: Timer) {
        if timer == Timer::React {
            self.react(context, 3, None);
        } else if let Some(bit) = &mut self.blink {
            *bit = !*bit;
            context.set_timer(Ticks(1), Timer::Blink);
        }
    }

    fn on_start(&mut self, context: &mut Cx<'_>) {
        self.on_timer(context, Timer::Blink);
        self.react(context, 4, Some(context.me()));
    }

    fn on_neighbor(&mut self, context: &mut Cx<'_>, change: Change<ModelPeer>) {
        if self.watches_view {
            self.react(context, 5 + u8::from(matches!(change, Change::Up(_))), Some(change.peer()));
        }
    }

    fn on_request(&mut self, context: &mut Cx<'_>, request: u8) {
        self.react(context, 7 + request, None);
        if self.sends_bursts {
            (0..3).for_each(|message| context.send_to_all(message));
        }
    }
}

impl Durable<ModelPeer> for Random {
    type Stored = u8;

    fn stored(&self) -> u8 {
        self.state / 2
    }

    fn recover(&mut self, half: u8) {
        self.state = 2 * half;
    }
}

fn random_check(seed: u32) -> Check {
    let mut dice = seeded(seed.into());
    let restarts = [0, 0, 1, 1, 1, 2][dice.below(6) as usize];
    let duplicates = dice.below(3) as u8;
    let mut one_in = |outcomes| dice.below(outcomes) == 0;
    let watches_view = one_in(4);
    ClusterCheck::from_fn(move |me| Random {
        seed,
        me,
        watches_view,
        sends_bursts: false,
        blink: None,
        state: 0,
    })
    .nodes(if restarts < 2 && one_in(3) { 3 } else { 2 })
    .durable()
    .requests([(0, 0), (one_in(2).into(), 1)])
    .requests_in_order(one_in(2))
    .restarts(restarts)
    .duplicates(duplicates)
    .new_addresses(restarts > 0 && one_in(3))
    .disk_loss(one_in(3))
    .cold_start(one_in(2))
    .false_suspicions(!one_in(3))
    .limits(Limits { states: 20_000, first_refutation: true, ..Limits::default() })
}

fn observe(cluster: &ClusterState<'_, ModelPeer, Random>) -> Observation {
    (
        cluster.nodes().map(|(me, it)| (me, it.state)).collect(),
        cluster.requests().copied().collect(),
    )
}

/// Returns all states that an invariant sees, and the summary, which is empty if the exploration
/// fails.
fn observations(check: Check) -> (BTreeSet<Observation>, String) {
    let seen = Arc::new(Mutex::new(BTreeSet::new()));
    let shared = seen.clone();
    let check = check.always("observes", move |cluster| {
        shared.lock().expect("no panic").insert(observe(cluster));
        true
    });
    let summary = check.explore().map(|it| it.to_string()).unwrap_or_default();
    (seen.lock().expect("no panic").clone(), summary)
}

fn compare(seeds: Range<u32>) {
    let (mut compared, mut exact, mut larger) = (0, 0, 0);
    for seed in seeds.clone() {
        let check = random_check(seed);
        let (unbounded, summary) = observations(check.clone());
        if !summary.contains("any number of messages") {
            continue;
        }
        // Even at a limit, all that the bounded world has seen is reachable.
        let (bounded, summary) = observations(check.clone().in_flight(2 + seed as usize % 3));
        assert_eq!(bounded.difference(&unbounded).next(), None, "seed {seed} misses a state");
        compared += 1;
        if summary.is_empty() {
            continue;
        }
        let last = bounded.last().cloned().expect("a state");
        let result = check.clone().always("avoids", move |it| observe(it) != last).explore();
        match result {
            Ok(summary) => assert!(!summary.covers_unbounded_network(), "seed {seed} overstates"),
            Err(error) => assert_eq!(error.property(), Some("avoids"), "seed {seed}: {error}"),
        }

        let result = check.always("no other", move |it| bounded.contains(&observe(it))).explore();
        if summary.contains("dropped") {
            larger += usize::from(result.is_err_and(|it| it.property().is_some()));
        } else {
            assert_eq!(result.err(), None, "seed {seed} invents a state");
            exact += 1;
        }
    }
    println!("{compared} compared, {exact} exactly; the bound hides states in {larger}");
    assert!(2 * compared > seeds.len() && exact > 0);
}

#[test]
fn the_searches_agree_on_random_protocols() {
    compare(0..30);
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn the_searches_agree_on_many_random_protocols() {
    compare(30..330);
}

/// A smaller check than [`random_check`], whose protocol overfills a network of two messages.
fn bursty_check(seed: u32, blinks: bool) -> Check {
    let mut dice = seeded(seed.into());
    let mut one_in = |outcomes| dice.below(outcomes) == 0;
    let watches_view = one_in(8);
    let node = move |me| {
        let blink = blinks.then_some(false).filter(|_| me == 1);
        Random { seed, me, watches_view, sends_bursts: true, blink, state: 0 }
    };
    ClusterCheck::from_fn(node)
        .nodes(2)
        .durable()
        .request(0, 0)
        .restarts(one_in(4).into())
        .duplicates(one_in(3).into())
        .cold_start(one_in(4))
        .false_suspicions(one_in(2))
        .limits(Limits { states: 4000, first_refutation: true, ..Limits::default() })
}

/// Whether the property holds; `None` at a limit, or if the protocol refuses its request.
fn verdict(check: &Check, result: &Result<Summary, CheckError>) -> Option<bool> {
    match result {
        Ok(_) => Some(true),
        Err(CheckError::Violated(run)) => {
            check.replay(run.trace()).expect("it replays");
            Some(false)
        }
        Err(
            CheckError::Explore(_)
            | CheckError::Incomplete(_)
            | CheckError::Undecided { .. }
            | CheckError::NoRoom,
        ) => None,
        Err(error) => panic!("{error}"),
    }
}

#[derive(Debug, Default)]
struct Counts {
    compared: u32,
    /// The violations that need more than two messages in flight, but at most four.
    hidden: u32,
    /// The hidden violations that the default search misses.
    missed: u32,
    /// The missed violations whose summary says that the search gave up.
    gave_up: u32,
}

impl Counts {
    /// Compares the verdicts on the property that the nodes eventually avoid this observation.
    fn compare(&mut self, seed: u32, base: &Check, avoided: Observation) {
        let avoids = move |it: &ClusterState<'_, ModelPeer, Random>| observe(it) != avoided;
        let decide = |check: Check| verdict(&check, &check.explore());
        let check = base.clone().eventually_always("avoids", avoids.clone());
        let with_four = check.clone().in_flight(4).explore();
        let by_default = check.explore();
        let (Some(expected), Some(holds)) =
            (verdict(&check, &with_four), verdict(&check, &by_default))
        else {
            return;
        };
        self.compared += 1;

        let random = decide(base.clone().eventually_always_if_random("avoids", avoids));
        if with_four.is_ok_and(|it| it.covers_unbounded_network()) {
            assert!(holds && random != Some(false), "seed {seed} invents a violation");
            assert_ne!(decide(check.clone().loss(false)), Some(false), "seed {seed}, without loss");
        }
        if decide(check.in_flight(2)) == Some(false) {
            assert!(!holds, "seed {seed} misses what two messages show");
        } else if !expected {
            self.hidden += 1;
            self.missed += u32::from(holds);
            self.gave_up +=
                u32::from(by_default.is_ok_and(|it| it.to_string().contains("gave up")));
        }
    }
}

fn compare_liveness(seeds: Range<u32>, blinks: bool) -> Counts {
    let mut counts = Counts::default();
    for seed in seeds {
        let check = bursty_check(seed, blinks);
        let (with_two, _) = observations(check.clone().in_flight(2));
        // Widening adds observations that no run has. They tempt the search to invent a violation.
        let (unbounded, _) = observations(check.clone());
        for avoided in unbounded.difference(&with_two).take(3).chain(with_two.last()) {
            counts.compare(seed, &check, avoided.clone());
        }
    }
    println!("{counts:?}");
    counts
}

/// Blinking nodes are never stuck, so only the search from all reachable node states finds the hidden
/// violations.
#[test]
fn the_default_search_finds_cycles_that_need_four_messages() {
    let counts = compare_liveness(0..40, true);
    assert!(counts.hidden > 0 && counts.missed == 0);
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn the_verdicts_on_liveness_agree_on_many_random_protocols() {
    let missed = [false, true].map(|blinks| compare_liveness(0..300, blinks).missed);
    assert_eq!(missed, [0, 0]);
}

/// Follows each recommendation with a far higher limit than the tries had. Returns their number.
fn follow_advice(seeds: Range<u32>) -> usize {
    let mut followed = 0;
    for seed in seeds {
        // So low a limit cuts many searches short, which tempts a try to pass.
        let base =
            bursty_check(seed, seed % 2 == 0).limits(Limits { states: 300, ..Limits::default() });
        let generous = base.clone().limits(Limits { states: 100_000, ..Limits::default() });
        for avoided in observations(base.clone()).0.into_iter().rev().take(3) {
            let avoids = move |it: &ClusterState<'_, ModelPeer, Random>| observe(it) != avoided;
            let Err(error) = stating(base.clone(), FAIR, avoids.clone()).explore() else {
                continue;
            };
            if let Some(advised) = following(&error.to_string(), generous.clone(), FAIR, avoids) {
                assert_eq!(advised.explore().err(), None, "seed {seed}: {error}");
                followed += 1;
            }
        }
    }
    println!("{followed} recommendations were followed");
    followed
}

#[test]
fn each_recommended_assumption_makes_the_check_pass() {
    assert!(follow_advice(0..30) > 0);
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn each_recommended_assumption_makes_many_random_protocols_pass() {
    assert!(follow_advice(30..600) > 0);
}

/// The search under a bound has only some runs of the full search, which is finite here. A bound that always
/// holds leaves out none. A bound changes nothing either if the failure detector makes no mistakes.
fn compare_under_bounds(seeds: Range<u32>) {
    let (mut passed, mut refuted, mut hidden) = (0, 0, 0);
    for seed in seeds {
        let base = random_check(seed).nodes(2).in_flight(1);
        let (observed, _) = observations(base.clone());
        let Some(avoided) = observed.last().cloned() else { continue };
        let check = base.eventually_always("avoids", move |it| observe(it) != avoided);
        let decide = |check: Check| match check.explore() {
            Err(CheckError::NeverHeld("low")) => None,
            result => verdict(&check, &result),
        };
        let under =
            |check: &Check, most| decide(check.clone().bound("low", move |it| it.state <= most));
        let Some(holds) = decide(check.clone()) else { continue };
        assert_eq!(
            under(&check, u8::MAX),
            Some(holds),
            "seed {seed}, with a bound that always holds"
        );
        match under(&check, 2) {
            Some(true) if holds => passed += 1,
            Some(true) => hidden += 1,
            Some(false) => {
                assert!(!holds, "seed {seed} invents a violation");
                refuted += 1;
            }
            None => {}
        }
        let faultless =
            check.false_suspicions(false).cold_start(false).restarts(0).new_addresses(false);
        if let (Some(full), Some(bounded)) = (decide(faultless.clone()), under(&faultless, 2)) {
            assert_eq!(bounded, full, "seed {seed}, without mistakes");
        }
    }
    println!("{passed} pass, {refuted} are refuted; {hidden} need a mistake outside the bound");
    assert!(passed > 0 && refuted > 0);
}

#[test]
fn the_search_under_a_bound_agrees_with_the_full_search() {
    compare_under_bounds(0..8);
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn the_search_under_a_bound_agrees_on_many_random_protocols() {
    compare_under_bounds(8..200);
}
