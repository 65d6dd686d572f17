//! The input and the output of a state machine: events and effects.
//!
//! A *step* is the handling of one event. A *notice* is an output for the application.

use alloc::borrow::Cow;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::iter;
use core::ops::Range;

use serde::{Deserialize, Serialize};

use crate::{Outbox, Peer, Protocol, Ticks};

/// An input of a protocol's state machine. An application reads `cluster::Event` instead.
///
/// Nothing else changes the state of a [`Node`](crate::Node).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Event<P: Peer, X: Protocol<P>> {
    /// The node starts. This is the first event, and comes once.
    Start,
    /// A message arrived.
    Message {
        /// The sender.
        from: P,
        /// The message.
        message: X::Message,
    },
    /// The timer fired, and is no longer armed.
    Timer(X::Timer),
    /// The application makes a request.
    Request(X::Request),
}

/// An output of the state machine, which the driver must carry out.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Effect<'a, P: Peer, X: Protocol<P>> {
    /// Send one message to each of several peers. The driver can encode it once.
    Send {
        /// The destinations: at least one, without duplicates.
        to: Cow<'a, [P]>,
        /// The message.
        message: X::Message,
    },
    /// Arm the timer to fire once. This replaces an earlier deadline.
    Arm {
        /// Which timer.
        timer: X::Timer,
        /// How many ticks from now.
        after: Ticks,
    },
    /// Disarm the timer.
    Disarm {
        /// Which timer.
        timer: X::Timer,
    },
    /// Report something to the application.
    Notify(X::Notice),
}

/// The effects of one step. The buffer is reused, so that a step in the steady state does not
/// allocate.
///
/// Messages and notices are large, so they are kept in separate queues. Storing them as `Effect`
/// values would cost an extra copy.
#[derive(Clone, Debug)]
pub struct Effects<P: Peer, X: Protocol<P>> {
    order: VecDeque<Queued<X::Timer>>,
    messages: VecDeque<X::Message>,
    notices: VecDeque<X::Notice>,
    destinations: Vec<P>,
    /// The number of `destinations` that belong to queued messages. Later entries belong to the
    /// next call of `send`.
    addressed: u32,
    overflow: u32,
    pub(crate) undone_changes: u32,
}

/// The kind of the next effect. Messages and notices are in their own queues.
#[derive(Clone, Debug)]
enum Queued<T> {
    /// The next message, to these destinations.
    Send(Range<u32>),
    Arm(T, Ticks),
    Disarm(T),
    /// The next notice.
    Notify,
}

impl<P: Peer, X: Protocol<P>> Effects<P, X> {
    /// An empty buffer.
    #[must_use]
    pub fn new() -> Self {
        Self {
            order: VecDeque::new(),
            messages: VecDeque::new(),
            notices: VecDeque::new(),
            destinations: Vec::new(),
            addressed: 0,
            overflow: 0,
            undone_changes: 0,
        }
    }

    /// Removes and returns the effects, in order.
    pub fn drain(&mut self) -> impl Iterator<Item = Effect<'_, P, X>> {
        let Self { order, messages, notices, destinations, .. } = self;
        let destinations = &destinations[..];
        iter::from_fn(move || {
            read(order.pop_front()?, destinations, || messages.pop_front(), || notices.pop_front())
        })
    }

    /// Returns copies of the effects, in order.
    pub fn iter(&self) -> impl Iterator<Item = Effect<'_, P, X>> {
        let mut messages = self.messages.iter().cloned();
        let mut notices = self.notices.iter().cloned();
        self.order.iter().cloned().map_while(move |next| {
            read(next, &self.destinations, || messages.next(), || notices.next())
        })
    }

    /// Whether the step had no effect.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.order.is_empty()
    }

    /// How often the step hit one of its limits ([`MAX_REQUESTS`](crate::MAX_REQUESTS),
    /// [`MAX_CHANGES`](crate::MAX_CHANGES)), and refused an operation.
    #[must_use]
    pub fn overflow(&self) -> u32 {
        self.overflow
    }

    /// How many changes of the neighbourhood were undone within this step. For example, one
    /// protocol layer adds a peer, and another removes it in
    /// [`on_neighbor`](crate::Protocol::on_neighbor). A value above 0 means that two layers
    /// disagree about which peers should be neighbours; see [`stack!`](crate::stack!).
    #[must_use]
    pub fn undone_changes(&self) -> u32 {
        self.undone_changes
    }

    pub(crate) fn clear(&mut self) {
        self.order.clear();
        self.messages.clear();
        self.notices.clear();
        self.destinations.clear();
        self.addressed = 0;
        self.overflow = 0;
        self.undone_changes = 0;
    }
}

/// Assembles an effect from its queues.
fn read<'a, P: Peer, X: Protocol<P>>(
    next: Queued<X::Timer>,
    destinations: &'a [P],
    message: impl FnOnce() -> Option<X::Message>,
    notice: impl FnOnce() -> Option<X::Notice>,
) -> Option<Effect<'a, P, X>> {
    Some(match next {
        Queued::Send(to) => {
            let to = Cow::Borrowed(&destinations[to.start as usize..to.end as usize]);
            Effect::Send { to, message: message()? }
        }
        Queued::Arm(timer, after) => Effect::Arm { timer, after },
        Queued::Disarm(timer) => Effect::Disarm { timer },
        Queued::Notify => Effect::Notify(notice()?),
    })
}

impl<P: Peer, X: Protocol<P>> Default for Effects<P, X> {
    fn default() -> Self {
        Self::new()
    }
}

impl<P: Peer, X: Protocol<P>> Outbox<P, X> for Effects<P, X> {
    fn destinations(&mut self) -> &mut Vec<P> {
        &mut self.destinations
    }

    fn send(&mut self, message: X::Message) {
        self.messages.push_back(message);
        let listed = self.destinations.len() as u32;
        self.order.push_back(Queued::Send(self.addressed..listed));
        self.addressed = listed;
    }

    fn arm(&mut self, timer: X::Timer, after: Ticks) {
        self.order.push_back(Queued::Arm(timer, after));
    }

    fn disarm(&mut self, timer: X::Timer) {
        self.order.push_back(Queued::Disarm(timer));
    }

    fn notify(&mut self, notice: X::Notice) {
        self.notices.push_back(notice);
        self.order.push_back(Queued::Notify);
    }

    fn overflowed(&mut self) {
        self.overflow += 1;
    }
}
