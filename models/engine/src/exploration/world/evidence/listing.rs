//! Formats a run of the model, such as a counterexample, for the model checker's reports. The text
//! lists the steps and the final states of the nodes.
//!
//! *Caveats* warn that a counterexample may be an artefact of the model. For example, it may
//! disappear in the *fair world*: the same model with a scheduler that starves no message, timer or
//! request.

mod stuck;

use std::collections::BTreeMap;
use std::fmt;

use super::caveats::{USE_FAIRNESS, dropped_messages, starved_timers};
use super::difference::changed_fields;
use super::explain::InternedStep;
use super::reconstruct::{IdleTimers, InternedExecution};
use super::render::lines;
use crate::ModelPeer;
use crate::world::nodes::machines::{LocalParts, Value};
use crate::world::transitions::state::Flight;
use crate::world::{Engine, ExecutionError, Fault, State, WorldError};

/// The printable form of an execution. `Display` puts a line break before each line, and `{:#}`
/// adds what each step changed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Listing {
    /// One line for each step, followed by any lines that say how the run continues.
    pub lines: Vec<String>,
    /// The fields that each step changed.
    pub changes: Vec<Vec<String>>,
    /// The views after each step. The list is empty unless the protocol keeps its own views.
    pub views: Vec<Views>,
    /// The heading of `states`, if they show where a hosted protocol fails a liveness property.
    pub stuck: Option<&'static str>,
    /// The final states of the nodes. A stuck state also has its timers, its messages, and the fields that
    /// still change.
    pub states: Vec<String>,
    /// Caveats and hints, which are printed last.
    pub notes: Vec<String>,
    /// Further notes on a violated invariant: the steps that an assumption about the network would rule out.
    pub races: Vec<String>,
}

/// The view of each running node.
pub type Views = BTreeMap<ModelPeer, Vec<ModelPeer>>;

/// What an execution is evidence of. This decides which hints follow it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Evidence<'a> {
    /// A run that reaches a wanted state.
    Witness,
    /// The violation of a property that assumes no fairness.
    Counterexample,
    /// The violation of a property that fails in the fair world.
    FairCounterexample,
    /// The violation of a property that holds in the fair world.
    Starvation,
    /// A run to a state from which the nodes cannot converge. The encoded states have all combinations of node
    /// states that can follow.
    Trap(&'a [Vec<u8>]),
}

/// The name of the application's state in the worlds of `ClusterCheck`, where it holds the user's observers.
pub(super) const OBSERVED: &str = "observed";

const HOLDS_IF_FAIR: &str = "  help: the property fails only if a message, a timer or a request is \
    starved; it holds in `World::builder(setting).fair()`";
const RAISE_BOUND: &str = "  help: this may be no bug of the protocol; raise `in_flight`";
const NEVER_QUIET: &str = "  help: timers wait for messages that never cease; if that is intended, \
    use `Scheduler::Asynchronous`";
const AT_REST: &str = "  note: the run can end here: all views are right, and no timer is armed";
const OVERLAY_AT_REST: &str = "  note: the run can end here: no timer is armed";
const TRAPPED: &str = "  note: from here on, unless another fault occurs, no run reaches a state in \
    which the predicate is sure to stay true";

impl Engine {
    /// Builds the listing of a run, with its caveats. `classes` are the run's states as the search
    /// stored them, with equivalent states merged. If the run ends in a cycle, `back_to` is the
    /// index at which the cycle begins.
    pub fn listing_through(
        &self,
        classes: &[&[u8]],
        back_to: Option<usize>,
        evidence: Evidence<'_>,
    ) -> Result<Listing, ExecutionError> {
        let execution = self.execution_through(classes, back_to, IdleTimers::All)?;
        let mut notes = self.caveats(&execution, evidence)?;
        let mut listing = self.listing(&execution)?;
        if let Some(hosting) = self.rules.hosting {
            notes.extend(self.moved_nodes(&execution.end));
            match evidence {
                Evidence::FairCounterexample if back_to.is_none() => {
                    self.show_rest(&mut listing, &execution.end);
                    notes.push(if hosting.is_overlay { OVERLAY_AT_REST } else { AT_REST }.into());
                }
                Evidence::FairCounterexample => self.show_cycle(&mut listing, &execution),
                Evidence::Trap(future) => {
                    self.show_trap(&mut listing, &execution.end, future);
                    notes.push(TRAPPED.into());
                }
                Evidence::Counterexample if !hosting.loss => {
                    notes.extend(execution.end.flights.iter().map(|it| self.still_in_flight(*it)));
                }
                _ => {}
            }
            notes.extend(hosting.assumptions.lines());
            if evidence == Evidence::Counterexample {
                let steps = self.render_steps(&execution.happened)?;
                listing.races = hosting.races(&steps);
            }
        }
        Ok(Listing { notes, ..listing })
    }

    /// Builds the listing of an execution, without caveats.
    pub(crate) fn listing(&self, execution: &InternedExecution) -> Result<Listing, WorldError> {
        let mut lines = lines(&self.render_steps(&execution.happened)?, execution.back_to);
        for (line, end) in lines.iter_mut().zip(1..=execution.happened.len()) {
            for field in self.lost_in_crash(&execution.happened[..end])? {
                *line += &format!("; loses {field}");
            }
        }
        Ok(Listing {
            lines,
            changes: execution.happened.iter().map(|step| self.changes(step)).collect(),
            views: self.views_after_each(&execution.happened),
            stuck: None,
            states: self.states(&execution.end),
            notes: Vec::new(),
            races: Vec::new(),
        })
    }

