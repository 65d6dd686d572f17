//! States that differ only in the order of a list that is marked as a set are one state.

use std::sync::Arc;

use rumormill_contract::trace::{Title, replay};
use rumormill_contract::{Context, Neighborhood, Never, Node, Protocol, as_set};
use rumormill_engine::ModelPeer;
use rumormill_engine::exact::{Effort, Exact, Extremes, Reward};
use rumormill_engine::explore::{
    Exploration, ExploreError, Graph, Limits, Property, PropertyKind, explore,
};
use rumormill_engine::stateright::{Search, SharedModel, second_opinion};
use rumormill_engine::world::{Fault, Scheduler, Setting, Snapshot, World, WorldError};
use serde::{Deserialize, Serialize};

/// A protocol that adds nodes that greet it to its view, and calls one of them. `Takes` can add a
/// typical bug: using the first entry of a list as if it were a random one.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Host {
    takes: Takes,
    called: bool,
    /// Not marked as a set.
    noted: Vec<ModelPeer>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Takes {
    Any,
    FirstOfView,
    FirstOfMessage,
    /// Copies its view to another list.
    Notes,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Message {
    Hello,
    /// Call one of these.
    Guests(#[serde(serialize_with = "as_set")] Vec<ModelPeer>),
    Call,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Ask {
    Greet,
    Call,
    /// Lets the guests be called.
    Tell(Vec<ModelPeer>),
}

impl Protocol<ModelPeer> for Host {
    type Message = Message;
    type Timer = Never;
    type Request = Ask;
    type Notice = Never;

    fn on_request(&mut self, context: &mut Context<'_, ModelPeer, Self>, ask: Ask) {
        match ask {
            Ask::Greet => context.send_to_neighbors(Message::Hello, 1),
            Ask::Tell(guests) => context.send_to_neighbors(Message::Guests(guests), 1),
            Ask::Call => match self.takes {
                Takes::FirstOfView => {
                    let first: Vec<_> =
                        context.neighborhood().peers().first().copied().into_iter().collect();
                    context.send(Message::Call, &first);
                }
                Takes::Notes => self.noted = context.neighborhood().peers().to_vec(),
                Takes::Any | Takes::FirstOfMessage => context.send_to_neighbors(Message::Call, 1),
            },
        }
    }

    fn on_message(
        &mut self,
        context: &mut Context<'_, ModelPeer, Self>,
        from: ModelPeer,
        message: Message,
    ) {
        match message {
            Message::Hello => {
                let _known_or_not = context.add_neighbor(from);
            }
            Message::Guests(guests) => {
                let drawn = context.random(guests.len() as u32) as usize;
                let place = if self.takes == Takes::FirstOfMessage { 0 } else { drawn };
                context.send(Message::Call, &guests[place..][..1]);
            }
            Message::Call => self.called = true,
        }
    }
}

/// Node 0 with this view, and two that know it.
fn hosting(takes: Takes, view: &[u8], requests: Vec<(ModelPeer, Ask)>) -> Setting<Host, ()> {
    let host = Host { takes, called: false, noted: Vec::new() };
    let node = |me: u8, peers: &[u8]| {
        let mut neighborhood = Neighborhood::new(ModelPeer(me), 2);
        for &peer in peers {
            neighborhood.add(ModelPeer(peer)).expect("room for two");
        }
        Node::new(neighborhood, host.clone())
    };
    let nodes = vec![node(0, view), node(1, &[0]), node(2, &[0])];
    let scheduler = Scheduler::Asynchronous { in_flight: 8 };
    Setting { requests, unordered: true, ..Setting::new(nodes, (), scheduler) }
}

fn greetings() -> Vec<(ModelPeer, Ask)> {
    vec![(ModelPeer(1), Ask::Greet), (ModelPeer(2), Ask::Greet)]
}

fn greetings_and_a_call() -> Vec<(ModelPeer, Ask)> {
    greetings().into_iter().chain([(ModelPeer(0), Ask::Call)]).collect()
}

fn called(node: usize) -> impl Fn(&Snapshot<'_, Host, ()>) -> bool + Send + Sync + 'static {
    move |at| at.locals().nth(node).is_some_and(|local| local.node.protocol.called)
}

fn explored(
    setting: Setting<Host, ()>,
    properties: &[Property<Host, ()>],
) -> Result<(World<Host, ()>, Exploration), ExploreError> {
    let world = World::new(setting)?;
    let exploration = explore(&world, properties, Limits::default())?;
    Ok((world, exploration))
}

/// Each greeting is not asked for yet, in flight, or heard: 3 times 3 states. Where both are heard,
/// the view of node 0 tells which came first.
#[test]
fn the_order_of_arrival_does_not_matter() {
    let count = |unordered| {
        let setting = Setting { unordered, ..hosting(Takes::Any, &[], greetings()) };
        explored(setting, &[]).expect("a small world").1.graph.states()
    };
    assert_eq!((count(false), count(true)), (10, 9));
}

#[test]
fn stateright_counts_the_same_states() {
    let setting = || hosting(Takes::Any, &[], greetings_and_a_call());
    let both = |at: &Snapshot<'_, Host, ()>| called(1)(at) && called(2)(at);
    let properties = vec![
        Property::new("1 is called", PropertyKind::Sometimes, called(1)),
        Property::new("both are called", PropertyKind::Sometimes, both),
    ];
    let (world, exploration) = explored(setting(), &properties).expect("a small world");
    let judged = SharedModel { world: Arc::new(world), properties: Arc::new(properties) };
    for search in [Search::Breadth, Search::Depth] {
        let opinion = second_opinion(&judged, search);
        assert!(opinion.agrees(exploration.graph.states() as usize, &exploration.verdicts));
    }
    let whole = explored(Setting { unordered: false, ..setting() }, &[]).expect("a small world");
    assert!(exploration.graph.states() < whole.1.graph.states());
}

fn answers(graph: &Graph) -> [Extremes; 2] {
    let exact = Exact::new(graph, 0, Effort::default());
    [exact.probability(), exact.expected(Reward::Messages)]
}

#[test]
fn verdicts_and_probabilities_are_those_of_the_whole() {
    let properties = || {
        vec![
            Property::new("1 is called", PropertyKind::Sometimes, called(1)),
            Property::new("1 is called, for sure", PropertyKind::AlmostSurely, called(1)),
            Property::new("1 is called, fairly", PropertyKind::AlmostSurelyIfFair, called(1)),
            Property::new("0 is not called", PropertyKind::Always, |at| !called(0)(at)),
        ]
    };
    let explored = |unordered| {
        let mut setting = hosting(Takes::Any, &[2, 1], greetings_and_a_call());
        setting.faults.loss = Fault::AtMost(1);
        let (_, exploration) =
            explored(Setting { unordered, ..setting }, &properties()).expect("a small world");
        exploration
    };
    let (whole, unordered) = (explored(false), explored(true));
    for (ours, theirs) in unordered.verdicts.iter().zip(&whole.verdicts) {
        assert_eq!(ours.holds, theirs.holds, "{}", ours.property);
    }
    assert_eq!(answers(&unordered.graph), answers(&whole.graph));
}

/// The view of node 0 is in another order than in the state that represents the class, so a draw of a
/// position selects another node.
#[test]
fn the_run_that_shows_it_is_a_run_of_the_real_machines() {
    for node in [1, 2] {
        let claim = Property::new("called", PropertyKind::Sometimes, called(node));
        let setting = hosting(Takes::Any, &[2, 1], vec![(ModelPeer(0), Ask::Call)]);
        let (world, exploration) = explored(setting, &[claim]).expect("a small world");
        let story = exploration.execution(&world, &exploration.verdicts[0]).expect("a run");
        let story = story.expect("a witness");
        let draw = format!("it draws positions [{}] of 2", 2 - node);
        assert!(story.lines().join("\n").contains(&draw), "{:#?}", story.lines());
        let trace = story.trace(&Title { machine: String::new(), about: String::new() });
        let (_, entries) = Title::read(&trace).expect("a trace");
        replay::<ModelPeer, Host>(entries).expect("the same run");
    }
}

#[test]
fn a_machine_that_takes_the_first_is_refused() {
    let refusal = |takes, requests| explored(hosting(takes, &[1, 2], requests), &[]).err();
    let order_matters = |error| {
        matches!(error, Some(ExploreError::World(WorldError::OrderMatters { node: 0, .. })))
    };
    let call = vec![(ModelPeer(0), Ask::Call)];
    assert_eq!(refusal(Takes::Any, call.clone()), None);
    assert!(order_matters(refusal(Takes::FirstOfView, call)));
    let tell = vec![(ModelPeer(1), Ask::Tell(vec![ModelPeer(1), ModelPeer(2)]))];
    assert_eq!(refusal(Takes::Any, tell.clone()), None);
    assert!(order_matters(refusal(Takes::FirstOfMessage, tell)));
}

#[test]
fn a_refusal_keeps_its_details_on_another_thread_and_after_another_refusal() {
    let refusal = |takes| {
        let setting = hosting(takes, &[1, 2], vec![(ModelPeer(0), Ask::Call)]);
        explored(setting, &[]).err().expect("a refusal")
    };
    let first = refusal(Takes::FirstOfView);
    let text = first.to_string();
    assert_ne!(refusal(Takes::Notes).to_string(), text);
    assert_eq!(std::thread::spawn(move || first.to_string()).join().ok(), Some(text));
}

/// The message names the event, the list, and both outcomes; so does what a `main` prints of the error.
#[test]
fn the_refusal_says_where_the_order_matters() {
    let refusal = |takes, requests| explored(hosting(takes, &[1, 2], requests), &[]).err();
    let says = |takes, requests, expected: &str| {
        let error = refusal(takes, requests).expect("a refusal");
        assert!(error.to_string().ends_with(expected), "{error}");
        assert_eq!(format!("{error:?}"), error.to_string());
    };
    let call = || vec![(ModelPeer(0), Ask::Call)];
    let expected = "(node 0 gets request Call; where Neighborhood.peers is [n1, n2], it sends Call to \
                    node 1; where it is [n2, n1], it sends Call to node 2)";
    says(Takes::FirstOfView, call(), expected);
    let expected = "(node 0 gets request Call; where Neighborhood.peers is [n1, n2], Host.noted \
                    becomes [n1, n2]; where it is [n2, n1], Host.noted becomes [n2, n1])";
    says(Takes::Notes, call(), expected);
    let tell = vec![(ModelPeer(1), Ask::Tell(vec![ModelPeer(1), ModelPeer(2)]))];
    let expected = "(node 0 receives from node 1 Guests([n1, n2]); where Guests is Guests([n1, n2]), it \
                    sends Call to node 1; where it is Guests([n2, n1]), it sends Call to node 2)";
    says(Takes::FirstOfMessage, tell, expected);
}

#[test]
fn a_predicate_that_sees_the_order_is_refused() {
    let first = |at: &Snapshot<'_, Host, ()>| {
        at.locals()
            .next()
            .is_some_and(|local| local.node.neighborhood.peers().first() == Some(&ModelPeer(1)))
    };
    let claim = Property::new("1 is first", PropertyKind::Sometimes, first);
    let error = explored(hosting(Takes::Any, &[], greetings()), &[claim]).err();
    assert_eq!(error, Some(ExploreError::Distinguishes("1 is first")));

    let stop: Option<rumormill_engine::world::Predicate<_, _>> = Some(Box::new(first));
    let setting = Setting { stop, ..hosting(Takes::Any, &[], greetings()) };
    assert_eq!(explored(setting, &[]).err(), Some(ExploreError::EndDistinguishes));
}

#[test]
fn lockstep_sees_the_order() {
    let mut setting = hosting(Takes::Any, &[], Vec::new());
    setting.scheduler = Scheduler::Lockstep;
    assert_eq!(World::new(setting).err(), Some(WorldError::OrderedWaves));
}
