//! Handles what other members send to the map service: the messages of the map's protocol, the
//! polls of writers with their reports, and the receipts that confirm writes.

use core::time::Duration;

use super::acknowledging::acknowledgement;
use super::clocks::NO_WRITER;
use super::pacing::answers_polls;
use super::{MapService, serving};
use crate::cluster::context::Cx;
use crate::protocols::lifecycle::synchronization;
use crate::protocols::map::unstable::Watermark;
use crate::protocols::map::{self, Message, Request};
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
        if is_left_behind && !self.lagging.admit(cx.view, from, &message) {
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

    fn on_digest(&mut self, cx: &mut Cx<'_>, from: SocketPeer, digest: map::Digest) {
        cx.transport.paths.open(cx.now, from);
        if digest.is_synchronized() {
            self.first_sync.request(cx.view, synchronization::Request::Digest);
            if !self.machine().is_synchronized() && self.first_sync.avoids(cx.lifecycle, from) {
                return;
            }
        }
        self.step(cx, Event::Message { from, message: Message::Digest(digest) });
    }

    pub(super) fn serve(&mut self, cx: &mut Cx<'_>, from: SocketPeer, query: map::Query) {
        self.succession.on_fetch(cx.now);
        if cx.transport.paths.has_capacity_for_reply(from) {
            self.step(cx, Event::Message { from, message: Message::Query(query) });
        }
    }

    fn on_answer(&mut self, cx: &mut Cx<'_>, from: SocketPeer, answer: map::Answer) {
        if answer.is_cut_short() {
            self.adapt_window(cx, from);
        }
        let until = cx.now + 4 * cx.view.config.gossip_interval;
        let message = match &mut self.storage {
            Some(storage) => storage.defer(from, Message::Answer(answer), until),
            None => Some(Message::Answer(answer)),
        };
        message.into_iter().for_each(|message| self.step(cx, Event::Message { from, message }));
    }

    /// Fetches several ranges at once over a long link, as long as the disk keeps up.
    fn adapt_window(&mut self, cx: &mut Cx<'_>, source: SocketPeer) {
        let is_long = cx.transport.paths.flow_window(source) > 0;
        let is_storing = self.storage.as_ref().is_some_and(|it| it.is_behind());
        // Splits of ranges have the same capability as polls.
        let is_wide = is_long && !is_storing && answers_polls(cx.view, source);
        let window = if is_wide { serving::WINDOW } else { 1 };
        if self.machine().window(source).is_some_and(|it| it != window) {
            self.request(cx, Request::Window(window));
        }
    }

    /// Handles a writer's [poll](super::polling), or a leaving node's [survey](super::succession).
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
        let repair = self.lagging.on_poll(cx.view, &self.protocol.machine, from, watermark);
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
