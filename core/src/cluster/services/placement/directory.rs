//! Finds the participants of each placement. A *placement* assigns shards to members, and a member
//! takes part by setting the tag `placement.NAME`.
//!
//! A tag gives the member's *weight*, which determines its share of the shards, and the *layout*:
//! the number of shards and the options on which all participants must agree.
//!
//! A [damped](super::damping) member announces its own weight again when it is needed, but that takes
//! a round trip. So if no participant has a weight, each damped member counts with the weight 1 at once.
//! The shards then always have owners, and a member that leaves knows that its shards will be taken.

use alloc::collections::btree_map::Entry;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::mem;

use rumormill_contract::SocketPeer;
use siphasher::sip::SipHasher13;

use super::options::{Layout, Tag};
use super::{Candidate, Refusal, Shard, Table};
use crate::cluster::view::NodeView;
use crate::cluster::{Member, MemberState};

/// A cache of the participants of each placement that this node has used.
#[derive(Default)]
pub(super) struct Directory {
    pub(super) known: BTreeMap<String, Participants>,
    is_stale: bool,
}

pub(super) struct Participants {
    pub(super) layout: Layout,
    /// The participants with their weights. If several have the same name, as after a restart, only
    /// the newest keeps its weight; the others get weight 0.
    pub(super) members: BTreeMap<SocketPeer, (Member, u8)>,
    pub(super) damped: BTreeSet<SocketPeer>,
    pub(super) refused: Vec<Refusal>,
    /// The number of participants that have failed, and have not restarted.
    pub(super) failed: usize,
    /// Cached tables, by the number of owners per shard.
    tables: BTreeMap<usize, Arc<Table>>,
}

impl Directory {
    pub(super) fn invalidate(&mut self) {
        self.is_stale = true;
    }

    pub(super) fn get(&mut self, view: &NodeView, name: &str) -> &mut Participants {
        self.refresh(view);
        if !self.known.contains_key(name) {
            self.known.insert(name.into(), Participants::read(view.id(), &view.members(), name));
        }
        self.known.get_mut(name).expect("it was inserted")
    }

    /// Rereads the participants if the member list has changed. Cached tables are kept unless their
    /// participants have changed.
    pub(super) fn refresh(&mut self, view: &NodeView) {
        if !mem::take(&mut self.is_stale) || self.known.is_empty() {
            return;
        }
        let members = view.members();
        for (name, known) in &mut self.known {
            let former = mem::replace(known, Participants::read(view.id(), &members, name));
            if former.members == known.members {
                known.tables = former.tables;
            }
        }
    }
}

impl Participants {
    fn read(me: SocketPeer, all: &[Member], name: &str) -> Self {
        let key = Tag::key(name);
        let mut latest = BTreeMap::new();
        let age = |it: &Member| (it.id().epoch(), it.id());
        for it in all {
            let known = latest.entry(it.name()).or_insert(age(it));
            *known = age(it).max(*known);
        }
        let counts = |member: &Member, tag: Option<Tag>| match member.state() {
            MemberState::Failed => {
                tag.is_some_and(|it| it.layout.waits_for_failed)
                    && latest[member.name()] == age(member)
            }
            _ => member.is_live(),
        };
        let mut tagged =
            Vec::from_iter(all.iter().filter_map(|it| Some((it, Tag::read(it.tag(&key)?)))));
        let has_failed =
            |it: &Member| it.state() == MemberState::Failed && latest[it.name()] == age(it);
        let failed = tagged.iter().filter(|(member, _)| has_failed(member)).count();
        tagged.retain(|(member, tag)| counts(member, *tag));
        tagged.sort_by_key(|(it, _)| (it.name(), Reverse((it.is_live(), age(it)))));

        let layout = prevailing(me, &tagged);
        let mut members = BTreeMap::new();
        let mut damped = BTreeSet::new();
        let mut refused = Vec::new();
        let mut previous = "";
        for (member, tag) in tagged {
            let tag = tag.filter(|it| it.layout == layout);
            if tag.is_none() || member.name().is_empty() {
                refused.push(refusal(member, name, layout));
            }
            // A member that has no name, or was replaced by a newer member of the same name, may
            // still hold shards. It stays a participant with weight 0, so that it hands them over.
            if let Some(Tag { weight, is_damped, .. }) = tag {
                let is_first_with_name = member.name() != previous;
                previous = member.name();
                let weight = if is_first_with_name { weight } else { 0 };
                members.insert(member.id(), (member.clone(), weight));
                damped.extend((is_damped && is_first_with_name).then(|| member.id()));
            }
        }
        if members.values().all(|(_, weight)| *weight == 0) {
            for (id, (_, weight)) in &mut members {
                *weight = u8::from(damped.contains(id));
            }
        }
        Self { layout, members, damped, refused, failed, tables: BTreeMap::new() }
    }

