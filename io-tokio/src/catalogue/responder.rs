//! Answers search queries from a catalogue, on behalf of the search protocol's state machine.

use rumormill_contract::Peer;
use rumormill_protocols::protocols::search::{Notice, Request};
use serde::Serialize;

use super::{Catalogue, Found, QueryError};

/// Answers the queries of other nodes from a catalogue, and counts them.
#[derive(Clone, Debug)]
pub struct QueryResponder<C> {
    catalogue: C,
    counters: QueryCounters,
}

/// The counters of a [`QueryResponder`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct QueryCounters {
    /// Received queries.
    pub queries: u64,
    /// Queries that were answered because a title matched.
    pub answered: u64,
    /// Matching titles that were passed to the state machine.
    pub results: u64,
    /// Matching titles that were not sent because there were too many, or because they came too late.
    pub left_out: u64,
    /// Invalid queries, by reason.
    pub refused: RefusedQueries,
}

/// Invalid queries, by reason: see [`QueryError`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct RefusedQueries {
    /// Not valid UTF-8.
    pub not_text: u64,
    /// Without words.
    pub no_words: u64,
}

impl RefusedQueries {
    /// The sum of all reasons.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.not_text + self.no_words
    }
}

impl<C: Catalogue> QueryResponder<C> {
    /// Creates a responder that answers from this catalogue.
    #[must_use]
    pub fn of(catalogue: C) -> Self {
        Self { catalogue, counters: QueryCounters::default() }
    }

    /// Handles a notice of the state machine. Returns the request to send to the state machine, if any.
    pub fn hear<P: Peer>(&mut self, notice: &Notice<P>) -> Option<Request<P>> {
        match notice {
            Notice::Asked { id, text } => {
                let results = self.look_up(text)?.results;
                (!results.is_empty()).then_some(Request::Matches { id: *id, results })
            }
            Notice::LeftOut { results, .. } => {
                self.leave_out(*results);
                None
            }
            Notice::Hit { .. }
            | Notice::Ended { .. }
            | Notice::Failed { .. }
            | Notice::Refused { .. } => None,
        }
    }

    /// Counts results that the state machine did not send.
    pub(crate) fn leave_out(&mut self, results: u32) {
        self.counters.left_out += u64::from(results);
    }

    pub(crate) fn look_up(&mut self, query: &[u8]) -> Option<Found> {
        let counters = &mut self.counters;
        counters.queries += 1;
        match self.catalogue.find(query) {
            Ok(found) => {
                counters.answered += u64::from(!found.results.is_empty());
                counters.results += found.results.len() as u64;
                counters.left_out += found.more;
                return Some(found);
            }
            Err(QueryError::NotText) => counters.refused.not_text += 1,
            Err(QueryError::NoWords) => counters.refused.no_words += 1,
        }
        None
    }

    /// The current counters.
    #[must_use]
    pub fn asked(&self) -> QueryCounters {
        self.counters
    }
}

#[cfg(all(test, feature = "search"))]
mod tests {
    use rumormill_contract::bytes::Bytes;
    use rumormill_contract::rumor::Id;

    use super::*;
    use crate::catalogue::Memory;

    const ID: Id<u32> = Id { origin: 7, sequence: 3 };

    fn asked(query: &'static [u8]) -> Notice<u32> {
        Notice::Asked { id: ID, text: Bytes::from_static(query) }
    }

    #[test]
    fn queries_are_answered_if_a_title_matches_and_all_are_counted() {
        let mut responder =
            QueryResponder::of(Memory::of((0..10).map(|number| format!("song {number}"))));
        let results = vec![Bytes::from("song 4")];
        assert_eq!(responder.hear(&asked(b"4")), Some(Request::Matches { id: ID, results }));
        assert!(responder.hear(&asked(b"song")).is_some());
        for unanswered in [asked(b"dance"), asked(b"\xff"), asked(b""), asked(b" ")] {
            assert_eq!(responder.hear(&unanswered), None);
        }
        assert_eq!(responder.hear(&Notice::LeftOut { id: ID, results: 8 }), None);
        assert_eq!(responder.hear(&Notice::<u32>::Ended { tag: 1, servers: 0 }), None);
        let refused = RefusedQueries { not_text: 1, no_words: 2 };
        let expected =
            QueryCounters { queries: 6, answered: 2, results: 9, left_out: 2 + 8, refused };
        assert_eq!(responder.asked(), expected);
    }
}
