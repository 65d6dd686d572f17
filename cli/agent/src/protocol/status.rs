//! The JSON status document of a node. `rumormill status`, the status page and the Prometheus
//! metrics are derived from it.

use std::collections::BTreeMap;
use std::time::SystemTime;

use rumormill_protocols::driver::Counters;
use rumormill_tokio::cluster::hosting::{Exclusion, ProtocolStatus, Traffic};
use rumormill_tokio::cluster::map::MapStatus;
use rumormill_tokio::cluster::reachability::Incomplete;
use rumormill_tokio::cluster::{self, MemberState, NotReady};
use serde::{Deserialize, Serialize};

use super::freshness::Staleness;
use super::placement::Placement;
use super::seeds::SeedProblem;

/// Unix time in milliseconds.
pub fn now() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64
}

/// The status of a node. Times are Unix times in milliseconds.
#[derive(Clone, Debug, Serialize)]
pub struct Status {
    pub version: &'static str,
    /// The name of the cluster.
    pub cluster: String,
    /// This node: its address, `#` and its epoch.
    pub peer: String,
    pub started: u64,
    /// Whether the node encrypts the sessions that it initiates. Incoming traffic is encrypted,
    /// too, unless `accepts_plaintext` is set.
    pub encrypted: bool,
    /// Whether the node has a key, and still accepts datagrams in plaintext.
    pub accepts_plaintext: bool,
    /// The effective forward secrecy setting: `off` without a key, and `require` with TLS.
    pub forward_secrecy: cluster::ForwardSecrecy,
    /// The live members whose sessions with this node lack forward secrecy. Empty if the setting is
    /// `off`.
    pub without_forward_secrecy: Vec<Member>,
    pub certificates: Certificates,
    /// A warning that names the CAs whose revocation lists are missing from the file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub crl_warning: Option<String>,
    /// Whether the node is in contact with its cluster. A node that has started a new cluster is
    /// ready even while it is alone. It is not ready if it is alone because the other members have
    /// failed.
    pub ready: bool,
    /// Why the node is not ready.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<Obstacle>,
    /// The details of the obstacle, as a sentence.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Why the node does not reach its whole cluster, and what to check. It is also set on a ready
    /// node that misses expected or remembered members.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub incomplete: Option<String>,
    /// Why the node has lost contact with its cluster, so that its map may lack recent writes.
    /// `None` while it has contact, and before the map's first synchronization.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cut_off: Option<String>,
    /// Set if the member list is stale, with the cause.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stale: Option<Staleness>,
    /// Set if the map is stale, with the cause.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub map_stale: Option<Staleness>,

    /// Whether the node applies backpressure because its events are read too slowly.
    pub behind: bool,
    /// Whether the node has lost many of its recent probes, which points to its own host or network.
    pub loses_probes: bool,
    /// When this node's latest test of reachability began.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reachability_tested: Option<u64>,
    /// The members that the node knows, itself included.
    pub members: Vec<Member>,
    /// Members that are missing from `members`, but still count towards the cluster's size. For
    /// example, this node may remember a member from before its own restart, and not have heard
    /// from it since.
    pub absent: Vec<Member>,
    /// Members that have left and are no longer listed. A key rotation still waits for them.
    pub departed: Vec<Member>,
    /// The complete seeds that do not answer, and so keep a node without a majority from forgetting members.
    pub silent_seeds: Vec<String>,
    /// What keeps the node from knowing all its seeds, or from trusting that they are complete.
    pub seed_problems: Vec<SeedProblem>,
    pub map: MapStatus,
    /// The gauges of this node.
    pub gauges: BTreeMap<String, f64>,
    pub services: Services,
    /// The placements of the cluster, by name.
    pub placements: BTreeMap<String, Placement>,
    /// The hosted protocols, by name.
    pub protocols: BTreeMap<String, Protocol>,
    /// The latest messages.
    pub messages: Vec<Message>,
    pub totals: Totals,
    /// The confirmations of broadcasts, writes and publications, by outcome.
    pub confirmations: cluster::ConfirmationCounts,
    /// How often the protocols refused a message, by reason.
    pub refused: BTreeMap<String, u64>,
    pub counters: Counters,
    /// The counters of TCP connections. Absent over UDP.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub connections: Option<cluster::Connections>,
}

