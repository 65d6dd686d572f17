//! The simulator's own random numbers. The same seed gives the same numbers on every platform.
//!
//! Random choices use integer arithmetic. Where a distribution needs logarithms, they come from
//! `libm`, since the platforms' own implementations differ in the last digit.

use rumormill_contract::rand::rngs::Xoshiro256PlusPlus;
use rumormill_contract::rand::{Rng, SeedableRng};
use rumormill_contract::{Bias, FromRng};

/// A source of random numbers.
pub type Source = FromRng<Xoshiro256PlusPlus>;

/// Creates a random source from a seed.
pub fn seeded(seed: u64) -> Source {
    FromRng(Xoshiro256PlusPlus::seed_from_u64(seed))
}

/// Creates an independent random source, seeded from `seeds`.
pub fn source(seeds: &mut Source) -> Source {
    FromRng(Xoshiro256PlusPlus::from_rng(&mut seeds.0))
}

/// Returns a uniform number in `0..outcomes`, which must not be empty. Uses Lemire's
/// multiply-and-reject method like [`FromRng`], but with 64 bits.
pub fn below(source: &mut Source, outcomes: u64) -> u64 {
    let mut product = u128::from(source.0.next_u64()) * u128::from(outcomes);
    if (product as u64) < outcomes {
        let uneven = outcomes.wrapping_neg() % outcomes;
        while (product as u64) < uneven {
            product = u128::from(source.0.next_u64()) * u128::from(outcomes);
        }
    }
    (product >> 64) as u64
}

/// Computes `share * of`, rounded down.
pub fn part(share: Bias, of: u32) -> u32 {
    (u64::from(of) * u64::from(share.numerator()) / u64::from(share.denominator())) as u32
}

/// Chooses a uniform random sample of size `many` from the list, without replacement.
pub fn some_of(mut list: Vec<u32>, many: u32, source: &mut Source) -> Vec<u32> {
    for index in 0..many as usize {
        let drawn = index + below(source, (list.len() - index) as u64) as usize;
        list.swap(index, drawn);
    }
    list.truncate(many as usize);
    list
}

/// Draws a multiple of 2^-53 in (0, 1] uniformly.
pub fn unit(source: &mut Source) -> f64 {
    ((source.0.next_u64() >> 11) + 1) as f64 / (1_u64 << 53) as f64
}
