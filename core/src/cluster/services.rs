//! The services that a node offers to its application, such as broadcast, the replicated map and
//! topics.
//!
//! Each service owns its state. The endpoint passes it a context, [`Cx`], through which it reads
//! the member list, sends frames and emits events.

mod bottlenecks;
pub(super) mod broadcast;
pub(super) mod collecting;
mod deadlines;
pub(super) mod error;
mod fitness;
pub mod gauges;
pub mod hosting;
pub(super) mod keys;
pub(super) mod machine;
pub mod map;
pub mod placement;
pub mod queries;
pub mod reachability;
mod relay;
pub(super) mod search;
pub(super) mod size;
pub mod topics;
pub(super) mod unflushed;

use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_contract::trace::Section;
use rumormill_protocols::driver::Recordable;

use self::broadcast::Broadcast;
use self::collecting::CollectingService;
use self::gauges::GaugesService;
use self::hosting::Hosting;
use self::keys::KeyJobs;
use self::map::MapService;
use self::placement::Placements;
use self::queries::QueriesService;
use self::reachability::ReachabilityService;
use self::search::Searches;
use self::size::Estimator;
use self::topics::TopicsService;
use super::Message;
use super::context::Cx;
use super::lifecycle::LifecycleView;
use super::roll_call::RollCall;
use super::turnover::Turnover;
use super::view::{MemberChange, NodeView};
use crate::transport::frame::{Extension, Frame, FrameKind};

/// The callbacks through which the endpoint drives each service that has timers or per-member
/// state.
pub(crate) trait Service {
    /// When to call [`on_timeout`](Self::on_timeout). An earlier call is harmless.
    fn deadline(&self, view: &NodeView) -> Option<Duration>;

