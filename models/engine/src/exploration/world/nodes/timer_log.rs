//! Records how the steps of a model have set their timers. The model itself has no durations, but its
//! reports use them.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_contract::Ticks;

use crate::ModelPeer;
use crate::durations::{Durations, Span, rounds_of};
use crate::world::Engine;

/// The timers that one step has set, by their interned keys, with their durations.
pub(crate) type Settings = BTreeMap<u32, Span>;

#[derive(Default)]
pub struct TimerLog {
    /// The distinct settings of all steps so far.
    settings: BTreeSet<Settings>,
    /// The distinct settings of each node's start.
    starts: BTreeMap<ModelPeer, BTreeSet<Settings>>,
    durations: Durations<u32>,
}

impl TimerLog {
    pub(crate) fn on_start(&mut self, node: ModelPeer, settings: Settings) {
        self.starts.entry(node).or_default().insert(settings);
    }

    pub(crate) fn on_step(&mut self, fired: Option<u32>, settings: Settings) {
        fired.into_iter().for_each(|timer| self.durations.on_fired(timer));
        for (timer, span) in &settings {
            self.durations.on_set(*timer, span.shortest);
            self.durations.on_set(*timer, span.longest);
        }
        self.settings.insert(settings);
    }

    /// Whether the two timers are always set together, and `short` for a shorter time.
    fn always_precedes(&self, short: u32, long: u32) -> bool {
        self.settings.iter().all(|step| match (step.get(&short), step.get(&long)) {
            (Some(short), Some(long)) => short.longest < long.shortest,
            (short, long) => short.is_none() && long.is_none(),
        })
    }
}

impl Engine {
    /// The durations of the timers in all steps so far.
    pub fn durations(&self) -> Durations<String> {
        let machines = &self.steps().machines;
        let mut named = Durations::default();
        machines.timer_log().durations.add_to(&mut named, |timer| machines.show_timer(*timer));
        named
    }

    /// Whether any step so far has set a timer with a random duration.
    pub fn has_random_durations(&self) -> bool {
        let machines = &self.steps().machines;
        let mut spans = machines.timer_log().settings.iter().flat_map(Settings::values);
        spans.any(|span| span.shortest < span.longest)
    }

    /// The number of ways in which the jitter can spread the timers from the start over rounds of this length.
    pub fn first_rounds(&self, round: Ticks) -> usize {
        let of_start = |start: &Settings| {
            let rounds = start.values().map(|span| rounds_of(span.longest, round) as usize);
            rounds.fold(1, usize::saturating_mul)
        };
        let machines = &self.steps().machines;
        let nodes = machines.timer_log().starts.values();
        nodes.filter_map(|starts| starts.iter().map(of_start).max()).fold(1, usize::saturating_mul)
    }

    /// The pairs of interned timers of which the second cannot really fire while the first is armed.
    pub fn ordered_timers(&self) -> BTreeSet<(u32, u32)> {
        let machines = &self.steps().machines;
        let log = machines.timer_log();
        let pairs = |step: &Settings| {
            Vec::from_iter(step.keys().flat_map(|one| step.keys().map(|other| (*one, *other))))
        };
        let mut candidates = BTreeSet::from_iter(log.settings.iter().flat_map(pairs));
        candidates.retain(|(short, long)| log.always_precedes(*short, *long));
        candidates
    }
}
