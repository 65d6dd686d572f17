//! Anti-entropy for the member list: a node whose digest differs from another's pulls that node's
//! list, page by page.
//!
//! ```text
//! function Compare(q, digest, records)         ▷ With each message from q
//!   if digest ≠ Digest(list) then
//!     if the last copy was long ago, and q was unknown, or neither node has updates queued, or p
//!       has more than a message can hold, then send(ASK, 0) to q
//! function Ask(q, at)                          ▷ Receive a request from q
//!   send(PIECE, at, next, list[at..next]) to q
//! function Piece(q, at, next, records)
//!   merge each record; if next ≠ 0 then send(ASK, next) to q
//! ```
//!
//! The digest is a sum of hashes of incarnations and profile versions, so it does not depend on the
//! order of a list, and names no member. The first version of a profile is random, so different
//! lists have different digests.
//!
//! - **Joining** uses the same mechanism: a new node asks its seeds. Until it has a complete list,
//!   its digest is 0, and it copies the list of any member that sends it a message.
//! - **Merging** does too: a node meets a member of the other cluster, and each copies the other's
//!   list. They gossip what they learn to their own clusters.
//! - A failure or a suspicion that only a copied list reports is sent to the member, which refutes
//!   it if it runs. Until then it is suspected, but not in a merge: after a partition, each side has
//!   declared the other failed.

use serde::{Deserialize, Serialize};

use crate::Peer;

/// The state of member list synchronisation.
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
    /// Whether the entries are to be gossiped to the members that this node knew before.
    pub is_news: bool,
}

impl<P: Peer> Exchange<P> {
    /// Creates the state of a node that has no list yet.
    #[must_use]
    pub fn new() -> Self {
        Self { is_complete: false, copying: None, rest: 0 }
    }

    /// Handles a received page. Returns whether to request the next one.
    pub fn arrived(&mut self, page: Copying<P>, next: u32, rest: u8) -> bool {
        if let Some(current) = &self.copying
            && (current.at != page.at || !page.from.answers_for(&current.from))
        {
            return false;
        }
        let goes_on = next > page.at;
        if !goes_on {
            (self.is_complete, self.rest) = (true, rest);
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
