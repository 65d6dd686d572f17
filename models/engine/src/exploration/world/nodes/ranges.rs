//! Timers with a random duration, for which the model checker takes no branch.
//!
//! A handler never learns a drawn duration, so only its `Arm` effect depends on the draw. The checker answers each
//! such draw with the shortest duration. It then repeats the step with the longest ones, which shows the range of
//! each timer, however many layers have passed that timer on.

use std::collections::BTreeMap;

use rumormill_contract::{
    Bias, Draw, Effect, Effects, Event, Node, Positions, Protocol, Randomness, Script, Ticks,
};

use crate::ModelPeer;
use crate::durations::Span;

/// A source of randomness that answers each draw of a duration with its minimum, and forwards the other draws.
pub(crate) struct Shortest<'a> {
    source: &'a mut dyn Randomness,
    /// For each draw so far, whether it was that of a duration.
    is_duration: Vec<bool>,
}

impl<'a> Shortest<'a> {
    pub(crate) fn new(source: &'a mut dyn Randomness) -> Self {
        Self { source, is_duration: Vec::new() }
    }
}

impl Randomness for Shortest<'_> {
    fn below(&mut self, outcomes: u32) -> u32 {
        self.is_duration.push(false);
        self.source.below(outcomes)
    }

    fn subset(&mut self, size: usize, of: u32) -> Positions {
        self.is_duration.push(false);
        self.source.subset(size, of)
    }

    fn coin(&mut self, bias: Bias) -> bool {
        self.is_duration.push(false);
        self.source.coin(bias)
    }

    fn duration(&mut self, min: Ticks, _: Ticks) -> Ticks {
        self.is_duration.push(true);
        min
    }
}

/// The random durations of one step.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ranges {
    /// For each draw, whether it was that of a duration. The list is empty if none was.
    is_duration: Vec<bool>,
    /// The longest duration of each `Arm`, by its position among the effects.
    longest: BTreeMap<usize, Ticks>,
}

impl Ranges {
    /// Finds the ranges of the step in which the node `before` has handled `event`, with `draws` from `shortest`.
    pub(super) fn of<X: Protocol<ModelPeer>>(
        before: &Node<ModelPeer, X>,
        event: &Event<ModelPeer, X>,
        draws: &[Draw],
        Shortest { is_duration, .. }: Shortest<'_>,
    ) -> Self {
        if !is_duration.contains(&true) {
            return Self::default();
        }
        let draws = with_longest_durations(draws, &is_duration);
        let mut effects = Effects::new();
        before.clone().handle(event.clone(), &mut Script::new(&draws), &mut effects);
        let mut longest = BTreeMap::new();
        for (position, effect) in effects.drain().enumerate() {
            if let Effect::Arm { after, .. } = effect {
                longest.insert(position, after);
            }
        }
        Self { is_duration, longest }
    }

    /// The durations that the `Arm` at this position among the effects can have.
    pub(crate) fn span(&self, position: usize, shortest: Ticks) -> Span {
        Span { shortest, longest: self.longest.get(&position).copied().unwrap_or(shortest) }
    }

    /// The draws whose outcomes the handler has learnt.
    pub(crate) fn without_durations(&self, draws: &[Draw]) -> Vec<Draw> {
        let numbered = draws.iter().enumerate();
        let others = numbered.filter(|(index, _)| self.is_duration.get(*index) != Some(&true));
        others.map(|(_, draw)| draw.clone()).collect()
    }
}

fn with_longest_durations(draws: &[Draw], is_duration: &[bool]) -> Vec<Draw> {
    let changed = |(draw, is_duration): (&Draw, &bool)| match *draw {
        Draw::Below { outcomes, .. } if *is_duration => Draw::Below { outcomes, got: outcomes - 1 },
        _ => draw.clone(),
    };
    draws.iter().zip(is_duration).map(changed).collect()
}
