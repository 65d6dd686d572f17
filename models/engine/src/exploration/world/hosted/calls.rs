//! The history of the calls in a model-checked cluster. A *call* is a request whose caller waits
//! for an answer, which the protocol gives as a notice.
//!
//! Each node records its own calls, and keeps the records across restarts. Each record notes which
//! calls in the cluster had already been answered when this call began. Linearizability depends
//! only on this ordering, so the state stores nothing else about the timing of calls.

use serde::{Deserialize, Serialize};

/// The maximum number of calls. One step of a node handles at most 16 events. The first event may
/// answer all calls at once, and recording each answer takes one more event.
pub const MAX_CALLS: usize = 15;

/// A call that was made.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Call<N> {
    /// The index of the call's request, which is also its `CallId`.
    pub index: u8,
    /// A bit for each call that had been answered when this call began.
    pub after: u32,
    /// Whether the caller still waits: false after the answer, or after a crash of the node.
    pub is_waiting: bool,
    /// The answer, once the call has one.
    pub answer: Option<N>,
}
