//! Lets the short updates of many senders travel together.
//!
//! A sender hands each *update* to one member, the *collector*. The collector holds the update for at
//! most the sender's *linger*, and then sends all that it holds as one *batch* along a
//! [route](crate::protocols::fanout). That route includes the sender, so each update *returns*.
//!
//! ```text
//! function HandOver(update, collector)
//!   keep the update; send(COLLECT, update, linger) to the collector
//! on COLLECT(update, linger)
//!   hold the update; PassOn() after `linger`, or at once if this node is leaving
//! function PassOn()
//!   send(BATCH, all held updates) along this node's route; deliver them
//! on BATCH(updates, route)
//!   forward it along the route; deliver the updates; stop keeping those of this node
//! function Release()            ▷ On request, on leaving, or if the oldest kept update is overdue
//!   hold the kept updates; PassOn()
//! function Expedite()           ▷ Before a message that must not overtake the kept updates
//!   as Release(), but send the batch to each member directly
//! ```
//!
//! **The collector is only a shortcut.** Every node collects for whoever asks it, so senders need not agree
//! on a collector. A sender whose update does not return becomes its own collector.
//!
//! Updates are opaque, and must differ from each other. They may be delivered twice, and in any order. A
//! member behind a failed relay misses the batch, so the caller needs anti-entropy.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::mem;

use bytes::Bytes;
use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use rumormill_contract::{Context, Peer, Protocol, Ticks};
use serde::{Deserialize, Serialize};

use crate::protocols::fanout::Route;

/// The maximum length of an update, in bytes.
pub const MAX_UPDATE: usize = 16 << 10;

/// The maximum number of updates in a batch that is received.
const MAX_BATCH: usize = 1 << 14;

/// One node's part in collecting: as a sender, as a collector and as a relay.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Collecting<P: Peer> {
    settings: Settings,
    /// The recipients of this node's batches.
    route: Route<P>,
    /// This node's updates that have not returned, oldest first.
    kept: Vec<Handover<P>>,
    /// The updates of the next batch.
    held: Vec<Bytes>,
    /// The lingers of the held updates. [`Timer::Linger`] is armed for each.
    lingers: BTreeSet<Ticks>,
    is_leaving: bool,
}

/// The settings. They may differ between nodes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// How long a collector may hold this node's updates.
    pub linger: Ticks,
    /// The number of held or kept updates at which they are sent without further waiting.
    pub capacity: u16,
    /// To how many members a node forwards a batch.
    pub fanout: u8,
}

/// An update of this node, and its way to the members.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Handover<P: Peer> {
    /// The update.
    pub update: Bytes,
    /// The member that should pass the update on. It may be this node.
    pub collector: P,
    /// How long the update may take to return, once all earlier ones have returned.
    pub timeout: Ticks,
}

/// The messages.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<P: Peer> {
    /// Asks the receiver to pass an update on to all members.
    Collect {
        /// The update.
        update: Bytes,
        /// How long the receiver may hold the update.
        linger: Ticks,
    },
    /// Carries updates to the members.
    Batch {
        /// The updates.
        updates: Vec<Bytes>,
        /// The members to which the receiver must forward the batch.
        route: Route<P>,
    },
}

/// The timers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// The first held update with this linger must be passed on.
    Linger(Ticks),
    /// The oldest kept update should have returned.
    Return,
}

/// The requests.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Request<P: Peer> {
    /// Sets the recipients of this node's batches.
    Route(Route<P>),
    /// Sends an update through a collector.
    HandOver(Handover<P>),
    /// Sends the kept updates at once, followed by these new ones.
    Release(Vec<Bytes>),
    /// Sends the kept and the held updates at once. The node holds no update from now on.
    Leave,
    /// Sends the kept and the held updates at once, and without relays.
    Expedite,
}

/// The notices.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// The updates of a batch, which may include those of this node.
    Delivered(Vec<Bytes>),
    /// An update has not returned from this collector in time.
    Overdue(P),
}

type Cx<'a, P> = Context<'a, P, Collecting<P>>;

