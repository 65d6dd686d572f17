//! Why a check did not pass: its counterexamples and errors.

use std::fmt;

use rumormill_engine::diagram::draw_svg;
use rumormill_engine::explore::{ExploreError, Report};

use super::Incomplete;
use crate::linearizability::HistoryError;
#[cfg(feature = "stress")]
use crate::stress::hosted::Failure;
use rumormill_engine::world::{ExecutionError, RenderedExecution};

/// A run of the model that fails. Print it with `{}`, or with `{:#}` to see what each step changed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Counterexample {
    pub(super) property: &'static str,
    pub(super) report: Report,
    pub(super) misbehavior: Option<String>,
    /// The seed of the random walk that found this run; `None` if `explore` found it.
    pub(super) seed: Option<u64>,
    pub(super) trace: Vec<u8>,
    pub(super) diagram: String,
}

impl Counterexample {
    pub(super) fn new(
        property: &'static str,
        report: Report,
        nodes: u8,
        run: RenderedExecution,
    ) -> Self {
        let diagram = draw_svg(nodes.into(), run.steps(), run.highlight());
        Self { property, report, misbehavior: None, seed: None, trace: run.trace, diagram }
    }

    pub(super) fn into_error(self) -> CheckError {
        CheckError::Violated(self.into())
    }

    /// The recorded steps of the run, for [`ClusterCheck::replay`](super::ClusterCheck::replay).
    #[must_use]
    pub fn trace(&self) -> &[u8] {
        &self.trace
    }

    /// The run as a [sequence diagram](rumormill_engine::diagram::sequence_diagram), in SVG.
    /// [`CheckError::html`] gives a whole page.
    #[must_use]
    pub fn diagram(&self) -> &str {
        &self.diagram
    }

    /// The lines that follow the report.
    pub(super) fn notes(&self) -> impl Iterator<Item = String> {
        let repeat = |seed| format!("note: `sample({seed}..{})` repeats this run", seed + 1);
        self.seed.map(repeat).into_iter().chain(self.misbehavior.clone())
    }
}

impl fmt::Display for Counterexample {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.report.fmt(f)?;
        self.notes().try_for_each(|note| write!(f, "\n  {note}"))
    }
}

impl std::error::Error for Counterexample {}

