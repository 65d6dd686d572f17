//! The messages between endpoints: those of the machine, and those of the components beside it.
//!
//! The first byte selects the layer. Early 0.1.0 drops an [`Extension`] with a warning, so one is
//! sent only in reply to a later release, on request of the application, or to reach a silent member.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::path::Packet;
use crate::SocketPeer;
use crate::protocols::lifecycle::Stage;
use crate::protocols::negotiation::{self, ProtocolId};
use crate::protocols::{gauges, handover, map, queries, reach, topics};
use crate::stacks::standard::Message;
use crate::subject::Subject;
use crate::wire::{Malformed, Reader, Wire, Writer};

/// The number of the ping that announces a node which joins. No probe has it.
pub(crate) const ANNOUNCEMENT: u16 = u16::MAX;

/// The tags after those of the machine's layers.
const EXTENSION: u8 = 3;
pub(super) const PATH: u8 = 4;
const MAP: u8 = 5;
const TOPICS: u8 = 6;
const QUERIES: u8 = 7;
const GAUGES: u8 = 8;
const NEGOTIATION: u8 = 9;
const HOSTED: u8 = 10;
const HANDOVER: u8 = 11;

/// The longest message of a hosted protocol: a payload of 1 MiB, and its other fields.
pub(crate) const MAX_HOSTED: usize = (1 << 20) + (64 << 10);

#[derive(Clone, PartialEq, Debug)]
#[expect(clippy::large_enum_variant, reason = "a box would allocate for each message")]
pub(crate) enum Frame {
    Machine(Message<SocketPeer>),
    Extension(Extension),
    Path(Packet),
    Map(map::Message<SocketPeer>),
    Topics(topics::Message),
    Queries(queries::Message),
    Gauges(gauges::Message<SocketPeer>),
    Negotiation(negotiation::Message),
    /// An encoded message of a hosted protocol.
    Hosted(ProtocolId, Bytes),
    /// With the name of the placement. It goes only to members whose tags say that they serve that.
    Handover(Subject, handover::Message),
}

/// What the first bytes of an incomplete frame tell, as far as a memory limit depends on it.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) enum FrameKind {
    /// Of the map: a query, and what carries entries.
    Probes,
    Entries,
    /// Of topics.
    Publication,
    Gaps,
    Subscriptions,
    Other,
}

impl FrameKind {
    pub(super) fn of(beginning: &[u8]) -> Self {
        match *beginning {
            [MAP, map::QUERY, ..] => Self::Probes,
            [MAP, ..] => Self::Entries,
            [TOPICS, 0..topics::LOST | topics::BATCH | topics::RELAYED, ..] => Self::Publication,
            [TOPICS, topics::LOST, ..] => Self::Gaps,
            [TOPICS, ..] => Self::Subscriptions,
            _ => Self::Other,
        }
    }
}

/// New variants go to the end.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(crate) enum Extension {
    /// Answers the announcement of a node that joins.
    Status { stage: Stage, digest: u32, expected_size: Option<u32> },
    /// Confirms what applications have processed.
    Processing(reach::Message),
    /// Asks the receiver to pass a receipt on.
    Relay { to: SocketPeer, receipt: Receipt },
    /// A receipt of another node.
    Relayed { from: SocketPeer, receipt: Receipt },
    /// A receipt of the sender.
    Receipt(Receipt),
    /// Asks a node that looks for an earlier process at the sender's address whether it knows this seed.
    Inquiry { seed: SocketPeer },
    /// It does.
    Vouch { seed: SocketPeer },
}

/// An acknowledgement request or an acknowledgement that can travel through another member.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(crate) enum Receipt {
    Query { origin: SocketPeer, processed: bool, key: u64, number: u64 },
    Answer { processed: bool, key: u64, first: u64, next: u64 },
    WritesAsk(WritesAsk),
    WritesAck(WritesAck),
}

/// Asks for acknowledgements until the receiver has the first `have` writes of a writer, and has
/// stored the first `stored`.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(crate) struct WritesAsk {
    pub(crate) writer: u128,
    pub(crate) have: u64,
    pub(crate) stored: u64,
    /// Whether the writes should have arrived by now.
    pub(crate) is_retry: bool,
}

/// The sender has the first `have` writes of a writer. With a store, it has stored the first `stored`.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(crate) struct WritesAck {
    pub(crate) writer: u128,
    pub(crate) have: u64,
    pub(crate) stored: Option<u64>,
}

