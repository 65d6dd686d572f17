//! A simplified member list for model-checking the *life cycle*, the state machine by which a node
//! joins and leaves. The real membership protocol would make those models too large.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use rumormill_contract::{Neighborhood, Peer};
use rumormill_engine::ModelPeer;
use rumormill_protocols::protocols::lifecycle::{Absentee, List, Listed, Origin, Request};
use serde::{Deserialize, Serialize};

/// The identity of a process: an address, and an *epoch* that grows with each restart. Unlike a
/// [`ModelPeer`], an `Id` can also stand for a bare address (a *contact*), such as a seed's. Its
/// epoch is then 0.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Id {
    /// The address, represented by the `ModelPeer` of the first process that used it.
    pub(super) address: ModelPeer,
    pub(super) epoch: u8,
}

impl Peer for Id {
    fn supersedes(&self, earlier: &Self) -> bool {
        self.address == earlier.address && self.epoch > earlier.epoch
    }

    fn is_contact(&self) -> bool {
        self.epoch == 0
    }

    fn to_contact(&self) -> Self {
        Self { epoch: 0, ..*self }
    }
}

impl fmt::Debug for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}#{}", self.address, self.epoch)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum State {
    Alive,
    Failed,
    Left,
}

/// The members that a node knows, including itself. Methods that change the list return the
/// requests that report the change to the life cycle.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct MemberList {
    me: Id,
    members: BTreeMap<Id, (State, String)>,
    pub(super) contacts: Vec<Id>,
    pub(super) is_complete: bool,
}

impl MemberList {
    pub(super) fn new(me: Id, name: &str, seeds: &[Id]) -> Self {
        let members = [(me, (State::Alive, name.into()))].into();
        let contacts = Vec::from_iter(seeds.iter().copied().filter(|it| it.address != me.address));
        Self { me, members, is_complete: contacts.is_empty(), contacts }
    }

    /// The members in this state, with their names.
    pub(super) fn in_state(&self, state: State) -> impl Iterator<Item = (Id, String)> {
        let members = self.members.iter().filter(move |(_, it)| it.0 == state);
        members.map(|(id, (_, name))| (*id, name.clone()))
    }

    /// The other live members.
    pub(super) fn others(&self) -> impl Iterator<Item = Id> {
        self.in_state(State::Alive).map(|(id, _)| id).filter(|id| *id != self.me)
    }

    pub(super) fn has(&self, member: Id) -> bool {
        self.members.contains_key(&member)
    }

    /// The member at the address of this peer.
    pub(super) fn at(&self, peer: Id) -> Option<(Id, State)> {
        let found = self.members.iter().find(|(id, _)| id.shares_place_with(&peer));
        found.map(|(id, (state, _))| (*id, *state))
    }

    pub(super) fn view(&self) -> Neighborhood<Id> {
        Neighborhood::of(self.me, self.others())
    }

    /// Summarises the list for the life cycle. The summary includes a digest, by which nodes
    /// compare their lists. The real digest combines a random version number of each member; this
    /// model combines the members' epochs instead.
    pub(super) fn observation(&self) -> List {
        let digest = self.in_state(State::Alive).map(|(id, _)| 1 << id.epoch).sum();
        let is_last =
            self.others().next().is_none() && self.in_state(State::Failed).next().is_none();
        List { is_last, is_complete: self.is_complete, reserved: false, digest, ..List::default() }
    }

    /// The periodic request that shows the whole list to the life cycle, including the members that
    /// have failed or left.
    pub(super) fn review(&self) -> Request<Id> {
        let departed = self.members.iter().filter(|(_, it)| it.0 != State::Alive);
        let departed = BTreeSet::from_iter(departed.map(|(id, _)| *id));
        Request::Review { departed, members: self.entries() }
    }

    pub(super) fn entries(&self) -> Vec<Listed<Id>> {
        let entry = |(id, (state, name)): (&Id, &(State, String))| Listed {
            id: *id,
            name: Some(name.clone()),
            has_left: *state == State::Left,
        };
        self.members.iter().map(entry).collect()
    }

    /// A request that tells the life cycle about reused names. If several members share a name,
    /// each older member is paired with the newest one.
    pub(super) fn namesakes(&self) -> Request<Id> {
        let named =
            || self.members.iter().map(|(id, (_, name))| (*id, name)).filter(|it| !it.1.is_empty());
        let with_latest = |(id, name): (Id, &String)| {
            let later = named().filter(|it| it.1 == name && it.0.epoch > id.epoch);
            Some((id, later.max_by_key(|it| it.0.epoch)?.0))
        };
        Request::Namesakes(named().filter_map(with_latest).collect())
    }

    /// Adds a member, replacing any earlier process at its address.
    pub(super) fn add(&mut self, member: Id, name: String) -> Vec<Request<Id>> {
        let mut changes = Vec::new();
        if let Some((known, _)) = self.at(member) {
            if !member.supersedes(&known) || known == self.me {
                return changes;
            }
            changes.extend(self.depart(known, State::Failed));
            let (_, former) = self.members.remove(&known).expect("it is listed");
            if !former.is_empty() && former != name {
                let origin = Origin::Overwritten { intervals: None };
                changes.push(Request::Overwritten(Absentee::new(known, former, origin)));
            }
        }
        self.members.insert(member, (State::Alive, name));
        changes.push(Request::Joined(member));
        changes
    }

    /// Marks a live member as failed or left.
    pub(super) fn depart(&mut self, member: Id, state: State) -> Option<Request<Id>> {
        let (known, _) = self.members.get_mut(&member).filter(|it| it.0 == State::Alive)?;
        *known = state;
        Some(Request::Departed(member))
    }
}
