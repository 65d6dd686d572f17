//! Connects the [turnover](crate::cluster::turnover) protocols with the member list: passes its messages
//! to them, and carries out their decisions.

use alloc::vec::Vec;

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::ages::Age;
use rumormill_protocols::protocols::replacement;
use rumormill_protocols::stacks::provider::Message::List;

use super::Endpoint;
use crate::cluster::turnover::crashes;
use crate::cluster::{Event, ForgetRule, Member, Message};

impl Endpoint {
    pub(super) fn receive_ages(&mut self, from: SocketPeer, ages: &[Age<SocketPeer>]) {
        let (services, cx) = &mut self.parts();
        services.turnover.ages.on_answer(cx, from, ages);
        while let Some(message) = self.services.turnover.ages.poll_age(&self.view) {
            self.pass_message(self.view.id(), Message::Neighbors(List(message)));
        }
    }

    pub(super) fn receive_replacement(&mut self, from: SocketPeer, message: replacement::Message) {
        let (services, cx) = &mut self.parts();
        services.turnover.replacement.on_message(cx, from, message);
        self.forget_replaced();
    }

    pub(super) fn review_replacement(&mut self) {
        let (services, cx) = &mut self.parts();
        services.turnover.replacement.review(cx);
        self.forget_replaced();
    }

    fn forget_replaced(&mut self) {
        let replaced = Vec::from_iter(self.services.turnover.replacement.poll_replaced(&self.view));
        self.report_rule(&replaced, ForgetRule::Replaced);
        self.forget_members(replaced);
    }

    pub(super) fn continue_pruning(&mut self) {
        let (services, cx) = &mut self.parts();
        let Some(pruning) = &mut services.turnover.pruning else { return };
        let unlisted = pruning.take_unlisted(cx);
        self.report_rule(&unlisted, ForgetRule::Unlisted);
        self.forget_members(unlisted);
    }

    /// Tells the application why this node is about to forget these members.
    pub(super) fn report_rule(&mut self, members: &[Member], rule: ForgetRule) {
        members.iter().for_each(|it| self.events.push(Event::Forgot { member: it.clone(), rule }));
    }

    /// Declares the members failed whose departure in `message` has overtaken their failure.
    pub(super) fn recognize_crashes(&mut self, from: SocketPeer, message: &Message) {
        for (member, verdict) in crashes::verdicts(&self.view, from, message) {
            self.pass_message(member, verdict);
            self.drain();
        }
    }
}
