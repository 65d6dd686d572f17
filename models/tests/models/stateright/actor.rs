//! `NodeActor` in stateright's `ActorModel`: notices, requests, restarts, and other actors.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Mutex;

use choice::{Choice, choice};
use rumormill_contract::{Context, Durable, Never, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::stateright::{ActorState, ActorStorage, ActorTimer, NodeActor};
use rumormill_engine::world::group;
use serde::{Deserialize, Serialize};
use stateright::actor::{Actor, ActorModel, Id, LossyNetwork, Network, Out};
use stateright::{Checker, Expectation, Model};

/// Answers each message with a roll of a die, which it also reports. A request starts the exchange.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Dice {
    faces: u32,
}

impl Protocol<ModelPeer> for Dice {
    type Message = u32;
    type Timer = Never;
    type Request = ();
    type Notice = u32;

    fn on_request(&mut self, context: &mut Context<'_, ModelPeer, Self>, (): ()) {
        context.send_to_all(0);
    }

    fn on_message(&mut self, context: &mut Context<'_, ModelPeer, Self>, from: ModelPeer, _: u32) {
        let roll = context.random(self.faces);
        context.notify(roll);
        context.send(roll, &[from]);
    }
}

/// Sends one message to a random neighbour when it starts.
#[derive(Clone, Default, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Whisper {
    has_heard: bool,
}

impl Protocol<ModelPeer> for Whisper {
    type Message = u32;
    type Timer = Never;
    type Request = Never;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, ModelPeer, Self>) {
        context.send_to_neighbors(0, 1);
    }

    fn on_message(&mut self, _: &mut Context<'_, ModelPeer, Self>, _: ModelPeer, _: u32) {
        self.has_heard = true;
    }
}

/// Adds up its requests, and reports each. After a request it has no room until its timer has fired.
#[derive(Clone, Default, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Sum<const IS_DURABLE: bool> {
    sum: u8,
    is_busy: bool,
}

impl<const IS_DURABLE: bool> Protocol<ModelPeer> for Sum<IS_DURABLE> {
    type Message = Never;
    type Timer = ();
    type Request = u8;
    type Notice = u8;

    const IS_DURABLE: bool = IS_DURABLE;

    fn on_message(&mut self, _: &mut Context<'_, ModelPeer, Self>, _: ModelPeer, _: Never) {}

    fn has_room(&self, _: &u8) -> bool {
        !self.is_busy
    }

    fn on_request(&mut self, context: &mut Context<'_, ModelPeer, Self>, number: u8) {
        assert!(!self.is_busy, "a request without room");
        self.sum += number;
        self.is_busy = true;
        context.notify(number);
        context.set_timer(Ticks(1), ());
    }

    fn on_timer(&mut self, _: &mut Context<'_, ModelPeer, Self>, (): ()) {
        self.is_busy = false;
    }
}

impl Durable<ModelPeer> for Sum<true> {
    type Stored = u8;

    fn stored(&self) -> u8 {
        self.sum
    }

