//! Connects the map's anti-entropy to the node: digests, and the queries and answers of a pass.

pub(super) mod serving;
pub(super) mod sources;

use super::MapService;
use super::writing::pacing::answers_polls;
use crate::cluster::context::Cx;
use crate::protocols::map::{self, Message, Request};
use crate::{Event, SocketPeer};

impl MapService {
    pub(super) fn on_digest(&mut self, cx: &mut Cx<'_>, from: SocketPeer, digest: map::Digest) {
        cx.transport.paths.open(cx.now, from);
        self.currency.on_digest(cx, &self.protocol.machine, from, digest);
        self.follow_currency(cx);
        let is_avoided = digest.is_synchronized() && self.currency.avoids(cx.lifecycle, from);
        if !is_avoided && self.sources.may_handle(cx.view, self.currency.machine(), from) {
            self.step(cx, Event::Message { from, message: Message::Digest(digest) });
        }
    }

    pub(super) fn on_compare(&mut self, cx: &mut Cx<'_>, from: SocketPeer) {
        cx.transport.paths.open(cx.now, from);
        self.follow_currency(cx);
        self.step(cx, Event::Message { from, message: Message::Compare });
    }

    pub(super) fn serve(&mut self, cx: &mut Cx<'_>, from: SocketPeer, query: map::Query) {
        self.currency.on_fetch(cx);
        if cx.transport.paths.has_capacity_for_reply(from) {
            self.step(cx, Event::Message { from, message: Message::Query(query) });
        }
    }

    pub(super) fn on_answer(&mut self, cx: &mut Cx<'_>, from: SocketPeer, answer: map::Answer) {
        self.sources.on_answer();
        if !self.sources.may_handle(cx.view, self.currency.machine(), from) {
            return;
        }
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
}
