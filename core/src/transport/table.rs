//! The table of reliable [paths](super::path) to all peers. It tracks their deadlines, and limits
//! their total memory use.
//!
//! A path carries broadcast messages, the services' *bulk* frames, and one queue (*lane*) for each
//! hosted protocol. It packs them into datagram-sized *chunks*.
//!
//! A path with a long queue is *backlogged*. Some services then stop writing until the queue has
//! shrunk; their frames are called *paced*.
//!
//! A path is *open* once the peer is known to support paths. A *hello* asks the peer about that
//! support.

mod backlog;
mod invariants;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use bytes::Bytes;
use hashbrown::hash_map::{Entry, HashMap};
use rumormill_contract::SocketPeer;
use rumormill_contract::util::budget::{self, MemoryBudget};
use rumormill_contract::wire::DEFAULT_MAX_DATAGRAM;
use rumormill_protocols::driver::full_batch;
use rumormill_protocols::protocols::streams::BASIC_CREDIT;

use super::frame::{Frame, FrameKind};
use super::order;
use super::path::{
    Bulk, Fragment, Incoming, Lane, Message, MtuMessage, Packet, PathStats, Receiver, Rtt, Scratch,
    Sender, Totals,
};
use super::recycling::Recycler;

/// The maximum number of paths. It is twice the maximum number of members, to leave room for
/// clients. Only paths to neighbours may exceed this limit.
const CAPACITY: usize = 10_000;

/// The maximum number of broadcast messages queued on one path. This is enough for the full
/// flow-control windows of 32 broadcasting nodes.
const QUEUE: usize = 8192;
/// The maximum number of broadcast messages queued on all paths together, which take about 10 MB.
const ALL_QUEUES: usize = 65_536;
/// A path may queue this many messages even when `ALL_QUEUES` is reached.
const SHORT_QUEUE: usize = 16;

/// The size limit of one path's queue of bulk frames, in bytes. A frame that is queued on several
/// paths usually shares its memory.
const BULK_QUEUE: usize = 4 << 20;

/// The size limit of one hosted protocol's queue on a path, in bytes. It holds two messages of the
/// maximum size.
const LANE_QUEUE: usize = 2 << 20;

/// A path counts as backlogged when this many bytes are queued. A 1 Gbit/s link sends them in about
/// a millisecond.
const BACKLOG: usize = 128 << 10;

/// When this many paths are backlogged, the node sends no further long replies on these paths.
const BACKLOGGED: usize = 64;
/// When this many paths are backlogged, the node sends no long replies at all. The map's replies
/// usually have up to 256 KiB, so one reply for each of these paths takes 64 MiB.
const MAX_BACKLOGGED: usize = 256;

/// The limit on buffered out-of-order data on all paths together, in bytes: about four full
/// windows.
const REORDERED: usize = 4 << 20;

/// The limit on partly received bulk frames on all paths together, in bytes. It allows 32 peers to
/// send a 1 MiB value at once. Hosted protocols have a separate limit of the same size.
const REASSEMBLY: usize = 32 << 20;

/// Reassembly buffers are preallocated only while they total at most this many bytes, which is
/// enough for two frames of the maximum size.
const RESERVED: usize = 4 << 20;

/// A flow-control window should hold the data of this many round trips: one for the data, up to two
/// for the repair of a loss, and one so that the congestion window can grow.
const ROUND_TRIPS: usize = 4;

const HELLO_INTERVAL: Duration = Duration::from_secs(1);

