//! The hosted world: a model of cluster nodes that host a
//! user's protocol. Whatever a real node can do to a protocol, the model can do, too.
//!
//! A node's *view* lists the peers that it believes to be running, its *neighbours*. Each restart
//! creates a new *incarnation* of the node. A *call* is a request whose caller waits for an answer.
//!
//! - A protocol starts with any view. Messages and requests that arrive earlier wait for the start.
//! - Only the [failure detector](detector) changes a view: at any time, rightly or by mistake. A new
//!   neighbour can take any position.
//! - Messages are lost, duplicated and reordered, and arrive whether or not their sender is a neighbour.
//! - A request waits until the protocol's `has_room` accepts it.
//! - A crash drops the view, the timers and the incoming messages. The next incarnation starts at
//!   any time, or never. A crash within a step is modelled as the whole step, then a crash, then
//!   the loss of some of the step's messages.
//! - A durable protocol commits its state to disk in each step, and recovers that state after a
//!   crash. A step has no output until its commit is complete. So a crash during the commit is
//!   modelled as a crash before the step. If the step handled a request, that request is used up.
//!
//! A check can *assume* that links keep their order, and that timers wait for messages.
//!
//! In an *overlay*, the protocol changes its own view, as in a `Driver`. The failure detector is then off,
//! unless it may make mistakes. Any view counts as correct there.
//!
//! Liveness checks assume that the failure detector is eventually right, although messages may be
//! lost for ever. A view is *correct* if it lists exactly the other running nodes. A state is
//! *settled* if every node has started, all views are correct, and no
//! further request can be made.
//!
//! So a counterexample to a liveness property must eventually stay in settled states. From then on,
//! its steps must use only correct views.
//!
//! Three searches use this model:
//!
//! - The general explorer builds the state graph from the actions in `moves`. It needs a bound on
//!   the messages in flight.
//! - `unbounded` needs no such bound, but decides only which node states are reachable.
//!   `convergence` applies it to liveness properties.
//! - `random_walk` samples worlds that are too large to search exhaustively.

mod caller;
mod calls;
mod convergence;
pub mod detector;
mod environment;
mod fair_run;
mod lockstep;
mod moves;
mod network;
mod node;
mod races;
mod random_walk;
mod safety;
mod timeliness;
mod unbounded;
mod variants;

use rumormill_contract::{Node, Protocol};

pub use caller::Caller;
pub use calls::{Call, MAX_CALLS};
pub use convergence::{Convergence, Divergence, Ending, Refutation};
pub(crate) use detector::PeerList;
pub use fair_run::{FairRuns, Restless};
pub use node::{FirstView, HostedNode, Input, note_contact, take_reads_view};
pub use random_walk::{Finding, WalkCounts};
pub use safety::{Failure, SafetyProperties, Violation};
pub use timeliness::MAX_DELIVERIES;
pub use unbounded::{Undecided, Verdict};
pub(crate) use variants::Variants;

use super::{
    Engine, Fault, Faults, NodeInput, Predicate, Rules, Scheduler, Setting, State, World,
    WorldError,
};
use crate::ModelPeer;
use crate::world::evidence::difference::changed_fields;
use crate::world::evidence::explain::InternedStep;
use crate::world::nodes::orders::{Order, Orders};
use crate::world::nodes::steps::Steps;
use crate::world::transitions::assumptions::Assumptions;
use detector::Membership;
use node::Keeper;

/// The maximum number of nodes in a hosted world.
pub const MAX_NODES: u8 = 5;
/// The maximum number of restarts in a hosted world.
pub const MAX_RESTARTS: u8 = 2;

/// The bounds and the faults of a hosted world; see `ClusterCheck`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Hosting {
    /// The number of nodes.
    pub nodes: u8,
    /// The maximum number of messages in flight, if there is one.
    pub in_flight: Option<usize>,
    /// Whether the nodes start one by one, instead of all running from the beginning.
    pub cold_start: bool,
    /// Whether the failure detector may report a running node as down.
    pub false_suspicions: bool,
    /// Whether messages may be lost.
    pub loss: bool,
    /// How many messages may be duplicated in a run.
    pub duplicates: u8,
    /// How many restarts a run may have.
    pub restarts: u8,
    /// Whether a node may restart at another address.
    pub new_addresses: bool,
    /// Whether the requests occur in their given order.
    pub requests_in_order: bool,
    /// Whether a node restarts with what it has stored.
    pub recovers: bool,
    /// A bit for each request that is a call.
    pub calls: u32,
    /// Whether each step chooses a view afresh, so that views need not be stored in the state. The
    /// exploration fails with [`WorldError::OrderMatters`] if the protocol reacts to view changes,
    /// or depends on the order of its view.
    pub lazy_views: bool,
    /// Whether the protocol keeps its own view.
    pub is_overlay: bool,
    /// What is assumed of delays and links.
    pub assumptions: Assumptions,
}

