//! Finds out that a shard is nowhere, by asking all participants twice.
//!
//! Equal versions in two passes show an instant between them at which all had the asker's list. From then
//! to its second answer, each can begin a transfer of the asker's shards only to the asker. A transfer
//! that began earlier is in its sender's first answer. So a shard that no answer names, and that has not
//! arrived, does not exist.

use alloc::collections::{BTreeMap, BTreeSet};
use core::mem;

use serde::{Deserialize, Serialize};

use super::{Answer, Pass, Shard};
use crate::Peer;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Check<P: Peer> {
    pass: Pass,
    answers: BTreeMap<P, Answer>,
    /// Those of the pass before.
    previous: BTreeMap<P, Answer>,
}

impl<P: Peer> Check<P> {
    pub(super) fn new(version: u64) -> Self {
        let pass = Pass { version, number: 0 };
        Self { pass, answers: BTreeMap::new(), previous: BTreeMap::new() }
    }

    pub(super) fn pass(&self) -> Pass {
        self.pass
    }

    /// Voids all answers, also those in flight.
    pub(super) fn restart(&mut self) {
        *self = Self::new(self.pass.version + 1);
    }

    /// Frees the answers.
    pub(super) fn forget(&mut self) {
        (self.answers, self.previous) = Default::default();
    }

    pub(super) fn record(&mut self, from: P, pass: Pass, answer: Answer) {
        if pass == self.pass {
            self.answers.insert(from, answer);
        }
    }

    pub(super) fn answers(&self) -> usize {
        self.answers.len()
    }

    /// Whether it has answered this pass, and named no shard.
    pub(super) fn is_clear(&self, peer: &P) -> bool {
        self.answers.get(peer).is_some_and(|it| it.shards.is_empty())
    }

    /// Returns which of the missing shards are nowhere, if the last two passes tell.
    ///
    /// A pass that equals the one before stays open. So only the holders of shards that cannot move are asked
    /// again, until one of their answers changes.
    pub(super) fn end_pass(&mut self, missing: &BTreeSet<Shard>) -> Option<BTreeSet<Shard>> {
        let before = |peer| self.previous.get(peer).map(|it: &Answer| it.version);
        let is_stable = self.answers.iter().all(|(peer, it)| before(peer) == Some(it.version));
        let both = self.previous.values().chain(self.answers.values());
        let lost = is_stable.then(|| missing - &both.flat_map(|it| &it.shards).copied().collect());
        if self.answers != self.previous {
            self.previous = mem::take(&mut self.answers);
            self.pass.number += 1;
        }
        lost
    }
}
