//! Sample sizes for delivery confirmation.
//!
//! A random sample of members is drawn before the message is sent. If nearly all of them
//! acknowledge the message, the sender claims that at least a certain share of the cluster has it.
//! [`doubt`] is the error probability of this claim:
//!
//! - Suppose the claim is that `k` members have the message. Call the first `k - 1` members that
//!   receive it the *early* members. While the claim is false, only early members can acknowledge.
//!   So the sender makes a false claim only if nearly the whole sample consists of early members.
//!   Whether it does is the same at all times, so checking the acknowledgements repeatedly does not
//!   raise the error probability.
//! - The sample does not influence how the message spreads, so it is independent of the set of
//!   early members. The number of early members in the sample is therefore hypergeometric.
//!
//! A member that does not acknowledge is *silent*, and counts as lacking the message. Tolerating
//! silent members needs a larger sample; [`question`] chooses the cheapest combination.
//!
//! [`missed`] applies the same formula to reads. Some members hold an item, and a reader asks a
//! random sample. The read fails if the sample contains no holder (probabilistic quorums: Malkhi,
//! Reiter, Wool, Wright 2001).
//!
//! Source: our derivation. Assumptions: members answer honestly; they are drawn uniformly.

use alloc::vec;
use alloc::vec::Vec;

use super::recall::ln_subsets;
use super::{Number, sum};

/// The size of an acknowledgement sample.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SampleSize {
    /// How many members are asked for an acknowledgement.
    pub asked: u32,
    /// How many missing acknowledgements are tolerated.
    pub silent: u32,
}

/// The required probability that a sample yields enough acknowledgements, given that all sampled
/// members have the message. Acknowledgements can still be lost in that case.
///
/// A higher value would need larger samples, whereas a failed sample only costs time.
const SURE: f64 = 0.99;

/// The error probability of a sample. If only `informed` of `others` members have the message, this
/// is the probability that at most `silent` of `asked` random members lack it.
#[must_use]
#[doc(alias = "error_probability")]
pub fn doubt<T: Number>(others: u32, informed: u32, asked: u32, silent: u32) -> T {
    let mut drawn = Drawn::new(others, informed, silent);
    (0..asked.min(others)).for_each(|_| drawn.draw());
    drawn.chance()
}

/// The probability that a reader finds no copy of an item by asking `read` random members, if
/// `have` out of `of` members hold a copy.
#[must_use]
pub fn missed<T: Number>(of: u32, have: u32, read: u32) -> T {
    doubt(of, of.saturating_sub(have), read, 0)
}

/// Returns the minimum sample size for the claim that at least `needed` of `others` have the
/// message. The claim may be wrong with probability `doubt`, and `silent` acknowledgements may be
/// missing. `None` if the size would exceed `most`.
#[must_use]
#[doc(alias = "sample_size")]
pub fn to_ask(others: u32, needed: u32, silent: u32, doubt: f64, most: u32) -> Option<u32> {
    let Some(too_few) = needed.checked_sub(1) else { return Some(0) };
    let mut drawn = Drawn::<f64>::new(others, too_few, silent);
    while drawn.drawn < others.min(most) {
        drawn.draw();
        if drawn.chance() <= doubt {
            return Some(drawn.drawn);
        }
    }
    None
}

/// Chooses a sample for the claim that at least `needed` of `others` have a message. The claim may
/// be wrong with probability `doubt`. `silence` is the probability that a member does not
/// acknowledge despite retries. `None` if no sample of at most `most` members suffices.
///
/// If all members are asked, the error probability is 0, and `others - needed` members may be
/// silent.
#[must_use]
pub fn question(
    others: u32,
    needed: u32,
    doubt: f64,
    silence: f64,
    most: u32,
) -> Option<SampleSize> {
    let all = SampleSize { asked: others, silent: others.checked_sub(needed)? };
    if needed == 0 {
        return Some(SampleSize { asked: 0, silent: 0 });
    }
    let sample = if doubt > 0.0 {
        sample((others, needed), doubt, silence, most.min(others - 1))
    } else {
        None
    };
    sample.or_else(|| (others <= most).then_some(all))
}

/// Tolerates more and more silent members, and returns the first sample that is likely to succeed.
fn sample((others, needed): (u32, u32), doubt: f64, silence: f64, most: u32) -> Option<SampleSize> {
    let mut silent = 0;
    loop {
        let asked = to_ask(others, needed, silent, doubt, most)?;
        if few_are_silent(asked, silent, silence) >= SURE {
            return Some(SampleSize { asked, silent });
        }
        silent += silent / 8 + 1;
    }
}

/// The greatest value of `needed` for which [`question`](question()) finds a sample.
#[must_use]
pub fn most_shown(others: u32, doubt: f64, silence: f64, most: u32) -> u32 {
    let mut shown = 0;
    let mut too_many = others + 1;
    while too_many - shown > 1 {
        let middle = shown.midpoint(too_many);
        let is_shown = question(others, middle, doubt, silence, most).is_some();
        if is_shown { shown = middle } else { too_many = middle }
    }
    shown
}

/// The probability that at most `silent` of `asked` members are silent: the binomial distribution.
#[must_use]
pub fn few_are_silent(asked: u32, silent: u32, silence: f64) -> f64 {
    if silence <= 0.0 || silent >= asked {
        return 1.0;
    }
    let asked = f64::from(asked);
    let answer = libm::log1p(-silence);
    let exactly = |silent: u32| {
        let silent = f64::from(silent);
        let each = silent * libm::log(silence) + (asked - silent) * answer;
        libm::exp(ln_subsets(asked, silent) + each)
    };
    (0..=silent).map(exactly).sum::<f64>().min(1.0)
}

