//! A differential test: on random protocols, stateright's `ActorModel` and our checker must reach the
//! same combinations of node states. The two share the nodes and the enumeration of draws, but not the
//! network, the timers, the requests or the search.

use std::collections::HashSet;
use std::ops::Range;
use std::sync::{Arc, Mutex};

use rumormill_contract::{Context, Event, Neighborhood, Never, Node, Protocol, Randomness, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::exact::seeded;
use rumormill_engine::explore::ExploreError;
use rumormill_engine::stateright::NodeActor;
use rumormill_models::ClusterCheck;
use rumormill_models::check::{CheckError, Topology};
use serde::{Deserialize, Serialize};
use stateright::actor::{ActorModel, LossyNetwork, Network};
use stateright::{Checker, Expectation, Model};

/// A protocol whose reaction to each input in each state follows from its seed.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Random {
    seed: u32,
    /// The number of inputs to which the node still reacts. It bounds the messages of a run.
    fuel: u8,
    state: u8,
}

type Cx<'a> = Context<'a, ModelPeer, Random>;

impl Random {
    fn react(&mut self, context: &mut Cx<'_>, input: u8, from: Option<ModelPeer>) {
        let Some(fuel) = self.fuel.checked_sub(1) else { return };
        let situation = u32::from_be_bytes([context.me().0, fuel, self.state, input]);
        let dice = |outcome: u32| {
            seeded(u64::from(self.seed) << 33 | u64::from(outcome) << 32 | u64::from(situation))
        };
        let outcomes = if dice(0).below(4) == 0 { 2 } else { 1 };
        let mut dice = dice(context.random(outcomes));
        self.fuel = fuel;
        self.state = dice.below(61) as u8;
        let message = dice.below(2) as u8;
        match (dice.below(8), from) {
            (0, _) => context.send_to_all(message),
            (1, _) | (2, None) => context.send_to_neighbors(message, 1),
            (2, Some(from)) => context.send(message, &[from]),
            (3, _) => context.send(message, &[context.me()]),
            (4, _) => {
                let receiver = context.neighbors(1);
                context.send(message, &receiver);
                context.send(1 - message, &receiver);
            }
            _ => {}
        }
        let timer = dice.below(2) == 0;
        match dice.below(5) {
            0 => context.set_timer(Ticks(1), timer),
            1 => context.cancel_timer(timer),
            _ => {}
        }
        match (dice.below(4), from) {
            (0, Some(from)) => _ = context.add_neighbor(from),
            (1, Some(from)) => _ = context.remove_neighbor(from),
            _ => {}
        }
    }
}

impl Protocol<ModelPeer> for Random {
    type Message = u8;
    type Timer = bool;
    type Request = u8;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Cx<'_>) {
        self.react(context, 0, None);
    }

    fn on_message(&mut self, context: &mut Cx<'_>, from: ModelPeer, message: u8) {
        self.react(context, 1 + message, Some(from));
    }

    fn on_timer(&mut self, context: &mut Cx<'_>, timer: bool) {
        self.react(context, 3 + u8::from(timer), None);
    }

    fn has_room(&self, _: &u8) -> bool {
        !self.state.is_multiple_of(5)
    }

    fn on_request(&mut self, context: &mut Cx<'_>, request: u8) {
        self.react(context, 5 + request, None);
    }
}

#[derive(Clone, Copy, PartialEq, Debug)]
enum Links {
    Unordered,
    Duplicating,
    Ordered,
}

/// The state and the view of each node.
type Combination = Vec<(Random, Vec<ModelPeer>)>;
type Reached = Arc<Mutex<HashSet<Combination>>>;

/// A cluster that both checkers explore.
#[derive(Clone, Copy, Debug)]
struct Case {
    seed: u32,
    nodes: u8,
    links: Links,
    loss: bool,
}

impl Case {
    fn protocol(self) -> Random {
        Random { seed: self.seed, fuel: if self.nodes == 3 { 2 } else { 4 }, state: 0 }
    }

    /// The number of inputs to which all nodes together react.
    fn fuel(self) -> u8 {
        self.nodes * self.protocol().fuel
    }

    /// The requests of node 0.
    fn requests(self) -> Range<u8> {
        0..1 + self.seed as u8 % 2
    }

