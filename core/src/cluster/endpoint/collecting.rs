//! Connects the [collecting service](crate::cluster::services::collecting) to the map and to the broadcast
//! protocol.

use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::streams;
use rumormill_protocols::stacks::delivery;

use super::Endpoint;
use crate::cluster::services::collecting::Update;
use crate::cluster::{Message, Request};

impl Endpoint {
    /// Sends all updates that linger, so that a confirmed write or publication does not overtake them.
    /// Broadcasts that are still being batched would begin to linger at the next tick, so they leave now.
    pub(super) fn expedite_updates(&mut self, now: Duration) {
        self.view.advance(now);
        if self.services.broadcast.lingering.is_collected() && self.view.streams().has_draft() {
            self.request(Request::flush());
            self.continue_collecting();
        }
        let (services, cx) = &mut self.parts();
        services.collecting.expedite(cx);
    }

    /// Hands this node's new broadcasts over, and passes the updates that have arrived to their services.
    #[inline]
    pub(super) fn continue_collecting(&mut self) {
        if !self.view.config.linger.is_zero() {
            let (services, cx) = &mut self.parts();
            services.broadcast.offer(cx, &mut services.collecting);
        }
        while self.services.collecting.has_updates() {
            self.deliver_update();
        }
    }

    fn deliver_update(&mut self) {
        let (services, cx) = &mut self.parts();
        match services.collecting.poll_update(cx) {
            Some(Update::Write(writer, _)) if writer == cx.view.id() => {}
            Some(Update::Write(writer, message)) => services.map.on_message(cx, writer, message),
            Some(Update::Stream(message)) => self.deliver_to_streams(message),
            None => {}
        }
    }

    fn deliver_to_streams(&mut self, message: streams::Message<SocketPeer>) {
        let me = self.id();
        let polled = message.polled_origin();
        if let streams::Message::Part { origin, number, .. } = message
            && origin == me
        {
            return self.services.broadcast.lingering.on_returned(number);
        }
        let message = Message::Delivery(delivery::Message::Streams(message));
        self.adjust_flow();
        match polled {
            Some(origin) if origin == me => {}
            Some(origin) => self.pass_message(origin, message),
            None => self.receive_segment(me, message),
        }
        self.drain();
    }
}
