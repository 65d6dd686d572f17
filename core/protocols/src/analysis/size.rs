//! Confidence intervals for the cluster size.
//!
//! [`counted`] uses gossip averaging. In one *count*, a fixed amount is spread evenly over all `n`
//! nodes, so that each node's *part* approaches `1/n` of it. Several counts run in parallel, and
//! restart in each *epoch*.
//!
//! [`sampled`] uses the collisions among uniform samples (Sample & Collide: Massoulié, Le Merrer,
//! Kermarrec, Ganesh 2006).
//!
//! Both return an interval. If the assumptions hold, it contains the size with at least the stated
//! confidence.

use alloc::vec;

use rumormill_contract::reach::DeliveryRequirement;

/// A confidence interval for the cluster size.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Size {
    /// The lower end.
    pub low: u64,
    /// The most likely size.
    pub likely: f64,
    /// The upper end; `None` if there is no upper bound.
    pub high: Option<u64>,
    /// A lower bound on the probability that the interval contains the size.
    pub confidence: f64,
}

impl Size {
    /// Whether the interval is precise enough: its lower end is at least `requirement.share` of its
    /// upper end, and its error probability is at most `requirement.doubt`.
    #[must_use]
    pub fn is_precise(&self, requirement: &DeliveryRequirement) -> bool {
        let is_narrow = |high| self.low as f64 >= requirement.share * high as f64;
        self.high.is_some_and(is_narrow) && 1.0 - self.confidence <= requirement.doubt
    }
}

/// Estimates the cluster size from the result of gossip averaging.
///
/// `unit` is the amount that each count spreads over the nodes, and `parts` holds this node's part
/// in each count. The `trim` smallest and the `trim` greatest parts are discarded. Returns `None`
/// if no part remains, or if a remaining part is 0.
///
/// In each count, the mean of all nodes' parts is `unit / n`, so `unit / part` estimates `n`. If an
/// exchange between two nodes is abandoned halfway, the mean shifts, up or down with equal
/// probability. So each count overestimates with probability 1/2.
///
/// The interval spans the estimates that remain after trimming. It misses the size only if at most
/// `trim` estimates lie on one side of the size. That has probability `2 P(B <= trim)`, where `B`
/// is the number of heads when one coin is tossed per count. The magnitude of the errors does not
/// matter.
///
/// The interval assumes the following:
///
/// - The counts err independently, and upwards as often as downwards.
/// - The parts have converged. Each period divides their variance by about `e^1.19`, so convergence
///   takes about `ln(n) / 1.19 + 10` periods.
/// - All nodes stay until the end of the epoch, and new nodes wait for the next epoch.
#[must_use]
pub fn counted(parts: &[u64], unit: u64, trim: usize) -> Option<Size> {
    let mut parts = parts.to_vec();
    parts.sort_unstable();
    let count = parts.len();
    let kept = parts.get(trim..count.checked_sub(trim)?).filter(|kept| !kept.is_empty())?;
    let least = kept[0];
    let greatest = kept[kept.len() - 1];
    let sum: f64 = kept.iter().map(|&part| part as f64).sum();
    if least == 0 {
        return None;
    }
    let (low, high) = (unit as f64 / greatest as f64, unit as f64 / least as f64);
    Some(Size {
        low: libm::floor(low + ALMOST) as u64,
        likely: unit as f64 * kept.len() as f64 / sum,
        high: Some(libm::ceil(high - ALMOST) as u64),
        confidence: confidence(count, trim),
    })
}

/// The confidence of the interval that `counted` returns, given the number of counts and its
/// `trim`. It is a lower bound; a value of 0 or less promises nothing.
#[must_use]
pub fn confidence(counts: usize, trim: usize) -> f64 {
    1.0 - 2.0 * tail(counts, trim)
}

/// The tolerance for rounding the ends of an interval. An end this close to a whole number is
/// rounded to that number instead of outwards, because even converged parts differ slightly. Such
/// rounding never removes a whole number from the interval.
const ALMOST: f64 = 0.1;

/// The probability that at most `most` of `count` fair coins show heads.
fn tail(count: usize, most: usize) -> f64 {
    let mut term = libm::exp2(-(count as f64));
    let mut sum = 0.0;
    for heads in 0..=most.min(count) {
        sum += term;
        term = term * (count - heads) as f64 / (heads + 1) as f64;
    }
    sum
}