/// The nodes of a hosted world before their start, and what the user asks of them.
pub struct Cast<'a, X: Protocol<ModelPeer>> {
    /// The first view of each node, if the protocol keeps its own.
    pub first_views: Option<Vec<FirstView>>,
    /// The requests of the application, each with its node.
    pub requests: &'a [(u8, X::Request)],
    /// The application, which awaits answers and watches the steps.
    pub caller: Caller<X>,
    /// How the model treats the orders that a cluster leaves open.
    pub orders: Orders,
}

impl Hosting {
    /// Whether liveness can be checked from all node states that a network without a bound reaches.
    pub fn can_survey(&self) -> bool {
        self.loss && self.in_flight.is_none() && self.assumptions.allow_any_delay()
    }

    /// The settings for checking safety. They keep only the assumptions that restrict finite runs.
    pub fn for_safety(self) -> Self {
        Self { assumptions: self.assumptions.for_safety(), ..self }
    }

    /// Builds the world. `start` returns the state in which a node starts, given its number and,
    /// after a crash, its last state.
    pub fn world<X: Protocol<ModelPeer>>(
        self,
        start: impl Fn(u8, Option<&X>) -> X + Send + 'static,
        Cast { first_views, requests, caller, orders }: Cast<'_, X>,
        out_of_bounds: Option<Predicate<HostedNode<X>, Caller<X>>>,
    ) -> Result<World<HostedNode<X>, Caller<X>>, WorldError> {
        let peers = || (0..self.nodes).map(ModelPeer);
        let is_shuffled = orders.is_drawn(Order::Views);
        let node = |me: ModelPeer| {
            let view = peers().filter(|it| *it != me && !self.cold_start).collect();
            self.node(me, start(me.0, None), first_views.as_deref(), view, is_shuffled)
        };
        let scheduler = Scheduler::Asynchronous { in_flight: self.in_flight.unwrap_or(usize::MAX) };
        let setting = Setting {
            latecomers: peers().filter(|_| self.cold_start).collect(),
            requests: self.inputs(requests),
            faults: Faults {
                loss: if self.loss { Fault::Unlimited } else { Fault::Never },
                duplication: Fault::AtMost(self.duplicates),
                crash: Fault::AtMost(self.restarts),
            },
            stop: out_of_bounds,
            ..Setting::new(peers().map(node).collect(), caller, scheduler)
        };
        let recover = move |last: &HostedNode<X>| {
            let mut next = last.restarted(&start);
            // Outside an overlay, the failure detector gives a restarted node its view in any order.
            if is_shuffled && self.is_overlay {
                next.shuffle_first_view();
            }
            next
        };
        let builder = World::builder(setting).wrapping(HostedNode::access(), orders);
        builder.assuming(self.assumptions).hosted(self, Box::new(recover)).build()
    }

    /// A node before its start. It has `view`, unless the nodes have `first_views` of their own.
    fn node<X: Protocol<ModelPeer>>(
        &self,
        me: ModelPeer,
        protocol: X,
        first_views: Option<&[FirstView]>,
        view: Vec<ModelPeer>,
        is_shuffled: bool,
    ) -> Node<ModelPeer, HostedNode<X>> {
        let mut node = match first_views {
            Some(all) => HostedNode::in_overlay(me, protocol, all[me.index()].clone()),
            None if self.lazy_views => HostedNode::node(me, protocol, view, Keeper::Checker),
            None if is_shuffled => HostedNode::node(me, protocol, view, Keeper::ShufflingHost),
            None => HostedNode::node(me, protocol, view, Keeper::Host),
        };
        // In a cold start, the failure detector gives each node its view in any order.
        if is_shuffled && (self.is_overlay || !self.cold_start) {
            node.protocol.shuffle_first_view();
        }
        node
    }

    /// The user's requests, as inputs to their nodes.
    fn inputs<X: Protocol<ModelPeer>>(
        &self,
        requests: &[(u8, X::Request)],
    ) -> Vec<(ModelPeer, Input<X>)> {
        let input = |(index, (node, it))| {
            let call = Call { index, after: 0, is_waiting: true, answer: None };
            let input =
                if self.is_call(index) { Input::Call(it, call) } else { Input::Request(it) };
            (ModelPeer(node), input)
        };
        (0..).zip(requests.to_vec()).map(input).collect()
    }

