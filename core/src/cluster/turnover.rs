//! Drives the protocols that keep a cluster available while its members come and go. They run
//! next to the member list, and only on a node that has one.
//!
//! - [`departure`] tells every member that this node leaves.
//! - [`ages`] lets the entries of failed and departed members expire on time on every node.
//! - [`replacement`] lets this node take the place of a crashed member.
//! - [`pruning`] forgets the failed members that a scheduler no longer lists.

mod ages;
pub(super) mod crashes;
mod departure;
mod pruning;
mod replacement;

use core::time::Duration;

use self::ages::AgeFetcher;
use self::departure::Announcement;
pub(super) use self::pruning::NUMBERS as PRUNING_NUMBERS;
use rumormill_contract::trace::Section;
use rumormill_contract::{Event, SocketPeer};
use rumormill_protocols::driver::Recordable;
use rumormill_protocols::protocols::departure::Request::Leave;
use rumormill_protocols::protocols::replacement::Request::Heard;
use rumormill_protocols::stacks::provider::Message::List;

use self::pruning::Pruner;
use self::replacement::Replacer;
use super::Message;
use super::context::Cx;
use super::services::Service;
use super::view::{MemberChange, NodeView};

/// The most members that are asked at a time, so that their replies fit into a socket's receive buffer.
const WINDOW: u32 = 512;

pub(super) struct Turnover {
    departure: Announcement,
    pub(super) ages: AgeFetcher,
    pub(super) replacement: Replacer,
    pub(super) pruning: Option<Pruner>,
}

impl Turnover {
    pub(super) fn new(view: &NodeView, seed: u64) -> Self {
        Self {
            departure: Announcement::new(),
            ages: AgeFetcher::new(&view.config),
            replacement: Replacer::new(seed),
            pruning: Pruner::new(view, !seed),
        }
    }

    pub(super) fn start(&mut self, cx: &mut Cx<'_>) {
        if let Some(pruning) = &mut self.pruning {
            pruning.protocol.step(cx, Event::Start);
        }
    }

    /// Reads a message before the member list handles it.
    pub(super) fn observe(&mut self, cx: &mut Cx<'_>, from: SocketPeer, message: &Message) {
        let Message::Neighbors(List(message)) = message else { return };
        self.departure.on_list_message(cx, from, message);
        self.ages.on_list_message(cx, from, message);
        self.replacement.on_list_message(cx, from, message);
        if let Some(pruning) = &mut self.pruning {
            pruning.on_list_message(cx, from, message);
        }
    }

    /// Notes that a frame has arrived from `member`.
    #[inline]
    pub(super) fn on_heard(&mut self, cx: &mut Cx<'_>, member: SocketPeer) {
        if self.replacement.protocol.machine.is_silent(&member) {
            self.replacement.request(cx, Heard(member));
        }
    }

    pub(super) fn on_joined(&mut self, cx: &mut Cx<'_>) {
        self.replacement.seek(cx);
    }

    /// Begins to announce the departure. The first round is sent even after the deadline.
    pub(super) fn announce(&mut self, cx: &mut Cx<'_>) {
        if cx.view.list().is_some() {
            self.departure.protocol.step(cx, Event::Request(Leave));
            self.departure.on_timeout(cx);
        }
    }

    pub(super) fn recordable(&mut self) -> impl Iterator<Item = (Section, &mut dyn Recordable)> {
        let always: [(_, &mut dyn Recordable); _] = [
            (Section::built_in("departure"), &mut self.departure.protocol),
            (Section::built_in("ages"), &mut self.ages.protocol),
            (Section::built_in("replacement"), &mut self.replacement.protocol),
        ];
        let pruning = self.pruning.as_mut().map(|it| -> &mut dyn Recordable { &mut it.protocol });
        always.into_iter().chain(pruning.map(|it| (Section::built_in("pruning"), it)))
    }

    pub(super) fn is_announcing(&self) -> bool {
        self.departure.protocol.machine.is_announcing()
    }
}

impl Service for Turnover {
    fn deadline(&self, view: &NodeView) -> Option<Duration> {
        let pruning = self.pruning.as_ref().and_then(|it| it.protocol.host.deadline());
        self.departure.deadline(view).into_iter().chain(self.ages.deadline()).chain(pruning).min()
    }

    fn on_timeout(&mut self, cx: &mut Cx<'_>) {
        self.departure.on_timeout(cx);
        self.ages.on_timeout(cx);
        if let Some(pruning) = &mut self.pruning {
            pruning.protocol.fire_timers(cx);
        }
    }

    fn on_member(&mut self, cx: &mut Cx<'_>, change: &MemberChange) {
        self.replacement.note_arrival(cx, change);
        if let Some(change) = change.of_neighbors() {
            self.departure.protocol.on_neighbor(cx, change);
            self.replacement.protocol.on_neighbor(cx, change);
        }
        if let Some(pruning) = &mut self.pruning {
            pruning.on_member(cx, change);
        }
    }

    fn review(&mut self, cx: &mut Cx<'_>) {
        if let Some(pruning) = &mut self.pruning {
            pruning.review(cx);
        }
    }
}
