//! The messages of [`topics`](super), and their encoding.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::cmp::Ordering;

use bytes::Bytes;
use rumormill_contract::subject::{Pattern, Subject};
use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use serde::{Deserialize, Serialize};

use crate::protocols::fanout::Route;
use crate::protocols::topics::batch::{self, Records};
use crate::protocols::topics::{Batch, MAX_PAYLOAD, MAX_SUBSCRIPTIONS, SubscriptionId};

/// The maximum number of gaps in a `Lost` message. Each publication in a full send window may need
/// one gap. The publications that skip an unresponsive member need one more gap per topic.
const MAX_GAPS: usize = 1 << 13;

/// The longest encoding of a peer.
const MAX_PEER: usize = 64;

/// The messages between publishers and subscribers. Two fields recur:
///
/// - `version` is the version of the sender's subscription table.
/// - `known` is the version of the sender's copy of the receiver's table.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the variants explain their fields")]
pub enum Message {
    /// A message of the application.
    Publication(Publication),
    /// Lists the publications from number `first` on that will not be resent. If the receiver lacks
    /// any of them, it reports them to its application as missed.
    Lost { first: u64, gaps: Vec<Gap> },
    /// Adds a subscription, or removes it if there is no pattern.
    Change { version: u64, id: SubscriptionId, pattern: Option<Pattern> },
    /// The sender's whole subscription table.
    Table { version: u64, entries: Vec<(SubscriptionId, Pattern)> },
    /// Requests an acknowledgement. All publications before number `sent` should have arrived
    /// first.
    Ask { version: u64, known: u64, sent: u64 },
    /// Acknowledges the publications before number `received`. Those from `intact` on were all
    /// queued; earlier ones may have been reported as missed.
    Ack { version: u64, known: u64, intact: u64, received: u64 },
    /// Requests a `Table` message if `table` is set, and a `Lost` message and retransmissions if
    /// `gaps` is set.
    Repair { table: bool, gaps: bool },
    /// Stops or resumes the publications that match a subscription.
    Pause { id: SubscriptionId, on: bool },
    /// A publication that the receiver forwards, or that the sender has forwarded.
    Relayed(Box<Relayed>),
}

impl Message {
    /// The version of the receiver's table that the sender has at least.
    pub fn known_version(&self) -> u64 {
        match self {
            Self::Ask { known, .. } | Self::Ack { known, .. } => *known,
            Self::Publication(it) => it.head.version,
            Self::Lost { gaps, .. } => {
                let counted = gaps.iter().filter(|it| **it != Gap::UNMATCHED);
                counted.map(|it| it.version).max().unwrap_or(0)
            }
            _ => 0,
        }
    }
}

/// An application message, or a batch of them, on one *link*: from one publisher to one subscriber.
/// Each link has its own sequence numbers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Publication {
    pub(super) head: Head,
    /// The topic of the first message.
    pub(super) topic: Subject,
    /// The payload is a batch of this many messages, with consecutive numbers.
    pub(super) count: u64,
    /// The payload. It is encoded last, without a length prefix.
    pub payload: Bytes,
}

// Not derived: the order is public, and must not depend on the layout of the private fields.
impl Ord for Publication {
    fn cmp(&self, other: &Self) -> Ordering {
        let Self { head, topic, count, payload } = self;
        (head, topic, payload, count).cmp(&(
            &other.head,
            &other.topic,
            &other.payload,
            &other.count,
        ))
    }
}

impl PartialOrd for Publication {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// The header of a publication, which differs for each recipient.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Head {
    /// The sequence number of the first message on this link.
    pub(super) number: u64,
    /// Whether all earlier publications on this link are acknowledged.
    pub(super) is_first: bool,
    /// Whether the publisher requests an acknowledgement.
    pub(super) asks: bool,
    /// Whether this publication may overtake an earlier one that took another route.
    pub(super) may_overtake: bool,
    /// The version of the receiver's table against which the publisher matched the topic.
    pub(super) version: u64,
}

/// A publication for the receiver, which must also forward it to the members in `route`. Peers are
/// stored as encoded bytes, since [`Message`] is not generic over the peer type.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Relayed {
    /// The encoded publisher, or empty if the sender is the publisher.
    pub publisher: Bytes,
    pub(super) route: Route<Recipient>,
    /// The receiver's copy.
    pub publication: Publication,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Recipient {
    pub(super) peer: Bytes,
    pub(super) head: Head,
}

/// A run of publications that will not be delivered.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Gap {
    /// The version of the receiver's table against which the publisher matched the topic.
    pub(super) version: u64,
    /// The topic of the publications, or `None` if it is unknown.
    pub(super) topic: Option<Subject>,
    pub(super) count: u64,
}

impl Gap {
    /// Stands for all that a node has published before it got a member's first table. The gap takes
    /// one sequence number, so that it is repeated until the member acknowledges it.
    pub(super) const UNMATCHED: Self = Self { version: 0, topic: None, count: 1 };
}

