//! The metrics of a node in the Prometheus text format.

use std::collections::BTreeMap;
use std::fmt::Write;

use rumormill_protocols::driver::Counters;
use rumormill_tokio::cluster::map::MapStatus;
use rumormill_tokio::cluster::{Cluster, ConfirmationCounts, Connections, Histogram, Metrics};
use serde_json::{Value, json};

use crate::protocol::placement::{Placement, Serving};
use crate::protocol::seeds;
use crate::protocol::status::{Certificate, Certificates, Protocol, Services, State, Status};
use crate::protocol::text::escape;
use crate::service::Service;

/// The `Content-Type` of the text that [`render_metrics`] returns.
pub const METRICS_CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Renders the node's metrics in the Prometheus text format, for an application's own HTTP server.
///
/// These are the metrics that `serve_http` offers at `/metrics`, except
/// for those of that server's certificate. All names begin with `rumormill_`, and the text ends
/// with a newline, so you can append the metrics of your application.
///
/// ```
/// # mod rumormill { pub use {rumormill_agent as agent, rumormill_tokio::Cluster}; }
/// use rumormill::{Cluster, agent};
///
/// fn scrape(cluster: &Cluster, orders: u64) -> String {
///     agent::render_metrics(cluster) + &format!("shop_orders_total {orders}\n")
/// }
/// ```
#[must_use]
#[doc(alias = "prometheus")]
pub fn render_metrics(cluster: &Cluster) -> String {
    of(&Service::new(cluster))
}

/// The text of the response, to which metric families are appended.
#[derive(Default)]
struct Text(String);

