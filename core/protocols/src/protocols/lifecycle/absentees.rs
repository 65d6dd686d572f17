//! Tracks *absentees*: members that this node knows of, but that are missing from its member list.
//!
//! Absentees still count towards the cluster size, so that a minority cannot mistake itself for the
//! whole cluster. A member goes missing after this node restarts, or when another process takes
//! over a member's address and overwrites its entry. An absentee is *displaced* if another known
//! member now has its address.
//!
//! ```text
//! function Match(list)
//!   drop each absentee whose id or name is on the list
//!   for each remaining absentee A that is not yet displaced do
//!     if the list has a newer process Q at A's address then
//!       if A has a name, and Q's name belongs to another known member then
//!         mark A as displaced             ▷ Q has only moved here; A may be running elsewhere
//!       else drop A                       ▷ Q is a new member, and replaces A
//! ```

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use rumormill_contract::Peer;
use serde::{Deserialize, Serialize};

/// A member that is not on the list.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Absentee<P: Peer> {
    /// The member's identifier. If the member has left, this is only its address, without the epoch
    /// that identifies a process.
    pub id: P,
    /// The member's name; possibly empty.
    pub name: String,
    /// How the node knows of the member.
    pub origin: Origin,
    place: Place,
}

/// How a node knows of an absentee.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Origin {
    /// The member was stored before this node restarted.
    Stored {
        /// Whether the member was already missing from the cluster's list when it was stored.
        was_unlisted: bool,
    },
    /// The member's list entry was overwritten.
    Overwritten {
        /// The number of probe intervals until the absentee expires, or `None` if it never expires.
        intervals: Option<u16>,
    },
}

/// Who is at the address of an absentee.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Place {
    Vacant,
    /// Another process has the address. Its name has not arrived yet, so it may or may not be the
    /// restarted absentee.
    Undecided,
    /// Another member has the address. From now on, the absentee is matched only by name.
    Taken,
}

/// An entry of the member list.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Listed<P: Peer> {
    /// The process.
    pub id: P,
    /// The member's name, or `None` until the name has arrived.
    pub name: Option<String>,
    /// Whether the member has left.
    pub has_left: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Absentees<P: Peer> {
    pub(super) all: Vec<Absentee<P>>,
    /// The listed processes that have already been matched with an absentee.
    matched: BTreeSet<P>,
}

impl<P: Peer> Absentee<P> {
    /// Creates an absentee that has not yet been matched against the list.
    #[must_use]
    pub fn new(id: P, name: String, origin: Origin) -> Self {
        Self { id, name, origin, place: Place::Vacant }
    }

    /// Whether the member has left gracefully. It then no longer counts towards the cluster size.
    /// It is still tracked because a rotation of the cluster's key waits for it.
    #[must_use]
    pub fn has_left(&self) -> bool {
        self.id.is_contact()
    }

    /// Whether the member was stored before this node restarted.
    #[must_use]
    pub fn is_stored(&self) -> bool {
        matches!(self.origin, Origin::Stored { .. })
    }

    /// Whether the other members are expected to list this absentee. If they then do not, the
    /// cluster has removed it. The result is true if both of these hold:
    /// - The absentee was on the list when this node stored it.
    /// - No other process has taken its address since.
    #[must_use]
    pub fn would_be_listed(&self) -> bool {
        self.origin == Origin::Stored { was_unlisted: false } && self.place == Place::Vacant
    }

    /// Whether the node should look for the member at its stored address.
    pub(super) fn is_sought(&self) -> bool {
        self.is_stored() && self.place == Place::Vacant
    }
}

impl<P: Peer> Absentees<P> {
    pub(super) fn new(all: Vec<Absentee<P>>) -> Self {
        Self { all, matched: BTreeSet::new() }
    }

    /// Adds an absentee, replacing any absentee with the same name.
    ///
    /// An absentee that has left never replaces an absentee that has not. Members that have left do
    /// not count towards the cluster size, so that replacement would lower the size.
    pub(super) fn insert(&mut self, new: Absentee<P>, capacity: usize) {
        match self.all.iter().position(|it| it.name == new.name) {
            Some(index) if new.has_left() && !self.all[index].has_left() => {}
            Some(index) => self.all[index] = new,
            None if self.all.len() < capacity => self.all.push(new),
            None => {}
        }
    }

    /// Drops the absentees that are back on the list, or that a new member has replaced.
    pub(super) fn match_with(&mut self, list: &[Listed<P>]) {
        let Self { all, matched } = self;
        let by_address = BTreeMap::from_iter(list.iter().map(|it| (it.id.to_contact(), it)));
        let at = |id: &P| by_address.get(&id.to_contact()).filter(|it| it.id.answers_for(id));
        let mut by_name = BTreeMap::<&str, Vec<&Listed<P>>>::new();
        for member in list {
            if let Some(name) = member.name.as_deref().filter(|name| !name.is_empty()) {
                by_name.entry(name).or_default().push(member);
            }
        }
        let named = |name: &str| by_name.get(name).map_or(&[][..], Vec::as_slice);
        let absent_names = BTreeSet::from_iter(all.iter().map(|it| it.name.clone()));
        matched.retain(|id| at(id).is_some_and(|it| it.id == *id));

        // Names need not be unique, so one list entry normally accounts for only one stored
        // absentee. `matched` records the entries that have been used.
        let mut accounts_for = |it: &Listed<P>, absent: &Absentee<P>| {
            absent.has_left() || matched.insert(it.id) || !absent.is_stored() || it.id == absent.id
        };
        // First match the absentees that are back at their old addresses, so that they take
        // precedence over others with the same name.
        all.retain(|absent| {
            let is_it =
                |it: &Listed<P>| it.id == absent.id || it.name.as_ref() == Some(&absent.name);
            !at(&absent.id).is_some_and(|it| is_it(it) && accounts_for(it, absent))
        });
        // Then match by name alone. A list entry in the state "left" may be an older process with
        // the same name, while the absentee still runs. So such an entry matches only an absentee
        // that has left too.
        all.retain(|absent| {
            let mut namesakes = named(&absent.name).iter();
            !namesakes.any(|it| (absent.has_left() || !it.has_left) && accounts_for(it, absent))
        });
        // A known member that moves to an absentee's address does not replace the absentee.
        // Otherwise the cluster would seem smaller, and a minority could pass for a majority.
        let is_known = |id: &P, name: &str| {
            !name.is_empty()
                && (absent_names.contains(name) || named(name).len() > 1 || matched.contains(id))
        };
        all.retain_mut(|absent| {
            absent.place = match at(&absent.id) {
                _ if absent.place == Place::Taken => Place::Taken,
                None => Place::Vacant,
                Some(_) if absent.name.is_empty() => return false,
                Some(Listed { name: None, has_left: false, .. }) => Place::Undecided,
                Some(Listed { id, name: Some(name), .. }) if is_known(id, name) => Place::Taken,
                Some(_) => return false,
            };
            true
        });
    }

    /// Counts one probe interval, and drops the overwritten entries that have expired.
    pub(super) fn age(&mut self) {
        self.all.retain_mut(|absent| {
            let Origin::Overwritten { intervals: Some(intervals) } = &mut absent.origin else {
                return true;
            };
            *intervals = intervals.saturating_sub(1);
            *intervals > 0
        });
    }
}