/// Why a check did not pass. `{:?}` prints the message with all details, so that it shows when `main` returns the
/// error.
#[derive(Clone, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum CheckError {
    /// A run of the model violates a property, or the protocol does something that a hosted
    /// protocol must not do, such as panicking or changing its neighbours.
    #[error(transparent)]
    Violated(Box<Counterexample>),
    /// The `sometimes` property of this name never held.
    #[error(
        "✗ sometimes: {0}\n  it never held while all nodes were running; if it should, add requests, \
         messages in flight or seeds, widen any `bound`, or drop any `delays` and `ordered_links`\n  \
         note: `explore` searches only a bounded network if `in_flight` is set, \
         or if its unbounded search gives up; then try a larger `in_flight`, or `sample`"
    )]
    NeverHeld(&'static str),
    /// No run makes all requests. Either a `bound` ends the runs too early, or the protocol's
    /// `has_room` keeps rejecting a request.
    #[error(
        "no run makes all requests; widen any `bound` or range of seeds, \
         or remove the request for which the protocol's `has_room` stays false"
    )]
    NoRoom,
    /// Calls stay unanswered. `explore` and `sample` need one run in which all calls are answered.
    /// `stress` needs at least one answered call.
    #[error(
        "no run answers the calls; see `Callable::answer`, or allow more messages in flight, \
         a wider `bound` or more seeds"
    )]
    NoAnswers,
    /// The stress test had neither a request nor a `sometimes` property, so it may have passed
    /// without the protocol doing anything.
    #[error(
        "no request was made; add one, or a `sometimes` which shows that the protocol acts without"
    )]
    NoRequests,
    /// Linearizability is asked for, but there are no calls.
    #[error("`linearizable` needs calls; add them with `call`")]
    NoCalls,
    /// The protocol is durable, but its nodes have no disks.
    #[error("a durable protocol needs storage; add `durable()` to its check")]
    NoStorage,
    /// The linearizability tester could not decide a history of the model.
    #[error(transparent)]
    History(HistoryError),
    /// The [cross-check](super::ClusterCheck::cross_check) has failed.
    #[error(
        "stateright finds other states or verdicts: a predicate has hidden state, or a checker has a bug"
    )]
    Disagreement,
    /// A limit was reached before the search had a verdict.
    #[error(transparent)]
    Incomplete(Incomplete),
    /// The model cannot be explored, for example because a handler is not deterministic.
    #[error(transparent)]
    Explore(ExploreError),
    /// A counterexample did not recur when its steps were repeated.
    #[error(transparent)]
    NotReproducible(#[from] ExecutionError),
    /// The stress test has failed.
    #[cfg(feature = "stress")]
    #[error(transparent)]
    Stress(#[from] Failure),
    /// No fault occurred in any run of the stress test.
    #[error("no fault occurred in any run, so they show little; use more seeds")]
    NoFaults,
    /// A setting is too small or too large.
    #[error("{setting} must be {least} to {most}, not {value}")]
    #[non_exhaustive]
    OutOfRange {
        /// The name of the setting.
        setting: &'static str,
        /// The value that was given.
        value: usize,
        /// The minimum allowed value.
        least: usize,
        /// The maximum allowed value.
        most: usize,
    },
    /// New addresses are allowed, but restarts are not.
    #[error("`new_addresses` needs `restarts` above 0")]
    NoRestarts,
    /// There is nothing to check.
    #[error("a check needs a property; add one with `always` or `eventually_always`")]
    NoProperties,
    /// The named property has a kind that `ClusterCheck` does not support.
    #[error(
        "the kind of `{0}` does not carry over to a cluster; use `eventually_always` or `AgainIfFair`, \
         or check it in a `World`"
    )]
    UnsupportedKind(&'static str),
    /// The named property is a liveness property, which a random walk cannot decide. `explore` also
    /// refuses `eventually_always_if_random` together with a `bound`.
    #[error(
        "`{0}` is a liveness property, which `sample` cannot decide, nor `explore` under both random \
         scheduling and a `bound`; check it with `stress`, or with `explore` as `eventually_always`"
    )]
    UndecidableLiveness(&'static str),
    /// The range of seeds for `sample` or `simulate` is empty.
    #[error("at least one seed is needed; pass a range such as `0..1000`")]
    NoSeeds,
    /// The search could neither prove nor refute a liveness property.
    #[error(
        "`{property}` is undecided: {reason}\n  \
         help: use fewer nodes, requests or restarts; raise `limits`; or test it with `stress`"
    )]
    #[non_exhaustive]
    Undecided {
        /// The name of the property.
        property: &'static str,
        /// Why the search has ended.
        reason: String,
    },
    /// The named property assumes random scheduling, which is checked only in a network that can
    /// lose messages and has no bound.
    #[error(
        "`{0}` assumes random scheduling, which needs a lossy network without a bound; \
         check it without `loss(false)` and `in_flight`"
    )]
    NeedsLossyNetwork(&'static str),
    /// `exact` or `simulate` was given a name that no property has.
    #[error(
        "no property is named `{name}`; the check has {known:?}; correct the name, \
         or state its predicate with `sometimes` or `eventually_always`"
    )]
    #[non_exhaustive]
    UnknownProperty {
        /// The name that was given.
        name: String,
        /// The names of the check's properties.
        known: Vec<&'static str>,
    },
    /// `exact` or `simulate` was given the name of an `always` property.
    #[error(
        "`{0}` is an invariant, but `exact` and `simulate` stop when a predicate first holds; \
         check it with `explore`, or state its negation with `sometimes` to measure when it fails"
    )]
    InvariantAsGoal(&'static str),
    /// `simulate` was given no cluster size.
    #[error("at least one cluster size is needed; pass a list such as `[10, 100]`")]
    NoSizes,
    /// `exact` has reached a limit before it has found all states.
    #[error(
        "`exact` has reached its `limits`; it needs finitely many states, and ignores `bound`; \
         use `simulate` if a counter keeps growing, and otherwise fewer nodes or higher `limits`"
    )]
    TooManyStates,
    /// With unsynchronised clocks, `simulate` has too many events in one tick, or too many messages
    /// in flight.
    #[error(
        "the simulation has too many events in one tick, or more messages in flight than `limits` \
         allows; look for messages that multiply, and for a timer that is re-armed with 0 ticks"
    )]
    TooManyEvents,
    /// `exact` and `simulate` make all requests at the start, but `has_room` refuses the request
    /// with this index.
    #[error(
        "`has_room` refuses request {0}, counted from 0; `exact` and `simulate` make all requests \
         before the first round, so remove that request"
    )]
    NoRoomAtStart(usize),
    /// A round of `exact` or `simulate` has too many messages, or too many possible outcomes.
    #[error(
        "a round in lockstep has too many messages or outcomes; use fewer nodes, or raise `limits`; \
         if the nodes answer each other for ever, `simulate` with `unsynchronised` clocks"
    )]
    RoundTooLarge,
    /// `simulate` was given more nodes than [`from_fn`](super::ClusterCheck::from_fn) can number.
    #[error("`from_fn` can number only 256 nodes; create the check with `from_index`")]
    TooManyNodes,
    /// The protocol or a predicate has panicked in `exact` or `simulate`. The text has the message.
    #[error("the protocol or its predicate has panicked: {0}")]
    Panicked(String),
    /// The [`topology`](super::ClusterCheck::topology) gives a node an impossible view.
    #[error("the first view of node {node} {reason}; correct the `topology`")]
    #[non_exhaustive]
    InvalidTopology {
        /// The number of the node.
        node: u32,
        /// What is wrong with its view.
        reason: String,
    },
    /// `exact` or `simulate` was given the name of an `eventually_silent` property.
    #[error(
        "`{0}` is about messages, but `exact` and `simulate` need a predicate on the nodes; \
         check it with `explore`"
    )]
    SilenceAsGoal(&'static str),
    /// A run has left a [`bound`](super::ClusterCheck::bound), and has then not settled although all faults
    /// had ceased. The liveness properties have no verdict, since the run might still settle later.
    ///
    /// With short [`delays`](super::ClusterCheck::delays), this error also reports messages that can keep a timer
    /// waiting for ever.
    #[error(transparent)]
    Unsettled(Box<Counterexample>),
    /// With its [`round_length`](super::ClusterCheck::round_length), `exact` cannot afford a timer's wait.
    #[error(
        "`exact` cannot afford the timer `{timer}`, which waits for {rounds} rounds; use `simulate`, \
         a longer `round_length`, or a shorter timer"
    )]
    #[non_exhaustive]
    LongTimer {
        /// The name of the timer.
        timer: String,
        /// The number of rounds for which it waits.
        rounds: u32,
    },
    /// The result of `exact` depends on the order of timers with random durations, and their ticks have too many
    /// combinations.
    #[error(
        "`exact` cannot afford to order the timers, since some have random durations with too many \
         values; use `simulate`, or divide all durations by a common factor"
    )]
    WideRanges,
    /// Two [observers](super::ClusterCheck::observe) have the type of this name.
    #[error(
        "two observers have the type `{0}`, but properties find an observer by its type; \
         observe one struct with both values"
    )]
    RepeatedObserver(&'static str),
    /// The explorer cannot listen on its port.
    #[error("cannot serve the explorer: {0}; choose another port, or 0 for any free one")]
    Serve(std::io::ErrorKind),
    /// The chosen tool cannot honour a setting of the check.
    #[error("`{setting}` is not supported here, because {reason}; remove it for this call")]
    #[non_exhaustive]
    Unsupported {
        /// The call that has made the setting.
        setting: &'static str,
        /// Why the tool cannot honour it.
        reason: &'static str,
    },
}

impl From<ExploreError> for CheckError {
    fn from(error: ExploreError) -> Self {
        match error {
            ExploreError::Incomplete { states, depth, limit, .. } => {
                Self::Incomplete(Incomplete::new(states, depth, limit))
            }
            error => Self::Explore(error),
        }
    }
}

impl CheckError {
    /// Whether a search was too large to reach a verdict.
    pub(crate) fn is_at_limit(&self) -> bool {
        matches!(self, Self::Undecided { .. } | Self::Incomplete(_))
    }

    /// The name of the property that fails; `None` for another cause, such as a panic or a limit.
    #[must_use]
    pub fn property(&self) -> Option<&'static str> {
        match self {
            Self::Violated(run) if run.misbehavior.is_none() => Some(run.property),
            Self::NeverHeld(name) => Some(name),
            #[cfg(feature = "stress")]
            Self::Stress(Failure::Violated(run)) => run.property(),
            _ => None,
        }
    }
}

impl fmt::Debug for CheckError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:#}")
    }
}
