//! Synchronous gossip of one rumor: an exact Markov chain on the number of informed nodes.
//!
//! In each round, every node acts on the state at the start of the round, and answers from that
//! state. This is what [`PeriodicGossip`] does when a simulation runs all nodes in lockstep,
//! provided that informed nodes never stop spreading the rumor. There are three modes:
//!
//! - *push*: each informed node sends the rumor to its targets, with one message.
//! - *pull*: every node asks its targets. Informed targets answer uninformed nodes. Request and
//!   answer can both be lost.
//! - *push-pull*: every node sends the rumor to its targets if it knows it, and asks for it if not.
//!
//! **The chain** (our derivation). Nodes differ only in whether they are informed, so their number
//! is a Markov chain. Let `i` nodes be informed at the start of a round.
//! - An uninformed node learns the rumor by pulling if one of its targets is informed, and both the
//!   request and the answer arrive. This probability is the same for each node, and nodes pull
//!   independently. So the number of nodes that learn the rumor by pulling is binomial.
//! - The `i` informed nodes push one after the other. Each reaches some of the remaining nodes, as
//!   in [`infect_and_die`](super::infect_and_die). If `M` is the transition matrix of one sender, a
//!   round of pushes multiplies by its `i`th power.
//! - In push-pull, a round has both pulls and pushes. They use different messages and are
//!   independent, so the computation may apply them in either order.
//!
//! Let `x_i` be the probability that `i` nodes are informed. Let `B_i` be the distribution of the
//! number of informed nodes after a round of pulls that starts with `i`. The next round has the
//! distribution `x_1 B_1 M + x_2 B_2 M^2 + …`. Horner's rule evaluates this sum with one
//! multiplication by `M` for each `i`.
//!
//! With `n` nodes alive and at most `f` targets, a round takes up to `n^2 f / 2` multiplications
//! for pushes, up to `n^2` for pulls, and memory for `n f` numbers. Nothing is truncated, and
//! probabilities are only added and multiplied. So in `f64`, each round adds a relative error of at
//! most about `n f / 2^50` to a probability. Probabilities below 1e-300 may become 0.
//!
//! [`PeriodicGossip`]: crate::protocols::periodic_gossip::PeriodicGossip

use alloc::vec;
use alloc::vec::Vec;

use super::group::count;
use super::sender::Sender;
use super::{Group, Number, Reached, Refused, sum};
use crate::protocols::periodic_gossip::Mode;

/// The Markov chain of the number of informed nodes.
#[derive(Clone, PartialEq, Debug)]
pub struct Lockstep<T> {
    alive: usize,
    /// The effect of one node's push; `None` in pull mode.
    push: Option<Sender<T>>,
    /// `pulls[i]` is the outcome of one node's pull while `i` nodes are informed, for `i` in
    /// `0..alive`. Empty in push mode.
    pulls: Vec<Pull<T>>,
}

/// The probability that an uninformed node learns the rumor by pulling, and that it does not. Both
/// are stored, since computing one from the other would lose digits in `f64`.
#[derive(Clone, Copy, PartialEq, Debug)]
struct Pull<T> {
    hears: T,
    misses: T,
}

/// A lower and an upper bound of a number.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Between<T> {
    /// The lower bound.
    pub at_least: T,
    /// The upper bound; `None`: the number may be infinite.
    pub at_most: Option<T>,
}

impl<T: Number> Lockstep<T> {
    /// The chain of a cluster that gossips in this mode.
    ///
    /// # Errors
    /// If the cluster is invalid or too large.
    pub fn new(mode: Mode, cluster: &Group<T>) -> Result<Self, Refused> {
        let alive = cluster.alive()?;
        let push = (mode != Mode::Pull).then(|| Sender::new(cluster));
        let pulls = match mode {
            Mode::Push => Vec::new(),
            Mode::Pull | Mode::PushPull => {
                let answers = cluster.hits(cluster.arrives() * cluster.arrives());
                answers.iter().map(|answers| Pull::of(answers)).collect()
            }
        };
        Ok(Self { alive, push, pulls })
    }

    /// The distribution after 0, 1, 2, … rounds, without end. At the start one node is informed.
    pub fn rounds(&self) -> impl Iterator<Item = Reached<T>> {
        let start = Reached::certainly(1, self.alive);
        core::iter::successors(Some(start), |informed| Some(self.round(informed)))
    }

