//! `rumormill status`: the health of a running node.

mod paths;
mod placement;

use std::collections::BTreeMap;

use anyhow::Result;
use clap::Args;
use rumormill_agent::protocol::Answer;
use rumormill_agent::protocol::freshness::Staleness;
use rumormill_agent::protocol::placement::Placement;
use rumormill_agent::protocol::request::{Nothing, Request};
use rumormill_agent::protocol::seeds::SeedProblem;
use rumormill_agent::protocol::status::{
    Certificate, Certificates, Member, Obstacle, Protocol, Services, State, Totals, now,
};
use rumormill_tokio::cluster::{ConfirmationCounts, Connections};
use serde::Deserialize;
use serde_json::Value;

use super::common::local::{Target, unexpected};
use super::members::{address, duration};
use crate::command::Outcome;
use crate::command::support::confirmation::some_of;
use crate::command::support::numbers::{bytes, count, counted};
use crate::command::support::output::{Output, printable};
use crate::command::support::signals::exit_on_signal;

/// Print the status of a local node; exits with 1 if it does not reach its cluster, or a hosted protocol has failed
#[derive(Args)]
pub(crate) struct Arguments {
    #[command(flatten)]
    target: Target,
    /// Print one JSON document to standard output
    #[arg(long)]
    json: bool,
    /// Also print the round trip, congestion window and retransmissions of the path to each member
    #[arg(long)]
    paths: bool,
}

/// The fields of the node's status that the text output shows.
#[derive(Deserialize)]
struct Shown {
    cluster: String,
    peer: String,
    started: u64,
    encrypted: bool,
    accepts_plaintext: bool,
    without_forward_secrecy: Vec<Member>,
    certificates: Certificates,
    crl_warning: Option<String>,
    ready: bool,
    obstacle: Option<Obstacle>,
    reason: Option<String>,
    incomplete: Option<String>,
    cut_off: Option<String>,
    stale: Option<Staleness>,
    loses_probes: bool,
    members: Vec<Member>,
    absent: Vec<Member>,
    #[serde(default)]
    silent_seeds: Vec<String>,
    #[serde(default)]
    seed_problems: Vec<SeedProblem>,
    totals: Totals,
    confirmations: ConfirmationCounts,
    connections: Option<Connections>,
    map: Map,
    gauges: BTreeMap<String, f64>,
    services: Services,
    placements: BTreeMap<String, Placement>,
    protocols: BTreeMap<String, Protocol>,
}

#[derive(Deserialize)]
struct Map {
    keys: usize,
    hidden: usize,
    bytes: u64,
    capacity: u64,
    synchronized: bool,
    lagging: bool,
    full: bool,
    durable: bool,
    store_error: Option<String>,
    commit_overdue: bool,
}