/// After this idle time, the path to a node that is not a neighbour is dropped.
const IDLE: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(crate) struct Paths {
    /// The path to each peer. No behaviour depends on the iteration order.
    table: HashMap<SocketPeer, Box<Path>>,
    /// The neighbours that may get a path although the table is full.
    exempt: BTreeSet<SocketPeer>,
    /// The paths that may have something to send.
    ready: VecDeque<SocketPeer>,
    /// The paths that the periodic cleanup in `review` visits. Long-idle paths to neighbours are
    /// left out.
    watched: Vec<SocketPeer>,
    /// When to look at a path again. This may be earlier than necessary.
    deadlines: BTreeSet<(Duration, SocketPeer)>,
    /// The maximum size of a packet with one chunk, in bytes.
    pub(crate) limit: usize,
    pub(super) max_datagram: usize,
    pub(super) discovers_mtu: bool,
    /// The MTU probes that the latest flush has found due.
    pub(super) mtu_probes: Vec<(SocketPeer, MtuMessage)>,
    /// A round-trip estimate over all paths, used as the initial guess for a new path.
    typical: Rtt,
    /// The first chunk number of a new path. It exceeds all numbers used on paths that were
    /// dropped. A peer may still remember such a path, and would mistake reused numbers for
    /// duplicates.
    first_number: u64,
    /// The broadcast messages queued in all senders.
    queued: usize,
    /// The out-of-order bytes in all receivers.
    reordered: usize,
    /// The bytes of all incomplete bulk frames.
    reassembling: usize,
    /// The bytes of all incomplete frames in lanes.
    reassembling_in_lanes: usize,
    /// The memory of all incomplete frames.
    allocated: usize,
    recycler: Recycler,
    /// The paths that may be backlogged with bulk frames. The `backlogged` method filters out the
    /// paths whose queues have shrunk since.
    backlogged: BTreeSet<SocketPeer>,
    scratch: Scratch,
    pub(super) budget: MemoryBudget,
    /// The bytes in flight, as of the latest flush of each path.
    in_flight: usize,
    /// The frames that were refused for exceeding the memory limit, each given by its sender and
    /// kind. Covers only the latest datagram.
    pub(crate) refused: Vec<(SocketPeer, FrameKind)>,
    /// The number of broadcast messages that were dropped because a queue was full.
    pub(crate) discarded: u64,
    /// The number of messages, frames and chunks that were dropped, apart from those counted in
    /// `discarded`.
    pub(crate) dropped: u64,
    /// The counters of the paths that were removed.
    removed: Totals,
}

struct Path {
    sender: Sender,
    receiver: Receiver,
    incoming: Incoming,
    incoming_in_lanes: BTreeMap<Lane, Incoming>,
    /// The buffer size to preallocate for the next long frame, estimated from the previous one.
    expected: usize,
    /// When the peer may be asked again whether it supports paths.
    next_hello: Duration,
    is_ready: bool,
    is_watched: bool,
    in_flight: usize,
    deadline: Option<Duration>,
    used_at: Duration,
    acknowledged_at: Option<Duration>,
    /// When the latest fragment of a bulk frame arrived.
    bulk_arrived_at: Option<Duration>,
}

impl Paths {
    pub(super) fn new(max_datagram: usize, limit: usize, budget: MemoryBudget) -> Self {
        Self { limit, max_datagram, scratch: Scratch::new(budget), budget, ..Self::default() }
    }

    /// Records that the peer supports paths.
    pub(crate) fn open(&mut self, now: Duration, peer: SocketPeer) {
        self.with(now, peer, |path| path.sender.is_open = true);
    }

    /// Whether the peer is known to support paths.
    pub(crate) fn is_open(&self, peer: SocketPeer) -> bool {
        self.sender(peer).is_some_and(|it| it.is_open)
    }

    /// Whether frames wait on the path to a peer that answers.
    pub(crate) fn is_draining(&self, peer: SocketPeer) -> bool {
        self.sender(peer).is_some_and(|it| it.bulk.bytes() > 0 && !it.is_stalled())
    }

    /// Whether bulk data has arrived after `since` from a peer that answers.
    pub(crate) fn is_receiving(&self, peer: SocketPeer, since: Duration) -> bool {
        let path = self.table.get(&peer);
        path.is_some_and(|it| it.bulk_arrived_at > Some(since) && !it.sender.is_stalled())
    }

