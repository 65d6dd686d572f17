//! Lets blocked calls wait in line.
//!
//! A blocked call tries again after each turn of the node's task. If all calls did so, the cost of each
//! would grow with their number. So only the *front* of a line tries, and the others sleep.

use std::sync::Arc;
use std::time::Duration;

use rumormill_core::cluster::topics::Overflow;
use rumormill_core::cluster::{Recipients, Requirement};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Calls that are blocked and unblocked together. Each requirement has its own line, so that calls which
/// wait for a failed member do not delay calls with other recipients.
#[derive(PartialEq)]
pub(super) enum Line {
    Sends(Requirement),
    Writes,
    ConfirmedWrites(Requirement),
    /// A slow subscriber blocks only its topics, and only the publishers that wait for it.
    Publications(String, Overflow),
    ConfirmedPublications(String, Overflow, Requirement),
    Stats(Recipients),
}

impl Line {
    /// Calls that differ only in their timeouts share a line.
    pub(super) fn of(kind: impl FnOnce(Requirement) -> Self, requirement: &Requirement) -> Self {
        let mut untimed = requirement.clone();
        untimed.timeout = Duration::ZERO;
        kind(untimed)
    }

    /// The number of calls at the front. Messages keep their order, and other calls go in batches.
    fn front(&self) -> usize {
        match self {
            Self::Sends(_) => 1,
            _ => 64,
        }
    }
}

/// The lines that are in use, each with one permit for each call at its front.
#[derive(Default)]
pub(super) struct Lines(Vec<(Line, Arc<Semaphore>)>);

impl Lines {
    /// Returns a future that waits for a place at the front of the line.
    pub(super) fn enter(
        &mut self,
        line: Line,
    ) -> impl Future<Output = OwnedSemaphorePermit> + use<> {
        let front = self.front_of(line);
        async { front.acquire_owned().await.expect("a line is never closed") }
    }

    fn front_of(&mut self, line: Line) -> Arc<Semaphore> {
        if let Some((_, front)) = self.0.iter().find(|(it, _)| *it == line) {
            return Arc::clone(front);
        }
        self.0.retain(|(_, front)| Arc::strong_count(front) > 1);
        let front = Arc::new(Semaphore::new(line.front()));
        self.0.push((line, Arc::clone(&front)));
        front
    }
}
