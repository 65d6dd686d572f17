//! The status of a node, as operators and their programs get it.

use std::collections::BTreeMap;

use rumormill::SocketPeer;
use rumormill::node::Counters;
use rumormill::protocols::membership;
use serde::{Deserialize, Serialize};

use super::now;

/// The status of a node. Times are in milliseconds since 1970.
#[derive(Clone, Debug, Serialize)]
pub(in crate::command) struct Status {
    pub(in crate::command) version: &'static str,
    /// The name of the cluster.
    pub(in crate::command) cluster: String,
    /// This node: its address, `#` and its epoch.
    pub(in crate::command) peer: String,
    pub(in crate::command) started: u64,
    /// Whether the node encrypts its datagrams.
    pub(in crate::command) encrypted: bool,
    /// Whether the node reaches its group. The first node of a group is ready without others, unless they have failed.
    pub(in crate::command) ready: bool,
    /// Why it is not ready.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(in crate::command) obstacle: Option<Obstacle>,
    /// Whether the node accepts no messages because its standard output is behind.
    pub(in crate::command) behind: bool,
    /// The members that the node knows, itself included.
    pub(in crate::command) members: Vec<Member>,
    /// The latest messages.
    pub(in crate::command) messages: Vec<Message>,
    pub(in crate::command) totals: Totals,
    /// How often the protocols refused a message, by reason.
    pub(in crate::command) refused: BTreeMap<String, u64>,
    pub(in crate::command) counters: Counters,
}

/// Why a node does not reach its group.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "lowercase")]
pub(in crate::command) enum Obstacle {
    #[error(
        "no node of --join answers; check that one runs with the same --label, key and --overlay, and its --advertise"
    )]
    Joining,
    #[error(
        "the other members have failed; check that a seed runs, and the key, firewalls and routes for UDP"
    )]
    Deserted,
    #[error("nothing arrives from the other members; check the key, firewalls and routes for UDP")]
    Silence,
    #[error("other nodes see this one at another address than it advertises; check --advertise")]
    Unlisted,
}

/// A member of the group.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub(in crate::command) struct Member {
    /// Its address, `#` and its epoch.
    pub(in crate::command) peer: String,
    /// Its name, if it has one.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(in crate::command) name: String,
    /// How often it has refuted a suspicion. `None` if this is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(in crate::command) incarnation: Option<u64>,
    pub(in crate::command) state: State,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(in crate::command) tags: BTreeMap<String, String>,
    /// When its state, its name or a tag changed last, or it refuted a suspicion.
    pub(in crate::command) changed: u64,
    /// How it is connected with this node.
    pub(in crate::command) links: Links,
}

impl Member {
    /// A member of which only the address is known.
    pub(in crate::command) fn new(peer: SocketPeer) -> Self {
        Self {
            peer: peer.to_string(),
            name: String::new(),
            incarnation: None,
            state: State::Alive,
            tags: BTreeMap::new(),
            changed: now(),
            links: Links::default(),
        }
    }
}

/// The state of a member, as this node sees it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub(in crate::command) enum State {
    Alive,
    Suspected,
    Failed,
    Left,
}

impl State {
    pub(in crate::command) const ALL: [Self; 4] =
        [Self::Alive, Self::Suspected, Self::Failed, Self::Left];

    pub(in crate::command) fn name(self) -> &'static str {
        match self {
            Self::Alive => "alive",
            Self::Suspected => "suspected",
            Self::Failed => "failed",
            Self::Left => "left",
        }
    }

    /// Whether a member in this state belongs to the group.
    pub(in crate::command) fn is_live(self) -> bool {
        matches!(self, Self::Alive | Self::Suspected)
    }

    /// How many of the members are in this state.
    pub(in crate::command) fn count(self, members: &[Member]) -> usize {
        members.iter().filter(|member| member.state == self).count()
    }
}

impl From<membership::State> for State {
    fn from(state: membership::State) -> Self {
        match state {
            membership::State::Alive => Self::Alive,
            membership::State::Suspected { .. } => Self::Suspected,
            membership::State::Failed => Self::Failed,
            membership::State::Left => Self::Left,
        }
    }
}

/// The connections of a member with this node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(in crate::command) struct Links {
    /// It is a neighbour in the overlay.
    pub(in crate::command) neighbor: bool,
    /// Messages come from it.
    pub(in crate::command) source: bool,
    /// Messages go to it.
    pub(in crate::command) subscriber: bool,
}

/// A message, and how far it has provably spread.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub(in crate::command) struct Message {
    /// The node that sent it, as [`Status::peer`].
    pub(in crate::command) origin: String,
    pub(in crate::command) sequence: u64,
    /// Its beginning, without control characters.
    pub(in crate::command) text: String,
    /// When this node got it.
    pub(in crate::command) at: u64,
    /// At least so many nodes have it. This never falls.
    pub(in crate::command) reach: u32,
    /// The number of nodes that can confirm it to this one, this node included. `None` for the messages of other
    /// nodes: only the sender learns how far they have spread.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(in crate::command) audience: Option<u32>,
    /// The number of live members when it was sent, if this node sent it and knows all of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(in crate::command) members: Option<u32>,
    /// How many of the audience are expected to have it by now, if there is a prediction.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(in crate::command) prediction: Option<f64>,
    /// When `reach` was last seen to grow.
    pub(in crate::command) grown: u64,
}

/// The numbers of messages and clients since the start.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(in crate::command) struct Totals {
    /// Messages that this node broadcast.
    pub(in crate::command) sent: u64,
    /// Those of them that no other node has confirmed yet.
    pub(in crate::command) unconfirmed: u64,
    /// Messages of other nodes.
    pub(in crate::command) delivered: u64,
    /// Messages of other nodes that were lost to this one.
    pub(in crate::command) missed: u64,
    /// Parts of messages that this node had no place for.
    pub(in crate::command) turned_away: u64,
    /// Members that returned after so long that messages may be missing, and not counted as missed.
    pub(in crate::command) separations: u64,
    /// Lines that were dropped because the standard error was read too slowly.
    pub(in crate::command) dropped_log_lines: u64,
    /// Clients of the local socket and of HTTP that were cut off because they were too slow.
    pub(in crate::command) slow_clients: u64,
    /// Clients and requests there that were refused.
    pub(in crate::command) refused_clients: u64,
}
