//! Tests the semantics of worlds and of the explorer, each aspect with a small protocol made for
//! it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use rumormill_contract::{Bias, Context, Never, Protocol, Ticks};
use rumormill_engine::draws::DrawError;
use rumormill_engine::explore::{
    ExploreError, Graph, Limit, Limits, Property, PropertyKind, explore,
};
use rumormill_engine::stateright::{Search, SharedModel, second_opinion};
use rumormill_engine::world::{
    Application, Cost, Fault, Faults, Local, MAX_BUDGET, Scheduler, Setting, Snapshot, World,
    WorldError, group,
};
use rumormill_engine::{ModelPeer, Weight};
use serde::{Deserialize, Serialize};

fn setting<X: Protocol<ModelPeer>>(nodes: u8, machine: &X) -> Setting<X, ()> {
    let scheduler = Scheduler::Asynchronous { in_flight: 4 };
    Setting::new(group(nodes, machine), (), scheduler)
}

fn property<X: Protocol<ModelPeer>, A: Application<X>>(
    name: &'static str,
    notion: PropertyKind,
    holds: impl Fn(&X) -> bool + Send + Sync + 'static,
) -> Property<X, A> {
    let first = move |at: &Snapshot<'_, X, A>| {
        at.locals().next().is_some_and(|local| holds(&local.node.protocol))
    };
    Property::new(name, notion, first)
}

/// Moves along the graph `ways` at each tick, and draws the next position where there are several.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Walker {
    ways: Vec<Vec<u8>>,
    at: u8,
}

impl Protocol<ModelPeer> for Walker {
    type Message = Never;
    type Timer = ();
    type Request = Never;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, ModelPeer, Self>) {
        context.set_timer(Ticks(1), ());
    }

    fn on_message(&mut self, _: &mut Context<'_, ModelPeer, Self>, _: ModelPeer, never: Never) {
        match never {}
    }

    fn on_timer(&mut self, context: &mut Context<'_, ModelPeer, Self>, (): ()) {
        let ways = &self.ways[usize::from(self.at)];
        if ways.is_empty() {
            return;
        }
        self.at = ways[context.random(ways.len() as u32) as usize];
        context.set_timer(Ticks(1), ());
    }
}

/// Whether the walker reaches position 1, and where the verdict's run, if there is one, loops back.
fn comes_to_one(ways: &[&[u8]], notion: PropertyKind) -> (bool, Option<Option<usize>>) {
    let walker = Walker { ways: ways.iter().map(|way| way.to_vec()).collect(), at: 0 };
    let world = World::new(setting(1, &walker)).expect("a world");
    let claim = property("one", notion, |walker: &Walker| walker.at == 1);
    let exploration = explore(&world, &[claim], Limits::default()).expect("a small world");
    let verdict = &exploration.verdicts[0];
    (verdict.holds, verdict.evidence.as_ref().map(|run| run.back_to))
}

#[test]
fn surely_is_sound_on_cycles() {
    // 0 may go round through 2 for ever.
    assert_eq!(comes_to_one(&[&[1, 2], &[], &[0]], PropertyKind::Surely), (false, Some(Some(0))));
    // The walker loops for ever, but position 1 lies on the only cycle.
    assert_eq!(comes_to_one(&[&[2], &[0], &[1]], PropertyKind::Surely), (true, None));
}

#[test]
fn surely_is_sound_on_joins() {
    // Both ways join in 3; one of them passes 1, the other does not, and the world ends.
    assert_eq!(
        comes_to_one(&[&[1, 2], &[3], &[3], &[]], PropertyKind::Surely),
        (false, Some(None))
    );
    assert_eq!(comes_to_one(&[&[1, 2], &[3], &[1], &[]], PropertyKind::Surely), (true, None));
}

#[test]
fn possible_from_everywhere_sees_the_trap() {
    assert!(comes_to_one(&[&[1, 2], &[0], &[0]], PropertyKind::PossibleFromEverywhere).0);
    assert!(!comes_to_one(&[&[1, 2], &[0], &[2]], PropertyKind::PossibleFromEverywhere).0);
}

