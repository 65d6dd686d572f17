//! The settings, requests and notices of the SWIM membership protocol.
//!
//! A *record* is an update about one member, and a member's *profile* is its name and tags. A
//! *digest* is a hash of the member list. The *neighbours* are the live members, as other protocol
//! layers see them. A *relay* pings a member on behalf of a node whose own ping got no ack.

use alloc::vec::Vec;

use rumormill_contract::{Peer, Ticks};
use serde::{Deserialize, Serialize};

use crate::protocols::membership::message::OVERHEAD;
use crate::protocols::membership::profile::{MAX_PROFILE, Profile};
use crate::protocols::membership::record::{PROFILE, RECORD};

/// The smallest allowed message size limit, in bytes. It has room for three records:
/// - The sender's own record, with a profile.
/// - Another member's record, with a profile.
/// - A suspicion of the receiver, which the receiver can then refute.
pub const MIN_MESSAGE: usize = OVERHEAD + 3 * RECORD + 2 * PROFILE;

/// `POWERS[i]` is e to the power of `i`, rounded down. Used to compute the logarithm of the cluster
/// size with integers.
const POWERS: [u32; 13] = [1, 2, 7, 20, 54, 148, 403, 1096, 2980, 8103, 22_026, 59_874, 162_754];

/// The settings of the membership protocol. The presets assume ticks of a millisecond.
///
/// The capacity of the neighbourhood limits the number of members.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The probe interval: SWIM's protocol period. The node pings one member in each.
    #[doc(alias = "probe_interval")]
    pub period: Ticks,
    /// The probe timeout, after which the node probes indirectly; less than a period.
    #[doc(alias = "probe_timeout")]
    pub time_out: Ticks,
    /// The number of relays for an indirect probe: SWIM's k.
    #[doc(alias = "indirect_checks")]
    pub helpers: u8,
    /// The number of periods without an ack after which a member is suspected; at least 1.
    pub patience: u8,
    /// The modulus of probe sequence numbers. An ack that is late by this many periods is mistaken
    /// for a newer one.
    pub numbers: u16,
    /// The base of the [suspicion timeout](super#components), in periods; at least 1. Larger
    /// clusters add to it.
    pub suspicion: u8,
    /// The number of relays that must confirm a suspicion; at most
    /// [`MAX_CONFIRMATIONS`](super::MAX_CONFIRMATIONS). The timeout doubles for each missing
    /// confirmation.
    pub confirmations: u8,
    /// The maximum [local health](super#components) score. A slow node multiplies its probe
    /// interval and timeout by up to `slowdown + 1`.
    pub slowdown: u8,
    /// The interval at which queued membership updates are gossiped. Nothing is sent while there
    /// are none.
    #[doc(alias = "gossip_interval")]
    pub beat: Ticks,
    /// The number of members to which updates are gossiped at a time.
    pub fanout: u8,
    /// The retransmission multiplier, SWIM's λ; at least 1. See [`copies`](Self::copies).
    #[doc(alias = "retransmit_mult")]
    pub spread: u8,
    /// The maximum backoff between attempts to reach a seed or a failed member, in periods.
    pub pause: u8,
    /// The cooldown after copying another node's member list, in periods. During the cooldown, a
    /// digest mismatch starts no new copy.
    pub rest: u8,
    /// [`Notice::OnlyThroughOthers`] is reported when a member has answered this many probes in a
    /// row only through relays.
    pub detours: u8,
    /// How long failed and departed members are retained, in periods; longer than any suspicion
    /// timeout.
    pub remember: u16,
    /// The number of failed and departed members that can be retained beyond the capacity for live
    /// ones.
    pub remembered: u32,
    /// The number of possible initial profile versions. Each node picks its first version at
    /// random.
    ///
    /// The digest hashes the members' versions, but not their addresses. If all nodes started with
    /// the same version, two lists with different members could have the same digest.
    pub versions: u32,
    /// The maximum message size in bytes, excluding framing and the byte that each enclosing stack
    /// adds. Smaller values are raised to [`MIN_MESSAGE`]. It limits the length of profiles
    /// ([`longest_profile`](Self::longest_profile)).
    pub max_message: u32,
}

impl Settings {
    /// The preset for nodes on one host, which all pause when the host is overloaded.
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

    /// The preset for a LAN. This is the default.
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

    /// The preset for a WAN, with round trips of up to a second.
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

    /// The number of bytes that are available for records in a message.
    #[must_use]
    pub fn room(&self) -> usize {
        (self.max_message as usize).max(MIN_MESSAGE) - OVERHEAD
    }

    /// The maximum profile size in bytes, at most [`MAX_PROFILE`]. Longer profiles of other members
    /// are ignored.
    #[must_use]
    pub fn longest_profile(&self) -> usize {
        let both = self.room() - 3 * RECORD - 2 * PROFILE;
        MAX_PROFILE.min(both / 2)
    }

    /// How often a node transmits each update in a cluster of this size: SWIM's λ · ⌈ln(n + 1)⌉.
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
    /// Sets the name and the tags of this node. If they are unchanged, announces them at once to up
    /// to [`MAX_FANOUT`](rumormill_contract::MAX_FANOUT) members, ahead of gossip.
    Describe(Profile),
    /// Replaces the seeds, for example after their host names were resolved again.
    Contacts(Vec<P>),
    /// Announces a graceful leave to the cluster. Stop the node afterwards.
    Leave,
    /// Keeps each failed member on the list for at least this many further periods.
    Retain(u16),
}

/// Why a member is suspected, or has failed.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Cause {
    /// The member has not acknowledged this node's probe, or has not refuted the suspicion in time.
    Silence,
    /// Another node reported the suspicion or failure.
    Report,
    /// A later node runs at the member's address.
    Restart,
}

/// What the membership reports.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// The node has become a member.
    Joined(P),
    /// The member is suspected of having failed. It is still a neighbour.
    Suspected {
        /// The member.
        peer: P,
        /// The reason.
        cause: Cause,
    },
    /// The member was suspected or declared failed, and has proved to be alive. If it had been
    /// declared failed, it becomes a neighbour again.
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
    /// The given peer reported this node as suspected or failed, and this node has refuted the
    /// report.
    Refuted(P),
    /// Name conflict: the member has the same name as this node. It receives this notice too.
    SameName(P),
    /// Address conflict: another running node claims this node's address. Both nodes get this
    /// notice.
    ///
    /// The value is normally the other node's id. If the members have already replaced the other
    /// node's entry with an entry for this node, the value is this node's own id.
    SameAddress(P),
    /// The member is reachable only indirectly: this node's pings or their acks are lost, while
    /// those of relays arrive. Check firewalls, routes and the advertised address.
    OnlyThroughOthers(P),
    /// This seed does not reply. The node keeps retrying.
    SilentContact(P),
    /// The member list is full, so the given node was rejected. Reported at most once per period.
    TurnedAway(P),
    /// Another node sees this one at the given address, which is not the advertised one, and cannot
    /// add it to its list. Check the advertised address. Reported once.
    SeenElsewhere(P),
}
