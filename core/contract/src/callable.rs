//! Protocols that answer calls.

use core::fmt::Debug;
use core::hash::Hash;

use serde::{Deserialize, Serialize};

use crate::{Peer, Protocol};

/// A protocol that answers calls. The application begins a call with a request. The protocol
/// answers with a *notice* (an output to the application) that has the same [`CallId`].
///
/// The hosting node delivers each answer to its caller instead of
/// queueing it as a notice. Late answers are dropped. The protocol is not told when a caller gives
/// up.
pub trait Callable<P: Peer>: Protocol<P> {
    /// What a caller asks for.
    type Operation: Clone + Eq + Hash + Debug + Send + Sync + 'static;
    /// What a caller gets back.
    type Answer: Clone + Eq + Hash + Debug + Send + Sync + 'static;

    /// The request that begins a call.
    fn request(call: CallId, operation: Self::Operation) -> Self::Request;

    /// The call that this notice ends, and its answer. `None` for any other notice.
    fn answer(notice: &Self::Notice) -> Option<(CallId, Self::Answer)>;
}

/// Identifies a call within one run of a node.
///
/// Ids count up from a 63-bit hash of the node's address and epoch (its start time). An answer with
/// an id from another node or an earlier run therefore matches no call, and is delivered as an
/// ordinary notice.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct CallId(pub u64);
