//! The cluster model that the analyses in `lockstep` and `infect_and_die` share.
//!
//! An informed node sends a rumor to a few random nodes, its *targets*. This module computes the
//! distribution of the number of nodes that one such sender reaches.

use alloc::vec;
use alloc::vec::Vec;

use super::{Number, sum};
use crate::protocols::renyi_erdos;

/// The maximum cluster size. At this size and with [`MAX_TARGETS`] targets, a prediction takes 100
/// MB of memory.
pub const MAX_SIZE: u32 = 100_000;

/// The maximum fanout.
pub const MAX_TARGETS: usize = 64;

/// A cluster in which one node knows a rumor at the start.
///
/// The model assumes the following:
///
/// - Every node knows all other nodes.
/// - Each time a node sends, it draws distinct targets uniformly from the other nodes.
/// - Losses are independent of each other, and of the choice of targets.
/// - All crashes happen before the start. Crashed nodes are still chosen as targets.
#[derive(Clone, PartialEq, Debug)]
pub struct Group<T> {
    /// The number of nodes, including crashed ones, from 1 to [`MAX_SIZE`].
    pub size: u32,
    /// The number of crashed nodes, less than `size`.
    pub crashed: u32,
    /// The fanout: how many targets a node chooses at a time. If the cluster is too small for that,
    /// the node chooses all other nodes.
    pub targets: Targets<T>,
    /// The probability that a message is lost, from 0 to 1.
    pub loss: T,
}

/// The error for invalid parameters of a prediction.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Refused {
    /// Too few or too many nodes.
    #[error("the cluster size must be 1 to {MAX_SIZE}, not {0}")]
    Size(u32),
    /// Every node has crashed.
    #[error("{crashed} of {size} nodes cannot be crashed: at least one must know the rumor")]
    Crashed {
        /// The number of nodes.
        size: u32,
        /// The number of crashed nodes.
        crashed: u32,
    },
    /// The loss rate is not between 0 and 1.
    #[error("the loss rate must be between 0 and 1")]
    Loss,
    /// Too many targets.
    #[error("the fanout must be at most {MAX_TARGETS}, not {0}")]
    Targets(usize),
    /// The weights are not between 0 and 1, or all are 0.
    #[error("the fanout weights must be between 0 and 1, and not all 0")]
    Weights,
}

impl<T: Number> Group<T> {
    /// The number of nodes that have not crashed.
    pub(super) fn alive(&self) -> Result<usize, Refused> {
        let Self { size, crashed, loss, .. } = *self;
        if size == 0 || size > MAX_SIZE {
            return Err(Refused::Size(size));
        }
        if crashed >= size {
            return Err(Refused::Crashed { size, crashed });
        }
        if !is_probability(loss) {
            return Err(Refused::Loss);
        }
        Ok((size - crashed) as usize)
    }

    /// The probability that a message arrives.
    pub(super) fn arrives(&self) -> T {
        T::from(1) - self.loss
    }

    /// Returns a table of how many nodes of a fixed set one sender reaches. For a set of `s` other
    /// nodes, `hits[s][k]` is the probability that exactly `k` of them are reached. `s` ranges over
    /// `0..alive`. Each message arrives with probability `reached`.
    pub(super) fn hits(&self, reached: T) -> Vec<Vec<T>> {
        let others = self.size as usize - 1;
        let arriving = self.targets.arriving(others, reached);
        let certain_others = 0..(self.size - self.crashed) as usize;
        certain_others.map(|given| hits(&arriving, others, given)).collect()
    }
}

/// A fanout distribution: the probability of each number of targets that a node chooses at a time.
#[derive(Clone, PartialEq, Debug)]
pub struct Targets<T>(Vec<T>);

impl<T: Number> Targets<T> {
    /// A constant fanout.
    ///
    /// # Errors
    /// If there are more than [`MAX_TARGETS`].
    pub fn fixed(targets: usize) -> Result<Self, Refused> {
        Self::or_one_more(targets, T::from(0))
    }

    /// A fanout that is `targets + 1` with probability `chance`, and `targets` otherwise.
    ///
    /// # Errors
    /// If there may be more than [`MAX_TARGETS`], or `chance` does not lie between 0 and 1.
    pub fn or_one_more(targets: usize, chance: T) -> Result<Self, Refused> {
        if targets > MAX_TARGETS {
            return Err(Refused::Targets(targets));
        }
        if !is_probability(chance) {
            return Err(Refused::Weights);
        }
        let mut weights = vec![T::from(0); targets];
        weights.push(T::from(1) - chance);
        if chance > T::from(0) {
            weights.push(chance);
        }
        Self::weighted(&weights)
    }

