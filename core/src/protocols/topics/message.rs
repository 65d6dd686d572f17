//! The messages of [`topics`](super), and their encoding.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::cmp::Ordering;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::protocols::topics::batch::{self, Records};
use crate::protocols::topics::{Batch, MAX_PAYLOAD, MAX_SUBSCRIPTIONS, SubscriptionId};
use crate::subject::{Pattern, Subject};
use crate::unstable::fanout::Route;
use crate::wire::{Malformed, Reader, Wire, Writer};

/// The most gaps in a message: more than a window of the shortest publications, and a tally.
const MAX_GAPS: usize = 1 << 13;

/// The longest encoding of a peer.
const MAX_PEER: usize = 64;

/// In each, `version` is that of the sender's table, and `known` that of its copy of the receiver's.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the variants explain their fields")]
#[non_exhaustive]
pub enum Message {
    /// A message of the application.
    Publication(Publication),
    /// The publications from number `first` on, which have arrived by now or never will.
    Lost { first: u64, gaps: Vec<Gap> },
    /// A subscription was added, or without a pattern removed.
    Change { version: u64, id: SubscriptionId, pattern: Option<Pattern> },
    /// All subscriptions.
    Table { version: u64, entries: Vec<(SubscriptionId, Pattern)> },
    /// Requests an acknowledgement. The publications before number `sent` have left on the same path.
    Ask { version: u64, known: u64, sent: u64 },
    /// The publications before `received` are queued or reported, and those from `intact` on queued.
    Ack { version: u64, known: u64, intact: u64, received: u64 },
    /// Requests `Table`, `Lost`, or both.
    Repair { table: bool, gaps: bool },
    /// Stops or resumes the publications that match a subscription.
    Pause { id: SubscriptionId, on: bool },
    /// A publication that the receiver forwards, or that the sender has forwarded.
    #[doc(hidden)]
    Relayed(Box<Relayed>),
}

/// A message of the application on one link.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Publication {
    pub(super) head: Head,
    /// That of the first message.
    pub(super) topic: Subject,
    /// The payload is a batch of this many messages, with consecutive numbers.
    pub(super) count: u64,
    /// It ends the encoding, without a length.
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

/// What differs between the copies of a publication.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Head {
    pub(super) number: u64,
    /// Whether no earlier one is unacknowledged.
    pub(super) is_first: bool,
    /// Whether it requests an acknowledgement.
    pub(super) asks: bool,
    /// Whether an earlier one may take another way, and arrive later.
    pub(super) may_overtake: bool,
    /// The version of the receiver's table that it has matched.
    pub(super) version: u64,
}

/// A publication for the receiver, and for those on its route. Peers are encoded, since [`Message`] has no
/// parameter for their type.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Relayed {
    /// Empty if it is the sender.
    pub(crate) publisher: Bytes,
    pub(super) route: Route<Recipient>,
    /// The receiver's copy.
    pub publication: Publication,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Recipient {
    pub(super) peer: Bytes,
    pub(super) head: Head,
}

/// Publications that have matched this version of the receiver's table.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Gap {
    pub(super) version: u64,
    pub(super) topic: Option<Subject>,
    pub(super) count: u64,
}

/// The kinds below this one are a publication, with its two flags.
pub(crate) const LOST: u8 = 4;
const CHANGE: u8 = 5;
const TABLE: u8 = 6;
const ASK: u8 = 7;
const ACK: u8 = 8;
const REPAIR: u8 = 9;
const PAUSE: u8 = 10;
pub(crate) const BATCH: u8 = 11;
pub(crate) const RELAYED: u8 = 12;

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
        let (head, topic) = (Head::decode(frame)?, Subject::decode(frame)?);
        let (count, payload) = (frame.number()?, frame.tail(MAX_PAYLOAD)?);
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
