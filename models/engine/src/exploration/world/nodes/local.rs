//! The *local state* of one node in the model checker. A state of the whole model has one local
//! state for each node, besides the messages in flight.

use rumormill_contract::{Node, Protocol, as_set};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::ModelPeer;
use crate::durations::Span;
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
    pub timers: Vec<Armed<X::Timer>>,
}

/// An armed timer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Armed<T> {
    pub(crate) timer: T,
    /// The rounds or ticks that must pass before the timer may fire. With rounds, a timer that was
    /// armed in one round fires in the next. With short delays, a round ends when the network is empty.
    pub earliest: u32,
    /// The rounds or ticks that may pass before the timer must fire.
    pub(crate) latest: u32,
    /// Present if the timers of a lockstep round fire in the order of a real node.
    #[serde(skip)]
    pub(crate) deadline: Option<Deadline>,
}

/// The moment at which a timer fires within its lockstep round.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct Deadline {
    /// The ticks at which the timer can be due. A tick is drawn only when the timers of the round are ordered.
    pub(crate) ticks: Span,
    /// Orders the timers that can be due at the same tick: the one that was armed later has the higher rank. `None`
    /// for a timer with jitter, which fires at a random moment before its tick.
    pub(crate) rank: Option<u8>,
}

impl<T> Armed<T> {
    /// Whether the timer may fire now.
    pub fn is_due(&self) -> bool {
        self.earliest == 0
    }

    /// Copies the deadlines to another timer key.
    pub(crate) fn with<U>(&self, timer: U) -> Armed<U> {
        Armed { timer, earliest: self.earliest, latest: self.latest, deadline: self.deadline }
    }

    fn rank(&self) -> Option<u8> {
        self.deadline?.rank
    }

    /// The timer's rank, if the timer can be due in this round at one of these ticks.
    fn rank_among(&self, round: u32, ticks: Span) -> Option<u8> {
        self.deadline.filter(|it| self.earliest == round && it.ticks.overlaps(ticks))?.rank
    }
}

impl<X: Protocol<ModelPeer>, S> Local<X, S> {
    /// A node that has not started.
    pub(crate) fn unstarted(node: Node<ModelPeer, X>, application: S) -> Self {
        Self { node, alive: false, started: false, application, timers: Vec::new() }
    }

    /// The timers that are armed, ascending.
    pub fn timers(&self) -> impl Iterator<Item = X::Timer> {
        self.timers.iter().map(|armed| armed.timer)
    }

    /// Advances the timers by one round or tick.
    pub(crate) fn wait(&mut self) {
        for Armed { earliest, latest, .. } in &mut self.timers {
            *earliest = earliest.saturating_sub(1);
            *latest = latest.saturating_sub(1);
        }
    }

    /// Crashes the node. It counts as started even if it crashes during its start step.
    pub(crate) fn crash(&mut self) {
        self.alive = false;
        self.started = true;
        self.timers.clear();
    }

    pub(crate) fn arm(&mut self, mut armed: Armed<X::Timer>) {
        self.disarm(armed.timer);
        if let Some(Deadline { ticks, rank: Some(rank) }) = &mut armed.deadline {
            let earlier = self.timers.iter().filter_map(|it| it.rank_among(armed.earliest, *ticks));
            *rank = earlier.max().map_or(0, |highest| highest + 1);
        }
        let index = self.timers.partition_point(|known| known.timer < armed.timer);
        self.timers.insert(index, armed);
    }

    pub(crate) fn disarm(&mut self, timer: X::Timer) {
        if let Some(index) = self.timers.iter().position(|armed| armed.timer == timer) {
            self.take_timer(index);
        }
    }

    /// Disarms the timer with this index. The timers behind it move up, so that equal orders are equal states.
    pub(crate) fn take_timer(&mut self, index: usize) -> X::Timer {
        let taken = self.timers.remove(index);
        if taken.rank().is_some() {
            let others = std::mem::take(&mut self.timers);
            for rank in 0..=others.len() as u8 {
                let of_rank = others.iter().filter(|it| it.rank().unwrap_or(0) == rank);
                of_rank.for_each(|armed| self.arm(*armed));
            }
        }
        taken.timer
    }
}