/// The maximum number of samples that [`sampled`] accepts. This many take about a billion steps.
pub const MAX_SAMPLES: u32 = 1 << 16;

/// Estimates the cluster size from `samples` random nodes, of which `collisions` repeat an earlier
/// sample. The interval has this `confidence`, between 0 and 1. `None` if there are no samples,
/// more than [`MAX_SAMPLES`], or impossibly many collisions.
///
/// The most likely size is the maximum-likelihood estimate: the `n` for which `Σ_{i<D} i/(n - i)`
/// equals the number of collisions, where `D` is the number of distinct samples. (The approximation
/// `samples² / (2 collisions)` is too large by 5 % with 200 collisions in a cluster of 20,000.)
///
/// The interval contains every size for which the observed number of collisions lies in neither
/// tail of its distribution. That distribution is exact (the occupancy of `n` cells by `samples`
/// balls). It does not matter whether sampling stopped after a fixed number of collisions or of
/// samples.
///
/// Assumptions: samples are independent, and uniform among all nodes. If some nodes are drawn more
/// often, there are more collisions, and the estimate is too small. The relative error is about
/// `v²`, where `v` is the coefficient of variation of the nodes' sampling probabilities.
#[must_use]
pub fn sampled(samples: u32, collisions: u32, confidence: f64) -> Option<Size> {
    let is_possible = samples > 0 && samples <= MAX_SAMPLES && collisions < samples;
    if !is_possible || !(0.0..1.0).contains(&confidence) {
        return None;
    }
    let different = u64::from(samples - collisions);
    let doubt = (1.0 - confidence) / 2.0;
    // In larger clusters there are fewer collisions.
    let may_be_so_few = |size| at_most(collisions, samples, size) >= doubt;
    let may_be_so_many = |size| 1.0 - before(collisions, samples, size) >= doubt;
    let low = first(different, may_be_so_few);
    let high = (collisions > 0).then(|| last(different, may_be_so_many));
    Some(Size { low, likely: likeliest(different, collisions), high, confidence })
}

/// The probability of fewer than this many collisions.
fn before(collisions: u32, samples: u32, size: u64) -> f64 {
    collisions.checked_sub(1).map_or(0.0, |fewer| at_most(fewer, samples, size))
}

/// The probability of at most this many collisions in a cluster of this size.
fn at_most(collisions: u32, samples: u32, size: u64) -> f64 {
    let size = size as f64;
    // The probability of each number of collisions after some samples.
    let mut chances = vec![0.0; collisions as usize + 1];
    chances[0] = 1.0;
    for drawn in 0..samples {
        for collided in (0..chances.len()).rev() {
            let seen = |collided: usize| (f64::from(drawn) - collided as f64).max(0.0) / size;
            let stays = chances[collided] * (1.0 - seen(collided)).max(0.0);
            let rises =
                collided.checked_sub(1).map_or(0.0, |fewer| chances[fewer] * seen(fewer).min(1.0));
            chances[collided] = stays + rises;
        }
    }
    chances.iter().sum::<f64>().min(1.0)
}

/// Finds the smallest size of at least `from` that satisfies `will_do`, by binary search. All
/// larger sizes must satisfy `will_do` too.
fn first(from: u64, will_do: impl Fn(u64) -> bool) -> u64 {
    let mut above = from;
    while !will_do(above) && above < LARGEST {
        above *= 2;
    }
    let (mut low, mut high) = (from, above);
    while low < high {
        let middle = low.midpoint(high);
        if will_do(middle) { high = middle } else { low = middle + 1 }
    }
    low
}

/// Finds the largest size of at least `from` that satisfies `will_do`, by binary search. All
/// smaller sizes must satisfy `will_do` too.
fn last(from: u64, will_do: impl Fn(u64) -> bool) -> u64 {
    first(from, |size| !will_do(size)).saturating_sub(1).max(from)
}

/// The search ends at this size.
const LARGEST: u64 = 1 << 40;

