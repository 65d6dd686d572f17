//! The member list, including failed and departed members.
//!
//! The list changes by merging *records* (membership updates). A member is *live* if it is alive or
//! suspected. Its *profile* is its name and tags. An *epoch* distinguishes successive processes at
//! one address.

use alloc::vec::Vec;
use core::fmt;
use core::hash::{Hash, Hasher};

use rumormill_contract::util::peer_index::PeerIndex;
use rumormill_contract::{Peer, as_set};
use serde::{Deserialize, Serialize, Serializer};

use crate::protocols::membership::profile::Profile;
use crate::protocols::membership::record::{Record, State, Versioned};
use crate::protocols::membership::settings::Settings;
use crate::protocols::membership::suspicion;

/// An entry of the member list.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Member<P: Peer> {
    /// The member.
    pub peer: P,
    /// The member's incarnation ([`Record::incarnation`]).
    pub incarnation: u32,
    /// The member's state.
    pub state: State,
    /// The member's name and tags.
    pub profile: Profile,
    /// The version of the profile; 0 if it is not known yet.
    pub version: u32,
    /// The periods since the member's state or profile changed; at most [`Settings::remember`].
    /// Always 0 while the member is alive.
    pub age: u16,
    /// The number of consecutive probes that the member acknowledged only through other members; at
    /// most [`Settings::detours`].
    pub detours: u8,
}

impl<P: Peer> Member<P> {
    fn new(peer: P) -> Self {
        Self {
            peer,
            incarnation: 0,
            state: State::Alive,
            profile: Profile::default(),
            version: 0,
            age: 0,
            detours: 0,
        }
    }

    /// The membership update that describes this entry.
    #[must_use]
    pub fn record(&self, with_profile: bool) -> Record<P> {
        let Self { version, profile, .. } = self;
        let profile = (with_profile && *version > 0)
            .then(|| Versioned { version: *version, profile: profile.clone() });
        Record { profile, ..Record::new(self.peer, self.incarnation, self.state) }
    }

    /// A hash of the incarnation and the version, if the member is live.
    fn digest(&self) -> u32 {
        if !self.state.is_live() {
            return 0;
        }
        let mut hash = u64::from(self.version) << 32 | u64::from(self.incarnation);
        hash = (hash ^ hash >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        hash = (hash ^ hash >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        (hash >> 32) as u32
    }
}

/// The member list: all known nodes including the local one, with at most one epoch per address.
/// The order has no meaning.
#[derive(Clone, Debug, Deserialize)]
#[serde(bound = "", from = "Vec<Member<P>>")]
pub struct Members<P: Peer> {
    list: Vec<Member<P>>,
    /// The peer of each entry in `list`, in the same order. `by_address` finds positions in this
    /// vector.
    peers: Vec<P>,
    by_address: PeerIndex,
    /// How many are alive or suspected.
    live: u32,
    suspected: u32,
    failed: u32,
    digest: u32,
    revision: Revision,
}

/// Counts the changes to a list, so that callers can cheaply detect one. Changes to `Member::age`
/// and `Member::detours` are not counted. The counter is ignored when lists are compared or
/// serialised.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Revision {
    changes: u64,
    unannounced: u64,
}

impl Revision {
    /// Counts the changes for which the protocol emits no notice: those that add, change or remove a member that is
    /// not live, and is not live afterwards.
    #[must_use]
    pub fn unannounced(self) -> u64 {
        self.unannounced
    }
}

/// Hides the counter, so that equal lists print the same.
impl fmt::Debug for Revision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}

/// The effect of merging a record into the list.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Merged<P> {
    /// The previous entry for the address.
    pub before: Option<(P, State)>,
    /// Whether the record superseded the entry, or the member is new.
    pub is_news: bool,
    /// Whether the profile has changed.
    pub has_new_profile: bool,
    /// Whether the name has changed.
    pub has_new_name: bool,
}

/// The member list is full.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Full;

