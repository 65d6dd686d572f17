//! [`ClusterCheck::eventually_silent`]: the property that a protocol stops sending.

use std::sync::Arc;

use rumormill_contract::{Peer, Protocol};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::Exploration;

use super::model::{FIRST_OWN, HostedWorld};
use super::rounds::catching;
use super::{CheckError, ClusterCheck};
use crate::ClusterProperty;

impl<P: Peer, X: Protocol<P>> ClusterCheck<P, X> {
    /// Adds the property that the nodes eventually stop sending the messages for which `is_chosen` is
    /// true. It fails if a fair run sends them for ever, even to a crashed node. Choose all messages but the
    /// periodic ones, such as heartbeats.
    ///
    /// `explore` decides the property as it does [`eventually_always`](Self::eventually_always). `sample`
    /// and `stress` do not check it, and their summaries say so.
    ///
    /// A storm of messages can die out in a bounded network. So the summary says if the
    /// [bound](Self::in_flight) has dropped any of the chosen messages.
    #[doc(alias("quiescence", "termination", "livelock"))]
    pub fn eventually_silent(
        self,
        name: &'static str,
        is_chosen: impl Fn(&X::Message) -> bool + Send + Sync + 'static,
    ) -> Self {
        let property = ClusterProperty::eventually_always(name, |_| true);
        self.properties([ClusterProperty { silenced: Some(Arc::new(is_chosen)), ..property }])
    }
}

impl<X: Protocol<ModelPeer>> ClusterCheck<ModelPeer, X> {
    /// Decides the "eventually silent" properties in a complete graph. `indices` has the index in
    /// `world_properties` of each verdict.
    pub(super) fn judge_silence(
        &self,
        world: &HostedWorld<X>,
        explored: &mut Exploration,
        indices: impl Iterator<Item = usize>,
    ) -> Result<(), CheckError> {
        for (verdict, index) in indices.enumerate() {
            let property = index.checked_sub(FIRST_OWN).and_then(|it| self.properties.get(it));
            if let Some(is_chosen) = property.and_then(|it| it.silenced.as_deref()) {
                explored
                    .judge_silence(verdict, &catching(|| Ok(world.classify_messages(is_chosen)))?);
            }
        }
        Ok(())
    }
}
