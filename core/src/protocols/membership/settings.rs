//! The settings, requests and notices of the membership.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::protocols::membership::message::OVERHEAD;
use crate::protocols::membership::profile::{MAX_PROFILE, Profile};
use crate::protocols::membership::record::{PROFILE, RECORD};
use crate::{Peer, Ticks};

/// A message has room for the record of its sender, for another one, both with a profile, and for
/// what its receiver should refute.
pub const MIN_MESSAGE: usize = OVERHEAD + 3 * RECORD + 2 * PROFILE;

/// The powers of e from 1 on, rounded down. Larger groups need the overlay.
const POWERS: [u32; 13] = [1, 2, 7, 20, 54, 148, 403, 1096, 2980, 8103, 22_026, 59_874, 162_754];

/// The settings of a process. The presets assume ticks of a millisecond.
///
/// The capacity of the neighbourhood limits the number of members.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The length of a period. In each, the process pings one member.
    pub period: Ticks,
    /// How long the process waits for an answer before it asks helpers; less than a period.
    pub time_out: Ticks,
    /// How many helpers are asked.
    pub helpers: u8,
    /// For how many periods a member may leave a ping unanswered before it is suspected; at least 1.
    pub patience: u8,
    /// How many different numbers probes have; they are reused. An answer that is late by this many
    /// periods is taken for a newer one.
    pub numbers: u16,
    /// How many periods a suspected member of a small group has to refute; at least 1.
    pub suspicion: u8,
    /// How many helpers must confirm a suspicion. The time doubles for each that does not; at most
    /// [`MAX_CONFIRMATIONS`](super::MAX_CONFIRMATIONS).
    pub confirmations: u8,
    /// How much slower a process may become that handles its messages late: its periods last up to
    /// this many times longer.
    pub slowdown: u8,
    /// The time between messages with news. Without news there are none.
    pub beat: Ticks,
    /// To how many members news are sent at a time.
    pub fanout: u8,
    /// How often news are sent, times the logarithm of the group's size ([`copies`](Self::copies));
    /// at least 1.
    pub spread: u8,
    /// The longest pause between two tries to reach a contact or a failed member, in periods.
    pub pause: u8,
    /// How many periods must pass before a process copies another list because it differs.
    pub rest: u8,
    /// After how many probes that were answered only through others the application is informed.
    pub detours: u8,
    /// For how many periods a process remembers members that failed or left; longer than any
    /// suspicion.
    pub remember: u16,
    /// How many of them it remembers at least, if it needs no room for live members.
    pub remembered: u32,
    /// The version of the first profile is drawn from this many. It tells different lists apart.
    pub versions: u32,
    /// The most bytes in a message between processes. The frame does not count, nor does the byte
    /// that each enclosing stack adds. Less than [`MIN_MESSAGE`] counts as that. It limits the
    /// length of profiles ([`longest_profile`](Self::longest_profile)).
    pub max_message: u32,
}

impl Settings {
    /// For processes on one host. When it has much work, they all pause.
    #[must_use]
    pub fn one_host() -> Self {
        Self {
            period: Ticks(500),
            time_out: Ticks(200),
            suspicion: 3,
            beat: Ticks(100),
            ..Self::local_network()
        }
    }

    /// For a local network. This is the default.
    #[must_use]
    pub fn local_network() -> Self {
        Self {
            period: Ticks(1000),
            time_out: Ticks(500),
            helpers: 3,
            patience: 3,
            numbers: u16::MAX,
            suspicion: 2,
            confirmations: 2,
            slowdown: 8,
            beat: Ticks(200),
            fanout: 3,
            spread: 3,
            pause: 5,
            rest: 5,
            detours: 5,
            remember: 7200,
            remembered: 1000,
            versions: 1 << 24,
            max_message: 1100,
        }
    }

    /// For processes in several places, with round trips of up to a second.
    #[must_use]
    pub fn wide_area() -> Self {
        Self {
            period: Ticks(2000),
            time_out: Ticks(1000),
            suspicion: 4,
            beat: Ticks(400),
            pause: 3,
            ..Self::local_network()
        }
    }

    /// The most bytes of the records in a message.
    #[must_use]
    pub fn room(&self) -> usize {
        (self.max_message as usize).max(MIN_MESSAGE) - OVERHEAD
    }

    /// The longest profile in bytes, at most [`MAX_PROFILE`]. Longer ones of others are ignored.
    #[must_use]
    pub fn longest_profile(&self) -> usize {
        let both = self.room() - 3 * RECORD - 2 * PROFILE;
        MAX_PROFILE.min(both / 2)
    }

    /// How often a process sends the same news, in a group of this size: SWIM's λ · ⌈ln(n + 1)⌉.
    #[must_use]
    pub fn copies(&self, size: u32) -> u8 {
        let logarithm = POWERS.partition_point(|power| *power <= size.max(1));
        self.spread.max(1).saturating_mul(logarithm as u8)
    }
}

impl Default for Settings {
    fn default() -> Self {
        Self::local_network()
    }
}

/// The requests of the application, or of another layer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Request<P: Peer> {
    /// Sets the name and the tags of this process. If they are unchanged, announces them at once to
    /// up to [`MAX_FANOUT`](crate::MAX_FANOUT) members, ahead of gossip.
    Describe(Profile),
    /// Replaces the contacts, for example after their host names were resolved again.
    Contacts(Vec<P>),
    /// This process leaves: informs the group. Stop the process afterwards.
    Leave,
}

/// Why a member is suspected, or has failed.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Cause {
    /// It has not answered this process, or has not refuted the suspicion in time.
    Silence,
    /// Another process reports it.
    Report,
    /// Another process runs at its address.
    Restart,
}

/// What the membership reports.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// The process is a member.
    Joined(P),
    /// The member does not answer. It is still a neighbour.
    Suspected {
        /// The member.
        peer: P,
        /// The reason.
        cause: Cause,
    },
    /// The member has refuted a suspicion, or its failure. In the second case it is a neighbour
    /// again.
    Recovered(P),
    /// The member has failed, and is no longer a neighbour.
    Failed {
        /// The member.
        peer: P,
        /// The reason.
        cause: Cause,
    },
    /// The member has left, and is no longer a neighbour.
    Left(P),
    /// The name or the tags of the member have changed.
    Described(P),
    /// This process was suspected, or taken for failed, and has refuted it. The peer has reported it.
    Refuted(P),
    /// The member has the same name as this process. It receives this notice too.
    SameName(P),
    /// Another running process claims the address of this one. It receives this notice too. The peer
    /// is that process, or this one if others have replaced that already.
    SameAddress(P),
    /// Other members reach this one, but this process does not: its pings, or the answers, are
    /// lost. Check firewalls, routes and the advertised address.
    OnlyThroughOthers(P),
    /// This contact does not answer. The process keeps trying.
    SilentContact(P),
    /// The list is full, so this process was not added. This is reported once in a period.
    TurnedAway(P),
    /// Another process sees this one at this address, which is not its own, and cannot add it to its
    /// list. Check the advertised address. This is reported once.
    SeenElsewhere(P),
}
