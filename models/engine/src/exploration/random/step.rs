//! A recorded step of a random run. Shrinking deletes steps from a failing run and replays the
//! rest, so a step must be recognisable in a run that differs from the original.

use std::mem::discriminant;

use super::FaultKind;
use crate::world::{Action, Kind, MessageHandle, Source, Walk};

/// An action that was taken.
#[derive(Clone)]
pub(super) struct Step {
    pub(super) source: Source,
    /// The action. The interned messages and timers in it are valid only in the run that recorded
    /// it.
    pub(super) action: Action,
    /// The action's message as text, which identifies the message in other runs.
    text: Option<String>,
    /// The seed for the random numbers of this step. Each step has its own seed, so it gets the
    /// same numbers after earlier steps are deleted.
    pub(super) seed: u64,
}

impl Step {
    /// Records an action that is enabled now.
    pub(super) fn new(walk: &Walk, source: Source, action: Action, seed: u64) -> Self {
        Self { source, action, text: message_of(action.kind).map(|it| walk.text(it)), seed }
    }

    /// The fault that this step counts as. A partition counts once, at the first message that it
    /// drops.
    pub(super) fn fault(&self) -> Option<FaultKind> {
        match self.source {
            // For a lost message, `torn` means that the partition begins with this loss.
            Source::Fault(FaultKind::Partition) if !self.action.torn => None,
            Source::Fault(fault) => Some(fault),
            Source::Scheduler | Source::Application => None,
        }
    }

    /// The index of the affected node; `None` if the action does not name one, as with a request, a
    /// forgery or a tick.
    pub(super) fn node(&self) -> Option<u8> {
        match self.action.kind {
            Kind::Start { node } | Kind::Timer { node, .. } | Kind::Crash { node } => Some(node),
            kind => message_of(kind).map(|MessageHandle(flight)| flight.to.place()),
        }
    }

    /// If a node crashes within this step, returns a plain crash of that node, which is easier to
    /// follow in a counterexample.
    pub(super) fn crash_between_steps(&self) -> Option<Self> {
        let is_torn = self.source == Source::Fault(FaultKind::Crash) && self.action.torn;
        let kind = Kind::Crash { node: self.node().filter(|_| is_torn)? };
        Some(Self { action: Action { kind, torn: false }, text: None, ..*self })
    }

    /// The enabled action of `walk` that best matches this step. The same timer or message is
    /// preferred. The fallback is another timer of the node, or another message between the same
    /// nodes.
    pub(super) fn counterpart(&self, walk: &Walk) -> Option<Action> {
        let mut similar = walk.possible(self.source);
        similar.retain(|other| are_similar(self.action.kind, other.kind));
        let is_same = |other: &&Action| match (self.action.kind, other.kind) {
            (Kind::Timer { place: index, .. }, Kind::Timer { place: theirs, .. }) => {
                index == theirs
            }
            (_, kind) => message_of(kind).map(|it| walk.text(it)) == self.text,
        };
        match similar[..] {
            [only] => Some(only),
            _ => similar.iter().find(is_same).or(similar.first()).copied(),
        }
    }

    /// Whether the scheduler must take other actions before this step can be replayed.
    ///
    /// A tick or a new round must wait until no timer or message is due. Most other steps wait only
    /// if the run is *interrupted*: a node has crashed in mid-step, or the network has overflowed.
    /// The scheduler must then first decide which messages survive.
    pub(super) fn must_wait(&self, walk: &Walk) -> bool {
        match self.action.kind {
            Kind::NextRound | Kind::Tick => true,
            Kind::Leave(_) | Kind::LeaveNoMore | Kind::CrowdOut(_) => false,
            _ => walk.is_interrupted(),
        }
    }
}

fn are_similar(one: Kind, other: Kind) -> bool {
    let ends = |kind| message_of(kind).map(|MessageHandle(flight)| (flight.from, flight.to));
    match (one, other) {
        (Kind::Timer { node, .. }, Kind::Timer { node: theirs, .. }) => node == theirs,
        _ if ends(one).is_some() => {
            discriminant(&one) == discriminant(&other) && ends(one) == ends(other)
        }
        _ => one == other,
    }
}

/// The message in flight that an action is about.
fn message_of(kind: Kind) -> Option<MessageHandle> {
    match kind {
        Kind::Deliver(handle)
        | Kind::DeliverCopy(handle)
        | Kind::Lose(handle)
        | Kind::CrowdOut(handle)
        | Kind::Leave(handle) => Some(handle),
        _ => None,
    }
}
