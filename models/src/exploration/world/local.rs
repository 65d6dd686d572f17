//! The *local state* of one node in the model checker. A state of the whole model has one local
//! state for each node, besides the messages in flight.

use rumormill_core::{Node, Protocol, as_set};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::ModelPeer;
use crate::renaming::sorted;

/// The local state of a node: its protocol, timers and application.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound(serialize = "S: Serialize", deserialize = "S: DeserializeOwned"))]
pub struct Local<X: Protocol<ModelPeer>, S> {
    /// The node: its view and its protocol.
    pub node: Node<ModelPeer, X>,
    /// Whether the node has started, and has not crashed since.
    pub alive: bool,
    /// Whether the node has started, even if it has crashed since.
    pub started: bool,
    /// The state of the application.
    pub application: S,
    /// The armed timers, ascending.
    #[serde(serialize_with = "as_set", deserialize_with = "sorted")]
    pub(crate) timers: Vec<Armed<X::Timer>>,
}

/// An armed timer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(crate) struct Armed<T> {
    pub(crate) timer: T,
    /// The rounds or ticks that must pass before the timer may fire. With rounds, a timer that was
    /// armed in one round fires in the next.
    pub(crate) earliest: u32,
    /// The rounds or ticks that may pass before the timer must fire.
    pub(crate) latest: u32,
}

impl<T> Armed<T> {
    /// Whether the timer may fire now.
    pub(crate) fn is_due(&self) -> bool {
        self.earliest == 0
    }

    /// Copies the deadlines to another timer key.
    pub(super) fn with<U>(&self, timer: U) -> Armed<U> {
        Armed { timer, earliest: self.earliest, latest: self.latest }
    }
}

impl<X: Protocol<ModelPeer>, S: Default> Local<X, S> {
    /// A node that has not started.
    pub(super) fn unstarted(node: Node<ModelPeer, X>) -> Self {
        let (application, timers) = (S::default(), Vec::new());
        Self { node, alive: false, started: false, application, timers }
    }
}

impl<X: Protocol<ModelPeer>, S> Local<X, S> {
    /// The timers that are armed, ascending.
    pub fn timers(&self) -> impl Iterator<Item = X::Timer> {
        self.timers.iter().map(|armed| armed.timer)
    }

    /// Advances the timers by one round or tick.
    pub(super) fn wait(&mut self) {
        for Armed { earliest, latest, .. } in &mut self.timers {
            *earliest = earliest.saturating_sub(1);
            *latest = latest.saturating_sub(1);
        }
    }

    /// Crashes the node. It counts as started even if it crashes during its start step.
    pub(super) fn crash(&mut self) {
        self.alive = false;
        self.started = true;
        self.timers.clear();
    }

    pub(super) fn arm(&mut self, armed: Armed<X::Timer>) {
        match self.timers.binary_search_by(|known| known.timer.cmp(&armed.timer)) {
            Ok(index) => self.timers[index] = armed,
            Err(index) => self.timers.insert(index, armed),
        }
    }

    pub(super) fn disarm(&mut self, timer: X::Timer) {
        self.timers.retain(|armed| armed.timer != timer);
    }
}
