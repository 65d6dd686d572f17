//! What each engine does with each setting of a [`ClusterCheck`]: it honours the setting, refuses it, or names it
//! as ignored in its result.

#[cfg(all(test, feature = "stress"))]
mod tests;

use std::fmt;

use Handling::{Absent, Honours, Ignores, Refuses, Unreachable};
use rumormill_contract::{Bias, Peer, Protocol, Ticks};
use rumormill_engine::explore::Limits;
use rumormill_engine::world::hosted::Hosting;

use super::rounds::{Rounds, Timing};
use super::{CheckError, ClusterCheck, Delays};

/// The columns of the [`TABLE`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Engine {
    Explore,
    Sample,
    Stateright,
    Browse,
    Exact,
    /// `simulate`, in lockstep.
    Lockstep,
    /// `simulate`, with unsynchronised clocks.
    Unsynchronised,
    #[cfg_attr(not(feature = "stress"), expect(dead_code))]
    Stress,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Handling {
    Honours,
    /// The result names the setting, unless it has its default.
    Ignores,
    /// The engine lacks the fault that the setting is about, and each of its results says so.
    Absent,
    /// The call fails for this reason.
    Refuses(&'static str),
    /// A check with this setting cannot reach the engine.
    Unreachable,
}

struct Row {
    setting: &'static str,
    /// Whether the setting differs from its default.
    is_set: fn(&Settings) -> bool,
    handling: [Handling; 8],
}

/// The settings of a check, without its types.
struct Settings {
    hosting: Hosting,
    rounds: Rounds,
    limits: Limits,
    has_bounds: bool,
    cross_check: bool,
    has_final_share: bool,
}

const STARVATION: Handling = Refuses("stateright would not notice messages that starve a timer");
const REAL_DURATIONS: Handling =
    Refuses("with `unsynchronised` clocks, the latency and the durations decide");
const LATE_MESSAGES: Handling = Refuses("the faults of `stress` make messages late");
const NO_ORDER: Handling = Refuses("the nodes of `stress` do not promise that order");
const MEMBER_LIST: Handling =
    Refuses("`stress` runs complete nodes, whose member list sets the neighbours");
const ONLY_LOSS: Handling = Refuses("`exact` has no faults but loss, unlike `simulate`");

/// A setting of the model that `explore` searches.
const OF_THE_MODEL: [Handling; 8] =
    [Honours, Honours, Honours, Honours, Ignores, Ignores, Ignores, Ignores];
/// A fault that `stress` draws whatever the setting says.
const OF_FAULTS: [Handling; 8] =
    [Honours, Honours, Honours, Honours, Absent, Absent, Absent, Ignores];
const OF_RESTARTS: [Handling; 8] =
    [Honours, Honours, Honours, Honours, Absent, Absent, Absent, Honours];
const OF_SIMULATIONS: [Handling; 8] =
    [Ignores, Ignores, Ignores, Ignores, Ignores, Honours, Honours, Ignores];
const OF_STRESS: [Handling; 8] = [
    Unreachable,
    Unreachable,
    Unreachable,
    Unreachable,
    Unreachable,
    Unreachable,
    Unreachable,
    Honours,
];

const fn row(setting: &'static str, is_set: fn(&Settings) -> bool, handling: [Handling; 8]) -> Row {
    Row { setting, is_set, handling }
}

/// A row that no engine refuses or names needs no test of its value.
const fn silent(setting: &'static str, handling: [Handling; 8]) -> Row {
    row(setting, |_| false, handling)
}

#[rustfmt::skip]
const TABLE: &[Row] = &[
    row("nodes", |it| it.hosting.nodes != super::DEFAULT_NODES,
        [Honours, Honours, Honours, Honours, Honours, Ignores, Ignores, Honours]),
    row("topology", |it| it.hosting.is_overlay,
        [Honours, Honours, Honours, Honours, Honours, Honours, Honours, MEMBER_LIST]),
    silent("requests_in_order", [Honours; 8]),
    row("cold_start", |it| !it.hosting.cold_start, OF_FAULTS),
    row("false_suspicions", |it| !it.hosting.false_suspicions, OF_FAULTS),
    row("duplicates", |it| it.hosting.duplicates != super::DEFAULT_DUPLICATES, OF_FAULTS),
    silent("restarts", OF_RESTARTS),
    silent("new_addresses", OF_RESTARTS),
    silent("durable", OF_RESTARTS),
    silent("disk_loss", OF_RESTARTS),
    row("loss", |it| !it.hosting.loss, OF_THE_MODEL),
    row("in_flight", |it| it.hosting.in_flight.is_some(), OF_THE_MODEL),
    row("bound", |it| it.has_bounds, OF_THE_MODEL),
    row("delays(Delays::EventuallyShort)", |it| it.hosting.assumptions.delays == Delays::EventuallyShort,
        [Honours, Honours, Honours, Honours, Honours, Honours, Ignores, Ignores]),
    row("delays(Delays::Short)", |it| it.hosting.assumptions.delays == Delays::Short,
        [Honours, Honours, STARVATION, Honours, Honours, Honours, REAL_DURATIONS, LATE_MESSAGES]),
    row("ordered_links", |it| it.hosting.assumptions.ordered_links,
        [Honours, Honours, Honours, Honours, Honours, Honours, Honours, NO_ORDER]),
    row("limits", |it| it.limits != Limits::default(),
        [Honours, Ignores, Ignores, Ignores, Honours, Honours, Honours, Ignores]),
    row("cross_check", |it| it.cross_check,
        [Honours, Ignores, Ignores, Ignores, Ignores, Ignores, Ignores, Ignores]),
    row("loss_rate", |it| it.rounds.loss != Bias::NEVER,
        [Ignores, Ignores, Ignores, Ignores, Honours, Honours, Honours, Ignores]),
    row("duplicate_rate", |it| it.rounds.duplicates != Bias::NEVER,
        [Ignores, Ignores, Ignores, Ignores, ONLY_LOSS, Honours, Honours, Ignores]),
    row("round_length", |it| it.rounds.length.is_some(),
        [Ignores, Ignores, Ignores, Ignores, Honours, Honours, Ignores, Ignores]),
    row("unsynchronised", |it| it.rounds.timing != Timing::Lockstep,
        [Ignores, Ignores, Ignores, Ignores, Ignores, Unreachable, Honours, Ignores]),
    row("latency_spread", |it| it.rounds.spread != Ticks(0),
        [Ignores, Ignores, Ignores, Ignores, Ignores, Ignores, Honours, Ignores]),
    row("max_rounds", |it| it.rounds.limit != Rounds::default().limit,
        [Honours, Ignores, Ignores, Ignores, Ignores, Honours, Honours, Ignores]),
    row("crashes", |it| it.rounds.crashes.is_some(),
        [Ignores, Ignores, Ignores, Ignores, ONLY_LOSS, Honours, Honours, Ignores]),
    row("detection_delay", |it| it.rounds.detection_delay.is_some(), OF_SIMULATIONS),
    row("load_during", |it| it.rounds.measured.is_some(), OF_SIMULATIONS),
    row("final_share", |it| it.has_final_share, OF_SIMULATIONS),
    silent("settle_within", OF_STRESS),
    silent("observe_for", OF_STRESS),
];

/// The settings that an engine has ignored. They print as a further line of its result, if there are any.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Ignored(pub(super) Vec<&'static str>);

impl fmt::Display for Ignored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() { Ok(()) } else { write!(f, "\n  ignored: `{}`", self.0.join("`, `")) }
    }
}

impl<P: Peer, X: Protocol<P>> ClusterCheck<P, X> {
    /// Fails if the engine refuses a setting of this check.
    pub(super) fn admit(&self, engine: Engine) -> Result<Ignored, CheckError> {
        if let Some(name) = self.watch.repeated_type() {
            return Err(CheckError::RepeatedObserver(name));
        }
        let settings = Settings {
            hosting: self.hosting,
            rounds: self.rounds,
            limits: self.limits,
            has_bounds: !self.bounds.is_empty(),
            cross_check: self.cross_check,
            has_final_share: self.counted.is_some(),
        };
        settings.admit(engine)
    }
}

impl Settings {
    fn admit(&self, engine: Engine) -> Result<Ignored, CheckError> {
        let mut ignored = Vec::new();
        for &Row { setting, handling, .. } in TABLE.iter().filter(|row| (row.is_set)(self)) {
            match handling[engine as usize] {
                Refuses(reason) => return Err(CheckError::Unsupported { setting, reason }),
                Ignores => ignored.push(setting),
                Honours | Absent | Unreachable => {}
            }
        }
        Ok(Ignored(ignored))
    }
}
