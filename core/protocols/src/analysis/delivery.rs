//! Plans a confirmed broadcast, and predicts its cost.
//!
//! [`plan`] takes a delivery requirement and a cluster, and returns the sample size, the fanout of
//! the broadcast, and the expected time and messages:
//!
//! - **Fanout.** If each node reaches `ln(size) + c` targets on average, where `c` is a safety
//!   margin, a broadcast reaches all members with probability `exp(-exp(-c))`. The plan uses
//!   `c = 2`, and raises the fanout to compensate for lost messages and crashed members.
//! - **Time.** The broadcast grows as a [flood](super::horizon) with that fanout. Members that the
//!   flood misses get the message from a neighbour, about a period later.
//! - **Confirmation.** While the message spreads, the sender asks a random sample of members to
//!   acknowledge it. Both the request and its reply can be lost, so an attempt succeeds with
//!   probability `(1 - loss)²`. The sender retries after [some periods](gap). If all members are
//!   asked, the first request is piggybacked on the message.
//!
//! The model assumes that all members know each other, that losses are independent, and that every
//! member is equally likely to have crashed. It is our own derivation. Each hop of the flood is
//! computed from the expected result of the previous hop. This ignores random variation, so short
//! times in small clusters are approximate.

use core::time::Duration;

use rumormill_contract::MAX_FANOUT;
use rumormill_contract::reach::{DeliveryRequirement, Millionths};

use super::horizon::{Flood, Links};
use super::reach::{SampleSize, few_are_silent, most_shown, question};
use crate::protocols::reach::poll::gap;

/// A cluster in which every node has the full member list.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Group {
    /// The number of members, including crashed ones, at least 1.
    pub size: u32,
    /// The share of the members that has crashed unnoticed, from 0 to below 1.
    pub crashed: f64,
    /// The probability that a message between two members is lost, from 0 to below 1.
    pub loss: f64,
    /// The one-way latency between two members.
    pub latency: Duration,
    /// The minimum interval between two acknowledgement requests to the same member.
    pub period: Duration,
}

/// The parameters and the expected cost of a confirmed broadcast.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Plan {
    /// The sample of members that are asked for an acknowledgement.
    pub question: SampleSize,
    /// How many acknowledgement requests to one member fit into the timeout.
    pub tries: u32,
    /// The mean fanout of the broadcast.
    pub fanout: f64,
    /// The expected time until the requirement is met, if it is met.
    pub time: Duration,
    /// The expected number of messages of the broadcast: copies and acknowledgements.
    pub broadcast: f64,
    /// The expected number of messages of the confirmation: acknowledgement requests and
    /// acknowledgements.
    pub proof: f64,
}

/// The error of [`plan`].
#[derive(Clone, Copy, PartialEq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Refused {
    /// The cluster or the delivery requirement is invalid.
    #[error(
        "shares and probabilities must be between 0 and 1, and the cluster needs a live member"
    )]
    OutOfRange,
    /// The delivery requirement cannot be met.
    #[error(
        "the delivery requirement cannot be confirmed; the nearest feasible one is a share of {} \
         with an error probability of {} within {:?}",
        nearest.share, nearest.doubt, nearest.within
    )]
    Infeasible {
        /// The nearest requirement that can be met.
        nearest: DeliveryRequirement,
    },
}

/// The safety margin `c` in the fanout `ln(size) + c`. The broadcast layers use the same value.
const MARGIN: f64 = 2.0;

