//! The configuration of a *world* (a model of a cluster): its nodes, scheduler, faults and
//! requests.
//!
//! Where the docs say that an *adversary* chooses something, the model checker tries every possible
//! choice.

use rumormill_contract::{Bias, Neighborhood, Node, Protocol, Randomness};
use serde::Serialize;

use super::rules::Rules;
use super::{MAX_BUDGET, Snapshot, WorldError};
use crate::intern::Interner;
use crate::lists::mapped;
use crate::peer::LAST_INDEX;
use crate::renaming::{Unreadable, encode};
use crate::world::nodes::application::Application;
use crate::world::nodes::orders::Orders;
use crate::world::transitions::assumptions::Assumptions;
use crate::world::transitions::state::Flight;
use crate::{ModelPeer, Weight};

/// The order in which nodes act and messages arrive.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Scheduler {
    /// In a round each armed timer fires once and each message is delivered or lost, in any order. The
    /// round ends when no timer is due and no message is in flight.
    Rounds,
    /// All nodes act in synchronous rounds. First all timers fire, before any message arrives. Then
    /// the messages arrive in waves: the replies to one wave form the next.
    ///
    /// Within a wave, each node handles its messages in the order given by the message type's
    /// `Ord`. For example, if `Pull` sorts before `Push`, a node answers all pulls before a push
    /// changes its state.
    Lockstep,
    /// At any time, any armed timer may fire and any message in flight may arrive.
    Asynchronous {
        /// The maximum number of messages in flight. If a step exceeds it, an adversary immediately
        /// chooses which messages to drop, old or new.
        /// [`Tally::crowded_out`](super::Tally::crowded_out) counts the drops.
        in_flight: usize,
    },
    /// Events happen in any order, except that replies arrive before timeouts. A node's timers
    /// cannot fire while a message from or to that node is in flight. The network drops nothing.
    ///
    /// Many protocols keep an invariant only if replies arrive in time. [`Rounds`](Self::Rounds)
    /// guarantees that too, but keeps all nodes in step. With `Prompt`, one node may run any number
    /// of periods while another runs one.
    ///
    /// The scheduler cannot tell requests from replies, so timers wait for both. Unlike with
    /// rounds, two nodes therefore never send each other requests at the same time. Timers do not
    /// wait for messages between other nodes, such as a forwarded walk. If a message is duplicated,
    /// they wait for its last copy.
    Prompt {
        /// A timer fires only while fewer messages than this are in flight. This is not a hard
        /// limit: a step may send enough messages to exceed it.
        in_flight: usize,
    },
    /// Time passes in ticks, the same for all nodes. Events of the same tick come in any order.
    ///
    /// A timer that was set for n ticks fires after exactly n. A timer that a node set while
    /// starting fires after 1 to n ticks, as an adversary chooses, since a real driver adds jitter
    /// to it.
    ///
    /// A message arrives, or is lost, within `delay` ticks. With a delay of 0, that happens in the
    /// tick in which it was sent.
    Timed {
        /// The maximum delay of a message, in ticks.
        delay: u16,
    },
}

/// How often a kind of fault may occur.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Fault {
    /// Never.
    #[default]
    Never,
    /// The fault occurs whenever the adversary chooses, but at most this many times in total. The
    /// limit is [`MAX_BUDGET`].
    AtMost(u8),
    /// The fault occurs whenever the adversary chooses, any number of times.
    Unlimited,
    /// The fault occurs independently at each opportunity, with this probability.
    Chance(Bias),
}

/// The faults of a world.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Faults {
    /// A message is lost instead of delivered.
    pub loss: Fault,
    /// A message is delivered and stays in flight.
    pub duplication: Fault,
    /// A node crashes, and stays down unless it is restarted.
    ///
    /// The adversary can crash a node between two steps, or within a step. In the second case, the
    /// step first runs and makes its random choices. The adversary then picks which of the step's
    /// messages are still sent. The application does not see the step.
    ///
    /// With `Fault::Chance`, a node crashes just before it would handle an event.
    pub crash: Fault,
}

impl Faults {
    /// Whether any kind of fault is a `Fault::Chance`.
    pub(crate) fn are_random(&self) -> bool {
        [self.loss, self.duplication, self.crash]
            .iter()
            .any(|fault| matches!(fault, Fault::Chance(_)))
    }

