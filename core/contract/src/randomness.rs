//! Random draws that can be recorded and enumerated (Interface 1 in Eugster et al., 2007).
//!
//! A draw has a known, finite set of outcomes with rational probabilities. At run time a random
//! number generator answers it ([`FromRng`]); a model checker enumerates the outcomes; a replay
//! repeats the recorded answers ([`Script`]). A draw with a single outcome is never made.

use alloc::vec::Vec;
use core::fmt;
use core::ops::Range;

use arrayvec::ArrayVec;
use rand::Rng;
use serde::{Deserialize, Serialize};

use crate::Ticks;

/// The maximum fanout: the number of peers that one draw can select.
///
/// This is enough for very large clusters. With a fanout of `ln N + c`, a broadcast reaches all `N`
/// nodes with a probability of about `1 - e^-c`. For a million nodes, a fanout of 32 gives
/// `c = 18`.
pub const MAX_FANOUT: usize = 32;

/// Positions in a list, ascending and distinct.
pub type Positions = ArrayVec<u32, MAX_FANOUT>;

/// A source of randomness. Protocols use it through [`Context`](crate::Context), which makes only
/// draws with at least two outcomes.
pub trait Randomness {
    /// One of `0..outcomes`, each with the same probability; `outcomes` is at least 2.
    fn below(&mut self, outcomes: u32) -> u32;

    /// A uniform random subset of `size` positions out of `0..of`, in ascending order. This is
    /// *one* draw with C(of, size) outcomes. `0 < size < of` and `size <= MAX_FANOUT`.
    fn subset(&mut self, size: usize, of: u32) -> Positions;

    /// True with the probability `bias`, which is neither 0 nor 1.
    fn coin(&mut self, bias: Bias) -> bool;

    /// The duration of a timer, uniformly from `min..=max`; `min` is less than `max`.
    ///
    /// A handler never learns this outcome. The model checker therefore overrides the method, and
    /// needs no branch for each duration.
    fn duration(&mut self, min: Ticks, max: Ticks) -> Ticks {
        Ticks(min.0 + self.below(durations_between(min, max)))
    }
}

/// The number of outcomes of [`Randomness::duration`]. The widest range loses its last tick.
fn durations_between(min: Ticks, max: Ticks) -> u32 {
    (max.0 - min.0).saturating_add(1)
}

/// A rational probability in lowest terms.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "(u32, u32)", into = "(u32, u32)")]
pub struct Bias {
    numerator: u32,
    denominator: u32,
}

/// A fraction that is not a probability.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{numerator}/{denominator} is not a probability: it must lie between 0 and 1")]
pub struct NotAProbability {
    /// The given numerator.
    pub numerator: u32,
    /// The given denominator.
    pub denominator: u32,
}

impl Bias {
    /// The probability 0.
    pub const NEVER: Self = Self { numerator: 0, denominator: 1 };
    /// The probability 1.
    pub const ALWAYS: Self = Self { numerator: 1, denominator: 1 };

    /// The probability `numerator / denominator`.
    ///
    /// # Errors
    /// If it is greater than 1, or the denominator is 0.
    pub fn new(numerator: u32, denominator: u32) -> Result<Self, NotAProbability> {
        if denominator == 0 || numerator > denominator {
            return Err(NotAProbability { numerator, denominator });
        }
        let divisor = greatest_common_divisor(numerator, denominator);
        Ok(Self { numerator: numerator / divisor, denominator: denominator / divisor })
    }

    /// The numerator, in lowest terms.
    #[must_use]
    pub fn numerator(self) -> u32 {
        self.numerator
    }

    /// The denominator, in lowest terms; at least 1.
    #[must_use]
    pub fn denominator(self) -> u32 {
        self.denominator
    }

    /// One minus this probability.
    #[must_use]
    pub fn complement(self) -> Self {
        Self { numerator: self.denominator - self.numerator, denominator: self.denominator }
    }

    /// Whether the probability is 0 or 1.
    #[must_use]
    pub fn is_certain(self) -> bool {
        self.denominator == 1
    }

    /// True with this probability. If it is 0 or 1, no draw is made.
    #[inline]
    pub fn happens(self, random: &mut (impl Randomness + ?Sized)) -> bool {
        if self.is_certain() { self == Self::ALWAYS } else { random.coin(self) }
    }
}

