//! The history of the calls in a hosted world.
//!
//! Each host keeps its own calls, through restarts, and with each those of all nodes that were answered before it
//! began. That is all that linearizability depends on, so runs that differ in no more share their states.

use rumormill_core::{CallId, Effect, Protocol};
use serde::{Deserialize, Serialize};

use super::{Host, Input};
use crate::ModelPeer;
use crate::world::Application;

/// The most calls in a hosted world: one step can answer all of them.
pub(crate) const MAX_CALLS: usize = 15;

/// A call that was made.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Call<N> {
    /// The index of its request, and its [`CallId`].
    pub(crate) index: u8,
    /// A bit for each call that was answered before.
    pub(crate) after: u32,
    /// False after its answer, or a crash.
    pub(crate) is_waiting: bool,
    pub(crate) answer: Option<N>,
}

/// Tells a host which of its notices are answers.
pub(crate) struct Caller<X: Protocol<ModelPeer>>(pub(crate) fn(&X::Notice) -> Option<CallId>);

impl<X: Protocol<ModelPeer>> Application<Host<X>> for Caller<X> {
    type State = ();

    fn on_effect(
        &self,
        _: ModelPeer,
        (): &mut (),
        effect: &Effect<'_, ModelPeer, Host<X>>,
    ) -> Vec<Input<X>> {
        let Effect::Notify(notice) = effect else { return Vec::new() };
        Vec::from_iter(self.0(notice).map(|call| Input::Answer(call, notice.clone())))
    }
}