/// The first tag that is not a single publication. Tags 0 to 3 encode a publication's flags
/// `is_first` and `asks`.
pub const LOST: u8 = 4;
const CHANGE: u8 = 5;
const TABLE: u8 = 6;
const ASK: u8 = 7;
const ACK: u8 = 8;
const REPAIR: u8 = 9;
const PAUSE: u8 = 10;
/// The first byte of an encoded [`Publication`].
pub const BATCH: u8 = 11;
/// The first byte of an encoded [`Relayed`].
pub const RELAYED: u8 = 12;

impl Wire for Message {
    fn encode(&self, frame: &mut Writer<'_>) {
        match self {
            Self::Publication(Publication { head, topic, count: 1, payload })
                if !head.may_overtake =>
            {
                head.encode(frame);
                topic.encode(frame);
                frame.tail(payload);
            }
            Self::Publication(publication) => {
                frame.byte(BATCH);
                publication.encode(frame);
            }
            Self::Relayed(relayed) => {
                frame.byte(RELAYED);
                frame.payload(&relayed.publisher);
                relayed.route.encode(frame, |frame, recipient| {
                    frame.payload(&recipient.peer);
                    recipient.head.encode(frame);
                });
                relayed.publication.encode(frame);
            }
            Self::Lost { first, gaps } => {
                frame.value(&(LOST, first));
                frame.list(gaps, |frame, gap| frame.value(gap));
            }
            Self::Change { version, id, pattern } => frame.value(&(CHANGE, version, id, pattern)),
            Self::Table { version, entries } => {
                frame.value(&(TABLE, version));
                frame.list(entries, |frame, entry| frame.value(entry));
            }
            Self::Ask { version, known, sent } => frame.value(&(ASK, version, known, sent)),
            Self::Ack { version, known, intact, received } => {
                frame.value(&(ACK, version, known, intact, received));
            }
            Self::Repair { table, gaps } => frame.value(&(REPAIR, table, gaps)),
            Self::Pause { id, on } => frame.value(&(PAUSE, id, on)),
        }
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(match frame.byte()? {
            flags @ ..LOST => Self::Publication(Publication {
                head: Head::decode_after(flags, frame)?,
                topic: Subject::decode(frame)?,
                count: 1,
                payload: frame.tail(MAX_PAYLOAD)?,
            }),
            LOST => {
                Self::Lost { first: frame.number()?, gaps: frame.list(MAX_GAPS, Reader::value)? }
            }
            CHANGE => {
                let (version, id, pattern) = frame.value()?;
                Self::Change { version, id, pattern }
            }
            TABLE => Self::Table {
                version: frame.number()?,
                entries: frame.list(MAX_SUBSCRIPTIONS, Reader::value)?,
            },
            ASK => {
                let (version, known, sent) = frame.value()?;
                Self::Ask { version, known, sent }
            }
            ACK => {
                let (version, known, intact, received) = frame.value()?;
                Self::Ack { version, known, intact, received }
            }
            REPAIR => Self::Repair { table: frame.value()?, gaps: frame.value()? },
            PAUSE => Self::Pause { id: frame.value()?, on: frame.value()? },
            BATCH => Self::Publication(Publication::decode(frame)?),
            RELAYED => Self::Relayed(Box::new(Relayed {
                publisher: frame.payload(MAX_PEER)?,
                route: Route::decode(frame, |frame| {
                    Ok(Recipient { peer: frame.payload(MAX_PEER)?, head: Head::decode(frame)? })
                })?,
                publication: Publication::decode(frame)?,
            })),
            tag => return Err(Malformed::UnknownKind { tag }),
        })
    }
}

impl Publication {
    pub(super) fn new(head: Head, batch: &Batch) -> Self {
        Self { head, topic: batch.topic.clone(), count: batch.count, payload: batch.bytes.clone() }
    }

    pub(super) fn size(&self) -> u64 {
        Records::new(&self.topic, self.count, &self.payload).size()
    }

    fn encode(&self, frame: &mut Writer<'_>) {
        self.head.encode(frame);
        self.topic.encode(frame);
        frame.number(self.count);
        frame.tail(&self.payload);
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        let head = Head::decode(frame)?;
        let topic = Subject::decode(frame)?;
        let count = frame.number()?;
        let payload = frame.tail(MAX_PAYLOAD)?;
        let is_valid = batch::is_valid(count, &payload);
        is_valid.then_some(Self { head, topic, count, payload }).ok_or(Malformed::Garbled)
    }
}

impl Head {
    fn encode(&self, frame: &mut Writer<'_>) {
        let flags =
            u8::from(self.is_first) | u8::from(self.asks) << 1 | u8::from(self.may_overtake) << 2;
        frame.value(&(flags, self.number, self.version));
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        Self::decode_after(frame.byte()?, frame)
    }

    fn decode_after(flags: u8, frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        let [is_first, asks, may_overtake] = [1, 2, 4].map(|flag| flags & flag != 0);
        Ok(Self { number: frame.number()?, is_first, asks, may_overtake, version: frame.number()? })
    }
}