    /// A fanout of `k` targets with a probability proportional to `weights[k]`.
    ///
    /// # Errors
    /// If there may be more than [`MAX_TARGETS`], a weight does not lie between 0 and 1, or none is
    /// greater than 0.
    pub fn weighted(weights: &[T]) -> Result<Self, Refused> {
        if weights.len() > MAX_TARGETS + 1 {
            return Err(Refused::Targets(weights.len() - 1));
        }
        let total = sum(weights.iter().copied());
        if !weights.iter().all(|&weight| is_probability(weight)) || total == T::from(0) {
            return Err(Refused::Weights);
        }
        Ok(Self(weights.iter().map(|&weight| weight / total).collect()))
    }

    /// Returns the distribution of the number of a sender's messages that arrive. Each message
    /// arrives with probability `reached`.
    ///
    /// If `G` is the generating function of the fanout, the result has the generating function
    /// `G(missed + reached * x)`, which is expanded by Horner's rule.
    fn arriving(&self, others: usize, reached: T) -> Vec<T> {
        let missed = T::from(1) - reached;
        let within = self.within(others);
        let mut arriving = vec![T::from(0); within.len()];
        for &probability in within.iter().rev() {
            for count in (1..arriving.len()).rev() {
                arriving[count] = arriving[count] * missed + arriving[count - 1] * reached;
            }
            arriving[0] = arriving[0] * missed + probability;
        }
        arriving
    }

    /// Returns the fanout distribution with each fanout capped at `others`, the number of other
    /// nodes.
    fn within(&self, others: usize) -> Vec<T> {
        let mut within = vec![T::from(0); others.min(self.0.len() - 1) + 1];
        for (targets, &probability) in self.0.iter().enumerate() {
            let chosen = targets.min(others);
            within[chosen] = within[chosen] + probability;
        }
        within
    }
}

/// Converts the fanout setting of Rényi-Erdős broadcast.
impl<T: Number> From<renyi_erdos::Fanout> for Targets<T> {
    fn from(fanout: renyi_erdos::Fanout) -> Self {
        let fraction = fanout.fraction();
        let one_more = T::from(fraction.numerator()) / T::from(fraction.denominator());
        let mut weights = vec![T::from(0); fanout.whole()];
        weights.extend([T::from(1) - one_more, one_more]);
        Self(weights)
    }
}

fn is_probability<T: Number>(number: T) -> bool {
    number >= T::from(0) && number <= T::from(1)
}

/// Of `others` nodes, `given` are marked, and a uniform random subset is drawn. Returns the
/// probabilities that the subset contains 0, 1, 2, … marked nodes.
///
/// `sizes[k]` is the probability that the subset has `k` nodes, so the result is a mixture of
/// hypergeometric distributions. This also covers message loss, which shrinks the subset but leaves
/// it uniform.
fn hits<T: Number>(sizes: &[T], others: usize, given: usize) -> Vec<T> {
    let mut hits = vec![T::from(0); sizes.len()];
    let mut drawn = hits.clone();
    drawn[0] = T::from(1);
    for (size, &probability) in sizes.iter().enumerate() {
        if size > 0 {
            draw_one_more(&mut drawn, size - 1, others, given);
        }
        for (total, &hit) in hits.iter_mut().zip(&drawn) {
            *total = *total + probability * hit;
        }
    }
    hits
}

/// Draws one more node without replacement. On entry, `drawn[k]` is the probability that `k` of the
/// first `before` nodes are marked. On return, it also counts the new node.
fn draw_one_more<T: Number>(drawn: &mut [T], before: usize, others: usize, given: usize) {
    let left = others - before;
    for hit in (0..=before.min(given)).rev() {
        let to_hit = given - hit;
        let to_miss = left.saturating_sub(to_hit);
        let here = drawn[hit] / count(left);
        drawn[hit + 1] = drawn[hit + 1] + here * count(to_hit);
        drawn[hit] = here * count(to_miss);
    }
}

/// Converts a number of nodes, which is at most [`MAX_SIZE`].
pub(super) fn count<T: Number>(nodes: usize) -> T {
    T::from(nodes as u32)
}