    fn recover(&mut self, sum: u8) {
        self.sum = sum;
    }
}

fn alone<X: Protocol<ModelPeer>>(protocol: X) -> NodeActor<X> {
    NodeActor::new(group(1, &protocol).remove(0))
}

/// Two nodes that exchange rolls for ever.
fn exchange(faces: u32, network: Network<u32>) -> ActorModel<NodeActor<Dice>> {
    let mut actors =
        group(2, &Dice { faces }).into_iter().map(|it| NodeActor::new(it).max_notices(2));
    let first = actors.next().expect("two nodes").requests([()]);
    ActorModel::new((), ()).actor(first).actors(actors).init_network(network)
}

fn networks() -> impl Iterator<Item = Network<u32>> {
    Network::<u32>::names().into_iter().map(|name| name.parse().expect("a network"))
}

/// All states of a single actor, which can crash and restart if `max_crashes` is 1.
fn states<X: Protocol<ModelPeer>>(actor: NodeActor<X>, max_crashes: usize) -> Vec<ActorState<X>> {
    let model = ActorModel::new(Mutex::new(Vec::new()), ()).actor(actor).max_crashes(max_crashes);
    let model = model.property(Expectation::Always, "observes", |model, state| {
        model.cfg.lock().expect("no panic").push(ActorState::clone(&state.actor_states[0]));
        true
    });
    let checker = model.checker().spawn_bfs().join();
    checker.model().cfg.lock().expect("no panic").clone()
}

/// The pairs of the number of made requests and the sum, in all states with crashes.
fn sums<const IS_DURABLE: bool>(actor: NodeActor<Sum<IS_DURABLE>>) -> BTreeSet<(usize, u8)> {
    let states = states(actor.requests([1, 10]), 1);
    states.iter().map(|it| (it.made_requests(), it.node().protocol.sum)).collect()
}

fn last_notices(actor: NodeActor<Sum<false>>) -> Vec<u8> {
    states(actor, 0).last().expect("a state").notices().to_vec()
}

#[test]
fn endless_draws_and_notices_have_finitely_many_states_on_every_network() {
    const TOO_MANY: usize = 1_000_000;
    for network in networks() {
        for loss in [LossyNetwork::No, LossyNetwork::Yes] {
            let model = exchange(2, network.clone()).lossy_network(loss).property(
                Expectation::Always,
                "visits all states",
                |_, _| true,
            );
            let checker = model.checker().target_state_count(TOO_MANY).spawn_bfs().join();
            assert!(checker.state_count() < TOO_MANY, "{network:?}");
            checker.assert_properties();
        }
    }
}

#[test]
fn notices_are_exact_up_to_their_limit() {
    let actor = alone(Sum::default()).requests([1, 2, 1, 2, 1, 3]).max_notices(6);
    assert_eq!(last_notices(actor.clone()), [1, 2, 1, 2, 1, 3]);
    assert_eq!(last_notices(actor.record_notices(|it| *it != 2)), [1, 1, 1, 3]);
}

#[test]
#[should_panic(expected = "node 0 has had too many notices")]
fn notices_beyond_their_limit_cannot_be_read() {
    last_notices(alone(Sum::default()).requests([1, 2, 1]).max_notices(2));
}

#[test]
fn a_request_waits_for_room() {
    let model = ActorModel::new((), ()).actor(alone(Sum::<false>::default()).requests([1, 10]));
    let model = model.property(Expectation::Eventually, "both are made", |_, state| {
        state.actor_states[0].node().protocol.sum == 11
    });
    model.checker().spawn_bfs().join().assert_properties();
}

#[test]
fn a_restart_loses_the_state_and_repeats_no_request() {
    let expected = [(0, 0), (1, 0), (1, 1), (2, 0), (2, 10), (2, 11)];
    assert_eq!(sums(alone(Sum::<false>::default())), expected.into());
}

#[test]
fn a_durable_node_recovers_its_state() {
    assert_eq!(sums(alone(Sum::<true>::default()).durable()), [(0, 0), (1, 1), (2, 11)].into());
}

#[test]
#[should_panic(expected = "add `durable()` to the actor of node 0")]
fn a_durable_protocol_needs_a_disk() {
    states(alone(Sum::<true>::default()), 0);
}

#[test]
#[should_panic(expected = "node 1 has Id(0); add the actors in the order of their peers")]
fn a_node_must_be_at_the_index_of_its_peer() {
    states(NodeActor::new(group(2, &Dice { faces: 1 }).remove(1)), 0);
}

/// On the duplicating network, a run ends only if the actor leaves its state borrowed when a message
/// changes nothing.
#[test]
fn eventually_can_fail_on_every_network() {
    for network in networks() {
        let actors = group(3, &Whisper::default()).into_iter().map(NodeActor::new);
        let model = ActorModel::new((), ())
            .actors(actors)
            .init_network(network)
            .property(Expectation::Eventually, "all have heard", |_, state| {
                state.actor_states.iter().all(|it| it.node().protocol.has_heard)
            })
            .property(Expectation::Eventually, "two have heard", |_, state| {
                state.actor_states.iter().filter(|it| it.node().protocol.has_heard).count() >= 2
            });
        let checker = model.checker().spawn_bfs().join();
        checker.assert_any_discovery("all have heard");
        checker.assert_no_discovery("two have heard");
    }
}

/// A request subscribes. The request `true` also informs the first neighbour, if that has subscribed by then.
#[derive(Clone, Default, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Tip {
    has_subscribed: bool,
    is_informed: bool,
}

impl Protocol<ModelPeer> for Tip {
    type Message = ();
    type Timer = Never;
    type Request = bool;
    type Notice = Never;

    fn on_request(&mut self, context: &mut Context<'_, ModelPeer, Self>, informs: bool) {
        self.has_subscribed = true;
        if informs {
            let first = context.neighborhood().peers()[0];
            context.send((), &[first]);
        }
    }

    fn on_message(&mut self, _: &mut Context<'_, ModelPeer, Self>, _: ModelPeer, (): ()) {
        self.is_informed |= self.has_subscribed;
    }
}

