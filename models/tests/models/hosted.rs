//! The stress test of a hosted protocol.

use std::time::Duration;

use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use rumormill_contract::{Bias, Context, Protocol, SocketPeer, Ticks};
use rumormill_engine::explore::PropertyKind::{
    self, AgainIfFair, AlmostSurelyIfFair, Always, AtLeast, Sometimes,
};
use rumormill_models::ClusterProperty;
use rumormill_models::stress::Invariant;
use rumormill_models::stress::hosted::{Counterexample, Failure, StressCheck, Summary};
use serde::{Deserialize, Serialize};

/// Spreads a set of bits: after each request, and in each period if it repeats.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Union {
    bits: u8,
    repeats: bool,
}

const REPEATING: Union = Union { bits: 0, repeats: true };
const ONCE: Union = Union { bits: 0, repeats: false };

// Requests that make `Union` misbehave.
const UNDECODABLE: u8 = 16;
const FATAL: u8 = 32;
const REFUSED: u8 = 64;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Bits(u8);

impl Wire for Bits {
    fn encode(&self, frame: &mut Writer<'_>) {
        frame.byte(self.0);
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        match frame.byte()? {
            tag @ UNDECODABLE => Err(Malformed::UnknownKind { tag }),
            bits => Ok(Self(bits)),
        }
    }
}

impl Protocol<SocketPeer> for Union {
    type Message = Bits;
    type Timer = ();
    type Request = u8;
    type Notice = ();

    fn on_start(&mut self, context: &mut Context<'_, SocketPeer, Self>) {
        self.on_timer(context, ());
    }

    fn on_timer(&mut self, context: &mut Context<'_, SocketPeer, Self>, (): ()) {
        context.send_to_neighbors(Bits(self.bits), usize::MAX);
        if self.repeats {
            context.set_timer(Ticks(2000), ());
        }
    }

    fn on_message(&mut self, _: &mut Context<'_, SocketPeer, Self>, _: SocketPeer, theirs: Bits) {
        self.bits |= theirs.0;
    }

    fn has_room(&self, bits: &u8) -> bool {
        *bits != REFUSED
    }

    fn on_request(&mut self, context: &mut Context<'_, SocketPeer, Self>, bits: u8) {
        assert!(bits != FATAL, "a fatal request");
        self.bits |= bits;
        self.on_timer(context, ());
    }
}

type Claim = ClusterProperty<SocketPeer, Union>;

const REQUESTS: [(u8, u8); 2] = [(0, 1), (1, 2)];

fn all(kind: PropertyKind, holds: fn(u8) -> bool) -> [Claim; 1] {
    [Claim::new("all", kind, move |cluster| cluster.states().all(|it| holds(it.bits)))]
}

fn check() -> StressCheck {
    StressCheck::new(4).seeds(0..40).settle_within(Duration::from_secs(5))
}

fn violation(result: Result<Summary, Failure>) -> (Counterexample, String) {
    let Err(Failure::Violated(run)) = result else { panic!("no violation: {result:?}") };
    let text = run.to_string();
    (*run, text)
}

fn occurred(summary: &Summary, fault: &str) -> bool {
    summary.coverage.counts().find(|(name, _)| *name == fault).expect("a counter").1 > 0
}

#[test]
fn a_correct_protocol_passes_under_faults_that_occur() {
    let agree = Claim::new("all agree", AgainIfFair, |cluster| {
        cluster.states().all(|one| cluster.states().all(|other| one == other))
    });
    let summary = check().run(REPEATING, REQUESTS, [agree]).expect("no violation");
    assert_eq!(summary.runs, 40);
    for fault in
        ["datagrams lost", "datagrams dropped by a partition", "pauses", "crashes", "departures"]
    {
        assert!(occurred(&summary, fault), "{summary}");
    }
}

#[test]
fn without_restarts_every_request_survives() {
    let summary = check().restarts(false).run(REPEATING, REQUESTS, all(AgainIfFair, |it| it == 3));
    let summary = summary.expect("no violation");
    assert!(!occurred(&summary, "crashes") && !occurred(&summary, "departures"), "{summary}");
}

#[test]
fn a_liveness_bug_keeps_the_requests_of_its_goal_and_is_reproduced_by_its_seed() {
    for kind in [AgainIfFair, AlmostSurelyIfFair] {
        let run =
            |check: StressCheck| violation(check.run(ONCE, REQUESTS, all(kind, |it| it == 3)));
        let (first, text) = run(check());
        assert_eq!((first.property(), text.matches("gets request").count()), (Some("all"), 2));
        assert!(text.contains("5s after the cluster has recovered, it has not held"), "{text}");
        assert_eq!(run(check().seeds(first.seed..first.seed + 1)).0, first);
    }
}

