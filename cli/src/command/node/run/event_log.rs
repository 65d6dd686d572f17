//! Logs membership changes and warnings.

use std::collections::BTreeSet;
use std::time::Duration;
use std::{iter, mem};

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::membership::Cause;
use rumormill_tokio::cluster::{
    Cluster, Config, Event, Events, Member, MemberState, NotReady, Recipients, Requirement, Seed,
    SendError, Uncertainty, Warning,
};
use tokio::time::{sleep, timeout};

use super::settings::Settings;
use super::sizes::{Interval, Sizes};
use super::values::Values;
use super::warnings;
use crate::command::support::numbers::counted;
use crate::command::support::output::{log_info, log_warn, printable};

/// How long events are collected before they are logged, so that members that join at the same time
/// share one log line.
const PAUSE: Duration = Duration::from_millis(100);
/// How many members are named in a line.
const NAMED: usize = 4;

const ALL_LOST: &str = "all neighbours are lost; the node keeps trying to reach them; if they run, check firewalls and \
                        routes";

/// Turns the events of a node into log lines.
pub(super) struct EventLog {
    cluster: Cluster,
    config: Config,
    events: Events,
    pending: Vec<Event>,
    /// The live members as of the last logged event. The node's own member list may be newer.
    live: BTreeSet<SocketPeer>,
    logged: Logged,
    pub(super) sizes: Sizes,
    pub(super) values: Values,
}

/// What has already been logged.
#[derive(Default)]
struct Logged {
    /// Whether the hint about the default cluster name was logged, or is unnecessary.
    label: bool,
    /// Whether the log last said that the node has neighbours in its overlay.
    joined: bool,
    /// Whether the log has said that input lines are waiting for a peer.
    kept: bool,
    /// Whether the node has a majority. `None` until it has had one.
    majority: Option<bool>,
    /// The seed host names that resolve to this node.
    own_seeds: Vec<String>,
}

impl EventLog {
    /// Logs where the node listens.
    pub(super) fn start(cluster: &Cluster, settings: &Settings) -> Self {
        say_loaded(cluster, settings);
        say_listening(cluster, &settings.join);
        Self {
            cluster: cluster.clone(),
            config: cluster.config(),
            events: cluster.observe_members(),
            pending: Vec::new(),
            live: BTreeSet::from([cluster.id()]),
            logged: Logged { label: settings.node.label.is_some(), ..Logged::default() },
            sizes: Sizes::default(),
            values: Values::default(),
        }
    }

    /// Reports until the node stops. Cancel safe.
    pub(super) async fn run(&mut self) {
        loop {
            match timeout(self.config.probe_interval(), self.events.next()).await {
                Ok(Some(event)) => {
                    self.pending.push(event);
                    sleep(PAUSE).await;
                }
                Ok(None) => return,
                Err(_idle) => {}
            }
            self.flush();
            self.report_conditions();
            self.report_majority();
        }
    }

    /// Logs the pending events, and updates the cluster size and the aggregated values.
    pub(super) fn flush(&mut self) {
        let mut events = mem::take(&mut self.pending);
        events.extend(iter::from_fn(|| self.events.try_next()));
        events.chunk_by(share_a_line).for_each(|events| self.report(events));
        if let (Some(size), Some(aggregate)) = (self.cluster.size(), self.cluster.aggregate()) {
            self.values.update(aggregate, size);
            match self.config.overlay {
                Some(_) => self.sizes.estimate(size),
                None => self.sizes.counted = Interval::of(size),
            }
        }
    }

    /// Reports an event, or several that share a line.
    fn report(&mut self, events: &[Event]) {
        match &events[0] {
            Event::Warning(Warning::Separation(_)) => log_warn(format_args!(
                "long separation: this node had no contact with {}; both sides may lack messages of that time that are \
                 no longer offered; send again what they must have",
                listed(events)
            )),
            Event::Warning(warning) => warnings::print(&self.cluster, warning),
            Event::SizeSampled(Ok(size)) => self.sizes.sample(*size),
            Event::SizeSampled(Err(why)) => {
                log_info(format_args!("no estimate of the cluster size: {why}"))
            }
            Event::Forgot { member, rule, .. } => log_info(format_args!("forgot {member}: {rule}")),
            Event::Lagged(count) => {
                log_warn(format_args!("not logged: {count} events; too many came at once"));
                let members = self.cluster.members();
                self.live = members.iter().filter(|it| it.is_live()).map(Member::id).collect();
            }
            _ if self.config.overlay.is_none() => self.report_members(events),
            _ => {}
        }
    }

    fn report_members(&mut self, events: &[Event]) {
        for member in events.iter().filter_map(member) {
            match member.is_live() {
                true => self.live.insert(member.id()),
                false => self.live.remove(&member.id()),
            };
        }
        let remaining = counted(self.live.len(), "node remains", "nodes remain");
        let is_alone = |why| self.live.len() == 1 && self.cluster.readiness() == Err(why);
        match &events[0] {
            Event::Joined(_) => self.say_joined(&listed(events)),
            Event::Suspected(member) => {
                let whom =
                    if member.cause() == Some(Cause::Silence) { "" } else { " another node" };
                log_info(format_args!("suspected: {member} does not answer{whom}"));
            }
            Event::Recovered(member) => log_info(format_args!("recovered: {member} answers again")),
            Event::Failed(member) if member.cause() == Some(Cause::Restart) => {
                log_info(format_args!("restarted: {member} is another process now"));
            }
            Event::Failed(member) => {
                let whom = if member.cause() == Some(Cause::Report) { " other nodes" } else { "" };
                log_warn(format_args!(
                    "failed: {member} has not answered{whom} in time; {remaining}"
                ));
                if is_alone(NotReady::Isolated) {
                    log_warn(ALL_LOST);
                }
            }
            Event::Left(_) => {
                log_info(format_args!("left: {}; {remaining}", listed(events)));
                // Warn only if being alone makes the node unready. A node without seeds is a valid
                // cluster of one.
                if [NotReady::Joining, NotReady::NoSeedAddress, NotReady::Isolated]
                    .into_iter()
                    .any(is_alone)
                {
                    log_warn("all neighbours have left; the node keeps trying to join again");
                }
            }
            _ => {}
        }
    }

