//! Decides whether two members with the same name are one node that restarted at another address,
//! or two running nodes (*twins*).
//!
//! ```text
//! every period
//!   for each live member m whose name is also used by a newer process q do
//!     if m and q are not known to be twins then send(ANNOUNCE) to m     ▷ Asks m for its status
//! on STATUS from m                      ▷ m still runs, although q has joined
//!   record that m and q are twins
//! ```
//!
//! The newer process counts as the older member's successor, unless the two are twins. Each node
//! decides this for itself.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use rumormill_contract::{Context, Peer};
use serde::{Deserialize, Serialize};

use crate::protocols::lifecycle::{Lifecycle, Message};

/// The maximum number of members to ask per period. A limit is needed because all members may share
/// one name.
const ASKED: usize = 16;

/// The members whose name a newer process also uses.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Namesakes<P: Peer> {
    /// The older members that have not answered. Each maps to the newer process with the same name,
    /// and to the number of times that it was asked.
    silent: BTreeMap<P, (P, u8)>,
    /// The older members that have answered, and so still run. Each maps to the newer process with
    /// the same name.
    twins: BTreeMap<P, P>,
}

impl<P: Peer> Default for Namesakes<P> {
    fn default() -> Self {
        Self { silent: BTreeMap::new(), twins: BTreeMap::new() }
    }
}

impl<P: Peer> Namesakes<P> {
    /// The cap on the attempt counter. After this many periods, the failure detector suspects a
    /// crashed member anyway.
    pub const ATTEMPTS: u8 = 8;

    /// Returns the newer process that shares this member's name, if both are known to have run at
    /// the same time.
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
