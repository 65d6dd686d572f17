//! The frames that endpoints exchange. A frame carries a message of the protocol stack, of a
//! service, or of a *path* (the reliable channel to one peer).
//!
//! The first byte selects the layer.

pub(crate) mod reachability;

use alloc::boxed::Box;

use arrayvec::ArrayVec;
use bytes::Bytes;
use rumormill_contract::SocketPeer;
use rumormill_contract::subject::Subject;
use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use rumormill_protocols::protocols::currency::{Report, Watermark};
use rumormill_protocols::protocols::lifecycle::Stage;
use rumormill_protocols::protocols::negotiation::{self, ProtocolId};
use rumormill_protocols::protocols::streams::{Head, MAX_HEADS};
use rumormill_protocols::protocols::{
    ages, collecting, gauges, handover, map, queries, reach, replacement, topics,
};
use rumormill_protocols::stacks::standard::Message;
use serde::{Deserialize, Serialize};

use super::path::Packet;

/// The ping number with which a joining node announces itself. Ordinary probes never use this
/// number.
pub(crate) const ANNOUNCEMENT: u16 = u16::MAX;

/// The first bytes of frames. The values 0 to 2 belong to the layers of the protocol stack.
const EXTENSION: u8 = 3;
pub(super) const PATH: u8 = 4;
const MAP: u8 = 5;
const TOPICS: u8 = 6;
const QUERIES: u8 = 7;
const GAUGES: u8 = 8;
const NEGOTIATION: u8 = 9;
const HOSTED: u8 = 10;
const HANDOVER: u8 = 11;
const COLLECTING: u8 = 12;
const REACHABILITY: u8 = 13;

/// The maximum size of a hosted protocol's message: 1 MiB of payload, plus 64 KiB for other fields.
pub(crate) const MAX_HOSTED: usize = (1 << 20) + (64 << 10);

/// The most entries in a message about ages.
pub(crate) const MAX_AGES: usize = 32;

#[derive(Clone, PartialEq, Debug)]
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
    /// A message about handing over shards of the named *placement* (an assignment of shards to
    /// members). It goes only to members that take part in that placement, or that can relay it.
    Handover(Subject, handover::Envelope<SocketPeer>),
    Collecting(collecting::Message<SocketPeer>),
    Reachability(reachability::Message),
}

/// The kind of an incomplete frame, as its first bytes show. With a memory limit, the kind decides
/// how large the frame may grow.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) enum FrameKind {
    /// An anti-entropy query of the map.
    MapQuery,
    /// Any other message of the map.
    Entries,
    /// A publication, or a batch of publications.
    Publication,
    /// A report of lost publications.
    Gaps,
    /// Any other message of topics.
    Subscriptions,
    Other,
}

impl FrameKind {
    pub(super) fn of(beginning: &[u8]) -> Self {
        match *beginning {
            [MAP, map::QUERY, ..] => Self::MapQuery,
            [MAP, ..] => Self::Entries,
            [TOPICS, 0..topics::LOST | topics::BATCH | topics::RELAYED, ..] => Self::Publication,
            [TOPICS, topics::LOST, ..] => Self::Gaps,
            [TOPICS, ..] => Self::Subscriptions,
            _ => Self::Other,
        }
    }
}