/// Renders a node's status and its histograms as Prometheus metrics.
pub(crate) fn of(service: &Service) -> String {
    let status = &service.status();
    let mut text = Text::default();
    let Status { totals, counters, .. } = status;
    let Counters { incoming, outgoing, work } = counters;

    let about = [("version", status.version), ("cluster", &status.cluster), ("peer", &status.peer)];
    text.head(
        "rumormill_info",
        "gauge",
        "The version, cluster and address of the node, as labels; always 1.",
    );
    text.sample("rumormill_info", &about, 1);
    let started = format!("{}.{:03}", status.started / 1000, status.started % 1000);
    text.head("rumormill_start_time_seconds", "gauge", "Unix time at which the node started.");
    text.sample("rumormill_start_time_seconds", &[], started);
    text.gauge("rumormill_ready", "Whether the node reaches its cluster.", status.ready.into());
    let stale = status.map_stale.is_some().into();
    text.gauge("rumormill_stale", "Whether the node marks answers as stale.", stale);
    text.gauge(
        "rumormill_behind",
        "Whether messages are consumed too slowly.",
        status.behind.into(),
    );
    text.head("rumormill_members", "gauge", "Members that the node knows, itself included.");
    for state in State::ALL {
        let members = state.count(&status.members);
        text.sample("rumormill_members", &[("state", state.name())], members);
    }
    let neighbors = status.members.iter().filter(|member| member.links.neighbor).count();
    text.gauge("rumormill_neighbors", "Neighbours in the overlay.", neighbors as u64);
    let absent = "Members that the node knew before its restart, and still waits for.";
    text.gauge("rumormill_absent_members", absent, status.absent.len() as u64);
    let name = "rumormill_seed_problems";
    text.head(name, "gauge", "Reasons why the node may not know all its seeds, by cause.");
    for cause in seeds::CAUSES {
        let problems = status.seed_problems.iter().filter(|it| it.cause == cause).count();
        text.sample(name, &[("cause", cause)], problems);
    }
    let unconfirmed = "Messages of this node that no other node has acknowledged yet.";
    text.gauge("rumormill_unconfirmed_messages", unconfirmed, totals.unconfirmed);
    let slow = status.members.iter().filter(|member| member.holds_back).count();
    text.gauge(
        "rumormill_slow_members",
        "Lagging members that hold back messages of this node.",
        slow as u64,
    );
    let lagging = "rumormill_lagging_subscribers";
    text.head(
        lagging,
        "gauge",
        "Live subscribers that get publications of this node late, or miss them.",
    );
    for member in status.members.iter().filter(|member| member.lagging || member.skipped) {
        let state = if member.skipped { "skipped" } else { "lagging" };
        text.sample(
            lagging,
            &[("peer", &member.peer), ("name", &member.name), ("state", state)],
            1,
        );
    }
    let offsets = status.members.iter().filter_map(|member| member.clock_offset_ms);
    let largest = offsets.max_by_key(|offset| offset.unsigned_abs()).unwrap_or_default();
    let offset = "rumormill_clock_offset_seconds";
    text.head(
        offset,
        "gauge",
        "The largest known offset of a member's clock; positive if it is ahead.",
    );
    text.sample(offset, &[], largest as f64 / 1000.0);

    for (name, help, value) in [
        ("sent_messages", "Messages that this node broadcast.", totals.sent),
        ("delivered_messages", "Messages received from other nodes.", totals.delivered),
        ("missed_messages", "Messages of other nodes that this node lost.", totals.missed),
        (
            "skipped_messages",
            "Messages skipped because they were sent before this node started.",
            totals.skipped,
        ),
        ("cross_zone_bytes", "Bytes sent to members in other zones.", totals.cross_zone_bytes),
        (
            "large_datagrams",
            "Datagrams sent above max_datagram, including MTU probes.",
            totals.large_datagrams,
        ),
        (
            "turned_away_parts",
            "Message segments rejected for lack of capacity.",
            totals.turned_away,
        ),
        ("separations", "Members that returned after a long separation.", totals.separations),
        ("dropped_log_lines", "Log lines dropped by a slow reader.", totals.dropped_log_lines),
        ("slow_clients", "Clients disconnected as too slow.", totals.slow_clients),
        ("refused_clients", "Clients and requests that were refused.", totals.refused_clients),
        ("received_datagrams", "Datagrams that arrived.", incoming.datagrams),
        ("received_bytes", "Bytes of the datagrams that arrived.", incoming.bytes),
        ("sent_datagrams", "Datagrams that the operating system accepted.", outgoing.sent),
        ("sent_bytes", "Bytes of the datagrams that were sent.", outgoing.bytes),
        ("receive_errors", "Errors of the socket while receiving.", incoming.failures),
        (
            "plaintext_datagrams",
            "Datagrams accepted in plaintext despite a key.",
            status.totals.plaintext,
        ),
        ("dropped_frames", "Frames and chunks that a path dropped.", status.totals.dropped_frames),
        ("retransmissions", "Packets that a path sent again.", status.totals.retransmissions),
        (
            "congestion_events",
            "Reductions of a congestion window.",
            status.totals.congestion_events,
        ),
        ("requests", "Requests to the state machine.", work.requests),
        ("timers", "Timers that fired.", work.timers),
        (
            "skipped_periods",
            "Periods that were skipped because the node was late.",
            work.skipped_periods,
        ),
        ("notices", "Notices of the state machine.", work.notices),
        ("dropped_notices", "Notices dropped by a full queue.", work.missed),
        (
            "limited_steps",
            "Operations refused because one step of the state machine made too many requests or neighbour changes.",
            work.overflows,
        ),
        ("unrecorded_steps", "Steps missing from a full trace.", work.unrecorded),
    ] {
        text.counter(name, help, value);
    }
    let refused = by_reason(json!(incoming.refused));
    text.by_reason("refused_datagrams", "Datagrams that were dropped on arrival.", refused);
    let mut unsent = by_reason(json!(outgoing.failures));
    unsent.extend([
        ("lost".into(), outgoing.lost),
        ("too_long".into(), outgoing.too_long),
        ("unanswered".into(), outgoing.unanswered),
    ]);
    text.by_reason("unsent_datagrams", "Datagrams that were not sent.", unsent);
    let refused = status.refused.iter().map(|(reason, &count)| (reason.clone(), count)).collect();
    text.by_reason("refused_messages", "Messages that the protocols refused.", refused);
    status.connections.inspect(|it| connections(&mut text, it));
    probes(&mut text, status);
    confirmations(&mut text, status.confirmations);
    delays(&mut text, &service.cluster.metrics());
    map(&mut text, &status.map);
    certificates(&mut text, status);
    services(&mut text, &status.services);
    placements(&mut text, status);
    protocols(&mut text, &status.protocols);
    text.head("rumormill_gauge", "gauge", "The gauges of this node, by name.");
    for (name, value) in &status.gauges {
        text.sample("rumormill_gauge", &[("name", name)], value);
    }
    text.0
}

