//! Counters of a simulation.

use std::collections::BTreeMap;

use super::Fault;

/// Counters of all that has happened in a simulation so far.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Tally {
    /// Messages that were handled.
    pub messages: u64,
    /// Timers that fired.
    pub timers: u64,
    /// Requests that were handled.
    pub requests: u64,
    /// Crashes that were reported to a neighbour.
    pub reports: u64,
    /// Messages that were sent, counted once per destination.
    pub sent: u64,
    /// Messages that the network lost.
    pub lost: u64,
    /// Messages that the network duplicated.
    pub duplicated: u64,
    /// Messages that arrived at a node that had stopped.
    pub fell_flat: u64,
    /// How often a step exceeded one of its limits and had to skip work; see
    /// [`Effects::overflow`](rumormill_contract::Effects::overflow).
    pub overflow: u64,
    /// How often one protocol layer changed a node's neighbours, and another layer undid the change
    /// within the same step.
    ///
    /// A nonzero value means that two layers conflict; see
    /// [`Effects::undone_changes`](rumormill_contract::Effects::undone_changes).
    pub undone_changes: u64,
    /// The number of times that each fault other than loss had an effect.
    struck: BTreeMap<Fault, u64>,
}

impl Tally {
    /// The total number of messages, timers, requests and reports that the nodes have handled.
    #[must_use]
    pub fn steps(&self) -> u64 {
        self.messages + self.timers + self.requests + self.reports
    }

    /// How often this fault had an effect: the number of messages dropped, nodes stopped or nodes
    /// started.
    #[must_use]
    pub fn struck(&self, fault: Fault) -> u64 {
        match fault {
            Fault::Loss => self.lost,
            _ => self.struck.get(&fault).copied().unwrap_or(0),
        }
    }

    pub(crate) fn count(&mut self, fault: Fault) {
        *self.struck.entry(fault).or_default() += 1;
    }
}