impl<P: Peer> Members<P> {
    /// An empty list.
    #[must_use]
    pub fn new() -> Self {
        Self {
            list: Vec::new(),
            peers: Vec::new(),
            by_address: PeerIndex::default(),
            live: 0,
            suspected: 0,
            failed: 0,
            digest: 0,
            revision: Revision { changes: 0, unannounced: 0 },
        }
    }

    /// All entries.
    #[must_use]
    pub fn all(&self) -> &[Member<P>] {
        &self.list
    }

    /// The number of alive or suspected members, including the local node.
    #[must_use]
    pub fn live(&self) -> u32 {
        self.live
    }

    pub(super) fn suspected(&self) -> u32 {
        self.suspected
    }

    /// The number of failed members.
    #[must_use]
    pub fn failed(&self) -> u32 {
        self.failed
    }

    /// A hash of the live members; never 0.
    #[must_use]
    pub fn digest(&self) -> u32 {
        self.digest.max(1)
    }

    /// The counter of the changes so far.
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// The entry of `peer`.
    #[must_use]
    pub fn get(&self, peer: &P) -> Option<&Member<P>> {
        self.at_place_of(peer).filter(|member| member.peer == *peer)
    }

    /// The entry for the address of `peer`, in any epoch.
    #[must_use]
    #[inline]
    pub fn at_place_of(&self, peer: &P) -> Option<&Member<P>> {
        self.by_address.position(&self.peers, peer).map(|index| &self.list[index])
    }

    /// Whether `peer` is alive or suspected.
    #[must_use]
    pub fn is_live(&self, peer: &P) -> bool {
        self.get(peer).is_some_and(|member| member.state.is_live())
    }

    /// Whether `peer` has left. Skips the look-up in the usual case that no member has left.
    #[must_use]
    pub fn has_left(&self, peer: &P) -> bool {
        self.list.len() > (self.live + self.failed) as usize
            && self.get(peer).is_some_and(|member| member.state == State::Left)
    }

    /// Merges a record into the list. Returns `None` if the list is unchanged.
    ///
    /// `most` limits the number of live members. The list has room for [`Settings::remembered`]
    /// further entries, for members that have failed or left.
    ///
    /// # Errors
    /// If there is no slot for another live member.
    pub fn merge(
        &mut self,
        record: &Record<P>,
        most: u32,
        settings: &Settings,
    ) -> Result<Option<Merged<P>>, Full> {
        let index = self.by_address.position(&self.peers, &record.peer);
        let before = index.map(|index| &self.list[index]);
        let is_news = before
            .is_none_or(|held| record.is_newer_than(&held.peer, held.incarnation, held.state));
        let known = before.filter(|held| held.peer == record.peer).map_or(0, |held| held.version);
        let is_same = before.is_some_and(|held| held.peer == record.peer);
        let longest = settings.longest_profile();
        let fits = |it: &&Versioned| it.version > known && it.profile.length() <= longest;
        let profile = record.profile.as_ref().filter(fits);
        let has_new_profile = profile.is_some() && (is_same || is_news);
        if !is_news && !has_new_profile {
            return Ok(None);
        }
        let name = before.filter(|_| is_same && known > 0).map(|held| held.profile.name());
        let has_new_name = has_new_profile && name != profile.map(|it| it.profile.name());
        let before = before.map(|held| (held.peer, held.state));
        let was_live = before.is_some_and(|(_, state)| state.is_live());
        if is_news && record.state.is_live() && !was_live && self.live >= most {
            return Err(Full);
        }
        let index = match index {
            Some(index) => index,
            None if self.list.len() < most.saturating_add(settings.remembered) as usize => {
                self.push(record.peer)
            }
            None if record.state.is_live() => {
                self.forget_oldest();
                self.push(record.peer)
            }
            None => return Ok(None),
        };
        self.change(index, |member| {
            if !is_same {
                *member = Member::new(record.peer);
            }
            if is_news {
                member.age = if member.state.is_like(record.state) { member.age } else { 0 };
                member.incarnation = record.incarnation;
                member.state = record.state;
            }
            if let Some(Versioned { version, profile }) = profile.cloned() {
                member.version = version;
                member.profile = profile;
                member.age = 0;
            }
        });
        Ok(Some(Merged { before, is_news, has_new_profile, has_new_name }))
    }

