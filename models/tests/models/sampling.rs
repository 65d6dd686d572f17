//! Compares random runs with exact answers: every 99.9 % confidence interval must contain the exact
//! value, and a biased sampler must be caught.
//!
//! Seeds are fixed, so the tests are deterministic. With a new seed, the probability that any of k
//! intervals misses is at most k/1000 (Boole's inequality).

use rumormill_contract::rumor::Notice;
use rumormill_contract::util::seen::Memory;
use rumormill_contract::{Bias, Positions, Protocol, Randomness, Ticks, first_subset};
use rumormill_engine::ModelPeer;
use rumormill_engine::exact::{
    Answer, Effort, Estimate, Exact, Reward, Sample, Sampled, sample, seeded,
};
use rumormill_engine::explore::{Exploration, Limits, Property, PropertyKind, explore};
use rumormill_engine::world::{Fault, Faults, Scheduler, Setting, Witness, World, group};
use rumormill_protocols::protocols::periodic_gossip::{self, Mode, PeriodicGossip};
use rumormill_protocols::protocols::renyi_erdos::{self, RenyiErdos};

use crate::common::one_rumor;

const GOAL: usize = 0;

/// A world that was explored, with its exact answers.
struct Known<X: Protocol<ModelPeer, Notice = Notice<ModelPeer>>> {
    world: World<X, Witness>,
    exploration: Exploration,
}

impl<X: Protocol<ModelPeer, Notice = Notice<ModelPeer>>> Known<X> {
    /// The goal: all running nodes are informed.
    fn new(setting: Setting<X, Witness>) -> Self {
        let world = World::new(setting).expect("a world");
        let informed = Property::<X, Witness>::new("all informed", PropertyKind::Sometimes, |at| {
            at.alive().all(|local| !local.application.delivered.is_empty())
        });
        let exploration = explore(&world, &[informed], Limits::default()).expect("a small world");
        Self { world, exploration }
    }

    fn sample(&self, runs: u32, random: &mut dyn Randomness) -> Sample {
        let graph = &self.exploration.graph;
        sample(&self.world, graph, GOAL, runs, random).expect("runs that end")
    }

    fn exact(&self) -> Exact<'_> {
        Exact::new(&self.exploration.graph, GOAL, Effort::default())
    }

    fn probability(&self, runs: u32, random: &mut dyn Randomness) -> Sampled {
        compare(self.sample(runs, random).probability(), &self.exact().probability().uniform)
    }

    fn expected(&self, reward: Reward, runs: u32, random: &mut dyn Randomness) -> Sampled {
        let estimate = self.sample(runs, random).expected(reward);
        let exact = self.exact().expected(reward).uniform;
        compare(estimate.expect("the goal is reached by every run"), &exact)
    }
}

fn compare(estimate: Estimate, exact: &Answer) -> Sampled {
    estimate.against(exact).expect("a number")
}

fn gossip(nodes: u8, scheduler: Scheduler) -> Setting<PeriodicGossip<ModelPeer>, Witness> {
    let settings = one_rumor(Mode::Push, 1);
    let nodes = group(nodes, &PeriodicGossip::new(settings));
    let mut setting = Setting::new(nodes, Witness::default(), scheduler);
    setting.first_requests = vec![(ModelPeer(0), periodic_gossip::Request::Publish("a".into()))];
    setting
}

/// Rényi-Erdős broadcast with a fanout of 71/64: one target, and a second with probability 7/64.
fn broadcast() -> Setting<RenyiErdos<ModelPeer>, Witness> {
    let settings = renyi_erdos::Settings {
        margin: 0,
        memory: Memory { origins: 1, forget_after: None },
        period: Ticks(1),
        max_payload: 16,
    };
    let nodes = group(3, &RenyiErdos::new(settings));
    let scheduler = Scheduler::Asynchronous { in_flight: 16 };
    let mut setting = Setting::new(nodes, Witness::default(), scheduler);
    setting.first_requests = vec![(ModelPeer(0), renyi_erdos::Request::Broadcast("a".into()))];
    setting
}

fn chance(numerator: u32, denominator: u32) -> Fault {
    Fault::Chance(Bias::new(numerator, denominator).expect("a probability"))
}

