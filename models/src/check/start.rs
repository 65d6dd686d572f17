//! Creates the protocol state with which a node of a `ClusterCheck` starts or restarts.

use std::sync::Arc;

use rumormill_contract::record::Codec;

#[derive(Clone)]
pub(crate) struct Start<X> {
    /// Creates a node's initial state from the node's number.
    pub(crate) initial: Arc<dyn Fn(u32) -> X + Send + Sync>,
    /// The highest number that `initial` takes.
    pub(super) last_node: u32,
    /// Stores and recovers the state. Present if the protocol is durable.
    pub(crate) codec: Option<Codec<X>>,
    pub(crate) disk_loss: bool,
}

impl<X> Start<X> {
    pub(crate) fn new(initial: impl Fn(u32) -> X + Send + Sync + 'static) -> Self {
        Self { initial: Arc::new(initial), last_node: u32::MAX, codec: None, disk_loss: false }
    }

    pub(crate) fn recovers(&self) -> bool {
        self.codec.is_some() && !self.disk_loss
    }

    /// The state in which a node of the model starts. For a restart, `last` is the node's state at
    /// its crash.
    ///
    /// A durable protocol recovers the stored part of `last`, unless its disk is lost. That part is
    /// encoded and decoded, as on a real node. If this panics, the model reports a failure to
    /// recover.
    pub(crate) fn state(&self, node: u8, last: Option<&X>) -> X {
        let mut state = (self.initial)(node.into());
        if let (Some(codec), Some(last), false) = (&self.codec, last, self.disk_loss) {
            codec.transfer(last, &mut state).expect("its state cannot be stored");
        }
        state
    }
}
