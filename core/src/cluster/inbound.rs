//! Dispatches frames, and lets probes and acknowledgements overtake bulk data.
//!
//! A segment holds up to some hundred short messages, and a sender's window some hundred segments.
//! To deliver them all takes longer than a short probe timeout. So the node delivers a limited
//! number of messages between two calls of `handle_timeout`, and further segments wait here.

use alloc::collections::VecDeque;

use super::Endpoint;
use crate::stacks::standard::{Message, Standard};
use crate::transport::frame::{Extension, Frame, Receipt};
use crate::{Event, Protocol, SocketPeer};

/// The messages after which a turn ends. Our choice: they take less than a millisecond.
const TURN: u64 = 1024;

/// The most segments that wait. Our choice: as many as a socket's buffer holds.
const CAPACITY: usize = 4096;

#[derive(Default)]
pub(super) struct Inbound {
    waiting: VecDeque<(SocketPeer, Message<SocketPeer>)>,
    /// The number of delivered messages at the start of this turn.
    turn_began: u64,
}

impl Inbound {
    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Whether paths should accept no more chunks. Those that they have accepted still fit.
    pub(super) fn is_full(&self) -> bool {
        self.waiting.len() >= CAPACITY / 2
    }
}

impl Endpoint {
    pub(super) fn receive(&mut self, from: SocketPeer, frame: Frame) {
        match frame {
            Frame::Machine(message) => self.receive_message(from, message),
            // The transport has unpacked it.
            Frame::Path(_) => {}
            Frame::Map(message) => self.on_map_message(from, message),
            Frame::Topics(message) => self.on_topics_message(from, message),
            Frame::Queries(message) => self.on_queries_message(from, message),
            Frame::Gauges(message) => self.on_gauges_message(from, message),
            Frame::Extension(
                it @ (Extension::Status { .. }
                | Extension::Inquiry { .. }
                | Extension::Vouch { .. }),
            ) => self.lifecycle.on_extension(&self.view, &mut self.transport, from, it),
            Frame::Extension(Extension::Processing(message)) => {
                self.process(Event::Message { from, message });
            }
            Frame::Extension(Extension::Relay { to, receipt }) => self.on_relay(from, to, receipt),
            Frame::Extension(Extension::Relayed { from: origin, receipt }) => {
                self.on_relayed(from, origin, receipt);
            }
            Frame::Extension(Extension::Receipt(receipt)) => match receipt {
                Receipt::WritesAsk(ask) => self.on_writes_ask(from, ask),
                Receipt::WritesAck(ack) => self.on_writes_ack(from, ack),
                Receipt::Query { .. } | Receipt::Answer { .. } => {}
            },
        }
    }

    pub(super) fn receive_message(&mut self, from: SocketPeer, mut message: Message<SocketPeer>) {
        let Some(from) = self.lifecycle.on_message(
            &self.view,
            &mut self.transport,
            (&mut self.events, &mut self.metrics),
            from,
            &mut message,
        ) else {
            return;
        };
        if !Standard::is_reliable(&message) {
            self.pass_message(from, message);
        } else if self.inbound.is_empty() && !self.is_turn_over() {
            self.receive_segment(from, message);
        } else if self.inbound.waiting.len() < CAPACITY {
            self.inbound.waiting.push_back((from, message));
        } else {
            self.metrics.discarded_segments += 1;
        }
    }

    pub(super) fn begin_turn(&mut self) {
        self.inbound.turn_began = self.metrics.delivered;
        while !self.is_turn_over()
            && let Some((from, segment)) = self.inbound.waiting.pop_front()
        {
            self.adjust_flow();
            self.receive_segment(from, segment);
            self.drain();
        }
    }

    fn is_turn_over(&self) -> bool {
        self.metrics.delivered - self.inbound.turn_began >= TURN
    }

    fn receive_segment(&mut self, from: SocketPeer, segment: Message<SocketPeer>) {
        if self.must_discard() {
            self.metrics.discarded_segments += 1;
        } else {
            self.pass_message(from, segment);
        }
    }
}