/// No suite has random faults of every kind. 6 intervals: a fresh seed fails with a probability of at
/// most 0.6 %.
#[test]
fn random_faults_strike_as_often_as_they_should() {
    let mut faulty = gossip(3, Scheduler::Rounds);
    faulty.faults = Faults { loss: chance(1, 5), duplication: chance(1, 7), crash: chance(1, 9) };
    faulty.stop = Some(Box::new(|at| at.in_flight().count() > 3));
    let mut lockstep = gossip(3, Scheduler::Lockstep);
    lockstep.faults.loss = chance(1, 5);
    let (faulty, lockstep) = (Known::new(faulty), Known::new(lockstep));
    let mut sampled =
        vec![faulty.probability(5000, &mut seeded(1)), lockstep.probability(5000, &mut seeded(1))];
    sampled.extend(Reward::ALL.map(|reward| lockstep.expected(reward, 5000, &mut seeded(1))));
    let by_round = faulty.exact().within_rounds(1).remove(1).uniform;
    sampled.push(compare(faulty.sample(5000, &mut seeded(1)).within_rounds(1), &by_round));
    println!("{sampled:#?}");
    assert!(sampled.iter().all(|sampled| sampled.contains_exact));
}

/// A random source that biases one kind of draw.
struct BiasedSource<R> {
    source: R,
    wrong: Wrong,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Wrong {
    /// One coin in eight is forced to one side.
    Coin,
    /// Every eighth subset is the first.
    Subset,
    /// One scheduling choice in eight takes the first option, which favours delivery over loss.
    Choice,
}

impl<R: Randomness> BiasedSource<R> {
    fn errs(&mut self, wrong: Wrong) -> bool {
        self.wrong == wrong && self.source.below(8) == 0
    }
}

impl<R: Randomness> Randomness for BiasedSource<R> {
    fn below(&mut self, outcomes: u32) -> u32 {
        if self.errs(Wrong::Choice) { 0 } else { self.source.below(outcomes) }
    }

    fn subset(&mut self, size: usize, of: u32) -> Positions {
        if self.errs(Wrong::Subset) { first_subset(size) } else { self.source.subset(size, of) }
    }

    fn coin(&mut self, bias: Bias) -> bool {
        self.errs(Wrong::Coin) || self.source.coin(bias)
    }
}

fn doctored(wrong: Wrong) -> impl Randomness {
    BiasedSource { source: seeded(1), wrong }
}

/// The comparison with exact answers must fail if the draws are biased.
#[test]
fn draws_with_a_preference_are_caught() {
    const RUNS: u32 = 20_000;
    let mut reference = gossip(4, Scheduler::Rounds);
    reference.anonymous_senders = true;
    let mut lossy = gossip(3, Scheduler::Rounds);
    lossy.faults.loss = Fault::Unlimited;
    let (reference, coin) = (Known::new(reference), Known::new(broadcast()));
    let lossy = Known::new(lossy);
    let honest = [
        coin.probability(RUNS, &mut seeded(1)),
        reference.expected(Reward::Rounds, RUNS, &mut seeded(1)),
        lossy.expected(Reward::Rounds, RUNS, &mut seeded(1)),
    ];
    assert!(honest.iter().all(|sampled| sampled.contains_exact), "{honest:#?}");
    let caught = [
        (Wrong::Coin, coin.probability(RUNS, &mut doctored(Wrong::Coin))),
        (Wrong::Subset, reference.expected(Reward::Rounds, RUNS, &mut doctored(Wrong::Subset))),
        (Wrong::Choice, lossy.expected(Reward::Rounds, RUNS, &mut doctored(Wrong::Choice))),
    ];
    println!("{caught:#?}");
    for (wrong, sampled) in caught {
        assert!(!sampled.contains_exact && sampled.p_value < 1e-6, "{wrong:?}: {sampled:?}");
    }
}

/// Runs with one loss rate must disagree with the exact answers for another.
#[test]
fn a_wrong_weight_is_caught() {
    let with_loss = |numerator, denominator| {
        let mut setting = gossip(3, Scheduler::Lockstep);
        setting.faults.loss = chance(numerator, denominator);
        Known::new(setting)
    };
    let (tenth, eighth) = (with_loss(1, 10), with_loss(1, 8));
    let estimate = tenth.sample(20_000, &mut seeded(1)).expected(Reward::Rounds).expect("certain");
    assert!(compare(estimate, &tenth.exact().expected(Reward::Rounds).uniform).contains_exact);
    let wrong = compare(estimate, &eighth.exact().expected(Reward::Rounds).uniform);
    assert!(!wrong.contains_exact && wrong.p_value < 1e-6, "{wrong:?}");
}