/// The certificates that are in use.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct Certificates {
    /// The certificate for mutual TLS between nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<Certificate>,
    /// The certificate of the HTTPS server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub http: Option<Certificate>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Certificate {
    pub expires: u64,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub revoked: bool,
    /// Why the certificate files could not be reloaded. The earlier certificate stays in use.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reload_error: Option<String>,
}

/// Why a node is not ready.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "lowercase")]
pub enum Obstacle {
    #[error(
        "no seed in --join answers; check firewalls first, and then that a seed runs with the same --label, key, --transport, TLS settings and --overlay, and with the right --advertise"
    )]
    Joining,
    #[error(
        "the other members have failed; check firewalls, routes, the key, and that a seed runs"
    )]
    Deserted,
    #[error("no reply arrives from the other members; check firewalls, routes and the key")]
    Silence,
    #[error(
        "other nodes see this one at another address, and do not reach it at the one that it advertises; check --advertise, and this node's firewall"
    )]
    Unlisted,
}

impl Obstacle {
    pub fn of(problem: NotReady) -> Option<Self> {
        match problem {
            NotReady::Joining
            | NotReady::NoSeedAddress
            | NotReady::Mismatch(..)
            | NotReady::PartialMismatch(..)
            | NotReady::SeedLeadsBack(_)
            | NotReady::SeedElsewhere(_)
            | NotReady::SeedNotJoined => Some(Self::Joining),
            NotReady::Isolated => Some(Self::Deserted),
            NotReady::Silence => Some(Self::Silence),
            NotReady::Unlisted | NotReady::AddressLost(_) => Some(Self::Unlisted),
            _ => None,
        }
    }

    /// The obstacle and what to check, as a sentence. `has_absent` says whether the node misses members
    /// that it remembers.
    pub fn explain(self, connections: Option<cluster::Connections>, has_absent: bool) -> String {
        let is_one_way = connections.is_some_and(|it| it.outgoing > 0 && it.incoming == 0);
        match self {
            Self::Joining if is_one_way => {
                "no member connects back; check this node's firewall, --advertise, --label and key".into()
            }
            Self::Joining if has_absent => {
                "no seed answers, nor a member that it knew before its restart; check firewalls, and that they run".into()
            }
            _ => format!("{self}; the log of the node may have details"),
        }
    }
}

/// Whether the problem's own text says more than its [`Obstacle`] does.
pub(crate) fn has_details(problem: &NotReady) -> bool {
    matches!(
        problem,
        NotReady::Mismatch(..)
            | NotReady::PartialMismatch(..)
            | NotReady::NoSeedAddress
            | NotReady::SeedNotJoined
            | NotReady::SeedLeadsBack(_)
            | NotReady::SeedElsewhere(_)
            | NotReady::AddressLost(_)
            | NotReady::Founding
            | NotReady::CopyingMap
            | NotReady::StoreFailed
            | NotReady::ProtocolStopped
            | NotReady::InvalidCertificate
    )
}

/// Explains why a node does not reach its whole cluster, in the words of `rumormill status`.
pub(crate) fn explain(
    why: Incomplete,
    connections: Option<cluster::Connections>,
    has_absent: bool,
) -> String {
    let obstacle = match why {
        Incomplete::NotReady(problem) if !has_details(&problem) => Obstacle::of(problem),
        _ => None,
    };
    obstacle.map_or_else(|| why.to_string(), |it| it.explain(connections, has_absent))
}

/// A member of the cluster.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Member {
    /// The member's address, `#` and its epoch.
    pub peer: String,
    /// The member's name, or an empty string.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// The member's incarnation number, which grows when it refutes a suspicion. `None` if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incarnation: Option<u64>,
    pub state: State,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub tags: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// The version of rumormill that the member has announced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<String>,
    /// The names of the member's capabilities, if they are known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capabilities: Option<Vec<String>>,
    /// When the member last changed its state, name or tags, or refuted a suspicion.
    pub changed: u64,
    /// How the member is connected with this node.
    pub links: Links,
    /// The smoothed round-trip time, once it is measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rtt_ms: Option<f64>,
    /// Whether the member answers this node's probes only through other members.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub indirect: bool,
    /// Whether the member is slowing this node down: broadcasts or publications have been waiting
    /// for it for some seconds.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub holds_back: bool,
    /// Whether the member is lagging with this node's publications, but has missed none.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lagging: bool,
    /// Whether this node's publications currently skip the member, although it is live.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub skipped: bool,
    /// How far the member's clock is ahead of this node's, if they are known to differ. Negative if
    /// it is behind.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_offset_ms: Option<i64>,
    /// The path to the member, once this node has sent data on it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<Box<Path>>,
}

