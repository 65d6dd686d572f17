//! The operations that the control socket and the HTTP server share, such as reporting the status,
//! sending messages and writing to the map.

pub(super) mod accept;
mod certificates;
pub(super) mod events;
pub(super) mod export;
pub(super) mod freshness;
pub(super) mod map;
mod monitoring;
pub(super) mod placement;
pub(super) mod presence;
pub(super) mod queries;
mod replying;
pub(super) mod responding;
pub(super) mod slots;
pub(super) mod stream;
pub(super) mod subscription;
pub(super) mod throttle;
mod topics;
pub(super) mod watch;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use replying::OpenQueries;
use responding::Responders;
use rumormill_tokio::cluster::{
    self, Cluster, Encryption, ForwardSecrecy, Metrics, RecentMessage, ServiceError,
};
use tokio::sync::Semaphore;
use tokio::task::yield_now;
use watch::Feeds;

use super::prediction::Prediction;
use super::protocol::Sent;
use super::protocol::confirmation::{Confirmation, Proof};
use super::protocol::freshness::Staleness;
use super::protocol::placement::Placement;
use super::protocol::reachability::Reachability;
use super::protocol::seeds::SeedProblem;
use super::protocol::status::{
    Member, Message, Obstacle, Protocol, Services, Status, Totals, explain, has_details, now,
};
use super::protocol::text::beginning;
use crate::protocol::advice::advise_sender;

/// How long a server waits for a client that neither writes nor reads.
pub(super) const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// The number of log lines that this process has dropped.
pub static DROPPED_LOG_LINES: AtomicU64 = AtomicU64::new(0);
/// The counters of clients are process-wide, so that the HTTP metrics include the clients of the
/// control socket.
static SLOW_CLIENTS: AtomicU64 = AtomicU64::new(0);
static REFUSED_CLIENTS: AtomicU64 = AtomicU64::new(0);
static HANDLER_FAILURES: AtomicU64 = AtomicU64::new(0);

/// The result of a request. The client gets an error as text.
pub(super) type Result<T, E = Box<dyn std::error::Error + Send + Sync>> = std::result::Result<T, E>;

/// A server's access to its node.
#[derive(Clone)]
pub(super) struct Service {
    pub(super) cluster: Cluster,
    /// Whether the node has a key or certificates. Only a restart can change that.
    pub(super) has_key: bool,
    /// The certificate of the server.
    #[cfg(feature = "tls")]
    pub(super) https: Option<cluster::tls::ServerCertificate>,
    turns: Arc<Semaphore>,
    feeds: Arc<Feeds>,
    open_queries: Arc<Mutex<OpenQueries>>,
    responders: Arc<Mutex<Responders>>,
}

pub(super) fn count_slow() {
    SLOW_CLIENTS.fetch_add(1, Relaxed);
}

pub(super) fn count_refused() {
    REFUSED_CLIENTS.fetch_add(1, Relaxed);
}

