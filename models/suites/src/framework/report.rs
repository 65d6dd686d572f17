//! The results of a model-checking suite, as `rumormill check` prints them and writes them as JSON.
//!
//! A suite is checked by our own model checker (the *explorer*), and cross-checked by the
//! independent checker stateright. A *seeded bug* is a deliberate mutation of the protocol. Some
//! property must *catch* it, that is, fail when the bug is present. The *algorithms as printed* are
//! literal transcriptions of a paper's listings.

use rumormill_engine::exact::SampleError;
use rumormill_engine::explore::{ExploreError, PropertyKind};
use rumormill_engine::world::{ExecutionError, WorldError};
use serde::Serialize;

use crate::Bug;

/// The value of [`SecondOpinion::search`] for the cross-check of liveness (`surely`) properties.
pub(super) const LIVENESS_SEARCH: &str = "liveness as safety";

/// An error that prevents a suite from running.
#[derive(Debug, thiserror::Error)]
pub enum SuiteError {
    /// The model cannot be built.
    #[error(transparent)]
    World(#[from] WorldError),
    /// The model cannot be explored.
    #[error(transparent)]
    Explore(#[from] ExploreError),
    /// A counterexample or witness cannot be reconstructed.
    #[error(transparent)]
    Untold(#[from] ExecutionError),
    /// A random run failed.
    #[error(transparent)]
    Sample(#[from] SampleError),
    /// The model cannot be written.
    #[error("cannot write the model: {0}")]
    Export(#[from] std::io::Error),
}

/// The result of a suite.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct Report {
    /// The name of the suite.
    pub suite: String,
    /// The description of the suite.
    pub about: String,
    /// The [assumptions](crate::Suite::assumptions) on which the results rest.
    pub assumptions: Vec<String>,
    /// The number of nodes.
    pub nodes: u8,
    /// The number of reachable states.
    pub states: u64,
    /// The number of transitions in the state graph.
    pub transitions: u64,
    /// The states and transitions before symmetry reduction.
    pub stands_for: (u64, u64),
    /// The expected numbers of states and transitions, if known. They come from an independent
    /// program, or from an exploration without symmetry reduction.
    pub expected: Option<(u64, u64)>,
    /// The number of distinct local states of a node.
    pub local_states: u64,
    /// The number of calls of the protocol's handler.
    pub handled: u64,
    /// Messages that were lost because too many were in flight, over all states.
    pub crowded_out: u64,
    /// The number of steps in which a node exceeded one of its per-step limits. The suite fails
    /// unless this is zero.
    pub overflow: u64,
    /// Messages sent to peers outside the model, over all states.
    pub astray: u64,
    /// Whether nodes know peers outside the model, so that messages to them are expected.
    pub among_strangers: bool,
    /// Transitions in which a message was lost by a fault.
    pub losses: u64,
    /// Transitions in which a message was duplicated: one copy was delivered, and another stayed in
    /// flight.
    pub duplications: u64,
    /// Transitions in which a node crashed.
    pub crashes: u64,
    /// Transitions in which a node started late.
    pub late_starts: u64,
    /// Transitions in which a crashed node restarted.
    pub restarts: u64,
    /// Transitions in which a forged message was received.
    pub forgeries: u64,
    /// Whether every kind of fault that the model allows occurred, including late starts, restarts
    /// and forgeries.
    pub every_fault_struck: bool,
    /// Seconds that our explorer took.
    pub seconds: f64,
    /// The result of each property.
    pub properties: Vec<PropertyReport>,
    /// The cross-checks of the same model by stateright.
    pub second_opinions: Vec<SecondOpinion>,
    /// The result of each seeded bug.
    pub bugs: Vec<BugReport>,
}

/// The result of a property.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct PropertyReport {
    /// The name of the property, which is its claim.
    pub name: &'static str,
    /// The one-line description of the property. The wording may change between releases.
    pub claim: &'static str,
    /// The kind of property, such as `always`, `sometimes` or `surely`.
    pub notion: String,
    /// Whether the property holds.
    pub holds: bool,
    /// Whether the property is expected to hold. Some claims about the algorithms as printed are
    /// expected to fail.
    pub is_to_hold: bool,
    /// A seeded bug that this property catches, in a function that this suite runs. It proves that
    /// the property can fail. `None` for the algorithms as printed, which have no seeded bugs.
    pub catches: Option<Catch>,
    /// A counterexample to the property, or a run that satisfies a `sometimes` property. `None` if
    /// no single run demonstrates the verdict.
    pub evidence: Option<Evidence>,
}

/// A seeded bug that a property catches.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Catch {
    /// The name of the bug.
    pub bug: &'static str,
    /// The suite in which the bug is caught. This is normally the property's own suite. If that
    /// suite has no bug for the property, it is the nearest suite in the catalogue that has one in
    /// the same state machine.
    pub suite: String,
}

/// A counterexample or witness, as text, trace and diagram.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[doc(alias = "counterexample", alias = "witness")]
pub struct Evidence {
    /// The steps of the run, line by line.
    pub story: Vec<String>,
    /// The first difference found when the run's trace was replayed; `None` if there was none.
    pub difference: Option<String>,
    /// The run as a trace.
    #[serde(skip)]
    pub trace: Vec<u8>,
    /// The run as a sequence diagram, in SVG.
    #[serde(skip)]
    pub diagram: String,
}

/// The result of a cross-check by the model checker stateright.
#[derive(Clone, PartialEq, Debug, Serialize)]
#[doc(alias = "cross-check")]
pub struct SecondOpinion {
    /// The kind of search: `breadth first`, `depth first`, or `liveness as safety`.
    pub search: &'static str,
    /// The number of states that stateright found. A liveness check first transforms the model into
    /// one with a safety property, and counts the states of the transformed model.
    pub states: u64,
    /// Whether stateright agrees with our explorer on all that was [compared](Report::compared).
    pub agrees: bool,
    /// Seconds that the cross-check took.
    pub seconds: f64,
}

/// The result of a seeded bug.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct BugReport {
    /// The name of the bug.
    pub bug: &'static str,
    /// The false assumption that would lead an author to write the bug.
    pub thought: &'static str,
    /// The path of the mutated file, relative to `core/src`.
    pub file: &'static str,
    /// The correct code.
    pub right: &'static str,
    /// The code with the bug.
    pub wrong: &'static str,
    /// The name of the property that must catch the bug, which is its claim.
    pub property: &'static str,
    /// The description of the property that must catch the bug.
    pub claim: &'static str,
    /// Whether the property caught the bug.
    pub caught: bool,
    /// The counterexample that exposes the bug. A failed `sometimes` property has no
    /// counterexample.
    pub evidence: Option<Evidence>,
}

impl PropertyReport {
    /// Returns whether the verdict is the expected one, and its counterexample or witness replays.
    #[must_use]
    pub fn is_as_claimed(&self) -> bool {
        self.holds == self.is_to_hold && self.replays()
    }