    /// Whether the path to a peer is open, and the peer still acknowledges.
    pub(crate) fn is_answering(&self, peer: SocketPeer) -> bool {
        self.sender(peer).is_some_and(|it| !it.is_stalled())
    }

    /// Whether the peer has acknowledged all that was queued for it, or has stopped answering.
    pub(crate) fn is_flushed(&self, peer: SocketPeer) -> bool {
        self.sender(peer).is_none_or(|it| it.deadline().is_none() || it.is_stalled())
    }

    pub(crate) fn has_capacity_for_reply(&self, to: SocketPeer) -> bool {
        let most = if self.backlogged.contains(&to) { BACKLOGGED } else { MAX_BACKLOGGED };
        self.backlogged().count() < most
    }

    /// When the peer's latest acknowledgement arrived, which shows that both directions worked.
    pub(crate) fn acknowledged_at(&self, peer: SocketPeer) -> Option<Duration> {
        self.table.get(&peer)?.acknowledged_at
    }

    pub(crate) fn rtt(&self, peer: SocketPeer) -> Option<Duration> {
        self.sender(peer)?.rtt.measured()
    }

    pub(crate) fn stats(&self, peer: SocketPeer) -> Option<PathStats> {
        self.sender(peer).map(Sender::stats)
    }

    /// The flow-control window that a service needs to fill the path to a peer, in bytes. It is 0
    /// on a short path and with a memory limit, where the services keep their basic windows.
    pub(crate) fn flow_window(&self, peer: SocketPeer) -> usize {
        let sender = self.sender(peer).filter(|_| !self.budget.is_limited());
        sender.map_or(0, |it| it.bandwidth_delay().saturating_mul(ROUND_TRIPS))
    }

    /// The most broadcast segments of one origin that should be in flight to a peer. Long queues
    /// reduce it to the basic credit, so that many origins do not overflow them.
    pub(super) fn credit(&self, peer: SocketPeer) -> u16 {
        let has_capacity = self.queued < ALL_QUEUES / 4
            && self.sender(peer).is_some_and(|it| it.queued() < QUEUE / 4);
        let segments = if has_capacity {
            self.flow_window(peer) / self.max_datagram.min(DEFAULT_MAX_DATAGRAM)
        } else {
            0
        };
        u16::try_from(segments).unwrap_or(u16::MAX).max(BASIC_CREDIT)
    }

    /// The counters of all paths that the node has had.
    pub(crate) fn totals(&self) -> Totals {
        let mut totals = self.removed;
        self.table.values().for_each(|path| totals.include(path.sender.stats()));
        totals
    }

    pub(crate) fn handle_timeout(&mut self, now: Duration) {
        while let Some(&(at, peer)) = self.deadlines.first().filter(|it| it.0 <= now) {
            self.deadlines.remove(&(at, peer));
            self.with(now, peer, |path| {
                path.deadline = None;
                path.sender.handle_timeout(now);
            });
        }
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        self.deadlines.first().map(|(at, _)| *at)
    }

    /// Encodes a frame whose trailing payload is passed separately as `tail`. All destinations
    /// share that payload until it is cut into chunks.
    pub(crate) fn encode(&mut self, frame: &Frame, tail: Bytes) -> Bulk {
        let order = order::of(frame, tail.len());
        self.scratch.encode(frame, tail).with_order(order)
    }

    /// Queues a broadcast message. If the path is not open, hands the message back as the error.
    pub(super) fn push(
        &mut self,
        now: Duration,
        to: SocketPeer,
        message: Message,
    ) -> Result<(), Message> {
        let most = if self.queued < ALL_QUEUES { QUEUE } else { SHORT_QUEUE };
        match self.sender(to).filter(|it| it.is_open) {
            Some(sender) if sender.queued() >= most => self.discarded += 1,
            Some(_) => _ = self.with(now, to, |path| path.sender.push(message)),
            None => return Err(message),
        }
        Ok(())
    }