#[test]
fn sometimes_needs_a_state_and_always_all_of_them() {
    assert_eq!(comes_to_one(&[&[2], &[], &[1]], PropertyKind::Sometimes), (true, Some(None)));
    assert_eq!(comes_to_one(&[&[2], &[], &[0]], PropertyKind::Sometimes), (false, None));
    assert_eq!(comes_to_one(&[&[1], &[1]], PropertyKind::Always), (false, Some(None)));
}

#[test]
fn a_counterexample_stands_although_a_limit_was_hit() {
    let endless = Walker { ways: (1..100).map(|next| vec![next]).collect(), at: 0 };
    let world = World::new(setting(1, &endless)).expect("a world");
    let claim = |most| {
        [property("it is near", PropertyKind::Always, move |walker: &Walker| walker.at < most)]
    };
    let limits = Limits { states: 20, ..Limits::default() };
    let refuted = explore(&world, &claim(9), limits).expect("a refutation");
    let verdict = &refuted.verdicts[0];
    assert!(!verdict.holds && verdict.evidence.as_ref().is_some_and(|run| run.states.len() > 9));
    assert!(matches!(explore(&world, &claim(99), limits), Err(ExploreError::Incomplete { .. })));
}

#[test]
fn a_world_beyond_the_limit_is_refused_and_a_world_without_steps_is_an_error() {
    let still = World::new(setting(1, &Walker { ways: vec![vec![0]], at: 0 })).expect("a world");
    let limits = Limits { states: 0, ..Limits::default() };
    let refused = explore(&still, &[], limits).err();
    let by_states = |limit: &Limit| *limit == Limit::States(0);
    assert!(
        matches!(&refused, Some(ExploreError::Incomplete { limit, .. }) if by_states(limit)),
        "{refused:?}"
    );

    let mut nothing = setting(1, &Walker { ways: vec![vec![0]], at: 0 });
    nothing.stop = Some(Box::new(|_| true));
    let world = World::new(nothing).expect("a world");
    assert_eq!(explore(&world, &[], Limits::default()).err(), Some(ExploreError::Nothing));
}

/// A flood: each node forwards the first message that it gets to all other nodes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Flood {
    told: bool,
    looks_at_the_sender: bool,
}

impl Protocol<ModelPeer> for Flood {
    type Message = ();
    type Timer = Never;
    type Request = ();
    type Notice = ();

    fn on_message(&mut self, context: &mut Context<'_, ModelPeer, Self>, from: ModelPeer, (): ()) {
        if self.looks_at_the_sender && from == ModelPeer(1) {
            return;
        }
        self.on_request(context, ());
    }

    fn on_request(&mut self, context: &mut Context<'_, ModelPeer, Self>, (): ()) {
        if !std::mem::replace(&mut self.told, true) {
            let all = context.neighborhood().peers().to_vec();
            context.send((), &all);
            context.notify(());
        }
    }
}

fn flood(faults: Faults, looks_at_the_sender: bool) -> Setting<Flood, ()> {
    let mut setting = setting(3, &Flood { told: false, looks_at_the_sender });
    setting.scheduler = Scheduler::Asynchronous { in_flight: 16 };
    setting.faults = faults;
    setting.requests = vec![(ModelPeer(0), ())];
    setting
}

#[test]
fn a_crash_comes_between_the_destinations_of_a_send() {
    let faults = Faults { crash: Fault::AtMost(1), ..Faults::default() };
    let world = World::new(flood(faults, false)).expect("a world");
    // One of the two messages has left, the other never will, and the sender is gone.
    let halfway = |reached: ModelPeer| {
        Property::new("half sent", PropertyKind::Sometimes, move |at| {
            let crashed = at.locals().next().is_some_and(|local| !local.alive);
            let to: Vec<_> = at.in_flight().map(|(to, _, ())| to).collect();
            crashed
                && to == [reached]
                && at.alive().all(|local: &Local<Flood, ()>| !local.node.protocol.told)
        })
    };
    let claims = [halfway(ModelPeer(1)), halfway(ModelPeer(2))];
    let exploration = explore(&world, &claims, Limits::default()).expect("a small world");
    assert!(exploration.verdicts.iter().all(|verdict| verdict.holds));
    assert!(world.every_fault_struck());

    // One step was taken, and one message was sent.
    let run = exploration.verdicts[0].evidence.as_ref().expect("a witness");
    assert_eq!(price(&exploration.graph, &run.states), (Weight::ONE, Weight::ONE));

    let story = exploration.execution(&world, &exploration.verdicts[0]).expect("the same world");
    let story = story.expect("a witness").lines().join("\n");
    for line in [
        "but node 0 crashes within the step",
        "a message from node 0 to node 1 is still sent: ()",
        "a message from node 0 to node 2 is never sent: ()",
    ] {
        assert!(story.contains(line), "{line}\n{story}");
    }
}

