//! The messages of the SWIM membership protocol.
//!
//! A node (the *prober*) checks a member by pinging it. If no ack arrives, it asks other members
//! (*relays*) to ping that member on its behalf, which is an *indirect probe*. A *record* is an
//! update about one member.

use alloc::vec::Vec;

use rumormill_contract::Peer;
use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use serde::{Deserialize, Serialize};

use crate::protocols::membership::record::Record;

/// The maximum number of records in a message.
///
/// This is more than a datagram of the default size can hold.
pub const MAX_RECORDS: usize = 64;

/// The maximum size of a message without its records, in bytes: kind (1), probe number (3), peer
/// (30, plus 1 spare), digest (5) and record count (1).
pub const OVERHEAD: usize = 1 + 3 + 31 + 5 + 1;

/// A membership message. Every kind can piggyback membership updates.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Message<P: Peer> {
    /// The message type.
    pub kind: Kind<P>,
    /// A hash of the sender's member list. It is 0 if the sender's list is incomplete. It is also 0
    /// in indirect probes, to keep them short.
    pub digest: u32,
    /// Membership updates, or a page of the sender's list.
    pub records: Vec<Record<P>>,
}

/// The type of a membership message.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Kind<P: Peer> {
    /// Gossip: carries only membership updates.
    News,
    /// Asks for an [`Ack`](Self::Ack).
    Ping {
        /// The sequence number of the probe.
        number: u16,
        /// The node that probes, if the sender only relays the ping.
        prober: Option<P>,
    },
    /// Acknowledges a ping. A relay forwards it to the prober.
    Ack {
        /// The sequence number of the probe.
        number: u16,
        /// The node that started the probe, if the ping was relayed.
        prober: Option<P>,
    },
    /// Requests an indirect probe: SWIM's ping-req.
    #[doc(alias = "ping-req")]
    Relay {
        /// The sequence number of the probe.
        number: u16,
        /// The destination of the ping.
        to: P,
    },
    /// Confirms a [`Relay`](Self::Relay) request: the relay has pinged the target. It is sent at
    /// once, before any ack, and shows the prober that the relay is reachable.
    Nack {
        /// The sequence number of the probe.
        number: u16,
    },
    /// Requests a page of the receiver's member list.
    Ask {
        /// The offset of the page in the list.
        at: u32,
    },
    /// A page of the sender's member list.
    Piece {
        /// The offset of this page.
        at: u32,
        /// The offset of the next page; 0 if this is the last one.
        next: u32,
    },
}

const GOSSIP: u8 = 0;
const PING: u8 = 1;
const ACK: u8 = 2;
const RELAYED_PING: u8 = 3;
const RELAYED_ACK: u8 = 4;
const RELAY: u8 = 5;
const NACK: u8 = 6;
const ASK: u8 = 7;
const PAGE: u8 = 8;

impl<P: Peer> Kind<P> {
    /// Whether the message belongs to an indirect probe.
    #[must_use]
    pub fn is_indirect(&self) -> bool {
        match self {
            Self::Ping { prober, .. } | Self::Ack { prober, .. } => prober.is_some(),
            Self::Relay { .. } | Self::Nack { .. } => true,
            Self::News | Self::Ask { .. } | Self::Piece { .. } => false,
        }
    }
}

impl<P: Peer> Wire for Kind<P> {
    fn encode(&self, frame: &mut Writer<'_>) {
        match self {
            Self::News => frame.byte(GOSSIP),
            Self::Ping { number, prober: None } => frame.value(&(PING, number)),
            Self::Ack { number, prober: None } => frame.value(&(ACK, number)),
            Self::Ping { number, prober: Some(it) } => frame.value(&(RELAYED_PING, number, it)),
            Self::Ack { number, prober: Some(it) } => frame.value(&(RELAYED_ACK, number, it)),
            Self::Relay { number, to } => frame.value(&(RELAY, number, to)),
            Self::Nack { number } => frame.value(&(NACK, number)),
            Self::Ask { at } => frame.value(&(ASK, at)),
            Self::Piece { at, next } => frame.value(&(PAGE, at, next)),
        }
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(match frame.byte()? {
            GOSSIP => Self::News,
            PING => Self::Ping { number: frame.value()?, prober: None },
            ACK => Self::Ack { number: frame.value()?, prober: None },
            RELAYED_PING => Self::Ping { number: frame.value()?, prober: Some(frame.value()?) },
            RELAYED_ACK => Self::Ack { number: frame.value()?, prober: Some(frame.value()?) },
            RELAY => Self::Relay { number: frame.value()?, to: frame.value()? },
            NACK => Self::Nack { number: frame.value()? },
            ASK => Self::Ask { at: frame.value()? },
            PAGE => Self::Piece { at: frame.value()?, next: frame.value()? },
            tag => return Err(Malformed::UnknownKind { tag }),
        })
    }
}

impl<P: Peer> Wire for Message<P> {
    fn encode(&self, frame: &mut Writer<'_>) {
        self.kind.encode(frame);
        frame.value(&self.digest);
        frame.list(&self.records, |frame, record| record.encode(frame));
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        let kind = Kind::decode(frame)?;
        let digest = frame.value()?;
        Ok(Self { kind, digest, records: frame.list(MAX_RECORDS, Record::decode)? })
    }
}
