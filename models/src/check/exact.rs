//! [`ClusterCheck::exact`]: the exact distribution of the rounds until a predicate holds, and the expected messages.

use std::collections::BTreeSet;
use std::fmt;

use num_rational::BigRational;
use num_traits::{One, Zero};
use rumormill_contract::Protocol;
use rumormill_engine::draws::DrawError;
use rumormill_engine::durations::{Durations, rounds_of};
use rumormill_engine::exact::{Answer, Effort, Exact, Reward};
use rumormill_engine::explore::PropertyKind::{Always, Sometimes};
use rumormill_engine::explore::{ExploreError, Limits, explore};
use rumormill_engine::progress::while_printing;
use rumormill_engine::random::count;
use rumormill_engine::world::hosted::{Caller, HostedNode, Hosting};
use rumormill_engine::world::nodes::orders::{Order, Orders, Treatment};
use rumormill_engine::world::transitions::assumptions::Assumptions;
use rumormill_engine::world::{Predicate, WorldError};
use rumormill_engine::{ModelPeer, Weight};

use super::bounded::violation;
use super::model::{HostedProperty, HostedState, HostedWorld, KEEPS_RULES, cluster, misbehavior};
use super::orders::write_kept;
use super::rounds::{EARLY_FIRST_TIMERS, Rounds, Timing, catching};
use super::settings::{Engine, Ignored};
use super::{CheckError, ClusterCheck, within};
use crate::ClusterProperty;

/// With one random message from each node, a round of seven nodes has 280,000 outcomes.
const MAX_NODES: u8 = 6;
const MAX_ROUNDS: usize = 1000;
/// The most rounds for which a timer may wait. Each of them is a further state of its node.
const MAX_WAIT: u32 = 1000;
/// While timers wait, nearly every state has new states of single nodes, which are far larger.
const MAX_WAITING_STATES: usize = 1_000_000;
/// The most states that drawing the rounds of the first timers may lead to. Each needs its own fractions.
const MAX_JITTERED_STATES: usize = 100_000;
/// Views change in large cycles, whose fractions have thousands of digits, and take minutes.
const OVERLAY_EFFORT: Effort = Effort { exact_transitions: 1000 };
/// Longer fractions are printed only as decimals.
const MAX_FRACTION_LENGTH: usize = 24;
/// Six decimal places round away a difference of up to this size.
const ROUNDING_ERROR: f64 = 5e-7;

/// How many rounds pass until a predicate first holds; see [`ClusterCheck::exact`]. Print it with `{}`.
#[derive(Clone, PartialEq, Debug)]
pub struct Probabilities {
    property: &'static str,
    nodes: u8,
    conditions: Rounds,
    assumptions: Assumptions,
    distribution: Distribution,
    /// The orders that may matter, and of which only one was tried.
    kept: Vec<Order>,
    ignored: Ignored,
}

#[derive(Clone, PartialEq, Debug)]
struct Distribution {
    /// The probability after 0, 1, 2, … rounds.
    within: Vec<Answer>,
    ever: Answer,
    mean: Answer,
    /// The expected number of messages.
    messages: Answer,
    timers: Durations<String>,
    /// The number of states of the model.
    states: usize,
    /// The number of ways in which the jitter can spread the timers from the start over the rounds.
    first_rounds: usize,
    has_random_durations: bool,
    /// Whether the first timers can fire while messages are in flight.
    has_early_timers: bool,
}

impl Probabilities {
    /// The probability that the predicate has held by the end of this round. Returns `None` beyond
    /// the rounds that were asked for.
    #[must_use]
    pub fn within(&self, rounds: usize) -> Option<&Answer> {
        self.distribution.within.get(rounds)
    }

    /// The probability that the predicate ever holds.
    #[must_use]
    pub fn ever(&self) -> &Answer {
        &self.distribution.ever
    }

    /// Whether each order that matters was drawn. If an order has too many alternatives, `exact` keeps one, and
    /// the numbers may then be wrong.
    #[must_use]
    pub fn covers_all_orders(&self) -> bool {
        self.kept.is_empty()
    }

    /// The expected number of rounds. It is infinite unless the predicate holds with probability 1.
    #[must_use]
    pub fn expected_rounds(&self) -> &Answer {
        &self.distribution.mean
    }

    /// The expected number of messages that all nodes send, up to the end of the round in which the predicate
    /// first holds. A message counts once for each destination, even if it is lost.
    ///
    /// A run in which the predicate never holds counts with all its messages. The answer is infinite if
    /// such a run can send for ever.
    #[must_use]
    #[doc(alias("cost", "load"))]
    pub fn expected_messages(&self) -> &Answer {
        &self.distribution.messages
    }
}

