//! Checks dissemination and bounded degree with stateright, in two ways: with the nodes as actors of
//! its `ActorModel`, and with our own model of the cluster. Stateright first finds a seeded mistake
//! for each property, and then passes the correct protocol.
//!
//! Run it with `cargo run --example stateright`. The guide is `docs/check/stateright.md`.

use rumormill::models::ModelPeer;
use rumormill::models::explore::{Property, PropertyKind};
use rumormill::models::stateright::{ErasedModel, NodeActor, SurelyModel, stateright};
use rumormill::models::world::{Scheduler, Setting, WorldError};
use rumormill::{Context, Neighborhood, Never, Node, Protocol};
use serde::{Deserialize, Serialize};
use stateright::actor::{ActorModel, Network};
use stateright::{Checker, Expectation, Model};

const NODES: u8 = 4;
const MAX_DEGREE: usize = 2;

const DISSEMINATION: &str = "every node gets the rumor";
const BOUNDED_DEGREE: &str = "no node has more than two neighbours";

/// Floods a rumor over a ring with shortcuts. A node adds each sender to its view, and then evicts a
/// random neighbour if it has too many. It never evicts its successor on the ring, so the rumor reaches
/// all nodes whatever they draw.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct RingFlood {
    successor: ModelPeer,
    informed: bool,
    mistake: Option<Mistake>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Mistake {
    /// Any neighbour can be evicted, which breaks the ring.
    EvictsSuccessor,
    /// The size of the view is measured before the sender is added.
    CountsTooEarly,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Rumor;

impl Protocol<ModelPeer> for RingFlood {
    type Message = Rumor;
    type Timer = Never;
    type Request = Rumor;
    type Notice = Never;

    fn on_request(&mut self, context: &mut Context<'_, ModelPeer, Self>, Rumor: Rumor) {
        if !self.informed {
            self.informed = true;
            context.send_to_all(Rumor);
        }
    }

    fn on_message(
        &mut self,
        context: &mut Context<'_, ModelPeer, Self>,
        from: ModelPeer,
        _: Rumor,
    ) {
        let earlier_degree = context.neighborhood().peers().len();
        let _may_be_a_neighbor_already = context.add_neighbor(from);
        let degree = match self.mistake {
            Some(Mistake::CountsTooEarly) => earlier_degree,
            _ => context.neighborhood().peers().len(),
        };
        if degree > MAX_DEGREE {
            let evicted = match self.mistake {
                Some(Mistake::EvictsSuccessor) => context.neighbors(1),
                _ => context.neighbors_except(1, self.successor),
            };
            context.remove_neighbor(evicted[0]);
        }
        self.on_request(context, Rumor);
    }
}

type RingNode = Node<ModelPeer, RingFlood>;

/// Each node starts with the next two nodes of the ring. Its view has room for all nodes, so only the
/// protocol bounds the degree.
fn ring(mistake: Option<Mistake>) -> impl Iterator<Item = RingNode> {
    (0..NODES).map(move |me| {
        let ahead = |steps| ModelPeer((me + steps) % NODES);
        let mut view = Neighborhood::new(ModelPeer(me), NODES.into());
        for peer in [ahead(1), ahead(2)] {
            view.add(peer).expect("the view has room");
        }
        Node::new(view, RingFlood { successor: ahead(1), informed: false, mistake })
    })
}

fn has_bounded_degree(node: &RingNode) -> bool {
    node.neighborhood.peers().len() <= MAX_DEGREE
}

/// The nodes as stateright's actors. Its `eventually` is sound here: every run ends, and an informed
/// node stays informed.
fn actors(mistake: Option<Mistake>) -> ActorModel<NodeActor<RingFlood>> {
    let mut actors = ring(mistake).map(NodeActor::new);
    let origin = actors.next().expect("the ring has nodes").requests([Rumor]);
    ActorModel::new((), ())
        .actor(origin)
        .actors(actors)
        .init_network(Network::new_unordered_nonduplicating([]))
        .property(Expectation::Eventually, DISSEMINATION, |_, state| {
            state.actor_states.iter().all(|actor| actor.node().protocol.informed)
        })
        .property(Expectation::Always, BOUNDED_DEGREE, |_, state| {
            state.actor_states.iter().all(|actor| has_bounded_degree(actor.node()))
        })
}

/// Our model of the same cluster. A `SurelyModel` would also find a run that loops for ever.
fn world(mistake: Option<Mistake>) -> Result<SurelyModel, WorldError> {
    // Each node sends once to each neighbour, so this network never overflows.
    let in_flight = usize::from(NODES * NODES);
    let mut setting =
        Setting::new(ring(mistake).collect(), (), Scheduler::Asynchronous { in_flight });
    setting.first_requests = vec![(ModelPeer(0), Rumor)];
    let properties = vec![
        Property::<RingFlood, ()>::new(DISSEMINATION, PropertyKind::Surely, |at| {
            at.locals().all(|local| local.node.protocol.informed)
        }),
        Property::<RingFlood, ()>::new(BOUNDED_DEGREE, PropertyKind::Always, |at| {
            at.locals().all(|local| has_bounded_degree(&local.node))
        }),
    ];
    Ok(SurelyModel::new(ErasedModel::new(setting, properties)?))
}

fn main() -> Result<(), WorldError> {
    let seeded =
        [(Mistake::EvictsSuccessor, DISSEMINATION), (Mistake::CountsTooEarly, BOUNDED_DEGREE)];
    for (mistake, property) in seeded {
        let checker = actors(Some(mistake)).checker().spawn_bfs().join();
        let run = checker.assert_any_discovery(property);
        println!("Among actors, {mistake:?} violates \"{property}\". {run}");

        let checker = world(Some(mistake))?.checker().spawn_bfs().join();
        let run = checker.assert_any_discovery(property);
        println!("In our model, {mistake:?} violates \"{property}\". {run}");
    }

    let checker = actors(None).checker().spawn_bfs().join();
    println!("The correct protocol has {} states among actors.", checker.unique_state_count());
    checker.assert_properties();

    let model = world(None)?;
    assert_eq!(model.undecided(), []);
    let checker = model.checker().spawn_bfs().join();
    println!("The correct protocol has {} states in our model.", checker.unique_state_count());
    checker.assert_properties();
    Ok(())
}

#[test]
fn stateright_finds_both_mistakes_and_passes_the_correct_protocol() -> Result<(), WorldError> {
    main()
}
