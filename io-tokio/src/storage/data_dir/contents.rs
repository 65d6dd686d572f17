//! Distinguishes the two files of the data directory: one for the replicated map, and one for the
//! application's durable protocols.
//!
//! For each file, this module fetches the changes to store (a *commit*) from the node's `Endpoint`,
//! and reports the result back.

use std::fmt;
use std::time::Duration;

use rumormill_core::cluster::Endpoint;
use rumormill_core::cluster::endpoint::adapter::Adapter;
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::map::Commit;

use super::disk::Failure;
use crate::cluster::shared::State;

#[derive(Clone, Copy)]
pub(super) enum Contents {
    Map,
    /// The durable protocols, which have a file of their own.
    Protocols,
}

impl Contents {
    pub(super) fn file(self) -> &'static str {
        match self {
            Self::Map => "map.redb",
            Self::Protocols => "protocols.redb",
        }
    }

    pub(super) fn poll(self, state: &mut State) -> Option<Commit> {
        match self {
            Self::Map => state.endpoint.poll_commit(),
            Self::Protocols => state.protocol_commit.take().map(Commit::from),
        }
    }

    /// The size of the live records, which decides when the file is compacted.
    pub(super) fn size(self, endpoint: &Endpoint) -> u64 {
        match self {
            Self::Map => endpoint.map_status().bytes,
            // The protocols' records are not measured, so compaction depends only on the file's
            // length.
            Self::Protocols => 0,
        }
    }

    /// All records as one commit, to rewrite a lost file.
    pub(super) fn image(self, endpoint: &Endpoint) -> Commit {
        match self {
            Self::Map => endpoint.map_image().expect("it has a storage"),
            Self::Protocols => endpoint.protocol_image().into(),
        }
    }

    pub(super) fn report(self, state: &mut State, now: Duration, result: Result<(), &Failure>) {
        match self {
            Self::Map => state.endpoint.commit_finished(now, result.map_err(|it| it as _)),
            Self::Protocols => {
                // The endpoint may have queued a commit while a periodic file check was running. If
                // the check fails, the endpoint takes that as the failure of the queued commit, so
                // the commit must be discarded.
                state.protocol_commit = None;
                state.endpoint.protocol_commit_finished(now, result.map_err(Failure::to_string));
            }
        }
    }
}

impl fmt::Display for Contents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Map => "the map",
            Self::Protocols => "the state of the protocols",
        })
    }
}
