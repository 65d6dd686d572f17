//! The transmit queue. It groups datagrams by destination, so that one system call can send several.

use alloc::vec::Vec;
use core::net::SocketAddr;
use core::ops::Range;

use hashbrown::HashMap;
use rumormill_contract::SocketPeer;

use super::session::{Envelope, OVERHEAD};
use super::{MAX_DATAGRAM, Outgoing};

/// The high-water mark in bytes: above it, the queue should be drained before the next event.
const HIGH_WATER: usize = 256 << 10;

/// The capacity in bytes, beyond which datagrams are dropped. It is far more than one protocol step
/// sends.
const CAPACITY: usize = 64 << 20;

/// The group number of handshake datagrams. The queue sorts datagrams by group, so handshakes leave
/// first. They are never batched.
const HANDSHAKES: usize = 0;

/// The number of full-size datagrams that one system call can send with segmentation offload. Older
/// Linux kernels accept at most 64.
pub fn full_batch(max_datagram: usize) -> usize {
    (MAX_DATAGRAM / (max_datagram + OVERHEAD)).clamp(1, 64)
}

/// One or more datagrams to the same destination.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Transmit<'a> {
    /// Where to send the datagrams.
    pub destination: SocketAddr,
    /// The datagrams, one after the other.
    pub contents: &'a [u8],
    /// The length of each datagram, if there are several. The last one may be shorter.
    pub segment_size: Option<usize>,
    /// Whether the first datagram is data under congestion control. A driver with its own queue
    /// should keep such datagrams in order, and let probes, acknowledgements and handshakes
    /// overtake them.
    pub is_paced: bool,
    /// Whether the datagrams must be dropped instead of fragmented, by the host and by routers. This
    /// is set only with `Config::mtu_discovery`, for
    /// datagrams above `max_datagram`. If the system refuses them as too long, report no failure.
    pub dont_fragment: bool,
    /// Whether the datagram should leave from a new source port. It goes to a seed that may be a load
    /// balancer, which would send all datagrams from one port to the same node. The new port need
    /// not receive anything. A driver that ignores this field may always reach the same node there.
    pub prefers_new_port: bool,
}

impl<'a> Transmit<'a> {
    /// The datagrams, one by one.
    pub fn datagrams(&self) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        self.contents.chunks(self.segment_size.unwrap_or(usize::MAX))
    }
}

/// Why a [`Transmit`] was not sent completely.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SendFailure {
    cause: Cause,
    sent: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Cause {
    BufferFull,
    Unreachable,
    Other,
}

impl SendFailure {
    /// The socket's buffer was full.
    pub const BUFFER_FULL: Self = Self { cause: Cause::BufferFull, sent: 0 };
    /// There is no route to the destination, or nothing receives there.
    pub const UNREACHABLE: Self = Self { cause: Cause::Unreachable, sent: 0 };
    /// Any other error.
    pub const OTHER: Self = Self { cause: Cause::Other, sent: 0 };

    /// Records that the first `sent` datagrams of the transmit went out before this failure.
    #[must_use]
    pub fn after(self, sent: usize) -> Self {
        Self { sent, ..self }
    }
}

/// Datagrams taken out of a node, so that they can be sent without holding the node's lock. Sends
/// and failures are counted here. The counts are added to the node's counters when the next
/// datagrams are taken out.
#[derive(Default)]
pub struct Transmits {
    queue: TransmitQueue,
    count: Outgoing,
}