/// Plans a broadcast that meets this delivery requirement.
///
/// # Errors
/// If the cluster cannot meet the requirement: too many members have crashed, or the timeout is
/// shorter than a round trip.
pub fn plan(requirement: &DeliveryRequirement, cluster: &Group) -> Result<Plan, Refused> {
    let goal = requirement.in_ticks(Duration::from_nanos(1)).map_err(|_| Refused::OutOfRange)?;
    let &Group { size, crashed, loss, latency, period } = cluster;
    let is_share = |number: f64| (0.0..1.0).contains(&number);
    if size == 0 || !is_share(crashed) || !is_share(loss) {
        return Err(Refused::OutOfRange);
    }
    let others = size - 1;
    let alive = f64::from(size) * (1.0 - crashed);
    let shortest = 2 * latency;
    let tries = tries(requirement.within.saturating_sub(shortest), period);
    let lost = 1.0 - (1.0 - loss) * (1.0 - loss);
    let silence = crashed + (1.0 - crashed) * libm::pow(lost, tries.into());
    let needed = goal.share.of(size);
    let shown = question(others, needed.saturating_sub(1), requirement.doubt, silence, others);
    let is_possible = f64::from(needed) <= libm::ceil(alive) && requirement.within >= shortest;
    let Some(question) = shown.filter(|_| is_possible) else {
        let most = (libm::floor(alive) as u32).max(1);
        let most = most.min(1 + most_shown(others, requirement.doubt, silence, others));
        let share = requirement.share.min(f64::from(most) / f64::from(size));
        let within = requirement.within.max(shortest);
        return Err(Refused::Infeasible {
            nearest: DeliveryRequirement { share, within, ..*requirement },
        });
    };
    // If all members are asked, the first request travels with the message, so only its
    // acknowledgement can be lost.
    let message_asks = question.asked == others;
    let unanswered = |tries: u32| match tries {
        0 => 1.0,
        _ if message_asks => crashed + (1.0 - crashed) * loss * libm::pow(lost, (tries - 1).into()),
        _ => crashed + (1.0 - crashed) * libm::pow(lost, tries.into()),
    };
    let arrives = (1.0 - loss) * (1.0 - crashed);
    let fanout = (libm::log(f64::from(size)) + MARGIN) / arrives;
    let fanout = fanout.min(MAX_FANOUT as f64).min(others.into());
    let spread = spread(alive, fanout, 1.0 - arrives, needed);
    let mut time = (spread.hops + 1.0) * latency.as_secs_f64();
    time += spread.missed * period.as_secs_f64();
    let is_met = |round| few_are_silent(question.asked, question.silent, unanswered(round));
    let mut proof = 0.0;
    for round in 0..tries {
        let waits = 1.0 - is_met(round) / is_met(tries).max(f64::MIN_POSITIVE);
        let messages = if message_asks && round == 0 { 1.0 - crashed } else { 1.0 + arrives };
        proof += waits * f64::from(question.asked) * unanswered(round) * messages;
        time += waits * f64::from(gap(round)) * period.as_secs_f64();
    }
    Ok(Plan {
        question,
        tries,
        fanout,
        time: Duration::from_secs_f64(time),
        broadcast: alive * (fanout + 1.0),
        proof,
    })
}

/// How many acknowledgement requests to a member fit into this time, up to [`MOST_TRIES`].
fn tries(time: Duration, period: Duration) -> u32 {
    let mut at = Duration::ZERO;
    let fits = |tries: &u32| {
        at += period.saturating_mul(gap(*tries));
        at <= time
    };
    1 + (1..MOST_TRIES).take_while(fits).count() as u32
}

/// The maximum number of acknowledgement requests per member that a plan considers. More would not
/// change the result.
const MOST_TRIES: u32 = 100;

/// How a broadcast spreads.
struct Spread {
    /// The number of hops until enough members have the message, or until the flood dies out.
    hops: f64,
    /// The probability that the broadcast stops before enough members have the message.
    missed: f64,
}

fn spread(alive: f64, fanout: f64, loss: f64, needed: u32) -> Spread {
    let missing = f64::from(needed) - 1.0;
    let size = libm::round(alive) as u32;
    let degree = libm::round(fanout) as u32;
    let flood = Flood { size, view: size.saturating_sub(1), links: Links::OneWay, degree, loss };
    let Ok(mut flood) = flood.hops() else {
        return Spread { hops: missing.min(1.0), missed: 0.0 };
    };
    let mut hops = 0.0;
    let mut asked = 0.0;
    while asked + 0.5 < missing {
        let Some(hop) = flood.next().filter(|hop| hop.asked > 0.01) else { break };
        hops += 1.0;
        asked += hop.asked;
    }
    let left_out = alive * libm::exp(-fanout * (1.0 - loss));
    let spare = alive - f64::from(needed);
    let missed = if spare > left_out { 0.0 } else { 1.0 - libm::exp(-left_out) };
    Spread { hops, missed }
}

