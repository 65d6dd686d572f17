//! Delivery requirements and their outcomes.
//!
//! A sender states a [`DeliveryRequirement`], and gets an [`Outcome`] with the [`Reach`]: a lower
//! bound on the recipients that have the message. `protocols::reach`
//! collects the acknowledgements, and `analysis::reach` computes the
//! sample sizes.
//!
//! Fields named `doubt` are error probabilities. With 0, the result is certain.

use alloc::format;
use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{Ticks, as_set};

/// Why a node's member list may be incomplete.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Uncertainty {
    /// The node has no seeds, is alone, and has just started: it may be a restarted member of a
    /// larger cluster. This ends when it meets a member, or after 60 probe intervals. On loopback, it ends
    /// after six.
    #[error("the node has just started alone, and members of an earlier run may still find it")]
    JustStarted,
    /// The requirement counts only live members, but they are not a majority. The node may be on
    /// the smaller side of a partition.
    #[error("the node sees only {live} of {known} members, which is no majority")]
    NoMajority {
        /// The live members, with this node.
        live: u32,
        /// The members that are live or have failed; at least the expected size.
        known: u32,
    },
    /// The list has fewer members than expected, or lacks
    /// members that the node remembers.
    #[error("the node knows only {known} of {}", match .absent {
        0 => format!("{expected} expected members"),
        _ => format!("the {expected} members that it remembers"),
    })]
    #[non_exhaustive]
    BelowExpectedSize {
        /// The members that are live or have failed.
        known: u32,
        /// The expected size.
        expected: u32,
        /// The number of absent members, if they make up
        /// the difference. It is 0 if an expected size is configured.
        absent: u32,
    },
    /// All other members failed so long ago that they are no longer listed.
    #[error("the node has lost all other members")]
    Isolated,
    /// The node was paused for so long that it may have missed new members. This ends when it has
    /// copied another member's list.
    #[error("the node was paused, and has not refreshed its member list yet")]
    Resumed,
}

impl Uncertainty {
    /// Returns [`BelowExpectedSize`](Self::BelowExpectedSize) with these fields.
    #[must_use]
    pub const fn below_expected_size(known: u32, expected: u32, absent: u32) -> Self {
        Self::BelowExpectedSize { known, expected, absent }
    }
}

/// A delivery requirement: which share of the recipients must have a message, with which
/// confidence, and by when.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct DeliveryRequirement {
    /// The share of the recipients that must have the message, above 0 and up to 1.
    pub share: f64,
    /// The highest acceptable probability that [`Outcome::Met`] is reported wrongly, from 0 to
    /// below 1. With 0, every recipient is asked.
    #[doc(alias = "error_probability")]
    pub doubt: f64,
    /// The timeout, after which there is an outcome in any case.
    #[doc(alias = "timeout")]
    pub within: Duration,
}

/// A [`DeliveryRequirement`] as protocols store it: in fixed-point numbers and ticks.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Goal {
    /// The share of the recipients that must have the message.
    pub share: Millionths,
    /// The highest acceptable probability that [`Outcome::Met`] is reported wrongly.
    pub doubt: Millionths,
    /// The timeout, after which there is an outcome in any case.
    pub within: Ticks,
}

/// The error for an invalid delivery requirement.
#[derive(Clone, Copy, PartialEq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum OutOfRange {
    /// The share is not above 0 and up to 1.
    #[error("the share must be above 0 and at most 1, not {0}")]
    Share(f64),
    /// The error probability is negative, or not below 1.
    #[error("the error probability must be at least 0 and below 1, not {0}")]
    Doubt(f64),
    /// The timeout is shorter than one tick.
    #[error("the timeout (`within`) is below the timer resolution, which is 1 ms by default")]
    NoTime,
}