#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(arguments: &Arguments) -> Result<Outcome> {
    let output = Output { json: arguments.json };
    exit_on_signal(output)?;
    let mut node = arguments.target.connect().await?;
    let Answer::Status(status) = node.ask::<Value>(&Request::Status(Nothing {})).await? else {
        return Err(unexpected());
    };
    let shown = Shown::deserialize(&status)?;
    if !arguments.json {
        let state = match shown.ready {
            true => "ready",
            false if shown.protocols.values().any(|it| it.store_error.is_some()) => "not ready",
            false
                if shown.obstacle.is_none()
                    && shown.protocols.values().any(|it| it.panic.is_some()) =>
            {
                "not ready"
            }
            false => "not connected",
        };
        let since = duration(now().saturating_sub(shown.started));
        let address = node.node;
        let cluster = printable(&shown.cluster);
        let secrecy = if shown.encrypted { "encrypted" } else { "not encrypted" };
        output
            .say(format_args!("{address} in `{cluster}`: {state}; started {since} ago; {secrecy}"));
        if let Some(reason) = &shown.reason {
            output.say(format_args!("reason: {reason}"));
        } else if let Some(obstacle) = shown.obstacle {
            let reason = obstacle.explain(shown.connections, !shown.absent.is_empty());
            output.say(format_args!("reason: {reason}"));
        } else if let Some(cause) = &shown.cut_off {
            output.say(format_args!("warning: the node may be cut off: {cause}"));
        } else if let Some(stale) = &shown.stale {
            output.say(format_args!("warning: answers may be stale: {}", stale.reason));
        }
        if let Some(reason) = &shown.incomplete
            && shown.obstacle.is_none()
            && shown.incomplete != shown.reason
        {
            output.say(format_args!("warning: {reason}"));
        }
        shown
            .seed_problems
            .iter()
            .for_each(|it| output.say(format_args!("warning: {}", it.reason)));
        if shown.loses_probes {
            output.say("warning: this node loses many of its probes; check its host and network, or run `rumormill reachability`");
        }
        if shown.accepts_plaintext {
            let next = if shown.encrypted { "require" } else { "prefer" };
            output.say(format_args!(
                "warning: the node still accepts plain datagrams ({} so far); when all nodes are at this stage, set \
                 --encryption {next}",
                count(shown.totals.plaintext)
            ));
        }
        shown.certificates.cluster.iter().flat_map(certificate).for_each(|line| output.say(line));
        shown.crl_warning.iter().for_each(|it| output.say(format_args!("warning: {it}")));
        shown.certificates.http.iter().flat_map(https).for_each(|line| output.say(line));
        output.say(format_args!("members: {}", members(&shown.members)));
        // An overlay has no incarnation numbers, and no test of reachability.
        let is_testable = |it: &Member| it.state == State::Failed && it.incarnation.is_some();
        if shown.ready && shown.members.iter().any(is_testable) {
            output.say("a failed member may be behind a firewall; `rumormill reachability` tests the links");
        }
        zones(&shown).into_iter().for_each(|line| output.say(line));
        absent(&shown).for_each(|line| output.say(line));
        if !shown.silent_seeds.is_empty() {
            let advice = "no member is forgotten until they answer, or the scheduler drops them";
            output.say(format_args!("silent seeds: {}; {advice}", shown.silent_seeds.join(", ")));
        }
        if !shown.without_forward_secrecy.is_empty() {
            let advice = "restart them with --forward-secrecy prefer";
            output.say(format_args!(
                "without forward secrecy: {}; {advice}",
                named(&shown.without_forward_secrecy)
            ));
        }
        troubles(&shown.members).for_each(|line| output.say(line));
        if arguments.paths {
            paths::lines(&shown.members).into_iter().for_each(|line| output.say(line));
        }
        if let Some(Connections { incoming, outgoing, failed, rejected, .. }) = shown.connections {
            let failed = count(failed);
            let rejected = count(rejected);
            output.say(format_args!("TCP connections: {incoming} incoming, {outgoing} outgoing; {failed} failed, {rejected} rejected"));
        }
        output.say(format_args!("messages: {}", messages(&shown.totals)));
        confirmations(shown.confirmations).into_iter().for_each(|line| output.say(line));
        output.say(format_args!("map: {}", map(&shown.map)));
        services(&shown.services, &shown.gauges).into_iter().for_each(|line| output.say(line));
        for (name, it) in &shown.placements {
            placement::lines(name, it).iter().for_each(|line| output.say(printable(line)));
        }
        for (name, it) in &shown.protocols {
            let name = printable(name);
            output.say(format_args!("protocol {name}, version {}: {}", it.version, protocol(it)));
            participants(it, &shown.members).for_each(|line| output.say(line));
        }
    }
    output.document(&status)?;
    let works = |it: &Protocol| it.panic.is_none() && it.store_error.is_none();
    Ok(Outcome::of(shown.ready && shown.protocols.values().all(works)))
}

fn certificate(it: &Certificate) -> impl Iterator<Item = String> {
    let expiry = match it.expires.checked_sub(now()) {
        _ if it.revoked => {
            "warning: the certificate is revoked, so the others refuse this node".into()
        }
        Some(left) => format!("mutual TLS: the certificate expires in {}", duration(left)),
        None => "warning: the certificate has expired, so the others refuse this node".into(),
    };
    let warn = |error| format!("warning: the earlier certificates stay in use: {error}");
    [expiry].into_iter().chain(it.reload_error.iter().map(warn))
}

fn https(it: &Certificate) -> impl Iterator<Item = String> {
    let expiry = match it.expires.checked_sub(now()) {
        Some(left) => format!("HTTPS: the certificate expires in {}", duration(left)),
        None => "warning: the HTTPS certificate has expired; renew --http-tls-cert".into(),
    };
    let warn = |error| format!("warning: the earlier HTTPS certificate stays in use: {error}");
    [expiry].into_iter().chain(it.reload_error.iter().map(warn))
}

fn members(members: &[Member]) -> String {
    let states = State::ALL.map(|state| (state.count(members), state.name()));
    let states = states.iter().filter(|(count, _)| *count > 0);
    let states = states.map(|(number, name)| format!("{} {name}", count(*number as u64)));
    states.collect::<Vec<_>>().join(", ")
}

