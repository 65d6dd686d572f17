//! Starts this node's searches, and turns the search protocol's notices into events.

use alloc::vec::Vec;

use bytes::Bytes;
use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::search::{self, Failure, Mode};

use crate::cluster::context::Cx;
use crate::cluster::{Event, Member, Notice, Request};

/// Identifies a search of this node while it runs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct SearchId(u8);

/// The results that one node has for a search.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Hit {
    /// The node.
    pub from: Member,
    /// The number of hops that the query took to reach the node.
    pub hops: u8,
    /// The node's results.
    pub results: Vec<Bytes>,
}

#[derive(Default)]
pub(crate) struct Searches {
    /// The tag for the next search. A tag is the number that identifies a search in the protocol's
    /// notices. Wrapping around is safe: the protocol runs only a few searches at a time, and
    /// refuses a tag that is in use.
    next_tag: u8,
}

impl Searches {
    /// Returns the request that starts a search.
    pub(crate) fn start(
        &mut self,
        cx: &mut Cx<'_>,
        query: Bytes,
        mode: Mode,
    ) -> Result<(SearchId, Request), Failure> {
        if cx.lifecycle.is_leaving() {
            return Err(Failure::NoNeighbor);
        }
        let tag = self.next_tag;
        self.next_tag = tag.wrapping_add(1);
        cx.metrics.searches += 1;
        Ok((SearchId(tag), Request::search(tag, query, mode)))
    }
}

pub(crate) fn failure(notice: &Notice) -> Option<Failure> {
    if let Notice::Search(search::Notice::Failed { failure, .. }) = notice {
        Some(*failure)
    } else {
        None
    }
}

pub(crate) fn left_out(notice: &Notice) -> Option<u32> {
    if let Notice::Search(search::Notice::LeftOut { results, .. }) = notice {
        Some(*results)
    } else {
        None
    }
}

pub(crate) fn on_notice(cx: &mut Cx<'_>, notice: search::Notice<SocketPeer>) {
    use search::Notice::{Asked, Ended, Failed, LeftOut, Refused};
    match notice {
        Asked { id, text } => cx.events.push(Event::SearchRequest { id, query: text }),
        search::Notice::Hit { tag, server, hops, results } => {
            let hit = Hit { from: cx.view.describe(server), hops, results };
            cx.events.push(Event::SearchHit(SearchId(tag), hit));
        }
        Ended { tag, .. } => cx.events.push(Event::SearchEnded(SearchId(tag))),
        Refused { refusal, .. } => cx.metrics.refuse(refusal),
        // `Endpoint::search` and `Endpoint::answer_search` return these directly.
        Failed { .. } | LeftOut { .. } => {}
    }
}
