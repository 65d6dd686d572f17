//! The simulated process of a node: a set of tokio tasks that pause and crash together.
//!
//! Each of the tasks runs within [`Process::run`]. A paused task is not polled, and a crashed one
//! is dropped where it stands.

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::{Arc, Mutex};

use rand::RngExt;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

use super::MemoryNetwork;
use crate::latch::Latch;
use crate::system::lock;

/// No node runs at the address that was to be paused, resumed or crashed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("no node runs at {0} on this network; give the `address()` of a running node")]
pub struct NotRunning(pub(super) SocketAddr);

/// One run of a node, from its start until it stops. Clones are the same process.
#[derive(Clone)]
pub(crate) struct Process {
    pub(super) address: SocketAddr,
    pub(super) network: MemoryNetwork,
    pub(super) control: Arc<Control>,
}

/// The switches by which the network controls a process.
#[derive(Debug, Default)]
pub(super) struct Control {
    status: Mutex<Status>,
    /// Notified when the status or the disk's latency changes.
    pub(super) changed: Notify,
    /// Opens when the process is asked to leave its cluster.
    pub(super) termination: Latch,
    /// Opens when the process has released its address.
    pub(super) exited: Latch,
}

#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub(super) enum Status {
    #[default]
    Running,
    Paused,
    Crashed,
}

impl Control {
    /// Changes the status. A crash is final.
    pub(super) fn set(&self, new: Status) {
        let mut status = lock(&self.status);
        if *status != Status::Crashed {
            *status = new;
        }
        self.changed.notify_waiters();
    }

    pub(super) fn is_paused(&self) -> bool {
        *lock(&self.status) == Status::Paused
    }
}

impl Process {
    /// Runs a task as part of this process, until it ends or the process crashes.
    pub(crate) async fn run(self, task: impl Future<Output = ()>) {
        let mut task = pin!(task);
        loop {
            let changed = self.control.changed.notified();
            let status = *lock(&self.control.status);
            match status {
                Status::Running => tokio::select! {
                    biased;
                    () = changed => {}
                    () = &mut task => return,
                },
                Status::Paused => changed.await,
                Status::Crashed => return,
            }
        }
    }

    /// Waits until the process is asked to leave its cluster.
    pub(crate) async fn termination(&self) {
        self.control.termination.opened().await;
    }

    /// Draws whether the next commit reaches the disk whatever its result.
    pub(crate) fn draw_early_write(&self) -> bool {
        self.network.settings(self.address).has_uncertain_commits
            && lock(&self.network.0).random.random()
    }

    /// Waits as long as a commit takes on the host's disk, and fails if that disk does. The caller
    /// writes the commit afterwards, so a crash during the wait loses it.
    pub(crate) async fn wait_for_disk(&self) -> io::Result<()> {
        let begun = Instant::now();
        loop {
            let changed = self.control.changed.notified();
            let host = self.network.settings(self.address);
            if begun.elapsed() < host.disk_latency {
                let _elapsed = timeout_at(begun + host.disk_latency, changed).await;
            } else if host.is_disk_failing {
                return Err(io::Error::other("simulated disk failure"));
            } else {
                return Ok(());
            }
        }
    }

    /// Records that a task of the application has panicked, so that the test fails.
    pub(crate) fn report_panic(&self, message: &str) {
        let report = format!("a task of the node at {} has panicked: {message}", self.address);
        self.network.report_failure(report);
    }
}
