//! The trait that a protocol implements, and the context in which its handlers run.
//!
//! A *step* is the handling of one event. The *view* is the node's set of neighbours. A *notice* is
//! a protocol's report to the application or, in a stack of protocols, to the layer above. A *draw*
//! is one random choice.

use alloc::vec::Vec;
use core::cell::Cell;
use core::fmt::Debug;
use core::hash::Hash;
use core::ops::Deref;

use arrayvec::ArrayVec;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{Bias, MAX_FANOUT, Neighborhood, NotAdded, Peer, Randomness};

/// A gossip protocol: a state, and a handler for each kind of event.
///
/// A handler acts through the [`Context`]. It must be deterministic: what it does may depend only
/// on the state, the event and the random draws. It must also be symmetric: it must not depend on
/// the order of peers, nor prefer one peer by its value.
///
/// Two states that compare as equal must behave identically. The model checker reports a handler
/// that gives different results for the same state, event and draws. Replaying a trace detects other
/// hidden state.
///
/// An author needs only the five handlers: [`on_start`](Self::on_start),
/// [`on_message`](Self::on_message), [`on_timer`](Self::on_timer), [`on_request`](Self::on_request)
/// and [`on_neighbor`](Self::on_neighbor). Only `on_message` is required; the other handlers do
/// nothing by default.
///
/// The other four methods are optional hooks for drivers, and most protocols keep their defaults:
///
/// | the driver's concern | hooks |
/// |---|---|
/// | flow control | [`has_room`](Self::has_room), [`is_reliable`](Self::is_reliable) |
/// | shutdown | [`is_flushed`](Self::is_flushed) |
/// | diagnostics | [`exceeded_limit`](Self::exceeded_limit) |
pub trait Protocol<P: Peer>:
    Clone + Eq + Hash + Debug + Serialize + DeserializeOwned + Send + Sync + 'static
{
    /// The messages that nodes send to each other.
    type Message: Clone + Ord + Hash + Debug + Serialize + DeserializeOwned + Send + Sync + 'static;
    /// The timers. Each is a key that has at most one deadline.
    type Timer: Copy + Ord + Hash + Debug + Serialize + DeserializeOwned + Send + Sync + 'static;
    /// The requests of the layer above, or of the application.
    type Request: Clone + Eq + Hash + Debug + Serialize + DeserializeOwned + Send + Sync + 'static;
    /// What the protocol reports to the layer above, or to the application.
    type Notice: Clone + Eq + Hash + Debug + Serialize + DeserializeOwned + Send + Sync + 'static;

    /// Whether the protocol is [`Durable`](crate::Durable). A node then refuses to run it without
    /// storage.
    const IS_DURABLE: bool = false;

    /// Called when the node starts. The initial neighbours are already in the view, and
    /// [`on_neighbor`](Self::on_neighbor) is not called for them.
    ///
    /// A timer that is set here fires early, after a uniformly random fraction of its delay. This
    /// jitter keeps nodes that start together from staying synchronised. The driver adds it,
    /// because a model checker would have to explore every outcome of a draw made by the protocol.
    ///
    /// Such a timer is therefore unsuitable as a timeout. If you need to wait for a reply, send the
    /// message when the first timer fires. Timers that are set from then on get their full delay.
    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        let _ = context;
    }

    /// A message arrived. It may be late, a duplicate, out of order or forged.
    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Self::Message);

    /// A timer fired, and is no longer armed.
    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, timer: Self::Timer) {
        let _ = (context, timer);
    }

    /// Whether the protocol has capacity for this request now. If not, the driver queues this
    /// request and all later ones, and asks again after the next event.
    ///
    /// This is backpressure on the application, not a guarantee. Even when the protocol has no
    /// capacity, a request may arrive from another layer or at shutdown. The protocol then refuses
    /// the request with a notice.
    #[doc(alias = "has_capacity")]
    fn has_room(&self, request: &Self::Request) -> bool {
        let _ = request;
        true
    }

    /// The layer above, or the application, makes a request.
    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Self::Request) {
        let _ = (context, request);
    }

    /// The view changed in this step. Every layer is notified, including the one that changed it.
    fn on_neighbor(&mut self, context: &mut Context<'_, P, Self>, change: Change<P>) {
        let _ = (context, change);
    }

    /// Whether the application's messages would survive if the node stopped now. A shutdown waits
    /// for this, for a limited time.
    fn is_flushed(&self, _view: &Neighborhood<P>) -> bool {
        true
    }

    /// Whether this message is retransmitted until it is acknowledged. An overloaded driver may
    /// drop such a message before handling it.
    fn is_reliable(_message: &Self::Message) -> bool {
        false
    }

    /// The name of the setting whose limit this message exceeds, if any. The driver reports it.
    fn exceeded_limit(&self, _message: &Self::Message) -> Option<&'static str> {
        None
    }
}

