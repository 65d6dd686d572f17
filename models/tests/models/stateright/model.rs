//! Our worlds as stateright models: each property is decided, or named as undecided.

use std::collections::BTreeSet;

use rumormill_contract::{Context, Never, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::PropertyKind::{self, AlmostSurely, Always, Sometimes, Surely};
use rumormill_engine::explore::{Limits, MAX_PROPERTIES, Property, explore};
use rumormill_engine::space::PropertyInfo;
use rumormill_engine::stateright::{ErasedModel, Search, SurelyModel};
use rumormill_engine::world::{Fault, Scheduler, Setting, World, group};
use rumormill_models::ClusterCheck;
use rumormill_models::check::CheckError;
use serde::{Deserialize, Serialize};
use stateright::{Checker, Model};

const COMPLETE: &str = "every state was visited";

/// An informed node sends the rumor to all neighbours.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Flood {
    informed: bool,
    quirk: Quirk,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Quirk {
    None,
    /// An informed node sets a timer for ever.
    Ticks,
    /// The node with this index draws for ever when it is informed.
    DrawsForEver(u8),
    /// Only node 1 accepts the rumor from another node.
    PrefersNodeOne,
}

impl Flood {
    fn new(quirk: Quirk) -> Self {
        Self { informed: false, quirk }
    }
}

impl Protocol<ModelPeer> for Flood {
    type Message = ();
    type Timer = ();
    type Request = ();
    type Notice = Never;

    fn on_request(&mut self, context: &mut Context<'_, ModelPeer, Self>, (): ()) {
        self.informed = true;
        context.send_to_all(());
        match self.quirk {
            Quirk::Ticks => self.on_timer(context, ()),
            Quirk::DrawsForEver(node) if node == context.me().0 => while context.random(2) == 0 {},
            _ => {}
        }
    }

    fn on_message(&mut self, context: &mut Context<'_, ModelPeer, Self>, _: ModelPeer, (): ()) {
        let refuses = self.quirk == Quirk::PrefersNodeOne && context.me() != ModelPeer(1);
        if !self.informed && !refuses {
            self.on_request(context, ());
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, ModelPeer, Self>, (): ()) {
        context.set_timer(Ticks(1), ());
    }
}

/// Three nodes, of which node 0 is informed.
fn setting(quirk: Quirk) -> Setting<Flood, ()> {
    let scheduler = Scheduler::Asynchronous { in_flight: 6 };
    let mut setting = Setting::new(group(3, &Flood::new(quirk)), (), scheduler);
    setting.first_requests = vec![(ModelPeer(0), ())];
    setting
}

/// The property that at least this many nodes are informed.
fn informed(name: &'static str, kind: PropertyKind, nodes: usize) -> Property<Flood, ()> {
    Property::<Flood, ()>::new(name, kind, move |at| {
        at.locals().filter(|it| it.node.protocol.informed).count() >= nodes
    })
}

fn model(setting: Setting<Flood, ()>, properties: Vec<Property<Flood, ()>>) -> ErasedModel {
    ErasedModel::new(setting, properties).expect("a world")
}

fn names(properties: Vec<PropertyInfo>) -> Vec<&'static str> {
    properties.iter().map(|it| it.name).collect()
}

/// The names of the properties with a counterexample or a witness.
fn discovered(model: ErasedModel) -> BTreeSet<&'static str> {
    model.checker().spawn_bfs().join().discoveries().into_keys().collect()
}

fn surely_counterexample(setting: Setting<Flood, ()>) -> Option<String> {
    let model = SurelyModel::new(model(setting, vec![informed("all", Surely, 3)]));
    model.checker().spawn_bfs().join().discovery("all").map(|run| run.to_string())
}

#[test]
fn each_model_names_what_it_does_not_decide() {
    let properties = vec![
        informed("always", Always, 1),
        informed("surely", Surely, 3),
        informed("almost surely", AlmostSurely, 3),
        informed("twice", Sometimes, 3),
        informed("twice", Sometimes, 4),
    ];
    let model = model(setting(Quirk::None), properties);
    assert_eq!(names(model.undecided()), ["surely", "almost surely", "twice", "twice"]);
    assert_eq!(names(SurelyModel::new(model).undecided()), ["almost surely", "twice", "twice"]);
}

#[test]
fn stateright_decides_as_many_properties_as_our_checker() {
    let name = |index: usize| &*index.to_string().leak();
    let property = |index| informed(name(index), Always, 1 + index % 2);
    let model = model(setting(Quirk::None), (0..=MAX_PROPERTIES).map(property).collect());
    assert_eq!(names(model.undecided()), [name(MAX_PROPERTIES)]);
    assert_eq!(
        discovered(model.skip_undecided()),
        (1..MAX_PROPERTIES).step_by(2).map(name).collect()
    );
}