    pub(super) fn push_bulk(&mut self, now: Duration, to: SocketPeer, bulk: &Bulk) {
        let most = self.budget.cap(budget::QUEUE, BULK_QUEUE);
        let backlog = self.with(now, to, |Path { sender, .. }| {
            let requests = sender.bulk.request_bytes();
            let queued = if bulk.is_request() { requests } else { sender.bulk.bytes() - requests };
            (queued < most || bulk.is_windowed()).then(|| {
                sender.bulk.push(bulk.clone());
                sender.bulk.bytes()
            })
        });
        match backlog.flatten() {
            Some(bytes) => self.note_backlog(to, bytes),
            None => self.dropped += 1,
        }
    }

    /// Drops the writes to the map that wait for a peer, and returns the number of their frames.
    pub(crate) fn drop_writes(&mut self, now: Duration, peer: SocketPeer) -> u64 {
        let dropped = self.with(now, peer, |path| path.sender.bulk.drop_writes());
        dropped.unwrap_or_default() as u64
    }

    /// Queues an urgent frame. Such frames have a reserve, so that a full queue does not drop them.
    pub(super) fn push_urgent(&mut self, now: Duration, to: SocketPeer, bulk: &Bulk) {
        let most = self.budget.cap(budget::QUEUE, BULK_QUEUE);
        let reserve = self.backlog();
        let push = |Path { sender, .. }: &mut Path| {
            let frame = sender.bulk.admit(bulk.clone());
            let in_lane = sender.lanes.urgent_bytes();
            let queued = in_lane + sender.bulk.bytes() - sender.bulk.request_bytes();
            let urgent = in_lane + sender.bulk.urgent_bytes();
            let fits = queued < most || frame.is_urgent() && urgent < reserve;
            fits.then(|| sender.push_frame(frame))
        };
        let is_queued = self.with(now, to, push).flatten().is_some();
        self.dropped += u64::from(!is_queued);
    }

    /// Returns `false` if the lane is full.
    pub(super) fn push_in_lane(
        &mut self,
        now: Duration,
        to: SocketPeer,
        lane: Lane,
        bulk: &Bulk,
    ) -> bool {
        let most = self.budget.cap(budget::QUEUE, LANE_QUEUE);
        let push = |Path { sender, .. }: &mut Path| {
            (sender.lanes.bytes(lane) < most)
                .then(|| sender.lanes.push(lane, bulk.clone(), sender.next_number()))
        };
        self.with(now, to, push).flatten().is_some()
    }

    /// Whether to ask the peer now whether it supports paths.
    pub(super) fn take_hello(&mut self, now: Duration, to: SocketPeer) -> bool {
        let take = |path: &mut Path| {
            let is_due = path.next_hello <= now;
            path.next_hello = if is_due { now + HELLO_INTERVAL } else { path.next_hello };
            is_due
        };
        !self.is_open(to) && self.with(now, to, take) == Some(true)
    }

    /// Drops the segments of `origin` before `next` that are queued for `peer`.
    pub(super) fn cancel(
        &mut self,
        now: Duration,
        peer: SocketPeer,
        origin: SocketPeer,
        next: u64,
    ) {
        if self.queued > 0 && self.table.contains_key(&peer) {
            self.with(now, peer, |path| path.sender.cancel(origin, next));
        }
    }

    /// Takes a round-trip time that a probe has measured.
    pub(super) fn measure(&mut self, now: Duration, peer: SocketPeer, sample: Duration) {
        self.typical.update(now, sample);
        self.with(now, peer, |path| path.sender.rtt.update(now, sample));
    }