    fn replays(&self) -> bool {
        self.evidence.as_ref().is_none_or(Evidence::replays)
    }
}

impl Evidence {
    /// Whether the replay was identical.
    #[must_use]
    pub fn replays(&self) -> bool {
        self.difference.is_none()
    }
}

impl BugReport {
    pub(crate) fn new(
        bug: &'static Bug,
        claim: &'static str,
        found: Option<PropertyReport>,
    ) -> Self {
        let &Bug { name, thought, file, right, wrong } = bug;
        let caught = found.as_ref().is_some_and(|property| !property.holds);
        let evidence = found.and_then(|property| property.evidence);
        Self { bug: name, thought, file, right, wrong, property: claim, claim, caught, evidence }
    }

    /// Whether the bug was caught, and its counterexample replays.
    #[must_use]
    pub fn holds(&self) -> bool {
        self.caught && self.evidence.as_ref().is_none_or(Evidence::replays)
    }
}

impl Report {
    /// Says what a cross-check of this suite has compared, such as
    /// `the number of states and the properties (2 "always")`.
    /// The wording may change between releases.
    #[must_use]
    pub fn compared(&self, opinion: &SecondOpinion) -> String {
        let of_kind = |kind: PropertyKind| {
            self.properties.iter().filter(move |it| it.notion == kind.to_string())
        };
        let counted = |kind| {
            let count = of_kind(kind).count();
            (count > 0).then(|| format!("{count} \"{kind}\""))
        };
        if opinion.search == LIVENESS_SEARCH {
            let is_tried =
                |bug: &&BugReport| of_kind(PropertyKind::Surely).any(|it| it.claim == bug.claim);
            let bugs =
                self.bugs.iter().filter(is_tried).map(|it| format!("seeded bug `{}`", it.bug));
            return Vec::from_iter(counted(PropertyKind::Surely).into_iter().chain(bugs))
                .join(", ");
        }
        let kinds = [PropertyKind::Always, PropertyKind::Sometimes];
        match &Vec::from_iter(kinds.into_iter().filter_map(counted))[..] {
            [] => "the number of states only".into(),
            properties => {
                format!("the number of states and the properties ({})", properties.join(", "))
            }
        }
    }

    /// Whether the counts equal those of an independent program, if there are such counts.
    #[must_use]
    pub fn counts_as_expected(&self) -> bool {
        self.expected.is_none_or(|expected| expected == self.stands_for)
    }

    /// Returns whether symmetry reduction merged any states.
    #[must_use]
    pub fn is_by_symmetry(&self) -> bool {
        self.stands_for != (self.states, self.transitions)
    }

    /// Returns whether the counts were cross-checked by another checker or an independent program.
    #[must_use]
    pub fn has_a_witness(&self) -> bool {
        self.expected.is_some() || !self.second_opinions.is_empty()
    }

    /// Returns whether messages were unexpectedly sent to peers outside the model.
    #[must_use]
    pub fn loses_its_way(&self) -> bool {
        self.astray > 0 && !self.among_strangers
    }

    /// Whether the suite passes:
    ///
    /// - every property holds, or fails where it is expected to fail;
    /// - the counts equal those of independent programs, and stateright agrees;
    /// - every seeded bug is caught;
    /// - every run that is shown replays;
    /// - no step reached a limit, and no message went to an unexpected peer;
    /// - every kind of fault occurred.
    #[must_use]
    pub fn holds(&self) -> bool {
        self.properties.iter().all(PropertyReport::is_as_claimed)
            && self.counts_as_expected()
            && self.has_a_witness()
            && self.second_opinions.iter().all(|opinion| opinion.agrees)
            && self.bugs.iter().all(BugReport::holds)
            && self.overflow == 0
            && !self.loses_its_way()
            && self.every_fault_struck
    }
}
