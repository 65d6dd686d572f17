//! Estimates the cluster size for nodes that have no full member list. It also computes the mean of
//! a value that each node supplies.
//!
//! In the diagram, each `name: Type` is a layer, and the arrows are requests and notices.
//!
//! ```text
//!              application
//!   supply │  ▲ estimated     estimate │  ▲ collided
//!          │  size: SystemSize         ▼  │
//!          ▼  ▲ averaged         sampling: SampleAndCollide
//!   averaging: Averaging                  ▲ sampled
//!                                         │ wanted ▼   (walks of the overlay)
//! ```
//!
//! Push-pull averaging estimates the size continuously, with one exchange in each period. It
//! restarts regularly, and each run (an *epoch*) yields a confidence interval for the size. Layers
//! that compute a fanout from the size use the interval's upper bound. Sample & Collide estimates
//! the size on request, from how often random walks end at the same node. This gives an independent
//! second estimate.

use core::num::NonZeroU32;

use rumormill_contract::{Peer, Route, Ticks, stack};
use serde::{Deserialize, Serialize};

use crate::protocols::averaging::{self, Averaging};
use crate::protocols::sample_and_collide::{self, SampleAndCollide};
use crate::protocols::system_size::{self, SystemSize};

stack! {
    /// Estimates the cluster size by push-pull averaging, and by Sample & Collide.
    pub struct SizeEstimator<P> notifies Notice<P> {
        averaging: Averaging(Averaging<P>) => route_averaging,
        size: Size(SystemSize) => route_size,
        sampling: Sampling(SampleAndCollide<P>) => route_sampling,
    }
}

/// What the layers report.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// Interrupted epochs, and refused messages.
    Averaging(averaging::Notice<P>),
    /// The result of an epoch.
    Size(system_size::Notice),
    /// The result of sampling.
    Sampling(sample_and_collide::Notice),
}

/// The settings of the layers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// Averaging.
    pub averaging: averaging::Settings,
    /// How the size is computed from the results of averaging.
    pub size: system_size::Settings,
    /// Sample & Collide.
    pub sampling: sample_and_collide::Settings,
}

/// The number 1 in fixed-point form. To estimate the size `n`, one node starts with this value and
/// all others with 0. Averaging then leaves each node with `UNIT / n`.
///
/// For a million nodes, that is still about 2^28. The relative rounding error after a hundred
/// exchanges is therefore below one millionth.
const UNIT: u64 = 1 << 48;

impl Settings {
    /// Returns the settings for a cluster of at most `most` nodes. A node starts one exchange and
    /// up to four walks per `period`, which must be several round trips long.
    #[must_use]
    pub fn every(period: Ticks, most: u32) -> Self {
        let digits = libm::log(f64::from(most.max(2)));
        // The rounds until all nodes have heard of a new epoch. Push-pull gossip reaches n nodes in
        // about log3(n) + log2(ln n) rounds. `digits` is ln n.
        let young = 4 + libm::ceil(0.5 * digits + libm::log2(digits.max(1.0))) as u16;
        // The rounds until the average has converged. Initially one node holds the whole value.
        // Each period multiplies the variance by 0.303, or by 0.5 under heavy loss.
        let rounds = young + 10 + libm::ceil(1.5 * digits) as u16;
        Self {
            averaging: averaging::Settings {
                period,
                answer: Ticks((period.0 / 4).max(1)),
                // With a fifth of the messages lost, a node abandons one exchange in three
                // thousand.
                tries: 8,
                patience: 3,
                // A new node waits this many periods to hear of a running epoch. Once other nodes
                // know it, it is contacted in each period with probability 1 - 1/e, so ten periods
                // almost always suffice.
                listens: 10,
                young,
                rounds,
                rest: 5,
                epochs: NonZeroU32::MAX,
                // A node receives one exchange per period on average, and an epoch lasts `rounds +
                // rest` periods. Allow three times the expected number of exchanges.
                met: 3 * (rounds + 5),
                counts: 12,
                tickets: u32::MAX,
                unit: UNIT,
            },
            size: system_size::Settings { unit: UNIT, trim: 2 },
            sampling: sample_and_collide::Settings {
                period,
                // The relative error is about 1 / sqrt(collisions), here 10 %.
                collisions: 100,
                walks: 4,
                // This limit suffices for clusters of up to 84,000 nodes, in which a hundred
                // collisions take about 4,096 distinct samples.
                seen: 4096,
                failures: 400,
            },
        }
    }
}

impl<P: Peer> SizeEstimator<P> {
    /// Creates the estimator. `value` is this node's contribution to the cluster-wide mean.
    #[must_use]
    pub fn new(settings: Settings, value: i64) -> Self {
        Self {
            averaging: Averaging::new(settings.averaging, value),
            size: SystemSize::new(settings.size),
            sampling: SampleAndCollide::new(settings.sampling),
        }
    }

    /// An observer: a node that is not counted.
    #[must_use]
    pub fn aside(settings: Settings) -> Self {
        let averaging = Averaging::aside(settings.averaging.clone());
        Self { averaging, ..Self::new(settings, 0) }
    }
}

fn route_averaging<P: Peer>(notice: averaging::Notice<P>) -> Route<Request<P>, Notice<P>> {
    match notice {
        averaging::Notice::Averaged(averaged) => {
            Route::Layer(Request::Size(system_size::Request(averaged)))
        }
        other => Route::Application(Notice::Averaging(other)),
    }
}

fn route_size<P: Peer>(notice: system_size::Notice) -> Route<Request<P>, Notice<P>> {
    Route::Application(Notice::Size(notice))
}

fn route_sampling<P: Peer>(notice: sample_and_collide::Notice) -> Route<Request<P>, Notice<P>> {
    Route::Application(Notice::Sampling(notice))
}