impl Wire for Frame {
    fn encode(&self, frame: &mut Writer<'_>) {
        match self {
            Self::Machine(message) => message.encode(frame),
            Self::Extension(extension) => {
                frame.byte(EXTENSION);
                frame.value(extension);
            }
            Self::Path(packet) => tagged(PATH, packet, frame),
            Self::Map(message) => tagged(MAP, message, frame),
            Self::Topics(message) => tagged(TOPICS, message, frame),
            Self::Queries(message) => tagged(QUERIES, message, frame),
            Self::Gauges(message) => tagged(GAUGES, message, frame),
            Self::Negotiation(message) => tagged(NEGOTIATION, message, frame),
            Self::Handover(placement, message) => {
                tagged(HANDOVER, placement, frame);
                message.encode(frame);
            }
            Self::Hosted(protocol, message) => {
                tagged(HOSTED, protocol, frame);
                frame.tail(message);
            }
        }
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        match () {
            () if frame.take_if(PATH) => Packet::decode(frame).map(Self::Path),
            () if frame.take_if(EXTENSION) => frame.value().map(Self::Extension),
            () if frame.take_if(MAP) => map::Message::decode(frame).map(Self::Map),
            () if frame.take_if(TOPICS) => topics::Message::decode(frame).map(Self::Topics),
            () if frame.take_if(QUERIES) => queries::Message::decode(frame).map(Self::Queries),
            () if frame.take_if(GAUGES) => gauges::Message::decode(frame).map(Self::Gauges),
            () if frame.take_if(NEGOTIATION) => Wire::decode(frame).map(Self::Negotiation),
            () if frame.take_if(HOSTED) => {
                Ok(Self::Hosted(Wire::decode(frame)?, frame.tail(MAX_HOSTED)?))
            }
            () if frame.take_if(HANDOVER) => {
                Ok(Self::Handover(Wire::decode(frame)?, Wire::decode(frame)?))
            }
            () => Message::decode(frame).map(Self::Machine),
        }
    }
}

/// Encodes a [`Frame::Path`] but for the bytes at its end, which it returns.
pub(super) fn encode_head<'a>(packet: &'a Packet, frame: &mut Writer<'_>) -> &'a [u8] {
    frame.byte(PATH);
    packet.encode_head(frame)
}

/// A [`Frame::Path`] alone. Most datagrams are that, and it is a fraction of the size.
pub(super) struct PathFrame(pub(super) Packet);

impl Wire for PathFrame {
    fn encode(&self, frame: &mut Writer<'_>) {
        tagged(PATH, &self.0, frame);
    }

    #[inline]
    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        if frame.take_if(PATH) { Packet::decode(frame).map(Self) } else { Err(Malformed::Garbled) }
    }
}

fn tagged(tag: u8, message: &impl Wire, frame: &mut Writer<'_>) {
    frame.byte(tag);
    message.encode(frame);
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use proptest::prelude::*;

    use super::*;
    use crate::Epoch;
    use crate::wire::{Header, Label, decode_frame, encode_frame, encode_header};

    proptest! {
        #[test]
        fn any_frame_of_hosting_is_refused_or_reads_back(
            tag in NEGOTIATION..=HOSTED,
            fields in "(\x00|\x01[\x00-\x02])?[\x00-\x02]?([\x01\x02][ab.*]{1,2}[\x00-\x7f]){0,2}",
        ) {
            let (bytes, mut again) = (Bytes::from([&[tag], fields.as_bytes()].concat()), Vec::new());
            let reader = &mut Reader::new(&bytes);
            if let Ok(frame) = Frame::decode(reader) {
                crate::wire::encode_message(&frame, &mut again);
                prop_assert_eq!(again, &bytes[..bytes.len() - reader.remaining()]);
            }
        }

        #[test]
        fn any_extension_is_refused_or_reads_back(kind in 0..8_u8, fields in prop::collection::vec(0..4_u8, 0..12)) {
            let label = Label::new("test").expect("it is short");
            let header = Header { label, from: Epoch(1), to: Epoch(2) };
            let (mut bytes, mut again) = (Vec::new(), Vec::new());
            encode_header(&header, &mut bytes);
            bytes.extend([EXTENSION, kind].into_iter().chain(fields));
            if let Ok((_, frame)) = decode_frame::<Frame>(&label, &bytes.clone().into()) {
                encode_frame(&header, &frame, &mut again);
                prop_assert_eq!(again, bytes);
            }
        }
    }
}
