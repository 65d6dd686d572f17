//! Runs a node as an actor of stateright's `ActorModel`.
//!
//! A *draw* is a random choice of a handler. A stateright handler has a single result, so an event
//! with several outcomes takes two transitions. The first stores it as the *open* event, and sets one
//! timer for each outcome. The timer that fires then selects the outcome. `Out::choose_random` is no
//! alternative: stateright's `Choice`, which combines actors of different types, does not pass on
//! `on_random`.
//!
//! While an event is open, timers and requests wait. A message cannot wait: an ordered network
//! consumes it even if the actor ignores it, and on a duplicating network a queue would grow without
//! end. So the open event first takes its first outcome, which is a real run. Stateright reaches the
//! other outcomes in the runs in which that message arrives later.

mod outcomes;
mod state;

use std::borrow::Cow;
use std::collections::BTreeSet;

use outcomes::{Outcome, outcomes, timers_before};
use rumormill_contract::record::Codec;
use rumormill_contract::{Durable, Event, Node, Protocol};
use state::IdleMessages;
use stateright::actor::{Actor, Id, Out, model_timeout};

use crate::ModelPeer;
use crate::lists::permutations;
use crate::peer::LAST_INDEX;
use crate::world::nodes::orders::reorder_view;

pub use state::{ActorState, ActorStorage, ActorTimer};

/// The default of [`NodeActor::max_notices`]. It is small, since each sequence of notices is a state of its own.
const MAX_NOTICES: usize = 8;
/// The largest view whose orders are all tried. Each step then runs 120 times.
const MAX_SHUFFLED_PEERS: usize = 5;

/// A node as an actor of stateright's [`ActorModel`](stateright::actor::ActorModel).
///
/// Stateright explores every outcome of every random draw, and every order of the node's first view. Any
/// armed timer can fire at any time. The protocol keeps its own view, and no failure detector changes it. The peer `ModelPeer(i)` is the
/// actor with the `Id` `i`, which may also be an actor of your own.
///
/// In a counterexample, a request appears as `Timeout(_, Request(i))`, and the result of a draw as
/// `Timeout(_, Outcome(i))`. The step `Timeout(_, SkipIdleMessages)` changes no node.
///
/// Two rules of stateright differ from those of our checker:
///
/// - **A crashed actor restarts under its old `Id`.** A real node restarts as a new peer, so check
///   restarts with a `ClusterCheck`.
/// - **`eventually` misses violations on cycles**, and reliably judges only a predicate that stays
///   true. A [`SurelyModel`](super::SurelyModel) has neither limit.
///
/// ```
/// # mod rumormill { pub use rumormill_contract::*; pub use rumormill_engine as models; }
/// # use rumormill::{Context, Never, Peer, Protocol};
/// # #[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize, serde::Deserialize)]
/// # struct Announce;
/// # impl<P: Peer> Protocol<P> for Announce {
/// #     type Message = u8;
/// #     type Timer = Never;
/// #     type Request = u8;
/// #     type Notice = u8;
/// #     fn on_request(&mut self, context: &mut Context<'_, P, Self>, number: u8) {
/// #         context.send_to_neighbors(number, 1);
/// #     }
/// #     fn on_message(&mut self, context: &mut Context<'_, P, Self>, _: P, number: u8) {
/// #         context.notify(number);
/// #     }
/// # }
/// use rumormill::models::stateright::NodeActor;
/// use rumormill::models::stateright::stateright::{Checker, Expectation, Model, actor::ActorModel};
/// use rumormill::models::world::group;
///
/// // `Announce` sends a number to one random neighbour, which reports it as a notice.
/// let mut actors = group(3, &Announce).into_iter().map(NodeActor::new);
/// let origin = actors.next().unwrap().requests([7]);
/// let model = ActorModel::new((), ()).actor(origin).actors(actors);
/// let model = model.property(Expectation::Sometimes, "node 2 gets it", |_, state| {
///     state.actor_states[2].notices() == [7]
/// });
/// model.checker().spawn_bfs().join().assert_properties();
/// ```
///
/// # Panics
/// The check panics if a node is not at the index of its peer, or if a durable protocol lacks
/// [`durable`](Self::durable). It also panics if a handler's draws [cannot be
/// enumerated](crate::draws::DrawError), or if a view of over five peers lacks
/// [`keep_view_order`](Self::keep_view_order).
#[derive(Clone)]
#[must_use = "add the actor to an `ActorModel`"]
pub struct NodeActor<X: Protocol<ModelPeer>> {
    node: Node<ModelPeer, X>,
    requests: Vec<X::Request>,
    is_recorded: fn(&X::Notice) -> bool,
    max_notices: usize,
    keeps_view_order: bool,
    idle_messages: IdleMessages,
    /// Stores and recovers the state. Present if the protocol is durable.
    codec: Option<Codec<X>>,
}

