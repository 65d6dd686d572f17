//! The durations of a protocol's timers, which lockstep rounds ignore unless a round has a length.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use rumormill_contract::{Bias, Randomness, Ticks};

/// The length of a round in which every timer fires, whatever its duration.
pub const ENDLESS_ROUND: Ticks = Ticks(u32::MAX);

/// The number of rounds for which a timer waits. It waits for at least one.
pub fn rounds_of(duration: Ticks, round: Ticks) -> u32 {
    duration.0.div_ceil(round.0).max(1)
}

/// The tick at which a timer is due, counted from the beginning of the round in which it fires.
pub(crate) fn tick_in_round(duration: Ticks, round: Ticks) -> u32 {
    duration.0 - (rounds_of(duration, round) - 1) * round.0
}

/// Draws the round in which a timer with jitter fires, and cuts its duration off at the end of that round.
pub(crate) fn draw_round(duration: Ticks, round: Ticks, random: &mut dyn Randomness) -> Ticks {
    let earlier_rounds = rounds_of(duration, round) - 1;
    if earlier_rounds == 0 {
        return duration;
    }
    let in_last_round = Bias::new(tick_in_round(duration, round), duration.0);
    if in_last_round.expect("that round is a part of the duration").happens(random) {
        return duration;
    }
    Ticks((1 + random.below(earlier_rounds)) * round.0)
}

/// The shortest and the longest duration of each timer, and which timers have fired.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Durations<T> {
    ranges: BTreeMap<T, (Ticks, Ticks)>,
    fired: BTreeSet<T>,
}

impl<T> Default for Durations<T> {
    fn default() -> Self {
        Self { ranges: BTreeMap::new(), fired: BTreeSet::new() }
    }
}

impl<T: Ord> Durations<T> {
    pub(crate) fn on_set(&mut self, timer: T, duration: Ticks) {
        let (shortest, longest) = self.ranges.entry(timer).or_insert((duration, duration));
        *shortest = duration.min(*shortest);
        *longest = duration.max(*longest);
    }

    pub(crate) fn on_fired(&mut self, timer: T) {
        self.fired.insert(timer);
    }

    /// Adds these timers to `named`. A timer is named by its variant, so that timers with different peers
    /// or numbers count as one. `show` returns the `Debug` text of a timer.
    pub fn add_to(&self, named: &mut Durations<String>, show: impl Fn(&T) -> String) {
        for (timer, (shortest, longest)) in &self.ranges {
            let text = show(timer);
            let variant =
                text.split(['(', ' ']).next().filter(|it| !it.is_empty()).unwrap_or(&text);
            named.on_set(variant.into(), *shortest);
            named.on_set(variant.into(), *longest);
            if self.fired.contains(timer) {
                named.on_fired(variant.into());
            }
        }
    }
}

impl Durations<String> {
    /// The timer with the longest duration, if any was set.
    pub fn longest(&self) -> Option<(&str, Ticks)> {
        self.ranges.iter().map(|(name, (_, longest))| (&name[..], *longest)).max_by_key(|it| it.1)
    }

    /// The shortest duration above zero, if the timers that have fired have different durations.
    pub fn shortest_of_several(&self) -> Option<Ticks> {
        let durations = self.fired().flat_map(|(_, (shortest, longest))| [*shortest, *longest]);
        let durations = BTreeSet::from_iter(durations);
        durations.iter().copied().find(|it| it.0 > 0).filter(|_| durations.len() > 1)
    }

    fn fired(&self) -> impl Iterator<Item = (&String, &(Ticks, Ticks))> {
        self.ranges.iter().filter(|(name, _)| self.fired.contains(*name))
    }
}

/// Lists the timers that have fired.
impl fmt::Display for Durations<String> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let describe =
            |(name, (Ticks(shortest), Ticks(longest))): (&String, &(Ticks, Ticks))| match shortest
                == longest
            {
                true => format!("`{name}` of {}", crate::random::count(*longest, "tick")),
                false => format!("`{name}` of {shortest} to {longest} ticks"),
            };
        f.write_str(&Vec::from_iter(self.fired().map(describe)).join(", "))
    }
}
