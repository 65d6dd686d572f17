//! The sans-IO driver: datagrams, requests and the time go in; datagrams, a deadline and notices come out.

mod config;
mod counters;
mod gate;
mod inbound;
mod mismatch;
mod outbound;
mod recording;
mod rotation;
pub mod session;
mod timers;
mod transmit;

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::cell::Cell;
use core::fmt;
use core::net::SocketAddr;
use core::time::Duration;

use bytes::BytesMut;
use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;

use self::mismatch::Mismatches;
use self::outbound::Outbound;
use self::recording::TraceRecorder;
use self::rotation::RotationHost;
use self::session::{Encryption, Sessions};
use self::timers::{Step, Timers};
use crate::keys::KeyRing;
use crate::protocol::Changes;
use crate::protocols::key_rotation;
use crate::wire::{MAGIC, Wire};
use crate::{Context, Effect, Effects, Event, FromRng, Node, Protocol, Randomness, SocketPeer};

pub use config::{DriverConfig, DriverError, Loss, MAX_DATAGRAM, MIN_DATAGRAM, Recording};
pub use counters::{Counters, Incoming, Outgoing, Refusals, SendFailures, Work};
pub use gate::{Gate, Refused};
pub use inbound::Dropped;
pub use mismatch::Mismatch;
pub use rotation::Keys;
#[cfg(any(fuzzing, test))]
pub use rotation::frame::rewrite_key_frame;
pub use transmit::{SendFailure, Transmit};

/// The maximum number of timers that fire in one call, so that a timer without a delay cannot starve other events.
const MAX_TIMERS: usize = 64;

/// The capacity of the notice queue. Our choice: far more than one step reports.
const MAX_NOTICES: usize = 1 << 20;

/// The high-water mark of diverted messages. Our choice: that many fill the transmit queue.
const MAX_DIVERTED: usize = 256;

/// The time between two calls of [`Sessions::tick`].
const HANDSHAKE_TICK: Duration = Duration::from_millis(100);

/// Runs any [`Protocol`] without I/O: framing, timers, the handshake, encryption, counters and recording.
///
/// Pass events to the `handle_*` methods. After one or several of them, call [`poll_transmit`](Self::poll_transmit)
/// and [`poll_notice`](Self::poll_notice) until they return `None`, and wait no longer than until
/// [`poll_timeout`](Self::poll_timeout). `now` is the time of a monotonic clock, from any origin.
///
/// The same settings, secret and calls give the same bytes.
pub struct Driver<X: Protocol<SocketPeer>> {
    node: Node<SocketPeer, X>,
    random: FromRng<Xoshiro256PlusPlus>,
    effects: Effects<SocketPeer, X>,
    recorder: Option<TraceRecorder>,
    timers: Timers<X::Timer>,
    sessions: Sessions,
    /// When handshakes are retransmitted, if any are under way.
    handshake_deadline: Option<Duration>,
    gate: Gate,
    /// The memory that the payloads of received frames share.
    frames: BytesMut,
    outbound: Outbound,
    /// Selects the messages that the caller sends itself.
    is_diverted: fn(&X::Message) -> bool,
    diverted: VecDeque<(SocketPeer, X::Message)>,
    notices: VecDeque<X::Notice>,
    mismatches: Mismatches,
    dropped: Option<Dropped>,
    counters: Counters,
    rotation: RotationHost,
}

impl<X: Protocol<SocketPeer, Message: Wire>> Driver<X> {
    /// Starts the state machine.
    ///
    /// Take `secret` from a cryptographic random generator, anew for each start: the keys of sessions depend on it.
    ///
    /// # Errors
    /// When a setting or the node's epoch is invalid.
    pub fn new(
        config: &DriverConfig,
        node: Node<SocketPeer, X>,
        secret: &[u8; 32],
        now: Duration,
    ) -> Result<Self, DriverError> {
        let DriverConfig { label, max_datagram, .. } = *config;
        let epoch = node.me().epoch();
        config.validate(epoch)?;
        let gate = Gate { label, epoch, max_datagram };
        let mut driver = Self {
            random: FromRng(Xoshiro256PlusPlus::seed_from_u64(config.rng_seed)),
            effects: Effects::new(),
            recorder: config
                .recording
                .as_ref()
                .map(|recording| TraceRecorder::new(recording, &node)),
            // Another stream than the state machine's, so that the state machine's draws do not depend on its timers.
            timers: Timers::new(config.tick, !config.rng_seed),
            sessions: Sessions::from_config(config, gate, secret)?,
            handshake_deadline: None,
            gate,
            frames: BytesMut::new(),
            outbound: Outbound::new(config, epoch),
            is_diverted: |_| false,
            diverted: VecDeque::new(),
            notices: VecDeque::new(),
            mismatches: Mismatches::default(),
            dropped: None,
            counters: Counters::default(),
            rotation: RotationHost::new(node.me(), config.keys.as_ref()),
            node,
        };
        driver.step(now, Event::Start, Step::Start);
        Ok(driver)
    }