impl DeliveryRequirement {
    /// Converts the requirement for a protocol with this tick length. Rounding never weakens it.
    ///
    /// # Errors
    /// If a field is out of range.
    pub fn in_ticks(&self, tick: Duration) -> Result<Goal, OutOfRange> {
        let &Self { share, doubt, within } = self;
        if !(share > 0.0 && share <= 1.0) {
            return Err(OutOfRange::Share(share));
        }
        if !(0.0..1.0).contains(&doubt) {
            return Err(OutOfRange::Doubt(doubt));
        }
        let ticks = within.as_nanos().checked_div(tick.as_nanos()).unwrap_or_default();
        if ticks == 0 {
            return Err(OutOfRange::NoTime);
        }
        Ok(Goal {
            share: Millionths(libm::ceil(share * MILLION - ROUNDING) as u32),
            doubt: Millionths(libm::floor(doubt * MILLION + ROUNDING) as u32),
            within: Ticks(u32::try_from(ticks).unwrap_or(u32::MAX)),
        })
    }
}

impl Goal {
    /// Converts the goal back into a requirement, given the tick length.
    #[must_use]
    pub fn wanted(&self, tick: Duration) -> DeliveryRequirement {
        let within = tick.saturating_mul(self.within.0);
        DeliveryRequirement { share: self.share.into(), doubt: self.doubt.into(), within }
    }
}

const MILLION: f64 = 1e6;

/// A tolerance for floating-point error, so that a value such as 0.9 is not rounded to the
/// neighbouring millionth.
const ROUNDING: f64 = 1e-3;

/// A share or a probability, in millionths.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct Millionths(pub u32);

impl Millionths {
    /// The value 0.
    pub const ZERO: Self = Self(0);
    /// The value 1.
    pub const ONE: Self = Self(1_000_000);

    /// This share of `members`, rounded up to a whole number.
    #[must_use]
    pub fn of(self, members: u32) -> u32 {
        let exact = u64::from(self.0) * u64::from(members);
        exact.div_ceil(Self::ONE.0.into()).min(members.into()) as u32
    }
}

impl From<Millionths> for f64 {
    fn from(number: Millionths) -> Self {
        Self::from(number.0) / MILLION
    }
}

/// How many recipients have a message: a lower bound, which never falls.
///
/// A member counts once it has delivered the message. It may have crashed since.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound(serialize = "P: Serialize", deserialize = "P: Deserialize<'de>"))]
pub struct Reach<P> {
    /// A lower bound on the recipients that have the message.
    pub have: u32,
    /// The number of recipients when the message was sent, including members that had crashed.
    pub of: u32,
    /// The probability that `have` is an overestimate. It is 0 if `have` was counted rather than
    /// estimated from a sample.
    pub doubt: Millionths,
    /// The members that were asked, and have not acknowledged the message.
    #[serde(serialize_with = "as_set")]
    pub silent: Vec<P>,
}

impl<P> Reach<P> {
    /// How many recipients have the message, at least. If only a sample was asked, this is an
    /// estimate with an [error probability](Self::error_probability).
    #[must_use]
    pub fn acknowledged(&self) -> u32 {
        self.have
    }

    /// The number of recipients when the message was sent, including members that had crashed.
    #[must_use]
    pub fn recipients(&self) -> u32 {
        self.of
    }

    /// The probability that [`acknowledged`](Self::acknowledged) is an overestimate. It is 0 unless
    /// that number was estimated from a sample.
    #[must_use]
    pub fn error_probability(&self) -> f64 {
        self.doubt.into()
    }
}

impl<P: PartialEq> Reach<P> {
    /// The share of the recipients that has the message, from 0 to 1.
    #[must_use]
    pub fn share(&self) -> f64 {
        if self.of == 0 { 1.0 } else { f64::from(self.have) / f64::from(self.of) }
    }

    /// Whether at least this share of the recipients has the message.
    #[must_use]
    pub fn is_at_least(&self, share: f64) -> bool {
        self.share() >= share
    }

    /// Records an acknowledgement, and returns whether `member` was in `silent`. If `have` was
    /// estimated from a sample, it is not increased, since the estimate may already include this
    /// member.
    pub fn add(&mut self, member: &P) -> bool {
        let Some(index) = self.silent.iter().position(|silent| silent == member) else {
            return false;
        };
        self.silent.swap_remove(index);
        if self.doubt == Millionths::ZERO {
            self.have = self.have.saturating_add(1).min(self.of);
        }
        true
    }
}

