//! The task of a node: it owns the machine, its timers and the socket, and turns datagrams, requests and expired
//! timers into events of the machine.

use std::net::SocketAddr;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use std::{future, io};

use bytes::Bytes;
use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;
use rumormill_core::wire::Wire;
use rumormill_core::{Effect, Effects, Event, FromRng, Node, Peer, Protocol, SocketPeer};
use tokio::sync::mpsc::{self, error::TrySendError};
use tokio::sync::watch;
use tokio::task;
use tokio::time::{Instant, sleep_until};

use crate::handle::Question;
use crate::intake::Intake;
use crate::outbound::{Outbound, greet};
use crate::recording::Tape;
use crate::rotation::letter::{self, Letter};
use crate::rotation::post::Post;
use crate::sealing::{Barred, Opened, Sealing};
use crate::sent::Followed;
use crate::timers::{Step, Timers};
use crate::udp::Udp;
use crate::warnings::{Warnings, warn_of_missing_key};
use crate::{Config, Counters, Finished, Gate, KeyRing, Work};

/// How many datagrams, requests or timers are handled in a row before the other kinds have their turn.
///
/// Our choice: a batch takes some hundred microseconds.
const BATCH: usize = 64;

/// The time between two calls of [`Sealing::tick`].
const TICK: Duration = Duration::from_millis(100);

/// How long a node that ends waits for answers to its greetings.
///
/// Our choice: a distant node answers in this time, also if a datagram is lost.
const LAST_WAIT: Duration = Duration::from_millis(400);

pub(crate) struct Driver<X: Protocol<SocketPeer>> {
    node: Node<SocketPeer, X>,
    random: FromRng<Xoshiro256PlusPlus>,
    effects: Effects<SocketPeer, X>,
    tape: Option<Tape>,
    timers: Timers<X::Timer>,
    gate: Gate,
    /// Greets the other nodes, and encrypts if the node has a key.
    sealing: Sealing,
    /// When greetings are repeated, if any are under way.
    next_tick: Option<Instant>,
    udp: Udp,
    intake: Intake,
    outbound: Outbound,
    counters: Counters,
    ends: Ends<X>,
    /// The next request, while it waits for room.
    next_request: Option<X::Request>,
    warnings: Warnings,
}

/// The driver's ends of the channels to the handle.
pub(crate) struct Ends<X: Protocol<SocketPeer>> {
    pub(crate) requests: mpsc::Receiver<X::Request>,
    pub(crate) questions: mpsc::Receiver<Question<X>>,
    pub(crate) notices: mpsc::Sender<X::Notice>,
    pub(crate) followed: Arc<Followed<X>>,
    pub(crate) post: Post,
    pub(crate) counters: watch::Sender<Counters>,
}

