//! Implements `Cluster::broadcast` and `Cluster::send`. Both send a message to all members, and wait while there is
//! backpressure. `send` also collects acknowledgements.
//!
//! A *requirement* says which members must acknowledge a message. The node tracks a limited number of such
//! confirmations at a time, and each takes one *slot*.

use std::ops::RangeInclusive;
use std::time::Duration;

use bytes::Bytes;
use rumormill_contract::SocketPeer;
use rumormill_contract::reach::Outcome;
use rumormill_core::cluster::endpoint::queueing::has_confirmation_slot;
use rumormill_core::cluster::{Recipients, Requirement, SendError};

use super::Cluster;
use super::lines::Line;
use super::requirement::requirement_setters;
use super::shared::{State, countdown};
use super::waiters::BoxFuture;
use crate::sent::{Reporter, Sent};

/// A message with a delivery requirement; see [`Cluster::send`]. Await it for the outcome.
#[derive(Debug)]
#[must_use = "nothing is sent unless this is awaited"]
pub struct ConfirmedSend {
    cluster: Cluster,
    payload: Bytes,
    requirement: Requirement,
}

/// A message that [`Cluster::try_broadcast`] has not sent, and why.
#[derive(Clone, PartialEq, thiserror::Error)]
#[error("{reason}")]
#[non_exhaustive]
pub struct Unsent {
    /// The message.
    pub payload: Bytes,
    /// [`SendError::Blocked`] if the node has no room at the moment.
    pub reason: SendError,
}

/// Shows only the length of the payload, which can have a megabyte.
impl std::fmt::Debug for Unsent {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { payload, reason } = self;
        f.debug_struct("Unsent").field("bytes", &payload.len()).field("reason", reason).finish()
    }
}

impl Cluster {
    /// Sends a message to all members, and returns its sequence number. Waits if this node sends
    /// faster than the cluster can receive. A node without peers keeps the message until a peer
    /// appears.
    ///
    /// If the future is dropped before it completes, the message was not sent.
    ///
    /// Each member gets the messages of one sender once and in order, or `Event::Missed` in their
    /// place. While this node runs, a member that stays reachable and keeps reading misses no
    /// message that is sent after both have become ready. An overlay promises less, and so does
    /// [`skip_lagging`](super::Config::skip_lagging).
    ///
    /// # Failures
    ///
    /// - This node stops waiting for a member that is stalled for the
    ///   [stall timeout](super::Config::stall_timeout). When that member returns, it gets the
    ///   messages that are still stored, and `Missed` for the rest.
    /// - If this node crashes, the survivors exchange its messages, and end up with the same ones.
    ///   Many senders that start at once can overflow the stores, and a survivor then reports what
    ///   it cannot get.
    /// - A message that has arrived only in part is reported as missed after three stall timeouts,
    ///   even if its sender is only paused or cut off.
    /// - Two members that were apart for 13.5 minutes or more, by default, log `long separation`,
    ///   and ask each other for their messages. Neither learns of a sender that has gone meanwhile.
    ///   If a sender has evicted all its messages, the gap is reported when it sends again. The
    ///   members compare their start times for the warning, so skewed clocks can cause or hide it.
    ///
    /// # Limits
    ///
    /// | what | limit |
    /// |---|---|
    /// | messages of one sender that some member lacks | 4 MiB; further calls wait |
    /// | stored messages | 24 MiB on each member, of which at most 8 MiB are messages that all members have. A short message that travels alone counts as a full datagram. |
    /// | how long a sender's messages stay available after its last send | 1,800 gossip intervals, 15 minutes by default |
    /// | senders that a node tracks | 7,500, or 3,900 in an overlay. A sender counts anew each time it starts. A fifth of the number is reserved for members. |
    /// | time until a node can stop tracking an idle sender | 3,600 gossip intervals, 30 minutes by default |
    ///
    /// # Errors
    /// If the message is longer than 1 MiB, the node has left, or the wait may be a [deadlock](SendError::Deadlock).
    pub async fn broadcast(&self, payload: impl Into<Bytes>) -> Result<u64, SendError> {
        let payload = payload.into();
        let sending = self.in_turn(|state, now| state.endpoint.broadcast(now, payload.clone()));
        let sent = sending.await.inspect_err(|error| self.shared.advise(error));
        sent.inspect(|_| self.shared.cork.count_message())
    }

