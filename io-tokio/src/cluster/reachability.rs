//! Tests which members reach each other directly.
//!
//! ```
//! # use rumormill_tokio as rumormill;
//! use rumormill::cluster::{Cluster, MemoryNetwork};
//!
//! # #[tokio::main(flavor = "current_thread", start_paused = true)]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let network = MemoryNetwork::new(7);
//! # let seed = Cluster::builder().network(&network).join().await?;
//! # let cluster = Cluster::builder().network(&network).seed(seed.address()).join().await?;
//! let result = cluster.reachability().await?;
//! for finding in &result.findings {
//!     println!("{finding}");
//! }
//! assert!(result.is_healthy() && result.members.len() == 2);
//! # Ok(())
//! # }
//! ```

use std::sync::Arc;

use rumormill_core::cluster::endpoint::incompleteness::incompleteness;
pub use rumormill_core::cluster::reachability::*;
use tokio::sync::oneshot;

use super::{Cluster, ServiceError};

/// The calls that wait for the running test, and the result of the latest test.
#[derive(Default)]
pub(super) struct Tests {
    waiting: Vec<oneshot::Sender<Reachability>>,
    latest: Option<Arc<Reachability>>,
}

impl Tests {
    pub(super) fn complete(&mut self, result: Reachability) {
        // The application may have dropped a future.
        self.waiting.drain(..).for_each(|call| drop(call.send(result.clone())));
        self.latest = Some(Arc::new(result));
    }
}

impl Cluster {
    /// Lets the members probe each other directly, and explains the losses. This takes 5 to 12 s. Calls that
    /// overlap share one test. A node that cannot join gets a result, too, which is
    /// [incomplete](Reachability::incomplete).
    ///
    /// # Errors
    /// If the node is a client, runs in an overlay, or stops.
    pub async fn reachability(&self) -> Result<Reachability, ServiceError> {
        let starting = self.shared.retry(None, ServiceError::is_transient, |state, now| {
            state.endpoint.test_reachability(now)?;
            let (sender, receiver) = oneshot::channel();
            state.waiters.reachability.waiting.push(sender);
            Ok(receiver)
        });
        starting.await?.await.or(Err(ServiceError::Closed))
    }

    /// Why the node does not reach its whole cluster at the moment, for the agent's status.
    #[doc(hidden)]
    #[must_use]
    pub fn incompleteness(&self) -> Option<Incomplete> {
        incompleteness(&self.shared.lock().endpoint)
    }

    /// The result of this node's latest test, for the agent's status page.
    #[doc(hidden)]
    #[must_use]
    pub fn latest_reachability(&self) -> Option<Arc<Reachability>> {
        self.shared.lock().waiters.reachability.latest.clone()
    }
}
