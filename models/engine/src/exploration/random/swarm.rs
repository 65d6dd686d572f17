//! Chooses the faults of one random run of a modelled cluster: which kinds occur, how often, and
//! for how long.
//!
//! Each action of a run has a *source*. The scheduler delivers messages and fires timers, the
//! application makes requests, and each kind of fault is a source of its own.
//!
//! Each run disables some kinds of faults (swarm testing), because one kind can hide the bugs that
//! another would reveal. For example, no queue fills up under heavy loss.
//!
//! The mean interval between faults is a power of two, from two steps up to the length of the run.
//! Long intervals matter if the model allows only a few faults. Without them, those faults would
//! always occur at the start of the run.

use rumormill_contract::Randomness;

use super::FaultKind;
use crate::world::{Action, Kind, Source, Walk};

/// The random configuration of a run's fault phase, which chooses the actions of that phase.
pub(super) struct Swarm {
    /// For how many steps faults occur.
    pub(super) steps: u32,
    /// The enabled sources besides the scheduler, each with the mean number of steps between its
    /// actions.
    rates: Vec<(Source, u32)>,
    /// Controls how long partitions last. Whenever a message is about to cross a partition, the
    /// partition heals with probability `1 / healing`. Otherwise the message is lost.
    healing: u32,
}

impl Swarm {
    /// Draws the faults of a run of at most this number of steps.
    pub(super) fn draw(most_steps: u32, random: &mut dyn Randomness) -> Self {
        let longest = most_steps / (power_of_two(most_steps, random) / 2);
        let steps = longest - below(longest / 2 + 1, random);
        let mut rates = vec![(Source::Application, power_of_two(steps, random))];
        for fault in FaultKind::ALL {
            if !one_in(3, random) {
                rates.push((Source::Fault(fault), power_of_two(steps, random)));
            }
        }
        Self { steps, rates, healing: power_of_two(steps, random) }
    }

    /// Chooses the next action; `None` if the fault phase ends early.
    pub(super) fn choose(
        &self,
        walk: &Walk,
        random: &mut dyn Randomness,
    ) -> Option<(Source, Action)> {
        for &(source, rate) in &self.rates {
            if one_in(rate, random)
                && let Some(action) = one_of(&walk.possible(source), random)
            {
                return Some((source, action));
            }
        }
        let Some(action) = one_of(&walk.possible(Source::Scheduler), random) else {
            return self.act_out_of_turn(walk, random);
        };
        Some(match action.kind {
            Kind::Deliver(handle) if walk.is_cut_off(handle) && !one_in(self.healing, random) => {
                (Source::Fault(FaultKind::Partition), Action { kind: Kind::Lose(handle), ..action })
            }
            _ => (Source::Scheduler, action),
        })
    }

    /// Chooses what happens when the scheduler has no action: another source acts regardless of its
    /// rate, or the fault phase ends (`None`).
    fn act_out_of_turn(
        &self,
        walk: &Walk,
        random: &mut dyn Randomness,
    ) -> Option<(Source, Action)> {
        let mut choices = vec![None];
        for &(source, _) in &self.rates {
            choices.extend(one_of(&walk.possible(source), random).map(|it| Some((source, it))));
        }
        one_of(&choices, random).flatten()
    }
}

/// Chooses an element uniformly.
pub(super) fn one_of<T: Copy>(list: &[T], random: &mut dyn Randomness) -> Option<T> {
    list.get(below(list.len() as u32, random) as usize).copied()
}

/// Draws one of 2, 4, 8, … up to `most`. Small values are more likely, since many runs end after
/// only a few steps.
fn power_of_two(most: u32, random: &mut dyn Randomness) -> u32 {
    let exponents = most.max(2).ilog2();
    let exponents = if one_in(2, random) { exponents } else { exponents.min(3) };
    2 << below(exponents, random)
}

fn one_in(outcomes: u32, random: &mut dyn Randomness) -> bool {
    below(outcomes, random) == 0
}

/// Draws a number below `outcomes`. With fewer than two outcomes, returns 0 without a draw.
fn below(outcomes: u32, random: &mut dyn Randomness) -> u32 {
    if outcomes < 2 { 0 } else { random.below(outcomes) }
}