impl<X: Protocol<ModelPeer>> NodeActor<X> {
    /// An actor that starts and restarts as this node. [`group`](crate::world::group) creates nodes
    /// that know each other.
    pub fn new(node: Node<ModelPeer, X>) -> Self {
        Self {
            node,
            requests: Vec::new(),
            is_recorded: |_| true,
            max_notices: MAX_NOTICES,
            keeps_view_order: false,
            idle_messages: IdleMessages::NoneYet,
            codec: None,
        }
    }

    /// Adds requests, which the node gets in this order. Each is made once, at any time at which the
    /// protocol [has room](Protocol::has_room) for it. A restart does not repeat a request.
    pub fn requests(mut self, requests: impl IntoIterator<Item = X::Request>) -> Self {
        self.requests.extend(requests);
        self
    }

    /// Records only these [notices](ActorState::notices), instead of all. Leaving out the notices that
    /// no property reads saves states.
    pub fn record_notices(mut self, is_recorded: fn(&X::Notice) -> bool) -> Self {
        self.is_recorded = is_recorded;
        self
    }

    /// Records at most this many [notices](ActorState::notices). A property that reads the notices of a node with
    /// more fails the check. Default: 8.
    pub fn max_notices(mut self, notices: usize) -> Self {
        self.max_notices = notices;
        self
    }

    /// Starts the node only with the order that its view has, instead of with every order. A bug that needs another
    /// order is then missed.
    pub fn keep_view_order(mut self) -> Self {
        self.keeps_view_order = true;
        self
    }

    /// Leaves a message that has no effect in an unordered network, as stateright's own actors do. That saves
    /// states, and changes no invariant on the nodes. But on a network without duplicates, `eventually` then misses
    /// the runs in which a message comes too early.
    pub fn skip_idle_messages(mut self) -> Self {
        self.idle_messages = IdleMessages::Skipped;
        self
    }

    /// Gives the node a disk, as a [`Durable`] protocol needs. A restart recovers what the last step
    /// has stored.
    pub fn durable(mut self) -> Self
    where
        X: Durable<ModelPeer>,
    {
        self.codec = Some(Codec::of::<ModelPeer>());
        self
    }

    /// The state before the start.
    fn unstarted(&self) -> ActorState<X> {
        let peers = self.node.neighborhood.peers();
        assert!(
            self.keeps_view_order || peers.len() <= MAX_SHUFFLED_PEERS,
            "the view of {} has too many orders to try; add `keep_view_order()` to its actor",
            self.node.me()
        );
        let orders = if self.keeps_view_order { vec![peers.into()] } else { permutations(peers) };
        ActorState {
            node: self.node.clone(),
            orders: orders.into(),
            notices: Some(Vec::new()),
            timers: BTreeSet::new(),
            made_requests: 0,
            open_event: None,
            idle_messages: self.idle_messages,
        }
    }

    /// Handles the event, or leaves it open if it has several outcomes.
    fn handle(
        &self,
        state: &mut Cow<'_, ActorState<X>>,
        event: Event<ModelPeer, X>,
        out: &mut Out<Self>,
    ) {
        let mut outcomes = outcomes(state, &event);
        if outcomes.len() == 1 {
            return self.apply(state, &event, outcomes.swap_remove(0), out);
        }
        for index in 0..outcomes.len() {
            out.set_timer(ActorTimer::Outcome(index), model_timeout());
        }
        state.to_mut().open_event = Some(event);
    }

    /// Completes the open event, if there is one, with the outcome of this index.
    fn settle(&self, state: &mut Cow<'_, ActorState<X>>, outcome: usize, out: &mut Out<Self>) {
        let Some(event) = state.open_event.clone() else { return };
        let mut outcomes = outcomes(state, &event);
        for index in 0..outcomes.len() {
            out.cancel_timer(ActorTimer::Outcome(index));
        }
        self.apply(state, &event, outcomes.swap_remove(outcome), out);
    }

