//! Drives the [currency](rumormill_protocols::protocols::currency) protocol, which decides whether the replica has
//! the writes that it should have.
//!
//! This module only connects the protocol. It reports the replica's counts and comparisons, and passes
//! the protocol's conclusions on to the map. Its parts report the node's start, outages and departure.

mod leaving;
mod outage;
mod starting;
mod writers;

use alloc::collections::BTreeMap;
use core::mem;
use core::time::Duration;

pub(super) use self::leaving::Leaving;
use rumormill_contract::{Event, SocketPeer};
use rumormill_protocols::protocols::currency::{
    Counter, Currency, Message, Notice, Observation, Request, Status, Watermark,
};
use rumormill_protocols::protocols::map::{self, Digest, Dot, Mark};

use self::starting::FirstCopy;
use self::writers::Arrivals;
use super::Machine;
use crate::cluster::context::Cx;
use crate::cluster::services::machine::ServiceMachine;
use crate::cluster::view::NodeView;
use crate::cluster::{Config, MemberState};
use crate::transport::frame::{Extension, Frame};

/// The most runs of missing writes that a pass reports at a time. One is enough to mark the replica.
const RUNS: usize = 8;

pub(crate) struct CurrencyDriver {
    pub(in crate::cluster::services) protocol: ServiceMachine<Currency<SocketPeer>>,
    pub(super) arrivals: Arrivals,
    first_copy: FirstCopy,
    /// Whether the protocol has taken a step, or a member has changed, since `take_change`.
    has_changed: bool,
    /// Whether the pass in progress knows which writes its source has seen.
    has_staged: bool,
}

impl CurrencyDriver {
    pub(super) fn new(config: &Config, writer: u128, seed: u64) -> Self {
        let machine = Currency::new(config.currency(), writer);
        Self {
            protocol: ServiceMachine::new(machine, send, seed),
            arrivals: Arrivals::default(),
            first_copy: FirstCopy::Sought,
            has_changed: false,
            has_staged: false,
        }
    }

    /// Whether the status may have changed since the last call, or a request for the map may wait.
    pub(super) fn take_change(&mut self) -> bool {
        mem::take(&mut self.has_changed)
    }

    pub(crate) fn machine(&self) -> &Currency<SocketPeer> {
        &self.protocol.machine
    }

    pub(super) fn status(&self, view: &NodeView) -> Status {
        self.machine().status(view.neighborhood())
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        self.protocol.host.deadline()
    }

    pub(super) fn on_timeout(&mut self, cx: &mut Cx<'_>, map: &Machine) {
        if self.deadline().is_some_and(|at| at <= cx.now) {
            self.observe(cx, map, &[]);
            self.protocol.fire_timers(cx);
            self.has_changed = true;
        }
    }

    /// Reports what a step of the map has changed. This runs for each write, so it passes over changes
    /// that do not matter before the next input.
    pub(super) fn after_step(&mut self, cx: &mut Cx<'_>, map: &Machine) {
        self.report_arrivals(cx);
        if let Some(source) = map.source().filter(|_| !self.machine().is_comparing()) {
            self.request(cx, Request::Began { source, is_complete: map.has_complete_source() });
        }
        let had_staged = mem::replace(&mut self.has_staged, map.unseen().is_some());
        if !had_staged {
            self.report_lacks(cx, map);
        }
        let machine = self.machine();
        if map.is_full() != machine.replica().is_full || machine.would_settle(|it| count(map, it)) {
            self.observe(cx, map, &[]);
        }
    }

    pub(super) fn on_digest(
        &mut self,
        cx: &mut Cx<'_>,
        map: &Machine,
        from: SocketPeer,
        digest: Digest,
    ) {
        self.observe(cx, map, &[]);
        let seen = digest.seen().unwrap_or_default();
        if digest.is_synchronized() && seen > count(map, Counter::All) {
            self.first_copy = FirstCopy::Offered;
        }
        self.request(cx, Request::Digest { from, seen, is_complete: digest.is_synchronized() });
    }

    /// Reports the beginning of a comparison that the digest itself finishes.
    pub(super) fn on_equal(&mut self, cx: &mut Cx<'_>, source: SocketPeer, digest: Digest) {
        self.request(cx, Request::Began { source, is_complete: digest.is_synchronized() });
    }