    pub(crate) fn check(&self, scheduler: Scheduler) -> Result<(), WorldError> {
        for fault in [self.loss, self.duplication, self.crash] {
            match fault {
                Fault::AtMost(budget) if budget > MAX_BUDGET => {
                    return Err(WorldError::Budget(budget));
                }
                _ => {}
            }
        }
        let others = self.duplication != Fault::Never || self.crash != Fault::Never;
        let chosen = matches!(self.loss, Fault::AtMost(_) | Fault::Unlimited);
        if scheduler == Scheduler::Lockstep && (others || chosen) {
            return Err(WorldError::NotInLockstep);
        }
        if self.crash == Fault::Unlimited { Err(WorldError::UnlimitedCrashes) } else { Ok(()) }
    }
}

impl Fault {
    pub(crate) fn budget(self) -> u8 {
        if let Self::AtMost(budget) = self { budget } else { 0 }
    }

    /// Whether an adversary may inject this fault, with `left` remaining of its budget.
    pub(crate) fn may_occur(self, left: u8) -> bool {
        self == Self::Unlimited || left > 0
    }

    /// Draws whether a random fault occurs now. Always false for adversarial faults.
    pub(crate) fn occurs(self, random: &mut dyn Randomness) -> bool {
        match self {
            Self::Chance(bias) => bias.happens(random),
            Self::Never | Self::AtMost(_) | Self::Unlimited => false,
        }
    }

    pub(crate) fn chance(self) -> Weight {
        match self {
            Self::Chance(bias) => Weight::new(bias.numerator().into(), bias.denominator().into()),
            _ => Weight::ZERO,
        }
    }
}

/// The maximum number of nodes in a world. The highest node index is reserved for anonymous
/// senders.
pub const MAX_MACHINES: usize = LAST_INDEX as usize;

/// The maximum number of forged messages.
pub const MAX_FORGERIES: usize = 250;