    fn apply(
        &self,
        state: &mut Cow<'_, ActorState<X>>,
        event: &Event<ModelPeer, X>,
        Outcome { mut node, output, orders }: Outcome<X>,
        out: &mut Out<Self>,
    ) {
        reorder_view(&mut node.neighborhood, orders.first().expect("an order has led here"));
        let mut next = ActorState {
            node,
            orders: orders.into_iter().collect(),
            notices: state.notices.clone(),
            timers: output.timers,
            open_event: None,
            ..**state
        };
        output.sends.into_iter().for_each(|(to, message)| out.send(to.index().into(), message));
        let before = timers_before(state, event);
        for timer in next.timers.difference(&before) {
            out.set_timer(ActorTimer::Protocol(*timer), model_timeout());
        }
        for timer in before.difference(&next.timers) {
            out.cancel_timer(ActorTimer::Protocol(*timer));
        }
        for notice in output.notices.into_iter().filter(self.is_recorded) {
            next.record(notice, self.max_notices);
        }
        if matches!(event, Event::Request(_)) {
            next.made_requests += 1;
        }
        if matches!(event, Event::Start | Event::Request(_))
            && next.made_requests < self.requests.len()
        {
            out.set_timer(ActorTimer::Request(next.made_requests), model_timeout());
        }
        // Stateright skips a step that leaves the state borrowed and has no output.
        if next != **state {
            out.save(self.storage(&next));
            *state = Cow::Owned(next);
        }
    }

    fn storage(&self, state: &ActorState<X>) -> ActorStorage<X> {
        let recovered = self.codec.map(|codec| {
            let mut recovered = self.node.protocol.clone();
            if let Err(why) = codec.transfer(&state.node.protocol, &mut recovered) {
                panic!("the state of {} cannot be stored: {why}", self.node.me());
            }
            recovered
        });
        ActorStorage { recovered, made_requests: state.made_requests }
    }
}

impl<X: Protocol<ModelPeer>> Actor for NodeActor<X> {
    type Msg = X::Message;
    type Timer = ActorTimer<X::Timer>;
    type State = ActorState<X>;
    type Storage = ActorStorage<X>;
    type Random = ();

    fn on_start(
        &self,
        id: Id,
        storage: &Option<ActorStorage<X>>,
        out: &mut Out<Self>,
    ) -> ActorState<X> {
        let me = self.node.me();
        assert!(peer(id) == me, "{me} has {id:?}; add the actors in the order of their peers");
        assert!(
            self.codec.is_some() || !X::IS_DURABLE,
            "a durable protocol needs storage; add `durable()` to the actor of {me}"
        );
        let mut state = self.unstarted();
        if let Some(ActorStorage { recovered, made_requests }) = storage {
            state.made_requests = *made_requests;
            if let Some(protocol) = recovered {
                state.node.protocol = protocol.clone();
            }
        }
        let mut state = Cow::Owned(state);
        self.handle(&mut state, Event::Start, out);
        state.into_owned()
    }

    fn on_msg(
        &self,
        _: Id,
        state: &mut Cow<'_, ActorState<X>>,
        from: Id,
        message: X::Message,
        out: &mut Out<Self>,
    ) {
        self.settle(state, 0, out);
        self.handle(state, Event::Message { from: peer(from), message }, out);
        let is_idle = matches!(state, Cow::Borrowed(_)) && out.is_empty();
        if is_idle && state.idle_messages != IdleMessages::Skipped {
            state.to_mut().idle_messages = IdleMessages::Consumed;
            out.set_timer(ActorTimer::SkipIdleMessages, model_timeout());
        }
    }

    fn on_timeout(
        &self,
        _: Id,
        state: &mut Cow<'_, ActorState<X>>,
        timer: &Self::Timer,
        out: &mut Out<Self>,
    ) {
        let event = match *timer {
            ActorTimer::Outcome(index) => return self.settle(state, index, out),
            ActorTimer::SkipIdleMessages => {
                state.to_mut().idle_messages = IdleMessages::Skipped;
                return;
            }
            _ if state.open_event.is_some() => None,
            ActorTimer::Protocol(timer) => Some(Event::Timer(timer)),
            ActorTimer::Request(index) => {
                let request = &self.requests[index];
                state.node.has_room(request).then(|| Event::Request(request.clone()))
            }
        };
        match event {
            Some(event) => self.handle(state, event, out),
            // The event must wait. Stateright skips a timeout that only sets its own timer again.
            None => out.set_timer(*timer, model_timeout()),
        }
    }
}

fn peer(id: Id) -> ModelPeer {
    match u8::try_from(usize::from(id)) {
        Ok(index) if index < LAST_INDEX => ModelPeer(index),
        _ => panic!("{id:?} is no `ModelPeer`; use a model of at most {LAST_INDEX} actors"),
    }
}