#[test]
fn a_violated_invariant_is_shrunk_to_its_request() {
    let (_, text) = violation(check().run(REPEATING, REQUESTS, all(Always, |it| it < 2)));
    let steps = Vec::from_iter(text.lines().filter(|line| line.contains(" s  ")));
    assert!(steps.len() == 2 && steps[0].ends_with("gets request 2"), "{text}");
    assert!(text.contains("\n2 nodes") && text.contains(": Union { bits: 2"), "{text}");
}

#[test]
fn a_protocol_that_breaks_the_rules_of_hosting_fails() {
    for (request, invariant, cause) in [
        (FATAL, Invariant::NoPanic, "a fatal request"),
        (UNDECODABLE, Invariant::Hosted, "cannot decode a message"),
        (REFUSED, Invariant::Hosted, "has no room for a request"),
    ] {
        let (run, text) = violation(check().run(REPEATING, [(0, request)], all(Always, |_| true)));
        assert_eq!((run.property(), run.violation.invariant), (None, invariant), "{text}");
        assert!(text.contains(cause), "{text}");
    }
}

#[test]
fn a_check_that_shows_nothing_is_an_error() {
    let run = |check: StressCheck, claims: [Claim; 1]| check.run(REPEATING, REQUESTS, claims).err();
    let (short, any) = (|| check().restarts(false).seeds(0..2), || all(Always, |_| true));
    assert_eq!(run(short(), all(Sometimes, |it| it == 3)), None);
    assert_eq!(run(short(), all(Sometimes, |it| it == 4)), Some(Failure::NeverHeld("all")));
    assert_eq!(
        run(short(), all(AtLeast(Bias::NEVER), |_| true)),
        Some(Failure::Probability("all"))
    );
    assert_eq!(run(check().seeds(3..3), any()), Some(Failure::NoSeeds));
    assert_eq!(check().run(REPEATING, REQUESTS, []), Err(Failure::NoProperties));
    for nodes in [0, 1, 101] {
        assert_eq!(run(StressCheck::new(nodes), any()), Some(Failure::Nodes(nodes)));
    }
}

#[test]
fn a_counterexample_shows_the_handlers_with_the_numbers_of_the_requests() {
    let mut founders = std::collections::BTreeSet::new();
    for seed in 0..10 {
        let check = StressCheck::new(3).fixed_size(true).restarts(false).seeds(seed..seed + 1);
        let alone = Claim::new("one node has the bit", Always, |cluster| {
            cluster.states().filter(|it| it.bits > 0).count() < 2
        });
        let check = check.observe_for(Duration::from_secs(5));
        let (_, text) = violation(check.run(REPEATING, [(2, 4)], [alone]));
        let (planned, steps) = text.split_once("the last steps of the handlers").expect(&text);
        assert!(planned.contains("n2 gets request 4"), "{text}");
        for part in ["n2 handles request 4", "sends Bits(4) to [n", "receives from n2 Bits(4)"] {
            assert!(steps.contains(part), "{text}");
        }
        assert!(steps.contains("state.bits: 0 → 4\nthe final states:"), "{text}");
        founders.extend((0..3).find(|node| planned.contains(&format!("n{node} is the seed"))));
    }
    assert_eq!(founders.len(), 3, "each rotation has occurred");
}

#[test]
fn periodic_steps_do_not_hide_the_state_that_a_restart_has_lost() {
    let kept = Claim::new("the bit is kept", AgainIfFair, |cluster| {
        cluster.requests().count() == 0 || cluster.states().any(|it| it.bits == 1)
    });
    let (_, text) = violation(StressCheck::new(2).seeds(0..1000).run(REPEATING, [(1, 1)], [kept]));
    println!("{text}");
    let (_, later) = text.split_once("state.bits: 0 → 1").expect(&text);
    assert!(later.contains("' starts as Union { bits: 0"), "{text}");
}

#[test]
fn a_counterexample_shows_the_step_that_panics() {
    let (_, text) = violation(check().run(REPEATING, [(1, FATAL)], all(Always, |_| true)));
    let (_, rest) = text.split_once("n1 handles request 32\n").expect(&text);
    assert!(rest.trim_start().starts_with("the step panics"), "{text}");
}