impl Transmits {
    /// The next datagrams to one destination.
    pub fn pop(&mut self, max_datagrams: usize) -> Option<Transmit<'_>> {
        self.queue.pop(max_datagrams, &mut self.count)
    }

    /// Reports that the datagrams of the last `pop` were not sent.
    pub fn fail(&mut self, failure: SendFailure) {
        self.queue.fail(failure, &mut self.count);
    }

    /// The destination and the length of each datagram that is left.
    pub fn lengths(&self) -> impl Iterator<Item = (SocketAddr, usize)> {
        self.queue.datagrams[self.queue.round.start..]
            .iter()
            .map(|it| (it.to.address(), it.bytes.len()))
    }

    /// Adds this buffer's send counters to `total`. Then moves all datagrams from `queue` into this
    /// buffer, and returns whether there were any.
    pub fn refill(&mut self, queue: &mut TransmitQueue, total: &mut Outgoing) -> bool {
        let Outgoing { sent, bytes, greetings, failures, .. } = core::mem::take(&mut self.count);
        total.sent += sent;
        total.bytes += bytes;
        total.greetings += greetings;
        total.failures.no_room += failures.no_room;
        total.failures.unreachable += failures.unreachable;
        total.failures.other += failures.other;
        core::mem::swap(&mut self.queue, queue);
        !self.queue.is_empty()
    }
}

/// Sends datagrams in rounds. A round takes all datagrams queued so far, and sorts them into
/// groups: first the handshakes, then one group per destination.
#[derive(Default)]
pub struct TransmitQueue {
    /// The contents of all datagrams.
    bytes: Vec<u8>,
    datagrams: Vec<Datagram>,
    /// Numbers the destinations of the next round, in the order of their first datagram.
    groups: HashMap<SocketPeer, usize>,
    /// The datagrams of this round that are left.
    round: Range<usize>,
    /// The datagrams that the last `pop` returned, so that `fail` can correct the counters.
    last: Range<usize>,
    /// A buffer in which `pop` joins datagrams that are not adjacent in `bytes`.
    gathered: Vec<u8>,
}

struct Datagram {
    to: SocketPeer,
    group: usize,
    bytes: Range<usize>,
    is_paced: bool,
    dont_fragment: bool,
    prefers_new_port: bool,
}

impl Datagram {
    fn new(to: SocketPeer, group: usize, bytes: Range<usize>) -> Self {
        Self { to, group, bytes, is_paced: false, dont_fragment: false, prefers_new_port: false }
    }
}

impl TransmitQueue {
    pub(super) fn is_above_high_water(&self) -> bool {
        self.bytes.len() >= HIGH_WATER
    }

    /// Whether all datagrams have been taken.
    pub fn is_empty(&self) -> bool {
        self.round.start == self.datagrams.len()
    }

    pub(super) fn is_full(&self) -> bool {
        self.bytes.len() >= CAPACITY
    }

    /// Adds the datagram that `write` appends, if it appends one.
    pub(super) fn push<T>(&mut self, to: SocketPeer, write: impl FnOnce(&mut Vec<u8>) -> T) -> T {
        let start = self.bytes.len();
        let written = write(&mut self.bytes);
        let bytes = start..self.bytes.len();
        if !bytes.is_empty() {
            let next = HANDSHAKES + 1 + self.groups.len();
            let group = match self.datagrams[self.round.end..].last() {
                Some(last) if last.to == to && last.group != HANDSHAKES => last.group,
                _ => *self.groups.entry(to).or_insert(next),
            };
            self.datagrams.push(Datagram::new(to, group, bytes));
        }
        written
    }

    /// The position of the next datagram.
    pub(super) fn end(&self) -> usize {
        self.datagrams.len()
    }

    /// Marks the frames from position `from` on as [paced](Transmit::is_paced).
    pub fn mark_paced(&mut self, from: usize) {
        self.datagrams[from..].iter_mut().for_each(|it| it.is_paced = it.group != HANDSHAKES);
    }

    /// Sets [`Transmit::dont_fragment`] for the datagram at this position.
    pub(super) fn forbid_fragmentation(&mut self, position: usize) {
        self.datagrams[position].dont_fragment = true;
    }

    /// Sets [`Transmit::prefers_new_port`] for the datagrams from position `from` on.
    pub fn prefer_new_port(&mut self, from: usize) {
        self.datagrams[from..].iter_mut().for_each(|it| it.prefers_new_port = true);
    }

    /// Adds a handshake datagram. If the queue is full, the datagram is dropped, and the handshake
    /// retransmits it later.
    pub(super) fn push_handshake(
        &mut self,
        to: SocketPeer,
        envelope: Option<Envelope>,
        datagram: &[u8],
    ) {
        if !self.is_full() {
            let start = self.bytes.len();
            envelope.inspect(|envelope| envelope.write(&mut self.bytes));
            self.bytes.extend_from_slice(datagram);
            let bytes = start..self.bytes.len();
            self.datagrams.push(Datagram::new(to, HANDSHAKES, bytes));
        }
    }

