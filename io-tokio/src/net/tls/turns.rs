//! Runs the public-key operations of all TLS connections one at a time, and yields between them. A
//! burst of handshakes then cannot keep the node from answering failure detection probes.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::ready;

use tokio::sync::{Mutex, MutexGuard};
use tokio::task::yield_now;

#[derive(Clone, Default, Debug)]
pub(super) struct Turns(Arc<Mutex<()>>);

impl Turns {
    /// Runs `work`, holding the lock only while it is being polled. A handshake that waits for its
    /// peer therefore does not block other handshakes.
    ///
    /// Do not await two of these futures concurrently in one task: they would keep waking each
    /// other.
    pub(super) async fn run<T>(&self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        let mut next = pin!(self.next());
        let polling = poll_fn(|cx| {
            let _turn = ready!(next.as_mut().poll(cx));
            next.set(self.next());
            work.as_mut().poll(cx)
        });
        polling.await
    }

    async fn next(&self) -> MutexGuard<'_, ()> {
        let turn = self.0.lock().await;
        yield_now().await;
        turn
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
    use std::time::Duration;

    use tokio::task::JoinSet;
    use tokio::time::{Instant, sleep};

    use super::*;

    #[tokio::test]
    async fn other_tasks_run_between_turns() {
        static DONE: AtomicUsize = AtomicUsize::new(0);
        for turns in vec![Turns::default(); 100] {
            tokio::spawn(async move { turns.run(async { DONE.fetch_add(1, Relaxed) }).await });
        }
        while let before @ ..100 = DONE.load(Relaxed) {
            yield_now().await;
            assert!(DONE.load(Relaxed) <= before + 1);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_peer_delays_no_other() {
        let (turns, start) = (Turns::default(), Instant::now());
        let wait = |turns: Turns, seconds| async move {
            turns.run(sleep(Duration::from_secs(seconds))).await;
            start.elapsed().as_secs()
        };
        let tasks = JoinSet::from_iter([9, 1].map(|it| wait(turns.clone(), it)));
        assert_eq!(tasks.join_all().await, [1, 9]);
    }
}
