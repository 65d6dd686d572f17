//! Encodes a node's events, such as received messages and membership changes, as JSON lines for
//! clients.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use rumormill_contract::SocketPeer;
use rumormill_tokio::cluster::{self, Cluster, Event, Links, MemberState, Stale};
use serde::Serialize;
use serde_json::Value;

use super::confirmation::Proof;
use super::freshness::Staleness;
use super::status::Member;

/// One line of `rumormill events --json` or of `rumormill run --events`.
#[derive(Serialize)]
#[serde(tag = "event", rename_all = "lowercase")]
pub enum Record<'a> {
    Listening,
    Start {
        peer: String,
        shared: usize,
    },
    Message {
        origin: String,
        sequence: u64,
        #[serde(flatten)]
        payload: Content<'a>,
    },
    Missed {
        origin: String,
        first: u64,
        last: u64,
        cause: &'static str,
    },
    Member {
        /// The kind of change. Absent on a node with a partial view.
        #[serde(skip_serializing_if = "Option::is_none")]
        change: Option<&'static str>,
        /// `silence`, `report` or `restart`.
        #[serde(skip_serializing_if = "Option::is_none")]
        cause: Option<String>,
        /// Set if this node may itself be cut off, so that the suspected or failed member may in
        /// fact be healthy.
        #[serde(skip_serializing_if = "Option::is_none")]
        stale: Option<Staleness>,

        #[serde(flatten)]
        member: Member,
    },
    Result {
        #[serde(flatten)]
        title: Content<'a>,
        server: String,
        hops: u8,
    },
    /// The outcome of a confirmed message of this node.
    Reach(Proof),
    /// The last line. If the stream stops without this line, earlier events may be missing, too.
    End(Value),
}

/// Bytes, encoded losslessly: as text if they are UTF-8, otherwise in base64.
#[derive(Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Content<'a> {
    Text(&'a str),
    Base64(String),
}

impl<'a> Content<'a> {
    pub fn of(bytes: &'a [u8]) -> Self {
        match std::str::from_utf8(bytes) {
            Ok(text) => Self::Text(text),
            Err(_) => Self::Base64(BASE64_STANDARD.encode(bytes)),
        }
    }
}

/// Converts one batch of events to records. The node's overlay links and its staleness are looked
/// up at most once per batch.
pub struct Encoder<'a> {
    cluster: &'a Cluster,
    links: OnceCell<BTreeMap<SocketPeer, Links>>,
    freshness: OnceCell<Result<(), Stale>>,
}

impl<'a> Encoder<'a> {
    pub fn new(cluster: &'a Cluster) -> Self {
        Self { cluster, links: OnceCell::new(), freshness: OnceCell::new() }
    }

    /// Converts an event. Returns `None` for an event that only the log reports.
    pub fn record<'e>(&self, event: &'e Event) -> Option<Record<'e>> {
        Some(match *event {
            Event::Message { ref from, sequence, ref payload, .. } => Record::Message {
                origin: from.id().to_string(),
                sequence,
                payload: Content::of(payload),
            },
            Event::Missed { ref from, first, last, lagged, .. } => {
                let cause = if lagged { "unread" } else { "lost" };
                Record::Missed { origin: from.id().to_string(), first, last, cause }
            }
            Event::Outcome { sequence, ref outcome, elapsed, excluded, .. } => {
                Record::Reach(Proof::at(self.cluster, Some(sequence), outcome, elapsed, excluded))
            }
            Event::Joined(ref member) => self.member("joined", member),
            Event::Updated(ref member) => self.member("described", member),
            Event::Suspected(ref member) => self.member("suspected", member),
            Event::Recovered(ref member) => self.member("recovered", member),
            Event::Failed(ref member) => self.member("failed", member),
            Event::Left(ref member) => self.member("left", member),
            _ => return None,
        })
    }

    /// Builds the record of a membership change. The record shows the member's current overlay
    /// links, which may have changed since the event.
    fn member(&self, change: &'static str, member: &cluster::Member) -> Record<'static> {
        let links = self.links.get_or_init(|| self.cluster.diagnostics().links()).get(&member.id());
        let links = member.is_live().then(|| links.copied().unwrap_or_default());
        let cause = member.cause().map(|cause| format!("{cause:?}").to_lowercase());
        let change = self.cluster.config().overlay.is_none().then_some(change);
        let is_silent = matches!(member.state(), MemberState::Suspected | MemberState::Failed);
        let stale = is_silent
            .then(|| *self.freshness.get_or_init(|| self.cluster.freshness()))
            .and_then(Staleness::of);
        Record::Member { change, cause, stale, member: Member::new(member, links.as_ref()) }
    }
}

impl Record<'_> {
    pub fn line(&self) -> String {
        super::line(self)
    }
}
