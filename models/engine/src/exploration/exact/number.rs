//! The number types in which the model checker solves equations for probabilities and expected
//! costs.
//!
//! Small systems use exact fractions. Large systems use floating-point intervals that provably
//! contain the exact value.

use num_bigint::BigInt;
use num_rational::BigRational;
use num_traits::{One, ToPrimitive, Zero};

use super::Optimum;
use super::system::System;
use crate::Weight;

/// A non-negative number.
pub(super) trait Number: Clone + Sized {
    /// Zero.
    fn nothing() -> Self;

    fn of(weight: &Weight) -> Self;

    /// Adds `weight * value` to this number.
    fn add_product(&mut self, weight: &Self, value: &Self);

    /// The minimising or maximising solution, one value for each unknown; `None` if the solver's
    /// limits are exceeded.
    fn solve(system: &System<Self>, optimum: Optimum) -> Option<Vec<Self>>;
}

/// An interval that contains a number. Its arithmetic rounds outwards.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) struct Interval {
    pub(super) low: f64,
    pub(super) high: f64,
}

impl Interval {
    pub(super) const ZERO: Self = Self { low: 0.0, high: 0.0 };

    /// An interval that contains the fraction.
    pub(super) fn around(fraction: &BigRational) -> Self {
        if fraction.is_zero() {
            return Self::ZERO;
        }
        if fraction.is_one() {
            return Self { low: 1.0, high: 1.0 };
        }
        // The conversion may be off by one unit in the last place, so widen the interval by two
        // units on each side.
        let near = fraction.to_f64().unwrap_or(f64::INFINITY);
        Self { low: near.next_down().next_down(), high: near.next_up().next_up() }
    }
}

impl Number for Interval {
    fn nothing() -> Self {
        Self::ZERO
    }

    fn of(weight: &Weight) -> Self {
        Self::around(&BigRational::of(weight))
    }

    fn add_product(&mut self, weight: &Self, value: &Self) {
        self.low = add_down(self.low, times_down(weight.low, value.low));
        self.high = add_up(self.high, times_up(weight.high, value.high));
    }

    fn solve(system: &System<Self>, optimum: Optimum) -> Option<Vec<Self>> {
        super::interval::solve(system, optimum)
    }
}

impl Number for BigRational {
    fn nothing() -> Self {
        Zero::zero()
    }

    fn of(weight: &Weight) -> Self {
        Self::new_raw(BigInt::from(*weight.numer()), BigInt::from(*weight.denom()))
    }

    fn add_product(&mut self, weight: &Self, value: &Self) {
        if value.is_zero() {
            return;
        }
        if weight.is_one() {
            *self += value;
        } else {
            *self += weight * value;
        }
    }

    fn solve(system: &System<Self>, optimum: Optimum) -> Option<Vec<Self>> {
        super::rational::solve(system, optimum)
    }
}

/// The sum, rounded down; exact if an operand is 0.
pub(super) fn add_down(a: f64, b: f64) -> f64 {
    if a == 0.0 || b == 0.0 { a + b } else { (a + b).next_down() }
}

/// The sum, rounded up.
pub(super) fn add_up(a: f64, b: f64) -> f64 {
    if a == 0.0 || b == 0.0 { a + b } else { (a + b).next_up() }
}

/// The product, rounded down; exact if an operand is 0 or 1.
pub(super) fn times_down(a: f64, b: f64) -> f64 {
    if is_simple(a) || is_simple(b) { a * b } else { (a * b).next_down() }
}

/// The product, rounded up.
pub(super) fn times_up(a: f64, b: f64) -> f64 {
    if is_simple(a) || is_simple(b) { a * b } else { (a * b).next_up() }
}

/// Whether multiplying by this factor needs no rounding.
fn is_simple(factor: f64) -> bool {
    factor == 0.0 || factor == 1.0
}
