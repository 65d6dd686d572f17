//! Anti-entropy for the member list. Messages carry a *digest*, a hash of the sender's list. A node
//! whose own digest differs pulls the sender's list, page by page. Below, `at` is the offset of a
//! page, and `next` is the offset of the following page, or 0 after the last one.
//!
//! ```text
//! on a message from node q with a different digest, unless a list was copied recently
//!   send(ASK, 0) to q if any of these holds:
//!     q has only just become a member
//!     neither node has updates left to gossip, so gossip will not repair the difference
//!     this node has more updates queued than fit into one message
//! on (ASK, at) from q
//!   send(PIECE, at, next, list[at..next]) to q
//! on (PIECE, at, next, records) from q
//!   merge each record; if next ≠ 0 then send(ASK, next) to q
//! ```
//!
//! The digest sums one hash per live member, so it does not depend on the order of the list. Each
//! hash covers the member's incarnation number and the version of its name and tags, but not its
//! address. Each member picks its first version at random, so different members hash differently.
//!
//! - **Joining** uses the same mechanism: a new node asks its seeds. Until it has a complete list,
//!   its digest is 0, and it copies the list of any member that sends it a message.
//! - **Merging two clusters** also uses this mechanism: a node meets a member of the other cluster,
//!   and each copies the other's list. They gossip what they learn to their own clusters.
//! - **Conflicting reports.** A copied list may report a live member as failed or suspected. The
//!   copying node tells that member, so that the member can refute the report. Normally the node
//!   also suspects the member. It does not while two clusters merge: each side of a healed
//!   partition has declared the other failed, so such reports mean little.

use rumormill_contract::Peer;
use serde::{Deserialize, Serialize};

/// The state of member list synchronization.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
#[doc(alias = "anti-entropy")]
pub struct Exchange<P: Peer> {
    /// Whether the node has received a complete list, or needs none.
    pub is_complete: bool,
    /// The transfer in progress.
    pub copying: Option<Copying<P>>,
    /// The remaining cooldown, in periods, during which a digest mismatch starts no transfer.
    pub rest: u8,
}

/// A member list transfer in progress.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Copying<P: Peer> {
    /// The node that has the list.
    pub from: P,
    /// The offset of the next page.
    pub at: u32,
    /// The number of periods spent waiting for that page.
    pub waited: u8,
    /// Whether to gossip the copied entries. This is the case when two clusters merge, since this
    /// node's own cluster does not know them yet.
    pub is_news: bool,
}

impl<P: Peer> Exchange<P> {
    /// Creates the state of a node that has no list yet.
    #[must_use]
    pub fn new() -> Self {
        Self { is_complete: false, copying: None, rest: 0 }
    }

    /// Handles a received page. Returns whether to request the next one. The last page starts a
    /// cooldown of `rest` periods.
    pub fn arrived(&mut self, page: Copying<P>, next: u32, rest: u8) -> bool {
        if let Some(current) = &self.copying
            && (current.at != page.at || !page.from.answers_for(&current.from))
        {
            return false;
        }
        let goes_on = next > page.at;
        if !goes_on {
            self.is_complete = true;
            self.rest = rest;
        }
        self.copying = goes_on.then_some(Copying { at: next, waited: 0, ..page });
        goes_on
    }

    /// Advances by one period. Returns the transfer if its page is overdue. After `timeout`
    /// periods the transfer is abandoned.
    pub fn pass_period(&mut self, timeout: u8) -> Option<Copying<P>> {
        self.rest = self.rest.saturating_sub(1);
        let copying = self.copying.as_mut()?;
        copying.waited += 1;
        if copying.waited > timeout {
            self.copying = None;
        }
        self.copying.filter(|copying| copying.waited > 1)
    }
}

impl<P: Peer> Default for Exchange<P> {
    fn default() -> Self {
        Self::new()
    }
}
