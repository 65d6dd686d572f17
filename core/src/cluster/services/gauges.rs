//! The gauges of an [`Endpoint`](crate::cluster::Endpoint), and their statistics over the cluster.
//!
//! A *gauge* is a named number that each member sets locally. A *collection* aggregates one gauge
//! over the members, using [`protocols::gauges`](rumormill_protocols::protocols::gauges). Members are selected
//! and grouped by their tags as recorded in the requesting node's member list.
//!
//! ```
//! # mod rumormill { pub use {rumormill_contract::*, rumormill_core::cluster}; }
//! use std::time::Duration;
//! use rumormill::cluster::{Config, Endpoint, Event, Output, Recipients};
//! use rumormill::{Epoch, SocketPeer};
//!
//! let id = SocketPeer::new("192.0.2.1:7101".parse()?, Epoch(1));
//! let now = Duration::ZERO;
//! let mut config = Config::default();
//! config.expected_size = Some(1);
//! let mut node = Endpoint::builder().config(config).start(id, &[1; 32], now)?;
//! node.set_gauge("queue_depth", 17.0)?;
//! node.collect_stats(now, "queue_depth", &Recipients::all(), None, Duration::from_secs(5))?;
//! let Some(Output::Event(Event::Stats { stats, .. })) = node.poll(now) else { panic!("it is the only member") };
//! assert_eq!((stats.total.count, stats.total.sum), (1, 17.0));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::gauges::{
    self, Gauges, Group, Message, Notice, Report, Request, Value,
};

use super::Service;
use super::error::{ServiceError, addressees};
use super::machine::ServiceMachine;
use crate::cluster::config::layers::MachineSettings;
use crate::cluster::config::ticks;
use crate::cluster::context::Cx;
use crate::cluster::view::NodeView;
use crate::cluster::{Config, Event, Member, Recipients, Stale};
use rumormill_contract::subject::Subject;
pub use rumormill_protocols::protocols::gauges::{CollectionId, MAX_GAUGES};

use crate::transport::frame::Frame;
use crate::transport::path::Class;

/// The statistics of a gauge. They are exact for the members that they cover.
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub struct Stats {
    /// The statistics over all members that were asked.
    pub total: Summary,
    /// The statistics for each value of the grouping tag. The key `None` stands for the members
    /// without that tag. Empty if no grouping was requested.
    pub groups: BTreeMap<Option<String>, Summary>,
    /// The members that have not answered.
    pub silent: Vec<Member>,
    /// When the members were asked, as the time since 1970. Each value was read after that.
    pub started: Duration,
    /// The time from `started` until the result, which bounds the age of each value.
    pub age: Duration,
    /// The reason why this node's member list may have been stale when the collection began. If
    /// this is set, some members may not have been asked.
    pub stale: Option<Stale>,
}

/// The statistics of a gauge over a group of members.
#[derive(Clone, PartialEq, Debug, Default)]
#[non_exhaustive]
pub struct Summary {
    /// The number of members in the group.
    pub members: u32,
    /// The number of members that have answered.
    pub covered: u32,
    /// The number of answering members that have the gauge.
    pub count: u32,
    /// The sum of the values.
    pub sum: f64,
    /// The least value, and a member that has it.
    pub min: Option<(f64, Member)>,
    /// The greatest value, and a member that has it.
    pub max: Option<(f64, Member)>,
}

impl Summary {
    /// The mean of the values, if there is one.
    #[must_use]
    pub fn mean(&self) -> Option<f64> {
        (self.count > 0).then(|| self.sum / f64::from(self.count))
    }
}

pub(crate) struct GaugesService {
    pub(super) protocol: ServiceMachine<Gauges<SocketPeer>>,
    collecting: BTreeMap<CollectionId, Collecting>,
}

/// A collection in progress, with the data needed to turn its report into `Stats`.
struct Collecting {
    members: BTreeMap<SocketPeer, (Member, Group)>,
    /// The value of the tag for each group. Empty if there is only the total.
    labels: Vec<Option<String>>,
    started: Duration,
    stale: Option<Stale>,
}

impl GaugesService {
    pub(super) fn new(config: &Config) -> Self {
        Self {
            protocol: ServiceMachine::new(Gauges::new(config.gauges()), send, 0),
            collecting: BTreeMap::new(),
        }
    }

    pub(crate) fn set(
        &mut self,
        cx: &mut Cx<'_>,
        name: &str,
        value: f64,
    ) -> Result<(), ServiceError> {
        let name = Subject::new(name)?;
        let value = Value::new(value).ok_or(ServiceError::InvalidValue(value))?;
        let refusal = self.request(cx, Request::Set(name, value));
        refusal.map_or(Ok(()), |_| Err(ServiceError::TooMany { what: "gauges", limit: MAX_GAUGES }))
    }

    pub(crate) fn remove(&mut self, cx: &mut Cx<'_>, name: &str) {
        Subject::new(name).ok().and_then(|name| self.request(cx, Request::Remove(name)));
    }