    /// The transition probabilities from this number of informed nodes; `None` if it is 0, or
    /// greater than the number of nodes alive.
    #[must_use]
    pub fn transitions(&self, informed: usize) -> Option<Reached<T>> {
        let possible = (1..=self.alive).contains(&informed);
        possible.then(|| self.round(&Reached::certainly(informed, self.alive)))
    }

    /// Bounds the expected number of rounds until at least `until` nodes are informed. At most
    /// `rounds` rounds are computed, and fewer if the bounds meet earlier.
    ///
    /// The expectation `E` is a sum with one term per round: the probability that the run is still
    /// unfinished, meaning that fewer than `until` nodes are informed. Let `late` be the current
    /// round's term, and `seen` the sum of the earlier terms.
    ///
    /// An unfinished run needs at most `E` further rounds on average, because a rumor spreads no
    /// slower from several nodes than from one. So `E <= seen + late * E`, and `E` lies between
    /// `seen` and `seen / (1 - late)`.
    #[must_use]
    pub fn expected_rounds(&self, until: usize, rounds: u32) -> Between<T> {
        let mut seen = T::from(0);
        let mut at_most = None;
        for informed in self.rounds().take(rounds as usize) {
            let late = informed.fewer_than(until);
            if late < T::from(1) {
                at_most = Some(seen / (T::from(1) - late));
            }
            if at_most == Some(seen) {
                break;
            }
            seen = seen + late;
        }
        Between { at_least: seen, at_most }
    }

    fn round(&self, informed: &Reached<T>) -> Reached<T> {
        let before = informed.probabilities();
        let possible = |&informed: &usize| before[informed] != T::from(0);
        let fewest = (1..=self.alive).find(possible).unwrap_or(self.alive);
        let most = (1..=self.alive).rfind(possible).unwrap_or(self.alive);
        let mut after = vec![T::from(0); before.len()];
        for informed in (1..=most).rev() {
            if informed >= fewest {
                self.pull(informed, before[informed], &mut after);
            }
            if let Some(sender) = &self.push {
                sender.send(&mut after, informed.max(fewest));
            }
        }
        Reached::from_probabilities(after)
    }

    /// Computes the distribution after one round of pulls that starts with `informed` nodes, and
    /// adds it to `after` with the weight `probability`.
    fn pull(&self, informed: usize, probability: T, after: &mut [T]) {
        let Some(pull) = self.pulls.get(informed) else {
            after[informed] = after[informed] + probability;
            return;
        };
        let (fewest, ratios) = pull.binomial(self.alive - informed);
        let unit = probability / sum(ratios.iter().copied());
        for (after, &ratio) in after[informed + fewest..].iter_mut().zip(&ratios) {
            *after = *after + unit * ratio;
        }
    }
}

impl<T: Number> Pull<T> {
    fn of(answers: &[T]) -> Self {
        Self { hears: sum(answers.iter().copied().skip(1)), misses: answers[0] }
    }

    /// Computes the binomial distribution of how many of `pulling` nodes learn the rumor.
    ///
    /// Returns `(fewest, ratios)`, where `ratios[k]` is proportional to the probability of
    /// `fewest + k` nodes. Smaller numbers have probability 0. The largest ratio is scaled to 1, so
    /// that no relevant value underflows in `f64`.
    fn binomial(self, pulling: usize) -> (usize, Vec<T>) {
        let more = |hearing: usize| count::<T>(pulling - hearing) * self.hears;
        let fewer = |hearing: usize| count::<T>(hearing) * self.misses;
        let mode = (0..pulling).take_while(|&hearing| more(hearing) > fewer(hearing + 1)).count();
        let below = (1..=mode).rev().map(|hearing| fewer(hearing) / more(hearing - 1));
        let above = (mode + 1..=pulling).map(|hearing| more(hearing - 1) / fewer(hearing));
        let mut ratios: Vec<T> = products(below).collect();
        let fewest = mode - ratios.len();
        ratios.reverse();
        ratios.push(T::from(1));
        ratios.extend(products(above));
        (fewest, ratios)
    }
}

/// Yields the running product of `factors`, and stops when the product reaches 0.
fn products<T: Number>(factors: impl Iterator<Item = T>) -> impl Iterator<Item = T> {
    let multiply = |product: &mut T, factor| {
        *product = *product * factor;
        Some(*product)
    };
    factors.scan(T::from(1), multiply).take_while(|&product| product > T::from(0))
}
