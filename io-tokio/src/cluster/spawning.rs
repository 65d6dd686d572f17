//! Runs the application's tasks as part of a node.

use super::Cluster;
use crate::runtime::catch_panic;

impl Cluster {
    /// Runs a background task of the application until the task ends or the node stops. The task runs where
    /// [query handlers](Self::respond) do.
    ///
    /// A task that holds a clone of the `Cluster` keeps the node running, so give it a [`weak_clone`](Self::weak_clone)
    /// or only a watch. Do not [`leave`](Self::leave) from such a task, since it is dropped before it gets the result.
    ///
    /// On a [`MemoryNetwork`](super::MemoryNetwork), the task pauses and crashes with its node. A panic ends only the
    /// task, but fails a [`FaultTest`](super::testing::FaultTest).
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let closed = self.closed();
        let process = self.shared.process.clone();
        let runtime = self.shared.runtime.clone();
        let _entered = self.shared.runtime.handle.enter();
        self.shared.spawn(async move {
            let result = tokio::select! {
                biased;
                () = closed => None,
                result = runtime.run_callback(catch_panic(task)) => result,
            };
            if let (Some(Err(message)), Some(process)) = (result, process) {
                process.report_panic(&message);
            }
        });
    }
}