fn probes(text: &mut Text, status: &Status) {
    let indirect = status.members.iter().filter(|member| member.indirect).count();
    let help = "Live members that this node reaches only through other members.";
    text.gauge("rumormill_indirect_members", help, indirect as u64);
    let help = "Whether this node has lost many of its recent probes.";
    text.gauge("rumormill_loses_probes", help, status.loses_probes.into());
    text.counter("probes", "Probes of the failure detector.", status.totals.probes);
    let help = "Probes that their target did not answer directly.";
    text.counter("unanswered_probes", help, status.totals.unanswered_probes);
}

fn confirmations(text: &mut Text, counts: ConfirmationCounts) {
    let ConfirmationCounts { met, missed, open, refused, .. } = counts;
    let name = "rumormill_confirmations_total";
    text.head(name, "counter", "Confirmed broadcasts, writes and publications, by outcome.");
    for (outcome, count) in [("met", met), ("missed", missed), ("open", open), ("refused", refused)]
    {
        text.sample(name, &[("outcome", outcome)], count);
    }
}

fn delays(text: &mut Text, metrics: &Metrics) {
    text.histogram("probe_round_trip", "Round trips of direct probes.", &metrics.probe_round_trips);
    text.histogram(
        "confirmation",
        "Times until a successful confirmation.",
        &metrics.confirmation_times,
    );
    text.histogram(
        "map_write_age",
        "Ages of other nodes' writes when they arrive.",
        &metrics.write_ages,
    );
}

fn services(text: &mut Text, counts: &Services) {
    text.gauge("rumormill_subscriptions", "Subscriptions of this node.", counts.subscriptions);
    for (name, help, value) in [
        ("published_messages", "Messages that this node published.", counts.published),
        (
            "topic_messages",
            "Messages that the subscriptions of this node received.",
            counts.topic_messages,
        ),
        (
            "missed_topic_messages",
            "Messages that the subscriptions of this node missed.",
            counts.topic_messages_missed,
        ),
        ("sent_queries", "Queries that this node asked.", counts.queries_sent),
        (
            "received_queries",
            "Queries received for the handlers of this node.",
            counts.queries_received,
        ),
        (
            "handler_failures",
            "Failed runs of handlers, and times that a handler missed events.",
            counts.handler_failures,
        ),
    ] {
        text.counter(name, help, value);
    }
}

fn placements(text: &mut Text, status: &Status) {
    let me = status.members.iter().find(|it| it.peer == status.peer);
    let own = |it: &Placement| Some(it.shares.get(&me?.name)?.shards);
    let mut family = |what, help, value: &dyn Fn(&Placement) -> u64| {
        text.by_name("placement", what, help, &status.placements, |it| Some(value(it)));
    };
    family("shards", "Shards of a placement.", &|it| it.shards.into());
    family("members", "Members that take part in a placement.", &|it| it.shares.len() as u64);
    family("refused_members", "Members whose tags are refused.", &|it| it.refused.len() as u64);
    family("owned_shards", "Shards that this node owns.", &|it| own(it).map_or(0, u64::from));
    let mut family = |what, help, value: fn(&Serving) -> u64| {
        text.by_name("placement", what, help, &status.placements, |it| {
            it.serving.as_ref().map(value)
        });
    };
    family("held_shards", "Shards that this node serves.", |it| it.held.into());
    family("missing_shards", "Shards that this node awaits or starts.", |it| it.missing.into());
    family("misplaced_shards", "Shards that this node has to hand over.", |it| it.misplaced.into());
    family("sending_shards", "Shards that this node is sending.", |it| it.sending.into());
    family("oversized_shards", "Shards that are too large to move.", |it| {
        it.oversized.len() as u64
    });
    family("blocked", "Whether this node is barred from creating new or lost shards.", |it| {
        it.obstacle.is_some().into()
    });
    family("created_shards_total", "Shards started empty: new or lost.", |it| it.created);
    family(
        "merged_shards_total",
        "Shard states merged because two nodes held the same shard.",
        |it| it.merged,
    );
    family("sent_shards_total", "Shard states sent.", |it| it.sent);
    family("sent_bytes_total", "Bytes of shard state sent.", |it| it.sent_bytes);
    family("received_shards_total", "Shard states received.", |it| it.received);
    family("received_bytes_total", "Bytes of shard state received.", |it| it.received_bytes);
}

