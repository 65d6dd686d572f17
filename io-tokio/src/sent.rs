//! The progress of a confirmed send.
//!
//! A message's *reach* is the number of recipients known to have it. The sender either counts their
//! acknowledgements, or infers the number from a random sample of them.

use std::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_contract::reach::{Millionths, Outcome, Reach};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::runtime::Runtime;

/// The progress of a confirmed send. If this is dropped, the message still spreads, but nothing is reported about it.
#[derive(Debug)]
pub struct Sent {
    progress: Receiver,
    /// When the message was sent.
    since: Instant,
    /// For how long acknowledgements are counted.
    counted_for: Duration,
    /// The node's runtime, which provides timers to callers outside tokio.
    runtime: Runtime,
}

pub(crate) type Receiver = watch::Receiver<Progress>;

/// What is known about a message.
#[derive(Debug)]
pub(crate) struct Progress {
    number: u64,
    /// The members that were counted one by one.
    counted: Reach<SocketPeer>,
    /// How many members have the message according to a sample, and the error probability.
    sampled: Option<(u32, Millionths)>,
    outcome: Option<Outcome<SocketPeer>>,
}

impl Sent {
    /// A message that has just left, and whose outcome comes within `timeout`.
    pub(crate) fn new(progress: Receiver, timeout: Duration, runtime: Runtime) -> Self {
        // The protocol counts late acknowledgements for one more timeout.
        let counted_for = timeout.saturating_mul(2);
        Self { progress, since: Instant::now(), counted_for, runtime }
    }

    /// The sequence number of the message.
    #[must_use]
    pub fn number(&self) -> u64 {
        self.progress.borrow().number
    }

    /// The current lower bound on the recipients that have the message.
    #[must_use]
    pub fn reach(&self) -> Reach<SocketPeer> {
        self.progress.borrow().reach()
    }

    /// Waits until this share of the recipients has the message. Returns `false` if no further acknowledgement will be
    /// counted: twice the timeout has passed, or the node has stopped.
    pub async fn at(&self, share: f64) -> bool {
        let mut progress = self.progress.clone();
        let reached = async {
            progress.wait_for(|progress| progress.reach().is_at_least(share)).await.is_ok()
        };
        let left = self.counted_for.saturating_sub(self.since.elapsed());
        self.runtime.timeout(left, reached).await.unwrap_or(false)
    }

    /// Waits for the outcome, which comes within the timeout. If the node stops first, it is [`Outcome::Open`].
    pub async fn outcome(&self) -> Outcome<SocketPeer> {
        let mut progress = self.progress.clone();
        let ended = progress.wait_for(|progress| progress.outcome.is_some()).await;
        let outcome = ended.ok().and_then(|progress| progress.outcome.clone());
        outcome.unwrap_or_else(|| Outcome::Open(self.reach()))
    }
}

impl Progress {
    /// Returns the counted reach or the sampled estimate, whichever is greater. The two must not be
    /// added, since they may include the same members.
    fn reach(&self) -> Reach<SocketPeer> {
        let counted = self.counted.clone();
        match self.sampled {
            Some((have, error)) if have > counted.have => Reach { have, doubt: error, ..counted },
            _ => counted,
        }
    }
}

/// The node's end of a [`Sent`].
#[derive(Debug)]
pub(crate) struct Reporter(watch::Sender<Progress>);

impl Reporter {
    pub(crate) fn new(number: u64, counted: Reach<SocketPeer>) -> (Self, Receiver) {
        let (write, read) =
            watch::channel(Progress { number, counted, sampled: None, outcome: None });
        (Self(write), read)
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.0.is_closed()
    }

    pub(crate) fn acknowledge(&self, member: &SocketPeer) {
        self.0.send_if_modified(|progress| progress.counted.add(member));
    }

    pub(crate) fn end(&self, outcome: &Outcome<SocketPeer>) {
        self.0.send_modify(|progress| {
            progress.sampled = Some((outcome.reach().have, outcome.reach().doubt));
            progress.outcome = Some(outcome.clone());
        });
    }
}