    /// Reports the writes that the source of the pass had, and that are still missing.
    pub(super) fn report_lacks(&mut self, cx: &mut Cx<'_>, map: &Machine) {
        let Some(unseen) = map.unseen() else { return };
        let run = |dots: &map::Interval| {
            let Dot { writer, counter } = dots.first();
            (Counter::Run { writer, first: counter }, dots.end())
        };
        self.request(cx, Request::Lacks(unseen.take(RUNS).map(run).collect()));
    }

    pub(super) fn on_compared(&mut self, cx: &mut Cx<'_>, map: &Machine, result: map::Comparison) {
        self.observe(cx, map, &[]);
        let has_failed = result == map::Comparison::Incomplete;
        self.request(cx, if has_failed { Request::Failed } else { Request::Finished });
    }

    pub(super) fn on_poll(
        &mut self,
        cx: &mut Cx<'_>,
        map: &Machine,
        from: SocketPeer,
        watermark: Watermark,
        is_survey: bool,
    ) {
        self.observe(cx, map, &[watermark.writer]);
        self.on_message(cx, from, Message::Poll { watermark, is_survey });
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_>, from: SocketPeer, message: Message) {
        self.protocol.step(cx, Event::Message { from, message });
        self.has_changed = true;
    }

    pub(super) fn on_member(&mut self, cx: &mut Cx<'_>, id: SocketPeer) {
        self.has_changed = true;
        if self.machine().is_surveying() {
            let is_surveyed = id != cx.view.id() && cx.view.is_live(id);
            let has_failed = cx.view.get(id).is_some_and(|it| it.state == MemberState::Failed);
            self.request(cx, Request::Member { id, is_surveyed, has_failed });
        }
    }

    pub(super) fn on_fetch(&mut self, cx: &mut Cx<'_>) {
        if self.machine().is_surveying() {
            self.request(cx, Request::Fetched);
        }
    }

    /// The next request for the map. The requests that update the map's digests come first.
    pub(super) fn poll_request(
        &mut self,
        view: &NodeView,
        map: &Machine,
    ) -> Option<map::Request<SocketPeer>> {
        let mark = self.mark(view);
        if mark != map.mark() {
            return Some(map::Request::Mark(mark));
        } else if self.machine().is_synchronized() && !map.is_synchronized() {
            return Some(map::Request::Synchronized);
        }
        Some(match self.protocol.host.poll_notice()? {
            Notice::Compare(peer) => map::Request::Insist(peer),
            Notice::Digest(peer) => map::Request::Compare(peer),
            Notice::Abandon => map::Request::Abandon,
        })
    }

    fn mark(&self, view: &NodeView) -> Option<Mark> {
        if self.machine().is_lagging() {
            Some(Mark::Lagging)
        } else {
            matches!(self.status(view), Status::Outdated | Status::Recovering)
                .then_some(Mark::Returning)
        }
    }

    fn request(&mut self, cx: &mut Cx<'_>, request: Request<SocketPeer>) {
        self.protocol.step(cx, Event::Request(request));
        self.has_changed = true;
    }

    /// Reports the state of the replica if it has changed, including the counts of these `writers`.
    fn observe(&mut self, cx: &mut Cx<'_>, map: &Machine, writers: &[u128]) {
        let known = self.machine().replica();
        let counters =
            || self.machine().counters().chain(writers.iter().copied().map(Counter::Writer));
        let is_full = map.is_full();
        let is_leaving = cx.lifecycle.is_leaving();
        let has_changed = is_full != known.is_full
            || is_leaving != known.is_leaving
            || counters().any(|it| count(map, it) != known.count(it));
        if has_changed {
            let counts = BTreeMap::from_iter(counters().map(|it| (it, count(map, it))));
            self.request(cx, Request::Observe(Observation { counts, is_full, is_leaving }));
        }
    }
}

fn count(map: &Machine, counter: Counter) -> u64 {
    let seen = map.replica().seen();
    match counter {
        Counter::All => seen.dots(),
        Counter::Writer(writer) => seen.prefix(writer),
        Counter::Run { writer, first } => seen.next(Dot { writer, counter: first }),
    }
}

/// Polls and reports are plain datagrams, which do not wait behind the writes.
fn send(cx: &mut Cx<'_>, to: &[SocketPeer], message: Message) {
    let extension = match message {
        Message::Poll { watermark, is_survey } => Extension::MapPoll { watermark, is_survey },
        Message::Report { report, is_survey } => Extension::MapReport { report, is_survey },
        Message::Skipped => Extension::MapSkipped { reserved: false },
    };
    cx.send(to, Frame::Extension(extension));
}
