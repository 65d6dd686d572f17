//! Seeds (*contacts* in this API): configured addresses through which a node joins its cluster.
//!
//! ```text
//! every period
//!   for each seed whose address belongs to no live member do
//!     if the seed's backoff has expired then
//!       ask the seed for its member list
//!       double the backoff, up to a maximum
//! ```
//!
//! Retries never stop. So after a partition, nodes that share a seed find each other again through
//! that seed. A node that already has a complete member list tries at most one seed per period.

use alloc::vec::Vec;

use rumormill_contract::{Peer, as_set};
use serde::{Deserialize, Serialize};

/// A node's seeds, each with its retry backoff.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
#[doc(alias = "seeds")]
pub struct Contacts<P: Peer> {
    #[serde(serialize_with = "as_set")]
    list: Vec<Seed<P>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Seed<P: Peer> {
    peer: P,
    pause: Pause,
}

/// Exponential backoff between retries.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[doc(alias = "backoff")]
pub struct Pause {
    /// The number of periods until the next retry.
    left: u8,
    /// The length of the last delay.
    length: u8,
}

impl Pause {
    /// Advances by one period. Returns whether the delay has expired.
    pub fn pass_period(&mut self) -> bool {
        self.left = self.left.saturating_sub(1);
        self.left == 0
    }

    /// Starts the next delay, twice as long, up to `longest`. Returns whether it has just reached
    /// that maximum.
    pub fn begin(&mut self, longest: u8) -> bool {
        let before = self.length;
        self.length = self.length.saturating_mul(2).clamp(1, longest.max(1));
        self.left = self.length;
        before < self.length && self.length == longest.max(1)
    }
}

impl<P: Peer> Contacts<P> {
    /// Creates a list of seeds that have not been tried yet.
    #[must_use]
    pub fn new(peers: impl IntoIterator<Item = P>) -> Self {
        let seed = |peer| Seed { peer, pause: Pause::default() };
        Self { list: peers.into_iter().map(seed).collect() }
    }

    /// Whether there are no seeds.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    /// Removes the seeds that match the predicate.
    pub fn remove(&mut self, is_needless: impl Fn(&P) -> bool) {
        self.list.retain(|seed| !is_needless(&seed.peer));
    }

    /// Advances by one period. Returns the seeds that are due for a retry.
    pub fn pass_period(&mut self, is_member: impl Fn(&P) -> bool) -> Vec<P> {
        let mut due = Vec::new();
        for seed in &mut self.list {
            if is_member(&seed.peer) {
                seed.pause = Pause::default();
            } else if seed.pause.pass_period() {
                due.push(seed.peer);
            }
        }
        due
    }

    /// Records an attempt to reach these seeds. Returns those whose backoff has just reached its
    /// maximum, to be reported to the application.
    pub fn tried(&mut self, tried: &[P], longest: u8) -> Vec<P> {
        let mut silent = Vec::new();
        for seed in &mut self.list {
            if tried.contains(&seed.peer) && seed.pause.begin(longest) {
                silent.push(seed.peer);
            }
        }
        silent
    }
}
