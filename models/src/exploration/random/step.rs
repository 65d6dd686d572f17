//! A recorded step that can still be replayed after other steps are deleted.

use std::mem::discriminant;

use super::FaultKind;
use crate::world::{Action, Kind, MessageHandle, Source, Walk};

/// An action that was taken.
#[derive(Clone)]
pub(super) struct Step {
    pub(super) source: Source,
    /// Its numbers of messages and timers are valid only in its own run.
    pub(super) action: Action,
    /// The text of its message, if any.
    text: Option<String>,
    /// Each step has its own draws, so that they do not depend on the steps before it.
    pub(super) seed: u64,
}

impl Step {
    /// Records an action that is enabled now.
    pub(super) fn new(walk: &Walk, source: Source, action: Action, seed: u64) -> Self {
        Self { source, action, text: parcel(action.kind).map(|it| walk.text(it)), seed }
    }

    /// The fault that occurs in it. The losses in a partition belong to the fault that began it.
    pub(super) fn fault(&self) -> Option<FaultKind> {
        match self.source {
            Source::Fault(FaultKind::Partition) if !self.action.torn => None,
            Source::Fault(fault) => Some(fault),
            Source::Scheduler | Source::Application => None,
        }
    }

    /// The index of the affected node, unless it is a request or a forgery.
    pub(super) fn node(&self) -> Option<u8> {
        match self.action.kind {
            Kind::Start { node } | Kind::Timer { node, .. } | Kind::Crash { node } => Some(node),
            kind => parcel(kind).map(|MessageHandle(flight)| flight.to.place()),
        }
    }

    /// A crash between steps in place of a crash within this one: it is easier to follow.
    pub(super) fn crash_between_steps(&self) -> Option<Self> {
        let is_torn = self.source == Source::Fault(FaultKind::Crash) && self.action.torn;
        let kind = Kind::Crash { node: self.node().filter(|_| is_torn)? };
        Some(Self { action: Action { kind, torn: false }, text: None, ..*self })
    }

    /// The action of another run that is most like this one: the same timer or message, or else
    /// another timer of the node, or another message between the same nodes.
    pub(super) fn counterpart(&self, walk: &Walk) -> Option<Action> {
        let mut similar = walk.possible(self.source);
        similar.retain(|other| are_similar(self.action.kind, other.kind));
        let is_same = |other: &&Action| match (self.action.kind, other.kind) {
            (Kind::Timer { place, .. }, Kind::Timer { place: theirs, .. }) => place == theirs,
            (_, kind) => parcel(kind).map(|it| walk.text(it)) == self.text,
        };
        match similar[..] {
            [only] => Some(only),
            _ => similar.iter().find(is_same).or(similar.first()).copied(),
        }
    }

    /// Whether other actions must enable this step first: time passes only when nothing is due, and
    /// an interrupted run goes on only when the fate of its messages is decided.
    pub(super) fn must_wait(&self, walk: &Walk) -> bool {
        match self.action.kind {
            Kind::NextRound | Kind::Tick => true,
            Kind::Leave(_) | Kind::LeaveNoMore | Kind::CrowdOut(_) => false,
            _ => walk.is_interrupted(),
        }
    }
}

fn are_similar(one: Kind, other: Kind) -> bool {
    let ends = |kind| parcel(kind).map(|MessageHandle(flight)| (flight.from, flight.to));
    match (one, other) {
        (Kind::Timer { node, .. }, Kind::Timer { node: theirs, .. }) => node == theirs,
        _ if ends(one).is_some() => {
            discriminant(&one) == discriminant(&other) && ends(one) == ends(other)
        }
        _ => one == other,
    }
}

/// The message in flight that an action is about.
fn parcel(kind: Kind) -> Option<MessageHandle> {
    match kind {
        Kind::Deliver(parcel)
        | Kind::DeliverCopy(parcel)
        | Kind::Lose(parcel)
        | Kind::CrowdOut(parcel)
        | Kind::Leave(parcel) => Some(parcel),
        _ => None,
    }
}
