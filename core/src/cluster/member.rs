//! A member, as applications see it.

use alloc::collections::BTreeMap;
use core::fmt;
use core::net::SocketAddr;
use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_contract::util::text::printable;
use rumormill_protocols::protocols::membership::{Cause, Profile, State};
use serde::ser::SerializeStruct;
use serde::{Deserialize, Serialize, Serializer};

use super::release;

/// A snapshot of what this node knows about a member, which may be the node itself. Cheap to clone.
///
/// A member displays as `127.0.0.1:7101 (web-1)`. It is serialised with the fields `name`, `address`,
/// `epoch`, `state`, `zone` and `tags`.
///
/// Two snapshots of one member differ once the member has changed. To track a process, use its [`id`](Self::id) as the key.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Member {
    pub(super) id: SocketPeer,
    pub(super) profile: Profile,
    /// Whether the profile (the member's name and tags) has arrived.
    pub(super) is_described: bool,
    pub(super) state: MemberState,
    pub(super) incarnation: Option<u32>,
    pub(super) cause: Option<Cause>,
    pub(super) changed: Duration,
}

/// The state of a member in SWIM.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum MemberState {
    /// The member answers probes.
    Alive,
    /// The member has missed a probe, and can still refute the suspicion.
    Suspected,
    /// The member has not refuted a suspicion in time.
    Failed,
    /// The member has announced its departure.
    Left,
}

/// The role of a neighbour in the broadcast trees of this node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Links {
    /// This node receives messages from the neighbour.
    pub parent: bool,
    /// This node forwards messages to the neighbour.
    pub child: bool,
}

impl Member {
    /// A node of which only the identity is known.
    pub(super) fn new(id: SocketPeer, changed: Duration) -> Self {
        let profile = Profile::default();
        let state = MemberState::Alive;
        Self { id, profile, is_described: false, state, incarnation: None, cause: None, changed }
    }

    /// The member's address and epoch. A restarted process has a new identity.
    #[must_use]
    pub fn id(&self) -> SocketPeer {
        self.id
    }

    /// The address that the member advertises.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.id.address()
    }

    /// The member's name. Empty if it has no name, or if it is not on this node's member list.
    /// Clients, for example, are never listed.
    #[must_use]
    pub fn name(&self) -> &str {
        self.profile.name()
    }

    /// Whether this node knows the member's name and tags.
    ///
    /// A live member can be listed without them for some seconds, for example after a partition. Its name and
    /// tags are then empty, and [`Event::Updated`](super::Event::Updated) follows once they arrive.
    #[must_use]
    pub fn is_described(&self) -> bool {
        self.is_described
    }

    /// The value of the member's tag `key`.
    #[must_use]
    pub fn tag(&self, key: &str) -> Option<&str> {
        self.tags().find(|(known, _)| *known == key).map(|(_, value)| value)
    }

    /// The member's tags, ordered by key.
    pub fn tags(&self) -> impl Iterator<Item = (&str, &str)> {
        self.profile.tags().filter(|tag| release::read(*tag).is_none())
    }

    /// The member's state.
    #[must_use]
    pub fn state(&self) -> MemberState {
        self.state
    }

    /// Whether the member is alive or suspected.
    #[must_use]
    pub fn is_live(&self) -> bool {
        matches!(self.state, MemberState::Alive | MemberState::Suspected)
    }

    /// The member's incarnation number, which it raises to refute a suspicion. `None` if the number
    /// is unknown, as in an overlay (a cluster without a full member list).
    #[must_use]
    pub fn incarnation(&self) -> Option<u32> {
        self.incarnation
    }

    /// Why the member is suspected or has failed, if this node saw the change.
    #[must_use]
    pub fn cause(&self) -> Option<Cause> {
        self.cause
    }

    /// When this node last saw the member change, as the time since 1970.
    #[must_use]
    pub fn changed(&self) -> Duration {
        self.changed
    }
}

/// Control characters in the name are replaced, since it comes from the network.
impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.name() {
            "" => write!(f, "{}", self.address()),
            name => write!(f, "{} ({})", self.address(), printable(name)),
        }
    }
}

impl Serialize for Member {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_struct("Member", 6)?;
        fields.serialize_field("name", self.name())?;
        fields.serialize_field("address", &self.address())?;
        fields.serialize_field("epoch", &self.id.epoch())?;
        fields.serialize_field("state", &self.state)?;
        fields.serialize_field("zone", &self.zone())?;
        fields.serialize_field("tags", &BTreeMap::from_iter(self.tags()))?;
        fields.end()
    }
}

impl From<State> for MemberState {
    fn from(state: State) -> Self {
        match state {
            State::Alive => Self::Alive,
            State::Suspected { .. } => Self::Suspected,
            State::Failed => Self::Failed,
            State::Left => Self::Left,
        }
    }
}
