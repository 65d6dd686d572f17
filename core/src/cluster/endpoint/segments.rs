//! Paces the *segments*, the datagram-sized units of broadcast data, on their way to the protocol stack.

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::streams;
use rumormill_protocols::stacks::delivery::Message::Streams;

use super::Endpoint;
use crate::cluster::Message;

impl Endpoint {
    #[inline]
    pub(super) fn receive_segment(&mut self, from: SocketPeer, mut segment: Message) {
        if let Message::Delivery(Streams(streams::Message::Part { origin, number, part, .. })) =
            &mut segment
            && !self.is_copied_at_once(*origin, *number)
        {
            self.transport.detach(part);
        }
        let inbound = &mut self.services.broadcast.inbound;
        if let Some(segment) = inbound.admit(&mut self.metrics, from, segment) {
            self.pass_segment(from, segment);
        }
    }

    /// Whether a segment goes straight into a store that copies it. A further copy would need its
    /// own allocation, which takes a tenth of a busy node's time.
    fn is_copied_at_once(&self, origin: SocketPeer, number: u64) -> bool {
        let Some(stream) = self.view.streams().stream(origin) else { return false };
        self.services.broadcast.inbound.admits_at_once()
            && number == stream.next
            && stream.parts().copies_next()
    }

    /// Begins a new turn of the event loop. Each turn delivers only a limited number of broadcasts,
    /// and queues the remaining segments. This method continues with the queued segments.
    pub(super) fn begin_turn(&mut self) {
        self.services.broadcast.inbound.begin_turn();
        while let Some((from, segment)) = self.services.broadcast.inbound.pop() {
            self.adjust_flow();
            self.pass_segment(from, segment);
            self.drain();
        }
    }

    fn pass_segment(&mut self, from: SocketPeer, segment: Message) {
        match self.services.broadcast.backpressure.must_discard(&self.view, &self.events) {
            true => self.metrics.discarded_segments += 1,
            false => self.pass_message(from, segment),
        }
    }

    pub(super) fn adjust_flow(&mut self) {
        if let Some(request) =
            self.services.broadcast.backpressure.adjust(&self.view, &mut self.events)
        {
            self.request(request);
        }
    }
}