/// Small control messages. Append new variants, since their order is the wire format.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub(crate) enum Extension {
    /// Answers the announcement of a node that joins.
    Status { stage: Stage, digest: u32, expected_size: Option<u32> },
    /// Requests or carries an acknowledgement that an application has processed broadcasts.
    Processing(reach::Message),
    /// Asks the receiver to pass a receipt on.
    Relay { to: SocketPeer, receipt: Receipt },
    /// A receipt that the sender relays for `from`.
    Relayed { from: SocketPeer, receipt: Receipt },
    /// A receipt that is sent directly, without a relay.
    Receipt(Receipt),
    /// Asks whether the receiver knows this seed.
    ///
    /// A node may receive datagrams meant for an earlier process at its address. It then sends this
    /// inquiry to their sender, to find out whether both belong to the same cluster.
    Inquiry { seed: SocketPeer },
    /// Answers an `Inquiry`: the sender knows this seed.
    Vouch { seed: SocketPeer },
    /// Announces the sender's writes to the map, and asks for a `MapReport`. A poll is a *survey* if
    /// its sender is leaving. A survey may also ask about the writes of another node.
    MapPoll { watermark: Watermark, is_survey: bool },
    /// Answers a `MapPoll`.
    MapReport { report: Report, is_survey: bool },
    /// Asks how long ago these members failed or left.
    AgesAsk(Box<ArrayVec<ages::Entry<SocketPeer>, MAX_AGES>>),
    /// Answers an `AgesAsk`.
    Ages(Box<ArrayVec<ages::Age<SocketPeer>, MAX_AGES>>),
    /// A message between a member and a joiner that replaces a crashed member.
    Replacement(replacement::Message),
    /// The sender has dropped writes to the map that were meant for the receiver. The wire format has a
    /// flag here, which receivers ignore.
    MapSkipped { reserved: bool },
    /// Tells a collector that an update of the sender was delayed. Unless `is_late`, the update only had to
    /// be retransmitted.
    Complaint { is_late: bool },
    /// The sender asks the receiver to choose another collector.
    Resignation,
    /// A digest of some broadcast streams, with a fingerprint of all streams.
    Digest { fingerprint: u64, heads: Box<ArrayVec<Head<SocketPeer>, MAX_HEADS>> },
}

/// An acknowledgement request or an acknowledgement that can travel through another member.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(crate) enum Receipt {
    Query {
        origin: SocketPeer,
        processed: bool,
        key: u64,
        number: u64,
    },
    Answer {
        processed: bool,
        key: u64,
        first: u64,
        next: u64,
    },
    WritesAsk(WritesAsk),
    WritesAck(WritesAck),
    /// Takes the place of `WritesAck` while the sender is leaving. Releases before 0.2 cannot read it.
    LeavingAck(WritesAck),
}

/// Asks the receiver to acknowledge `writer`'s writes to the replicated map. `have` is the number
/// of writes that the receiver should have received. `stored` is the number that it should have on
/// disk. The request stays in effect until both numbers are reached.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(crate) struct WritesAsk {
    pub(crate) writer: u128,
    pub(crate) have: u64,
    pub(crate) stored: u64,
    /// Whether this request repeats an earlier one. The writes should then have arrived, so a
    /// receiver that lacks them starts anti-entropy.
    pub(crate) is_retry: bool,
}

/// Acknowledges that the sender has received the first `have` writes of `writer`, and has the first
/// `stored` on disk. `stored` is `None` if the sender has no store.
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
            Self::Collecting(message) => tagged(COLLECTING, message, frame),
            Self::Reachability(message) => tagged(REACHABILITY, message, frame),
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
            () if frame.take_if(COLLECTING) => Wire::decode(frame).map(Self::Collecting),
            () if frame.take_if(REACHABILITY) => Wire::decode(frame).map(Self::Reachability),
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

/// Encodes a [`Frame::Path`] except for its trailing payload, which it returns.
pub(super) fn encode_head<'a>(packet: &'a Packet, frame: &mut Writer<'_>) -> &'a [u8] {
    frame.byte(PATH);
    packet.encode_head(frame)
}

/// Decodes only a [`Frame::Path`]. Most datagrams are such frames, and this type is much smaller
/// than `Frame`.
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
    use rumormill_contract::Epoch;
    use rumormill_contract::wire::{Header, Label, decode_frame, encode_frame, encode_header};

    use super::*;

    proptest! {
        #[test]
        fn any_frame_of_hosting_is_refused_or_reads_back(
            tag in NEGOTIATION..=HOSTED,
            fields in "(\x00|\x01[\x00-\x02])?[\x00-\x02]?([\x01\x02][ab.*]{1,2}[\x00-\x7f]){0,2}",
        ) {
            let (bytes, mut again) = (Bytes::from([&[tag], fields.as_bytes()].concat()), Vec::new());
            let reader = &mut Reader::new(&bytes);
            if let Ok(frame) = Frame::decode(reader) {
                rumormill_contract::wire::encode_message(&frame, &mut again);
                prop_assert_eq!(again, &bytes[..bytes.len() - reader.remaining()]);
            }
        }

        #[test]
        fn any_extension_is_refused_or_reads_back(kind in 0..17_u8, fields in prop::collection::vec(0..4_u8, 0..12)) {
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
