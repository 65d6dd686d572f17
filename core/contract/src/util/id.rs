//! Message ids.

use core::fmt;

use serde::{Deserialize, Serialize};

use crate::{Peer, wire_by_serde};

/// The id of a broadcast message: its origin and its sequence number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Id<P: Peer> {
    /// The node that broadcast the message.
    pub origin: P,
    /// The number of messages that the origin had broadcast before this one.
    pub sequence: u64,
}

/// Formats as `origin/sequence`, which keeps printed traces short.
impl<P: Peer> fmt::Debug for Id<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}/{}", self.origin, self.sequence)
    }
}

wire_by_serde!(<P> Id<P>);
