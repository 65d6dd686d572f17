//! The members that a durable node knew before its restart.
//!
//! They are further seeds. Until each is back, by its address or its name, it counts towards the
//! expected size: the first nodes of a restarted cluster are not all of it. This ends when the node
//! joins a member that has kept running, since that one's list is current; or when a failed member
//! would have dropped off the list.
//!
//! Members that had left are only seeds. In a cluster that stops node by node, they are all that the
//! last one knows.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::mem;

use serde::{Deserialize, Serialize};

use crate::protocols::lifecycle::{Lifecycle, Settings, Timer};
use crate::{Context, Peer};

/// The most that are tried as seeds. Our choice: they take turns, one in each probe interval.
pub const REMEMBERED_SEEDS: usize = 32;

/// The remembered members that are not back.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Remembered<P: Peer> {
    /// With their names. One that had left has no epoch.
    absent: Vec<(P, String)>,
    is_searching: bool,
    /// Whether one has answered, and whether that one has kept running.
    has_met_one: bool,
    has_met_survivor: bool,
}

impl<P: Peer> Default for Remembered<P> {
    fn default() -> Self {
        Self {
            absent: Vec::new(),
            is_searching: false,
            has_met_one: false,
            has_met_survivor: false,
        }
    }
}

impl<P: Peer> Remembered<P> {
    /// Whether there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.absent.is_empty()
    }

    /// Whether a node without seeds should wait for them before it is ready alone.
    #[must_use]
    pub fn is_searching(&self) -> bool {
        self.is_searching && !self.is_empty()
    }

    /// The one that was at the address of this peer.
    #[must_use]
    pub fn at(&self, peer: &P) -> Option<&(P, String)> {
        self.absent.iter().find(|(id, _)| id.shares_place_with(peer))
    }

    /// Those that have neither the address nor the name of one of these members.
    pub fn unlisted<'a>(&self, members: impl Iterator<Item = (P, &'a str)>) -> Vec<(P, String)> {
        if self.is_empty() {
            return Vec::new();
        }
        let (addresses, names): (BTreeSet<_>, BTreeSet<_>) =
            members.map(|(id, name)| (id.to_contact(), name)).unzip();
        let is_listed = |(id, name): &(P, String)| {
            addresses.contains(&id.to_contact()) || !name.is_empty() && names.contains(&**name)
        };
        self.absent.iter().filter(|it| !is_listed(it)).cloned().collect()
    }

    pub(super) fn has_met_one(&self) -> bool {
        self.has_met_one
    }

    pub(super) fn seeds(&self) -> impl Iterator<Item = P> {
        self.absent.iter().take(REMEMBERED_SEEDS).map(|(id, _)| id.to_contact())
    }

    /// The former run of this node is not among them.
    pub(super) fn start(
        &mut self,
        context: &mut Context<'_, P, Lifecycle<P>>,
        settings: &Settings,
        members: Vec<(P, String)>,
    ) {
        self.absent = members;
        self.forget(&context.me());
        if !self.is_empty() {
            self.is_searching = true;
            context.set_timer(settings.search, Timer::Search);
            context.set_timer(settings.retention, Timer::Retention);
        }
    }

    /// Drops those that are back. Returns whether any was dropped.
    pub(super) fn review(
        &mut self,
        context: &Context<'_, P, Lifecycle<P>>,
        members: &[(P, String)],
        has_joined: bool,
        is_overlay: bool,
    ) -> bool {
        let absent = self.unlisted(members.iter().map(|(id, name)| (*id, &**name)));
        let is_live = |id: &P| !id.is_contact() && context.neighborhood().contains(id);
        self.has_met_survivor |= self.absent.iter().any(|(id, _)| is_live(id));
        self.has_met_one |= absent.len() < self.absent.len();
        let is_over = self.has_met_survivor && has_joined || is_overlay && self.has_met_one;
        let before = mem::replace(&mut self.absent, if is_over { Vec::new() } else { absent });
        self.absent.len() < before.len()
    }

    pub(super) fn forget(&mut self, member: &P) {
        self.absent.retain(|(id, _)| !id.shares_place_with(member));
    }

    pub(super) fn end_search(&mut self) {
        self.is_searching = false;
    }

    /// Drops all. Returns whether there was any.
    pub(super) fn expire(&mut self) -> bool {
        !mem::take(&mut self.absent).is_empty()
    }
}