/// A line with the number of live members in each zone, and this node's zone. `None` if no live
/// member has a zone.
fn zones(shown: &Shown) -> Option<String> {
    let live = || shown.members.iter().filter(|it| it.state.is_live());
    live().find(|it| it.zone.is_some())?;
    let mut sizes = BTreeMap::<_, u64>::new();
    live().for_each(|it| *sizes.entry(it.zone.as_deref().unwrap_or("no zone")).or_default() += 1);
    let sizes = sizes.iter().map(|(zone, size)| format!("{} in {}", count(*size), printable(zone)));
    let own = match live().find(|it| it.peer == shown.peer).and_then(|it| it.zone.as_deref()) {
        Some(zone) => format!(
            "is in {zone}, and has sent {} to the others",
            bytes(shown.totals.cross_zone_bytes)
        ),
        None => "has none; set --zone".into(),
    };
    Some(format!("zones: {}; this node {own}", Vec::from_iter(sizes).join(", ")))
}

/// Formats the absent members, which count towards the cluster's size but are not on the member
/// list. Members whose address is now used by a listed member get a separate line.
fn absent(shown: &Shown) -> impl Iterator<Item = String> {
    let is_taken = |it: &Member| shown.members.iter().any(|other| address(other) == address(it));
    let (displaced, others): (Vec<_>, _) = shown.absent.iter().cloned().partition(is_taken);
    let advice = match (shown.obstacle, &shown.reason) {
        (Some(_), Some(_)) => "they may be running",
        (Some(_), None) => {
            "check firewalls, start them with this node's key, --transport and TLS settings, or remove them with `rumormill members forget`"
        }
        _ => "check firewalls, start them, or remove them with `rumormill members forget`",
    };
    [("absent since the restart", others), ("absent, with their addresses in use", displaced)]
        .into_iter()
        .filter(|(_, members)| !members.is_empty())
        .map(move |(title, members)| format!("{title}: {}; {advice}", named(&members)))
}

fn named(members: &[Member]) -> String {
    members.iter().map(name).collect::<Vec<_>>().join(", ")
}

fn name(member: &Member) -> String {
    match &member.name[..] {
        "" => address(member).into(),
        name => format!("{} ({})", address(member), printable(name)),
    }
}

/// A line for each kind of trouble that some members have.
fn troubles(members: &[Member]) -> impl Iterator<Item = String> {
    let clock = |member: &Member| {
        let offset = member.clock_offset_ms?;
        let side = if offset > 0 { "ahead" } else { "behind" };
        // Add 500 ms to round to the nearest second. The offset is already a lower bound, and
        // `duration` rounds down.
        Some(format!("{} is {} {side}", name(member), duration(offset.unsigned_abs() + 500)))
    };
    let indirect = Vec::from_iter(members.iter().filter(|it| it.indirect).map(name));
    let slow = Vec::from_iter(members.iter().filter(|it| it.holds_back).map(name));
    let lagging = Vec::from_iter(members.iter().filter(|it| it.lagging).map(name));
    let skipped = Vec::from_iter(members.iter().filter(|it| it.skipped).map(name));
    let clocks = Vec::from_iter(members.iter().filter_map(clock));
    let lines = [
        (
            "reachable only through other members",
            indirect,
            "check firewalls and routes, or run `rumormill reachability`",
        ),
        ("held back by", slow, "messages of this node wait for a slow reader or link"),
        ("lagging subscribers", lagging, "publications of this node reach them late"),
        (
            "skipped subscribers",
            skipped,
            "they miss publications, so check their links and readers",
        ),
        ("clocks", clocks, "older writes can override newer ones, so synchronize the clocks"),
    ];
    let lines = lines.into_iter().filter(|(_, members, _)| !members.is_empty());
    lines.map(|(title, members, advice)| format!("{title}: {}; {advice}", some_of(&members)))
}

fn map(map: &Map) -> String {
    let keys = counted(map.keys, "key", "keys");
    let mut parts = vec![
        format!("{keys}, {} of {}", bytes(map.bytes), bytes(map.capacity)),
        if map.synchronized { "synchronized" } else { "not synchronized yet" }.into(),
        if map.durable { "durable" } else { "in memory only" }.into(),
    ];
    if map.hidden > 0 {
        let entries = counted(map.hidden, "ephemeral entry", "ephemeral entries");
        parts.push(format!("{entries} of absent members, for up to an hour"));
    }
    parts.extend(map.lagging.then(|| "lagging: check this node's network".into()));
    parts.extend(map.full.then(|| "full, so keys are missing: raise --map-capacity".into()));
    if map.commit_overdue {
        parts.push("a commit is overdue, so recent writes are not stored: check the disk".into());
    }
    parts.extend(map.store_error.as_ref().map(|it| format!("cannot be stored: {}", printable(it))));
    parts.join("; ")
}

