//! Membership updates (*records*), and their order of precedence.
//!
//! A member's *incarnation* is a counter that orders the records about it. An *epoch* distinguishes
//! successive processes at one address. A member's *profile* is its name and tags.
//!
//! ```text
//! record r is newer than record s of the same address if
//!   r.incarnation > s.incarnation
//!   or r.incarnation = s.incarnation and r is about a later epoch of the address
//!   or incarnation and epoch are equal, and r.state > s.state  ▷ alive < suspected < failed < left
//! ```
//!
//! This order is total. A node keeps the newest record that it has received, so the order of
//! arrival does not matter. Only the member itself raises its incarnation, to refute a suspicion or
//! a failure. The profile has its own version, and is compared by that alone.

use rumormill_contract::Peer;
use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use serde::{Deserialize, Serialize};

use crate::protocols::membership::profile::{MAX_PROFILE, Profile};

/// The state of a member.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum State {
    /// The member responds to probes.
    Alive,
    /// The member has missed a probe. It is declared failed unless it refutes the suspicion in
    /// time.
    Suspected {
        /// How many other nodes have also probed the member; at most [`MAX_CONFIRMATIONS`]. More
        /// confirmations shorten the time until the member is declared failed.
        confirmations: u8,
    },
    /// The member has failed.
    Failed,
    /// The member has left the cluster.
    Left,
}

/// The maximum number of confirmations of a suspicion that are counted.
pub const MAX_CONFIRMATIONS: u8 = 31;

impl State {
    /// Whether the member belongs to the cluster: it is alive or suspected.
    #[must_use]
    pub fn is_live(self) -> bool {
        self < Self::Failed
    }

    /// Whether both are the same state, ignoring confirmations.
    #[must_use]
    pub fn is_like(self, other: Self) -> bool {
        core::mem::discriminant(&self) == core::mem::discriminant(&other)
    }
}

/// A profile and its version.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Versioned {
    /// The version. A later profile of the same node has a greater one; 0 stands for none.
    pub version: u32,
    /// The profile.
    pub profile: Profile,
}

/// A membership update: the state of one member at one incarnation.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
#[doc(alias = "update")]
pub struct Record<P: Peer> {
    /// The member.
    pub peer: P,
    /// SWIM's incarnation number, which the member raises to refute a suspicion. It starts at 1; 0
    /// means that only the address is known.
    pub incarnation: u32,
    /// The member's state.
    pub state: State,
    /// The member's profile, if the update includes it.
    pub profile: Option<Versioned>,
}

/// The maximum size of a record without a profile, in bytes: peer (30), state (1) and incarnation
/// (5).
pub const RECORD: usize = 30 + 1 + 5;

/// The maximum overhead of a profile in a record, in bytes: version (5) and length (2).
pub const PROFILE: usize = 5 + 2;

impl<P: Peer> Record<P> {
    /// A record without a profile.
    #[must_use]
    pub fn new(peer: P, incarnation: u32, state: State) -> Self {
        Self { peer, incarnation, state, profile: None }
    }

    /// An upper bound on its encoded size, in bytes.
    #[must_use]
    pub fn length(&self) -> usize {
        RECORD + self.profile.as_ref().map_or(0, |it| PROFILE + it.profile.text().len())
    }

    /// Whether this record supersedes the given entry for the same address.
    #[must_use]
    pub fn is_newer_than(&self, peer: &P, incarnation: u32, state: State) -> bool {
        if self.incarnation != incarnation {
            self.incarnation > incarnation
        } else if self.peer == *peer {
            self.state > state
        } else {
            self.peer.supersedes(peer)
        }
    }
}

/// The layout of a record's first byte: bits 0 and 1 hold the state, bit 2 says whether a profile
/// follows, and bits 3 to 7 hold the confirmations.
const HAS_PROFILE: u8 = 1 << 2;
const CONFIRMATIONS: u32 = 3;

impl<P: Peer> Wire for Record<P> {
    fn encode(&self, frame: &mut Writer<'_>) {
        let state = match self.state {
            State::Alive => 0,
            State::Suspected { confirmations } => {
                1 | confirmations.min(MAX_CONFIRMATIONS) << CONFIRMATIONS
            }
            State::Failed => 2,
            State::Left => 3,
        };
        frame.byte(state | if self.profile.is_some() { HAS_PROFILE } else { 0 });
        frame.value(&(self.peer, self.incarnation));
        if let Some(Versioned { version, profile }) = &self.profile {
            frame.value(&(version, profile.text()));
        }
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        let first = frame.byte()?;
        let confirmations = first >> CONFIRMATIONS;
        let state = match first & 3 {
            0 => State::Alive,
            1 => State::Suspected { confirmations },
            2 => State::Failed,
            _ => State::Left,
        };
        if confirmations > 0 && !state.is_like(State::Suspected { confirmations }) {
            return Err(Malformed::Garbled);
        }
        let (peer, incarnation) = frame.value()?;
        let profile = if first & HAS_PROFILE == 0 { None } else { Some(read_profile(frame)?) };
        Ok(Self { peer, incarnation, state, profile })
    }
}

fn read_profile(frame: &mut Reader<'_>) -> Result<Versioned, Malformed> {
    let version = frame.value()?;
    let text = frame.payload(MAX_PROFILE)?;
    let text = core::str::from_utf8(&text).map_err(|_| Malformed::Garbled)?;
    let profile = Profile::read(text).map_err(|_| Malformed::Garbled)?;
    Ok(Versioned { version, profile })
}