    pub(crate) fn get(&self, name: &str) -> Option<f64> {
        Some(self.protocol.machine.values().get(&Subject::new(name).ok()?)?.to_f64())
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = (&str, f64)> {
        self.protocol.machine.values().iter().map(|(name, it)| (name.as_str(), it.to_f64()))
    }

    pub(crate) fn collect(
        &mut self,
        cx: &mut Cx<'_>,
        name: &str,
        of: &Recipients,
        by: Option<&str>,
        timeout: Duration,
    ) -> Result<CollectionId, ServiceError> {
        let name = Subject::new(name)?;
        let collecting = Collecting::new(addressees(cx.lifecycle, of)?, by, cx);
        let members = collecting.members.values().map(|(it, group)| (it.id, *group)).collect();
        let Some(Notice::Started(id)) =
            self.request(cx, Request::Collect { name, members, timeout: ticks(timeout) })
        else {
            return Err(ServiceError::Blocked);
        };
        self.collecting.insert(id, collecting);
        self.report(cx);
        Ok(id)
    }

    pub(super) fn on_message(
        &mut self,
        cx: &mut Cx<'_>,
        from: SocketPeer,
        message: Message<SocketPeer>,
    ) {
        if cx.view.serves(from) {
            self.protocol.step(cx, rumormill_contract::Event::Message { from, message });
            self.report(cx);
        }
    }

    /// Passes a request to the gauges protocol. Returns the first notice (output for the local
    /// node) that follows, which is the protocol's reply.
    fn request(
        &mut self,
        cx: &mut Cx<'_>,
        request: Request<SocketPeer>,
    ) -> Option<Notice<SocketPeer>> {
        self.protocol.step(cx, rumormill_contract::Event::Request(request));
        self.protocol.host.poll_notice()
    }

    fn report(&mut self, cx: &mut Cx<'_>) {
        while let Some(notice) = self.protocol.host.poll_notice() {
            if let Notice::Collected(id, report) = notice
                && let Some(collecting) = self.collecting.remove(&id)
            {
                let age = cx.now - collecting.started;
                cx.events.push(Event::Stats {
                    id,
                    stats: Box::new(collecting.stats(report, age, cx.view.system_time)),
                });
            }
        }
    }
}

impl Service for GaugesService {
    fn deadline(&self, _: &NodeView) -> Option<Duration> {
        self.protocol.host.deadline()
    }

    fn on_timeout(&mut self, cx: &mut Cx<'_>) {
        self.protocol.fire_timers(cx);
        self.report(cx);
    }
}

impl Collecting {
    fn new(members: Vec<Member>, by: Option<&str>, cx: &Cx<'_>) -> Self {
        let label = |member: &Member| by.map(|key| member.tag_or_zone(key).map(String::from));
        let mut labels = Vec::from_iter(members.iter().filter_map(label));
        labels.sort_unstable();
        labels.dedup();
        let group = |it: &Member| label(it).and_then(|it| labels.binary_search(&it).ok());
        let members =
            members.iter().map(|it| (it.id, (it.clone(), group(it).unwrap_or(0) as Group)));
        Self {
            members: members.collect(),
            labels,
            started: cx.now,
            stale: cx.lifecycle.freshness().err(),
        }
    }

    /// Summarises the group `only`, or all groups if `only` is `None`.
    fn summarize(
        &self,
        report: &Report<SocketPeer>,
        members: u32,
        silent: u32,
        only: Option<Group>,
    ) -> Summary {
        let groups = report.groups.range(only.map_or(0..=Group::MAX, |group| group..=group));
        let merged = groups.map(|(_, summary)| *summary).reduce(gauges::Summary::merged);
        let extreme =
            |(value, id): (Value, _)| Some((value.to_f64(), self.members.get(&id)?.0.clone()));
        Summary {
            members,
            covered: members - silent,
            count: merged.map_or(0, |it| it.count),
            sum: merged.map_or(0.0, |it| it.sum.to_f64()),
            min: merged.and_then(|it| extreme(it.min)),
            max: merged.and_then(|it| extreme(it.max)),
        }
    }

    fn stats(self, mut report: Report<SocketPeer>, age: Duration, system_time: Duration) -> Stats {
        report.silent.sort_unstable();
        let mut counts = alloc::vec![(0, 0); self.labels.len().max(1)];
        let mut silent = Vec::new();
        for (member, group) in self.members.values() {
            let is_silent = report.silent.binary_search(&member.id).is_ok();
            let counts = &mut counts[*group as usize];
            *counts = (counts.0 + 1, counts.1 + u32::from(is_silent));
            silent.extend(is_silent.then(|| member.clone()));
        }
        let groups = self.labels.iter().zip(counts).zip(0..).map(|((label, counts), group)| {
            (label.clone(), self.summarize(&report, counts.0, counts.1, Some(group)))
        });
        let total = self.summarize(&report, self.members.len() as u32, silent.len() as u32, None);
        Stats {
            total,
            groups: groups.collect(),
            silent,
            started: system_time.saturating_sub(age),
            age,
            stale: self.stale,
        }
    }
}

fn send(cx: &mut Cx<'_>, to: &[SocketPeer], message: Message<SocketPeer>) {
    cx.send_bulk(to, Class::Plain, &Frame::Gauges(message), Bytes::new());
}