    fn by_stateright(self) -> HashSet<Combination> {
        let nodes = self.nodes;
        let actor = |me| {
            let others = (1..nodes).map(|step| ModelPeer((me + step) % nodes));
            let node = Node::new(Neighborhood::of(ModelPeer(me), others), self.protocol());
            NodeActor::new(node).keep_view_order().requests(self.requests().filter(|_| me == 0))
        };
        let network = match self.links {
            Links::Unordered => Network::new_unordered_nonduplicating([]),
            Links::Duplicating => Network::new_unordered_duplicating([]),
            Links::Ordered => Network::new_ordered([]),
        };
        let reached = Reached::default();
        let model = ActorModel::new(reached.clone(), ())
            .actors((0..nodes).map(actor))
            .init_network(network)
            .lossy_network(if self.loss { LossyNetwork::Yes } else { LossyNetwork::No })
            .property(Expectation::Always, "observes", |model, state| {
                let actors = || state.actor_states.iter();
                // Our model has no state in which a start still waits for its draws.
                if actors().all(|it| it.open_event() != Some(&Event::Start)) {
                    let nodes = actors().map(|it| it.node());
                    let nodes =
                        nodes.map(|it| (it.protocol.clone(), it.neighborhood.peers().into()));
                    model.cfg.lock().expect("no panic").insert(nodes.collect());
                }
                true
            });
        model.checker().spawn_bfs().join().assert_properties();
        reached.lock().expect("no panic").clone()
    }

    fn by_our_checker(self) -> HashSet<Combination> {
        let others = u32::from(self.nodes - 1);
        // Neither bound cuts off a run. Each start takes fuel, and a reaction sends at most two messages.
        let duplicates =
            if self.links == Links::Duplicating { self.fuel() - self.nodes } else { 0 };
        let in_flight = usize::from(2 * self.fuel());
        let reached = Reached::default();
        let shared = reached.clone();
        let check = ClusterCheck::new(self.protocol())
            .nodes(self.nodes)
            .topology(Topology::ring(others), others)
            .requests(self.requests().map(|request| (0, request)))
            .requests_in_order(true)
            .cold_start(false)
            .restarts(0)
            .loss(self.loss)
            .ordered_links(self.links == Links::Ordered)
            .duplicates(duplicates)
            .in_flight(in_flight)
            .always("observes", move |cluster| {
                let nodes = cluster.states().zip(cluster.views());
                let nodes = nodes.map(|(state, (_, view))| (state.clone(), view.into()));
                shared.lock().expect("no panic").insert(nodes.collect());
                true
            });
        match check.explore() {
            // These errors follow a complete search, in which a request is refused or nothing happens.
            Ok(_) | Err(CheckError::NoRoom | CheckError::Explore(ExploreError::Nothing)) => {
                reached.lock().expect("no panic").clone()
            }
            Err(error) => panic!("{self:?}: {error}"),
        }
    }

    /// Returns the number of combinations, on which both checkers agree.
    fn compare(self) -> usize {
        let theirs = self.by_stateright();
        let ours = self.by_our_checker();
        assert_eq!(theirs.difference(&ours).next(), None, "{self:?}: only stateright reaches it");
        assert_eq!(ours.difference(&theirs).next(), None, "{self:?}: only our checker reaches it");
        ours.len()
    }
}

/// Compares the checkers on each seed, and returns the total number of combinations.
fn compare(seeds: Range<u32>, nodes: u8, links: Links, loss: bool) -> usize {
    let total = seeds.map(|seed| Case { seed, nodes, links, loss }.compare()).sum();
    println!("{nodes} nodes, {links:?}, loss: {loss}: {total} combinations");
    total
}

fn compare_with_and_without_loss(seeds: Range<u32>, nodes: u8) {
    let totals = |links| [false, true].map(|loss| compare(seeds.clone(), nodes, links, loss));
    let [unordered, lossy_unordered] = totals(Links::Unordered);
    // Without an order, a node cannot tell a lost message from a late one.
    assert_eq!(unordered, lossy_unordered);
    // On an ordered link, only a loss lets a message pass another.
    let [ordered, lossy_ordered] = totals(Links::Ordered);
    assert!(ordered < lossy_ordered && lossy_ordered <= unordered);
}

fn compare_with_duplicates(seeds: Range<u32>) {
    let total = |links| compare(seeds.clone(), 2, links, false);
    assert!(total(Links::Unordered) < total(Links::Duplicating));
}

#[test]
fn both_checkers_reach_the_same_states_of_two_nodes() {
    compare_with_and_without_loss(0..20, 2);
}

#[test]
fn both_checkers_reach_the_same_states_of_three_nodes() {
    compare_with_and_without_loss(0..3, 3);
}

#[test]
fn both_checkers_reach_the_same_states_with_duplicates() {
    compare_with_duplicates(0..4);
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn both_checkers_reach_the_same_states_of_many_protocols() {
    compare_with_and_without_loss(20..300, 2);
    compare_with_and_without_loss(3..40, 3);
    compare_with_duplicates(4..40);
}
