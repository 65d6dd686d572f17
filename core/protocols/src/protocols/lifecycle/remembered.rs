//! Remembers members that are not on the member list: members that this node stored before it
//! restarted, and members whose addresses other processes have taken.
//!
//! A remembered member counts towards the cluster size until it [reappears on the
//! list](super::absentees). Otherwise the first nodes of a restarted cluster would believe that
//! they are the whole cluster. It also stops counting in two other cases:
//! - The retention time for failed members has passed.
//! - This node has joined a peer that kept running while this node restarted, and that peer no
//!   longer lists the remembered member. The cluster has then removed the member.
//!
//! Members that had left gracefully do not count towards the size, but they are still remembered,
//! because a rotation of the cluster's key waits for them. They also serve as extra seeds
//! (addresses to join through). This matters after a whole cluster shuts down: the last node has
//! seen all others leave, and must find them again when it restarts.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use rumormill_contract::{Context, Neighborhood, Peer};
use serde::{Deserialize, Serialize};

use crate::protocols::lifecycle::absentees::{Absentee, Absentees, Listed, Origin};
use crate::protocols::lifecycle::{Lifecycle, Settings, Timer};

/// The maximum number of remembered members to use as seeds. The limit is small because only one
/// seed is tried per probe interval.
const REMEMBERED_SEEDS: usize = 32;

/// The remembered members that have not reappeared on the member list.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Remembered<P: Peer> {
    absent: Absentees<P>,
    is_searching: bool,
    /// Whether a remembered member has answered.
    has_met_one: bool,
    /// Whether the node has met a remembered member that has not restarted since it was stored.
    has_met_survivor: bool,
}

impl<P: Peer> Default for Remembered<P> {
    fn default() -> Self {
        Self {
            absent: Absentees::new(Vec::new()),
            is_searching: false,
            has_met_one: false,
            has_met_survivor: false,
        }
    }
}

impl<P: Peer> Remembered<P> {
    /// Whether no member is remembered.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.absent.all.is_empty()
    }

    /// Whether a node without seeds should keep waiting for remembered members before it becomes
    /// ready alone.
    #[must_use]
    pub fn is_searching(&self) -> bool {
        self.is_searching && !self.is_empty()
    }

    /// The remembered member that is expected at this peer's address.
    #[must_use]
    pub fn at(&self, peer: &P) -> Option<&Absentee<P>> {
        self.sought().find(|it| it.id.shares_place_with(peer))
    }

    /// The remembered members that match none of the given list entries.
    #[must_use]
    pub fn unlisted(&self, members: &[Listed<P>]) -> Vec<Absentee<P>> {
        let mut absent = self.absent.clone();
        absent.match_with(members);
        absent.all
    }

    pub(super) fn has_met_one(&self) -> bool {
        self.has_met_one
    }

    pub(super) fn seeds(&self) -> impl Iterator<Item = P> {
        self.sought().take(REMEMBERED_SEEDS).map(|it| it.id.to_contact())
    }

    pub(super) fn start(
        &mut self,
        context: &mut Context<'_, P, Lifecycle<P>>,
        settings: &Settings,
        members: Vec<(P, String)>,
        unlisted: &BTreeSet<P>,
    ) {
        let origin = |id| Origin::Stored { was_unlisted: unlisted.contains(&id) };
        let stored = members.into_iter().map(|(id, name)| Absentee::new(id, name, origin(id)));
        self.absent = Absentees::new(stored.collect());
        let me = Listed { id: context.me(), name: Some(settings.name.clone()), has_left: false };
        self.absent.match_with(&[me]);
        if !self.is_empty() {
            self.is_searching = true;
            context.set_timer(settings.search, Timer::Search);
            context.set_timer(settings.retention, Timer::Retention);
        }
    }

    /// Remembers a member. At most as many are remembered as the list has slots.
    pub(super) fn insert(&mut self, view: &Neighborhood<P>, member: Absentee<P>) {
        self.absent.insert(member, view.capacity() as usize);
    }

    /// Drops the remembered members that have reappeared or no longer count. Returns whether there
    /// are now fewer addresses to try as seeds.
    pub(super) fn review(
        &mut self,
        context: &Context<'_, P, Lifecycle<P>>,
        members: &[Listed<P>],
        has_joined: bool,
        is_overlay: bool,
    ) -> bool {
        let is_live = |id: &P| !id.is_contact() && context.neighborhood().contains(id);
        let lists_survivor = self.sought().any(|it| is_live(&it.id));
        let before = self.sought().count();
        self.absent.match_with(members);
        self.absent.age();
        self.has_met_survivor |= lists_survivor;
        self.has_met_one |= self.sought().count() < before;
        if is_overlay && self.has_met_one {
            self.absent.all.clear();
        } else if self.has_met_survivor && has_joined {
            self.absent.all.retain(|it| !it.would_be_listed());
        }
        self.sought().count() < before
    }

    pub(super) fn on_left(&mut self, member: &P) {
        for absent in self.absent.all.iter_mut().filter(|it| it.id == *member) {
            absent.id = member.to_contact();
        }
    }

    pub(super) fn forget(&mut self, member: &P) {
        self.absent.all.retain(|it| it.id != *member);
    }

    pub(super) fn end_search(&mut self) {
        self.is_searching = false;
    }

    /// Drops the members from before the restart. Returns whether there were any.
    pub(super) fn expire(&mut self) -> bool {
        self.absent.all.extract_if(.., |it| it.is_stored()).count() > 0
    }

    fn sought(&self) -> impl Iterator<Item = &Absentee<P>> {
        self.absent.all.iter().filter(|it| it.is_sought())
    }
}
