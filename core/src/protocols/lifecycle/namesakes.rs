//! Tells a restart at another address from a duplicate name.
//!
//! ```text
//! every period
//!   for each live member m with the name of a later process q do
//!     if twin[m] ≠ q then send(ANNOUNCE) to m
//! function Status(m)                    ▷ It has answered after q had joined
//!   twin[m] ← q
//! ```
//!
//! A later process succeeds a member unless it is its twin. Each node decides that for itself.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::protocols::lifecycle::{Lifecycle, Message};
use crate::{Context, Peer};

/// The most members that are asked in a period. Our choice: all may have the same name.
const ASKED: usize = 16;

/// The members that have the name of a later process.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Namesakes<P: Peer> {
    /// Those that have not answered, each with that process and the number of attempts.
    silent: BTreeMap<P, (P, u8)>,
    twins: BTreeMap<P, P>,
}

impl<P: Peer> Default for Namesakes<P> {
    fn default() -> Self {
        Self { silent: BTreeMap::new(), twins: BTreeMap::new() }
    }
}

impl<P: Peer> Namesakes<P> {
    /// The number of attempts up to which a node counts. Our choice: a crashed member is suspected by then.
    pub const ATTEMPTS: u8 = 8;

    /// The latest process of the same name beside which this member has run.
    #[must_use]
    pub fn twin(&self, member: &P) -> Option<P> {
        self.twins.get(member).copied()
    }

    /// How often this member was asked without an answer.
    #[must_use]
    pub fn attempts(&self, member: &P) -> u8 {
        self.silent.get(member).map_or(0, |(_, attempts)| *attempts)
    }

    pub(super) fn ask(
        &mut self,
        context: &mut Context<'_, P, Lifecycle<P>>,
        mut latest: BTreeMap<P, P>,
    ) {
        self.twins.retain(|member, _| latest.contains_key(member));
        latest.retain(|member, it| {
            context.neighborhood().contains(member) && self.twin(member) != Some(*it)
        });
        self.silent.retain(|member, (it, _)| latest.get(member) == Some(it));
        let asked = context.choose(&Vec::from_iter(latest.keys().copied()), ASKED);
        for member in &asked {
            let (_, attempts) = self.silent.entry(*member).or_insert((latest[member], 0));
            *attempts = Self::ATTEMPTS.min(*attempts + 1);
        }
        context.send(Message::Announce, &asked);
    }

    pub(super) fn on_status(&mut self, from: P) {
        self.twins.extend(self.silent.remove(&from).map(|(later, _)| (from, later)));
    }
}