/// A flood from `starter` among four nodes, in a network that holds two messages.
fn crowded_flood(starter: u8, faults: Faults) -> World<Flood, ()> {
    let mut setting = flood(faults, false);
    setting.nodes = group(4, &Flood { told: false, looks_at_the_sender: false });
    setting.scheduler = Scheduler::Asynchronous { in_flight: 2 };
    setting.requests = vec![(ModelPeer(starter), ())];
    World::new(setting).expect("a world")
}

/// All pairs of these.
fn pairs(of: &[(u8, u8)]) -> BTreeSet<Vec<(u8, u8)>> {
    let after = |place: usize| of[place + 1..].iter().map(move |&other| vec![of[place], other]);
    (0..of.len()).flat_map(after).collect()
}

#[test]
fn any_of_the_messages_in_flight_survive_a_full_network() {
    let world = crowded_flood(0, Faults::default());
    let graph = explore(&world, &[], Limits::default()).expect("a small world").graph;
    // The senders and receivers of the messages in flight, while exactly the first `told` nodes are
    // informed.
    let in_flight = |told: u8| -> BTreeSet<Vec<(u8, u8)>> {
        let look = |state| {
            world.look(graph.state(state), |at| {
                let is_told = |(place, local): (usize, &Local<Flood, ()>)| {
                    local.node.protocol.told == (place < usize::from(told))
                };
                let sender = |from: Option<ModelPeer>| from.expect("senders are kept").0;
                let flights = at.in_flight().map(|(to, from, ())| (sender(from), to.0));
                let mut flights: Vec<_> = flights.collect();
                flights.sort_unstable();
                at.locals().enumerate().all(is_told).then_some(flights)
            })
        };
        (0..graph.states()).filter_map(look).filter(|flights| flights.len() == 2).collect()
    };
    assert_eq!(in_flight(1), pairs(&[(0, 1), (0, 2), (0, 3)]));
    // The older message, to node 2 or 3, is crowded out like those that node 1 sent just now.
    let mut with_the_older = pairs(&[(0, 2), (1, 0), (1, 2), (1, 3)]);
    with_the_older.extend(pairs(&[(0, 3), (1, 0), (1, 2), (1, 3)]));
    assert_eq!(in_flight(2), with_the_older);
    assert!(world.tally().crowded_out > 0);
}

#[test]
fn a_full_network_drops_messages_without_cost() {
    let world = crowded_flood(0, Faults::default());
    let graph = explore(&world, &[], Limits::default()).expect("a small world").graph;
    let crowd = |state| world.look(graph.state(state), |at| at.in_flight().count());
    let mut was_full = false;
    for state in (0..graph.states()).filter(|&state| crowd(state) > 2) {
        was_full = true;
        assert!(graph.successors(state).iter().all(|&after| crowd(after) + 1 == crowd(state)));
        let mut choices = graph.choices_of(state);
        assert!(choices.all(|choice| {
            *graph.price_of(choice) == Cost::NOTHING && graph.claim_of(choice).is_none()
        }));
    }
    assert!(was_full);
}

fn size(world: &World<Flood, ()>) -> (u32, usize, usize) {
    let graph = explore(world, &[], Limits::default()).expect("a small world").graph;
    (graph.states(), graph.choices(), graph.transitions())
}

#[test]
fn a_full_network_prefers_no_node() {
    let faults = Faults { duplication: Fault::AtMost(1), ..Faults::default() };
    let sizes: Vec<_> = (0..4).map(|starter| size(&crowded_flood(starter, faults))).collect();
    assert_eq!(sizes, [sizes[0]; 4]);
}

