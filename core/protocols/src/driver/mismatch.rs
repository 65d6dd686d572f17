//! Detects configuration mismatches from dropped datagrams and rejected handshakes.

use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::mem::discriminant;
use core::net::SocketAddr;
use core::time::Duration;

use rumormill_contract::wire::{Malformed, VERSION};

use super::session::OpenError;
use super::{Dropped, Refused};
use crate::keys::KeyId;

/// The shortest time between two reports of the same kind about the same peer.
const INTERVAL: Duration = Duration::from_secs(60);

/// The maximum number of peers that are reported per `INTERVAL` for one kind of mismatch.
///
/// A few reports show that several peers are affected, without flooding the log.
const MAX_PEERS: usize = 4;

/// A setting in which a peer differs from this node, so that they cannot work together.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Mismatch {
    /// The maximum datagram sizes differ.
    MaxDatagram {
        /// The limit of this node, in bytes.
        ours: usize,
        /// The limit of the peer, if it has announced it.
        theirs: Option<usize>,
    },
    /// One node runs the overlay (a partial view of the cluster), and the other keeps a full member
    /// list.
    Overlay {
        /// Whether this node runs the overlay.
        ours: bool,
    },
    /// The labels, which name the nodes' clusters, differ.
    Label,
    /// Authentication with a common key failed: the labels differ, or the datagram was modified or
    /// truncated.
    NotAuthentic,
    /// Only one of the two nodes has a key.
    Encryption {
        /// Whether this node has a key.
        ours: bool,
    },
    /// The peer uses a key that this node does not have.
    Key {
        /// The peer's key.
        theirs: KeyId,
    },
    /// The peer does not have the key that this node uses.
    KeyRejected {
        /// The active key of this node.
        ours: KeyId,
    },
    /// The versions of the wire format differ.
    Version {
        /// The peer's version.
        theirs: u8,
    },
    /// The peer sends messages that this node's protocol does not have.
    Protocol,
    /// The peer has sent or forwarded a message that exceeds a limit of this node's protocol.
    Limit {
        /// The name of the limit.
        setting: &'static str,
    },
    /// One node requires forward secrecy, and the other does not offer it.
    ForwardSecrecy {
        /// Whether this node requires it.
        ours: bool,
    },
}

