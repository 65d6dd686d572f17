//! Logs the advice for refused sends and writes. The errors themselves state only the fact, since a service passes
//! them on to its clients.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::Duration;

use rumormill_core::cluster::map::WriteError;
use rumormill_core::cluster::queries::CallError;
use rumormill_core::cluster::{SendError, ServiceError};

use super::shared::Shared;
use crate::log::WARNINGS;

/// The minimum time before the same advice is logged again. A busy service can fail thousands of calls a second.
const INTERVAL: Duration = Duration::from_secs(60);

/// An error that may have advice for the operator.
pub(super) trait Advised: Display {
    fn advice(&self) -> Option<String>;
}

/// The advice of the last `INTERVAL`, with the time at which each was logged.
#[derive(Default)]
pub(super) struct RecentAdvice(BTreeMap<String, Duration>);

impl RecentAdvice {
    /// Returns whether the advice is due, and if so, records it.
    fn admit(&mut self, now: Duration, advice: &str) -> bool {
        self.0.retain(|_, logged| now < *logged + INTERVAL);
        let is_due = !self.0.contains_key(advice);
        if is_due {
            self.0.insert(advice.into(), now);
        }
        is_due
    }
}

impl Shared {
    pub(super) fn advise(&self, error: &impl Advised) {
        let Some(advice) = error.advice() else { return };
        let is_due = self.lock().advice.admit(self.start.elapsed(), &advice);
        if is_due {
            // The command mutes these lines by their name, since it gives the advice to its clients.
            tracing::warn!(name: "advice", target: WARNINGS, "{error}; {advice}");
        }
    }
}

impl Advised for SendError {
    fn advice(&self) -> Option<String> {
        Self::advice(self)
    }
}

impl Advised for WriteError {
    fn advice(&self) -> Option<String> {
        Self::advice(self)
    }
}

impl Advised for ServiceError {
    fn advice(&self) -> Option<String> {
        Self::advice(self)
    }
}

impl Advised for CallError {
    fn advice(&self) -> Option<String> {
        if let Self::NotSent(why) = self { why.advice() } else { None }
    }
}
