//! Local health: how much a process trusts its own view of the others (Lifeguard's LHA-Probe).
//!
//! ```text
//! score ← 0                                    ▷ From 0 to S
//! an answer came in time:                      score ← score - 1
//! an answer came late, as the one before it:   score ← score + 1
//! no helper has answered a request for a ping: score ← score + 1
//! this process had to refute a suspicion:      score ← score + 1
//! all time-outs and periods of probes last (score + 1) times as long
//! ```
//!
//! A process that handles its messages late would take healthy members for failed. Each of these
//! signs may come from another process, but only a slow one sees them again and again. A single
//! late answer is usually that of a slow member, and all that probe it would become slow, too.
//!
//! An answer through a helper is no sign: the direct way may be cut, or a message was lost.
//!
//! Lifeguard also counts a probe that fails. Here it does not count if helpers confirm it: the
//! process would otherwise become slow because another one has crashed, above all in small groups.

use serde::{Deserialize, Serialize};

use crate::Ticks;

/// The score of this process.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct LocalHealth {
    score: u8,
    /// Whether the latest answer was late.
    was_late: bool,
}

impl LocalHealth {
    /// How many times as long as usual this process waits.
    #[must_use]
    pub fn factor(&self) -> u8 {
        self.score.saturating_add(1)
    }

    /// The time that this process waits instead of the usual one.
    #[must_use]
    pub fn stretched(&self, usual: Ticks) -> Ticks {
        Ticks(usual.0.saturating_mul(self.factor().into()))
    }

    /// A sign that this process is fast enough.
    pub fn improve(&mut self) {
        self.score = self.score.saturating_sub(1);
        self.was_late = false;
    }

    /// An answer has come late. The score does not exceed `worst`.
    pub fn note_late(&mut self, worst: u8) {
        if self.was_late {
            self.worsen(worst);
        }
        self.was_late = worst > 0;
    }

    /// A sign that this process is slow. The score does not exceed `worst`.
    pub fn worsen(&mut self, worst: u8) {
        self.score = worst.min(self.score.saturating_add(1));
    }
}