impl TryFrom<(u32, u32)> for Bias {
    type Error = NotAProbability;

    fn try_from((numerator, denominator): (u32, u32)) -> Result<Self, NotAProbability> {
        Self::new(numerator, denominator)
    }
}

impl From<Bias> for (u32, u32) {
    fn from(bias: Bias) -> Self {
        (bias.numerator, bias.denominator)
    }
}

impl fmt::Debug for Bias {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.numerator, self.denominator)
    }
}

fn greatest_common_divisor(a: u32, b: u32) -> u32 {
    if b == 0 { a } else { greatest_common_divisor(b, a % b) }
}

/// A random draw and its outcome.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Draw {
    /// A number in `0..outcomes`.
    Below {
        /// The number of outcomes.
        outcomes: u32,
        /// The outcome.
        got: u32,
    },
    /// A subset of `0..of`.
    Subset {
        /// The number of positions.
        of: u32,
        /// The outcome.
        got: Positions,
    },
    /// A coin toss.
    Coin {
        /// The probability of `got` being true.
        bias: Bias,
        /// The outcome.
        got: bool,
    },
}

/// A [`Randomness`] backed by a random number generator.
///
/// This type takes only raw 32-bit and 64-bit words from the generator, and computes the outcomes
/// itself. With a fixed algorithm such as Xoshiro256++, the same seed therefore gives the same
/// draws on every platform and with every version of the generator's crate.
#[derive(Clone, Debug)]
pub struct FromRng<R>(pub R);

impl<R: Rng> FromRng<R> {
    /// Draws from `0..outcomes` with Lemire's multiply-and-reject method, which is exactly uniform
    /// and rarely needs a division.
    #[inline]
    fn uniform(&mut self, outcomes: u32) -> u32 {
        let mut product = u64::from(self.0.next_u32()) * u64::from(outcomes);
        if (product as u32) < outcomes {
            let uneven = outcomes.wrapping_neg() % outcomes;
            while (product as u32) < uneven {
                product = u64::from(self.0.next_u32()) * u64::from(outcomes);
            }
        }
        (product >> 32) as u32
    }

    /// Runs the given `rounds` of Floyd's sampling (see `subset`). `already_chosen` and the result
    /// are bitmasks of the chosen positions.
    ///
    /// All rounds share one random `u64` (Brackett-Rozinsky and Lemire 2024). Each round multiplies
    /// it by the number of outcomes. The upper half of the product is the round's outcome, and the
    /// lower half is the random value for the next round. Values that would bias the result are
    /// rejected, so it is exactly uniform.
    fn sample(&mut self, already_chosen: u64, rounds: Range<u32>) -> u64 {
        loop {
            let mut chosen = already_chosen;
            let mut bits = self.0.next_u64();
            let mut outcomes = 1;
            for last in rounds.clone() {
                let product = u128::from(bits) * u128::from(last + 1);
                let candidate = (product >> 64) as u32;
                chosen |= 1 << if chosen >> candidate & 1 == 0 { candidate } else { last };
                bits = product as u64;
                outcomes *= u64::from(last + 1);
            }
            if bits >= outcomes || bits >= outcomes.wrapping_neg() % outcomes {
                return chosen;
            }
        }
    }
}

/// The maximum list length for which a subset can be represented as a `u64` bitmask.
const WORD: u32 = u64::BITS;

/// The number of positions, each less than [`WORD`], that are drawn from one random `u64`. Together
/// they use at most 48 of its bits, so rejection is rare.
const BATCH: u32 = 8;

impl<R: Rng> Randomness for FromRng<R> {
    fn below(&mut self, outcomes: u32) -> u32 {
        self.uniform(outcomes)
    }

    /// Uses Floyd's sampling without replacement, which needs `size` draws however long the list
    /// is. Each round draws from `0..=last`. If the result is already chosen, the round takes
    /// `last`, which no earlier round could draw.
    fn subset(&mut self, size: usize, of: u32) -> Positions {
        let mut chosen = Positions::new();
        let rounds = of - size as u32..of;
        if of <= WORD {
            let mut word = 0;
            let mut first = rounds.start;
            while first < of {
                let end = of.min(first + BATCH);
                word = self.sample(word, first..end);
                first = end;
            }
            push_ones(word, &mut chosen);
        } else {
            for last in rounds {
                let candidate = self.uniform(last + 1);
                chosen.push(if chosen.contains(&candidate) { last } else { candidate });
            }
            chosen.sort_unstable();
        }
        chosen
    }