    /// Removes the next datagrams and counts them as sent. Datagrams to the same peer keep their
    /// order.
    pub(super) fn pop(
        &mut self,
        max_datagrams: usize,
        count: &mut Outgoing,
    ) -> Option<Transmit<'_>> {
        if self.end_round() {
            self.begin_round();
        }
        let left = &self.datagrams[self.round.clone()];
        let first = left.first()?;
        let batch = &left[..batch_length(left, max_datagrams)];
        self.last = self.round.start..self.round.start + batch.len();
        self.round.start = self.last.end;
        let length = total_length(batch);
        let mut contents = &self.bytes[first.bytes.start..batch.last()?.bytes.end];
        if contents.len() > length {
            self.gathered.clear();
            for datagram in batch {
                self.gathered.extend_from_slice(&self.bytes[datagram.bytes.clone()]);
            }
            contents = &self.gathered;
        }
        if first.group == HANDSHAKES {
            count.greetings += 1;
        } else {
            count.sent += batch.len() as u64;
            count.bytes += length as u64;
        }
        let segment_size = (batch.len() > 1).then_some(first.bytes.len());
        Some(Transmit {
            destination: first.to.address(),
            contents,
            segment_size,
            is_paced: first.is_paced,
            dont_fragment: first.dont_fragment,
            prefers_new_port: first.prefers_new_port,
        })
    }

    /// Counts the unsent datagrams of the last transmit as failed.
    pub(super) fn fail(&mut self, failure: SendFailure, count: &mut Outgoing) {
        for datagram in self.datagrams[core::mem::take(&mut self.last)].iter().skip(failure.sent) {
            if datagram.group == HANDSHAKES {
                count.greetings -= 1;
                continue;
            }
            count.sent -= 1;
            count.bytes -= datagram.bytes.len() as u64;
            *match failure.cause {
                Cause::BufferFull => &mut count.failures.no_room,
                Cause::Unreachable => &mut count.failures.unreachable,
                Cause::Other => &mut count.failures.other,
            } += 1;
        }
    }

    /// Frees the current round if all its datagrams have been popped. Returns `false` if some
    /// remain.
    pub(super) fn end_round(&mut self) -> bool {
        if !self.round.is_empty() {
            return false;
        }
        self.datagrams.drain(..self.round.end);
        let sent = self.datagrams.first().map_or(self.bytes.len(), |next| next.bytes.start);
        self.bytes.drain(..sent);
        for Datagram { bytes, .. } in &mut self.datagrams {
            *bytes = bytes.start - sent..bytes.end - sent;
        }
        if self.bytes.is_empty() {
            // Release the excess memory that a burst has allocated.
            self.bytes.shrink_to(4 * HIGH_WATER);
        }
        self.round = 0..0;
        self.last = 0..0;
        true
    }

    fn begin_round(&mut self) {
        self.datagrams.sort_unstable_by_key(|datagram| (datagram.group, datagram.bytes.start));
        self.groups.clear();
        self.round = 0..self.datagrams.len();
    }
}

fn total_length(datagrams: &[Datagram]) -> usize {
    datagrams.iter().map(|datagram| datagram.bytes.len()).sum()
}

