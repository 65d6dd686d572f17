//! Connects the map's anti-entropy to the node: digests, and the queries and answers of a pass.

pub(super) mod serving;
pub(super) mod slices;
pub(super) mod sources;

use rumormill_contract::{Event, SocketPeer};
use rumormill_protocols::protocols::currency::{Status, Watermark};
use rumormill_protocols::protocols::map::{self, Message, Request};

use self::slices::Slice;
use super::MapService;
use crate::cluster::context::Cx;

impl MapService {
    pub(super) fn on_digest(&mut self, cx: &mut Cx<'_>, from: SocketPeer, digest: map::Digest) {
        cx.transport.paths.open(cx.now, from);
        self.currency.on_digest(cx, &self.protocol.machine, from, digest);
        self.follow_currency(cx);
        let is_avoided = digest.is_synchronized() && self.currency.avoids(cx.lifecycle, from);
        if is_avoided || !self.admits(cx, from) {
            return;
        }
        if self.replaces_source(cx, from, digest) {
            let is_catching_up = self.is_catching_up();
            self.slice = self.slice.next(is_catching_up);
            let switch = if is_catching_up { Request::SwitchToComplete } else { Request::Switch };
            return self.request(cx, switch(from));
        }
        if self.machine().source().is_none() {
            self.slice = Slice::default();
        }
        self.step(cx, Event::Message { from, message: Message::Digest(digest) });
    }

    /// Counts a period of the map.
    pub(super) fn time_repair(&mut self, cx: &mut Cx<'_>) {
        let currency = self.currency.machine();
        let is_lagging = currency.is_behind() || currency.lacks_due_write();
        self.sources.on_period(is_lagging);
        let Some(source) = self.machine().source() else { return };
        self.slice.on_period();
        // A lagging node is often on a slow link, where a new pass would fetch the same entries again.
        if is_lagging && self.slice.is_progressing(cx, source) && self.admits(cx, source) {
            self.request(cx, Request::Progress);
        }
        if self.should_yield(cx, source) {
            self.slice.on_asked(cx.now);
            let currency = self.currency.machine();
            for member in self.sources.next_substitutes(cx.view, currency, source, &self.slice) {
                self.request(cx, Request::Insist(member));
            }
        }
    }

    /// Compares with a member of the zone if a due write is missing. Random digests rarely come from there.
    pub(super) fn seek_source(
        &mut self,
        cx: &mut Cx<'_>,
        writer: SocketPeer,
        watermark: Watermark,
    ) {
        let map = self.machine();
        let is_missing = map.replica().seen().prefix(watermark.writer) < watermark.due;
        if map.is_synchronized() && is_missing {
            let member = self.sources.next_in_zone(cx.view).unwrap_or(writer);
            self.request(cx, Request::Compare(member));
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
        if !self.admits(cx, from) {
            return;
        }
        if self.machine().source() == Some(from) {
            self.slice.on_answer(answer.size());
            if self.keeps_source(cx) {
                self.slice.renew();
            }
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

    fn admits(&self, cx: &Cx<'_>, member: SocketPeer) -> bool {
        self.sources.admits(cx.view, self.currency.machine(), member)
    }

    /// Whether the replica is marked until it has caught up with another one, after a start or an outage.
    fn is_catching_up(&self) -> bool {
        !self.machine().is_synchronized() || self.currency.machine().has_outage()
    }

    /// Whether the latest answer renews the slice.
    fn keeps_source(&self, cx: &Cx<'_>) -> bool {
        if self.is_catching_up() {
            self.slice.is_brisk()
        } else {
            self.currency.status(cx.view) != Status::Current
        }
    }

    fn should_yield(&self, cx: &Cx<'_>, source: SocketPeer) -> bool {
        self.slice.is_over() || !self.admits(cx, source)
    }

    /// Whether the pass in progress yields to the sender of this digest.
    fn replaces_source(&self, cx: &Cx<'_>, from: SocketPeer, digest: map::Digest) -> bool {
        let map = self.machine();
        map.source().is_some_and(|source| source != from && self.should_yield(cx, source))
            && digest.is_summons()
            && digest.differs_from(map.replica())
            && self.slice.is_prompt(cx, from)
            && (!self.is_catching_up() || self.ends_mark(from, digest))
    }

    /// Whether the sender of this digest has all that a start or an outage has left the replica without.
    /// Any other member would interrupt the only useful pass again and again.
    fn ends_mark(&self, from: SocketPeer, digest: map::Digest) -> bool {
        let currency = self.currency.machine();
        digest.is_synchronized() && (!currency.is_synchronized() || currency.was_cut_off_from(from))
    }

    /// Fetches several ranges at once over a long link, as long as the disk keeps up.
    fn adapt_window(&mut self, cx: &mut Cx<'_>, source: SocketPeer) {
        let is_long = cx.transport.paths.flow_window(source) > 0;
        let is_storing = self.storage.as_ref().is_some_and(|it| it.is_behind());
        let window = if is_long && !is_storing { serving::WINDOW } else { 1 };
        if self.machine().window(source).is_some_and(|it| it != window) {
            self.request(cx, Request::Window(window));
        }
    }
}