#[test]
fn a_crash_within_a_step_prefers_no_node() {
    let crashing = |starter| {
        let faults = Faults { crash: Fault::AtMost(2), ..Faults::default() };
        let mut setting = flood(faults, false);
        setting.requests = vec![(ModelPeer(starter), ())];
        size(&World::new(setting).expect("a world"))
    };
    assert_eq!(crashing(0), crashing(1));
}

/// Draws which of the two others it tells the truth, and tells the other a lie.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Oracle {
    heard: Option<bool>,
}

impl Protocol<ModelPeer> for Oracle {
    type Message = bool;
    type Timer = Never;
    type Request = ();
    type Notice = Never;

    fn on_message(&mut self, _: &mut Context<'_, ModelPeer, Self>, _: ModelPeer, is_truth: bool) {
        self.heard = Some(is_truth);
    }

    fn on_request(&mut self, context: &mut Context<'_, ModelPeer, Self>, (): ()) {
        let others = context.neighborhood().peers().to_vec();
        let first_is_told_the_truth = context.random(2) == 0;
        context.send(first_is_told_the_truth, &others[..1]);
        context.send(!first_is_told_the_truth, &others[1..]);
    }
}

/// The maximum probability that the property is reached, over all schedulers, in an acyclic graph.
fn at_best(graph: &Graph, state: u32) -> Weight {
    if graph.holds(0, state) {
        return Weight::ONE;
    }
    let value = |choice| graph.outcomes_of(choice).map(|(to, w)| at_best(graph, to) * w).sum();
    graph.choices_of(state).map(value).max().unwrap_or(Weight::ZERO)
}

/// If the surviving messages were chosen before the draw, the scheduler could select the truth only
/// half of the time.
#[test]
fn what_leaves_a_torn_step_is_chosen_after_the_draw() {
    let mut setting = setting(3, &Oracle { heard: None });
    setting.faults.crash = Fault::AtMost(1);
    setting.requests = vec![(ModelPeer(0), ())];
    let world = World::new(setting).expect("a world");
    let claim = Property::new(
        "only the truth was heard",
        PropertyKind::Sometimes,
        |at: &Snapshot<'_, Oracle, ()>| {
            let mut heard = at.locals().filter_map(|local| local.node.protocol.heard);
            at.in_flight().next().is_none() && heard.next() == Some(true) && heard.next().is_none()
        },
    );
    let graph = explore(&world, &[claim], Limits::default()).expect("a small world").graph;
    let &[(first, _)] = graph.first() else { panic!("one first state") };
    assert_eq!(at_best(&graph, first), Weight::ONE);
}

/// The total steps and messages of a run, taking the cheapest choice for each transition.
fn price(graph: &Graph, run: &[u32]) -> (Weight, Weight) {
    let cheapest = |pair: &[u32]| {
        let choices = graph.choices_of(pair[0]);
        let leading = choices.filter(|&choice| graph.targets_of(choice).contains(&pair[1]));
        let prices = leading.map(|choice| graph.price_of(choice));
        prices.map(|price| (price.steps, price.messages)).min().expect("a run of the graph")
    };
    let add = |(steps, messages), (s, m)| (steps + s, messages + m);
    run.windows(2).map(cheapest).fold((Weight::ZERO, Weight::ZERO), add)
}

/// The message was heard although the application of its sender never learns that it was asked.
#[test]
fn a_crash_comes_after_the_last_send_and_before_the_application_learns() {
    let faults = Faults { crash: Fault::AtMost(1), ..Faults::default() };
    let mut setting = flood(faults, false);
    setting.nodes = group(2, &Flood { told: false, looks_at_the_sender: false });
    let world = World::new(setting).expect("a world");
    let claim = Property::new("a heard node was told", PropertyKind::Always, |at| {
        let told = |local: &Local<Flood, ()>| local.node.protocol.told;
        let mut locals = at.locals();
        let (sender, hearer) = (locals.next(), locals.next());
        sender.is_some_and(told) || !hearer.is_some_and(told)
    });
    let exploration = explore(&world, &[claim], Limits::default()).expect("a small world");
    assert!(!exploration.verdicts[0].holds);
}

