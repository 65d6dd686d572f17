//! Connects the map's anti-entropy to the node: digests, and the queries and answers of a pass.

pub(super) mod serving;
pub(super) mod sources;

use super::MapService;
use super::writing::pacing::answers_polls;
use crate::cluster::context::Cx;
use crate::protocols::lifecycle::synchronization;
use crate::protocols::map::{self, Message, Request};
use crate::{Event, SocketPeer};

impl MapService {
    pub(super) fn on_digest(&mut self, cx: &mut Cx<'_>, from: SocketPeer, digest: map::Digest) {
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

    pub(super) fn on_answer(&mut self, cx: &mut Cx<'_>, from: SocketPeer, answer: map::Answer) {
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