#[test]
fn an_error_of_the_world_fails_the_check() {
    let asymmetric = Setting { symmetric: true, ..setting(Quirk::PrefersNodeOne) };
    let cases = [
        (setting(Quirk::DrawsForEver(0)), "the handler draws more than 100 times"),
        (setting(Quirk::DrawsForEver(2)), "the handler draws more than 100 times"),
        (asymmetric, "acts differently when interchangeable nodes are renamed"),
    ];
    for (setting, message) in cases {
        let model = model(setting, vec![informed("one", Always, 1)]);
        let checker = model.clone().checker().spawn_bfs().join();
        let error = format!("{:?}", checker.assert_any_discovery(COMPLETE).last_state());
        assert!(error.contains(message), "{error}");
        checker.assert_no_discovery("one");
        for search in [Search::Breadth, Search::Depth] {
            assert_eq!(model.answered(search).verdicts, [("one", false), (COMPLETE, false)]);
        }
        SurelyModel::new(model).checker().spawn_bfs().join().assert_any_discovery(COMPLETE);
    }
}

#[test]
fn every_search_of_a_world_refuses_its_false_symmetry() {
    let setting = Setting { symmetric: true, ..setting(Quirk::PrefersNodeOne) };
    let world = World::new(setting).expect("a world");
    let one = || vec![informed("one", Always, 1)];
    let search = || explore(&world, &one(), Limits::default()).err().map(|it| it.to_string());
    let first = search().expect("the protocol prefers a node");
    for _ in 0..10 {
        assert_eq!(search().as_ref(), Some(&first));
    }
    assert!(discovered(ErasedModel::of(&world, one())).contains(COMPLETE));
}

#[test]
fn a_search_that_has_ended_early_judges_nothing_again() {
    let world = World::new(setting(Quirk::None)).expect("a world");
    let properties = [informed("one", Always, 1), informed("two", Always, 2)];
    for (first_refutation, expected) in [(false, Some(true)), (true, None)] {
        let limits = Limits { first_refutation, ..Limits::default() };
        let explored = explore(&world, &properties, limits).expect("a small world");
        assert_eq!(explored.judge(0, Always).map(|it| it.holds), expected);
    }
}

#[test]
fn flooding_surely_informs_all_unless_a_run_ends_or_loops_before() {
    assert_eq!(surely_counterexample(setting(Quirk::None)), None);

    let mut lossy = setting(Quirk::None);
    lossy.faults.loss = Fault::AtMost(2);
    let run = surely_counterexample(lossy).expect("both messages are lost");
    assert!(run.contains("is lost") && run.ends_with("- nothing more happens\n"), "{run}");

    let run = surely_counterexample(setting(Quirk::Ticks)).expect("the timer starves the messages");
    assert!(run.contains("- in a cycle: node 0"), "{run}");
}

#[test]
fn one_search_decides_several_goals_and_the_safety_properties() {
    let properties = vec![
        informed("surely two", Surely, 2),
        informed("surely four", Surely, 4),
        informed("always one", Always, 1),
        informed("always two", Always, 2),
        informed("sometimes three", Sometimes, 3),
        informed("sometimes four", Sometimes, 4),
    ];
    let model = SurelyModel::new(model(setting(Quirk::None), properties));
    let discoveries = model.checker().spawn_dfs().join().discoveries();
    let expected = ["surely four", "always two", "sometimes three"];
    assert_eq!(BTreeSet::from_iter(discoveries.into_keys()), expected.into());
}

fn cluster_check() -> ClusterCheck<ModelPeer, Flood> {
    ClusterCheck::new(Flood::new(Quirk::None)).nodes(2).restarts(0).request(0, ())
}

#[test]
fn a_cluster_check_hands_out_its_model() -> Result<(), CheckError> {
    let check = cluster_check()
        .bound("any state", |_| true)
        .bound("no quirk", |it| it.quirk == Quirk::None)
        .sometimes("all", |cluster| cluster.states().all(|it| it.informed))
        .eventually_always("fair", |_| false)
        .eventually_always_if_random("random", |_| false)
        .eventually_silent("silent", |()| true);
    let check = check.in_flight(2);
    let model = check.stateright_model()?;
    assert_eq!(names(model.undecided()), ["fair", "random", "silent"]);
    assert!(discovered(model.clone()).iter().any(|it| it.contains("skip_undecided")));
    model.skip_undecided().checker().spawn_bfs().join().assert_properties();

    let check = check.always("agree", |cluster| cluster.agree_on(|it| it.informed));
    assert!(discovered(check.stateright_model()?).contains("agree"));
    Ok(())
}

#[test]
fn the_model_of_a_cluster_check_has_the_states_of_its_search() -> Result<(), CheckError> {
    let check = cluster_check().false_suspicions(false).always("true", |_| true).in_flight(1);
    let states = check.stateright_model()?.answered(Search::Breadth).states;
    let summary = check.explore()?.to_string();
    assert!(summary.contains(&format!("{states} states")), "{states}: {summary}");
    Ok(())
}

#[test]
fn a_check_without_properties_has_no_model() {
    assert_eq!(cluster_check().stateright_model().err(), Some(CheckError::NoProperties));
}