    /// Handles a message of path MTU discovery, and returns the answer, if it needs one.
    pub(super) fn on_mtu_message(
        &mut self,
        now: Duration,
        from: SocketPeer,
        message: MtuMessage,
    ) -> Option<MtuMessage> {
        self.with(now, from, |path| path.sender.mtu.discovery.on_message(message))?
    }

    /// Whether the path from a peer would deliver this chunk at once.
    pub(super) fn expects(&self, from: SocketPeer, number: u64) -> bool {
        self.table.get(&from).is_some_and(|it| it.receiver.expects(number))
    }

    /// Delivers the chunks that a packet completes.
    pub(super) fn on_packet(
        &mut self,
        now: Duration,
        from: SocketPeer,
        Packet { ack, serial, data, .. }: Packet,
        deliver: impl FnMut(Bytes),
    ) {
        let may_wait = self.reordered < self.budget.cap(budget::BACKLOG, REORDERED);
        let received =
            self.with(now, from, |Path { sender, receiver, acknowledged_at, .. }| {
                sender.is_open = true;
                if ack.is_some() {
                    *acknowledged_at = Some(now);
                }
                let sample = ack.and_then(|ack| sender.on_ack(now, &ack));
                if let Some(serial) = serial {
                    receiver.on_packet(now, serial, data, may_wait, deliver);
                }
                sample
            });
        self.dropped += u64::from(received.is_none());
        received.flatten().inspect(|sample| self.typical.update(now, *sample));
    }

    /// Adds a fragment to the frame that is being reassembled, and returns the frame once it is
    /// complete. `lane` is `None` for a bulk frame.
    pub(super) fn join(
        &mut self,
        from: SocketPeer,
        lane: Option<Lane>,
        fragment: Fragment,
    ) -> Option<Bytes> {
        let all = self.reassembling + self.reassembling_in_lanes;
        let path = self.table.get_mut(&from)?;
        let (incoming, total) = match lane {
            None => {
                // The fragment's packet has just set `used_at`.
                path.bulk_arrived_at = Some(path.used_at);
                (&mut path.incoming, &mut self.reassembling)
            }
            Some(it) => {
                (path.incoming_in_lanes.entry(it).or_default(), &mut self.reassembling_in_lanes)
            }
        };
        let before = incoming.buffered();
        let elsewhere = self.allocated - incoming.allocated();
        let mut frame = incoming.join(fragment, *total < REASSEMBLY);
        // A frame counts as long only once it exceeds a whole datagram. Being incomplete is not
        // enough, since even a short frame may span two chunks.
        let [was_long, is_long] = [before, incoming.buffered()].map(|it| it > self.max_datagram);
        if is_long && self.budget.is_limited() {
            let kind = FrameKind::of(incoming.beginning());
            if incoming.buffered() > capacity(self.budget, kind, all - before) {
                incoming.refuse();
                self.refused.push((from, kind));
            }
        } else if is_long && !was_long && elsewhere + path.expected <= RESERVED {
            let recycled = self.recycler.take(RESERVED - elsewhere);
            incoming.move_to(recycled.unwrap_or_else(|| Vec::with_capacity(path.expected)));
        } else if let Some(whole) = frame.take_if(|_| was_long && !self.budget.is_limited()) {
            path.expected = whole.len() + whole.len() / 8;
            frame = Some(self.recycler.keep(whole));
        }
        self.allocated = elsewhere + incoming.allocated();
        *total = *total + incoming.buffered() - before;
        self.dropped += incoming.take_dropped();
        frame
    }

    /// If clients have filled the table, lets the neighbours exceed its capacity until the next call.
    pub(crate) fn exempt_from_capacity(&mut self, neighbors: &[SocketPeer]) {
        self.exempt.clear();
        if self.table.len() >= CAPACITY {
            self.exempt.extend(neighbors);
        }
    }