fn certificates(text: &mut Text, status: &Status) {
    let Certificates { cluster, http } = &status.certificates;
    let mut family = |what: &str, help, value: fn(&Certificate) -> u64| {
        let metric = format!("rumormill_certificate_{what}");
        text.head(&metric, "gauge", help);
        for (name, certificate) in [("cluster", cluster), ("http", http)] {
            if let Some(certificate) = certificate {
                text.sample(&metric, &[("use", name)], value(certificate));
            }
        }
    };
    family("expiry_time_seconds", "Unix time at which a certificate expires.", |it| {
        it.expires / 1000
    });
    family("reload_failed", "Whether the files of a certificate have become invalid.", |it| {
        it.reload_error.is_some().into()
    });
    let metric = "rumormill_certificate_crl_missing";
    text.head(metric, "gauge", "Whether the file of revocation lists lacks the list of a CA.");
    text.sample(metric, &[], u64::from(status.crl_warning.is_some()));
}

fn protocols(text: &mut Text, protocols: &BTreeMap<String, Protocol>) {
    let mut family = |what: &str, help, value: fn(&Protocol) -> u64| {
        text.by_name("protocol", what, help, protocols, |it| Some(value(it)));
    };
    family("running", "Whether a hosted protocol runs.", |it| it.running.into());
    family("neighbors", "Other live members that run a hosted protocol.", |it| {
        it.neighbors.len() as u64
    });
    family("stored_bytes", "Size of a protocol's stored state.", |it| it.stored_bytes.unwrap_or(0));
    family("max_stored_bytes", "Size limit of a protocol's stored state.", |it| {
        it.max_stored_bytes.unwrap_or(0)
    });
    family("store_failed", "Whether a protocol's state cannot be stored.", |it| {
        it.store_error.is_some().into()
    });
    family("sent_messages_total", "Messages that a protocol sent.", |it| it.traffic.sent);
    family("sent_bytes_total", "Bytes that a protocol sent.", |it| it.traffic.sent_bytes);
    family("received_messages_total", "Messages that a protocol handled.", |it| {
        it.traffic.received
    });
    family("received_bytes_total", "Bytes that a protocol received.", |it| {
        it.traffic.received_bytes
    });
    family("dropped_notices_total", "Notices dropped unread.", |it| it.traffic.dropped_notices);
    let dropped = "rumormill_protocol_dropped_messages_total";
    text.head(dropped, "counter", "Messages of a hosted protocol that were dropped.");
    for (name, protocol) in protocols {
        for (reason, count) in protocol.dropped() {
            text.sample(dropped, &[("protocol", name), ("reason", reason)], count);
        }
    }
}

fn connections(text: &mut Text, it: &Connections) {
    text.head("rumormill_connections", "gauge", "Open TCP connections with other nodes.");
    for (direction, open) in [("incoming", it.incoming), ("outgoing", it.outgoing)] {
        text.sample("rumormill_connections", &[("direction", direction)], open);
    }
    text.counter("failed_connections", "Connections and attempts that failed.", it.failed);
    text.counter("rejected_connections", "Connections closed at a limit.", it.rejected);
    text.counter(
        "connection_dropped_datagrams",
        "Datagrams that waited for a connection in vain.",
        it.dropped_datagrams,
    );
}