/// The size `n` for which `Σ_{i<different} i/(n - i)` equals the number of collisions; infinite if
/// there are no collisions. The result is never below the number of different nodes sampled.
fn likeliest(different: u64, collisions: u32) -> f64 {
    if collisions == 0 {
        return f64::INFINITY;
    }
    let expected = |size: f64| -> f64 {
        (0..different).map(|before| before as f64 / (size - before as f64)).sum()
    };
    let (mut low, mut high) = (different as f64 - 1.0, LARGEST as f64);
    while high - low > 1e-9 * high {
        let middle = f64::midpoint(low, high);
        if expected(middle) > f64::from(collisions) { low = middle } else { high = middle }
    }
    f64::midpoint(low, high).max(different as f64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_counts_give_a_single_size_with_the_confidence_of_their_number() {
        let size = counted(&[250; 8], 1000, 1).expect("enough counts");
        assert_eq!((size.low, size.likely, size.high), (4, 4.0, Some(4)));
        // Of the 256 outcomes of 8 coin tosses, 1 + 8 have at most one head. So the confidence is
        // 1 - 2 * 9 / 256.
        assert!((size.confidence - 0.929_687_5).abs() < 1e-12);
        assert_eq!(counted(&[3, 300, 301, 400], 1000, 1).map(|size| size.low), Some(3));
        let high = counted(&[3, 300, 301, 400], 1000, 1).and_then(|size| size.high);
        assert_eq!(high, Some(4));
    }

    #[test]
    fn an_interval_is_precise_if_its_ends_and_its_error_probability_are_small_enough() {
        let size = Size { low: 90, likely: 95.0, high: Some(100), confidence: 0.99 };
        let requirement =
            |share, doubt| DeliveryRequirement { share, doubt, within: Default::default() };
        assert!(size.is_precise(&requirement(0.9, 0.02)));
        assert!(
            !size.is_precise(&requirement(0.91, 0.02)) && !size.is_precise(&requirement(0.9, 0.0))
        );
        assert!(!Size { high: None, ..size }.is_precise(&requirement(0.1, 0.02)));
    }

    #[test]
    fn too_few_counts_or_a_part_of_0_give_no_size() {
        assert_eq!(counted(&[], 1000, 0), None);
        assert_eq!(counted(&[1, 2], 1000, 1), None);
        assert_eq!(counted(&[1, 2], 1000, 9), None);
        assert_eq!(counted(&[0, 2, 3], 1000, 0), None);
    }

    /// Three samples from two nodes have one collision with probability 3/4, and two with
    /// probability 1/4.
    #[test]
    fn the_distribution_of_collisions_matches_hand_computed_values() {
        for (collisions, chance) in [(0, 0.0), (1, 0.75), (2, 1.0)] {
            assert!((at_most(collisions, 3, 2) - chance).abs() < 1e-12);
        }
        // The birthday paradox.
        assert!((1.0 - at_most(0, 23, 365) - 0.507_297).abs() < 1e-6);
    }

    #[test]
    fn the_most_likely_size_is_the_maximum_likelihood_estimate() {
        let size = sampled(3, 1, 0.9).expect("samples");
        // With two distinct samples and one collision, the estimate n solves 1 / (n - 1) = 1.
        assert!((size.likely - 2.0).abs() < 1e-6);
        // With only one distinct sample, the likelihood equation has no solution. The estimate is
        // then the single node that was sampled.
        assert!((sampled(2, 1, 0.9).expect("samples").likely - 1.0).abs() < 1e-6);
    }

    #[test]
    fn the_ends_of_the_interval_are_where_it_becomes_improbable() {
        let size = sampled(60, 15, 0.95).expect("samples");
        let high = size.high.expect("there are collisions");
        assert!(at_most(15, 60, size.low) >= 0.025 && at_most(15, 60, size.low - 1) < 0.025);
        assert!(1.0 - at_most(14, 60, high) >= 0.025 && 1.0 - at_most(14, 60, high + 1) < 0.025);
        assert!((size.low as f64) < size.likely && size.likely < high as f64);
    }

    #[test]
    fn without_collisions_there_is_no_upper_end_and_invalid_input_gives_none() {
        let size = sampled(10, 0, 0.9).expect("samples");
        assert_eq!((size.high, size.likely), (None, f64::INFINITY));
        assert!(size.low >= 10);
        for (samples, collisions, confidence) in
            [(0, 0, 0.9), (5, 5, 0.9), (MAX_SAMPLES + 1, 1, 0.9), (5, 1, 1.0), (5, 1, f64::NAN)]
        {
            assert_eq!(sampled(samples, collisions, confidence), None);
        }
    }
}
