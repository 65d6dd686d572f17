//! Reports the size of the cluster, and the mean, minimum and maximum of a number that each member
//! configures (its *value*).
//!
//! A node with a full member list computes these from the list. A node in an *overlay* knows only a
//! few neighbours, so it relies on estimates from rounds of gossip averaging or from random walks.

use alloc::vec::Vec;

use rumormill_contract::SocketPeer;
use rumormill_protocols::analysis::size::sampled;
use rumormill_protocols::protocols::sample_and_collide::{Failure, Notice as Sampling};
use rumormill_protocols::protocols::{averaging, system_size};
use rumormill_protocols::stacks::size_estimator::Notice;

use crate::cluster::config::layers::MachineSettings;
use crate::cluster::config::{VALUE_TAG, from_millionths, millionths};
use crate::cluster::context::Cx;
use crate::cluster::view::NodeView;
use crate::cluster::{Config, Event, Member, Warning};

/// The confidence level of a size estimate from random-walk samples.
const CONFIDENCE: f64 = 0.95;

/// A node that has no estimate yet warns after this many failed rounds. Joining in the middle of a
/// round does not count as a failure, since a new node waits for the next round.
const FAILURES_TO_WARN: u64 = 3;

/// A confidence interval for the number of live members. With a member list, both ends are the
/// number on that list.
///
/// In an overlay, the interval contains the true size with a probability of 96.1 %. That
/// probability is lower under heavy churn or message loss, and in clusters of fewer than twelve
/// nodes.
#[derive(Clone, Copy, PartialEq, Debug)]
#[non_exhaustive]
pub struct Size {
    /// The lower end.
    pub low: u64,
    /// The upper end; `u64::MAX` if it is unknown.
    pub high: u64,
    /// A lower bound on the probability that the interval contains the size.
    pub confidence: f64,
    /// The number of random walks. `None` unless the size was estimated by sampling.
    pub samples: Option<u32>,
}

/// The [values](Config::value) of the live members.
#[derive(Clone, Copy, PartialEq, Debug)]
#[non_exhaustive]
pub struct Aggregate {
    /// The mean of the values.
    pub mean: f64,
    /// The least value.
    pub min: f64,
    /// The greatest value.
    pub max: f64,
}

#[derive(Default)]
pub(crate) struct Estimator {
    /// The latest result of an overlay's estimator.
    estimate: Option<(Size, Aggregate)>,
    failures: u64,
}

impl Estimator {
    pub(crate) fn size(&self, view: &NodeView) -> Option<Size> {
        if view.is_overlay() {
            return self.estimate.map(|(size, _)| size);
        }
        let live = view.members().into_iter().filter(Member::is_live).count() as u64;
        Some(Size { low: live, high: live, confidence: 1.0, samples: None })
    }

    pub(crate) fn aggregate(&self, view: &NodeView) -> Option<Aggregate> {
        if view.is_overlay() {
            return self.estimate.map(|(_, aggregate)| aggregate);
        }
        let values: Vec<_> = view.members().iter().filter(|it| it.is_live()).map(value).collect();
        let sum: i128 = values.iter().copied().map(i128::from).sum();
        Some(Aggregate {
            mean: sum as f64 / 1e6 / values.len() as f64,
            min: from_millionths(*values.iter().min()?),
            max: from_millionths(*values.iter().max()?),
        })
    }

    pub(crate) fn on_notice(&mut self, cx: &mut Cx<'_>, notice: Notice<SocketPeer>) {
        match notice {
            Notice::Size(system_size::Notice::Estimated { averaged, low, high }) => {
                let confidence = cx.view.config.census().size.confidence(averaged.parts.len());
                let size = Size { low, high, confidence, samples: None };
                let [mean, min, max] =
                    [averaged.average, averaged.least, averaged.greatest].map(from_millionths);
                self.estimate = Some((size, Aggregate { mean, min, max }));
                cx.metrics.estimates += 1;
                cx.events.push(Event::SizeEstimated(size));
            }
            Notice::Averaging(averaging::Notice::Broken { .. }) => {
                cx.metrics.failed_estimates += 1;
                self.failures += 1;
                if self.estimate.is_none() && self.failures == FAILURES_TO_WARN {
                    cx.events.warn(Warning::NoSizeEstimate);
                }
            }
            Notice::Averaging(averaging::Notice::Refused { refusal, .. }) => {
                cx.metrics.refuse(refusal);
            }
            Notice::Sampling(Sampling::Collided { samples, collisions }) => {
                let size = sampled(samples, collisions.into(), CONFIDENCE).map(|size| Size {
                    low: size.low,
                    high: size.high.unwrap_or(u64::MAX),
                    confidence: CONFIDENCE,
                    samples: Some(samples),
                });
                cx.events.push(Event::SizeSampled(size.ok_or(Failure::Walks)));
            }
            Notice::Sampling(Sampling::Failed(why)) => cx.events.push(Event::SizeSampled(Err(why))),
            Notice::Averaging(_) | Notice::Size(_) | Notice::Sampling(_) => {}
        }
    }
}

/// The value of a member, in millionths.
fn value(member: &Member) -> i64 {
    let value = member.tag(VALUE_TAG).and_then(|value| value.parse().ok());
    value.filter(|value| Config::VALUES.contains(value)).map_or(0, millionths)
}
