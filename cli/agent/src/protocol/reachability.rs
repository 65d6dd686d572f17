//! The JSON result of a test of which members reach each other.

mod conclusion;
#[cfg(test)]
mod tests;

use std::net::SocketAddr;

use rumormill_tokio::cluster::Connections;
use rumormill_tokio::cluster::reachability::{self, Fault, Party};
use serde::{Deserialize, Serialize};

use super::selection::Named;
use super::status::explain;

/// The JSON form of [`reachability::Reachability`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Reachability {
    /// Whether no link has a fault, the result is not `incomplete`, and no member is silent, has failed,
    /// or is busy with another test.
    pub healthy: bool,
    /// The whole result in sentences, beginning with the gravest fault.
    pub conclusion: Vec<String>,
    pub findings: Vec<Finding>,
    /// The members that have taken part.
    pub members: Vec<Named>,
    /// `links[from][to]` is the link between the `members` with these indices, if it was tested.
    pub links: Vec<Vec<Option<Link>>>,
    pub untested: Vec<Untested>,
    /// The number of further members that were left out of the sample.
    pub unsampled: u32,
    /// When the test began, in milliseconds since 1970.
    pub started: u64,
    /// Why the node does not reach its whole cluster, as in its status.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incomplete: Option<String>,
    /// The members that the node remembers, although they are not on its member list.
    pub absent: Vec<Named>,
    /// The seeds that have not answered, and are no known members.
    pub silent_seeds: Vec<SocketAddr>,
}

/// The JSON form of [`reachability::Finding`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Finding {
    /// `separated`, `blocked`, `lossy` or `long_datagrams_lost`.
    pub fault: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loss_percent: Option<u8>,
    pub from: End,
    pub to: End,
}

/// One member, or one zone. Without either, all tested members.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct End {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<Named>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
}

/// The JSON form of [`reachability::Link`].
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Link {
    pub sent: u32,
    pub received: u32,
    pub long_sent: u32,
    pub long_received: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rtt_ms: Option<f64>,
}

/// A member without a result.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Untested {
    #[serde(flatten)]
    pub member: Named,
    /// `silent`, `failed` or `busy`.
    pub reason: String,
}

/// Each reason why a member has no result, with its name.
const REASONS: [(reachability::Untested, &str); 3] = {
    use reachability::Untested::{Busy, Failed, Silent};
    [(Silent, "silent"), (Failed, "failed"), (Busy, "busy")]
};

impl From<&reachability::Reachability> for Reachability {
    fn from(result: &reachability::Reachability) -> Self {
        Self::new(result, None)
    }
}

impl Reachability {
    /// Converts a result. Over TCP, the node's `connections` can tell why it cannot join.
    pub(crate) fn new(
        result: &reachability::Reachability,
        connections: Option<Connections>,
    ) -> Self {
        let row =
            |links: &Vec<_>| links.iter().map(|link| Option::map(*link, Link::from)).collect();
        let untested = REASONS.iter().flat_map(|(why, reason)| {
            members(result, *why).map(|member| Untested { member, reason: (*reason).into() })
        });
        let incomplete =
            result.incomplete.map(|why| explain(why, connections, !result.absent.is_empty()));
        Self {
            healthy: result.is_healthy(),
            conclusion: conclusion::of(result, incomplete.clone()),
            findings: result.findings.iter().map(Finding::from).collect(),
            members: result.members.iter().map(Named::from).collect(),
            links: result.links.iter().map(row).collect(),
            untested: untested.collect(),
            unsampled: result.unsampled,
            started: result.started.as_millis() as u64,
            incomplete,
            absent: result.absent.iter().map(Named::from).collect(),
            silent_seeds: result.silent_seeds.clone(),
        }
    }
}

fn members(
    result: &reachability::Reachability,
    why: reachability::Untested,
) -> impl Iterator<Item = Named> {
    result.untested.iter().filter(move |it| it.1 == why).map(|(member, _)| member.into())
}

impl From<&reachability::Finding> for Finding {
    fn from(finding: &reachability::Finding) -> Self {
        let (fault, loss_percent) = match finding.fault {
            Fault::Separated => ("separated", None),
            Fault::Blocked => ("blocked", None),
            Fault::Lossy(percent) => ("lossy", Some(percent)),
            _ => ("long_datagrams_lost", None),
        };
        Self {
            fault: fault.into(),
            loss_percent,
            from: (&finding.from).into(),
            to: (&finding.to).into(),
        }
    }
}

impl From<&Party> for End {
    fn from(party: &Party) -> Self {
        match party {
            Party::Member(member) => Self { member: Some(member.into()), zone: None },
            Party::Zone(zone) => Self { member: None, zone: Some(zone.clone()) },
            _ => Self::default(),
        }
    }
}

impl From<reachability::Link> for Link {
    fn from(link: reachability::Link) -> Self {
        let reachability::Link { sent, received, long_sent, long_received, rtt, .. } = link;
        Self {
            sent,
            received,
            long_sent,
            long_received,
            rtt_ms: rtt.map(|it| it.as_micros() as f64 / 1000.0),
        }
    }
}