/// Members that are drawn one after the other, without repetition.
struct Drawn<T> {
    /// The size of the population from which the sample is drawn.
    others: u32,
    /// How many members of the population have the message.
    informed: u32,
    drawn: u32,
    /// The probabilities that 0, 1, 2, … of the drawn members lack the message.
    lacking: Vec<T>,
}

impl<T: Number> Drawn<T> {
    /// The state before the first draw. Up to `silent` drawn members may lack the message.
    fn new(others: u32, informed: u32, silent: u32) -> Self {
        let mut lacking = vec![T::from(0); silent as usize + 1];
        lacking[0] = T::from(1);
        Self { others, informed: informed.min(others), drawn: 0, lacking }
    }

    fn draw(&mut self) {
        let left = T::from(self.others - self.drawn);
        let without = self.others - self.informed;
        for index in (0..self.lacking.len()).rev() {
            let lacking = index as u32;
            let with = self.drawn.checked_sub(lacking);
            let has = with.map_or(0, |with| self.informed.saturating_sub(with));
            let mut chance = self.lacking[index] * T::from(has) / left;
            if let Some(fewer) = lacking.checked_sub(1) {
                let lacks = T::from(without.saturating_sub(fewer));
                chance = chance + self.lacking[index - 1] * lacks / left;
            }
            self.lacking[index] = chance;
        }
        self.drawn += 1;
    }

    /// The probability that few enough members lack the message.
    fn chance(&self) -> T {
        sum(self.lacking.iter().copied())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Two of four members have the message, and two are sampled. Both have it with probability
    /// 1/6, and at least one has it with probability 5/6.
    #[test]
    fn probabilities_match_hand_computed_values() {
        let near = |ours: f64, by_hand: f64| assert!((ours - by_hand).abs() < 1e-12, "{ours}");
        near(doubt(4, 2, 2, 0), 1.0 / 6.0);
        near(doubt(4, 2, 2, 1), 5.0 / 6.0);
        near(doubt(4, 2, 3, 0), 0.0);
        near(missed(4, 2, 2), 1.0 / 6.0);
        near(few_are_silent(3, 1, 0.5), 0.5);
    }

    /// Checks the sample sizes in the manual's table, for an error probability of 0.1 %. Each pair
    /// gives the sizes that tolerate zero and one silent members. The sender is not sampled, since
    /// it has its own message.
    #[test]
    fn the_numbers_of_members_to_ask() {
        let table = [
            (10, [[4, 5], [8, 9], [9, 9], [9, 9]]),
            (100, [[9, 13], [44, 56], [96, 99], [99, 99]]),
            (1000, [[10, 14], [63, 84], [464, 584], [967, 999]]),
            (10_000, [[10, 14], [66, 88], [658, 874], [4661, 5864]]),
            (100_000, [[10, 14], [66, 89], [685, 915], [6608, 8775]]),
        ];
        for (size, row) in table {
            for (share, expected) in [500, 900, 990, 999_u32].into_iter().zip(row) {
                let needed = (size * share).div_ceil(1000) - 1;
                let asked = [0, 1].map(|silent| {
                    to_ask(size - 1, needed, silent, 0.001, size).unwrap_or(size - 1)
                });
                assert_eq!(asked, expected, "{size}, {share}");
            }
        }
    }

    /// Checks the smallest size at which two random quorums are disjoint with a probability of at
    /// most 0.1 %.
    #[test]
    fn random_quorums_miss_each_other_as_published() {
        let quorums = [(25, 10), (100, 23), (225, 37), (400, 50), (625, 63), (900, 76)];
        for (size, quorum) in quorums {
            assert!(missed::<f64>(size, quorum, quorum) <= 0.001, "{size}");
            assert!(missed::<f64>(size, quorum - 1, quorum - 1) > 0.001, "{size}");
        }
    }

    #[test]
    fn for_certainty_all_are_asked_and_those_that_are_not_needed_may_be_silent() {
        assert_eq!(question(9, 7, 0.0, 0.1, 9), Some(SampleSize { asked: 9, silent: 2 }));
        assert_eq!(question(9, 7, 0.0, 0.1, 8), None);
        assert_eq!(question(9, 0, 0.0, 0.1, 0), Some(SampleSize { asked: 0, silent: 0 }));
        assert_eq!(question(9, 10, 0.5, 0.0, 9), None);
    }

    #[test]
    fn more_are_asked_if_some_may_be_silent() {
        let asked = |silence| question(999, 499, 0.001, silence, 999).expect("enough members");
        assert_eq!(asked(0.0), SampleSize { asked: 10, silent: 0 });
        assert_eq!(asked(0.01), SampleSize { asked: 14, silent: 1 });
        let many = asked(0.2);
        assert!(few_are_silent(many.asked, many.silent, 0.2) >= SURE, "{many:?}");
        assert!(doubt::<f64>(999, 498, many.asked, many.silent) <= 0.001, "{many:?}");
    }

    /// 30 acknowledgements confirm nine tenths of a large cluster with 95 % confidence.
    #[test]
    fn the_greatest_share_that_can_be_shown() {
        let shown = most_shown(99_999, 0.05, 0.0, 30);
        assert!((90_000..91_000).contains(&shown), "{shown}");
        assert_eq!(most_shown(9, 0.0, 0.0, 9), 9);
        assert_eq!(most_shown(9, 0.0, 0.0, 8), 0);
    }
}
