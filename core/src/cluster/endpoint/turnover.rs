//! Connects the [turnover](crate::cluster::turnover) protocols with the member list: passes its messages
//! to them, and carries out their decisions.

use alloc::vec::Vec;

use super::Endpoint;
use crate::SocketPeer;
use crate::cluster::Message;
use crate::protocols::ages::Age;
use crate::protocols::replacement;
use crate::stacks::provider::Message::List;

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
        let replaced = self.services.turnover.replacement.poll_replaced(&self.view);
        self.forget_members(Vec::from_iter(replaced));
    }
}
