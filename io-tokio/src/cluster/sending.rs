//! Broadcasts and confirmed sends that wait for capacity.

use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use rumormill_core::SocketPeer;
use rumormill_core::cluster::{Recipients, Requirement, SendError};
use rumormill_core::reach::Outcome;
use tokio::time::{Instant, timeout};

use super::Cluster;
use super::shared::State;
use crate::Sent;

/// A message with a delivery requirement; see [`Cluster::send`]. Await it for the outcome.
#[derive(Debug)]
#[must_use = "nothing is sent unless this is awaited"]
pub struct ConfirmedSend {
    cluster: Cluster,
    payload: Bytes,
    requirement: Requirement,
}

impl Cluster {
    /// Sends a message to all members, and returns its sequence number. Waits while the cluster is slower than this
    /// node. A node without peers keeps the message until it has one.
    ///
    /// If the future is dropped before it completes, the message was not sent.
    ///
    /// # Errors
    /// If the message is longer than 1 MiB, the node has left, or the wait may be a [deadlock](SendError::Deadlock).
    pub async fn broadcast(&self, payload: impl Into<Bytes>) -> Result<u64, SendError> {
        let payload = payload.into();
        self.in_turn(|state, now| state.endpoint.broadcast(now, payload.clone())).await
    }

    /// Sends a message to all members, and finds out who has it. By default, [all](Recipients::all) members must
    /// acknowledge it within ten seconds.
    ///
    /// An error means that the message was not sent. After any outcome, it may still spread. Up to 1,000 confirmations
    /// are in progress at a time; further calls wait.
    pub fn send(&self, payload: impl Into<Bytes>) -> ConfirmedSend {
        let (cluster, payload) = (self.clone(), payload.into());
        ConfirmedSend { cluster, payload, requirement: Requirement::default() }
    }

    /// As [`in_turn`](Self::in_turn), once a confirmation can begin.
    async fn with_slot<T>(
        &self,
        attempt: impl FnMut(&mut State, Duration) -> Result<T, SendError>,
    ) -> Result<T, SendError> {
        let _turn = self.shared.confirmation_turn.lock().await;
        self.shared.wait(|state, _| state.endpoint.has_confirmation_slot().then_some(())).await;
        self.in_turn(attempt).await
    }

    /// Repeats an attempt while it is blocked, after those of earlier callers.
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
    pub fn confirmed_by(mut self, recipients: Recipients) -> Self {
        self.requirement.recipients = recipients;
        self
    }

    /// Requires this share of the recipients, above 0 and up to 1. Default: 1.
    pub fn share(mut self, share: f64) -> Self {
        self.requirement.share = share;
        self
    }

    /// Allows `Met` to be wrong with this probability, so that a large cluster can be sampled. Default: 0.
    pub fn error_probability(mut self, probability: f64) -> Self {
        self.requirement.error_probability = probability;
        self
    }

    /// Limits the whole time: for the join, for capacity, and for the acknowledgements. Default: ten seconds.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.requirement.timeout = timeout;
        self
    }

    /// Sends the message, and returns its progress instead of waiting for the outcome.
    ///
    /// If the future is dropped before it completes, the message was not sent.
    ///
    /// # Errors
    /// If the message was not sent: [`SendError::NotJoined`] and [`SendError::Blocked`] after the timeout, others at once.
    pub async fn start(self) -> Result<Sent, SendError> {
        let Self { cluster, payload, mut requirement } = self;
        let (begun, limit) = (Instant::now(), requirement.timeout);
        let mut attempt = |state: &mut State, now| {
            let shortest = limit.min(Duration::from_millis(1));
            requirement.timeout = limit.saturating_sub(begun.elapsed()).max(shortest);
            let progress = state.endpoint.send(now, payload.clone(), &requirement)?;
            let (sent, reporter) = Sent::new(progress.number, progress.reach, requirement.timeout);
            // From time to time, so that a message costs no scan of the others.
            if state.confirmations.len().is_multiple_of(64) {
                state.confirmations.retain(|_, reporter| reporter.is_wanted());
            }
            state.confirmations.insert(progress.number, reporter);
            Ok(sent)
        };
        let mut obstacle = SendError::Blocked;
        // While the node joins, broadcasts have their turns.
        let sending = async {
            loop {
                let progress = cluster.shared.progress.notified();
                obstacle = SendError::Blocked;
                match cluster.with_slot(&mut attempt).await {
                    Err(SendError::NotJoined) => obstacle = SendError::NotJoined,
                    result => return result,
                }
                progress.await;
            }
        };
        timeout(limit, sending).await.unwrap_or(Err(obstacle))
    }
}

/// If the future is dropped, the message may have been sent.
impl IntoFuture for ConfirmedSend {
    type Output = Result<Outcome<SocketPeer>, SendError>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send>>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async { Ok(self.start().await?.outcome().await) })
    }
}
