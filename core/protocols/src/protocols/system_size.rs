//! Turns the results of gossip [`averaging`](super::averaging) into an estimate of the cluster
//! size.
//!
//! Averaging restarts regularly, and each run is called an *epoch*. An epoch yields several
//! independent estimates of the cluster size, called *counts*. This layer sorts them, trims some at
//! each end, and reports the range of the rest as a confidence interval.
//! [`analysis::size::counted`](crate::analysis::size::counted) computes the confidence and states
//! the assumptions. Layers that derive a fanout from the size use the upper bound.
//!
//! A node abandons an averaging exchange if its partner does not answer, which can distort the
//! counts. If this node has abandoned more than [`MOST_GIVEN_UP`] exchanges in an epoch, it reports
//! no size for that epoch.

use rumormill_contract::{Context, Never, Peer, Protocol};
use serde::{Deserialize, Serialize};

use crate::analysis::size::{confidence, counted};
use crate::protocols::averaging::Averaged;

/// The maximum number of exchanges that a node may abandon in an epoch whose counts are used.
///
/// Even at 20 % message loss, a node exceeds this limit in only one epoch out of 20,000.
pub const MOST_GIVEN_UP: u16 = 1;

/// The target confidence of the interval. Estimates are trimmed only as long as the confidence
/// stays at or above this value. A small cluster may miss the target even without trimming, since
/// it has at most one estimate per node.
pub const SURE: f64 = 0.95;

/// Reports the size of the cluster after each epoch.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct SystemSize {
    settings: Settings,
}

/// How the size is computed from the counts.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The fixed-point value of 1 in a count:
    /// [`averaging::Settings::unit`](super::averaging::Settings::unit).
    pub unit: u64,
    /// How many estimates are discarded at each end; fewer if the confidence would fall below
    /// [`SURE`].
    pub trim: u8,
}

/// Passes on the result of an epoch.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Request(pub Averaged);

/// The notices of this layer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Notice {
    /// The upper bound of the size, for other layers.
    AtMost(u32),
    /// The result of an epoch, with the size.
    Estimated {
        /// The result of averaging.
        averaged: Averaged,
        /// The lower bound of the size; 0 if it is unknown.
        low: u64,
        /// The upper bound of the size; `u64::MAX` if it is unknown.
        high: u64,
    },
}

impl<P: Peer> Protocol<P> for SystemSize {
    type Message = Never;
    type Timer = Never;
    type Request = Request;
    type Notice = Notice;

    fn on_message(&mut self, _: &mut Context<'_, P, Self>, _: P, message: Never) {
        match message {}
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, Request(averaged): Request) {
        let trim = self.settings.trimmed(averaged.parts.len());
        let is_sound = averaged.given_up <= MOST_GIVEN_UP;
        let size = is_sound.then(|| counted(&averaged.parts, self.settings.unit, trim)).flatten();
        let high = size.and_then(|size| size.high);
        if let Some(high) = high {
            context.notify(Notice::AtMost(u32::try_from(high).unwrap_or(u32::MAX)));
        }
        let low = size.map_or(0, |size| size.low);
        context.notify(Notice::Estimated { averaged, low, high: high.unwrap_or(u64::MAX) });
    }
}

impl SystemSize {
    /// Creates the estimator.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self { settings }
    }
}

impl Settings {
    /// How many estimates are discarded at each end.
    #[must_use]
    pub fn trimmed(&self, counts: usize) -> usize {
        let is_sure = |&trim: &usize| confidence(counts, trim) >= SURE;
        (1..=usize::from(self.trim)).rev().find(is_sure).unwrap_or(0)
    }

    /// The confidence: a lower bound on the probability that the interval contains the size.
    #[must_use]
    pub fn confidence(&self, counts: usize) -> f64 {
        confidence(counts, self.trimmed(counts))
    }
}
