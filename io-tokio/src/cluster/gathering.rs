//! Lets other tasks run before the node's task, so that their queries and answers share datagrams.
//!
//! tokio would otherwise run the node's task immediately after the first task that wakes it.
//! Waiting adds latency, so its length depends on how many queries are in progress.

use std::future::poll_fn;
use std::mem;
use std::task::Poll;

use tokio::task::yield_now;

/// After seeing concurrent queries, the node's task keeps yielding to other tasks for this many
/// turns of its event loop. This gives the handlers for a burst of queries time to finish.
const TURNS: u8 = 16;

/// From this many queries on, the node's task waits until its thread has nothing else to do. That
/// proved faster with 64 callers, but slower with 4.
const MANY: usize = 16;

/// Two countdowns, in turns of the event loop. `several` restarts whenever more than one query is
/// in progress, and `many` whenever at least `MANY` are.
#[derive(Default)]
pub(super) struct Gathering {
    several: u8,
    many: u8,
}

impl Gathering {
    /// Records how many queries a turn has seen in progress.
    pub(super) fn on_turn(&mut self, queries: usize) {
        self.several = if queries > 1 { TURNS } else { self.several.saturating_sub(1) };
        self.many = if queries >= MANY { TURNS } else { self.many.saturating_sub(1) };
    }

    pub(super) async fn wait(&self) {
        if self.many > 0 {
            yield_now().await;
        } else if self.several > 0 {
            queue_behind_others().await;
        }
    }
}

/// Lets the tasks that are ready run first. Unlike [`yield_now`], this does not poll for I/O, and an
/// idle worker thread may continue the task at once.
fn queue_behind_others() -> impl Future<Output = ()> {
    let mut has_queued = false;
    poll_fn(move |cx| {
        if mem::replace(&mut has_queued, true) {
            return Poll::Ready(());
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    })
}