    /// Like [`broadcast`](Self::broadcast), but never waits.
    ///
    /// # Errors
    /// Returns the message wherever `broadcast` would wait or fail. The message does not overtake the calls of
    /// `broadcast` that are waiting.
    pub fn try_broadcast(&self, payload: impl Into<Bytes>) -> Result<u64, Unsent> {
        let payload = payload.into();
        let sent = match self.shared.turn.try_lock() {
            Ok(_turn) => {
                self.shared.update(|state, now| state.endpoint.broadcast(now, payload.clone()))
            }
            Err(_) => Err(SendError::Blocked),
        };
        sent.inspect(|_| self.shared.cork.count_message())
            .map_err(|reason| Unsent { payload, reason })
    }

    /// Broadcasts a message with delivery confirmation. By default, [all](Recipients::all) members must acknowledge it
    /// within ten seconds.
    ///
    /// An error means that the message was not sent. An outcome, even a timeout, does not stop the message from
    /// spreading.
    ///
    /// Up to 1,000 confirmations are in progress at a time; further calls wait. The node reserves some extra capacity,
    /// so that a backlog of messages with one requirement does not block messages with a different requirement.
    ///
    /// The node holds the message back while it cannot trust its member list: while it or its seed
    /// is joining, while it copies a list that has shown it a new or returning member, and in the
    /// cases of [`Uncertainty`](super::Uncertainty). If that lasts until the timeout, the call
    /// fails.
    ///
    /// A sender that restarts forgets its messages, so the application has to send unconfirmed
    /// messages again.
    pub fn send(&self, payload: impl Into<Bytes>) -> ConfirmedSend {
        let cluster = self.clone();
        let payload = payload.into();
        ConfirmedSend { cluster, payload, requirement: Requirement::default() }
    }

    /// Checks the member list as [`send`](Self::send) does, without sending or waiting.
    ///
    /// # Errors
    /// Why a message with this requirement would have to wait, or be refused.
    pub fn check_members(&self, requirement: &Requirement) -> Result<(), SendError> {
        let mut state = self.shared.lock();
        self.shared.read_clock(&mut state, self.shared.start.elapsed());
        state.endpoint.check_members(requirement)
    }

    /// Counts a confirmation that the agent has refused without making the call.
    #[doc(hidden)]
    pub fn count_refusal(&self) {
        self.shared.count_refusal();
    }

    /// Reports that the application has processed this message, for senders that [require it](ConfirmedSend::processed).
    ///
    /// Acknowledge a sender's messages in order. A skipped message counts as never processed.
    pub fn acknowledge(&self, sender: SocketPeer, sequence: u64) {
        self.acknowledge_range(sender, sequence..=sequence);
    }

    /// [Acknowledges](Self::acknowledge) consecutive messages of a sender.
    pub fn acknowledge_range(&self, sender: SocketPeer, sequences: RangeInclusive<u64>) {
        self.shared.update(|state, now| state.endpoint.acknowledge(now, sender, sequences));
    }

    /// Waits for a free confirmation slot, and then runs `attempt` [in turn](Self::in_turn).
    ///
    /// Each requirement has its own queue, so that messages which wait for a failed member delay
    /// neither plain broadcasts nor messages with other recipients.
    async fn with_slot<T>(
        &self,
        requirement: &Requirement,
        mut attempt: impl FnMut(&mut State, Duration) -> Result<T, SendError>,
    ) -> Result<T, SendError> {
        let line = Line::of(Line::Sends, requirement);
        let entering = self.shared.lock().waiters.lines.enter(line);
        let _place = entering.await;
        let has_slot = |state: &State| has_confirmation_slot(&state.endpoint, requirement);
        loop {
            self.shared.wait(|state, _| has_slot(state).then_some(())).await;
            // Check for a slot again: while this message waits behind earlier senders, a message with another
            // requirement may take the free slot.
            let sending =
                self.in_turn(|state, now| has_slot(state).then(|| attempt(state, now)).transpose());
            if let Some(sent) = sending.await? {
                return Ok(sent);
            }
        }
    }