/// A predicate on the states of a world.
pub type Predicate<X, A> = Box<dyn Fn(&Snapshot<'_, X, A>) -> bool + Send + Sync>;

/// The configuration of a [`World`](super::World).
pub struct Setting<X: Protocol<ModelPeer>, A: Application<X>> {
    /// The nodes. Node `i` must be [`ModelPeer`]`(i)`.
    pub nodes: Vec<Node<ModelPeer, X>>,
    /// Late starters: nodes that start once, at any time after the beginning. No fairness
    /// assumption forces them to start. Messages that arrive earlier are lost, as at a crashed
    /// node.
    pub latecomers: Vec<ModelPeer>,
    /// The nodes that replace crashed ones. Each is the next incarnation (*life*) of the node with
    /// the same index; create it with [`later_life`]. The application restarts with its default
    /// state. For nodes that keep state on disk, see
    /// [`durable_restarts`](super::WorldBuilder::durable_restarts).
    pub later_lives: Vec<Node<ModelPeer, X>>,
    /// The maximum number of restarts of all nodes together, up to [`MAX_BUDGET`].
    pub restarts: u8,
    /// The application above the nodes.
    pub application: A,
    /// The order in which nodes act and messages arrive.
    pub scheduler: Scheduler,
    /// The possible faults.
    pub faults: Faults,
    /// Requests that are made right after the start, in this order.
    pub first_requests: Vec<(ModelPeer, X::Request)>,
    /// Requests that are made at any time, each once.
    pub requests: Vec<(ModelPeer, X::Request)>,
    /// Forged messages, as `(claimed sender, receiver, message)`. The sender may be outside the
    /// cluster. An adversary may deliver each one to the receiver's current incarnation, at any
    /// time and any number of times. The checker does not invent messages, so list all that matter.
    pub forgeries: Vec<(ModelPeer, ModelPeer, X::Message)>,
    /// Whether to omit the senders of messages in flight. States that differ only in these senders
    /// are then merged. The checker verifies on every step that the handlers ignore the sender.
    pub anonymous_senders: bool,
    /// Symmetry reduction: whether to merge states that differ only in the names of interchangeable
    /// nodes.
    ///
    /// Two nodes are interchangeable if swapping their names throughout the setting leaves it
    /// unchanged. The checker verifies that all handlers and predicates treat such nodes alike.
    pub symmetric: bool,
    /// Makes `symmetric` ignore `nodes` and `first_requests` when it decides which nodes are
    /// interchangeable. For example, nodes can then start with different neighbours. A class of
    /// merged states may then include unreachable ones.
    pub from_any_start: bool,
    /// Whether to merge states that differ only in the order of lists that are marked as sets
    /// ([`as_set`](rumormill_contract::as_set)), such as views.
    ///
    /// The checker verifies that all handlers and predicates ignore this order. `symmetric` alone
    /// also merges these states, but does not test the handlers with other orders. Set both fields
    /// to get that test.
    pub unordered: bool,
    /// A predicate for terminal states, which are not expanded.
    pub stop: Option<Predicate<X, A>>,
}

impl<X: Protocol<ModelPeer>, A: Application<X>> Setting<X, A> {
    /// A setting without faults, requests, reductions or `stop`. Change the fields as needed.
    #[must_use]
    pub fn new(nodes: Vec<Node<ModelPeer, X>>, application: A, scheduler: Scheduler) -> Self {
        Self {
            nodes,
            latecomers: Vec::new(),
            later_lives: Vec::new(),
            restarts: 0,
            application,
            scheduler,
            faults: Faults::default(),
            first_requests: Vec::new(),
            requests: Vec::new(),
            forgeries: Vec::new(),
            anonymous_senders: false,
            symmetric: false,
            from_any_start: false,
            unordered: false,
            stop: None,
        }
    }

    /// The rules of this setting, without the symmetry. Interns the forged messages.
    pub(crate) fn rules(&self, messages: &mut Interner<X::Message>) -> Rules {
        let receivers = |requests: &[(ModelPeer, X::Request)]| mapped(requests, |(node, _)| *node);
        let forged = |(from, to, message): &(ModelPeer, ModelPeer, X::Message)| {
            let message = messages.number(message.clone());
            Flight { to: *to, from: *from, message, ticks: 0 }
        };
        Rules {
            group: mapped(&self.nodes, Node::me),
            latecomers: self.latecomers.clone(),
            later_lives: mapped(&self.later_lives, Node::me),
            restarts: self.restarts,
            is_durable: false,
            is_fair: false,
            hosting: None,
            ends_mistakes: None,
            round_limit: None,
            orders: Orders::default(),
            assumptions: Assumptions::default(),
            partitions: 0,
            scheduler: self.scheduler,
            faults: self.faults,
            first_requests: receivers(&self.first_requests),
            requests: receivers(&self.requests),
            forgeries: mapped(&self.forgeries, forged),
            anonymous_senders: self.anonymous_senders,
            symmetry: None,
            unordered: self.unordered,
        }
    }

    /// Encodes the setting with its nodes renamed to `names`. Two nodes are interchangeable if
    /// swapping their names leaves this encoding unchanged.
    pub(crate) fn described(&self, names: &[u8]) -> Result<Vec<Vec<u8>>, Unreadable> {
        let start_is_a_rule = !self.from_any_start;
        let first_requests = if start_is_a_rule { &self.first_requests[..] } else { &[] };
        let first_lives = if start_is_a_rule { &self.nodes[..] } else { &[] };
        let mut described = vec![encode(&(first_requests, &self.requests), names)?];
        described.extend(in_no_order(&[&self.forgeries], names)?);
        described.extend(in_no_order(&[first_lives, &self.later_lives], names)?);
        described.extend(in_no_order(&[&self.latecomers], names)?);
        Ok(described)
    }
}

/// Encodes each value with its nodes renamed, and sorts the encodings.
fn in_no_order<T: Serialize>(lists: &[&[T]], names: &[u8]) -> Result<Vec<Vec<u8>>, Unreadable> {
    let mut written = Vec::new();
    for &values in lists {
        for value in values {
            written.push(encode(value, names)?);
        }
    }
    written.sort_unstable();
    Ok(written)
}

/// A cluster of `size` nodes with full views, each running a copy of the protocol.
#[must_use]
#[doc(alias = "cluster")]
pub fn group<X: Protocol<ModelPeer>>(size: u8, protocol: &X) -> Vec<Node<ModelPeer, X>> {
    let view = |me| Neighborhood::of(ModelPeer(me), (0..size).map(ModelPeer));
    mapped(0..size, |me| Node::new(view(me), protocol.clone()))
}

/// The next life of a node: a new peer with the same index, and with the protocol and view of
/// `node`. `None` after the last life.
#[must_use]
#[doc(alias("restart", "incarnation"))]
pub fn later_life<X: Protocol<ModelPeer>>(node: &Node<ModelPeer, X>) -> Option<Node<ModelPeer, X>> {
    let view = &node.neighborhood;
    let mut again = Neighborhood::new(node.me().next_life()?, view.capacity());
    for &peer in view.peers() {
        let _fitted_in_the_earlier_view = again.add(peer);
    }
    Some(Node::new(again, node.protocol.clone()))
}
