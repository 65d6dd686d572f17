//! Detects lost shards.
//!
//! Each shard is assigned to one of the *participants*, its owner. If an owner lacks a shard, it
//! becomes an *asker*: it asks all other participants whether they have any of the asker's shards.
//! Each answer carries the version of the answering node's participant list. Two rounds of answers
//! with equal versions form a consistent snapshot; this technique is known as a double collect.
//!
//! A single round, or *pass*, could miss a moving shard. For example, A answers, then B transfers
//! the shard to A, and then B answers. Neither answer names the shard. Two passes are enough:
//!
//! 1. A participant answers only if its list equals the asker's. If each reports the same version
//!    twice, then all had the asker's list at some instant between the passes.
//! 2. From that instant until its second answer, each participant knows which shards the asker
//!    owns. So any new transfer of such a shard goes to the asker.
//! 3. A transfer that started earlier appears in its sender's first answer.
//!
//! So a shard is lost if no answer names it and it has not arrived at the asker.
//!
//! The argument also holds if a [relay](super::routes) forwards the messages around a broken link.
//! Each participant still answers for itself, and a sender names a shard until the final receiver
//! has acknowledged it.

use alloc::collections::{BTreeMap, BTreeSet};
use core::mem;

use rumormill_contract::Peer;
use serde::{Deserialize, Serialize};

use super::{Answer, Pass, Shard};

/// The asker's state in a double collect.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Check<P: Peer> {
    pass: Pass,
    /// The answers of the current pass.
    answers: BTreeMap<P, Answer>,
    /// The answers of the previous pass.
    previous: BTreeMap<P, Answer>,
    /// Whether `end_pass` has already evaluated these answers. An evaluation visits every missing
    /// shard, which is too slow to repeat for each shard that arrives.
    is_evaluated: bool,
}

impl<P: Peer> Check<P> {
    pub(super) fn new(version: u64) -> Self {
        let pass = Pass { version, number: 0 };
        Self { pass, answers: BTreeMap::new(), previous: BTreeMap::new(), is_evaluated: false }
    }

    pub(super) fn pass(&self) -> Pass {
        self.pass
    }

    /// Starts a new version, which invalidates all answers, including those in flight.
    pub(super) fn restart(&mut self) {
        *self = Self::new(self.pass.version + 1);
    }

    /// Frees the answers.
    pub(super) fn forget(&mut self) {
        (self.answers, self.previous, self.is_evaluated) = Default::default();
    }

    pub(super) fn record(&mut self, from: P, pass: Pass, answer: Answer) {
        if pass == self.pass {
            self.answers.insert(from, answer);
            self.is_evaluated = false;
        }
    }

    /// Whether all `participants` have answered, and `end_pass` has yet to evaluate their answers.
    pub(super) fn is_complete(&self, participants: usize) -> bool {
        self.answers.len() == participants && !self.is_evaluated
    }

    /// Whether the peer has answered the current pass without naming a shard.
    pub(super) fn is_clear(&self, peer: &P) -> bool {
        self.answers.get(peer).is_some_and(|it| it.shards.is_empty())
    }

    /// Returns the missing shards that are lost, or `None` if the last two passes do not form a
    /// snapshot.
    ///
    /// If the answers equal those of the previous pass, no new pass begins. Only the participants
    /// that named a shard are then asked again, until one of their answers changes.
    pub(super) fn end_pass(&mut self, missing: &BTreeSet<Shard>) -> Option<BTreeSet<Shard>> {
        let before = |peer| self.previous.get(peer).map(|it: &Answer| it.version);
        let is_stable = self.answers.iter().all(|(peer, it)| before(peer) == Some(it.version));
        let both = self.previous.values().chain(self.answers.values());
        let lost = is_stable.then(|| missing - &both.flat_map(|it| &it.shards).copied().collect());
        self.is_evaluated = self.answers == self.previous;
        if self.answers != self.previous {
            self.previous = mem::take(&mut self.answers);
            self.pass.number += 1;
        }
        lost
    }
}