    /// Schedules the paths to former neighbours for the next review.
    pub(crate) fn on_neighbors(&mut self, is_neighbor: impl Fn(&SocketPeer) -> bool) {
        for (peer, path) in &mut self.table {
            if !is_neighbor(peer) && !mem::replace(&mut path.is_watched, true) {
                self.watched.push(*peer);
            }
        }
    }

    /// Frees the memory of idle paths, and removes the idle paths to former neighbours.
    pub(super) fn review(&mut self, now: Duration, is_neighbor: impl Fn(&SocketPeer) -> bool) {
        self.recycler = Recycler::default();
        self.watched.retain(|peer| {
            let path = self.table.get_mut(peer).expect("only a review removes a path");
            let is_idle = !path.is_ready && path.deadline.is_none();
            // Frames for a path that is not open are kept for one hello interval, and then dropped.
            if is_idle && (path.sender.is_open || path.next_hello <= now) {
                path.sender.clear();
                self.dropped += path.sender.take_dropped();
                self.backlogged.remove(peer);
            }
            if now >= path.used_at + IDLE {
                self.allocated -= path.incoming.allocated();
                let incomplete = mem::take(&mut path.incoming).buffered();
                self.reassembling -= incomplete;
                self.dropped += u64::from(incomplete > 0);
                for incoming in mem::take(&mut path.incoming_in_lanes).values() {
                    self.allocated -= incoming.allocated();
                    self.reassembling_in_lanes -= incoming.buffered();
                    self.dropped += u64::from(incoming.buffered() > 0);
                }
            }
            if !is_idle || now < path.used_at + IDLE {
                return true;
            }
            path.is_watched = false;
            if !is_neighbor(peer) {
                self.first_number = self.first_number.max(path.sender.next_number());
                self.reordered -= path.receiver.buffered();
                self.dropped += u64::from(path.receiver.buffered() > 0);
                self.removed.include(path.sender.stats());
                self.table.remove(peer);
            }
            false
        });
        if self.watched.len() < self.watched.capacity() / 4 {
            self.watched.shrink_to_fit();
        }
        self.debug_assert_totals();
    }

    /// The number of paths that wait for a flush.
    pub(super) fn ready(&self) -> usize {
        self.ready.len()
    }

    /// A path that the caller has to flush.
    pub(super) fn pop_ready(&mut self) -> Option<SocketPeer> {
        self.ready.pop_front()
    }

    /// Sends as many packets to `peer` as fit into one system call. If the path may have more, it
    /// is put back into `ready`.
    ///
    /// Returns `None` unless the path has just turned out to drop large datagrams. In that case,
    /// returns the length that did not arrive.
    pub(super) fn flush_path(
        &mut self,
        now: Duration,
        peer: SocketPeer,
        mut send: impl FnMut(&Packet),
    ) -> Option<usize> {
        let Self { table, deadlines, scratch, queued, limit, .. } = self;
        let Path { sender, receiver, is_ready, deadline, in_flight, .. } =
            &mut **table.get_mut(&peer)?;
        let elsewhere = self.in_flight - *in_flight;
        sender.max_in_flight =
            self.budget.cap(budget::IN_FLIGHT, usize::MAX).saturating_sub(elsewhere).max(1);
        let lost = sender.reduce(now);
        let before = sender.queued();
        let batch = full_batch(sender.bundle_size().unwrap_or(self.max_datagram));
        let mut left = batch;
        while left > 0
            && let Some(mut packet) = sender.poll(now, *limit, scratch)
        {
            left -= 1;
            match receiver.take_ack(now) {
                Some(ack) if sender.fits(now, *limit, &packet, &ack) => packet.ack = Some(ack),
                Some(ack) => send(&Packet { ack: Some(ack), ..Packet::default() }),
                None => {}
            }
            send(&packet);
        }
        if self.discovers_mtu && left < batch {
            self.mtu_probes.extend(sender.take_mtu_probe(now, *limit).map(|probe| (peer, probe)));
        }
        if receiver.ack_deadline().is_some_and(|at| at <= now) {
            send(&Packet { ack: receiver.take_ack(now), ..Packet::default() });
        }
        *in_flight = sender.in_flight();
        self.in_flight = elsewhere + sender.in_flight();
        *is_ready = left == 0;
        *queued = *queued + sender.queued() - before;
        self.ready.extend(is_ready.then_some(peer));

        let next = sender.deadline().into_iter().chain(receiver.ack_deadline()).min();
        if let Some(next) = next.filter(|next| !*is_ready && deadline.is_none_or(|at| *next < at)) {
            deadline.replace(next).inspect(|at| _ = deadlines.remove(&(*at, peer)));
            deadlines.insert((next, peer));
        }
        self.dropped += sender.take_dropped() + receiver.take_dropped();
        let backlog = sender.bulk.bytes();
        self.note_backlog(peer, backlog);
        lost
    }