/// A duration in the protocol's own unit. The driver defines how long a tick lasts.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct Ticks(pub u32);

/// The uninhabited type, for a protocol without messages, timers, requests or notices.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Never {}

/// A change of the neighbourhood.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Change<P> {
    /// The peer has become a neighbour.
    Up(P),
    /// The peer is no longer a neighbour.
    Down(P),
}

impl<P: Copy> Change<P> {
    /// The peer that came or went.
    #[must_use]
    pub fn peer(&self) -> P {
        match self {
            Self::Up(peer) | Self::Down(peer) => *peer,
        }
    }
}

/// The maximum number of view changes in one step. A further addition or removal is refused and
/// counted ([`Effects::overflow`](crate::Effects::overflow)).
///
/// The value allows a long CYCLON shuffle to remove 16 peers and add 16 others.
pub const MAX_CHANGES: usize = 32;

/// The destinations of a message.
pub type Peers<P> = ArrayVec<P, MAX_FANOUT>;

/// The changes of the current step, of which all layers are notified.
pub(crate) type Changes<P> = ArrayVec<Change<P>, MAX_CHANGES>;

/// Receives a protocol's effects. For the outermost protocol, this is the node's buffer. For a
/// layer of a stack, it is an adapter that converts the effects to the stack's types and passes
/// them on.
pub trait Outbox<P: Peer, X: Protocol<P>> {
    /// The list to which the destinations of the next message are appended.
    fn destinations(&mut self) -> &mut Vec<P>;
    /// Sends one message to each of the destinations that were appended since the last call; there
    /// is at least one.
    fn send(&mut self, message: X::Message);
    /// Arms `timer` to fire once, `after` ticks from now. This replaces an earlier deadline.
    fn arm(&mut self, timer: X::Timer, after: Ticks);
    /// Disarms `timer`.
    fn disarm(&mut self, timer: X::Timer);
    /// Reports something to the layer above.
    fn notify(&mut self, notice: X::Notice);
    /// Counts an operation that was refused because the step hit a limit.
    fn overflowed(&mut self);
}

/// A handler's access to randomness, the view, messaging and timers during one step.
///
/// These are Interfaces 1 to 3 in Eugster et al., 2007. If that paper defines a method, its
/// documentation here begins with the paper's name for it.
pub struct Context<'a, P: Peer, X: Protocol<P>> {
    pub(crate) neighborhood: Access<'a, P>,
    pub(crate) changes: &'a mut Changes<P>,
    /// How many requests layers have made in this step, at all depths of nested stacks.
    pub(crate) requests: &'a Cell<usize>,
    pub(crate) random: &'a mut dyn Randomness,
    pub(crate) out: &'a mut dyn Outbox<P, X>,
}

/// A step's access to the view: exclusive for the protocol that owns it, and read-only for all
/// others.
pub(crate) enum Access<'a, P: Peer> {
    Exclusive(&'a mut Neighborhood<P>),
    Shared(&'a Neighborhood<P>),
    /// Like `Shared`, but reading the neighbours sets the flag. This tells the model checker
    /// whether the step depended on the view.
    Watched(&'a Neighborhood<P>, &'a Cell<bool>),
}

impl<P: Peer> Access<'_, P> {
    pub(crate) fn reborrow(&mut self) -> Access<'_, P> {
        match self {
            Self::Exclusive(view) => Access::Exclusive(view),
            Self::Shared(view) => Access::Shared(view),
            Self::Watched(view, was_read) => Access::Watched(view, was_read),
        }
    }
}