    fn coin(&mut self, bias: Bias) -> bool {
        self.uniform(bias.denominator) < bias.numerator
    }
}

/// The positions of the bits that are set, in ascending order; at most [`MAX_FANOUT`].
fn push_ones(mut word: u64, positions: &mut Positions) {
    while word != 0 {
        positions.push(word.trailing_zeros());
        word &= word - 1;
    }
}

/// A [`Randomness`] that forwards draws to a source, and records their outcomes.
pub struct Recorder<'a> {
    source: &'a mut dyn Randomness,
    draws: &'a mut Vec<Draw>,
}

impl<'a> Recorder<'a> {
    /// Forwards each draw to `source`, and appends the draw with its outcome to `draws`.
    pub fn new(source: &'a mut dyn Randomness, draws: &'a mut Vec<Draw>) -> Self {
        Self { source, draws }
    }
}

impl Randomness for Recorder<'_> {
    fn below(&mut self, outcomes: u32) -> u32 {
        let got = self.source.below(outcomes);
        self.draws.push(Draw::Below { outcomes, got });
        got
    }

    fn subset(&mut self, size: usize, of: u32) -> Positions {
        let got = self.source.subset(size, of);
        self.draws.push(Draw::Subset { of, got: got.clone() });
        got
    }

    fn coin(&mut self, bias: Bias) -> bool {
        let got = self.source.coin(bias);
        self.draws.push(Draw::Coin { bias, got });
        got
    }

    fn duration(&mut self, min: Ticks, max: Ticks) -> Ticks {
        let duration = self.source.duration(min, max);
        let outcomes = durations_between(min, max);
        self.draws.push(Draw::Below { outcomes, got: duration.0 - min.0 });
        duration
    }
}

/// A [`Randomness`] that replays recorded outcomes, and detects draws that differ from the recorded
/// ones.
#[derive(Clone, Debug)]
pub struct Script<'a> {
    draws: &'a [Draw],
    next: usize,
    departed: bool,
}

impl<'a> Script<'a> {
    /// Replays the outcomes of `draws` in order.
    #[must_use]
    pub fn new(draws: &'a [Draw]) -> Self {
        Self { draws, next: 0, departed: false }
    }

    /// Whether the state machine made exactly the recorded draws.
    #[must_use]
    pub fn was_followed(&self) -> bool {
        !self.departed && self.next == self.draws.len()
    }

    fn answer<T>(&mut self, matching: impl Fn(&Draw) -> Option<T>, otherwise: T) -> T {
        let scripted = self.draws.get(self.next).and_then(matching);
        self.next += 1;
        self.departed |= scripted.is_none();
        scripted.unwrap_or(otherwise)
    }
}

/// A draw that does not match the recording gets its first possible outcome, so that the handler
/// can finish. [`Script::was_followed`] then returns `false`.
impl Randomness for Script<'_> {
    fn below(&mut self, asked: u32) -> u32 {
        let matching = |draw: &Draw| match draw {
            Draw::Below { outcomes, got } if *outcomes == asked && *got < asked => Some(*got),
            _ => None,
        };
        self.answer(matching, 0)
    }

    fn subset(&mut self, size: usize, asked: u32) -> Positions {
        let matching = |draw: &Draw| match draw {
            Draw::Subset { of, got } if *of == asked && is_subset(got, size, asked) => {
                Some(got.clone())
            }
            _ => None,
        };
        self.answer(matching, first_subset(size))
    }

    fn coin(&mut self, asked: Bias) -> bool {
        let matching = |draw: &Draw| match draw {
            Draw::Coin { bias, got } if *bias == asked => Some(*got),
            _ => None,
        };
        self.answer(matching, false)
    }
}

/// The first subset in lexicographic order: the positions `0..size`.
#[must_use]
pub fn first_subset(size: usize) -> Positions {
    (0..size as u32).collect()
}