impl<P> fmt::Display for Reach<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { have, of, doubt, .. } = self;
        if *doubt == Millionths::ZERO {
            return write!(f, "{have} of {of} members have it");
        }
        let percent = 100.0 * f64::from(*doubt);
        write!(
            f,
            "at least {have} of {of} members have it, with an error probability of {percent} %"
        )
    }
}

/// The outcome of a confirmed send. Each message gets exactly one.
///
/// To treat every outcome but `Met` as an error, write [`into_result`](Self::into_result)`()?`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound(serialize = "P: Serialize", deserialize = "P: Deserialize<'de>"))]
#[must_use = "the message may not have reached the required share; check that with `into_result()?`"]
pub enum Outcome<P> {
    /// The required share of the recipients has the message.
    Met(Reach<P>),
    /// Too many recipients have failed, left, restarted or skipped the message.
    ///
    /// A node can report this before the timeout if recipients have left, or have answered that
    /// they cannot acknowledge. It waits for a failed recipient until the timeout, and such a
    /// recipient may still get the message later.
    Missed(Reach<P>),
    /// The timeout has passed, and the message is still spreading. It may reach the required share
    /// later.
    Open(Reach<P>),
}

/// An [`Outcome`] other than `Met`, as an error. The message or write is not taken back: some
/// recipients may have it, and others may still get it.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Unmet<P> {
    /// Too many recipients have failed, left or skipped the message.
    #[error("too many recipients are gone to confirm the delivery: {0}")]
    Missed(Reach<P>),
    /// The timeout has passed, and the message is still spreading.
    #[error("the delivery was not confirmed in time: {0}")]
    Open(Reach<P>),
}

impl<P> Unmet<P> {
    /// How many members have the message.
    #[must_use]
    pub fn reach(&self) -> &Reach<P> {
        match self {
            Self::Missed(reach) | Self::Open(reach) => reach,
        }
    }
}

impl<P> Outcome<P> {
    /// Whether the required share of the recipients has the message.
    #[must_use]
    pub fn is_met(&self) -> bool {
        matches!(self, Self::Met(_))
    }

    /// Returns the reach if the requirement is met.
    ///
    /// # Errors
    /// If the outcome is `Missed` or `Open`.
    pub fn into_result(self) -> Result<Reach<P>, Unmet<P>> {
        match self {
            Self::Met(reach) => Ok(reach),
            Self::Missed(reach) => Err(Unmet::Missed(reach)),
            Self::Open(reach) => Err(Unmet::Open(reach)),
        }
    }

    /// How many members have the message.
    #[must_use]
    pub fn reach(&self) -> &Reach<P> {
        match self {
            Self::Met(reach) | Self::Missed(reach) | Self::Open(reach) => reach,
        }
    }

    /// Calls `next` if this outcome is `Met`, and otherwise returns this outcome. The result is
    /// `Met` only if both outcomes are.
    pub fn then(self, next: impl FnOnce(&Reach<P>) -> Self) -> Self {
        match self {
            Self::Met(reach) => next(&reach).after(&reach),
            Self::Missed(_) | Self::Open(_) => self,
        }
    }