    /// The table with `owners` owners per shard. The caller must have validated that number.
    pub(super) fn table(&mut self, owners: usize) -> &Arc<Table> {
        let vacant = match self.tables.entry(owners) {
            Entry::Occupied(known) => return known.into_mut(),
            Entry::Vacant(vacant) => vacant,
        };
        let members = self.members.values().map(|(member, _)| member.clone());
        let table = Table::new(members, self.layout.shards, owners, |it| {
            let zone = it.tag_or_zone("zone").unwrap_or_default();
            Candidate::new(it.name()).zone(zone).weight(self.members[&it.id()].1)
        });
        vacant.insert(Arc::new(table.expect("both numbers were checked")))
    }

    pub(super) fn owner(&mut self, shard: Shard) -> Option<SocketPeer> {
        self.table(1).owners_of(shard).next().map(Member::id)
    }

    pub(super) fn live(&self) -> impl Iterator<Item = &(Member, u8)> + Clone {
        self.members.values().filter(|(member, _)| member.is_live())
    }

    /// The live participants that announce a weight above 0.
    pub(super) fn undamped_takers(&self) -> impl Iterator<Item = SocketPeer> {
        let takers = self.live().filter(|(_, weight)| *weight > 0);
        takers.map(|(member, _)| member.id()).filter(|id| !self.damped.contains(id))
    }

    /// A hash of all inputs that determine the primary owner of each shard. It is part of the wire
    /// format.
    pub(super) fn fingerprint(&self) -> u64 {
        let members = self.members.iter().map(|(id, (it, weight))| (id, it.name(), weight));
        let encoded = postcard::to_allocvec(&(self.layout.shards, Vec::from_iter(members)));
        SipHasher13::new().hash(&encoded.expect("a vector grows"))
    }
}

/// Chooses the layout (the shard count and options) if the members' tags disagree.
///
/// A member *serves* a placement if it runs shards with state. If this node does, it keeps its own
/// layout. Otherwise a layout that some member serves is preferred. Among the remaining layouts,
/// the one with the most live members wins, and then the one with the oldest member.
fn prevailing(me: SocketPeer, tagged: &[(&Member, Option<Tag>)]) -> Layout {
    let mut votes = BTreeMap::new();
    for (member, tag) in tagged {
        let Some(Tag { layout, .. }) = *tag else { continue };
        if member.id() == me && layout.is_served {
            return layout;
        }
        let age = Reverse(member.id().epoch());
        let (count, oldest) = votes.entry(layout).or_insert((0, age));
        *count += u32::from(member.is_live());
        *oldest = age.max(*oldest);
    }
    let winner = votes.into_iter().max_by_key(|(layout, votes)| (layout.is_served, *votes));
    winner.map(|(layout, _)| layout).unwrap_or_default()
}

pub(super) fn refusal(member: &Member, placement: &str, layout: Layout) -> Refusal {
    let tag = member.tag(&Tag::key(placement)).unwrap_or_default().into();
    Refusal { member: member.clone(), tag, expected: Tag::new(1, layout).text() }
}