impl<X: Protocol<ModelPeer>> ClusterCheck<ModelPeer, X> {
    /// Computes the probability that the named property's predicate holds within up to `rounds`
    /// rounds, and the expected numbers of rounds and of messages until it first holds.
    ///
    /// The nodes start together, know each other unless the check has a [`topology`](Self::topology), and
    /// get all requests at once. They then run in
    /// [lockstep](rumormill_engine::world::Scheduler::Lockstep): in each round, every armed timer fires, and all
    /// messages and their replies arrive. The only fault is the [`loss_rate`](Self::loss_rate). The
    /// predicate is evaluated after the requests, and after each round. No other property is checked.
    ///
    /// A node fires its timers as a real one does: by deadline, and then in the order of arming. Only the timers from
    /// `on_start` have a random deadline. Messages that reach a node together arrive in a random order, and the
    /// first views have a random order unless the topology lists them. If such an order matters and has too many
    /// alternatives, the printed result says that only one was tried.
    ///
    /// With a [`round_length`](Self::round_length), timers wait for their durations, and a timer from `on_start`
    /// fires in a random round of its duration. If these rounds have too many combinations, the printed result says
    /// that it leaves out the jitter. Without a `round_length`, the printed result begins with a warning if timers of
    /// different durations have fired.
    ///
    /// The messages of the start and of the requests arrive after the first timers have fired, unless the check
    /// assumes short [`delays`](Self::delays).
    ///
    /// The protocol must have finitely many states; [`bound`](Self::bound) does not apply.
    ///
    /// # Errors
    /// - No property has this name, the property is an invariant, or a setting is invalid.
    /// - The check has [`crashes`](Self::crashes) or a [`duplicate_rate`](Self::duplicate_rate).
    /// - The protocol misbehaves as in [`explore`](Self::explore), or has no room for a request.
    /// - The states, or the outcomes of one round, exceed the [`limits`](Self::limits).
    /// - Timers with [random durations](rumormill_contract::Context::set_timer_between) race in too many ways.
    /// - A timer waits for over 1,000 rounds, or the waiting needs over a million states.
    #[doc(alias("probability", "expected"))]
    pub fn exact(&self, property: &str, rounds: usize) -> Result<Probabilities, CheckError> {
        let goal = self.property_named(property)?;
        let assumptions = self.hosting.assumptions.for_lockstep();
        let hosting = Hosting { cold_start: false, assumptions, ..self.settings_for(MAX_NODES)? };
        let ignored = self.admit(Engine::Exact)?;
        within("the number of rounds", rounds, 0..=MAX_ROUNDS)?;
        let solve = || catching(|| self.solve_for_orders(hosting, &goal, rounds));
        let (distribution, kept) = while_printing("computing exact probabilities", solve)?;
        // A protocol draws its durations so that its timers race. One fixed winner would answer another question.
        if distribution.has_random_durations && kept.contains(&Order::Timers) {
            return Err(CheckError::WideRanges);
        }
        Ok(Probabilities {
            property: goal.name,
            nodes: hosting.nodes,
            conditions: Rounds { timing: Timing::Lockstep, ..self.rounds },
            assumptions,
            distribution,
            kept,
            ignored,
        })
    }

    /// Solves the model with one order of each kind, and then draws each decisive order that is affordable. Also
    /// returns the decisive orders that remain.
    fn solve_for_orders(
        &self,
        hosting: Hosting,
        goal: &ClusterProperty<ModelPeer, X>,
        rounds: usize,
    ) -> Result<(Distribution, Vec<Order>), CheckError> {
        let mut orders = Orders::treating(&Order::ALL, Treatment::Watched);
        let mut result = self.with_orders(&orders).solve(hosting, goal, rounds);
        let mut tried = BTreeSet::new();
        loop {
            let Some(order) = orders.decisive().find(|order| tried.insert(*order)) else {
                return Ok((result?, orders.decisive().collect()));
            };
            let Some(limits) = self.limits_for_drawing(order, hosting, &result) else { continue };
            let drawn = orders.afresh().with(order, Treatment::Drawn);
            let better = self.with_orders(&drawn).limits(limits).solve(hosting, goal, rounds);
            if !better.as_ref().is_err_and(is_too_large) {
                result = better;
                orders = drawn;
            }
        }
    }

    /// The limits of a model that also draws this order, given the result without it. Returns `None` if that
    /// model is not worth trying.
    fn limits_for_drawing(
        &self,
        order: Order,
        hosting: Hosting,
        result: &Result<Distribution, CheckError>,
    ) -> Option<Limits> {
        // A real node may never fire its timers in the kept order, so an error may be an artefact of it.
        let Ok(Distribution { states, first_rounds, .. }) = result else {
            return (order == Order::Timers).then_some(self.limits);
        };
        let limits = self.budget(*states);
        let factor = match order {
            Order::Timers | Order::Arrivals => 1,
            Order::Views => self.view_orders(hosting),
            Order::Jitter if states.saturating_mul(*first_rounds) > MAX_JITTERED_STATES => {
                return None;
            }
            Order::Jitter => *first_rounds,
        };
        (states.saturating_mul(factor) <= limits.states).then_some(limits)
    }

