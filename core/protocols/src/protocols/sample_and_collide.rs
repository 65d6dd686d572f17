//! Size estimation by Sample & Collide (Massoulié, Le Merrer, Kermarrec, Ganesh 2006).
//!
//! The protocol estimates the cluster size by sampling random nodes. A sample that repeats an
//! earlier one is a *collision*; the larger the cluster, the rarer collisions are. Below, `Seen` is
//! the set of sampled nodes, `l` is the number of collisions to wait for, and `N` is the cluster
//! size.
//!
//! ```text
//! repeat
//!   x ← RandomNode()                       ▷ Use random walk
//!   if x ∈ Seen then collisions ← collisions + 1 else Seen ← Seen ∪ {x}
//! until collisions = l
//! estimate N from the number of samples and l
//! ```
//!
//! Details:
//! - [`analysis::size::sampled`](crate::analysis::size::sampled) turns the numbers of samples and
//!   collisions into a confidence interval for `N`.
//! - Each sample is the end of a random walk. Several walks run concurrently, and each period
//!   starts new walks in place of the finished ones. A lost walk is repeated. This adds no bias,
//!   since all walks have the same length and are equally likely to be lost.
//! - Sampling also ends when the limit of remembered nodes is reached. It fails if too many walks
//!   fail.

use alloc::vec::Vec;

use rumormill_contract::{Context, Never, Peer, Protocol, Ticks, as_set};
use serde::{Deserialize, Serialize};

/// The Sample & Collide size estimator.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct SampleAndCollide<P: Peer> {
    settings: Settings,
    /// How many walks are running.
    walks: u8,
    #[serde(rename = "census")]
    estimate: Option<Estimate<P>>,
}

/// The limits of sampling.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The length of a period.
    pub period: Ticks,
    /// The number of collisions at which sampling ends; at least 1. The relative error is about 1 /
    /// √`collisions`.
    pub collisions: u16,
    /// The maximum number of concurrent walks; at least 1.
    pub walks: u8,
    /// The maximum number of different nodes that are remembered.
    pub seen: u16,
    /// The number of failed walks that is tolerated.
    pub failures: u16,
}

/// The state of an estimate.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Estimate<P: Peer> {
    #[serde(serialize_with = "as_set")]
    seen: Vec<P>,
    collisions: u16,
    failures: u16,
}

/// The requests of the application, and the results of walks.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Request<P: Peer> {
    /// Estimates the size of the cluster.
    Estimate,
    /// A walk has ended at the given peer, which becomes the next sample.
    Sampled(P),
    /// A walk has failed.
    Lost,
}

/// The notices of this layer, some of which ask for a response.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Notice {
    /// Requests a random walk. Answer with [`Request::Sampled`] or [`Request::Lost`].
    Wanted,
    /// Sampling has ended.
    Collided {
        /// The number of samples.
        samples: u32,
        /// The number of samples that repeated an earlier sample.
        collisions: u16,
    },
    /// The estimate has failed.
    Failed(Failure),
}

/// Why an estimate has failed.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum Failure {
    /// Another estimate is in progress.
    #[error("a size estimate is already in progress; wait for its result")]
    Busy,
    /// Too many walks have failed.
    #[error("too many random walks have failed")]
    Walks,
}

/// The periodic timer. Armed while an estimate is running.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Period;

impl<P: Peer> Protocol<P> for SampleAndCollide<P> {
    type Message = Never;
    type Timer = Period;
    type Request = Request<P>;
    type Notice = Notice;

    fn on_message(&mut self, _: &mut Context<'_, P, Self>, _: P, message: Never) {
        match message {}
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request<P>) {
        match request {
            Request::Estimate if self.estimate.is_some() => {
                context.notify(Notice::Failed(Failure::Busy));
            }
            Request::Estimate => {
                let seen = Vec::new();
                let collisions = 0;
                let failures = 0;
                self.estimate = Some(Estimate { seen, collisions, failures });
                self.start_walks(context);
            }
            Request::Sampled(peer) => {
                self.walks = self.walks.saturating_sub(1);
                self.record(context, peer);
            }
            Request::Lost => {
                self.walks = self.walks.saturating_sub(1);
                self.fail(context);
            }
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, Period: Period) {
        self.start_walks(context);
    }
}

impl<P: Peer> SampleAndCollide<P> {
    /// Creates an idle estimator.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self { settings, walks: 0, estimate: None }
    }

    /// The number of different nodes and of collisions so far; `None` if no estimate is running.
    #[must_use]
    pub fn drawn(&self) -> Option<(usize, u16)> {
        self.estimate.as_ref().map(|estimate| (estimate.seen.len(), estimate.collisions))
    }

    /// Starts walks until `settings.walks` are running. Each is one `x ← RandomNode()`.
    fn start_walks(&mut self, context: &mut Context<'_, P, Self>) {
        context.set_timer(self.settings.period, Period);
        let most = self.settings.walks.max(1);
        for _ in self.walks..most {
            context.notify(Notice::Wanted);
        }
        self.walks = self.walks.max(most);
    }

    /// Records a sample, and counts a collision if the peer was sampled before. Ends the estimate
    /// once there are enough collisions, or `seen` is full.
    fn record(&mut self, context: &mut Context<'_, P, Self>, peer: P) {
        let Some(estimate) = &mut self.estimate else { return };
        if estimate.seen.contains(&peer) {
            estimate.collisions += 1;
        } else {
            estimate.seen.push(peer);
        }
        let Settings { collisions: enough, seen: most, .. } = self.settings;
        let Estimate { ref seen, collisions, .. } = *estimate;
        if collisions >= enough.max(1) || seen.len() >= usize::from(most) {
            let samples = seen.len() as u32 + u32::from(collisions);
            self.end(context, Notice::Collided { samples, collisions });
        }
    }

    fn fail(&mut self, context: &mut Context<'_, P, Self>) {
        let Some(estimate) = &mut self.estimate else { return };
        estimate.failures = estimate.failures.saturating_add(1);
        if estimate.failures > self.settings.failures {
            self.end(context, Notice::Failed(Failure::Walks));
        }
    }

    fn end(&mut self, context: &mut Context<'_, P, Self>, notice: Notice) {
        self.estimate = None;
        context.cancel_timer(Period);
        context.notify(notice);
    }
}
