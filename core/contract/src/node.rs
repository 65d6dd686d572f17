//! The state machine that is model-checked, simulated and run on sockets.
//!
//! A node's *view* is its set of neighbours, and a *step* is the handling of one event.

use core::cell::Cell;

use serde::{Deserialize, Serialize};

use crate::protocol::{Access, Changes};
use crate::{
    Change, Context, Effects, Event, MAX_REQUESTS, Neighborhood, Peer, Protocol, Randomness,
    SocketPeer,
};

/// One protocol's state machine, together with its view. For a cluster node with membership and all
/// services, see `cluster::Endpoint`.
///
/// A `Node` is a plain value that changes only in [`Node::handle`].
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Node<P: Peer, X: Protocol<P>> {
    /// The view of the cluster, and the identity of this node.
    pub neighborhood: Neighborhood<P>,
    /// The protocol's state.
    pub protocol: X,
}

impl<P: Peer, X: Protocol<P>> Node<P, X> {
    /// A node that has not started yet.
    #[must_use]
    pub fn new(neighborhood: Neighborhood<P>, protocol: X) -> Self {
        Self { neighborhood, protocol }
    }

    /// The identity of this node.
    #[must_use]
    pub fn me(&self) -> P {
        self.neighborhood.me()
    }

    /// Whether the protocol can accept this request now ([`Protocol::has_room`]).
    #[must_use]
    pub fn has_room(&self, request: &X::Request) -> bool {
        self.protocol.has_room(request)
    }

    /// Handles one event. Afterwards `effects` holds the effects of this step, and nothing else.
    ///
    /// The caller must pass [`Event::Start`] first, and once. It must pass a timer only when the
    /// timer is armed and its deadline has passed; the timer is then no longer armed. It must carry
    /// out the effects in their order. A message may be anything that decodes.
    ///
    /// A message may come from a restarted neighbour, which has the same address and a later epoch
    /// ([`Peer::supersedes`]). The new identity then replaces the old one in the view before the
    /// protocol handles the message.
    pub fn handle(
        &mut self,
        event: Event<P, X>,
        random: &mut dyn Randomness,
        effects: &mut Effects<P, X>,
    ) {
        effects.clear();
        let mut changes = Changes::new();
        if let Event::Message { from, .. } = &event {
            self.note_alive(*from, &mut changes);
        }
        let renewed = changes.len();
        let Self { neighborhood, protocol } = self;
        let neighborhood = Access::Exclusive(neighborhood);
        let changes = &mut changes;
        let requests = &Cell::new(0);
        let context = &mut Context { neighborhood, changes, requests, random, out: effects };
        event.dispatch(protocol, context);
        let handled = context.changes.len();
        let mut reported = 0;
        while let Some(&change) = context.changes.get(reported) {
            reported += 1;
            protocol.on_neighbor(context, change);
        }
        effects.undone_changes = undone(&changes[renewed..], handled - renewed);
    }

    /// A message from `sender` shows that it has not failed, and which epoch runs at its address.
    fn note_alive(&mut self, sender: P, changes: &mut Changes<P>) {
        self.neighborhood.forget_failure(&sender);
        if let Some(earlier) = self.neighborhood.renew(sender) {
            changes.push(Change::Down(earlier));
            changes.push(Change::Up(sender));
        }
    }
}

impl<P: Peer, X: Protocol<P>> Event<P, X> {
    /// Calls the handler of this event.
    #[inline]
    pub(crate) fn dispatch(self, protocol: &mut X, context: &mut Context<'_, P, X>) {
        match self {
            Self::Start => protocol.on_start(context),
            Self::Message { from, message } => protocol.on_message(context, from, message),
            Self::Timer(timer) => protocol.on_timer(context, timer),
            Self::Request(request) => protocol.on_request(context, request),
        }
    }
}

/// The input of a protocol whose view is managed elsewhere: an event, or a change of that view.
#[derive(Clone, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Input<X: Protocol<SocketPeer>> {
    /// An event of the protocol.
    Event(Event<SocketPeer, X>),
    /// A change of its view.
    Change(Change<SocketPeer>),
}

impl<X: Protocol<SocketPeer>> Input<X> {
    /// Handles this input like [`Node::handle`], but with a read-only view.
    pub fn handle(
        self,
        machine: &mut X,
        view: &Neighborhood<SocketPeer>,
        random: &mut dyn Randomness,
        effects: &mut Effects<SocketPeer, X>,
    ) {
        beside(Access::Shared(view), random, effects, |context| match self {
            Self::Event(event) => event.dispatch(machine, context),
            Self::Change(change) => machine.on_neighbor(context, change),
        });
    }
}

/// Runs a handler with a view that it cannot change.
#[inline]
fn beside<P: Peer, X: Protocol<P>>(
    mut view: Access<'_, P>,
    random: &mut dyn Randomness,
    effects: &mut Effects<P, X>,
    handler: impl FnOnce(&mut Context<'_, P, X>),
) {
    effects.clear();
    let neighborhood = view.reborrow();
    let changes = &mut Changes::new();
    let requests = &Cell::new(0);
    handler(&mut Context { neighborhood, changes, requests, random, out: effects });
}

/// What a host says of a protocol whose step has [overflowed](Effects::overflow) in [`run_hosted`].
#[derive(Debug, thiserror::Error)]
#[error(
    "has tried to change its neighbours, which needs the low-level driver, or to pass more than \
     {MAX_REQUESTS} requests between its layers in one step"
)]
pub struct Overstep;

/// Runs a handler of an application's protocol during model checking, and returns its effects.
/// The model checker simulates the hosting node as a protocol of its own. `host` is that protocol's
/// context, and supplies the random draws.
///
/// The view is read-only. `view_was_read` is set if the handler looks at its neighbours.
pub fn run_hosted<P: Peer, X: Protocol<P>>(
    host: &mut Context<'_, P, impl Protocol<P>>,
    view: &Neighborhood<P>,
    view_was_read: &Cell<bool>,
    handler: impl FnOnce(&mut Context<'_, P, X>),
) -> Effects<P, X> {
    let mut effects = Effects::new();
    beside(Access::Watched(view, view_was_read), host.random, &mut effects, handler);
    effects
}

/// Counts the view changes that undo an earlier change of the same step. Only the changes from
/// index `reactions` on are counted. `Up` and `Down` alternate for each peer, so any repeated
/// change of a peer undoes its previous change.
fn undone<P: Peer>(changes: &[Change<P>], reactions: usize) -> u32 {
    let undoes = |&at: &usize| changes[..at].iter().any(|it| it.peer() == changes[at].peer());
    (reactions..changes.len()).filter(undoes).count() as u32
}