/// The reliable channel to a member; see [`cluster::PathStats`].
#[derive(Clone, Copy, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Path {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub min_rtt_ms: Option<f64>,
    pub window: u64,
    pub in_flight: u64,
    pub sent_packets: u64,
    pub retransmissions: u64,
    pub congestion_events: u64,
}

impl From<cluster::PathStats> for Path {
    fn from(stats: cluster::PathStats) -> Self {
        Self {
            min_rtt_ms: stats.min_rtt.map(|rtt| rtt.as_micros() as f64 / 1000.0),
            window: stats.window,
            in_flight: stats.in_flight,
            sent_packets: stats.sent_packets,
            retransmissions: stats.retransmissions,
            congestion_events: stats.congestion_events,
        }
    }
}

impl Member {
    /// Converts a member. `links` is `None` unless the member is a neighbour.
    pub fn new(member: &cluster::Member, links: Option<&cluster::Links>) -> Self {
        let links =
            links.map(|it| Links { neighbor: true, source: it.parent, subscriber: it.child });
        Self {
            peer: member.id().to_string(),
            name: member.name().into(),
            incarnation: member.incarnation().map(u64::from),
            state: member.state().into(),
            tags: member.tags().map(|(key, value)| (key.into(), value.into())).collect(),
            zone: member.zone().map(Into::into),
            release: member.release().map(Into::into),
            capabilities: member.capabilities().map(|all| all.map(Into::into).collect()),
            changed: member.changed().as_millis() as u64,
            links: links.unwrap_or_default(),
            rtt_ms: None,
            indirect: false,
            holds_back: false,
            lagging: false,
            skipped: false,
            clock_offset_ms: None,
            path: None,
        }
    }

    /// The value of a tag. The key `zone` falls back to the member's zone.
    pub fn tag_or_zone(&self, key: &str) -> Option<&str> {
        self.tags.get(key).or(self.zone.as_ref().filter(|_| key == "zone")).map(String::as_str)
    }
}

/// The state of a member, as this node sees it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    Alive,
    Suspected,
    Failed,
    Left,
}

impl State {
    pub const ALL: [Self; 4] = [Self::Alive, Self::Suspected, Self::Failed, Self::Left];

    pub fn name(self) -> &'static str {
        match self {
            Self::Alive => "alive",
            Self::Suspected => "suspected",
            Self::Failed => "failed",
            Self::Left => "left",
        }
    }

    /// Whether a member in this state is alive or suspected.
    pub fn is_live(self) -> bool {
        matches!(self, Self::Alive | Self::Suspected)
    }

    /// How many of the members are in this state.
    pub fn count(self, members: &[Member]) -> usize {
        members.iter().filter(|member| member.state == self).count()
    }
}

impl From<MemberState> for State {
    fn from(state: MemberState) -> Self {
        match state {
            MemberState::Alive => Self::Alive,
            MemberState::Suspected => Self::Suspected,
            MemberState::Failed => Self::Failed,
            _ => Self::Left,
        }
    }
}

/// The links between a member and this node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Links {
    /// The member is a neighbour in the overlay.
    pub neighbor: bool,
    /// The member is a parent in a broadcast tree: messages come from it.
    pub source: bool,
    /// The member is a child in a broadcast tree: messages go to it.
    pub subscriber: bool,
}

/// A recent message, and how far it is known to have spread.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Message {
    /// The sender, in the form of [`Status::peer`].
    pub origin: String,
    pub sequence: u64,
    /// The beginning of the payload, without control characters.
    pub text: String,
    /// When this node sent or received the message.
    pub at: u64,
    /// A lower bound on the number of nodes that have the message. The bound never decreases.
    pub reach: u32,
    /// The number of nodes that can acknowledge the message, including this node. `None` for
    /// another node's message, because only the sender learns how far it has spread.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audience: Option<u32>,
    /// The number of live members at the time of sending. `None` for another node's message, or if
    /// this node has no full member list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub members: Option<u32>,
    /// How many nodes of `audience` are predicted to have the message by now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prediction: Option<f64>,
    /// When `reach` was last seen to grow.
    pub grown: u64,
}

