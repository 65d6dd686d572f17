//! The result of a test of reachability.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::net::SocketAddr;
use core::time::Duration;

use rumormill_contract::util::text::printable;

use super::Incomplete;
use crate::cluster::Member;

/// Who reaches whom.
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub struct Reachability {
    /// The faults of the tested links, beginning with the gravest.
    pub findings: Vec<Finding>,
    /// The members that have taken part.
    pub members: Vec<Member>,
    /// `links[from][to]` is the link between the `members` with these indices. It is `None` from a member to
    /// itself, and if one of the two members does not list the other.
    pub links: Vec<Vec<Option<Link>>>,
    /// The members without a result, each with the reason.
    pub untested: Vec<(Member, Untested)>,
    /// The number of further members that were not asked, because a test takes a sample of 64.
    pub unsampled: u32,
    /// When the test began, as the time since 1970.
    pub started: Duration,
    /// Why the node does not reach its whole cluster, as far as it knows without probing.
    pub incomplete: Option<Incomplete>,
    /// The [absent members](crate::cluster::EndpointDiagnostics::absent_members). They are not on the member
    /// list, so the test does not ask them.
    pub absent: Vec<Member>,
    /// The seeds that have not answered, and are no known members. They are no fault by themselves.
    pub silent_seeds: Vec<SocketAddr>,
}

/// The probes from one member to another.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Link {
    /// The number of short probes that were sent.
    pub sent: u32,
    /// The number of short probes that have arrived.
    pub received: u32,
    /// The number of probes that were about as long as the sender's `max_datagram`.
    pub long_sent: u32,
    /// The number of long probes that have arrived.
    pub long_received: u32,
    /// The shortest round trip. `None` unless both directions work.
    pub rtt: Option<Duration>,
}

/// Why a member has no result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Untested {
    /// The member is listed as live, but has answered neither directly nor through others.
    Silent,
    /// The member is listed as failed, and has not answered.
    Failed,
    /// The member takes part in the test of another node.
    Busy,
}

/// A fault that all links from one party to another share. It displays as a sentence.
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub struct Finding {
    /// What is wrong.
    pub fault: Fault,
    /// The senders.
    pub from: Party,
    /// The receivers.
    pub to: Party,
}

/// What is wrong with some links.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Fault {
    /// Nothing arrives in either direction. One blocked direction looks like this, too, if it has kept the two
    /// ends from completing their handshake.
    Separated,
    /// Nothing arrives in this direction, but the opposite direction works.
    Blocked,
    /// This percentage of the short probes was lost.
    Lossy(u8),
    /// The short probes arrive, but no long one does.
    LongDatagramsLost,
}

/// One end of some links.
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub enum Party {
    /// One member.
    Member(Member),
    /// The tested members of this zone.
    Zone(String),
    /// All tested members.
    All,
}

impl Reachability {
    /// Whether no link has a fault, the result is not [incomplete](Self::incomplete), and no member is
    /// silent, has failed, or is busy with another test.
    #[must_use]
    pub fn is_healthy(&self) -> bool {
        self.findings.is_empty() && self.incomplete.is_none() && self.untested.is_empty()
    }

    /// Whether the node has asked other members, and none has answered. The fault then probably lies
    /// with the node's own link or firewall.
    #[must_use]
    pub fn reaches_nobody(&self) -> bool {
        let has = |reason| self.untested.iter().any(|(_, why)| *why == reason);
        let has_answer = self.members.len() > 1 || has(Untested::Busy);
        !has_answer && (has(Untested::Silent) || has(Untested::Failed))
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        use Party::{All, Zone};
        match (self.fault, &self.from, &self.to) {
            (Fault::Separated, All, All) => f.write_str("no two members can talk"),
            (Fault::Separated, All, it) | (Fault::Separated, it, All) => {
                write!(f, "{it} cannot talk to any member")
            }
            (Fault::Separated, Zone(a), Zone(b)) if a == b => {
                write!(f, "the members of {} cannot reach each other", self.from)
            }
            (Fault::Separated, Zone(a), Zone(b)) => {
                write!(f, "zones {} and {} cannot reach each other", printable(a), printable(b))
            }
            (Fault::Separated, from, to) => write!(f, "{from} and {to} cannot talk"),
            (Fault::Blocked, from, to) => write!(f, "nothing from {from} reaches {to}"),
            (Fault::Lossy(percent), All, All) => write!(f, "the links lose {percent} % on average"),
            (Fault::Lossy(percent), All, to) => {
                write!(f, "{to} loses {percent} % of what it receives")
            }
            (Fault::Lossy(percent), from, All) => {
                write!(f, "{percent} % of what {from} sends is lost")
            }
            (Fault::Lossy(percent), from, to) => {
                write!(f, "{percent} % of what {from} sends to {to} is lost")
            }
            (Fault::LongDatagramsLost, All, All) => f.write_str("no link carries long datagrams"),
            (Fault::LongDatagramsLost, All, to) => write!(f, "no long datagram reaches {to}"),
            (Fault::LongDatagramsLost, from, to) => {
                write!(f, "no long datagram from {from} reaches {to}")
            }
        }
    }
}

/// A member displays as its name, or else as its address. Control characters are replaced.
impl fmt::Display for Party {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Member(it) if it.name().is_empty() => write!(f, "{}", it.address()),
            Self::Member(it) => f.write_str(&printable(it.name())),
            Self::Zone(zone) => write!(f, "zone {}", printable(zone)),
            Self::All => f.write_str("any member"),
        }
    }
}
