//! The messages of [`topics`](super), and their encoding.

use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::protocols::topics::{MAX_PAYLOAD, MAX_SUBSCRIPTIONS, SubscriptionId};
use crate::subject::{Pattern, Subject};
use crate::wire::{Malformed, Reader, Wire, Writer};

/// The most gaps in a message: more than a window of the shortest publications, and a tally.
const MAX_GAPS: usize = 1 << 13;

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
    /// Requests an acknowledgement. The publications before number `sent` have left.
    Ask { version: u64, known: u64, sent: u64 },
    /// The publications before `received` are queued or reported, and those from `intact` on queued.
    Ack { version: u64, known: u64, intact: u64, received: u64 },
    /// Requests `Table`, `Lost`, or both.
    Repair { table: bool, gaps: bool },
    /// Stops or resumes the publications that match a subscription.
    Pause { id: SubscriptionId, on: bool },
}

/// A message of the application on one link.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Publication {
    pub(super) number: u64,
    /// Whether no earlier one is unacknowledged.
    pub(super) is_first: bool,
    /// Whether it requests an acknowledgement.
    pub(super) asks: bool,
    /// The version of the receiver's table that it has matched.
    pub(super) version: u64,
    pub(super) topic: Subject,
    /// It ends the encoding, without a length.
    pub payload: Bytes,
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

impl Wire for Message {
    fn encode(&self, frame: &mut Writer<'_>) {
        match self {
            Self::Publication(Publication { number, is_first, asks, version, topic, payload }) => {
                frame.value(&(u8::from(*is_first) | u8::from(*asks) << 1, number, version));
                topic.encode(frame);
                frame.tail(payload);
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
                is_first: flags & 1 != 0,
                asks: flags & 2 != 0,
                number: frame.number()?,
                version: frame.number()?,
                topic: Subject::decode(frame)?,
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
            tag => return Err(Malformed::UnknownKind { tag }),
        })
    }
}
