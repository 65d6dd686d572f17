//! The messages of [`queries`](super), and their encoding.
//!
//! An *asker* sends a query to many members, the *responders*. A responder sends a short answer at
//! once. It only *offers* a long answer, which the asker *fetches* when it has room.

use bytes::Bytes;
use rumormill_contract::Ticks;
use rumormill_contract::subject::Subject;
use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use serde::{Deserialize, Serialize};

use crate::protocols::queries::{Answer, MAX_ERROR, MAX_PAYLOAD, QueryId};

/// The messages between askers and responders. `id` identifies the query at its asker.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the variants explain their fields")]
pub enum Message {
    /// The query. All of the asker's queries below `floor` have ended.
    Query { id: QueryId, floor: QueryId, timeout: Ticks, name: Subject, payload: Bytes },
    /// The asker is still waiting. `is_fetching` is set if it has already sent `Fetch`.
    Poll { id: QueryId, is_fetching: bool },
    /// Requests an answer that was announced by `Offer`.
    Fetch { id: QueryId },
    /// Tells the responder that it may discard the answer that it has offered.
    Done { id: QueryId },
    /// Answers a poll: the responder has not received the query, so the asker must resend it.
    Unknown { id: QueryId },
    /// Announces an answer of `length` bytes, which is too long to send unrequested. `is_lost` is
    /// set in reply to a poll with `is_fetching`. It tells the asker that the `Fetch` or the answer
    /// was lost, so that it fetches again.
    Offer { id: QueryId, length: u32, is_lost: bool },
    /// The answer.
    Answer { id: QueryId, answer: Answer },
}

const QUERY: u8 = 0;
const POLL: u8 = 1;
const FETCH: u8 = 2;
const DONE: u8 = 3;
const UNKNOWN: u8 = 4;
const OFFER: u8 = 5;
const VALUE: u8 = 6;
const ERROR: u8 = 7;
const NO_HANDLER: u8 = 8;
const SILENT: u8 = 9;

impl Wire for Message {
    fn encode(&self, frame: &mut Writer<'_>) {
        match self {
            Self::Query { id, floor, timeout, name, payload } => {
                frame.value(&(QUERY, id, floor, timeout));
                name.encode(frame);
                frame.tail(payload);
            }
            Self::Poll { id, is_fetching } => frame.value(&(POLL, id, is_fetching)),
            Self::Fetch { id } => frame.value(&(FETCH, id)),
            Self::Done { id } => frame.value(&(DONE, id)),
            Self::Unknown { id } => frame.value(&(UNKNOWN, id)),
            Self::Offer { id, length, is_lost } => frame.value(&(OFFER, id, length, is_lost)),
            Self::Answer { id, answer } => {
                let (kind, tail) = match answer {
                    Answer::Value(value) => (VALUE, &value[..]),
                    Answer::Error(text) => (ERROR, text.as_bytes()),
                    Answer::NoHandler => (NO_HANDLER, &[][..]),
                    Answer::Silent => (SILENT, &[][..]),
                };
                frame.value(&(kind, id));
                frame.tail(tail);
            }
        }
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        let (kind, id) = frame.value()?;
        let answer = |answer| Self::Answer { id, answer };
        Ok(match kind {
            QUERY => Self::Query {
                id,
                floor: frame.value()?,
                timeout: frame.value()?,
                name: Subject::decode(frame)?,
                payload: frame.tail(MAX_PAYLOAD)?,
            },
            POLL => Self::Poll { id, is_fetching: frame.value()? },
            FETCH => Self::Fetch { id },
            DONE => Self::Done { id },
            UNKNOWN => Self::Unknown { id },
            OFFER => Self::Offer { id, length: frame.value()?, is_lost: frame.value()? },
            VALUE => answer(Answer::Value(frame.tail(MAX_PAYLOAD)?)),
            ERROR => {
                let text = frame.tail(MAX_ERROR)?;
                answer(Answer::Error(str::from_utf8(&text).or(Err(Malformed::Garbled))?.into()))
            }
            NO_HANDLER => answer(Answer::NoHandler),
            SILENT => answer(Answer::Silent),
            tag => return Err(Malformed::UnknownKind { tag }),
        })
    }
}
