//! Connects the [turnover](crate::cluster::turnover) protocols with the member list: passes its messages
//! and notices to them, and carries out their decisions.

use alloc::vec::Vec;

use super::Endpoint;
use crate::cluster::Message;
use crate::cluster::context::Cx;
use crate::cluster::turnover::Turnover;
use crate::protocols::ages::{Age, Entry};
use crate::protocols::membership::Notice;
use crate::protocols::replacement;
use crate::stacks::provider::Message::List;
use crate::{Change, SocketPeer};

impl Endpoint {
    pub(super) fn with_turnover(&mut self, act: impl FnOnce(&mut Turnover, &mut Cx<'_>)) {
        let Self { view, lifecycle, turnover, transport, events, metrics, .. } = self;
        let lifecycle = lifecycle.with_view(view);
        act(turnover, &mut Cx { now: view.now, lifecycle, view, transport, events, metrics });
    }

    /// Shows a message to the turnover protocols before the member list handles it.
    pub(super) fn inspect_for_turnover(&mut self, from: SocketPeer, message: &Message) {
        let Message::Neighbors(List(message)) = message else { return };
        self.with_turnover(|it, cx| {
            it.departure.on_list_message(cx, from, message);
            it.ages.on_list_message(cx, from, message);
            it.replacement.on_list_message(cx, from, message);
        });
    }

    /// Reports a notice of the member list, before the view applies it.
    pub(super) fn report_to_turnover(&mut self, notice: &Notice<SocketPeer>) {
        let change = match *notice {
            Notice::Joined(id) => Some(Change::Up(id)),
            Notice::Failed { peer, .. } | Notice::Left(peer) => Some(Change::Down(peer)),
            _ => self.view.returned_member(notice).map(Change::Up),
        };
        let Some(change) = change else { return };
        self.with_turnover(|it, cx| {
            it.replacement.on_list_notice(cx, notice);
            it.on_neighbor(cx, change);
        });
    }

    pub(super) fn answer_ages(&mut self, from: SocketPeer, entries: &[Entry<SocketPeer>]) {
        self.with_turnover(|it, cx| it.ages.on_ask(cx, from, entries));
    }

    pub(super) fn receive_ages(&mut self, from: SocketPeer, ages: &[Age<SocketPeer>]) {
        self.with_turnover(|it, cx| it.ages.on_answer(cx, from, ages));
        while let Some(message) = self.turnover.ages.poll_age(&self.view) {
            self.pass_message(self.view.id(), Message::Neighbors(List(message)));
        }
    }

    pub(super) fn receive_replacement(&mut self, from: SocketPeer, message: replacement::Message) {
        self.with_turnover(|it, cx| it.replacement.on_message(cx, from, message));
        self.forget_replaced();
    }

    pub(super) fn forget_replaced(&mut self) {
        let replaced = self.turnover.replacement.poll_replaced(&self.view);
        self.forget_members(Vec::from_iter(replaced));
    }
}
