//! How long the sender waits for an overtaken packet on a link that reorders packets (RFC 8985, 6.2).
//!
//! The wait grows with each round trip in which a packet that was declared lost has arrived after all. It is
//! forgotten after many real losses, since it delays each retransmission.

use core::time::Duration;

use super::Rtt;

/// The wait is forgotten after this many reductions of the window without a false loss.
const PERSISTENCE: u8 = 16;

#[derive(Default)]
pub(super) struct Reordering {
    /// The wait, in quarters of the minimum round trip.
    quarters: u8,
    /// The number of reductions until the wait is forgotten.
    persistence: u8,
    /// The serial of the first packet sent after the wait last grew.
    next_round: u64,
}

impl Reordering {
    /// The time for which a packet may be late. It never exceeds a round trip.
    pub(super) fn window(&self, rtt: &Rtt) -> Duration {
        let least = rtt.least().unwrap_or_default();
        (least * self.quarters.into() / 4).min(rtt.smoothed())
    }

    /// Handles the late arrival of transmission `serial`. `next` is the next unused serial.
    pub(super) fn on_false_loss(&mut self, serial: u64, next: u64) {
        self.persistence = PERSISTENCE;
        if serial >= self.next_round {
            self.quarters = self.quarters.max(1).saturating_add(1);
            self.next_round = next;
        }
    }

    pub(super) fn on_reduction(&mut self) {
        self.persistence = self.persistence.saturating_sub(1);
        if self.persistence == 0 {
            self.quarters = 0;
        }
    }
}
