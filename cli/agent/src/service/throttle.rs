//! Rate-limits a warning, so that a persistent problem does not flood the log.

use std::sync::Mutex;
use std::time::Duration;

use tokio::time::Instant;

use super::lock;

const INTERVAL: Duration = Duration::from_secs(60);

/// When a warning was last logged.
#[derive(Debug, Default)]
pub(crate) struct Throttle(Mutex<Option<Instant>>);

impl Throttle {
    /// Whether the warning may be logged now: the first time, and then once a minute.
    pub(crate) fn allows(&self) -> bool {
        let mut latest = lock(&self.0);
        let is_due = latest.is_none_or(|latest| latest.elapsed() >= INTERVAL);
        if is_due {
            *latest = Some(Instant::now());
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_lasting_condition_is_logged_once_in_each_interval() {
        let throttle = Throttle::default();
        for is_logged in [true, false, true, false] {
            assert_eq!(throttle.allows(), is_logged);
            tokio::time::sleep(INTERVAL / 2).await;
        }
    }
}
