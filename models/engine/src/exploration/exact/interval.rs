//! Sound value iteration: computes intervals that provably contain the solution of a system of
//! Bellman equations.
//!
//! The solution is the least fixed point of the equations. The strongly connected components of the
//! unknowns are solved one by one, dependencies first:
//!
//! 1. The lower bounds start at 0, and are iterated with arithmetic that rounds down. So they never
//!    exceed the solution.
//! 2. Upper bounds are guessed a little above the lower bounds, and iterated with arithmetic that
//!    rounds up. If all values end up at or below their guesses, the least fixed point cannot lie
//!    above them (Park induction). So they are proven upper bounds.
//! 3. Further iterations tighten the upper bounds.
//!
//! See A. Hartmanns and B. Kaminski, "Optimistic value iteration", CAV 2020.

use super::Optimum;
use super::number::{Interval, add_down, add_up, times_down, times_up};
use super::system::System;

/// The maximum number of sweeps over a component, for each of the two bounds. A *sweep* evaluates
/// the equation of each unknown in the component once.
const MAX_SWEEPS: usize = 200_000;

/// The maximum number of sweeps in `from_below`, which needs only an approximation.
const FEW_SWEEPS: usize = 1000;

/// A relative change below this is rounding noise.
const NOISE: f64 = 4.0 * f64::EPSILON;

/// The relative margin of the first guess of an upper bound.
const FIRST_MARGIN: f64 = 1e-12;

/// The relative margin at which guessing stops.
const LAST_MARGIN: f64 = 1e-3;

/// The solution, or `None` where no upper bound could be proven.
pub(super) fn solve(system: &System<Interval>, optimum: Optimum) -> Option<Vec<Interval>> {
    let mut low = vec![0.0; system.len()];
    let mut high = vec![0.0; system.len()];
    for component in system.components().lists() {
        // If an unknown is on no cycle, all its dependencies are already solved. So it needs no
        // iteration.
        if let [unknown] = *component
            && !system.is_loop(unknown)
        {
            low[unknown as usize] = bound::<Down>(system, optimum, unknown, &low);
            high[unknown as usize] = bound::<Up>(system, optimum, unknown, &high);
            continue;
        }
        rise::<Down>(system, optimum, component, &mut low, MAX_SWEEPS);
        component.iter().for_each(|&unknown| high[unknown as usize] = low[unknown as usize]);
        rise::<Up>(system, optimum, component, &mut high, MAX_SWEEPS);
        prove(system, optimum, component, &mut high)?;
    }
    Some(low.into_iter().zip(high).map(|(low, high)| Interval { low, high }).collect())
}

/// Quickly approximates the solution from below. Each result is an interval of width zero. It is
/// usually close to the solution, but its error is not bounded.
pub(super) fn from_below(system: &System<Interval>, optimum: Optimum) -> Vec<Interval> {
    let mut low = vec![0.0; system.len()];
    for component in system.components().lists() {
        rise::<Down>(system, optimum, component, &mut low, FEW_SWEEPS);
    }
    low.into_iter().map(|low| Interval { low, high: low }).collect()
}

/// Directed rounding: `Down` computes the lower ends of intervals, and `Up` the upper ends.
trait Rounding {
    fn of(interval: &Interval) -> f64;
    fn add(a: f64, b: f64) -> f64;
    fn times(a: f64, b: f64) -> f64;
}

struct Down;
struct Up;

impl Rounding for Down {
    fn of(interval: &Interval) -> f64 {
        interval.low
    }
    fn add(a: f64, b: f64) -> f64 {
        add_down(a, b)
    }
    fn times(a: f64, b: f64) -> f64 {
        times_down(a, b)
    }
}

impl Rounding for Up {
    fn of(interval: &Interval) -> f64 {
        interval.high
    }
    fn add(a: f64, b: f64) -> f64 {
        add_up(a, b)
    }
    fn times(a: f64, b: f64) -> f64 {
        times_up(a, b)
    }
}

/// Evaluates the equation of one unknown, given the bounds of all unknowns in `values`.
fn bound<E: Rounding>(
    system: &System<Interval>,
    optimum: Optimum,
    unknown: u32,
    values: &[f64],
) -> f64 {
    let choice_value = |choice| {
        let terms = system.terms_of(choice).iter();
        terms.fold(E::of(system.constant(choice)), |sum, &term| {
            let factor = E::of(system.factor(term));
            E::add(sum, E::times(factor, values[term.unknown as usize]))
        })
    };
    let choice_values = system.choices_of(unknown).map(choice_value);
    match optimum {
        Optimum::Min => choice_values.fold(f64::INFINITY, f64::min),
        Optimum::Max => choice_values.fold(0.0, f64::max),
    }
}

/// Iterates from below until only rounding noise remains.
fn rise<E: Rounding>(
    system: &System<Interval>,
    optimum: Optimum,
    component: &[u32],
    values: &mut [f64],
    sweeps: usize,
) {
    for _ in 0..sweeps {
        let mut converged = true;
        for &unknown in component {
            let value = bound::<E>(system, optimum, unknown, values);
            let known = &mut values[unknown as usize];
            converged &= value - *known <= NOISE * value;
            *known = known.max(value);
        }
        if converged {
            return;
        }
    }
}

/// Turns values near the solution into proven upper bounds. Each attempt adds a margin to the
/// values, and a failed attempt is repeated with ten times the margin. Returns `None` if all
/// attempts fail.
fn prove(
    system: &System<Interval>,
    optimum: Optimum,
    component: &[u32],
    values: &mut [f64],
) -> Option<()> {
    let near: Vec<f64> = component.iter().map(|&unknown| values[unknown as usize]).collect();
    let mut margin = FIRST_MARGIN;
    while margin < LAST_MARGIN {
        let guess: Vec<f64> = near.iter().map(|value| value + margin * (1.0 + value)).collect();
        for (&unknown, &value) in component.iter().zip(&guess) {
            values[unknown as usize] = value;
        }
        if falls_below(system, optimum, component, values, &guess) {
            fall(system, optimum, component, values);
            return Some(());
        }
        margin *= 10.0;
    }
    None
}

/// Iterates until no value exceeds its guess. Returns false if the values converge, or the sweeps
/// run out, before that happens.
fn falls_below(
    system: &System<Interval>,
    optimum: Optimum,
    component: &[u32],
    values: &mut [f64],
    guess: &[f64],
) -> bool {
    for _ in 0..MAX_SWEEPS {
        let mut converged = true;
        for &unknown in component {
            let value = bound::<Up>(system, optimum, unknown, values);
            converged &= (values[unknown as usize] - value).abs() <= NOISE * value;
            values[unknown as usize] = value;
        }
        let mut both = component.iter().zip(guess);
        if both.all(|(&unknown, &guess)| values[unknown as usize] <= guess) {
            return true;
        }
        if converged {
            return false;
        }
    }
    false
}

/// Iterates proven upper bounds downwards until only rounding noise remains.
fn fall(system: &System<Interval>, optimum: Optimum, component: &[u32], values: &mut [f64]) {
    for _ in 0..MAX_SWEEPS {
        let mut converged = true;
        for &unknown in component {
            let value = bound::<Up>(system, optimum, unknown, values);
            let known = &mut values[unknown as usize];
            converged &= *known - value <= NOISE * value;
            *known = known.min(value);
        }
        if converged {
            return;
        }
    }
}