    /// Lets a member refute a suspicion or failure at incarnation `u32::MAX`. A refutation needs a
    /// higher incarnation than the entry, so this lowers the entry's to `u32::MAX - 1`. Does
    /// nothing if the entry is alive.
    pub(super) fn make_refutable(&mut self, peer: &P) {
        let index = self.by_address.position(&self.peers, peer);
        if let Some(index) = index.filter(|&index| self.list[index].state != State::Alive) {
            self.change(index, |member| member.incarnation = member.incarnation.min(u32::MAX - 1));
        }
    }

    /// Raises the age of a failed or departed member, if `record` is still its entry.
    pub(super) fn backdate(&mut self, record: &Record<P>, age: u16) {
        let Some(index) = self.by_address.position(&self.peers, &record.peer) else { return };
        let member = &mut self.list[index];
        if !member.state.is_live() && member.record(false) == *record {
            member.age = member.age.max(age);
        }
    }

    pub(super) fn limit_age_of_failures(&mut self, most: u16) {
        for member in self.list.iter_mut().filter(|member| member.state == State::Failed) {
            member.age = member.age.min(most);
        }
    }

    /// Changes an entry, and updates the counters and the digest.
    fn change(&mut self, index: usize, change: impl FnOnce(&mut Member<P>)) {
        let member = &mut self.list[index];
        self.digest = self.digest.wrapping_sub(member.digest());
        let before = member.state;
        change(member);
        self.digest = self.digest.wrapping_add(member.digest());
        let count = |count: &mut u32, is_counted: fn(State) -> bool| {
            *count = *count + u32::from(is_counted(member.state)) - u32::from(is_counted(before));
        };
        count(&mut self.live, State::is_live);
        count(&mut self.suspected, |state| matches!(state, State::Suspected { .. }));
        count(&mut self.failed, |state| state == State::Failed);
        self.peers[index] = member.peer;
        self.revision.changes += 1;
        self.revision.unannounced += u64::from(!before.is_live() && !member.state.is_live());
    }

    /// Adds an entry. It counts as failed until it is changed.
    fn push(&mut self, peer: P) -> usize {
        self.list.push(Member { state: State::Failed, ..Member::new(peer) });
        self.peers.push(peer);
        self.by_address.insert_last(&self.peers);
        self.failed += 1;
        self.list.len() - 1
    }

    /// Ages all entries that are not alive by `periods`, and removes expired failed and departed
    /// members. Returns a failure record for each suspicion that has timed out.
    pub fn pass_periods(&mut self, periods: u8, settings: &Settings) -> Vec<Record<P>> {
        let are_alive = self.suspected == 0 && self.list.len() == self.live as usize;
        if are_alive {
            return Vec::new();
        }
        self.debug_assert_totals();
        let mut failed = Vec::new();
        let mut is_over = false;
        for member in self.list.iter_mut().filter(|member| member.state != State::Alive) {
            // A slow node lengthens its probe interval (Lifeguard), so one call can cover several
            // `periods`. An entry of age 0 has changed since the last call, perhaps only a moment
            // ago. So it ages by only 1.
            let passed = if member.age == 0 { 1 } else { periods.into() };
            member.age = settings.remember.min(member.age.saturating_add(passed));
            if let State::Suspected { confirmations } = member.state {
                let time = suspicion::time_out(settings, self.live, confirmations);
                // Double the timeout if this node is slow: a refutation may be waiting in its
                // queue.
                let time = if periods > 1 { time.saturating_mul(2) } else { time };
                if member.age >= time.min(settings.remember) {
                    failed.push(Record::new(member.peer, member.incarnation, State::Failed));
                }
            }
            is_over |= !member.state.is_live() && member.age >= settings.remember;
        }
        if is_over {
            self.forget(|member| member.age >= settings.remember);
        }
        failed
    }

