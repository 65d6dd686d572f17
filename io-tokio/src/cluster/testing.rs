//! Tests a whole application under faults, in simulated time.
//!
//! [`FaultTest`] starts the application's nodes, and injects random faults from a seed. To inject
//! a particular fault, call the [`MemoryNetwork`](super::MemoryNetwork) directly.
//!
//! ```
//! # use rumormill_tokio as rumormill;
//! use std::time::Duration;
//!
//! use rumormill::cluster::testing::{FaultTest, TestFailure};
//!
//! // Each seed needs a new runtime, with one thread and paused time.
//! #[tokio::main(flavor = "current_thread", start_paused = true)]
//! async fn run(seed: u64) -> Result<(), TestFailure> {
//!     let test = FaultTest::new(seed, |node, index| async move {
//!         Ok(node.data_dir(format!("data-{index}")).join().await?.map())
//!     });
//!     test.run(async |cluster| {
//!         let outcome = cluster.nodes()[0].put("colour", "blue").stored().await?;
//!         assert_eq!(outcome.reach().have, 3);
//!         cluster.inject_faults(Duration::from_secs(60)).await?;
//!         assert!(cluster.nodes().iter().all(|map| map.get("colour").is_some()));
//!         Ok(())
//!     })
//!     .await
//! }
//! # fn main() -> Result<(), TestFailure> { run(1) }
//! ```

mod faults;
mod nodes;
mod runner;
mod schedule;

pub use self::faults::FaultKind;
pub use self::runner::{FaultTest, TestCluster, TestFailure};
use super::Cluster;
pub use crate::net::memory::{Link, NotRunning};

/// Any error of the application, or of a test.
pub type Error = Box<dyn std::error::Error + Send + Sync>;

/// Another name for [`Cluster::spawn`], which programs of the released manual use.
#[doc(hidden)]
pub fn spawn(node: &Cluster, task: impl Future<Output = ()> + Send + 'static) {
    node.spawn(task);
}

/// Gives a node on an in-memory network the equivalent of a handler for `SIGTERM`.
pub(super) fn leave_on_termination(node: &Cluster) {
    let Some(process) = node.shared.process.clone() else { return };
    let weak = node.weak_clone();
    node.spawn(async move {
        process.termination().await;
        let _may_be_unconfirmed = weak.leave().await;
    });
}
