//! Searches of the catalogues of other nodes.

use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures_core::Stream;
use rumormill_core::cluster::Hit;
use rumormill_core::cluster::config::layers::MachineSettings;
use rumormill_protocols::protocols::search::{Failure, Mode};
use tokio::sync::mpsc;

use super::Cluster;

/// The hits of a search, as a [`Stream`]. It ends with the search, after about eight probe intervals.
#[derive(Debug)]
#[must_use = "a search that is dropped discards its hits"]
pub struct Search(mpsc::UnboundedReceiver<Hit>);

impl Cluster {
    /// Searches the [catalogues](super::ClusterBuilder::catalogue) of the other nodes. The query is
    /// flooded with a TTL of 7 and a fanout of 7.
    ///
    /// Search is best effort. Queries and hits are not retransmitted, and a hit that exceeds
    /// [`max_datagram`](super::Config::max_datagram) is dropped. Even without loss, a flood with
    /// the fanout `d` misses a given node of a large cluster with a probability of about `e^-d`.
    ///
    /// # Errors
    /// If the query is longer than 128 bytes, four searches run already, or the node has no neighbour.
    pub fn search(&self, query: impl Into<Bytes>) -> Result<Search, Failure> {
        // The fanout cannot exceed the configured degree, which is lower for a small view.
        let degree = self.config().search().degree.min(7);
        self.search_with(query, Mode::Flood { ttl: 7, degree })
    }

    /// As [`search`](Self::search), in another mode.
    ///
    /// A flood is fast, but sends many messages. Rings are cheap for an item that many nodes have.
    /// A walk has a fixed cost, but finds only such items.
    ///
    /// # Errors
    /// As for `search`, and if the mode exceeds the [limits](super::Config::search).
    pub fn search_with(&self, query: impl Into<Bytes>, mode: Mode) -> Result<Search, Failure> {
        self.shared.update(|state, now| {
            let (found, hits) = mpsc::unbounded_channel();
            state.waiters.searches.insert(state.endpoint.search(now, query, mode)?, found);
            Ok(Search(hits))
        })
    }
}

impl Search {
    /// Waits for the next hit. Cancel safe.
    pub async fn next(&mut self) -> Option<Hit> {
        self.0.recv().await
    }
}

impl Stream for Search {
    type Item = Hit;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Hit>> {
        self.0.poll_recv(context)
    }
}