    fn on_timeout(&mut self, cx: &mut Cx<'_>);

    /// Called when a member has changed, or has been removed from the list. The view and the life cycle already show the change.
    fn on_member(&mut self, _cx: &mut Cx<'_>, _change: &MemberChange) {}

    /// Called when an [outage](LifecycleView::outage) has begun, has changed its severity, or has ended.
    fn on_outage(&mut self, _cx: &mut Cx<'_>) {}

    /// Periodic housekeeping, once per probe interval and after joining. On an idle node, this must
    /// not visit all members.
    fn review(&mut self, _cx: &mut Cx<'_>) {}

    /// Called when the application sets a hard deadline for leaving: `end`, which is `timeout` from now.
    fn on_deadline(&mut self, _end: Duration, _timeout: Duration) {}

    /// Called when the node begins to leave, so that the service sends its outstanding data. A node
    /// may begin to leave before it has joined. If the join then completes, this is called again.
    fn flush(&mut self, _cx: &mut Cx<'_>) {}

    /// Whether the service has nothing left to wait for before the node leaves.
    fn is_flushed(&self, _lifecycle: LifecycleView<'_>) -> bool {
        true
    }

    /// Whether a leaving node should stay past its timeout, because others are lagging.
    fn is_draining(&self, _lifecycle: LifecycleView<'_>) -> bool {
        false
    }

    /// Called when the node stops. `after_flush` is `false` if it is aborted.
    fn close(&mut self, _cx: &mut Cx<'_>, _after_flush: bool) {}
}

pub(super) struct Services {
    pub(super) roll_call: RollCall,
    pub(super) turnover: Turnover,
    pub(super) collecting: CollectingService,
    pub(super) broadcast: Broadcast,
    pub(super) map: MapService,
    pub(super) topics: TopicsService,
    pub(super) queries: QueriesService,
    pub(super) gauges: GaugesService,
    pub(super) reachability: ReachabilityService,
    pub(super) hosting: Hosting,
    pub(super) placements: Placements,
    pub(super) keys: KeyJobs,
    pub(super) search: Searches,
    pub(super) size: Estimator,
}

impl Services {
    pub(super) fn new(
        view: &NodeView,
        broadcast: Broadcast,
        map: MapService,
        hosting: Hosting,
        seed: u64,
    ) -> Self {
        let config = &view.config;
        let (placements, keys, search, size) = Default::default();
        Self {
            roll_call: RollCall::new(view, seed.rotate_right(4)),
            turnover: Turnover::new(view, seed.rotate_right(8)),
            collecting: CollectingService::new(config, seed),
            broadcast,
            map,
            topics: TopicsService::new(config),
            queries: QueriesService::new(config),
            gauges: GaugesService::new(config),
            reachability: ReachabilityService::new(seed.rotate_left(7)),
            hosting,
            placements,
            keys,
            search,
            size,
        }
    }

    pub(super) fn all(&self) -> [&dyn Service; 11] {
        [
            &self.roll_call,
            &self.turnover,
            &self.collecting,
            &self.broadcast,
            &self.map,
            &self.topics,
            &self.queries,
            &self.gauges,
            &self.reachability,
            &self.hosting,
            &self.placements,
        ]
    }

    pub(super) fn all_mut(&mut self) -> [&mut dyn Service; 11] {
        [
            &mut self.roll_call,
            &mut self.turnover,
            &mut self.collecting,
            &mut self.broadcast,
            &mut self.map,
            &mut self.topics,
            &mut self.queries,
            &mut self.gauges,
            &mut self.reachability,
            &mut self.hosting,
            &mut self.placements,
        ]
    }

    /// Returns the service protocols that can be recorded, each with an empty trace section that
    /// names it.
    pub(super) fn recordable(&mut self) -> impl Iterator<Item = (Section, &mut dyn Recordable)> {
        let built_in: [(_, &mut dyn Recordable); _] = [
            (Section::built_in("map"), &mut self.map.protocol),
            (Section::built_in("topics"), &mut self.topics.protocol),
            (Section::built_in("queries"), &mut self.queries.protocol),
            (Section::built_in("gauges"), &mut self.gauges.protocol),
            (Section::built_in("currency"), &mut self.map.currency.protocol),
            (Section::built_in("history"), &mut self.broadcast.history.protocol),
            (Section::built_in("collecting"), &mut self.collecting.protocol),
        ];
        let built_in = built_in.into_iter().chain(self.turnover.recordable());
        self.hosting.recordable().chain(built_in).chain(self.placements.recordable())
    }

    /// Handles a frame that exceeded the memory limit. The map and topics are told; the other
    /// services see an ordinary loss.
    pub(super) fn on_refused(&mut self, cx: &mut Cx<'_>, from: SocketPeer, kind: FrameKind) {
        cx.report_excess(from);
        match kind {
            FrameKind::Entries => self.map.on_refused(cx),
            FrameKind::Publication | FrameKind::Gaps => self.topics.on_refused(cx, from),
            FrameKind::MapQuery | FrameKind::Subscriptions | FrameKind::Other => {}
        }
    }

    /// Passes a frame to its service. If the frame carries a message for the main protocol stack,
    /// returns the original sender and that message.
    pub(super) fn on_frame(
        &mut self,
        cx: &mut Cx<'_>,
        from: SocketPeer,
        frame: Frame,
    ) -> Option<(SocketPeer, Message)> {
        match frame {
            Frame::Map(message) => self.map.on_message(cx, from, message),
            Frame::Topics(message) => self.topics.on_message(cx, from, message),
            Frame::Queries(message) => self.queries.on_message(cx, from, message),
            Frame::Gauges(message) => self.gauges.on_message(cx, from, message),
            Frame::Reachability(message) => self.reachability.on_message(cx, from, message),
            Frame::Handover(name, message) => self.placements.on_message(cx, from, &name, message),
            Frame::Collecting(message) => self.collecting.on_message(cx, from, message),
            Frame::Negotiation(message) => self.hosting.on_negotiation(cx, from, message),
            Frame::Hosted(id, message) => self.hosting.on_message(cx, from, &id, message),
            Frame::Extension(Extension::Processing(message)) => {
                self.broadcast.on_processing(cx, from, message)
            }
            Frame::Extension(Extension::Receipt(receipt)) => self.map.on_receipt(cx, from, receipt),
            Frame::Extension(Extension::MapPoll { watermark, is_survey }) => {
                self.map.on_poll(cx, from, watermark, is_survey)
            }
            Frame::Extension(Extension::MapReport { report, is_survey }) => {
                self.map.on_report(cx, from, report, is_survey)
            }
            Frame::Extension(Extension::MapSkipped { .. }) => {
                cx.metrics.mechanisms.skip_notices += 1;
                self.map.on_skipped(cx, from)
            }
            Frame::Extension(Extension::Complaint { is_late }) => {
                self.collecting.on_complaint(cx.view, from, is_late)
            }
            Frame::Extension(Extension::AgesAsk(it)) => self.turnover.ages.on_ask(cx, from, &it),
            Frame::Extension(Extension::Resignation) => {
                self.collecting.on_resignation(cx.view, from)
            }
            Frame::Extension(Extension::Digest { fingerprint, heads }) => {
                return Some((from, self.broadcast.on_digest(cx.view, fingerprint, &heads)));
            }
            Frame::Extension(relayed) => {
                return relay::receive(cx, &mut self.broadcast, &mut self.map, from, relayed);
            }
            Frame::Machine(_) | Frame::Path(_) => {}
        }
        None
    }
}

#[cfg(test)]
mod tests;
