//! Queues the broadcast messages for one peer until the congestion window allows sending them.
//!
//! Control messages, such as acknowledgements, are sent first. Data follows, in datagram-sized
//! *segments*. The segments of different *origins* (the nodes that broadcast them) take turns.

use alloc::collections::{BTreeMap, VecDeque};

use super::Message;
use crate::SocketPeer;

#[derive(Default)]
pub(super) struct SendQueue {
    control: VecDeque<Message>,
    /// Broadcast segments by origin and number, so that a segment that is requested again is queued
    /// only once.
    segments: BTreeMap<(SocketPeer, u64), Message>,
    /// The origin that had the latest turn.
    served: Option<SocketPeer>,
}

impl SendQueue {
    pub(super) fn len(&self) -> usize {
        self.control.len() + self.segments.len()
    }

    pub(super) fn push(&mut self, message: Message) {
        match message {
            Message::Part { origin, number, .. } => {
                drop(self.segments.insert((origin, number), message))
            }
            _ => self.control.push_back(message),
        }
    }

    /// Removes the next message if `take` accepts it.
    pub(super) fn pop_if(&mut self, take: impl FnOnce(&Message) -> bool) -> bool {
        if let Some(message) = self.control.front() {
            return take(message) && self.control.pop_front().is_some();
        }
        let later = self.served.and_then(|origin| self.segments.range((origin, u64::MAX)..).next());
        let next = later.or_else(|| self.segments.first_key_value());
        let Some((&key, _)) = next.filter(|(_, message)| take(message)) else { return false };
        self.served = Some(key.0);
        self.segments.remove(&key).is_some()
    }

    /// Drops the queued segments of `origin` before `next`, which the peer no longer needs.
    pub(super) fn cancel(&mut self, origin: SocketPeer, next: u64) {
        self.segments.extract_if((origin, 0)..(origin, next), |_, _| true).for_each(drop);
    }
}