fn map(text: &mut Text, map: &MapStatus) {
    for (name, help, value) in [
        ("keys", "Visible keys of the map.", map.keys),
        ("hidden_keys", "Ephemeral entries whose owners are not live.", map.hidden),
        ("tombstones", "Deleted keys that are still marked as such.", map.tombstones),
        ("bytes", "Size of the map.", map.bytes),
        ("capacity_bytes", "Size limit of the map.", map.capacity),
        ("synchronized", "Whether the first copy of the map is made.", map.synchronized.into()),
        ("lagging", "Whether the replica is known to lack writes.", map.lagging.into()),
        ("full", "Whether the replica lacks keys for want of capacity.", map.full.into()),
        ("durable", "Whether the node has a data directory.", map.durable.into()),
        ("unstored_keys", "Changed keys that are not stored yet.", map.unstored),
        ("store_failed", "Whether the latest commit has failed.", map.store_error.is_some().into()),
        ("commit_overdue", "Whether a commit has taken over 10 s.", map.commit_overdue.into()),
    ] {
        text.gauge(&format!("rumormill_map_{name}"), help, value);
    }
    let age = "rumormill_map_comparison_age_seconds";
    text.head(
        age,
        "gauge",
        "Time since a comparison last showed that this replica has all writes of another.",
    );
    if let Some(time) = map.since_comparison {
        text.sample(age, &[], time.as_secs_f64());
    }
    for (name, help, value) in [
        ("map_writes", "Writes of this node.", map.writes),
        ("map_changes", "Changes of visible keys, by any node.", map.changes),
        ("map_repairs", "Completed passes of anti-entropy.", map.repairs),
        (
            "map_incomplete_repairs",
            "Passes of anti-entropy that timed out or exceeded the capacity.",
            map.incomplete_repairs,
        ),
        ("map_repair_bytes", "Bytes sent for passes of anti-entropy.", map.repair_bytes),
        ("map_future_writes", "Writes that were ahead of this node's clock.", map.future_writes),
    ] {
        text.counter(name, help, value);
    }
}

/// The counts in a JSON object, by key.
fn by_reason(counts: Value) -> Vec<(String, u64)> {
    let Value::Object(counts) = counts else { return Vec::new() };
    counts.into_iter().map(|(reason, count)| (reason, count.as_u64().unwrap_or_default())).collect()
}

impl Text {
    fn head(&mut self, name: &str, kind: &str, help: &str) {
        self.0 += &format!("# HELP {name} {help}\n# TYPE {name} {kind}\n");
    }

    fn sample(&mut self, name: &str, labels: &[(&str, &str)], value: impl ToString) {
        let labels: Vec<_> =
            labels.iter().map(|(label, value)| format!("{label}=\"{}\"", escaped(value))).collect();
        let labels =
            if labels.is_empty() { String::new() } else { format!("{{{}}}", labels.join(",")) };
        // Writing into memory cannot fail.
        let _always = writeln!(self.0, "{name}{labels} {}", value.to_string());
    }

    fn gauge(&mut self, name: &str, help: &str, value: u64) {
        self.head(name, "gauge", help);
        self.sample(name, &[], value);
    }

    fn counter(&mut self, what: &str, help: &str, value: u64) {
        let name = format!("rumormill_{what}_total");
        self.head(&name, "counter", help);
        self.sample(&name, &[], value);
    }

    fn histogram(&mut self, what: &str, help: &str, histogram: &Histogram) {
        let name = format!("rumormill_{what}_seconds");
        self.head(&name, "histogram", help);
        let buckets =
            histogram.buckets().map(|(bound, count)| (bound.as_secs_f64().to_string(), count));
        for (bound, count) in buckets.chain([("+Inf".into(), histogram.count())]) {
            self.sample(&format!("{name}_bucket"), &[("le", &bound)], count);
        }
        self.sample(&format!("{name}_sum"), &[], histogram.sum().as_secs_f64());
        self.sample(&format!("{name}_count"), &[], histogram.count());
    }

    /// Writes a metric family with one sample for each entry of `all`. The label is called `kind`,
    /// and holds the entry's name.
    fn by_name<T>(
        &mut self,
        kind: &str,
        what: &str,
        help: &str,
        all: &BTreeMap<String, T>,
        value: impl Fn(&T) -> Option<u64>,
    ) {
        let metric = format!("rumormill_{kind}_{what}");
        self.head(&metric, if what.ends_with("_total") { "counter" } else { "gauge" }, help);
        for (name, value) in all.iter().filter_map(|(name, it)| Some((name, value(it)?))) {
            self.sample(&metric, &[(kind, name)], value);
        }
    }

    fn by_reason(&mut self, what: &str, help: &str, counts: Vec<(String, u64)>) {
        let name = format!("rumormill_{what}_total");
        self.head(&name, "counter", help);
        for (reason, count) in counts {
            self.sample(&name, &[("reason", &reason)], count);
        }
    }
}

/// Escapes a label value. Prometheus has no escapes for control characters other than a newline, so
/// those appear as literal escape sequences in the value.
fn escaped(value: &str) -> String {
    escape(value.into()).replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}
