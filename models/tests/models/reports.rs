//! Counterexamples end with the states of the nodes, and show on request what each step changed.

use rumormill_contract::{Context, Never, Protocol};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Limits, Property, PropertyKind, explore};
use rumormill_engine::random::RandomCheck;
use rumormill_engine::world::{Fault, Scheduler, Setting, World, WorldError, group};
use rumormill_models::ClusterProperty;
use serde::{Deserialize, Serialize};

/// Logs a request, and drops node 1 from its view.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Logger {
    log: Log,
    last: Option<u8>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Log {
    entries: Vec<u8>,
    term: u8,
}

impl Protocol<ModelPeer> for Logger {
    type Message = ();
    type Timer = Never;
    type Request = u8;
    type Notice = Never;

    fn on_message(&mut self, _: &mut Context<'_, ModelPeer, Self>, _: ModelPeer, (): ()) {}

    fn on_request(&mut self, context: &mut Context<'_, ModelPeer, Self>, entry: u8) {
        self.log.entries.push(entry);
        self.last = Some(entry);
        context.remove_neighbor(ModelPeer(1));
    }
}

fn world(nodes: u8, crash: Fault) -> Result<World<Logger, ()>, WorldError> {
    let mut setting = Setting::new(group(nodes, &Logger::default()), (), Scheduler::Rounds);
    (setting.requests, setting.faults.crash) = (vec![(ModelPeer(0), 7)], crash);
    World::new(setting)
}

type Claim = ClusterProperty<ModelPeer, Logger>;

fn complete() -> Property<Logger, ()> {
    Property::from(Claim::new("each log is complete", PropertyKind::Always, |cluster| {
        cluster.states().all(|it| it.log.entries.iter().eq(cluster.requests()))
    }))
}

const STEPS: &str = "
  1. node 0 starts
  2. node 1 starts
  3. node 2 starts
  4. node 0 gets request 7";
const CHANGES: &str = "
       state.log.entries: [] → [7]
       state.last: None → Some(7)
       view: [n1, n2] → [n2]";
const STATES: &str = "
  node 0: Logger { log: Log { entries: [7], term: 0 }, last: Some(7) }; view [n2]
  node 1, node 2: Logger { log: Log { entries: [], term: 0 }, last: None }";

#[test]
fn a_report_shows_states_and_changes() {
    let world = world(3, Fault::AtMost(1)).expect("a world");
    let two = Claim::new("two run", PropertyKind::Sometimes, |it| it.nodes().count() == 2);
    let some = Claim::new("some run", PropertyKind::Always, |it| it.nodes().count() > 0);
    let properties = [complete(), two.into(), some.into()];
    let explored = explore(&world, &properties, Limits::default()).expect("a small world");
    let [violation, witness, proof] =
        [0, 1, 2].map(|it| explored.report(&world, &explored.verdicts[it]).expect("a run"));
    let title = "✗ always: each log is complete";
    assert_eq!(format!("{violation}"), [title, STEPS, STATES].concat());
    assert_eq!(format!("{violation:#}"), [title, STEPS, CHANGES, STATES].concat());
    // A step in which the node crashes changes nothing.
    let witness = format!("{witness:#}");
    assert!(witness.contains("None }; crashed\n") && !witness.contains('→'), "{witness}");
    assert_eq!(proof.to_string(), "✓ always: some run");
}

#[test]
fn a_random_counterexample_shows_them_too() {
    let check = RandomCheck::new(5).fewest_nodes(3);
    let failure = check.run(|nodes| world(nodes, Fault::Never), vec![complete()]).unwrap_err();
    assert!(format!("{failure}").ends_with(&[STEPS, STATES].concat()), "{failure}");
    assert!(format!("{failure:#}").ends_with(&[STEPS, CHANGES, STATES].concat()), "{failure:#}");
}
