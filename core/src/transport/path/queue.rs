//! Queues the broadcast messages for one peer until the congestion window allows sending them.
//!
//! Control messages, such as acknowledgements, are sent first. Data follows, in datagram-sized
//! *segments*. The segments of different *origins* (the nodes that broadcast them) take turns.

use alloc::collections::VecDeque;
use alloc::collections::btree_map::{BTreeMap, Entry};
use core::mem;
use core::ops::Bound::{Excluded, Unbounded};

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::streams::BASIC_CREDIT;

use super::Message;

/// The segments of one origin, ordered by their numbers. A segment that is requested again is
/// queued only once.
type Segments = VecDeque<(u64, Message)>;

#[derive(Default)]
pub(super) struct SendQueue {
    control: VecDeque<Message>,
    /// The origins that have queued segments.
    origins: BTreeMap<SocketPeer, Segments>,
    /// The number of segments of all origins.
    segments: usize,
    /// An empty queue that is kept for the next origin, so that a burst does not allocate.
    spare: Segments,
    /// The origin that had the latest turn.
    served: Option<SocketPeer>,
}

impl SendQueue {
    pub(super) fn len(&self) -> usize {
        self.control.len() + self.segments
    }

    pub(super) fn push(&mut self, message: Message) {
        let Message::Part { origin, number, .. } = message else {
            return self.control.push_back(message);
        };
        let queue = self.origins.entry(origin).or_insert_with(|| mem::take(&mut self.spare));
        let before = queue.len();
        if queue.back().is_none_or(|(last, _)| *last < number) {
            queue.push_back((number, message));
        } else {
            match queue.binary_search_by_key(&number, |(number, _)| *number) {
                Ok(index) => queue[index] = (number, message),
                Err(index) => queue.insert(index, (number, message)),
            }
        }
        self.segments += queue.len() - before;
    }

    /// Removes the next message if `take` accepts it.
    pub(super) fn pop_if(&mut self, take: impl FnOnce(&Message) -> bool) -> bool {
        if let Some(message) = self.control.front() {
            return take(message) && self.control.pop_front().is_some();
        }
        let Some(origin) = self.next_origin() else { return false };
        let is_taken = self.remove(origin, |queue| usize::from(take(&queue[0].1))) > 0;
        if is_taken {
            self.served = Some(origin);
        }
        is_taken
    }

    /// Drops the queued segments of `origin` before `next`, which the peer no longer needs.
    pub(super) fn cancel(&mut self, origin: SocketPeer, next: u64) {
        self.remove(origin, |queue| queue.partition_point(|(number, _)| *number < next));
    }

    fn next_origin(&self) -> Option<SocketPeer> {
        let served = self.served.filter(|_| self.origins.len() > 1);
        let later = served.and_then(|it| self.origins.range((Excluded(it), Unbounded)).next());
        later.or_else(|| self.origins.first_key_value()).map(|(origin, _)| *origin)
    }

    /// Removes as many of an origin's first segments as `count` says, and returns their number.
    fn remove(&mut self, origin: SocketPeer, count: impl FnOnce(&Segments) -> usize) -> usize {
        let Entry::Occupied(mut queue) = self.origins.entry(origin) else { return 0 };
        let count = count(queue.get());
        (0..count).for_each(|_| drop(queue.get_mut().pop_front()));
        self.segments -= count;
        if queue.get().is_empty() {
            self.spare = queue.remove();
            self.spare.shrink_to(BASIC_CREDIT.into());
        }
        count
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use bytes::Bytes;
    use rumormill_protocols::protocols::streams::{Content, Part};

    use super::*;
    use crate::transport::testing::peer;

    fn segment((origin, number): (u16, u64)) -> Message {
        let part = Part { sequence: 0, key: None, content: Content::Messages(Bytes::new()) };
        Message::Part { origin: peer(origin), number, silence: 0, part }
    }

    #[test]
    fn origins_take_turns_and_each_segment_leaves_once_and_in_order() {
        let mut queue = SendQueue::default();
        let pushed = [(2, 5), (1, 1), (1, 4), (1, 2), (1, 4), (2, 3), (1, 0), (3, 9), (2, 6)];
        pushed.into_iter().map(segment).for_each(|it| queue.push(it));
        queue.cancel(peer(1), 1);
        queue.cancel(peer(3), 10);
        assert!(!queue.pop_if(|_| false));
        assert_eq!(queue.len(), 6);
        let mut sent = Vec::new();
        while queue.pop_if(|it| {
            sent.push(it.clone());
            true
        }) {}
        assert_eq!(sent, [(1, 1), (2, 3), (1, 2), (2, 5), (1, 4), (2, 6)].map(segment));
        assert_eq!(queue.len(), 0);
    }
}
