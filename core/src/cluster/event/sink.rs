//! Collects events until the application polls them, and rate-limits warnings.

use alloc::collections::VecDeque;
use alloc::string::String;
use core::mem::{Discriminant, discriminant};
use core::net::SocketAddr;
use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_contract::subject::Pattern;
use rumormill_contract::util::budget::{self, MemoryBudget};
use rumormill_protocols::driver::Mismatch;

use super::messages::Messages;
use crate::cluster::hosting::Problem;
use crate::cluster::{Event, EventQueue, Warning, placement};
use crate::transport::path::Lane;

/// The minimum time between two warnings with the same key.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// The maximum number of rate-limited warnings per `WARNING_INTERVAL`. The first warning of each
/// kind is exempt, so that a flood of one kind cannot hide the others.
const WARNINGS: usize = 32;

#[derive(Default)]
pub(crate) struct EventSink {
    pub(crate) queue: EventQueue,
    budget: MemoryBudget,
    /// The latest rate-limited warnings, oldest first.
    warned: VecDeque<(Duration, WarningKey)>,
}

/// Identifies the warnings that count as repetitions of each other.
#[derive(PartialEq)]
pub(crate) enum WarningKey {
    Setting(SocketAddr, Mismatch),
    Refutation,
    Unreachable,
    OtherCluster,
    Seeds,
    Subscriber(SocketPeer),
    Subscription(Pattern),
    Receiver(SocketPeer),
    Replica(SocketPeer),
    Clock,
    FutureWrite,
    Ephemeral,
    DoesNotFit,
    Members,
    Time,
    Entropy,
    Commit,
    Unanswered(Discriminant<Warning>),
    Protocol(Lane, Discriminant<Problem>),
    Placement(String, Discriminant<placement::Problem>),
}

impl EventSink {
    pub(crate) fn new(budget: MemoryBudget) -> Self {
        Self { queue: EventQueue::new(budget.is_limited()), budget, warned: VecDeque::new() }
    }

    pub(crate) fn push(&mut self, event: Event) {
        self.queue.push(event, self.limit());
    }

    pub(crate) fn push_messages(&mut self, messages: Messages) {
        self.queue.push_messages(messages, self.limit());
    }

    pub(crate) fn warn(&mut self, warning: Warning) {
        self.push(Event::Warning(warning));
    }

    /// Emits a warning, subject to the rate limit. The warning is dropped if its key was used
    /// within `WARNING_INTERVAL`, or if there were too many warnings in that time.
    pub(crate) fn warn_about(&mut self, now: Duration, key: WarningKey, warning: Warning) {
        self.warned.retain(|(at, _)| now < *at + WARNING_INTERVAL);
        let is_new_kind = self.warned.iter().all(|(_, it)| discriminant(it) != discriminant(&key));
        if is_new_kind
            || self.warned.len() < WARNINGS && self.warned.iter().all(|(_, it)| *it != key)
        {
            self.warned.push_back((now, key));
            self.warn(warning);
        }
    }

    fn limit(&self) -> usize {
        self.budget.cap(budget::EVENTS, EventQueue::LIMIT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_warnings_hides_no_other_kind() {
        let mut events = EventSink::default();
        let flood = (0..100).map(|it| WarningKey::Subscriber(crate::cluster::testing::peer(it)));
        for key in flood.chain([WarningKey::Clock]) {
            events.warn_about(Duration::ZERO, key, Warning::MapFull);
        }
        assert_eq!(core::iter::from_fn(|| events.queue.pop()).count(), WARNINGS + 1);
    }

    #[test]
    fn a_warning_is_repeated_only_after_a_minute() {
        let mut events = EventSink::default();
        let mut warns = |second, key| {
            events.warn_about(Duration::from_secs(second), key, Warning::MapFull);
            events.queue.pop().is_some()
        };
        assert!(warns(0, WarningKey::Refutation) && warns(1, WarningKey::Unreachable));
        assert!(!warns(59, WarningKey::Refutation) && warns(60, WarningKey::Refutation));
    }
}
