//! The result of looking up seeds, whatever their source.
//!
//! Any address serves for joining. Only a *complete* result may make a node forget members, so each
//! source must say when its addresses may be only a part of its list.

use std::io;
use std::net::SocketAddr;

use tokio::task::JoinSet;

/// The most lookups that run at a time for one source. Each takes a thread, or two sockets.
const CONCURRENCY: usize = 16;

/// Why a seed has yielded no addresses, or perhaps not all of them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum SeedFault {
    /// The [file](super::seed::Seed::File) is missing, unreadable, empty or malformed.
    File,
    /// A name has no usable address, or its lookup has failed. It may be a line of a file, or the target of an
    /// SRV record.
    Lookup,
    /// The DNS server has answered only over UDP, where it may drop SRV records without saying so.
    UdpOnly,
}

/// The addresses of one source.
#[derive(Debug, Default)]
pub(crate) struct Found {
    pub(crate) usable: Vec<SocketAddr>,
    /// `None` if the addresses are complete.
    pub(crate) gap: Option<Gap>,
}

/// Why addresses may be missing.
#[derive(Debug)]
pub(crate) struct Gap {
    pub(crate) fault: SeedFault,
    pub(crate) error: io::Error,
}

impl Found {
    pub(crate) fn complete(usable: Vec<SocketAddr>) -> Self {
        Self { usable, gap: None }
    }

    pub(crate) fn nothing(fault: SeedFault, error: io::Error) -> Self {
        Self { usable: Vec::new(), gap: Some(Gap { fault, error }) }
    }

    /// Runs the lookups concurrently. The result is complete only if each of theirs is.
    pub(crate) async fn gather(lookups: Vec<impl Future<Output = Self> + Send + 'static>) -> Self {
        let mut waiting = lookups.into_iter();
        let mut running = JoinSet::new();
        let mut all = Self::default();
        loop {
            for lookup in waiting.by_ref().take(CONCURRENCY - running.len()) {
                running.spawn(lookup);
            }
            let Some(ended) = running.join_next().await else { return all };
            all.merge(ended.unwrap_or_else(|error| Self::from(Err(error.into()))));
        }
    }

    /// Of two gaps, keeps the graver one. Their texts break a tie, so that the order of the lookups changes no
    /// warning.
    pub(crate) fn merge(&mut self, other: Self) {
        self.usable.extend(other.usable);
        let gaps = self.gap.take().into_iter().chain(other.gap);
        self.gap = gaps.min_by_key(|it| (it.fault == SeedFault::UdpOnly, it.error.to_string()));
    }
}

impl From<io::Result<Vec<SocketAddr>>> for Found {
    fn from(lookup: io::Result<Vec<SocketAddr>>) -> Self {
        lookup.map_or_else(|error| Self::nothing(SeedFault::Lookup, error), Self::complete)
    }
}