/// A protocol that the application hosts. Members are named as in [`Member::peer`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Protocol {
    pub version: u32,
    pub running: bool,
    /// The message of the panic that has stopped the protocol.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub panic: Option<String>,
    /// The size of a durable protocol's latest stored record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stored_bytes: Option<u64>,
    /// The limit on `stored_bytes`. The protocol is stopped if its state grows larger.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_stored_bytes: Option<u64>,
    /// Why the protocol's state cannot be stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub store_error: Option<String>,
    /// The other live members that run the protocol.
    pub neighbors: Vec<String>,
    /// The live members that do not run the protocol, with the reason.
    pub others: BTreeMap<String, Exclusion>,
    pub traffic: Traffic,
}

impl Protocol {
    pub fn new(status: ProtocolStatus, max_state: u64) -> Self {
        let ProtocolStatus { version, running, panic, stored_bytes, store_error, traffic, .. } =
            status;
        let neighbors = status.neighbors.iter().map(|it| it.id().to_string()).collect();
        let others = status.others.iter().map(|(it, why)| (it.id().to_string(), *why)).collect();
        let max_stored_bytes = stored_bytes.map(|_| max_state);
        Self {
            version,
            running,
            panic,
            stored_bytes,
            max_stored_bytes,
            store_error,
            neighbors,
            others,
            traffic,
        }
    }

    /// The messages that were dropped, by reason.
    pub fn dropped(&self) -> [(&'static str, u64); 4] {
        let Traffic { over_quota, too_long, unreachable, undecodable, .. } = self.traffic;
        [
            ("over_quota", over_quota),
            ("too_long", too_long),
            ("unreachable", unreachable),
            ("undecodable", undecodable),
        ]
    }
}

/// Counters of topics, queries and handlers since the start.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Services {
    /// The subscriptions that the node has at the moment.
    pub subscriptions: u64,
    /// Messages that the node has published to a topic.
    pub published: u64,
    /// Messages that the node's subscriptions have yielded.
    pub topic_messages: u64,
    /// Messages that the node's subscriptions have reported as missed.
    pub topic_messages_missed: u64,
    /// Queries that the node has sent.
    pub queries_sent: u64,
    /// Queries that the node has received for one of its handlers.
    pub queries_received: u64,
    /// The number of failed runs of the agent's handlers, plus the number of times that a handler
    /// missed events.
    pub handler_failures: u64,
}

/// Counters of messages and clients since the start.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Totals {
    /// Messages that this node broadcast.
    pub sent: u64,
    /// Broadcasts of this node that no other node has acknowledged yet.
    pub unconfirmed: u64,
    /// Messages received from other nodes.
    pub delivered: u64,
    /// Messages of other nodes that this node lost.
    pub missed: u64,
    /// Messages that the node skipped because they were sent before it started.
    pub skipped: u64,
    /// Bytes sent to members in other zones.
    pub cross_zone_bytes: u64,
    /// Datagrams above `max_datagram` that were sent, including MTU probes.
    pub large_datagrams: u64,
    /// Message segments rejected for lack of capacity.
    pub turned_away: u64,
    /// How often a member came back after so long that this node no longer tracked its messages.
    /// Messages lost during such an absence may not be counted in `missed`.
    pub separations: u64,
    /// Datagrams accepted in plaintext although the node has a key.
    pub plaintext: u64,
    /// Outgoing frames and chunks that were dropped because the receiving peer was far behind or
    /// had stopped answering.
    pub dropped_frames: u64,
    /// Packets that the paths have retransmitted.
    pub retransmissions: u64,
    /// How often a path has reduced its congestion window.
    pub congestion_events: u64,
    /// Probes of the failure detector.
    pub probes: u64,
    /// Probes that their target has not answered directly.
    pub unanswered_probes: u64,
    /// Log lines dropped because standard error was read too slowly.
    pub dropped_log_lines: u64,
    /// Control socket and HTTP clients that were disconnected as too slow.
    pub slow_clients: u64,
    /// Control socket and HTTP clients and requests that were rejected.
    pub refused_clients: u64,
}