/// A line for each service that is in use.
fn services(counts: &Services, gauges: &BTreeMap<String, f64>) -> Vec<String> {
    let nonzero = |counts: &[(u64, &str)]| {
        let counts = counts.iter().filter(|(number, _)| *number > 0);
        counts.map(|(number, what)| format!("{} {what}", count(*number))).collect()
    };
    let subscriptions = if counts.subscriptions == 1 { "subscription" } else { "subscriptions" };
    let topics = [
        (counts.subscriptions, subscriptions),
        (counts.published, "published"),
        (counts.topic_messages, "received"),
        (counts.topic_messages_missed, "missed"),
    ];
    let lines: [(_, Vec<_>); _] = [
        ("topics", nonzero(&topics)),
        (
            "queries",
            nonzero(&[(counts.queries_sent, "sent"), (counts.queries_received, "received")]),
        ),
        ("handlers", nonzero(&[(counts.handler_failures, "failed; see the log of the node")])),
        (
            "gauges",
            gauges.iter().map(|(name, value)| format!("{}={value}", printable(name))).collect(),
        ),
    ];
    let lines = lines.iter().filter(|(_, parts)| !parts.is_empty());
    lines.map(|(service, parts)| format!("{service}: {}", some_of(parts))).collect()
}

fn protocol(protocol: &Protocol) -> String {
    let traffic = protocol.traffic;
    let state = match (&protocol.panic, &protocol.store_error) {
        (Some(message), _) => format!("stopped by a panic: {}", printable(message)),
        (None, Some(why)) => {
            let state = if protocol.running { "paused" } else { "stopped" };
            format!("{state}, since its state cannot be stored: {}", printable(why))
        }
        (None, None) => if protocol.running { "running" } else { "not running" }.into(),
    };
    let [sent, received] = [traffic.sent, traffic.received].map(count);
    let [out, in_] = [traffic.sent_bytes, traffic.received_bytes].map(bytes);
    let mut text = format!("{state}; {sent} sent ({out}), {received} received ({in_})");
    text.extend(protocol.stored_bytes.map(|it| format!(", {} stored", bytes(it))));
    if let Some((stored, limit)) = protocol.stored_bytes.zip(protocol.max_stored_bytes)
        && 4 * stored >= 3 * limit
    {
        text += &format!(" (near the limit of {})", bytes(limit));
    }
    let dropped =
        protocol.dropped().into_iter().chain([("unread notices", traffic.dropped_notices)]);
    for (reason, number) in dropped.filter(|(_, number)| *number > 0) {
        text += &format!(", {} dropped ({})", count(number), reason.replace('_', " "));
    }
    text
}

/// A line that lists the neighbours of a protocol, and one line for each reason why other members
/// are excluded.
fn participants(protocol: &Protocol, members: &[Member]) -> impl Iterator<Item = String> {
    let mut groups = BTreeMap::from([(None, Vec::new())]);
    for member in members {
        let reason = protocol.others.get(&member.peer).copied();
        if reason.is_some() || protocol.neighbors.contains(&member.peer) {
            groups.entry(reason).or_default().push(name(member));
        }
    }
    groups.into_iter().map(|(reason, names)| {
        let title = reason.map_or("neighbours".into(), |it| it.to_string());
        format!("  {title}: {}", if names.is_empty() { "none".into() } else { some_of(&names) })
    })
}

/// A line with the outcomes of the confirmations, if any has not been met.
fn confirmations(counts: ConfirmationCounts) -> Option<String> {
    let ConfirmationCounts { met, missed, open, refused, .. } = counts;
    let has_failures = missed + open + refused > 0;
    let [met, missed, open, refused] = [met, missed, open, refused].map(count);
    has_failures.then(|| {
        format!("confirmations: {met} met, {missed} missed, {open} open, {refused} refused")
    })
}

/// Summarises the message counters. Losses are named only if there are any.
fn messages(totals: &Totals) -> String {
    let mut text = format!("{} sent, {} received", count(totals.sent), count(totals.delivered));
    for (number, what) in [
        (totals.unconfirmed, "not confirmed yet"),
        (totals.missed, "missed"),
        (totals.skipped, "skipped as history"),
    ] {
        if number > 0 {
            text += &format!(", {} {what}", count(number));
        }
    }
    if totals.turned_away > 0 {
        let parts = counted(totals.turned_away as usize, "segment", "segments");
        text += &format!(", {parts} rejected");
    }
    if totals.separations > 0 {
        text += "; some may be missing after a long separation";
    }
    text
}