/// Node 0 informs, and all nodes subscribe.
fn tips(nodes: u8, option: fn(NodeActor<Tip>) -> NodeActor<Tip>) -> ActorModel<NodeActor<Tip>> {
    let nodes = group(nodes, &Tip::default()).into_iter().enumerate();
    let actors = nodes.map(|(index, node)| option(NodeActor::new(node)).requests([index == 0]));
    let network = Network::new_unordered_nonduplicating([]);
    ActorModel::new((), ()).actors(actors).init_network(network)
}

#[test]
fn a_message_that_comes_too_early_is_gone() {
    let is_refuted = |option| {
        let model = tips(2, option).property(Expectation::Eventually, "informed", |_, state| {
            state.actor_states[1].node().protocol.is_informed
        });
        model.checker().spawn_bfs().join().discovery("informed").is_some()
    };
    assert!(is_refuted(|actor| actor));
    assert!(!is_refuted(NodeActor::skip_idle_messages));
}

#[test]
fn any_neighbour_can_be_the_first() {
    let is_refuted = |option| {
        let model = tips(3, option).property(Expectation::Always, "uninformed", |_, state| {
            !state.actor_states[2].node().protocol.is_informed
        });
        model.checker().spawn_bfs().join().discovery("uninformed").is_some()
    };
    assert!(is_refuted(|actor| actor));
    assert!(!is_refuted(NodeActor::keep_view_order));
}

#[test]
#[should_panic(expected = "add `keep_view_order()`")]
fn a_large_view_has_too_many_orders() {
    tips(7, |actor| actor).init_states();
}

/// Nodes 0 and 1 each ask node 2 once. Node 2 opens the election, and a timer that fires later makes a leader.
#[derive(Clone, Default, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Election {
    is_open: bool,
    leads: bool,
}

const ARBITER: ModelPeer = ModelPeer(2);

impl Protocol<ModelPeer> for Election {
    type Message = u32;
    type Timer = ();
    type Request = Never;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, ModelPeer, Self>) {
        if context.me() != ARBITER {
            context.set_timer(Ticks(1), ());
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, ModelPeer, Self>, (): ()) {
        self.leads = self.is_open;
        if !self.is_open {
            context.send(0, &[ARBITER]);
        }
    }

    fn on_message(&mut self, context: &mut Context<'_, ModelPeer, Self>, _: ModelPeer, _: u32) {
        if context.me() == ARBITER && !self.is_open {
            context.send_to_all(0);
        }
        self.is_open = true;
    }
}

#[test]
fn states_that_differ_only_in_who_has_a_timer_are_both_visited() {
    for network in networks() {
        let model = ActorModel::new((), ())
            .actors(group(3, &Election::default()).into_iter().map(NodeActor::new))
            .init_network(network)
            .property(Expectation::Sometimes, "node 0 leads", |_, state| {
                state.actor_states[0].node().protocol.leads
            })
            .property(Expectation::Sometimes, "node 1 leads", |_, state| {
                state.actor_states[1].node().protocol.leads
            });
        model.checker().spawn_bfs().join().assert_properties();
    }
}

/// An actor of the user's own, which asks node 0 for two rolls at once.
struct Client;

impl Actor for Client {
    type Msg = u32;
    type Timer = ActorTimer<Never>;
    type State = Vec<u32>;
    type Storage = ActorStorage<Dice>;
    type Random = ();

    fn on_start(&self, _: Id, _: &Option<Self::Storage>, out: &mut Out<Self>) -> Vec<u32> {
        out.send(Id::from(0), 0);
        out.send(Id::from(0), 0);
        Vec::new()
    }

    fn on_msg(&self, _: Id, rolls: &mut Cow<'_, Vec<u32>>, _: Id, roll: u32, _: &mut Out<Self>) {
        rolls.to_mut().push(roll);
    }
}

/// The second message can arrive while the first still waits for its draw. The ordered network
/// consumes it in any case.
#[test]
fn a_client_in_a_choice_gets_both_answers_with_every_outcome() {
    let model =
        ActorModel::<choice![NodeActor<Dice>, Client], _>::new(Mutex::new(BTreeSet::new()), ())
            .actor(Choice::new(alone(Dice { faces: 2 })))
            .actor(Choice::new(Client).or())
            .init_network(Network::new_ordered([]))
            .property(Expectation::Eventually, "two answers", |model, state| {
                let Choice::R(Choice::L(rolls)) = &*state.actor_states[1] else { return false };
                model.cfg.lock().expect("no panic").insert(rolls.clone());
                rolls.len() == 2
            });
    let checker = model.checker().spawn_bfs().join();
    checker.assert_properties();
    let seen = checker.model().cfg.lock().expect("no panic");
    assert_eq!(
        Vec::from_iter(seen.iter().filter(|it| it.len() == 2)),
        [&[0, 0], &[0, 1], &[1, 0], &[1, 1]]
    );
}
