//! Handles what other members send to the map service: the messages of the map's protocol, the
//! polls of writers with their reports, and the receipts that confirm writes.

pub(super) mod acknowledging;
pub(super) mod clocks;

use core::time::Duration;

use self::acknowledging::acknowledgement;
use self::clocks::NO_WRITER;
use super::MapService;
use crate::cluster::context::Cx;
use crate::protocols::map::unstable::Watermark;
use crate::protocols::map::{Message, Request};
use crate::transport::frame::{
    Extension, Frame, MapReport, Receipt, ReplicaState, WritesAck, WritesAsk,
};
use crate::{Event, SocketPeer};

impl MapService {
    pub(crate) fn on_message(
        &mut self,
        cx: &mut Cx<'_>,
        from: SocketPeer,
        message: Message<SocketPeer>,
    ) {
        let is_left_behind = self.machine().is_synchronized() && self.machine().is_lagging();
        if is_left_behind && !self.sources.admit(cx.view, from, &message) {
            return;
        }
        match message {
            _ if cx.view.config.client => {}
            Message::Digest(digest) => self.on_digest(cx, from, digest),
            Message::Query(query) => {
                if let Some(query) = self.serving.admit(cx, from, query) {
                    self.serve(cx, from, query);
                }
            }
            Message::Answer(answer) => self.on_answer(cx, from, answer),
            Message::Writes { .. } | Message::Routed { .. } => {
                self.step(cx, Event::Message { from, message })
            }
        }
    }

    /// Handles a writer's [poll](super::writing::polling), or a leaving node's [survey](super::succession).
    pub(crate) fn on_poll(
        &mut self,
        cx: &mut Cx<'_>,
        from: SocketPeer,
        watermark: Watermark,
        is_survey: bool,
    ) {
        if !cx.view.serves(from) {
            return;
        }
        self.request(cx, Request::Expect(from, watermark));
        let repair = self.sources.on_poll(cx.view, &self.protocol.machine, from, watermark);
        if let Some(request) = repair {
            self.request(cx, request);
        }
        if !is_survey {
            self.succession.on_busy_writer(cx.now);
        }
        let is_returning = self.catch_up.is_outdated(cx.view) || self.recovery.is_pending(cx.view);
        let replica = if self.machine().is_full() || cx.lifecycle.is_leaving() {
            ReplicaState::Unavailable
        } else if self.machine().is_complete() && !is_returning {
            ReplicaState::Complete
        } else {
            ReplicaState::CatchingUp
        };
        let have = self.machine().replica().seen().prefix(watermark.writer);
        let report = MapReport { writer: watermark.writer, have, replica };
        cx.send(&[from], Frame::Extension(Extension::MapReport { report, is_survey }));
    }

    pub(crate) fn on_report(
        &mut self,
        now: Duration,
        from: SocketPeer,
        report: MapReport,
        is_survey: bool,
    ) {
        if report.writer != self.machine().next_dot().writer {
            return self.succession.on_progress(from, report.writer, report.have);
        }
        self.polling.on_report(from, report.have, report.replica);
        if is_survey {
            let may_be_skipped = report.have < self.writes() && self.polling.deadline().is_some();
            self.succession.on_report(from, report.replica, may_be_skipped);
        } else {
            self.succession.on_busy_writer(now);
        }
    }

    pub(crate) fn on_refused(&mut self, cx: &mut Cx<'_>) {
        self.request(cx, Request::Overflow);
    }

    pub(crate) fn on_receipt(&mut self, cx: &mut Cx<'_>, from: SocketPeer, receipt: Receipt) {
        match receipt {
            Receipt::WritesAsk(ask) if self.askers.insert(cx.view, from, ask) => {
                _ = self.answer(cx, from, ask)
            }
            Receipt::WritesAck(it) if it.writer == NO_WRITER => {
                self.clocks.on_message(cx, from, it)
            }
            Receipt::WritesAck(ack) => self.confirmations.on_acknowledgement(cx.now, from, ack),
            _ => {}
        }
    }

    /// Answers a writer that asks how many of its writes this node has. If the request is a retry
    /// and writes are still missing, also starts anti-entropy with `source` to fetch them.
    pub(crate) fn answer(
        &mut self,
        cx: &mut Cx<'_>,
        source: SocketPeer,
        ask: WritesAsk,
    ) -> WritesAck {
        let ack = acknowledgement(self.machine().replica(), self.storage.as_ref(), ask.writer);
        if ask.is_retry && ack.have < ask.have.max(ask.stored) && !cx.view.config.client {
            self.request(cx, Request::Compare(source));
        }
        ack
    }
}