impl Plan {
    /// Returns the fanout as the `margin` of the broadcast settings: `fanout - ln(size)`, in units
    /// of 1/64.
    #[must_use]
    pub fn margin(&self, size: u32) -> i16 {
        libm::ceil(64.0 * (self.fanout - libm::log(f64::from(size.max(1))))) as i16
    }

    /// Returns the fraction of missing acknowledgements that the plan tolerates. This is the value
    /// for `silence` in the confirmation settings.
    #[must_use]
    pub fn silence(&self) -> Millionths {
        let share = f64::from(self.question.silent) / f64::from(self.question.asked.max(1));
        Millionths((share * f64::from(Millionths::ONE.0)) as u32)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MILLISECOND: Duration = Duration::from_millis(1);

    fn cluster(size: u32, loss: f64, crashed: f64) -> Group {
        Group { size, crashed, loss, latency: MILLISECOND, period: 200 * MILLISECOND }
    }

    fn requirement(share: f64, doubt: f64) -> DeliveryRequirement {
        DeliveryRequirement { share, doubt, within: Duration::from_secs(10) }
    }

    #[test]
    fn without_losses_each_member_answers_once() {
        let plan = plan(&requirement(1.0, 0.0), &cluster(1000, 0.0, 0.0)).expect("a plan");
        assert_eq!((plan.question, plan.tries), (SampleSize { asked: 999, silent: 0 }, 16));
        assert!((plan.proof - 999.0).abs() < 1e-9, "{plan:?}");
        assert!((plan.fanout - 8.907_755).abs() < 1e-5, "{plan:?}");
        assert_eq!(plan.margin(1000), 128);
    }

    #[test]
    fn losses_cost_time_and_messages() {
        let of = |loss| plan(&requirement(0.9, 0.001), &cluster(1000, loss, 0.0)).expect("a plan");
        let (sound, lossy) = (of(0.0), of(0.2));
        assert_eq!(sound.question, SampleSize { asked: 63, silent: 0 });
        assert!(lossy.time > sound.time && lossy.proof > sound.proof, "{sound:?} {lossy:?}");
        assert!(lossy.fanout > sound.fanout);
    }

    #[test]
    fn a_requirement_that_the_cluster_cannot_meet_is_refused_with_the_nearest() {
        let refused =
            plan(&requirement(0.9, 0.0), &cluster(1000, 0.0, 0.2)).expect_err("a fifth is gone");
        assert_eq!(refused, Refused::Infeasible { nearest: requirement(0.8, 0.0) });
        assert!(plan(&requirement(0.8, 0.0), &cluster(1000, 0.0, 0.2)).is_ok());
        let hasty = DeliveryRequirement { within: MILLISECOND, ..requirement(1.0, 0.0) };
        let nearest = DeliveryRequirement { within: 2 * MILLISECOND, ..hasty };
        let refused = plan(&hasty, &cluster(10, 0.0, 0.0)).expect_err("no time for an answer");
        assert_eq!(refused, Refused::Infeasible { nearest });
        let nonsense = plan(&requirement(2.0, 0.0), &cluster(10, 0.0, 0.0));
        assert_eq!(nonsense, Err(Refused::OutOfRange));
    }

    #[test]
    fn questions_that_fit_into_a_time() {
        let tries = [0, 199, 200, 400, 600, 1000]
            .map(|time| super::tries(time * MILLISECOND, 200 * MILLISECOND));
        assert_eq!(tries, [1, 1, 2, 3, 4, 5]);
    }
}