    fn solve(
        &self,
        hosting: Hosting,
        goal: &ClusterProperty<ModelPeer, X>,
        rounds: usize,
    ) -> Result<Distribution, CheckError> {
        self.require_room(hosting)?;
        let holds = self.watched(goal).holds;
        let ends = move |at: &HostedState<'_, X>| misbehavior(at).is_some() || holds(&cluster(at));
        let waits_too_long = |at: &HostedState<'_, X>| {
            at.locals().flat_map(|it| &it.timers).any(|timer| timer.earliest > MAX_WAIT)
        };
        let has_ended = ends.clone();
        let stop = move |at: &HostedState<'_, X>| has_ended(at) || waits_too_long(at);
        let world = self.in_lockstep(hosting, &self.requests, Some(Box::new(stop)))?;
        let properties = [
            HostedProperty::<X>::new(KEEPS_RULES, Always, |at| misbehavior(at).is_none()),
            HostedProperty::<X>::new(goal.name, Sometimes, ends),
        ];
        let states = if self.rounds.length.is_some() { MAX_WAITING_STATES } else { usize::MAX };
        let limits = Limits {
            first_refutation: true,
            states: self.limits.states.min(states),
            ..self.limits
        };
        let explored = explore(&world, &properties, limits);
        let timers = world.engine().durations();
        let first_rounds = world.engine().first_rounds(self.rounds.length()?);
        if first_rounds > 1 && self.orders.is_watched(Order::Jitter) {
            self.orders.set_decisive(Order::Jitter);
        }
        let is_incomplete = matches!(explored, Err(ExploreError::Incomplete { .. }));
        self.require_waits(&timers, if is_incomplete { 1 } else { MAX_WAIT })?;
        let explored = match explored {
            Err(ExploreError::Nothing) => return Ok(without_rounds(&world, rounds)?),
            Err(ExploreError::World(WorldError::NotInLockstep)) => {
                return Err(CheckError::RoundTooLarge);
            }
            Err(ExploreError::Incomplete { .. }) => return Err(CheckError::TooManyStates),
            result => result?,
        };
        if !explored.verdicts[0].holds {
            return Err(violation(&world, &explored, &explored.verdicts[0], misbehavior)?);
        }
        // The scheduler has no choices, so the minimum and the maximum equal the uniform answer.
        let effort = if self.overlay.is_some() { OVERLAY_EFFORT } else { Effort::default() };
        let has_race = |at: &HostedState<'_, X>| {
            at.in_flight().next().is_some()
                && at.locals().flat_map(|it| &it.timers).any(|it| it.is_due())
        };
        let first = explored.graph.first().iter();
        let first = first.map(|(state, weight)| (weight, explored.graph.state(*state)));
        let has_early_timers = !hosting.assumptions.timers_wait()
            && first.clone().any(|(_, state)| world.look(state, has_race));
        let exact = Exact::new(&explored.graph, 1, effort);
        Ok(Distribution {
            within: exact.within_rounds(rounds).into_iter().map(|it| it.uniform).collect(),
            ever: exact.probability().uniform,
            mean: exact.expected(Reward::Rounds).uniform,
            messages: exact.expected_messages(&mean_in_flight(&world, first)),
            timers,
            states: explored.graph.states() as usize,
            first_rounds,
            has_random_durations: world.engine().has_random_durations(),
            has_early_timers,
        })
    }

    /// Fails if a timer waits for more than this many rounds.
    fn require_waits(&self, timers: &Durations<String>, most: u32) -> Result<(), CheckError> {
        let Some((timer, duration)) = timers.longest() else { return Ok(()) };
        let rounds = rounds_of(duration, self.rounds.length()?);
        if rounds > most {
            Err(CheckError::LongTimer { timer: timer.into(), rounds })
        } else {
            Ok(())
        }
    }

    /// Fails if a node may have no room for a request, after all earlier requests.
    fn require_room(&self, hosting: Hosting) -> Result<(), CheckError> {
        for (index, (node, request)) in self.requests.iter().enumerate() {
            let world = self.in_lockstep(hosting, &self.requests[..index], None)?;
            let has_room = |at: &HostedState<'_, X>| {
                at.locals()
                    .nth((*node).into())
                    .is_some_and(|it| it.node.protocol.protocol.has_room(request))
            };
            let first = world.first_states().map_err(ExploreError::from)?;
            if !first.states().all(|it| world.look(it, has_room)) {
                return Err(CheckError::NoRoomAtStart(index));
            }
        }
        Ok(())
    }

    fn in_lockstep(
        &self,
        hosting: Hosting,
        requests: &[(u8, X::Request)],
        stop: Option<Predicate<HostedNode<X>, Caller<X>>>,
    ) -> Result<HostedWorld<X>, CheckError> {
        let start = |node| self.start.state(node, None);
        let cast = self.cast(hosting, requests)?;
        let world = hosting.in_lockstep(
            start,
            cast,
            self.rounds.loss,
            self.rounds.length()?,
            stop,
            self.limits.states,
        );
        Ok(world.map_err(ExploreError::from)?)
    }
}