    /// Handles a datagram from `source`. It is decrypted in place.
    pub fn handle_datagram(&mut self, now: Duration, source: SocketAddr, datagram: &mut [u8]) {
        if let Some((from, message)) = self.receive(now, source, datagram) {
            self.handle_message(now, from, message);
        }
    }

    /// Passes a message that [`receive`](Self::receive) has returned to the state machine.
    pub fn handle_message(&mut self, now: Duration, from: SocketPeer, message: X::Message) {
        if let Some(setting) = self.node.protocol.exceeded_limit(&message) {
            self.mismatches.report(now, from.address(), Mismatch::Limit { setting });
        }
        self.step(now, Event::Message { from, message }, Step::Other);
    }

    /// Passes a request to the state machine. Check [`Node::has_room`] first; otherwise the state machine may refuse it
    /// by a notice.
    pub fn handle_request(&mut self, now: Duration, request: X::Request) {
        self.counters.work.requests += 1;
        self.step(now, Event::Request(request), Step::Other);
    }

    /// Begins a handshake without a message.
    pub(crate) fn connect(&mut self, now: Duration, to: SocketPeer) {
        self.outbound.connect(&mut self.sessions, to);
        self.arm_handshake_timer(now);
    }

    /// Sends a message that the state machine has not produced.
    pub(crate) fn send(&mut self, now: Duration, to: &[SocketPeer], message: &impl Wire) {
        self.outbound.send(&mut self.sessions, MAGIC, to, message, &mut self.counters.outgoing);
        self.arm_handshake_timer(now);
    }

    /// Runs a handler of another protocol that shares the view of the state machine, and does not
    /// change it.
    pub(crate) fn step_beside<Y: Protocol<SocketPeer>>(
        &mut self,
        random: &mut dyn Randomness,
        effects: &mut Effects<SocketPeer, Y>,
        handler: impl FnOnce(&mut Context<'_, SocketPeer, Y>),
    ) {
        effects.clear();
        let (neighborhood, changes) = (&mut self.node.neighborhood, &mut Changes::new());
        handler(&mut Context {
            neighborhood,
            changes,
            requests: &Cell::new(0),
            random,
            out: effects,
        });
        debug_assert!(changes.is_empty(), "the state machine would not be notified");
    }

    /// From now on, these messages of the state machine go to [`poll_diverted`](Self::poll_diverted).
    pub(crate) fn divert(&mut self, is_diverted: fn(&X::Message) -> bool) {
        self.is_diverted = is_diverted;
    }

    pub(crate) fn poll_diverted(&mut self) -> Option<(SocketPeer, X::Message)> {
        self.diverted.pop_front()
    }

    /// Fires the timers that are due. An early call does nothing.
    pub fn handle_timeout(&mut self, now: Duration) {
        if self.handshake_deadline.take_if(|deadline| *deadline <= now).is_some() {
            self.outbound.retransmit_handshakes(&mut self.sessions, &mut self.counters.outgoing);
            self.arm_handshake_timer(now);
        }
        self.with_keys(now, |keys| keys.handle_timeout());
        for _ in 0..MAX_TIMERS {
            let Some(fired) = self.timers.fire(now) else { return };
            self.counters.work.timers += 1;
            self.step(now, Event::Timer(fired.timer), Step::Timer(fired));
        }
    }

    /// When to call [`handle_timeout`](Self::handle_timeout). Every event may change it.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Duration> {
        let timers = [self.timers.next_deadline(), self.rotation.timers.next_deadline()];
        timers.into_iter().flatten().chain(self.handshake_deadline).min()
    }