impl<P: Peer> Collecting<P> {
    /// Creates a node without a route.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self {
            settings,
            route: Route::default(),
            kept: Vec::new(),
            held: Vec::new(),
            lingers: BTreeSet::new(),
            is_leaving: false,
        }
    }

    fn hand_over(&mut self, context: &mut Cx<'_, P>, handover: Handover<P>) {
        let update = handover.update.clone();
        let linger = self.settings.linger;
        if handover.collector == context.me() {
            return self.hold(context, update, linger);
        }
        context.send(Message::Collect { update, linger }, &[handover.collector]);
        self.kept.push(handover);
        if self.kept.len() >= self.settings.capacity.into() {
            self.release(context, Vec::new());
        } else if self.kept.len() == 1 {
            self.await_oldest(context);
        }
    }

    fn await_oldest(&self, context: &mut Cx<'_, P>) {
        match self.kept.first() {
            Some(oldest) => context.set_timer(oldest.timeout, Timer::Return),
            None => context.cancel_timer(Timer::Return),
        }
    }

    fn hold(&mut self, context: &mut Cx<'_, P>, update: Bytes, linger: Ticks) {
        self.held.push(update);
        if self.is_leaving || self.held.len() >= self.settings.capacity.into() {
            self.pass_on(context);
        } else if self.lingers.insert(linger) {
            context.set_timer(linger, Timer::Linger(linger));
        }
    }

    fn release(&mut self, context: &mut Cx<'_, P>, new: Vec<Bytes>) {
        self.hold_kept();
        self.held.extend(new);
        self.pass_on(context);
    }

    fn expedite(&mut self, context: &mut Cx<'_, P>) {
        self.hold_kept();
        let Some(updates) = self.take_batch(context) else { return };
        for member in self.route.iter() {
            if context.neighborhood().contains(member) {
                let batch = Message::Batch { updates: updates.clone(), route: Route::default() };
                context.send(batch, &[*member]);
            }
        }
        self.on_batch(context, updates, Route::default());
    }

    fn hold_kept(&mut self) {
        self.held.extend(self.kept.iter().map(|it| it.update.clone()));
    }

    fn pass_on(&mut self, context: &mut Cx<'_, P>) {
        if let Some(updates) = self.take_batch(context) {
            self.on_batch(context, updates, self.route.clone());
        }
    }

    /// Takes the held updates, if there are any.
    fn take_batch(&mut self, context: &mut Cx<'_, P>) -> Option<Vec<Bytes>> {
        for linger in mem::take(&mut self.lingers) {
            context.cancel_timer(Timer::Linger(linger));
        }
        Some(mem::take(&mut self.held)).filter(|updates| !updates.is_empty())
    }

    fn on_batch(&mut self, context: &mut Cx<'_, P>, updates: Vec<Bytes>, mut route: Route<P>) {
        route.retain(|member| context.neighborhood().contains(member));
        for (child, route) in route.split(self.settings.fanout.into()) {
            context.send(Message::Batch { updates: updates.clone(), route }, &[child]);
        }
        let has_oldest = self.kept.first().is_some_and(|oldest| updates.contains(&oldest.update));
        self.kept.retain(|it| !updates.contains(&it.update));
        if has_oldest {
            self.await_oldest(context);
        }
        context.notify(Notice::Delivered(updates));
    }

    fn on_overdue(&mut self, context: &mut Cx<'_, P>) {
        if let Some(oldest) = self.kept.first() {
            context.notify(Notice::Overdue(oldest.collector));
        }
        self.release(context, Vec::new());
    }
}

impl<P: Peer> Protocol<P> for Collecting<P> {
    type Message = Message<P>;
    type Timer = Timer;
    type Request = Request<P>;
    type Notice = Notice<P>;

    fn on_message(&mut self, context: &mut Cx<'_, P>, _: P, message: Message<P>) {
        match message {
            Message::Collect { update, linger } => self.hold(context, update, linger),
            Message::Batch { updates, route } => self.on_batch(context, updates, route),
        }
    }

    fn on_timer(&mut self, context: &mut Cx<'_, P>, timer: Timer) {
        match timer {
            Timer::Linger(_) => self.pass_on(context),
            Timer::Return => self.on_overdue(context),
        }
    }

    fn on_request(&mut self, context: &mut Cx<'_, P>, request: Request<P>) {
        match request {
            Request::Route(route) => self.route = route,
            Request::HandOver(handover) => self.hand_over(context, handover),
            Request::Release(new) => self.release(context, new),
            Request::Expedite => self.expedite(context),
            Request::Leave => {
                self.is_leaving = true;
                self.release(context, Vec::new());
            }
        }
    }
}

impl<P: Peer> Wire for Message<P> {
    fn encode(&self, frame: &mut Writer<'_>) {
        match self {
            Self::Collect { update, linger } => {
                frame.byte(0);
                frame.payload(update);
                frame.value(linger);
            }
            Self::Batch { updates, route } => {
                frame.byte(1);
                frame.list(updates, Writer::payload);
                route.encode(frame, Writer::value);
            }
        }
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        match frame.byte()? {
            0 => Ok(Self::Collect { update: frame.payload(MAX_UPDATE)?, linger: frame.value()? }),
            1 => Ok(Self::Batch {
                updates: frame.list(MAX_BATCH, |frame| frame.payload(MAX_UPDATE))?,
                route: Route::decode(frame, Reader::value)?,
            }),
            tag => Err(Malformed::UnknownKind { tag }),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rumormill_contract::wire::encode_message;

    use super::*;

    proptest! {
        #[test]
        fn any_message_is_refused_or_reads_back(bytes in prop::collection::vec(0..3_u8, 0..16)) {
            let bytes = Bytes::from(bytes);
            let reader = &mut Reader::new(&bytes);
            if let Ok(message) = Message::<u32>::decode(reader) {
                let mut again = Vec::new();
                encode_message(&message, &mut again);
                prop_assert_eq!(again, &bytes[..bytes.len() - reader.remaining()]);
            }
        }
    }
}