fn is_too_large(error: &CheckError) -> bool {
    matches!(
        error,
        CheckError::TooManyStates
            | CheckError::RoundTooLarge
            | CheckError::LongTimer { .. }
            | CheckError::Explore(ExploreError::World(
                WorldError::Probability
                    | WorldError::Draws {
                        error: DrawError::TooManyBranches | DrawError::TooFine,
                        ..
                    }
            ))
    )
}

/// The answers for a world in which each initial state is either a goal or at rest.
fn without_rounds<X: Protocol<ModelPeer>>(
    world: &HostedWorld<X>,
    rounds: usize,
) -> Result<Distribution, ExploreError> {
    let first = world.first_states()?;
    let outcomes = || first.choices().flat_map(|it| first.outcomes(it));
    let weight: Weight = outcomes().filter(|it| world.stops_at(it.1)).map(|it| it.0).sum();
    let ever = Answer::Exact(fraction(&weight));
    let mean =
        if weight == Weight::ONE { Answer::Exact(BigRational::zero()) } else { Answer::Infinite };
    Ok(Distribution {
        within: vec![ever.clone(); rounds + 1],
        ever,
        mean,
        messages: Answer::Exact(mean_in_flight(world, outcomes())),
        timers: Durations::default(),
        states: first.states().count(),
        first_rounds: 1,
        has_random_durations: false,
        has_early_timers: false,
    })
}

/// The mean number of messages in flight in these states. No message is lost or delivered before the first round,
/// so the initial states hold all messages of the start and of the requests.
fn mean_in_flight<'a, X: Protocol<ModelPeer>>(
    world: &HostedWorld<X>,
    states: impl Iterator<Item = (&'a Weight, &'a [u8])>,
) -> BigRational {
    let in_flight = |state| world.look(state, |at| at.in_flight().count() as u128);
    states.map(|(weight, state)| fraction(weight) * fraction(&in_flight(state).into())).sum()
}

fn fraction(weight: &Weight) -> BigRational {
    BigRational::new((*weight.numer()).into(), (*weight.denom()).into())
}

impl fmt::Display for Probabilities {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Distribution { within, ever, mean, messages, timers, .. } = &self.distribution;
        self.conditions.warn(f, timers)?;
        writeln!(f, "rounds until `{}`, among {} nodes", self.property, self.nodes)?;
        writeln!(f, "  expected: {}", readable(mean))?;
        for (rounds, probability) in (0_u64..).zip(within) {
            writeln!(f, "  P(within {}): {}", count(rounds, "round"), readable(probability))?;
        }
        writeln!(f, "  P(ever): {}", readable(ever))?;
        writeln!(f, "  expected messages: {}", readable(messages))?;
        self.conditions.write_conditions(f, self.assumptions)?;
        write!(f, "{}", self.ignored)?;
        if self.distribution.has_early_timers {
            f.write_str(EARLY_FIRST_TIMERS)?;
        }
        self.kept.iter().try_for_each(|order| write_kept(f, *order))
    }
}

/// An answer as a decimal, and also as a fraction if that is short.
fn readable(answer: &Answer) -> String {
    let text = answer.to_string();
    let value = decimal(answer);
    match answer {
        Answer::Exact(fraction) if fraction.is_integer() => text,
        Answer::Exact(_) if text.len() <= MAX_FRACTION_LENGTH => format!("{text} ≈ {value}"),
        Answer::Exact(_) | Answer::Between(..) if answer.is_certain() => format!("≈ {value}"),
        _ => text,
    }
}

/// An answer with six decimal places. A fraction just below 1 shows its distance from 1 instead, so
/// that it is not mistaken for certainty.
fn decimal(answer: &Answer) -> String {
    if let Answer::Exact(fraction) = answer {
        let gap = Answer::Exact(BigRational::one() - fraction).approximately().unwrap_or_default();
        if gap > 0.0 && gap <= ROUNDING_ERROR {
            return format!("1 − {gap:.1e}");
        }
    }
    format!("{:.6}", answer.approximately().unwrap_or_default())
}
