//! Rules for how long a node spreads a rumor. A rumor is *hot* while the node still spreads it.
//!
//! This module is internal.
#![doc(hidden)]

use core::num::NonZeroU16;

use rumormill_contract::Bias;
use serde::{Deserialize, Serialize};

/// How long a rumor stays hot: the rule by which a node stops spreading it.
///
/// In "Epidemic Algorithms for Replicated Database Maintenance" (Demers et al. 1987, section 1.4),
/// a site loses interest in a rumor when it contacts sites that already know it. The variants of
/// the paper are parameters here. Rules that the paper leaves open:
/// - A node decides once per period whether a rumor stays hot, even if it sent the rumor to several
///   peers. The paper does this for pulls (Table 3, footnote); here it applies to pushes too.
/// - A receiver can send *feedback* on whether it *needed* a rumor. A rumor counts as needed if the
///   receiver first learned it in the receiver's current period. So if two copies of a new rumor
///   arrive in one period, both count as needed. This matches the paper's tables if all nodes act
///   at the same time. A receiver that rejects a rumor reports it as not needed.
/// - A pull requests all of the peer's hot rumors, without listing the rumors that the requester
///   already has. This matches the paper's Table 3.
/// - A push-pull exchange does list the requester's rumors. The peer does not send the listed
///   rumors back, and the exchange does not count towards its losing interest in them.
/// - Feedback that is lost or late has no effect. So a rumor without any feedback stays hot.
/// - A node accepts feedback from a peer only if it sent rumors to that peer in this period. Other
///   feedback is rejected ([`Notice::FeedbackRefused`](rumormill_contract::rumor::Notice::FeedbackRefused)).
///   Feedback on a rumor that was not sent is ignored.
/// - Feedback is trusted. A peer that always claims to need a rumor keeps it hot for ever. A peer
///   that always denies it can stop the rumor early, unless another peer needs it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Interest {
    /// For ever.
    ForEver,
    /// For a fixed number of periods.
    Periods(NonZeroU16),
    /// Until other nodes know it.
    Mongering(Mongering),
}

/// A variant of rumor mongering.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Mongering {
    /// The paper's k: the number of *useless* periods after which the node stops spreading a rumor.
    /// Roughly, a period is useless if sending the rumor helped no peer; `response` gives the exact
    /// rule. With `Removal::Coin`, k is the mean number.
    pub k: NonZeroU16,
    /// Which periods are useless.
    pub response: Response,
    /// How useless periods end the interest.
    pub removal: Removal,
}

/// Which periods are useless. A period in which the rumor was not sent does not count.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Response {
    /// Each receiver reports whether it needed the rumor, meaning that the rumor was unknown to it
    /// at the start of its current period. A period is useful if at least one peer needed the
    /// rumor, and useless if all feedback is negative. A period without feedback does not count.
    Feedback,
    /// There is no feedback. Every period in which the rumor was sent is useless.
    Blind,
}

/// How useless periods end the interest.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Removal {
    /// After k useless periods in a row; a useful period resets the count. The paper describes this
    /// reset only for pulls, but the reset also reproduces its results for pushes (Table 1).
    Counter,
    /// After k useless periods in total.
    CounterWithoutReset,
    /// After each useless period with probability 1/k.
    Coin,
}

impl Interest {
    /// Whether receivers send feedback.
    #[must_use]
    pub fn has_feedback(self) -> bool {
        matches!(self, Self::Mongering(Mongering { response: Response::Feedback, .. }))
    }

    /// Whether the interest depends on the result of sending.
    #[must_use]
    pub fn is_mongering(self) -> bool {
        matches!(self, Self::Mongering(_))
    }
}

/// Converts `Some(n)` to `Periods(n)`, and `None` to `ForEver`.
impl From<Option<NonZeroU16>> for Interest {
    fn from(periods: Option<NonZeroU16>) -> Self {
        periods.map_or(Self::ForEver, Self::Periods)
    }
}

impl Mongering {
    /// The probability that a useless period ends the interest, with [`Removal::Coin`].
    #[must_use]
    pub fn chance(self) -> Bias {
        Bias::new(1, self.k.get().into()).expect("k is at least 1")
    }
}