    fn views_after_each(&self, happened: &[InternedStep]) -> Vec<Views> {
        if self.rules.hosting.is_none_or(|it| !it.is_overlay) {
            return Vec::new();
        }
        let mut views = Views::new();
        let after = |step: &InternedStep| {
            match step {
                InternedStep::Acted(acted) => {
                    let view = self.steps().machines.parts(acted.outcome.local).view.to_vec();
                    views.insert(acted.node, view);
                }
                InternedStep::Crashed { node } => _ = views.remove(node),
                _ => {}
            }
            views.clone()
        };
        happened.iter().map(after).collect()
    }

    fn still_in_flight(&self, Flight { from, to, message, .. }: Flight) -> String {
        let message = self.steps().machines.show(Value::Message(message));
        format!("  still in flight from {from} to {to}: {message}")
    }

    fn caveats(
        &self,
        execution: &InternedExecution,
        evidence: Evidence<'_>,
    ) -> Result<Vec<String>, WorldError> {
        let steps = self.render_steps(&execution.happened)?;
        // Look for starved timers only in models that are not built by `ClusterCheck`. It gives no
        // verdict if messages can starve a timer.
        let cycle = execution.back_to.filter(|_| !self.is_hosted());
        let starved = cycle.map_or(Vec::new(), |index| starved_timers(&steps, index));
        // A message that the full network drops normally gets a caveat. Omit it if the model allows
        // unlimited loss, since the message could have been lost anyway.
        let may_lose = self.rules.faults.loss == Fault::Unlimited;
        let dropped =
            dropped_messages(&steps).filter(|_| !may_lose || evidence == Evidence::Starvation);
        let help = match evidence {
            Evidence::Starvation => HOLDS_IF_FAIR,
            Evidence::Counterexample if !starved.is_empty() => USE_FAIRNESS,
            Evidence::FairCounterexample if !starved.is_empty() => NEVER_QUIET,
            Evidence::Counterexample | Evidence::FairCounterexample if dropped.is_some() => {
                RAISE_BOUND
            }
            _ => return Ok(Vec::new()),
        };
        Ok(starved.into_iter().chain(dropped).chain([help.into()]).collect())
    }

    fn changes(&self, step: &InternedStep) -> Vec<String> {
        let acted = match step {
            InternedStep::Acted(acted) if !acted.torn || self.rules.is_durable => acted,
            _ => return Vec::new(),
        };
        let steps = self.steps();
        let [before, after] = [acted.local, acted.outcome.local].map(|it| steps.machines.parts(it));
        [
            changed_fields("state", before.protocol, after.protocol),
            changed_fields("view", &before.view, &after.view),
            changed_fields(self.application_name(), before.application, after.application),
        ]
        .concat()
    }

    /// What a report calls the state that the world keeps beside each node's protocol.
    pub(super) fn application_name(&self) -> &'static str {
        // Only the world of `ClusterCheck::exact` has a limit on rounds.
        if self.is_hosted() || self.rules.round_limit.is_some() { OBSERVED } else { "application" }
    }

    /// Describes the state of each node. Uninformative parts are omitted, such as a view of all
    /// other nodes, or an application without state.
    pub(crate) fn states(&self, state: &State) -> Vec<String> {
        let steps = self.steps();
        let peers: Vec<_> = state.locals.iter().map(|&local| steps.summary(local).me).collect();
        state_lines(state.locals.iter().map(|&local| {
            let (summary, parts) = (steps.summary(local), steps.machines.parts(local));
            let mut text = format!("{:?}", parts.protocol);
            let knows_all = peers.iter().all(|it| *it == summary.me || parts.view.contains(it));
            let shows_view = match self.rules.hosting {
                Some(hosting) => summary.alive && !hosting.lazy_views,
                // In the world of `ClusterCheck::exact`, all nodes always know each other.
                None if self.rules.round_limit.is_some() => false,
                None => !knows_all || parts.view.len() >= peers.len(),
            };
            if shows_view {
                text += &format!("; view {:?}", parts.view);
            }
            if parts.shows_application() {
                text += &format!("; {} {:?}", self.application_name(), parts.application);
            }
            if !summary.alive {
                text += if summary.started { "; crashed" } else { "; not started" };
            }
            (summary.me.to_string(), text)
        }))
    }
}

impl LocalParts<'_> {
    /// Whether the application has a state. In a `ClusterCheck` without observers, it prints as nothing.
    pub(super) fn shows_application(&self) -> bool {
        size_of_val(self.application) > 0 && !format!("{:?}", self.application).is_empty()
    }
}

impl fmt::Display for Listing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, line) in self.lines.iter().enumerate() {
            write!(f, "\n{line}")?;
            for change in self.changes.get(index).filter(|_| f.alternate()).into_iter().flatten() {
                write!(f, "\n       {change}")?;
            }
        }
        if let Some(heading) = self.stuck {
            write!(f, "\n  {heading}:")?;
        }
        self.states
            .iter()
            .chain(&self.notes)
            .chain(&self.races)
            .try_for_each(|line| write!(f, "\n{line}"))
    }
}

/// Formats the final node states of a counterexample, given each node's name and state. Nodes in
/// the same state share a line.
pub fn state_lines(nodes: impl Iterator<Item = (String, String)>) -> Vec<String> {
    let mut groups: Vec<(String, String)> = Vec::new();
    for (name, state) in nodes {
        match groups.iter_mut().find(|(_, shared)| *shared == state) {
            Some((names, _)) => *names += &format!(", {name}"),
            None => groups.push((name, state)),
        }
    }
    groups.into_iter().map(|(names, state)| format!("  {names}: {state}")).collect()
}
