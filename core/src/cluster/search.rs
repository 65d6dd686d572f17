//! Searches of this node, and its answers to those of others.

use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::{Endpoint, Event, Member, Notice, Request};
use crate::SocketPeer;
use crate::protocols::search::{self, Failure, Mode};
use crate::rumor::Id;

/// Identifies a search of this node while it runs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct SearchId(u8);

/// The results that one node has for a search.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Hit {
    /// The node.
    pub from: Member,
    /// The length of the query's path to it.
    pub hops: u8,
    /// Its results.
    pub results: Vec<Bytes>,
}

impl Endpoint {
    /// Starts a search. [`Event::SearchHit`]s and one [`Event::SearchEnded`] follow.
    ///
    /// # Errors
    /// If query or mode exceed a limit, too many searches run, or the node has no neighbour.
    pub fn search(
        &mut self,
        now: Duration,
        query: impl Into<Bytes>,
        mode: Mode,
    ) -> Result<SearchId, Failure> {
        if self.standing().is_leaving() {
            return Err(Failure::NoNeighbor);
        }
        self.view.advance(now);
        // The machine runs only a few searches at a time, and refuses a tag that is in use.
        let tag = self.metrics.searches as u8;
        self.metrics.searches += 1;
        let failure = self.call(Request::search(tag, query.into(), mode), |notice| match notice {
            Notice::Search(search::Notice::Failed { failure, .. }) => Some(*failure),
            _ => None,
        });
        failure.map_or(Ok(SearchId(tag)), Err)
    }

    /// Answers an [`Event::SearchRequest`]; one without results needs no answer. Returns how many
    /// results were left out because they are too many, too long or too late.
    pub fn answer_search(&mut self, now: Duration, id: Id<SocketPeer>, results: Vec<Bytes>) -> u32 {
        self.view.advance(now);
        let left_out = self.call(Request::matches(id, results), |notice| match notice {
            Notice::Search(search::Notice::LeftOut { results, .. }) => Some(*results),
            _ => None,
        });
        left_out.unwrap_or_default()
    }

    pub(super) fn on_search(&mut self, notice: search::Notice<SocketPeer>) {
        use search::Notice::{Asked, Ended, Failed, LeftOut, Refused};
        match notice {
            Asked { id, text } => self.events.push(Event::SearchRequest { id, query: text }),
            search::Notice::Hit { tag, server, hops, results } => {
                let hit = Hit { from: self.view.describe(server), hops, results };
                self.events.push(Event::SearchHit(SearchId(tag), hit));
            }
            Ended { tag, .. } => self.events.push(Event::SearchEnded(SearchId(tag))),
            Refused { refusal, .. } => self.metrics.refuse(refusal),
            // The calls above return these.
            Failed { .. } | LeftOut { .. } => {}
        }
    }
}