pub(super) fn count_handler_failure() {
    HANDLER_FAILURES.fetch_add(1, Relaxed);
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Service {
    pub(super) fn new(cluster: &Cluster) -> Self {
        Self {
            has_key: cluster.is_encrypted() || cluster.key_ring().is_some(),
            cluster: cluster.weak_clone(),
            #[cfg(feature = "tls")]
            https: None,
            turns: Arc::new(Semaphore::new(1)),
            feeds: Arc::default(),
            open_queries: Arc::default(),
            responders: Arc::default(),
        }
    }

    /// Waits for a streaming response's turn to encode its next batch. Streams take turns through a
    /// semaphore instead of all being runnable at once, so they delay other requests by at most one
    /// batch.
    pub(super) async fn turn(&self) {
        let _turn = self.turns.acquire().await;
        yield_now().await;
    }

    /// Broadcasts a message, after waiting for capacity. If the future is dropped, the message was
    /// not sent.
    pub(super) async fn broadcast(&self, message: Bytes) -> Result<Sent> {
        let sequence = self.cluster.broadcast(message).await.map_err(advise_sender)?;
        Ok(Sent {
            origin: self.cluster.id().to_string(),
            sequence,
            neighbors: self.cluster.diagnostics().links().len(),
        })
    }

    /// Broadcasts a message, and waits for its outcome.
    pub(super) async fn send(&self, message: Bytes, wanted: &Confirmation) -> Result<Proof> {
        Ok(wanted.send(&self.cluster, message).await?.0)
    }

    pub(super) async fn reachability(&self) -> Result<Reachability, ServiceError> {
        let result = self.cluster.reachability().await?;
        let mut report = Reachability::new(&result, self.cluster.connections());
        let problems = SeedProblem::all_of(&self.cluster).into_iter().map(|it| it.reason);
        // A node that has not joined must mend its seeds first.
        let position = if self.cluster.readiness().is_ok() { report.conclusion.len() } else { 0 };
        report.conclusion.splice(position..position, problems);
        Ok(report)
    }

    pub(super) fn members(&self) -> Vec<Member> {
        let members = self.cluster.members();
        let links = self.cluster.diagnostics().links();
        let Metrics {
            held_back_by,
            lagging_subscribers,
            skipped_subscribers,
            clock_offsets,
            indirect_members,
            ..
        } = self.cluster.metrics();
        let clock_offsets = BTreeMap::from_iter(clock_offsets);
        let describe = |member: &cluster::Member| Member {
            indirect: indirect_members.contains(&member.id()),
            holds_back: held_back_by.contains(&member.id()),
            lagging: lagging_subscribers.contains(&member.id()),
            skipped: skipped_subscribers.contains(&member.id()),
            clock_offset_ms: clock_offsets.get(&member.id()).copied(),
            rtt_ms: self.cluster.rtt(member.id()).map(|rtt| rtt.as_micros() as f64 / 1000.0),
            path: self
                .cluster
                .path_stats(member.id())
                .filter(|it| it.sent_packets > 0)
                .map(|stats| Box::new(stats.into())),
            ..Member::new(member, links.get(&member.id()))
        };
        members.iter().map(describe).collect()
    }

    pub(super) fn status(&self) -> Status {
        let cluster = &self.cluster;
        let members = self.members();
        let messages = cluster.diagnostics().recent_messages();
        let config = cluster.config();
        let metrics = cluster.metrics();
        let problem = cluster.readiness().err();
        let prediction = Prediction::new(&config);
        let connections = cluster.connections();
        let absent = cluster.diagnostics().absent_members();
        let certificates = self.certificates();
        let forward_secrecy = match certificates.cluster {
            Some(_) => ForwardSecrecy::Require,
            None => cluster.key_ring().map_or(ForwardSecrecy::Off, |_| config.forward_secrecy),
        };
        let exposed = match forward_secrecy {
            ForwardSecrecy::Off => Vec::new(),
            _ => cluster.diagnostics().members_without_forward_secrecy(),
        };
        Status {
            version: env!("CARGO_PKG_VERSION"),
            cluster: config.label,
            peer: cluster.id().to_string(),
            started: cluster.id().epoch().0,
            connections,
            encrypted: cluster.is_encrypted(),
            accepts_plaintext: certificates.cluster.is_none()
                && cluster.key_ring().is_some()
                && config.encryption != Encryption::Require,
            forward_secrecy,
            without_forward_secrecy: exposed.iter().map(|it| Member::new(it, None)).collect(),
            certificates,
            crl_warning: self.crl_warning(),
            ready: problem.is_none(),
            obstacle: problem.and_then(Obstacle::of),
            reason: problem.filter(has_details).map(|it| it.to_string()),
            incomplete: cluster
                .incompleteness()
                .map(|why| explain(why, connections, !absent.is_empty())),
            cut_off: self.cut_off().map(|cause| cause.to_string()),
            stale: self.staleness(),
            map_stale: Staleness::of(cluster.map().freshness()),
            behind: metrics.paused,
            loses_probes: metrics.loses_probes,
            reachability_tested: cluster
                .latest_reachability()
                .map(|it| it.started.as_millis() as u64),
            members,
            silent_seeds: cluster
                .diagnostics()
                .silent_seeds()
                .iter()
                .map(ToString::to_string)
                .collect(),
            seed_problems: SeedProblem::all_of(cluster),
            absent: absent.iter().map(|it| Member::new(it, None)).collect(),
            departed: cluster
                .diagnostics()
                .departed_members()
                .iter()
                .map(|it| Member::new(it, None))
                .collect(),
            map: cluster.map().status(),
            gauges: cluster.gauges(),
            services: Services {
                subscriptions: metrics.subscriptions,
                published: metrics.published,
                topic_messages: metrics.topic_messages,
                topic_messages_missed: metrics.topic_messages_missed,
                queries_sent: metrics.queries_sent,
                queries_received: metrics.queries_received,
                handler_failures: HANDLER_FAILURES.load(Relaxed),
            },
            placements: cluster
                .placements()
                .into_iter()
                .map(|it| (it.name.clone(), Placement::new(it)))
                .collect(),
            protocols: cluster
                .protocols()
                .into_iter()
                .map(|it| (it.name.clone(), Protocol::new(it, config.max_protocol_state)))
                .collect(),
            messages: messages.iter().map(|message| self.message(message, &prediction)).collect(),
            totals: Totals {
                sent: metrics.sent,
                unconfirmed: metrics.unconfirmed,
                delivered: metrics.delivered,
                missed: metrics.missed,
                skipped: metrics.skipped,
                cross_zone_bytes: metrics.cross_zone_bytes,
                large_datagrams: metrics.large_datagrams,
                turned_away: metrics.rejected_segments,
                separations: metrics.separations,
                plaintext: metrics.plaintext_frames,
                dropped_frames: metrics.dropped_frames,
                retransmissions: metrics.retransmissions,
                congestion_events: metrics.congestion_events,
                probes: metrics.unanswered_probes + metrics.probe_round_trips.count(),
                unanswered_probes: metrics.unanswered_probes,
                dropped_log_lines: DROPPED_LOG_LINES.load(Relaxed),
                slow_clients: SLOW_CLIENTS.load(Relaxed),
                refused_clients: REFUSED_CLIENTS.load(Relaxed),
            },
            confirmations: metrics.confirmations,
            refused: metrics.refused,
            counters: metrics.counters,
        }
    }

    fn message(&self, message: &RecentMessage, prediction: &Prediction) -> Message {
        let is_own = message.id.origin == self.cluster.id();
        let audience = is_own.then_some(message.observable);
        let age = Duration::from_millis(now()).saturating_sub(message.at);
        Message {
            origin: message.id.origin.to_string(),
            sequence: message.id.sequence,
            text: beginning(message.prefix()),
            at: message.at.as_millis() as u64,
            reach: message.reach,
            audience,
            members: message.members().filter(|_| is_own),
            prediction: audience.map(|audience| prediction.after(age, audience)),
            grown: message.grown.as_millis() as u64,
        }
    }
}
