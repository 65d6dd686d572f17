//! Prevents two clusters from merging by accident when an address is reused.
//!
//! A node keeps trying to reach failed members, and members that it *remembers* from before its own
//! restart. Such an attempt is a *recall*, and it reaches whichever process has the address now.
//! That process may be the restarted member, which needs to find its cluster. It may also belong to
//! another cluster, and answering would then merge the two clusters. A node therefore answers only
//! if it has evidence that the sender belongs to its own cluster. Its *seeds*, the configured
//! addresses through which it joins, provide such evidence:
//!
//! ```text
//! on a recall from node q
//!   if q is on the member list or is a seed: answer
//!   else if the recall names this node, and this node remembers q: answer
//!   else if this node has no seeds
//!     if the recall names a different node: ignore q
//!     else if this node has not joined a cluster: answer
//!     else if q remembers this node by name, and this node's own remembered members
//!       have not all returned: answer
//!   else if this node has not joined, or q remembers this node by name
//!     send(INQUIRY, seed) to q for each seed, up to MAX_INQUIRIES seeds
//!   in all other cases: ignore q
//! on INQUIRY about a seed
//!   if this node knows the seed's address: reply with VOUCH
//! on VOUCH from q about a seed of this node
//!   unless this node is leaving: fetch the member list from q
//! ```
//!
//! Different clusters often use the same node names, so a matching name alone is never sufficient
//! evidence. A node that is contacted as a configured seed always answers, which lets operators
//! merge two clusters on purpose.

use alloc::string::String;

use serde::{Deserialize, Serialize};

/// An attempt to reach the process that was at an address.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Recall {
    /// The name of the process that the sender is looking for. `None` if the message has
    /// no name.
    pub name: Option<String>,
    /// True if the sender knows the process only from before the sender's own restart. False if the
    /// process is on the sender's member list, as failed.
    pub is_remembered: bool,
}

/// How strong the evidence is that the sender and the receiver of a recall belong to the same
/// cluster.
pub(super) enum Evidence {
    Enough,
    Against,
    /// The evidence is inconclusive, so the receiver asks whether the sender knows its seeds.
    Open,
}

/// The receiver of a recall.
pub(super) struct Recipient<'a> {
    pub(super) name: &'a str,
    /// Whether the receiver has no seeds.
    pub(super) is_founder: bool,
    pub(super) has_joined: bool,
    /// Whether members from before the receiver's restart are still absent.
    pub(super) awaits_members: bool,
    /// Whether the sender is on the receiver's list, or is one of its seeds.
    pub(super) knows_sender: bool,
    pub(super) remembers_sender: bool,
}

impl Recipient<'_> {
    pub(super) fn evidence_for(&self, Recall { name, is_remembered }: &Recall) -> Evidence {
        let Self { is_founder, has_joined, .. } = *self;
        let is_other = name.as_ref().is_some_and(|it| it != self.name);
        // Both nodes may have restarted, and each may be looking for the members that it remembers.
        // If the sender has a new address, the receiver cannot recognise it. But the sender may
        // well be one of the members that the receiver still misses.
        let is_awaited = *is_remembered && !self.name.is_empty() && self.awaits_members;
        match () {
            () if self.knows_sender => Evidence::Enough,
            () if is_other && (is_founder || has_joined) => Evidence::Against,
            () if !is_other && self.remembers_sender => Evidence::Enough,
            () if is_founder && (!has_joined || is_awaited) => Evidence::Enough,
            () if has_joined && (is_founder || !is_remembered) => Evidence::Against,
            () => Evidence::Open,
        }
    }
}