    fn say_joined(&mut self, members: &str) {
        let label = printable(&self.config.label);
        let size = counted(self.live.len(), "node", "nodes");
        log_info(format_args!("joined: {members}; the cluster `{label}` has {size}"));
        if !self.logged.label && self.live.iter().any(|id| !id.address().ip().is_loopback()) {
            self.logged.label = true;
            log_info(format_args!(
                "`{label}` is the default name of a cluster; other clusters stay apart if each has a --label of its own"
            ));
        }
    }

    /// Logs when the node loses its majority, and when it has one again.
    fn report_majority(&mut self) {
        let checked = self.cluster.check_members(&Requirement::from(Recipients::live()));
        match (checked, self.logged.majority) {
            (Ok(()), before) => {
                self.logged.majority = Some(true);
                if before == Some(false) {
                    log_info("the majority is back; the node confirms messages and writes again");
                }
            }
            (Err(SendError::Uncertain(why @ Uncertainty::NoMajority { .. })), Some(true)) => {
                self.logged.majority = Some(false);
                log_warn(format_args!("the majority is lost: {why}"));
            }
            (Err(_), Some(true)) if self.is_sole_survivor() => {
                self.logged.majority = Some(false);
                log_warn("the majority is lost: no other member is live");
            }
            _ => {}
        }
    }

    /// Whether some members have failed, and no other is live.
    fn is_sole_survivor(&self) -> bool {
        let has_failed = |member: &Member| member.state() == MemberState::Failed;
        self.cluster.diagnostics().links().is_empty()
            && self.cluster.members().iter().any(has_failed)
    }

    /// Polls and logs the conditions for which the node emits no event.
    fn report_conditions(&mut self) {
        let Self { cluster, logged, .. } = self;
        let neighbors = cluster.diagnostics().links().len();
        if self.config.overlay.is_some() && logged.joined != (neighbors > 0) {
            logged.joined = neighbors > 0;
            let neighbors = counted(neighbors, "neighbour", "neighbours");
            match logged.joined {
                true => log_info(format_args!("joined: {neighbors} so far")),
                false => log_warn(ALL_LOST),
            }
        }

        let kept = cluster.metrics().unconfirmed;
        if kept == 0 {
            logged.kept = false;
        } else if neighbors == 0 && !mem::replace(&mut logged.kept, true) {
            let lines = counted(kept as usize, "line is kept", "lines are kept");
            log_info(format_args!("waiting for a peer; {lines}"));
        }

        let mut own = cluster.diagnostics().resolved_seeds();
        own.retain(|_, addresses| *addresses == [cluster.address()]);
        for name in own.keys().filter(|name| !logged.own_seeds.contains(name)) {
            log_info(format_args!("{name} in --join is this node itself, and is ignored"));
        }
        logged.own_seeds = own.into_keys().collect();
    }
}

fn say_loaded(cluster: &Cluster, settings: &Settings) {
    let Some(directory) = &settings.node.data_dir else { return };
    let keys = counted(cluster.map().status().keys as usize, "key", "keys");
    log_info(format_args!("the map is stored in {}, and has {keys}", directory.display()));
    if settings.bind.port() == 0 {
        log_warn(
            "--bind has no fixed port, so the other members will not find this node after a restart",
        );
    }
}

fn say_listening(cluster: &Cluster, seeds: &[Seed]) {
    let local = cluster.local_address();
    let advertised = cluster.address();
    // Peer addresses have no IPv6 scope id.
    let is_own = |address| SocketPeer::contact(address).address() == advertised;
    let own = seeds.iter().filter(|seed| matches!(seed, Seed::Address(it) if is_own(*it))).count();
    let joining = match (seeds.len() - own, cluster.diagnostics().absent_members().len()) {
        (0, 0) => "waiting for another node to --join this address".into(),
        (0, known) => {
            format!("rejoining {}", counted(known, "remembered member", "remembered members"))
        }
        (others, _) => format!("joining through {}", counted(others, "address", "addresses")),
    };
    let ignored = if own > 0 { " (its own address in --join is ignored)" } else { "" };
    let alias = if is_own(local) { String::new() } else { format!(", advertised as {advertised}") };
    log_info(format_args!("listening on {local}{alias}; {joining}{ignored}; press Ctrl-C to stop"));
}

fn share_a_line(first: &Event, second: &Event) -> bool {
    matches!(
        (first, second),
        (Event::Joined(_), Event::Joined(_))
            | (Event::Left(_), Event::Left(_))
            | (Event::Warning(Warning::Separation(_)), Event::Warning(Warning::Separation(_)))
    )
}

/// The member that an event is about.
fn member(event: &Event) -> Option<&Member> {
    match event {
        Event::Joined(it)
        | Event::Recovered(it)
        | Event::Failed(it)
        | Event::Left(it)
        | Event::Warning(Warning::Separation(it)) => Some(it),
        _ => None,
    }
}

/// Formats the members that these events concern. Names the first `NAMED`, and counts the rest.
fn listed(events: &[Event]) -> String {
    let mut names: Vec<_> =
        events.iter().filter_map(member).take(NAMED).map(Member::to_string).collect();
    if events.len() > NAMED {
        names.push(format!("and {}", counted(events.len() - NAMED, "other", "others")));
    }
    names.join(", ")
}
