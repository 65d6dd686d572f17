//! What an operator sees of a hosted protocol.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};

use crate::cluster::Member;

/// The members and the traffic of a hosted protocol.
#[derive(Clone, PartialEq, Debug, Default)]
#[non_exhaustive]
pub struct ProtocolStatus {
    /// The protocol's name.
    pub name: String,
    /// The protocol's version.
    pub version: u32,
    /// Whether the protocol has started, and has not stopped.
    pub running: bool,
    /// The message of the panic that has stopped the protocol.
    pub panic: Option<String>,
    /// The other live members that run the protocol.
    pub neighbors: Vec<Member>,
    /// The live members that do not run the protocol, each with the reason.
    pub others: Vec<(Member, Exclusion)>,
    /// The protocol's counters.
    pub traffic: Traffic,
    /// The size of the latest encoded state, in bytes. `None` unless the protocol is
    /// [durable](rumormill_contract::Durable).
    pub stored_bytes: Option<u64>,
    /// Why the state cannot be stored. If `running` is still true, the protocol is only paused, and
    /// resumes when the disk works again.
    pub store_error: Option<String>,
}

/// Why a live member is not a neighbour of a protocol.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(tag = "reason", content = "version", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Exclusion {
    /// The member hosts no protocol of this name, or has stopped it.
    NotHosted,
    /// The member hosts this other version.
    Version(u32),
    /// The member has not announced its protocols yet.
    Silent,
}

impl fmt::Display for Exclusion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotHosted => f.write_str("does not run it"),
            Self::Version(version) => write!(f, "runs version {version}"),
            Self::Silent => f.write_str("has not answered yet"),
        }
    }
}

/// The counters of a hosted protocol since the start. A message counts once for each destination.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Traffic {
    /// Messages that were queued for sending. If the transport drops one later, it is also counted
    /// in [`dropped_frames`](crate::cluster::Metrics::dropped_frames).
    pub sent: u64,
    /// The encoded length of the sent messages.
    pub sent_bytes: u64,
    /// Messages that the protocol has handled.
    pub received: u64,
    /// The encoded length of the handled messages.
    pub received_bytes: u64,
    /// Messages in either direction that were dropped because a queue was full.
    pub over_quota: u64,
    /// Messages that were too long to be sent.
    pub too_long: u64,
    /// Messages that were not sent, because the destination is not a live member or cannot host
    /// protocols.
    pub unreachable: u64,
    /// Messages that could not be encoded or decoded.
    pub undecodable: u64,
    /// Notices that were dropped because they were not read.
    pub dropped_notices: u64,
    /// Operations that were [refused](super::Problem::Refused).
    pub refused: u64,
}
