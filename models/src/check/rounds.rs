//! The conditions under which `exact` and `simulate` count the rounds until a predicate holds.

use std::fmt;
use std::ops::RangeInclusive;
use std::panic::{AssertUnwindSafe, catch_unwind};

use rumormill_contract::{Bias, Peer, Protocol, Ticks};
use rumormill_engine::durations::{Durations, ENDLESS_ROUND};
use rumormill_engine::explore::PropertyKind::Always;
use rumormill_engine::panic_message;
use rumormill_engine::random::count;
use rumormill_engine::world::transitions::assumptions::Assumptions;

use super::crashes::Crashes;
use super::{CheckError, ClusterCheck, within};
use crate::ClusterProperty;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Rounds {
    pub(super) loss: Bias,
    pub(super) duplicates: Bias,
    pub(super) timing: Timing,
    /// The most by which a message exceeds the latency of unsynchronised clocks.
    pub(super) spread: Ticks,
    /// The length of a round in lockstep, if timers wait for their round.
    pub(super) length: Option<Ticks>,
    /// The number of rounds after which a run is abandoned.
    pub(super) limit: u32,
    pub(super) crashes: Option<Crashes>,
    /// The rounds from the crashes to their reports, if they are reported.
    pub(super) detection_delay: Option<u32>,
    /// The rounds whose load is counted, unless that is the whole run.
    pub(super) measured: Option<Stretch>,
}

/// The rounds from `first` to `last`, both included.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Stretch {
    pub(super) first: u32,
    pub(super) last: u32,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Timing {
    Lockstep,
    Unsynchronised { period: Ticks, latency: Ticks },
}

impl Default for Rounds {
    fn default() -> Self {
        Self {
            loss: Bias::NEVER,
            duplicates: Bias::NEVER,
            timing: Timing::Lockstep,
            spread: Ticks(0),
            length: None,
            limit: 1000,
            crashes: None,
            detection_delay: None,
            measured: None,
        }
    }
}

impl<P: Peer, X: Protocol<P>> ClusterCheck<P, X> {
    /// For `exact` and `simulate`: the probability with which each message is lost, independently
    /// of the others. The default is 0.
    pub fn loss_rate(mut self, probability: Bias) -> Self {
        self.rounds.loss = probability;
        self
    }

    /// For `simulate`: the probability that a message which is not lost arrives twice. The default is 0.
    /// `exact` refuses this setting.
    ///
    /// In lockstep, both copies arrive in the same round. To let a copy arrive late, add a
    /// [`latency_spread`](Self::latency_spread).
    pub fn duplicate_rate(mut self, probability: Bias) -> Self {
        self.rounds.duplicates = probability;
        self
    }

    /// For `exact` and `simulate`: the length of a round in lockstep. A timer then waits for its duration,
    /// rounded up to whole rounds. A timer from `on_start` has jitter, and fires in a random round of its
    /// duration. By default, every timer fires in the next round.
    #[doc(alias("period", "durations"))]
    pub fn round_length(mut self, length: Ticks) -> Self {
        self.rounds.length = Some(length);
        self
    }

    /// For `simulate`: lets timers run for their real durations, instead of in lockstep. A round
    /// then lasts for `period`, and each message takes `latency`. Both must be at least one tick.
    pub fn unsynchronised(mut self, period: Ticks, latency: Ticks) -> Self {
        self.rounds.timing = Timing::Unsynchronised { period, latency };
        self
    }

    /// For `simulate` with [`unsynchronised`](Self::unsynchronised) clocks: adds a uniformly random time of up to
    /// `spread` to the latency of each message. The default is 0.
    ///
    /// Messages can then overtake each other. On [`ordered_links`](Self::ordered_links), a message waits for the
    /// earlier ones instead.
    #[doc(alias("jitter", "reordering"))]
    pub fn latency_spread(mut self, spread: Ticks) -> Self {
        self.rounds.spread = spread;
        self
    }

    /// For `simulate`: counts the [load](super::Timings::load) only in these rounds, which are numbered from 1. Use it
    /// to measure a steady state. By default, the load is counted until the predicate holds.
    ///
    /// A run then lasts at least until the last of these rounds, even if its predicate holds earlier. That round
    /// must be within [`max_rounds`](Self::max_rounds).
    #[doc(alias("cost", "warm_up", "steady_state"))]
    pub fn load_during(mut self, rounds: RangeInclusive<u32>) -> Self {
        let (first, last) = rounds.into_inner();
        self.rounds.measured = Some(Stretch { first, last });
        self
    }