#[test]
fn a_crash_within_a_step_does_not_save_its_message_from_loss() {
    let loss = Fault::Chance(Bias::ALWAYS);
    let faults = Faults { loss, crash: Fault::AtMost(1), ..Faults::default() };
    let world = World::new(flood(faults, false)).expect("a world");
    let claim = Property::new("only node 0 sends", PropertyKind::Always, |at| {
        at.in_flight().all(|(_, from, ())| from == Some(ModelPeer(0)))
    });
    let exploration = explore(&world, &[claim], Limits::default()).expect("a small world");
    assert!(exploration.verdicts[0].holds);
}

#[test]
fn faults_without_a_chance_do_not_strike() {
    let never = Fault::Chance(Bias::NEVER);
    let faults = Faults { loss: never, duplication: never, crash: Fault::Never };
    let world = World::new(flood(faults, false)).expect("a world");
    explore(&world, &[], Limits::default()).expect("a small world");
    assert!(!world.every_fault_struck());
}

/// An impure protocol whose effects depend on global state.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct ImpureEffects;

static HIDDEN_STATE: AtomicU32 = AtomicU32::new(0);

impl Protocol<ModelPeer> for ImpureEffects {
    type Message = Never;
    type Timer = u32;
    type Request = Never;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, ModelPeer, Self>) {
        context.set_timer(Ticks(1), HIDDEN_STATE.fetch_add(1, Ordering::Relaxed));
    }

    fn on_message(&mut self, _: &mut Context<'_, ModelPeer, Self>, _: ModelPeer, never: Never) {
        match never {}
    }
}

#[test]
fn hidden_effects_are_caught() {
    let world = World::new(setting(1, &ImpureEffects)).expect("a world");
    let error = explore(&world, &[], Limits::default()).err();
    assert!(matches!(
        error,
        Some(ExploreError::World(WorldError::Draws { node: 0, error: DrawError::Impure, .. }))
    ));
}

#[test]
fn random_faults_leave_probabilities_that_sum_to_one() {
    let tenth = Fault::Chance(Bias::new(1, 10).expect("a probability"));
    let faults = Faults { loss: tenth, duplication: Fault::Never, crash: tenth };
    let world = World::new(flood(faults, false)).expect("a world");
    let exploration = explore(&world, &[], Limits::default()).expect("a small world");
    let graph = &exploration.graph;
    for choice in 0..graph.choices() {
        let sum: Weight = graph.outcomes_of(choice).map(|(_, w)| *w).sum();
        assert_eq!(sum, Weight::ONE);
    }
    assert!(world.every_fault_struck());
    assert!(graph.transitions() > graph.choices());
}

#[test]
fn a_fault_that_cannot_strike_is_noticed() {
    let faults = Faults { loss: Fault::AtMost(1), ..Faults::default() };
    let mut alone = setting(1, &Walker { ways: vec![vec![1], vec![0]], at: 0 });
    alone.faults = faults;
    let world = World::new(alone).expect("a world");
    explore(&world, &[], Limits::default()).expect("a small world");
    assert!(!world.every_fault_struck());
}

#[test]
fn forgotten_senders_must_not_matter() {
    let mut indifferent = flood(Faults::default(), false);
    indifferent.anonymous_senders = true;
    let world = World::new(indifferent).expect("a world");
    assert!(explore(&world, &[], Limits::default()).is_ok());

    let mut curious = flood(Faults::default(), true);
    curious.anonymous_senders = true;
    let world = World::new(curious).expect("a world");
    let error = explore(&world, &[], Limits::default()).err();
    assert!(matches!(error, Some(ExploreError::World(WorldError::SenderMatters { .. }))));
    let message = error.expect("a refusal").to_string();
    assert!(message.contains("receives from node 1 ()"), "{message}");
    assert!(message.contains("Flood.told becomes true"), "{message}");
}

static TICKS: AtomicU32 = AtomicU32::new(0);

/// An impure protocol whose draws depend on global state.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct ImpureDraws;

impl Protocol<ModelPeer> for ImpureDraws {
    type Message = Never;
    type Timer = ();
    type Request = Never;
    type Notice = u32;

    fn on_start(&mut self, context: &mut Context<'_, ModelPeer, Self>) {
        context.set_timer(Ticks(1), ());
    }

