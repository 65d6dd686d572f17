//! Describes the *stuck state*, in which a counterexample to a liveness property of a hosted protocol ends.
//!
//! The run may rest there, repeat a cycle, or move at random within a trap. A field that never changes again is
//! often the clue to the bug, so the description names the fields that do change.

use std::collections::{BTreeMap, BTreeSet};

use super::{Listing, OBSERVED, state_lines};
use crate::world::evidence::difference::{Difference, differences};
use crate::world::evidence::explain::InternedStep;
use crate::world::evidence::reconstruct::InternedExecution;
use crate::world::{Engine, State};

/// The most values that are listed for one field.
const MAX_VALUES: usize = 4;

impl Engine {
    /// Describes a state in which nothing more has to happen.
    pub(super) fn show_rest(&self, listing: &mut Listing, end: &State) {
        listing.stuck = Some("stuck state");
        listing.states.extend(self.pending_events(end));
    }

    /// Describes the first state of the execution's cycle, and what the cycle changes.
    pub(super) fn show_cycle(&self, listing: &mut Listing, execution: &InternedExecution) {
        let cycle = &execution.happened[execution.back_to.unwrap_or_default()..];
        let locals = cycle.iter().filter_map(|step| match step {
            InternedStep::Acted(acted) => Some(acted.outcome.local),
            _ => None,
        });
        listing.stuck = Some("stuck state, in which the cycle begins and ends");
        listing.states.extend(self.pending_events(&execution.end));
        listing.states.extend(self.changing_fields(
            "in the cycle",
            &execution.end,
            &locals.collect(),
        ));
    }

    /// Describes a state in a trap, and what can change within the encoded states of its `future`.
    pub(super) fn show_trap(&self, listing: &mut Listing, end: &State, future: &[Vec<u8>]) {
        let locals = future.iter().flat_map(|state| self.decoded(state).locals);
        self.show_rest(listing, end);
        listing.states.extend(self.changing_fields("from here on", end, &locals.collect()));
    }

    /// The lines on the armed timers and on the messages in flight.
    fn pending_events(&self, state: &State) -> Vec<String> {
        let timers = self.node_lines(state, |local| {
            let armed = self.steps().summary(local).timers.clone();
            Vec::from_iter(armed.iter().map(|it| self.show_timer(it.timer))).join(", ")
        });
        let mut lines =
            Vec::from_iter(timers.iter().map(|it| format!("  timers of {}", it.trim_start())));
        lines.extend(state.flights.iter().map(|it| self.still_in_flight(*it)));
        if state.flights.is_empty() {
            lines.push("  no message is in flight".into());
        }
        lines
    }

    /// The lines on the fields in which the nodes of `state` differ from their `later` local states.
    fn changing_fields(&self, when: &str, state: &State, later: &BTreeSet<u32>) -> Vec<String> {
        let nodes = self.node_lines(state, |local| {
            let fields = self.values_of_fields(local, later);
            Vec::from_iter(fields.iter().map(|(path, values)| one_of(path, values))).join("; ")
        });
        if nodes.is_empty() {
            return vec![format!("  {when}, no field changes")];
        }
        let heading = format!("  {when}, only these fields change:");
        [heading].into_iter().chain(nodes.iter().map(|it| format!("  {it}"))).collect()
    }

    /// The values of each field in which a local state differs from a `later` one of the same node.
    fn values_of_fields(
        &self,
        local: u32,
        later: &BTreeSet<u32>,
    ) -> BTreeMap<String, BTreeSet<String>> {
        let steps = self.steps();
        let now = steps.machines.parts(local);
        let mut fields = BTreeMap::<_, BTreeSet<_>>::new();
        for &other in later.iter().filter(|it| steps.summary(**it).me == steps.summary(local).me) {
            let then = steps.machines.parts(other);
            let mut changes = differences("state", now.protocol, then.protocol);
            changes.extend(differences("view", &now.view, &then.view));
            changes.extend(differences(OBSERVED, now.application, then.application));
            for Difference { field_path, values } in changes {
                fields.entry(field_path).or_default().extend(values);
            }
        }
        fields
    }

    /// A line for each node whose local state has a description. Nodes with the same description share a line.
    fn node_lines(&self, state: &State, describe: impl Fn(u32) -> String) -> Vec<String> {
        let name = |local| self.steps().summary(local).me.to_string();
        let nodes = state.locals.iter().map(|&local| (name(local), describe(local)));
        state_lines(nodes.filter(|(_, description)| !description.is_empty()))
    }
}

/// A field with its values, such as `state.streak is 0 or 1`.
fn one_of(path: &str, values: &BTreeSet<String>) -> String {
    if values.len() > MAX_VALUES {
        return format!("{path} has {} values", values.len());
    }
    format!("{path} is {}", Vec::from_iter(values.iter().map(String::as_str)).join(" or "))
}
