//! Supplies a configured cluster size to other protocols, for example to compute a fanout.
//!
//! This layer takes the place of a size estimator when the size is known in advance.

use rumormill_contract::{Context, Never, Peer, Protocol};
use serde::{Deserialize, Serialize};

/// Reports the cluster size to other layers once, at start-up.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct FixedSize {
    /// The number of nodes in the cluster, this one included.
    pub size: u32,
}

/// The number of nodes in the cluster.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Notice(pub u32);

impl<P: Peer> Protocol<P> for FixedSize {
    type Message = Never;
    type Timer = Never;
    type Request = Never;
    type Notice = Notice;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        context.notify(Notice(self.size));
    }

    fn on_message(&mut self, _: &mut Context<'_, P, Self>, _: P, message: Never) {
        match message {}
    }
}
