//! Measures how late the driver sends the packets that pacing has delayed.
//!
//! A game loop may run the node only every 16 ms. Pacing must then allow bursts of 16 ms, or the
//! path would be idle for most of the time. Long bursts overflow short queues, so a single late run
//! does not count.

use core::time::Duration;

/// The longest burst: the period of a driver that runs at 20 Hz.
const LONGEST: Duration = Duration::from_millis(50);

#[derive(Default)]
pub(super) struct Lateness {
    /// When pacing releases the packet that waits for it.
    due_at: Option<Duration>,
    /// How late the last two such packets were.
    samples: [Duration; 2],
}

impl Lateness {
    pub(super) fn on_paced(&mut self, due_at: Duration) {
        self.due_at = Some(due_at);
    }

    /// Notes that the driver asks for a packet.
    pub(super) fn on_poll(&mut self, now: Duration) {
        if let Some(late) = self.due_at.take().and_then(|due_at| now.checked_sub(due_at)) {
            self.samples = [self.samples[1], late.min(LONGEST)];
        }
    }

    pub(super) fn usual(&self) -> Duration {
        self.samples[0].min(self.samples[1])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_repeated_lateness_counts() {
        let mut lateness = Lateness::default();
        let usual = [900, 0, 16, 17, 900, 900, 0].map(|late| {
            lateness.on_paced(Duration::ZERO);
            lateness.on_poll(Duration::from_millis(late));
            lateness.usual().as_millis()
        });
        assert_eq!(usual, [0, 0, 0, 16, 17, 50, 0]);
    }
}