impl<X: Protocol<SocketPeer>> Driver<X>
where
    X::Message: Wire,
{
    pub(crate) fn new(
        config: &Config,
        keys: Option<&KeyRing>,
        udp: Udp,
        node: Node<SocketPeer, X>,
        ends: Ends<X>,
    ) -> Self {
        let Config { label, epoch, max_datagram, .. } = *config;
        Self {
            random: FromRng(Xoshiro256PlusPlus::seed_from_u64(config.seed)),
            effects: Effects::new(),
            tape: config.recording.as_ref().map(|recording| Tape::new(recording, &node)),
            // Another stream than the machine's, so that the machine's draws do not depend on its timers.
            timers: Timers::new(config.tick, !config.seed),
            gate: Gate { label, epoch, max_datagram },
            sealing: keys
                .map_or_else(|| Sealing::without_key(label), |keys| Sealing::new(keys, label)),
            next_tick: None,
            intake: Intake::default(),
            outbound: Outbound::new(config),
            counters: Counters::default(),
            next_request: None,
            warnings: Warnings::default(),
            node,
            udp,
            ends,
        }
    }

    /// Runs the machine until the handle is dropped and its last request is done.
    ///
    /// `select!` picks at random among the kinds that are ready, so a flood of one kind cannot delay the others.
    pub(crate) async fn run(mut self) -> Finished<X> {
        tracing::info!(me = %self.node.me(), "started");
        self.udp.warn_of_limits();
        if !self.sealing.has_key() {
            warn_of_missing_key(self.udp.address());
        }
        self.step(Event::Start, Step::Start);
        loop {
            self.publish();
            let Work { notices, missed, .. } = self.counters.work;
            let mut full = tokio::select! {
                question = self.ends.questions.recv() => {
                    let Some(question) = question else { break };
                    // The requests that were made before it come first.
                    self.take_requests(self.ends.requests.len());
                    match question {
                        Question::Look(look) => look(&self.node),
                        Question::Request(request) => self.serve(request),
                        Question::Keys(change) => {
                            change(self.sealing.has_key().then_some(&mut self.sealing));
                        }
                        Question::Write(to, letter) => self.write(to, letter),
                    }
                    false
                }
                Some(request) = self.ends.requests.recv(), if self.next_request.is_none() => {
                    self.next_request = Some(request);
                    false
                }
                () = self.intake.ready(&self.udp, &self.ends.notices, notices - missed) => {
                    self.take_datagrams()
                }
                () = passing(self.timers.next_deadline()) => self.take_timers(),
                () = passing(self.next_tick) => {
                    self.repeat_greetings();
                    false
                }
            };
            if self.next_request.is_some() {
                full |= self.take_requests(BATCH);
            }
            if full {
                // Other tasks on this thread have their turn, too.
                task::yield_now().await;
            }
        }
        self.take_last_requests();
        self.await_answers().await;
        self.finish()
    }

    /// Sends the datagrams that wait, and updates the counters that the application sees.
    fn publish(&mut self) {
        self.outbound.flush(&self.udp, &mut self.counters.outgoing);
        if self.next_tick.is_none() && self.sealing.is_greeting() {
            self.next_tick = Some(Instant::now() + TICK);
        }
        self.ends.counters.send_replace(self.counters);
    }

    /// Passes requests to the machine while it has room for them. Returns whether more of them may be waiting.
    fn take_requests(&mut self, most: usize) -> bool {
        for _ in 0..most {
            let Some(request) = self.take_request() else { return false };
            if !self.node.has_room(&request) {
                self.next_request = Some(request);
                return false;
            }
            self.serve(request);
        }
        true
    }

    fn take_request(&mut self) -> Option<X::Request> {
        self.next_request.take().or_else(|| self.ends.requests.try_recv().ok())
    }

    fn serve(&mut self, request: X::Request) {
        self.counters.work.requests += 1;
        self.step(Event::Request(request), Step::Other);
    }

    /// Returns whether more of them may be waiting.
    fn take_datagrams(&mut self) -> bool {
        for _ in 0..BATCH {
            let Work { notices, missed, .. } = self.counters.work;
            if self.intake.wait_until(&self.ends.notices, notices - missed).is_some() {
                return false;
            }
            match self.udp.try_receive() {
                Ok((place, source)) => self.receive(place, source),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    self.intake.caught_up();
                    return false;
                }
                Err(error) => {
                    self.counters.incoming.failures += 1;
                    tracing::debug!(%error, "receive failed");
                }
            }
        }
        true
    }

    /// Returns whether more of them may be waiting.
    fn take_timers(&mut self) -> bool {
        let now = Instant::now();
        for _ in 0..BATCH {
            let Some(fired) = self.timers.fire(now) else { return false };
            self.counters.work.timers += 1;
            self.step(Event::Timer(fired.timer), Step::Timer(fired));
        }
        true
    }

    fn receive(&mut self, place: Range<usize>, source: SocketAddr) {
        let bytes = place.len() as u64;
        let opened = self.open(place, source);
        let count = &mut self.counters.incoming;
        if opened == Ok(None) {
            count.greetings += 1;
            return;
        }
        count.datagrams += 1;
        count.bytes += bytes;
        let frame = match opened {
            Ok(frame) => frame.unwrap_or_default(),
            Err(reason) => {
                count.refused.count_barred(&reason);
                tracing::debug!(%source, %reason, "datagram dropped");
                self.warnings.barred(source, reason);
                return;
            }
        };
        let is_letter = self.sealing.has_key() && letter::unmark(self.udp.inbox(frame.clone()));
        let frame = self.udp.copy(frame);
        if is_letter {
            if let Some((from, letter)) = self.admit(&frame, source) {
                self.ends.post.receive(from, letter);
            }
        } else if let Some((from, message)) = self.admit(&frame, source) {
            self.step(Event::Message { from, message }, Step::Other);
        }
    }

    /// Decodes a frame, unless the gate refuses it.
    fn admit<M: Wire>(&mut self, frame: &Bytes, source: SocketAddr) -> Option<(SocketPeer, M)> {
        let admitted = self.gate.admit(frame, source);
        let count = &mut self.counters.incoming;
        match &admitted {
            Ok(_) => count.accepted += 1,
            Err(reason) => {
                count.refused.count(reason);
                tracing::debug!(%source, %reason, "datagram dropped");
                self.warnings.refused(source, *reason);
            }
        }
        admitted.ok()
    }

    /// Sends a letter about keys. One to this node itself arrives at once.
    fn write(&mut self, to: SocketPeer, letter: Letter) {
        let Self { node, ends, outbound, sealing, udp, counters, .. } = self;
        if to == node.me() {
            ends.post.receive(to, letter);
        } else if sealing.has_key() {
            outbound.write(udp, sealing, to, &letter, &mut counters.outgoing);
        }
    }

    /// Returns the place of the frame in a datagram, or `None` for a greeting.
    fn open(
        &mut self,
        place: Range<usize>,
        source: SocketAddr,
    ) -> Result<Option<Range<usize>>, Barred> {
        let from = SocketPeer::contact(source);
        if from.is_nowhere() || from == self.node.me().to_contact() {
            return Err(Barred::Source);
        }
        let datagram = self.udp.inbox(place.clone());
        let opened = self.sealing.open(datagram, source);
        let reply = match &opened {
            Ok(Opened::Frame(frame)) => {
                return Ok(Some(place.start + frame.start..place.start + frame.end));
            }
            Ok(Opened::Greeting { reply }) => reply.clone(),
            Err(Barred::NoSession) => Sealing::unknown(datagram),
            Err(_) => None,
        };
        if let Some(reply) = reply {
            greet(&self.udp, from, &reply, &mut self.counters.outgoing);
        }
        self.outbound.send_waiting(&mut self.sealing, from);
        opened.map(|_| None)
    }

    /// Repeats greetings that were not answered.
    fn repeat_greetings(&mut self) {
        self.next_tick = None;
        let Self { sealing, outbound, udp, counters, .. } = self;
        let (count, mut greeted) = (&mut counters.outgoing, Vec::new());
        let lost = sealing.tick(|to, greeting| {
            greet(udp, to, greeting, count);
            greeted.push(to);
        });
        count.unanswered += lost as u64;
        // Their answer may have come from another address.
        greeted.into_iter().for_each(|to| outbound.send_waiting(sealing, to));
    }

    /// Passes an event to the machine and carries out its effects in order.
    fn step(&mut self, event: Event<SocketPeer, X>, step: Step<X::Timer>) {
        self.handle(event);
        let Self { effects, outbound, sealing, udp, timers, counters, ends, .. } = self;
        let Counters { outgoing, work, .. } = counters;
        work.overflows += u64::from(effects.overflow());
        work.undone_changes += u64::from(effects.undone_changes());
        for effect in effects.drain() {
            match effect {
                Effect::Send { to, message } => {
                    outbound.send(udp, sealing, &to, &message, outgoing);
                }
                Effect::Arm { timer, after } => {
                    work.skipped_periods += timers.arm(timer, after, Instant::now(), step);
                }
                Effect::Disarm { timer } => timers.disarm(timer),
                Effect::Notify(notice) if ends.followed.take(&notice) => {}
                Effect::Notify(notice) => {
                    work.notices += 1;
                    work.missed += u64::from(is_missed(&ends.notices, notice));
                }
            }
        }
    }

    fn handle(&mut self, event: Event<SocketPeer, X>) {
        let Self { node, random, effects, tape, counters, .. } = self;
        match tape {
            None => node.handle(event, random, effects),
            Some(tape) => {
                let recorded = tape.step(node, event, random, effects);
                counters.work.unrecorded += u64::from(!recorded);
            }
        }
    }

    /// Requests that are still waiting no longer wait for room, so that the machine can refuse them by a notice.
    fn take_last_requests(&mut self) {
        while let Some(request) = self.take_request() {
            self.serve(request);
        }
    }

    /// Waits for a moment if there are messages for nodes that have not answered yet.
    async fn await_answers(&mut self) {
        let end = Instant::now() + LAST_WAIT;
        while self.sealing.waiting() > 0 {
            self.publish();
            let Work { notices, missed, .. } = self.counters.work;
            tokio::select! {
                () = self.intake.ready(&self.udp, &self.ends.notices, notices - missed) => {
                    self.take_datagrams();
                }
                () = passing(self.next_tick) => self.repeat_greetings(),
                () = sleep_until(end) => return,
            }
        }
    }

    fn finish(mut self) -> Finished<X> {
        self.counters.outgoing.unanswered += self.sealing.waiting() as u64;
        self.publish();
        let Self { node, counters, tape, .. } = self;
        tracing::info!(me = %node.me(), "stopped");
        let trace = tape.map(|tape| tape.finish(&node));
        Finished { node, counters, trace }
    }
}

/// Whether the notice was dropped because the queue is full. If the application has dropped its end of the
/// queue, it does not miss the notice.
fn is_missed<N>(notices: &mpsc::Sender<N>, notice: N) -> bool {
    matches!(notices.try_send(notice), Err(TrySendError::Full(_)))
}

/// Waits until the deadline. Without a deadline it never returns.
async fn passing(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => sleep_until(deadline).await,
        None => future::pending().await,
    }
}
