//! The JSON request and responses of a *query*, which asks members to run a named handler and
//! collects their replies.

use rumormill_tokio::cluster::queries;
use serde::{Deserialize, Serialize};

use super::data::Data;
use super::freshness::Staleness;
use super::selection::{Named, Selection};

/// Asks members to run their handler of this name.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Query {
    pub name: String,
    #[serde(flatten)]
    pub payload: Data,
    #[serde(flatten)]
    pub to: Selection,
}

/// A line of the response to a [`Query`].
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum Progress {
    /// The reply of one member. Every member that was asked has such a line.
    Reply(Reply),
    /// The last line.
    EndOfReplies {
        /// The number of members that were not asked, because they have failed.
        failed: u32,
        /// Set if this node's member list may be stale, so that some members may not have been
        /// asked.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        stale: Option<Staleness>,
    },
}

/// One member's reply to a query.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Reply {
    #[serde(flatten)]
    pub from: Named,
    #[serde(flatten)]
    pub answer: Answer,
}

/// The JSON form of [`queries::Answer`].
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(tag = "answer", rename_all = "snake_case")]
pub enum Answer {
    Value(Data),
    Error { reason: String },
    NoHandler,
    Silent,
}

impl From<queries::Reply> for Reply {
    fn from(reply: queries::Reply) -> Self {
        let answer = match reply.answer {
            queries::Answer::Value(value) => Answer::Value(Data(value)),
            queries::Answer::Error(reason) => Answer::Error { reason },
            queries::Answer::NoHandler => Answer::NoHandler,
            _ => Answer::Silent,
        };
        Self { from: Named::from(&reply.from), answer }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rumormill_tokio::cluster::MAX_MESSAGE;

    use super::*;
    use crate::protocol::line;
    use crate::protocol::request::{LONGEST, Request};

    fn request(payload: Vec<u8>) -> String {
        let (payload, to) = (Data(payload.into()), Selection::default());
        line(&Request::Query(Query { name: "a".into(), payload, to }))
    }

    proptest! {
        #[test]
        fn payloads_and_replies_are_read_as_they_were_written(
            bytes in prop_oneof![any::<Vec<u8>>(), any::<String>().prop_map(Vec::from)],
        ) {
            let read = serde_json::from_str(&request(bytes.clone()))?;
            prop_assert!(matches!(read, Request::Query(query) if query.payload.0 == bytes));

            let from = Named { peer: "127.0.0.1:1#2".into(), name: String::new() };
            let answer = Answer::Value(Data(bytes.into()));
            let written = line(&Progress::Reply(Reply { from, answer: answer.clone() }));
            let read = serde_json::from_str(&written)?;
            prop_assert!(matches!(read, Progress::Reply(reply) if reply.answer == answer));
        }
    }

    #[test]
    fn every_payload_fits_into_the_longest_request() {
        for byte in [0, b'"', 0xff] {
            assert!(request(vec![byte; MAX_MESSAGE]).len() <= LONGEST);
        }
    }
}