    fn is_call(&self, request: u8) -> bool {
        self.calls >> request & 1 == 1
    }

    /// The input for the request with this index. `answered` has a bit for each call that has its answer.
    fn request(&self, index: u8, answered: u32) -> NodeInput {
        match self.is_call(index) {
            true => NodeInput::Call { index, after: answered },
            false => NodeInput::Request(index),
        }
    }

    /// Whether the request with this index can be made to its node, which is in the state `local`.
    fn is_open(&self, rules: &Rules, steps: &Steps, local: u32, issued: u32, index: u8) -> bool {
        let index = usize::from(index);
        let is_made = |index: usize| issued >> index & 1 == 1;
        let is_next =
            || (0..index).all(|it| is_made(it) || rules.requests[it] != rules.requests[index]);
        !is_made(index)
            && steps.summary(local).alive
            && (!self.requests_in_order || is_next())
            && steps.machines.has_room(local, index)
    }

    /// The indices of the requests that can be made now.
    fn open_requests(&self, rules: &Rules, steps: &Steps, state: &State) -> Vec<u8> {
        let open = (0..).zip(&rules.requests).filter(|(index, node)| {
            self.is_open(rules, steps, state.locals[node.index()], state.issued, *index)
        });
        open.map(|(index, _)| index).collect()
    }

    /// Whether the state is *settled*: each node has started at least once, each view lists exactly
    /// the other running nodes, and no further request can be made.
    pub(crate) fn is_settled(&self, rules: &Rules, steps: &Steps, state: &State) -> bool {
        let membership = Membership::of(steps, state);
        let is_settled = |&local: &u32| match steps.summary(local) {
            it if !it.alive => it.me.life() > 0,
            it => {
                self.lazy_views
                    || self.is_overlay
                    || membership.view_of(it.me).has_peers(steps.machines.parts(local).view)
            }
        };
        state.locals.iter().all(is_settled) && self.open_requests(rules, steps, state).is_empty()
    }
}

impl Engine {
    pub(crate) fn is_hosted(&self) -> bool {
        self.rules.hosting.is_some()
    }

    /// What the model assumes of delays and links.
    pub fn assumptions(&self) -> Assumptions {
        self.rules.assumptions
    }

    fn hosting(&self) -> &Hosting {
        self.rules.hosting.as_ref().expect("the world is hosted")
    }

    /// Whether a node's state is within the user's bounds. The bounds are stored as the world's
    /// `stop` predicate. They apply to each node separately, so a state of one node suffices to
    /// evaluate them.
    fn is_within_bounds(&self, steps: &Steps, local: u32) -> bool {
        let alone = || State { locals: vec![local], ..State::default() };
        self.stop.as_ref().is_none_or(|stop| !stop(&steps.machines, &alone()))
    }

    /// A fork in which runs go on outside the user's bounds. The failure detector makes no new mistakes
    /// there.
    pub fn passing_bounds(&self) -> Self {
        let mut fork = self.fork();
        fork.rules.ends_mistakes = fork.stop.take();
        fork
    }

    /// Lists the fields of a node's state that differ after a crash and recovery. The crash must be
    /// the last step of `run`, and the world must be hosted. Otherwise the list is empty.
    pub(crate) fn lost_in_crash(&self, run: &[InternedStep]) -> Result<Vec<String>, WorldError> {
        let (Some(InternedStep::Crashed { node }), true) = (run.last(), self.is_hosted()) else {
            return Ok(Vec::new());
        };
        let before = run.iter().rev().find_map(|step| match step {
            InternedStep::Acted(it) if it.node == *node => Some(it.outcome.local),
            _ => None,
        });
        let before = before.expect("a node starts before it crashes");
        let steps = &mut *self.steps();
        // The recovered state does not depend on the node's new identity, so the old one will do.
        let after = steps.outcomes(&self.rules, before, NodeInput::Restart(*node))?[0].local;
        let [before, after] = [before, after].map(|it| steps.machines.parts(it).protocol);
        Ok(changed_fields("state", before, after))
    }

    /// A node that restarts at a new address appears in counterexamples under a new name. Returns
    /// one note for each such name, to tell the reader which node it is.
    pub(crate) fn moved_nodes(&self, state: &State) -> Vec<String> {
        let membership = Membership::of(&self.steps(), state);
        let moved = membership.incarnations().filter(|it| it.place() >= self.size());
        let note = |it| format!("  note: {it} is node {} at a new address", membership.node_of(it));
        moved.map(note).collect()
    }
}