    fn debug_assert_totals(&self) {
        debug_assert_eq!(self.live, self.count(State::is_live));
        debug_assert_eq!(self.suspected, self.count(|it| matches!(it, State::Suspected { .. })));
        debug_assert_eq!(self.failed, self.count(|state| state == State::Failed));
        debug_assert_eq!(
            self.digest,
            self.list.iter().map(Member::digest).fold(0, u32::wrapping_add)
        );
        debug_assert!(self.list.iter().map(|member| &member.peer).eq(&self.peers));
    }

    fn count(&self, is_counted: impl Fn(State) -> bool) -> u32 {
        self.list.iter().filter(|member| is_counted(member.state)).count() as u32
    }

    /// The suspicions that are at least halfway to their timeout.
    #[must_use]
    pub fn questions(&self, settings: &Settings) -> Vec<(P, u32, State)> {
        let urgent = self.suspects(settings).filter(|(it, time)| it.age.saturating_mul(2) >= *time);
        urgent.map(|(member, _)| (member.peer, member.incarnation, member.state)).collect()
    }

    /// The suspected members, each with its timeout.
    pub(super) fn suspects(&self, settings: &Settings) -> impl Iterator<Item = (&Member<P>, u16)> {
        let suspects = self.list.iter().filter_map(|member| match member.state {
            State::Suspected { confirmations } => {
                Some((member, suspicion::time_out(settings, self.live, confirmations)))
            }
            _ => None,
        });
        suspects.take(self.suspected as usize)
    }

    /// Evicts the oldest failed or departed members.
    fn forget_oldest(&mut self) {
        let gone = self.list.iter().filter(|member| !member.state.is_live());
        if let Some(oldest) = gone.map(|member| member.age).max() {
            self.forget(|member| member.age == oldest);
        }
    }

    /// Removes the failed and departed members that match the predicate.
    fn forget(&mut self, is_needless: impl Fn(&Member<P>) -> bool) {
        self.list.retain(|member| member.state.is_live() || !is_needless(member));
        self.revision.changes += 1;
        self.revision.unannounced += 1;
        self.peers.clear();
        self.peers.extend(self.list.iter().map(|member| member.peer));
        self.by_address.rebuild(&self.peers);
        self.failed = self.count(|state| state == State::Failed);
    }

    /// Records whether a probe of `peer` was acknowledged directly. Returns whether it has just
    /// reached `limit` indirect acks in a row.
    pub fn note_route(&mut self, peer: &P, is_direct: bool, limit: u8) -> bool {
        let Some(index) = self.by_address.position(&self.peers, peer) else { return false };
        let detours = &mut self.list[index].detours;
        let before = *detours;
        *detours = if is_direct { 0 } else { limit.min(before.saturating_add(1)) };
        before < limit && *detours == limit
    }
}

impl<P: Peer> Default for Members<P> {
    fn default() -> Self {
        Self::new()
    }
}

/// Compares only the entries. The index, the counts and the digest are derived from them.
impl<P: Peer> PartialEq for Members<P> {
    fn eq(&self, other: &Self) -> bool {
        self.list == other.list
    }
}

impl<P: Peer> Eq for Members<P> {}

impl<P: Peer> Hash for Members<P> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.list.hash(state);
    }
}

impl<P: Peer> Serialize for Members<P> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        as_set(&self.list, serializer)
    }
}

/// Deserialised input may contain several entries for one address. Only the first is kept.
impl<P: Peer> From<Vec<Member<P>>> for Members<P> {
    fn from(list: Vec<Member<P>>) -> Self {
        let mut members = Self::new();
        for member in list {
            if members.at_place_of(&member.peer).is_none() {
                let index = members.push(member.peer);
                members.change(index, |entry| *entry = member);
            }
        }
        members
    }
}