    fn on_message(&mut self, _: &mut Context<'_, ModelPeer, Self>, _: ModelPeer, never: Never) {
        match never {}
    }

    fn on_timer(&mut self, context: &mut Context<'_, ModelPeer, Self>, (): ()) {
        let outcomes = 2 + TICKS.fetch_add(1, Ordering::Relaxed);
        let drawn = context.random(outcomes);
        context.notify(drawn);
    }
}

#[test]
fn hidden_state_is_caught() {
    let world = World::new(setting(1, &ImpureDraws)).expect("a world");
    let error = explore(&world, &[], Limits::default()).err();
    assert!(matches!(
        error,
        Some(ExploreError::World(WorldError::Draws { node: 0, error: DrawError::Impure, .. }))
    ));
}

/// Draws at each tick until the outcome is 1.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Stubborn;

impl Protocol<ModelPeer> for Stubborn {
    type Message = Never;
    type Timer = ();
    type Request = Never;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, ModelPeer, Self>) {
        context.set_timer(Ticks(1), ());
    }

    fn on_message(&mut self, _: &mut Context<'_, ModelPeer, Self>, _: ModelPeer, never: Never) {
        match never {}
    }

    fn on_timer(&mut self, context: &mut Context<'_, ModelPeer, Self>, (): ()) {
        while context.random(2) == 0 {}
    }
}

#[test]
fn a_handler_that_may_draw_for_ever_is_refused() {
    let world = World::new(setting(1, &Stubborn)).expect("a world");
    let error = explore(&world, &[], Limits::default()).err();
    assert!(matches!(
        error,
        Some(ExploreError::World(WorldError::Draws { node: 0, error: DrawError::Endless, .. }))
    ));
    // The counters remain available after the error.
    assert_eq!(world.tally().overflow, 0);
}

#[test]
fn stateright_counts_the_same_and_draws_the_path() {
    let faults = Faults { loss: Fault::AtMost(1), ..Faults::default() };
    let world = Arc::new(World::new(flood(faults, false)).expect("a world"));
    let told = |at: &Snapshot<'_, Flood, ()>| at.locals().all(|local| local.node.protocol.told);
    let claims = vec![
        Property::new("told", PropertyKind::Sometimes, told),
        Property::new("always told", PropertyKind::Always, told),
    ];
    let exploration = explore(&world, &claims, Limits::default()).expect("a small world");
    let judged = SharedModel { world, properties: Arc::new(claims) };
    for search in [Search::Breadth, Search::Depth] {
        let opinion = second_opinion(&judged, search);
        assert!(opinion.agrees(exploration.graph.states() as usize, &exploration.verdicts));
        assert_eq!(opinion.verdicts, [("told", true), ("always told", false)]);
        // The cross-check must be able to fail.
        assert!(!opinion.agrees(exploration.graph.states() as usize + 1, &exploration.verdicts));
        assert!(!opinion.agrees(exploration.graph.states() as usize, &[]));
    }
}

#[test]
fn contradictory_settings_are_refused() {
    let walker = Walker { ways: vec![vec![0]], at: 0 };
    let refusal = |change: fn(&mut Setting<Walker, ()>)| {
        let mut wrong = setting(2, &walker);
        change(&mut wrong);
        World::new(wrong).err().expect("a refusal")
    };
    assert_eq!(refusal(|s| s.nodes.clear()), WorldError::Size(0));
    assert_eq!(refusal(|s| s.nodes.swap(0, 1)), WorldError::Identity(0));
    let too_many = MAX_BUDGET + 1;
    assert_eq!(
        refusal(|s| s.faults.loss = Fault::AtMost(MAX_BUDGET + 1)),
        WorldError::Budget(too_many)
    );
    assert_eq!(refusal(|s| s.faults.crash = Fault::Unlimited), WorldError::UnlimitedCrashes);
    let mut astray = flood(Faults::default(), false);
    astray.requests.push((ModelPeer(7), ()));
    assert_eq!(World::new(astray).err(), Some(WorldError::Stranger(7)));
    assert_eq!(
        refusal(|s| {
            s.scheduler = Scheduler::Lockstep;
            s.faults.loss = Fault::AtMost(1);
        }),
        WorldError::NotInLockstep
    );
}