    /// Calls `act` on the path to a peer, and schedules the path for the next flush. Creates the
    /// path if necessary, or returns `None` if the table is too full for that.
    fn with<T>(
        &mut self,
        now: Duration,
        peer: SocketPeer,
        act: impl FnOnce(&mut Path) -> T,
    ) -> Option<T> {
        let is_full = self.table.len() >= CAPACITY;
        let guess = || self.typical.as_guess();
        let path = match self.table.entry(peer) {
            Entry::Vacant(_) if is_full && !self.exempt.contains(&peer) => return None,
            entry => entry.or_insert_with(|| {
                Box::new(Path {
                    sender: Sender::new(self.first_number, guess(), self.max_datagram),
                    receiver: Receiver::new(self.discovers_mtu),
                    incoming: Incoming::default(),
                    incoming_in_lanes: BTreeMap::new(),
                    expected: 0,
                    next_hello: now,
                    is_ready: false,
                    is_watched: false,
                    in_flight: 0,
                    deadline: None,
                    used_at: now,
                    acknowledged_at: None,
                    bulk_arrived_at: None,
                })
            }),
        };
        if path.sender.rtt.measured().is_none() {
            path.sender.rtt = guess();
        }
        if !mem::replace(&mut path.is_ready, true) {
            self.ready.push_back(peer);
        }
        if !mem::replace(&mut path.is_watched, true) {
            self.watched.push(peer);
        }
        path.used_at = now;
        let queued = path.sender.queued();
        let reordered = path.receiver.buffered();
        let result = act(path);
        self.queued = self.queued + path.sender.queued() - queued;
        self.reordered = self.reordered + path.receiver.buffered() - reordered;
        Some(result)
    }

    fn sender(&self, peer: SocketPeer) -> Option<&Sender> {
        self.table.get(&peer).map(|path| &path.sender)
    }

    fn backlog(&self) -> usize {
        self.budget.cap(budget::BACKLOG, BACKLOG)
    }

    fn backlogged(&self) -> impl Iterator<Item = &Sender> {
        let senders = self.backlogged.iter().filter_map(|peer| self.sender(*peer));
        senders.filter(|it| it.bulk.bytes() >= self.backlog())
    }

    fn note_backlog(&mut self, peer: SocketPeer, bytes: usize) {
        match bytes >= self.backlog() {
            true => self.backlogged.insert(peer),
            false => self.backlogged.remove(&peer),
        };
    }
}

/// The maximum size of a partly received frame, given that other such frames already take `others`
/// bytes.
fn capacity(budget: MemoryBudget, kind: FrameKind, others: usize) -> usize {
    match kind {
        // A peer's announcement of its topic subscriptions is never refused, since the peer would
        // wait for ever for the acknowledgement.
        FrameKind::Subscriptions => usize::MAX,
        FrameKind::MapQuery | FrameKind::Gaps => budget.cap(budget::DENSE_FRAME, usize::MAX),
        _ => budget.cap(budget::FRAMES, usize::MAX).saturating_sub(others),
    }
}