/// The number of leading datagrams that one system call can send. They must have the same
/// destination, the same rule for fragmentation and the same length, except that the last may be
/// shorter.
fn batch_length(datagrams: &[Datagram], max_datagrams: usize) -> usize {
    let group = datagrams[0].group;
    let length = datagrams[0].bytes.len();
    if group == HANDSHAKES {
        return 1;
    }
    let most = max_datagrams.min(MAX_DATAGRAM / length).max(1);
    let is_alike =
        |it: &Datagram| it.group == group && it.dont_fragment == datagrams[0].dont_fragment;
    let equal = |datagram: &&Datagram| is_alike(datagram) && datagram.bytes.len() == length;
    let equals = datagrams.iter().take(most).take_while(equal).count();
    let shorter = |last: &Datagram| is_alike(last) && last.bytes.len() < length;
    equals + usize::from(equals < most && datagrams.get(equals).is_some_and(shorter))
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    fn peer(port: u16) -> SocketPeer {
        SocketPeer::contact(([192, 0, 2, 1], port).into())
    }

    fn push(queue: &mut TransmitQueue, port: u16, datagram: &[u8]) {
        queue.push(peer(port), |bytes| bytes.extend_from_slice(datagram));
    }

    fn batches(datagrams: &[(u16, usize)]) -> Vec<usize> {
        let (mut queue, mut count) = (TransmitQueue::default(), Outgoing::default());
        datagrams.iter().for_each(|&(port, length)| push(&mut queue, port, &vec![0; length]));
        core::iter::from_fn(|| Some(queue.pop(64, &mut count)?.datagrams().count())).collect()
    }

    #[test]
    fn datagrams_of_one_length_to_one_peer_are_sent_together() {
        assert_eq!(batches(&[(0, 9), (0, 9), (0, 9), (1, 9), (1, 9)]), [3, 2]);
        assert_eq!(batches(&[(0, 9), (0, 9), (0, 5), (0, 5), (0, 5), (0, 7)]), [3, 2, 1]);
        assert_eq!(batches(&[(0, 5), (0, 9), (1, 5)]), [1, 1, 1]);
        assert_eq!(batches(&[(0, 9); 65]), [64, 1]);
        assert_eq!(batches(&[(0, 30_000); 3]), [2, 1]);
        assert_eq!(batches(&[(0, MAX_DATAGRAM), (0, 9)]), [1, 1]);
    }

    #[test]
    fn handshakes_leave_first_and_datagrams_to_a_peer_keep_their_order() {
        let (mut queue, count) = (TransmitQueue::default(), &mut Outgoing::default());
        for (port, datagram) in [(2, b"a"), (1, b"b"), (2, b"c")] {
            push(&mut queue, port, datagram);
        }
        queue.push_handshake(peer(1), None, b"h");
        assert_eq!(queue.pop(64, count).map(|sent| sent.contents), Some(&b"h"[..]));
        push(&mut queue, 1, b"d");
        for (port, contents) in [(2, "ac"), (1, "b"), (1, "d")] {
            let sent = queue.pop(64, count).expect("one is left");
            assert_eq!((sent.destination.port(), sent.contents), (port, contents.as_bytes()));
        }
        assert_eq!(queue.pop(64, count), None);
        assert_eq!((count.greetings, count.sent, queue.bytes.len()), (1, 4, 0));
    }

    #[test]
    fn datagrams_that_were_taken_out_count_once() {
        let (mut queue, mut taken, count) =
            (TransmitQueue::default(), Transmits::default(), &mut Outgoing::default());
        ["abc", "de"].iter().for_each(|datagram| push(&mut queue, 1, datagram.as_bytes()));
        assert!(taken.refill(&mut queue, count) && queue.is_empty());
        assert_eq!(taken.pop(64).map(|sent| sent.contents), Some(&b"abcde"[..]));
        taken.fail(SendFailure::UNREACHABLE.after(1));
        assert_eq!(taken.pop(64), None);
        assert!(!taken.refill(&mut queue, count) && !taken.refill(&mut queue, count));
        assert_eq!((count.sent, count.bytes, count.failures.unreachable), (1, 3, 1));
    }

    #[test]
    fn a_failure_is_counted_once_for_each_datagram_that_was_not_sent() {
        let (mut queue, count) = (TransmitQueue::default(), &mut Outgoing::default());
        ["abc", "def", "g"].iter().for_each(|datagram| push(&mut queue, 1, datagram.as_bytes()));
        queue.pop(64, count);
        queue.fail(SendFailure::BUFFER_FULL.after(1), count);
        queue.fail(SendFailure::OTHER, count);
        assert_eq!(
            (count.sent, count.bytes, count.failures.no_room, count.attempted()),
            (1, 3, 2, 3)
        );
    }
}