    /// The next datagrams to send, which count as sent. Pass 1 unless the socket supports segmentation offload.
    #[must_use]
    pub fn poll_transmit(&mut self, max_datagrams: usize) -> Option<Transmit<'_>> {
        self.outbound.queue.pop(max_datagrams, &mut self.counters.outgoing)
    }

    /// Whether the transmit queue is above its high-water mark. A caller that batches events should then transmit
    /// before handling the next one.
    #[must_use]
    pub fn should_transmit(&self) -> bool {
        self.outbound.queue.is_above_high_water() || self.diverted.len() >= MAX_DIVERTED
    }

    /// Corrects the counters after the last [`Transmit`] has failed. To the state machine, its datagrams are lost.
    pub fn transmit_failed(&mut self, failure: SendFailure) {
        self.outbound.queue.fail(failure, &mut self.counters.outgoing);
    }

    /// Counts an error of the socket while receiving.
    pub fn receive_failed(&mut self) {
        self.counters.incoming.failures += 1;
    }

    /// The next notice of the state machine.
    pub fn poll_notice(&mut self) -> Option<X::Notice> {
        self.notices.pop_front()
    }

    /// The next peer whose settings differ. Each kind of mismatch is reported for at most four peers a minute.
    pub fn poll_mismatch(&mut self) -> Option<(SocketAddr, Mismatch)> {
        self.mismatches.poll()
    }

    /// Why the latest datagram was dropped, if it was.
    #[must_use]
    pub fn last_dropped(&self) -> Option<Dropped> {
        self.dropped
    }

    /// Whether frames wait for a session.
    #[must_use]
    pub fn is_handshaking(&self) -> bool {
        self.sessions.waiting() > 0
    }

    /// Whether the node encrypts the sessions that it begins. At the stage [`Prefer`](Encryption::Prefer), it
    /// still answers a peer without a key in plaintext.
    #[must_use]
    pub fn is_encrypted(&self) -> bool {
        self.sessions.has_key()
    }

    /// The keys of the node, if it has any.
    #[must_use]
    pub fn key_ring(&self) -> Option<&KeyRing> {
        self.sessions.can_decrypt().then(|| self.sessions.key_ring())
    }

    pub(crate) fn set_encryption(&mut self, now: Duration, stage: Encryption) {
        self.sessions.set_stage(stage);
        self.arm_handshake_timer(now);
    }

    /// The frames that were accepted in plaintext although the node has a key.
    pub(crate) fn plaintext_frames(&self) -> u64 {
        self.sessions.plaintext_frames
    }

    /// The source address of this node, if a peer that sees it there has not reached it at its own.
    pub(crate) fn poll_unreachable(&mut self) -> Option<SocketAddr> {
        self.sessions.take_unreachable()
    }

    /// Changes the node's keys, or coordinates a [key rotation](key_rotation). Returns `None` if the node has no key.
    pub fn with_keys<T>(
        &mut self,
        now: Duration,
        act: impl FnOnce(&mut Keys<'_>) -> T,
    ) -> Option<T> {
        let Self { rotation: host, sessions, outbound, counters, node, .. } = self;
        let neighbors = node.neighborhood.peers();
        let result = sessions
            .can_decrypt()
            .then(|| act(&mut Keys { now, host, sessions, outbound, counters, neighbors }));
        self.arm_handshake_timer(now);
        result
    }

    /// The next notice of key rotation. A node that neither stores keys nor coordinates need not poll them.
    pub fn poll_key_notice(&mut self) -> Option<key_rotation::Notice<SocketPeer>> {
        self.rotation.notices.pop_front()
    }

    /// The state machine.
    #[must_use]
    pub fn node(&self) -> &Node<SocketPeer, X> {
        &self.node
    }

    /// The counters since the start.
    #[must_use]
    pub fn counters(&self) -> Counters {
        self.counters
    }

    /// Ends the recording and returns its trace, if one was running.
    pub fn take_trace(&mut self) -> Option<Vec<u8>> {
        self.recorder.take().map(|recorder| recorder.finish(&self.node))
    }

    /// Returns the state machine and the final counters. Frames that still wait for a session count as unanswered.
    #[must_use]
    pub fn finish(mut self) -> (Node<SocketPeer, X>, Counters) {
        self.counters.outgoing.unanswered += self.sessions.waiting() as u64;
        (self.node, self.counters)
    }

    /// Passes an event to the state machine and carries out its effects in order.
    fn step(&mut self, now: Duration, event: Event<SocketPeer, X>, step: Step<X::Timer>) {
        let Self { node, random, effects, outbound, sessions, timers, notices, .. } = self;
        let Counters { outgoing, work, .. } = &mut self.counters;
        match &mut self.recorder {
            None => node.handle(event, random, effects),
            Some(recorder) => {
                work.unrecorded += u64::from(!recorder.step(node, event, random, effects))
            }
        }
        work.overflows += u64::from(effects.overflow());
        work.undone_changes += u64::from(effects.undone_changes());
        for effect in effects.drain() {
            match effect {
                Effect::Send { to, message } if (self.is_diverted)(&message) => {
                    self.diverted.extend(to.iter().map(|to| (*to, X::Message::clone(&message))));
                }
                Effect::Send { to, message } => {
                    outbound.send(sessions, MAGIC, &to, &message, outgoing)
                }
                Effect::Arm { timer, after } => {
                    work.skipped_periods += timers.arm(timer, after, now, step)
                }
                Effect::Disarm { timer } => timers.disarm(timer),
                Effect::Notify(notice) => {
                    work.notices += 1;
                    if notices.len() < MAX_NOTICES {
                        notices.push_back(notice);
                    } else {
                        work.missed += 1;
                    }
                }
            }
        }
        self.arm_handshake_timer(now);
    }

    fn arm_handshake_timer(&mut self, now: Duration) {
        if self.handshake_deadline.is_none() && self.sessions.is_handshaking() {
            self.handshake_deadline = Some(now.saturating_add(HANDSHAKE_TICK));
        }
    }
}

impl<X: Protocol<SocketPeer>> fmt::Debug for Driver<X> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Driver").field("me", &self.node.me()).finish_non_exhaustive()
    }
}
