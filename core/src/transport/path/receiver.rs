//! The receiving end of a *path*, the reliable channel to one peer. It decides when to acknowledge
//! packets.

use core::time::Duration;

use bytes::Bytes;
use rumormill_protocols::protocols::path::{Ack, Data, ReceiveBuffer};

use super::ACK_DELAY;

#[derive(Default)]
pub(crate) struct Receiver {
    buffer: ReceiveBuffer,
    /// The serial number of the latest packet, and when that packet arrived. The next
    /// acknowledgement echoes this number.
    latest: (u64, Duration),
    ack_deadline: Option<Duration>,
}

impl Receiver {
    pub(crate) fn new(expects_bundles: bool) -> Self {
        Self { buffer: ReceiveBuffer::new(expects_bundles), ..Self::default() }
    }

    /// Takes a packet that asks for an acknowledgement; see [`ReceiveBuffer::receive`].
    pub(crate) fn on_packet(
        &mut self,
        now: Duration,
        serial: u64,
        data: Option<Data>,
        may_wait: bool,
        deliver: impl FnMut(Bytes),
    ) {
        // Delay the acknowledgement only if this packet is in order and no other packet is
        // unacknowledged (RFC 9000, 13.2).
        let is_in_order = data.as_ref().is_some_and(|data| self.buffer.is_in_order(data));
        let is_alone = is_in_order && self.ack_deadline.is_none();
        self.ack_deadline = Some(if is_alone { now + ACK_DELAY } else { now });
        self.latest = (serial, now);
        self.buffer.receive(data, may_wait, deliver);
    }

    /// Whether this chunk would be delivered at once.
    pub(crate) fn expects(&self, number: u64) -> bool {
        self.buffer.is_next(number)
    }

    pub(crate) fn buffered(&self) -> usize {
        self.buffer.buffered()
    }

    pub(crate) fn take_dropped(&mut self) -> u64 {
        self.buffer.take_dropped()
    }

    pub(crate) fn ack_deadline(&self) -> Option<Duration> {
        self.ack_deadline
    }

    /// The acknowledgement that is owed, if any. It then counts as sent.
    pub(crate) fn take_ack(&mut self, now: Duration) -> Option<Ack> {
        let (echo, arrived) = self.latest;
        self.ack_deadline.take().map(|_| self.buffer.ack(echo, now.saturating_sub(arrived)))
    }
}