impl<P: Peer> Deref for Access<'_, P> {
    type Target = Neighborhood<P>;

    fn deref(&self) -> &Neighborhood<P> {
        match self {
            Self::Exclusive(view) => view,
            Self::Shared(view) => view,
            Self::Watched(view, was_read) => {
                was_read.set(true);
                view
            }
        }
    }
}

impl<P: Peer, X: Protocol<P>> Context<'_, P, X> {
    /// The identity of this node.
    #[must_use]
    pub fn me(&self) -> P {
        match &self.neighborhood {
            Access::Exclusive(view) => view.me(),
            Access::Shared(view) | Access::Watched(view, _) => view.me(),
        }
    }

    /// `random(range)`: one of `0..outcomes`, each with the same probability. It is 0, without a
    /// draw, if `outcomes` is less than 2.
    pub fn random(&mut self, outcomes: u32) -> u32 {
        if outcomes < 2 { 0 } else { self.random.below(outcomes) }
    }

    /// True with the probability `bias`.
    pub fn flip(&mut self, bias: Bias) -> bool {
        bias.happens(self.random)
    }

    /// `getNeighbors(nb)`: a uniform random subset of `nb` different neighbours, or all of them if
    /// there are fewer. It has at most [`MAX_FANOUT`] elements.
    pub fn neighbors(&mut self, nb: usize) -> Peers<P> {
        let mut chosen = Peers::new();
        choose(self.neighborhood.peers(), nb, self.random, &mut chosen);
        chosen
    }

    /// Like [`neighbors`](Self::neighbors), but never chooses `except`. If peers have a
    /// [`place_hint`](Peer::place_hint), the running time does not depend on the size of the view.
    pub fn neighbors_except(&mut self, nb: usize, except: P) -> Peers<P> {
        let Some(gap) = self.neighborhood.position(&except) else { return self.neighbors(nb) };
        let peers = self.neighborhood.peers();
        let other = |at| peers[at + usize::from(at >= gap)];
        let mut chosen = Peers::new();
        choose_by(peers.len() - 1, other, nb, self.random, &mut chosen);
        chosen
    }

    /// A uniform random subset of `count` elements of `list`, in the order of the list, or the
    /// whole list if it is shorter. It has at most [`MAX_FANOUT`] elements.
    pub fn choose<T: Copy>(&mut self, list: &[T], count: usize) -> ArrayVec<T, MAX_FANOUT> {
        let mut chosen = ArrayVec::new();
        choose(list, count, self.random, &mut chosen);
        chosen
    }

    /// `getNeighbors()`: the whole view.
    #[must_use]
    pub fn neighborhood(&self) -> &Neighborhood<P> {
        &self.neighborhood
    }

    /// `addNeighbor(peer)`. All layers are notified within this step.
    ///
    /// # Errors
    /// If the view refuses the peer ([`Neighborhood::add`]), or has changed [`MAX_CHANGES`] times
    /// in this step.
    pub fn add_neighbor(&mut self, peer: P) -> Result<(), NotAdded> {
        let (view, changes) = self.changeable().ok_or(NotAdded::TooManyChanges)?;
        view.add(peer)?;
        changes.push(Change::Up(peer));
        Ok(())
    }

    /// `removeNeighbor(peer)`. All layers are notified within this step. Returns `false` if the
    /// peer is not a neighbour, or if the view has already changed [`MAX_CHANGES`] times in this
    /// step.
    pub fn remove_neighbor(&mut self, peer: P) -> bool {
        self.begin_removal(peer).is_some_and(|(view, _)| view.remove(&peer))
    }

    /// Like [`remove_neighbor`](Self::remove_neighbor), for a peer that has failed. It cannot be
    /// added again before a message from it arrives ([`Neighborhood::remove_failed`]).
    pub fn remove_failed(&mut self, peer: P) -> bool {
        self.begin_removal(peer).is_some_and(|(view, step)| view.remove_failed_in_step(&peer, step))
    }

    /// Records the change, if the peer is a neighbour and can be removed.
    fn begin_removal(&mut self, peer: P) -> Option<(&mut Neighborhood<P>, &mut Changes<P>)> {
        let (view, changes) = self.neighborhood.contains(&peer).then(|| self.changeable())??;
        changes.push(Change::Down(peer));
        Some((view, changes))
    }

    /// The view and its changes so far, if this step can change it once more.
    fn changeable(&mut self) -> Option<(&mut Neighborhood<P>, &mut Changes<P>)> {
        match &mut self.neighborhood {
            Access::Exclusive(view) if self.changes.len() < MAX_CHANGES => {
                Some((view, self.changes))
            }
            _ => {
                self.out.overflowed();
                None
            }
        }
    }

    /// `send(msg) to dest`: sends one message to each peer in `to`. `to` must not contain
    /// duplicates. An empty `to` is a no-op.
    ///
    /// Nothing is guaranteed: messages may be lost, and the node may crash between two
    /// destinations.
    pub fn send(&mut self, message: X::Message, to: &[P]) {
        if !to.is_empty() {
            self.out.destinations().extend_from_slice(to);
            self.out.send(message);
        }
    }

    /// `send(msg) to GetNeighbors(nb)`, without copying the list of neighbours. It reaches at most
    /// [`MAX_FANOUT`] (32) of them, whatever `nb` is; [`send_to_all`](Self::send_to_all) has no limit.
    pub fn send_to_neighbors(&mut self, message: X::Message, nb: usize) {
        if nb > 0 && !self.neighborhood.peers().is_empty() {
            choose(self.neighborhood.peers(), nb, self.random, self.out.destinations());
            self.out.send(message);
        }
    }

    /// Sends one message to every neighbour, without a draw.
    #[doc(alias = "broadcast")]
    pub fn send_to_all(&mut self, message: X::Message) {
        if !self.neighborhood.peers().is_empty() {
            self.out.destinations().extend_from_slice(self.neighborhood.peers());
            self.out.send(message);
        }
    }

    /// `addTimer(delay, handler)`: `timer` fires once after `delay`. Setting it again replaces its
    /// deadline.
    pub fn set_timer(&mut self, delay: Ticks, timer: X::Timer) {
        self.out.arm(timer, delay);
    }

    /// Like [`set_timer`](Self::set_timer), with a uniformly random delay from `min` to `max`, both
    /// included. The delay is `min` if `max` is not greater.
    ///
    /// Prefer this to a delay from [`random`](Self::random), for each of whose outcomes the model
    /// checker takes a branch. In [`on_start`](Protocol::on_start), the jitter shortens the drawn delay.
    #[doc(alias("jitter", "backoff"))]
    pub fn set_timer_between(&mut self, min: Ticks, max: Ticks, timer: X::Timer) {
        let delay = if min < max { self.random.duration(min, max) } else { min };
        self.set_timer(delay, timer);
    }

    /// `timer` no longer fires, unless it is set again.
    pub fn cancel_timer(&mut self, timer: X::Timer) {
        self.out.disarm(timer);
    }

    /// Reports something to the layer above, or to the application.
    pub fn notify(&mut self, notice: X::Notice) {
        self.out.notify(notice);
    }
}

/// Appends a uniform random subset of `count` elements to `chosen`, or the whole list if it is
/// shorter; at most [`MAX_FANOUT`] elements.
fn choose<T: Copy>(
    list: &[T],
    count: usize,
    random: &mut dyn Randomness,
    chosen: &mut impl Extend<T>,
) {
    choose_by(list.len(), |at| list[at], count, random, chosen);
}

/// Like [`choose`], for a list that is given by its `length` and a function from position to
/// element.
fn choose_by<T>(
    length: usize,
    element: impl Fn(usize) -> T,
    count: usize,
    random: &mut dyn Randomness,
    chosen: &mut impl Extend<T>,
) {
    let size = count.min(MAX_FANOUT);
    if size >= length {
        chosen.extend((0..length).map(element));
    } else if size > 0 {
        let positions = random.subset(size, length as u32);
        chosen.extend(positions.iter().map(|&position| element(position as usize)));
    }
}
