//! The history of the calls in a model-checked cluster. A *call* is a request whose caller waits
//! for an answer, which the protocol gives as a notice.
//!
//! Each node records its own calls, and keeps the records across restarts. Each record notes which
//! calls in the cluster had already been answered when this call began. Linearizability depends
//! only on this ordering, so the state stores nothing else about the timing of calls.

use rumormill_contract::{CallId, Effect, Protocol};
use serde::{Deserialize, Serialize};

use super::{HostedNode, Input};
use crate::ModelPeer;
use crate::world::Application;

/// The maximum number of calls. One step of a node handles at most 16 events. The first event may
/// answer all calls at once, and recording each answer takes one more event.
pub const MAX_CALLS: usize = 15;

/// A call that was made.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Call<N> {
    /// The index of the call's request, which is also its [`CallId`].
    pub index: u8,
    /// A bit for each call that had been answered when this call began.
    pub after: u32,
    /// Whether the caller still waits: false after the answer, or after a crash of the node.
    pub is_waiting: bool,
    /// The answer, once the call has one.
    pub answer: Option<N>,
}

/// The modelled application, which watches a node's notices. If a notice answers a call, the
/// application hands it back to the node as `Input::Answer`, so that the node records the answer.
pub struct Caller<X: Protocol<ModelPeer>>(pub fn(&X::Notice) -> Option<CallId>);

impl<X: Protocol<ModelPeer>> Application<HostedNode<X>> for Caller<X> {
    type State = ();

    fn on_effect(
        &self,
        _: ModelPeer,
        (): &mut (),
        effect: &Effect<'_, ModelPeer, HostedNode<X>>,
    ) -> Vec<Input<X>> {
        let Effect::Notify(notice) = effect else { return Vec::new() };
        Vec::from_iter(self.0(notice).map(|call| Input::Answer(call, notice.clone())))
    }
}
