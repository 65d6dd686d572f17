//! What stateright keeps of a [`NodeActor`](super::NodeActor): its state, its timers and its storage.

use std::collections::BTreeSet;
use std::sync::Arc;

use rumormill_contract::{Event, Node, Protocol};
use serde::Serialize;

use crate::ModelPeer;

/// The state of a [`NodeActor`](super::NodeActor), as properties see it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct ActorState<X: Protocol<ModelPeer>> {
    pub(super) node: Node<ModelPeer, X>,
    /// The orders that the view can still have. `node` has the first.
    pub(super) orders: Arc<[Vec<ModelPeer>]>,
    /// `None` once there have been too many. A node that notifies for ever thus has finitely many states.
    pub(super) notices: Option<Vec<X::Notice>>,
    /// The armed timers. Stateright also has them, but its fingerprint does not tell which actor has a timer.
    pub(super) timers: BTreeSet<X::Timer>,
    pub(super) made_requests: usize,
    pub(super) open_event: Option<Event<ModelPeer, X>>,
    pub(super) idle_messages: IdleMessages,
}

/// What becomes of an *idle* message, one that has no effect on its receiver.
///
/// Stateright skips the delivery of an idle message, which then stays in an unordered network. That hides the runs
/// in which a message comes too early, and is gone. But if the actor consumed each idle message, no run on a
/// duplicating network would end, and `eventually` could never fail there.
///
/// An actor cannot see its network. So it consumes idle messages at first, and stops doing so at any time. Each
/// run is a real one on every network, since a skipped message is merely late.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum IdleMessages {
    NoneYet,
    /// The timer [`ActorTimer::SkipIdleMessages`] is armed.
    Consumed,
    Skipped,
}

impl<X: Protocol<ModelPeer>> ActorState<X> {
    /// The protocol's state and its view. While no step has depended on the order of the view, this is one of the
    /// possible orders.
    #[must_use]
    pub fn node(&self) -> &Node<ModelPeer, X> {
        &self.node
    }

    /// The node's notices since its latest start, in order.
    ///
    /// # Panics
    /// If there have been more than [`max_notices`](super::NodeActor::max_notices). That fails the check, which
    /// could otherwise pass without having seen them.
    #[must_use]
    pub fn notices(&self) -> &[X::Notice] {
        self.notices.as_deref().unwrap_or_else(|| {
            panic!(
                "{} has had too many notices; raise `max_notices`, or narrow `record_notices`",
                self.node.me()
            )
        })
    }

    /// The number of [requests](super::NodeActor::requests) that the node has handled, including those
    /// before a restart.
    #[must_use]
    pub fn made_requests(&self) -> usize {
        self.made_requests
    }

    /// The event for whose random draws stateright has yet to choose an outcome. Until then, the node
    /// is in its state before that event.
    ///
    /// If `on_start` draws, this is `Event::Start` at first, and the node has not started. If it is a
    /// message, that message is still in flight, although it may have left stateright's network.
    #[must_use]
    pub fn open_event(&self) -> Option<&Event<ModelPeer, X>> {
        self.open_event.as_ref()
    }

    pub(super) fn record(&mut self, notice: X::Notice, limit: usize) {
        match &mut self.notices {
            Some(notices) if notices.len() < limit => notices.push(notice),
            _ => self.notices = None,
        }
    }
}

/// A timer of a [`NodeActor`](super::NodeActor). Stateright prints it in a `Timeout` action.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
#[non_exhaustive]
pub enum ActorTimer<T> {
    /// A timer of the protocol fires.
    Protocol(T),
    /// The node gets its request with this index.
    Request(usize),
    /// The draws of the [open event](ActorState::open_event) take their outcome with this index.
    Outcome(usize),
    /// From now on, a message that has no effect stays in the network. The node itself takes no step.
    SkipIdleMessages,
}

/// What survives a crash of a [`NodeActor`](super::NodeActor).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct ActorStorage<X> {
    /// The state in which a durable protocol restarts.
    pub(super) recovered: Option<X>,
    pub(super) made_requests: usize,
}