    /// Waits behind earlier senders, and then repeats `attempt` until it is no longer blocked.
    async fn in_turn<T>(
        &self,
        mut attempt: impl FnMut(&mut State, Duration) -> Result<T, SendError>,
    ) -> Result<T, SendError> {
        let _turn = self.shared.turn.lock().await;
        let is_final = |result: &_| !matches!(result, Err(SendError::Blocked));
        let result = self.shared.wait(|state, now| Some(attempt(state, now)).filter(is_final));
        result.await.inspect(|_| self.shared.work.notify_one())
    }
}

impl ConfirmedSend {
    /// Counts only these members.
    pub fn confirmed_by(mut self, recipients: impl Into<Recipients>) -> Self {
        self.requirement.recipients = recipients.into();
        self
    }

    requirement_setters! {
        recipients: "recipients",
        sender: "sender",
        trusted_even_if: "the node has not joined, or the list",
    }

    /// Counts a member only when its application has [acknowledged](Cluster::acknowledge) the message.
    pub fn processed(mut self) -> Self {
        self.requirement.processed = true;
        self
    }

    /// Replaces the whole requirement.
    pub fn require(self, requirement: Requirement) -> Self {
        Self { requirement, ..self }
    }

    /// Allows `Met` to be wrong with this probability, so that a large cluster can be sampled. Default: 0.
    ///
    /// The message still goes to all members, but only a random sample is asked to acknowledge it.
    /// The bound assumes that delivery does not depend on which members are in the sample. For
    /// several messages, the probability that any `Met` is wrong is at most the sum of their error
    /// probabilities.
    pub fn error_probability(mut self, probability: f64) -> Self {
        self.requirement.error_probability = probability;
        self
    }

    /// Sends the message, and returns its progress instead of waiting for the outcome.
    ///
    /// If the future is dropped before it completes, the message was not sent.
    ///
    /// # Errors
    /// If the message was not sent. A [transient](SendError::is_transient) error is retried until
    /// the timeout, and then returned. Other errors are returned at once.
    pub async fn start(self) -> Result<Sent, SendError> {
        let Self { cluster, payload, mut requirement } = self;
        let limit = requirement.timeout;
        let requested = requirement.clone();
        let time_left = countdown(limit);
        let mut attempt = |state: &mut State, now| {
            requirement.timeout = time_left();
            cluster.shared.read_clock(state, now);
            let progress = state.endpoint.send(now, payload.clone(), &requirement)?;
            let (reporter, receiver) = Reporter::new(progress.number, progress.reach);
            state.waiters.add_message(progress.number, reporter);
            Ok(Sent::new(receiver, requirement.timeout, cluster.shared.runtime.clone()))
        };
        let mut last_error = SendError::Blocked;
        // An attempt fails with a transient error while the node is still joining. The loop gives
        // up its place in the queue of senders between attempts, so that plain broadcasts can
        // proceed.
        let sending = async {
            loop {
                let progress = cluster.shared.progress.notified();
                last_error = SendError::Blocked;
                match cluster.with_slot(&requested, &mut attempt).await {
                    Err(error) if error.is_transient() => last_error = error,
                    result => return result,
                }
                progress.await;
            }
        };
        let result = cluster.shared.runtime.timeout(limit, sending).await;
        result.unwrap_or(Err(last_error)).inspect_err(|error| cluster.shared.report_refusal(error))
    }
}

/// If the future is dropped, the message may have been sent.
impl IntoFuture for ConfirmedSend {
    type Output = Result<Outcome<SocketPeer>, SendError>;
    type IntoFuture = BoxFuture<Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async { Ok(self.start().await?.outcome().await) })
    }
}