    /// Adds the error probability of an `earlier` step to this outcome, if it is `Met`. The sum
    /// bounds the probability that either step was reported wrongly, even if the two steps are not
    /// independent.
    pub fn after(mut self, earlier: &Reach<P>) -> Self {
        if let Self::Met(reach) = &mut self {
            let doubt = reach.doubt.0.saturating_add(earlier.doubt.0);
            reach.doubt = Millionths(doubt).min(Millionths::ONE);
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;
    use alloc::vec;

    use super::*;

    const TICK: Duration = Duration::from_millis(1);

    fn reach(have: u32, doubt: u32) -> Reach<u8> {
        Reach { have, of: 10, doubt: Millionths(doubt), silent: vec![7, 8] }
    }

    #[test]
    fn a_requirement_in_ticks_is_never_weaker() {
        let wanted = |share, doubt| DeliveryRequirement { share, doubt, within: 5 * TICK };
        let goal = wanted(0.9, 0.001).in_ticks(TICK).expect("a valid requirement");
        let exact = Goal { share: Millionths(900_000), doubt: Millionths(1000), within: Ticks(5) };
        assert_eq!((goal, goal.wanted(TICK)), (exact, wanted(0.9, 0.001)));
        let goal = wanted(1.0 / 3.0, 1.0 / 3.0).in_ticks(TICK).expect("a valid requirement");
        assert_eq!((goal.share, goal.doubt), (Millionths(333_334), Millionths(333_333)));
    }

    #[test]
    fn a_requirement_out_of_range_is_refused() {
        let wanted =
            |share, doubt, within| DeliveryRequirement { share, doubt, within }.in_ticks(TICK);
        assert_eq!(wanted(0.0, 0.0, TICK), Err(OutOfRange::Share(0.0)));
        assert_eq!(wanted(1.1, 0.0, TICK), Err(OutOfRange::Share(1.1)));
        assert!(matches!(wanted(f64::NAN, 0.0, TICK), Err(OutOfRange::Share(_))));
        assert_eq!(wanted(1.0, 1.0, TICK), Err(OutOfRange::Doubt(1.0)));
        assert_eq!(wanted(1.0, 0.0, Duration::ZERO), Err(OutOfRange::NoTime));
    }

    #[test]
    fn a_share_is_rounded_up_to_whole_members() {
        assert_eq!([10, 11, 0].map(|members| Millionths(900_000).of(members)), [9, 10, 0]);
        assert_eq!(Millionths::ONE.of(u32::MAX), u32::MAX);
    }

    #[test]
    fn a_member_is_counted_once() {
        let mut reach = reach(8, 0);
        assert!(reach.add(&7) && !reach.add(&7) && !reach.add(&1));
        assert_eq!((reach.have, &reach.silent[..]), (9, &[8][..]));
        assert!(reach.is_at_least(0.9) && !reach.is_at_least(0.91));
        let mut shown = self::reach(8, 1000);
        assert!(shown.add(&7));
        assert_eq!(shown.have, 8, "it may have been one of the eight");
    }

    #[test]
    fn the_error_probabilities_of_dependent_steps_add_and_the_first_that_is_not_met_ends_them() {
        let met = |doubt| Outcome::Met(reach(9, doubt));
        assert_eq!(met(1000).then(|_| met(500)), met(1500));
        assert_eq!(met(600_000).then(|_| met(500_000)), met(1_000_000));
        let open = || Outcome::Open(reach(3, 0));
        assert_eq!(met(1000).then(|_| open()), open());
        assert_eq!(open().then(|_| unreachable!("the first step is not met")), open());
    }

    #[test]
    fn a_reach_gives_its_error_probability_as_a_fraction() {
        let reach = reach(9, 1000);
        assert_eq!(reach.acknowledged(), 9);
        assert_eq!(reach.recipients(), 10);
        assert_eq!(reach.error_probability(), 0.001);
    }

    #[test]
    fn only_a_met_outcome_is_ok() {
        let outcomes = [Outcome::Met, Outcome::Missed, Outcome::Open].map(|it| it(reach(9, 0)));
        assert_eq!(outcomes.each_ref().map(Outcome::is_met), [true, false, false]);
        assert_eq!(
            outcomes.map(Outcome::into_result),
            [Ok(reach(9, 0)), Err(Unmet::Missed(reach(9, 0))), Err(Unmet::Open(reach(9, 0)))]
        );
    }

    #[test]
    fn a_reach_is_a_sentence() {
        assert_eq!(reach(9, 0).to_string(), "9 of 10 members have it");
        let doubtful = "at least 9 of 10 members have it, with an error probability of 0.1 %";
        assert_eq!(reach(9, 1000).to_string(), doubtful);
    }
}
