//! A hash of all that the nodes of a run emit. Equal hashes show that a refactoring has changed no behaviour.

use std::fmt::Debug;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use super::process::Pid;

/// Hashes nothing until it is [enabled](Self::enable), since formatting each event slows a run.
#[derive(Default)]
pub(crate) struct Fingerprint(Option<DefaultHasher>);

impl Fingerprint {
    pub(crate) fn enable(&mut self) {
        self.0 = Some(DefaultHasher::new());
    }

    pub(crate) fn add_datagram(&mut self, now: Duration, sender: Pid, datagram: impl Hash) {
        if let Some(hasher) = &mut self.0 {
            (now, sender, datagram).hash(hasher);
        }
    }

    pub(crate) fn add_event(&mut self, now: Duration, process: Pid, event: &dyn Debug) {
        if let Some(hasher) = &mut self.0 {
            (now, process, format!("{event:?}")).hash(hasher);
        }
    }

    pub(crate) fn finish(&self) -> u64 {
        self.0.as_ref().map_or(0, Hasher::finish)
    }
}