    /// For `simulate`: the number of rounds after which a run is abandoned. The default is 1,000.
    /// `explore` gives a run outside a [`bound`](Self::bound) this many rounds to settle.
    pub fn max_rounds(mut self, rounds: u32) -> Self {
        self.rounds.limit = rounds;
        self
    }

    pub(super) fn property_named(&self, name: &str) -> Result<ClusterProperty<P, X>, CheckError> {
        match self.properties.iter().find(|it| it.name == name) {
            Some(found) if found.kind == Always => Err(CheckError::InvariantAsGoal(found.name)),
            Some(found) if found.silenced.is_some() => Err(CheckError::SilenceAsGoal(found.name)),
            Some(found) => Ok(found.clone()),
            None => Err(CheckError::UnknownProperty {
                name: name.into(),
                known: self.properties.iter().map(|it| it.name).collect(),
            }),
        }
    }
}

/// The note for rounds in which the first timers have overtaken messages.
pub(super) const EARLY_FIRST_TIMERS: &str = "\n  note: the first timers fire before the messages of the start and \
    of the requests arrive; with `delays`, they wait for these messages";

/// Runs the user's code, and turns its panic into an error.
pub(super) fn catching<T>(work: impl FnOnce() -> Result<T, CheckError>) -> Result<T, CheckError> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|cause| {
        Err(CheckError::Panicked(panic_message(&*cause).unwrap_or_default().into()))
    })
}

impl Rounds {
    /// The length of a round in lockstep.
    pub(super) fn length(&self) -> Result<Ticks, CheckError> {
        let length = self.length.unwrap_or(ENDLESS_ROUND);
        within("`round_length`", length.0 as usize, 1..=u32::MAX as usize)?;
        Ok(length)
    }

    /// Writes a warning if the rounds have ignored different durations.
    pub(super) fn warn(
        &self,
        f: &mut fmt::Formatter<'_>,
        timers: &Durations<String>,
    ) -> fmt::Result {
        let ignores_durations = self.timing == Timing::Lockstep && self.length.is_none();
        let Some(Ticks(shortest)) = timers.shortest_of_several().filter(|_| ignores_durations)
        else {
            return Ok(());
        };
        writeln!(
            f,
            "warning: every timer has fired in the next round, although their durations differ: {timers}"
        )?;
        writeln!(
            f,
            "  help: add `round_length(Ticks({shortest}))`, so that longer timers wait for their round"
        )
    }

    pub(super) fn describe_timing(&self) -> String {
        let ticks = |it: Ticks| count(it.0, "tick");
        match (self.timing, self.length) {
            (Timing::Lockstep, None) => "lockstep rounds".into(),
            (Timing::Lockstep, Some(length)) => format!("lockstep rounds of {}", ticks(length)),
            (Timing::Unsynchronised { period, latency }, _) => {
                let latency = match self.spread {
                    Ticks(0) => ticks(latency),
                    Ticks(spread) => {
                        format!(
                            "{} to {} ticks",
                            latency.0,
                            u64::from(latency.0) + u64::from(spread)
                        )
                    }
                };
                let period = ticks(period);
                format!("unsynchronised clocks, rounds of {period}, a latency of {latency}")
            }
        }
    }

    pub(super) fn describe_faults(&self) -> String {
        let loss = match self.loss.numerator() {
            0 => "no loss".into(),
            lost => format!("independent loss of {lost}/{}", self.loss.denominator()),
        };
        let mut faults = vec![loss];
        if self.duplicates != Bias::NEVER {
            faults.push(format!("independent duplication of {:?}", self.duplicates));
        }
        if let Some(crashes) = self.crashes {
            faults.push(crashes.to_string());
            faults.extend(
                self.detection_delay.map(|it| format!("detected after {}", count(it, "round"))),
            );
        }
        faults.join(", ")
    }

    /// Writes the lines that say what an answer rests on.
    pub(super) fn write_conditions(
        &self,
        f: &mut fmt::Formatter<'_>,
        assumptions: Assumptions,
    ) -> fmt::Result {
        writeln!(f, "  scheduler: {}", self.describe_timing())?;
        writeln!(f, "  with: all requests at the start, {}", self.describe_faults())?;
        let duplicates = if self.duplicates == Bias::NEVER { " duplicates," } else { "" };
        write!(f, "  without: a cold start, false suspicions,{duplicates} restarts")?;
        assumptions.lines().try_for_each(|line| write!(f, "\n{line}"))
    }
}
