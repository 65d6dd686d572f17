//! Delays the node's task briefly while the application is publishing in a loop, like `TCP_CORK`.
//!
//! tokio interrupts such a loop after 128 messages. If the node's task sent its batches at each
//! interruption, short messages would leave in many small datagrams, each with its own system calls
//! and acknowledgement. The delay ends as soon as the loop does, so it needs no timer.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::task::yield_now;
use tokio::time::Instant;

/// Fewer messages than this cause no delay.
const BURST: usize = 8;

/// A delay ends after this many messages. That is enough to fill datagrams even if the messages are
/// spread over several subscribers.
const MAX_MESSAGES: usize = 2048;

/// The time limit of a delay. The limit is checked only when the node's task runs, so a delay can
/// last longer.
const MAX_DELAY: Duration = Duration::from_micros(250);

/// Counts the messages that have joined a batch since the node's task last looked.
#[derive(Default)]
pub(super) struct Cork(AtomicUsize);

impl Cork {
    pub(super) fn count_message(&self) {
        self.0.fetch_add(1, Relaxed);
    }

    /// Lets other tasks run for as long as they continue a burst of messages.
    pub(super) async fn wait(&self) {
        let mut messages = self.0.swap(0, Relaxed);
        if messages < BURST {
            return;
        }
        let deadline = Instant::now() + MAX_DELAY;
        while messages < MAX_MESSAGES && Instant::now() < deadline {
            yield_now().await;
            match self.0.swap(0, Relaxed) {
                0 => break,
                more => messages += more,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Waker};

    use tokio::time::advance;

    use super::*;

    /// How often the node's task yields if these bursts are published, one in each `interval`.
    async fn yields(bursts: &[usize], interval: Duration) -> usize {
        let cork = Cork::default();
        let mut waiting = pin!(cork.wait());
        for (yields, burst) in bursts.iter().enumerate() {
            (0..*burst).for_each(|_| cork.count_message());
            if waiting.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_ready() {
                return yields;
            }
            advance(interval).await;
        }
        bursts.len()
    }

    #[tokio::test(start_paused = true)]
    async fn a_delay_lasts_only_as_long_as_its_burst() {
        assert_eq!(yields(&[BURST - 1, BURST], Duration::ZERO).await, 0);
        assert_eq!(yields(&[BURST, 1, 0, BURST], Duration::ZERO).await, 2);
    }

    #[tokio::test(start_paused = true)]
    async fn an_endless_burst_does_not_hold_up_the_node() {
        assert_eq!(yields(&[MAX_MESSAGES / 4; 9], Duration::ZERO).await, 3);
        assert_eq!(yields(&[BURST; 9], MAX_DELAY / 2).await, 2);
    }
}
