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
pub(crate) fn draw_jitter(duration: Ticks, round: Ticks, random: &mut dyn Randomness) -> Ticks {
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

/// The durations that one setting of a timer can have. Each is equally likely.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct Span {
    pub(crate) shortest: Ticks,
    pub(crate) longest: Ticks,
}

impl Span {
    pub(crate) fn exactly(duration: Ticks) -> Self {
        Self { shortest: duration, longest: duration }
    }

    pub(crate) fn overlaps(self, other: Self) -> bool {
        self.shortest <= other.longest && other.shortest <= self.longest
    }

    /// Draws one duration, with a branch for each.
    pub(crate) fn draw(self, random: &mut dyn Randomness) -> Ticks {
        match self.outcomes() {
            1 => self.shortest,
            outcomes => Ticks(self.shortest.0 + random.below(outcomes)),
        }
    }

    /// Draws the round in which the timer fires, and returns the durations that end in that round.
    pub(crate) fn draw_round(self, round: Ticks, random: &mut dyn Randomness) -> Self {
        let first = rounds_of(self.shortest, round);
        let last = rounds_of(self.longest, round);
        if first == last {
            return self;
        }
        let (in_first, later) = self.split_after(Ticks(first * round.0));
        if in_first.share_of(self).happens(random) {
            return in_first;
        }
        let in_last = Self { shortest: Ticks((last - 1) * round.0 + 1), ..later };
        if in_last.share_of(later).happens(random) {
            return in_last;
        }
        let drawn = Self { shortest: Ticks(first + 1), longest: Ticks(last - 1) }.draw(random).0;
        Self { shortest: Ticks((drawn - 1) * round.0 + 1), longest: Ticks(drawn * round.0) }
    }

    /// Draws whether the duration is zero, and returns the durations that remain.
    pub(crate) fn draw_zero(self, random: &mut dyn Randomness) -> Self {
        if self.shortest.0 > 0 || self.longest.0 == 0 {
            return self;
        }
        let (zero, others) = self.split_after(Ticks(0));
        if zero.share_of(self).happens(random) { zero } else { others }
    }

    /// The ticks at which the timer can be due, counted from the beginning of its one round.
    pub(crate) fn in_round(self, round: Ticks) -> Self {
        let [shortest, longest] =
            [self.shortest, self.longest].map(|it| Ticks(tick_in_round(it, round)));
        Self { shortest, longest }
    }

    fn split_after(self, tick: Ticks) -> (Self, Self) {
        (Self { longest: tick, ..self }, Self { shortest: Ticks(tick.0 + 1), ..self })
    }

    fn share_of(self, whole: Self) -> Bias {
        Bias::new(self.outcomes(), whole.outcomes()).expect("it is a part of the whole")
    }

    fn outcomes(self) -> u32 {
        self.longest.0 - self.shortest.0 + 1
    }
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