/// Whether these are valid positions. A script may come from a file.
fn is_subset(positions: &Positions, size: usize, of: u32) -> bool {
    positions.len() == size
        && positions.windows(2).all(|pair| pair[0] < pair[1])
        && positions.last().is_none_or(|&last| last < of)
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::collections::BTreeMap;
    use alloc::vec;
    use core::convert::Infallible;
    use rand::rngs::Xoshiro256PlusPlus;
    use rand::{SeedableRng, TryRng};

    fn rng(seed: u64) -> FromRng<Xoshiro256PlusPlus> {
        FromRng(Xoshiro256PlusPlus::seed_from_u64(seed))
    }

    #[test]
    fn a_bias_is_kept_in_lowest_terms_and_refused_above_one() {
        assert_eq!(Bias::new(2, 8), Bias::new(1, 4));
        assert_eq!(Bias::new(0, 7), Ok(Bias::NEVER));
        assert_eq!(Bias::new(7, 7), Ok(Bias::ALWAYS));
        assert!(Bias::new(3, 2).is_err() && Bias::new(0, 0).is_err());
    }

    /// Asserts that all subsets are about equally frequent, by a chi-square test with a fixed seed.
    /// A uniform source exceeds `limit` with probability 1e-4.
    fn is_uniform(size: usize, of: u32, subsets: usize, limit: f64) {
        let mut source = rng(1);
        let mut counts: BTreeMap<Positions, f64> = BTreeMap::new();
        let runs = 1000 * subsets;
        for _ in 0..runs {
            let subset = source.subset(size, of);
            assert!(is_subset(&subset, size, of));
            *counts.entry(subset).or_default() += 1.0;
        }
        let expected = runs as f64 / subsets as f64;
        let chi_square: f64 =
            counts.values().map(|seen| (seen - expected) * (seen - expected) / expected).sum();
        assert_eq!(counts.len(), subsets);
        assert!(chi_square < limit, "chi-square {chi_square}");
    }

    /// Covers three cases: one random word (3 of 6), several random words (10 of 12), and a list
    /// too long for the bitmask (1 of 65).
    #[test]
    fn subsets_are_uniform() {
        is_uniform(3, 6, 20, 50.8);
        is_uniform(10, 12, 66, 116.3);
        is_uniform(1, 65, 65, 115.0);
    }

    /// A generator that returns these words.
    struct Words(vec::IntoIter<u64>);

    impl TryRng for Words {
        type Error = Infallible;

        fn try_next_u32(&mut self) -> Result<u32, Infallible> {
            Ok(self.try_next_u64()? as u32)
        }

        fn try_next_u64(&mut self) -> Result<u64, Infallible> {
            Ok(self.0.next().expect("another word"))
        }

        fn try_fill_bytes(&mut self, _: &mut [u8]) -> Result<(), Infallible> {
            unreachable!("words are asked for")
        }
    }

    /// The two rounds have 5 * 6 = 30 outcomes, and 2^64 mod 30 = 16. So 16 words must be rejected
    /// to avoid bias, and 0 is one of them.
    #[test]
    fn a_word_of_the_uneven_rest_is_rejected() {
        let mut source = FromRng(Words(vec![0, u64::MAX].into_iter()));
        assert_eq!(source.subset(2, 6).as_slice(), [4, 5]);
        assert!(source.0.0.next().is_none());
    }

    #[test]
    fn a_recording_replays_and_a_different_draw_is_detected() {
        let (mut source, mut draws) = (rng(2), vec![]);
        let mut recorder = Recorder::new(&mut source, &mut draws);
        let bias = Bias::new(1, 3).expect("a probability");
        let first = (recorder.below(5), recorder.subset(2, 9), recorder.coin(bias));

        let mut script = Script::new(&draws);
        assert_eq!((script.below(5), script.subset(2, 9), script.coin(bias)), first);
        assert!(script.was_followed());

        let mut unfinished = Script::new(&draws);
        unfinished.below(5);
        assert!(!unfinished.was_followed());

        let mut departed = Script::new(&draws);
        departed.below(6);
        departed.subset(2, 9);
        departed.coin(bias);
        assert!(!departed.was_followed());

        let mut too_long = Script::new(&draws);
        too_long.below(5);
        too_long.subset(2, 9);
        too_long.coin(bias);
        too_long.below(5);
        assert!(!too_long.was_followed());
    }
}