impl Mismatch {
    /// The name of the setting.
    #[must_use]
    pub fn setting(&self) -> &'static str {
        match self {
            Self::MaxDatagram { .. } => "max-datagram",
            Self::Overlay { .. } => "overlay",
            Self::Label | Self::NotAuthentic => "label",
            Self::Encryption { .. } | Self::Key { .. } | Self::KeyRejected { .. } => "key",
            Self::Version { .. } => "version",
            Self::Protocol => "protocol",
            Self::Limit { setting } => setting,
            Self::ForwardSecrecy { .. } => "forward-secrecy",
        }
    }

    /// A warning that says what differs at `peer`, and what to do.
    pub fn describe(self, peer: SocketAddr) -> impl Display {
        fmt::from_fn(move |f| {
            self.write_symptom(peer, f)?;
            write!(f, "; {}", self.remedy())
        })
    }

    fn write_symptom(self, peer: SocketAddr, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let dropped = format_args!("dropped a datagram from {peer}");
        match self {
            Self::MaxDatagram { ours, theirs: None } => {
                write!(f, "{dropped} that is longer than {ours} bytes")
            }
            Self::MaxDatagram { ours, theirs: Some(theirs) } => {
                write!(f, "{peer} has max-datagram {theirs}, and this node has {ours}")
            }
            Self::Overlay { ours: true } => {
                write!(f, "this node runs the overlay, and {peer} does not")
            }
            Self::Overlay { ours: false } => {
                write!(f, "{peer} runs the overlay, and this node does not")
            }
            Self::Label => write!(f, "{dropped} with another label"),
            Self::NotAuthentic => {
                write!(f, "{dropped} that failed authentication, probably because of another label")
            }
            Self::Encryption { ours: true } => write!(f, "{dropped} that is not encrypted"),
            Self::Encryption { ours: false } => {
                write!(f, "dropped an encrypted datagram from {peer}, since this node has no key")
            }
            Self::Key { theirs } => {
                write!(f, "{dropped} that uses an unknown key ({theirs})")
            }
            Self::KeyRejected { ours } => {
                write!(f, "{peer} does not have the key of this node ({ours})")
            }
            Self::Version { theirs } => {
                write!(f, "{dropped} with wire format version {theirs}, not {VERSION}")
            }
            Self::Limit { setting } => {
                write!(f, "rejected a message from {peer} whose origin has another {setting}")
            }
            Self::Protocol => write!(f, "{dropped} with a message of an unknown kind"),
            Self::ForwardSecrecy { ours: true } => {
                write!(f, "this node requires forward secrecy, and {peer} does not offer it")
            }
            Self::ForwardSecrecy { ours: false } => {
                write!(f, "{peer} requires forward secrecy, and this node has it off")
            }
        }
    }

    fn remedy(self) -> &'static str {
        match self {
            Self::MaxDatagram { .. } => "set the same max-datagram on all nodes of the cluster",
            Self::Overlay { .. } => "set overlay on all nodes of the cluster, or on none",
            Self::Label => "give all nodes of the cluster the same label",
            Self::NotAuthentic => {
                "give all nodes of the cluster the same label. If they have it, the datagram was damaged, or cut \
                 short by an event loop of your own, which needs a receive buffer of 64 KiB"
            }
            Self::Encryption { ours: false } => "start it with the key of the cluster",
            Self::Encryption { .. } | Self::Key { .. } | Self::KeyRejected { .. } => {
                "give all nodes of the cluster the same key"
            }
            Self::Version { .. } => "run the same release on all nodes of the cluster",
            Self::Limit { .. } => "set the same value on all nodes of the cluster",
            Self::ForwardSecrecy { .. } => {
                "set forward-secrecy to prefer until all nodes are upgraded and offer it"
            }
            Self::Protocol => {
                "run the same release of the same program on all nodes of the cluster"
            }
        }
    }

    /// The mismatch that a dropped datagram shows, if any.
    pub(super) fn of(reason: Dropped) -> Option<Self> {
        Some(match reason {
            Dropped::Frame(Refused::Oversized { limit }) => {
                Self::MaxDatagram { ours: limit, theirs: None }
            }
            Dropped::Frame(Refused::Malformed(how))
            | Dropped::Session(OpenError::Malformed(how)) => match how {
                Malformed::Version { version } => Self::Version { theirs: version },
                Malformed::UnknownKind { .. } => Self::Protocol,
                Malformed::Label => Self::Label,
                _ => return None,
            },
            Dropped::Session(OpenError::Encrypted) => Self::Encryption { ours: false },
            Dropped::Session(OpenError::NotEncrypted) => Self::Encryption { ours: true },
            Dropped::Session(OpenError::UnknownKey { id }) => Self::Key { theirs: id },
            Dropped::Session(OpenError::Forged) => Self::NotAuthentic,
            _ => return None,
        })
    }
}

/// The reports of the last [`INTERVAL`]: at most [`MAX_PEERS`] of each kind.
#[derive(Default)]
pub struct Mismatches(Vec<Report>);

struct Report {
    peer: SocketAddr,
    mismatch: Mismatch,
    at: Duration,
    polled: bool,
}

impl Mismatches {
    pub fn report(&mut self, now: Duration, peer: SocketAddr, mismatch: Mismatch) {
        self.0.retain(|report| now.saturating_sub(report.at) < INTERVAL);
        let kind = discriminant(&mismatch);
        let mut same = self.0.iter().filter(|report| discriminant(&report.mismatch) == kind);
        if same.clone().count() < MAX_PEERS && same.all(|report| report.peer != peer) {
            self.0.push(Report { peer, mismatch, at: now, polled: false });
        }
    }

    /// Whether this is among the latest reports.
    pub fn contains(&self, peer: SocketAddr, mismatch: Mismatch) -> bool {
        self.0.iter().any(|report| (report.peer, report.mismatch) == (peer, mismatch))
    }

    pub fn poll(&mut self) -> Option<(SocketAddr, Mismatch)> {
        let report = self.0.iter_mut().find(|report| !report.polled)?;
        report.polled = true;
        Some((report.peer, report.mismatch))
    }
}
