//! Local health awareness (Lifeguard's LHA-Probe): a node that seems to be slow relaxes its own
//! timeouts.
//!
//! A node probes a member by pinging it and waiting for an ack. If none arrives, it asks other
//! members, the *relays*, to ping that member (an *indirect probe*). Each relay confirms the
//! request with a NACK. A higher `score` means that this node is more likely to be slow.
//!
//! ```text
//! score ← 0                                    ▷ Stays between 0 and a configured maximum
//! an ack arrived in time:                      score ← score - 1
//! an ack arrived late, as did the one before:  score ← score + 1
//! no relay has replied to an indirect probe:   score ← score + 1
//! this node had to refute a suspicion:         score ← score + 1
//! the probe timeout and the probe interval are multiplied by (score + 1)
//! ```
//!
//! Without longer timeouts, a node that handles its messages late would declare healthy members
//! failed. Any single increase of the score may be another node's fault, but only a slow node sees
//! many in a row. An isolated late ack is not counted, since it usually means that the probed
//! member is slow. Counting it would slow down every node that probes that member.
//!
//! An ack that arrives through a relay leaves the score unchanged, since it points to a network
//! problem rather than a slow node.
//!
//! Lifeguard also raises the score for every failed probe. This implementation leaves the score
//! unchanged if a relay has sent a NACK, because the NACK shows that this node receives messages in
//! time. Otherwise one member's crash would slow down the others, especially in small clusters.

use rumormill_contract::Ticks;
use serde::{Deserialize, Serialize};

/// This node's local health score: Lifeguard's local health multiplier.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct LocalHealth {
    score: u8,
    /// Whether the latest ack was late.
    was_late: bool,
}

impl LocalHealth {
    /// The factor by which timeouts are multiplied.
    #[must_use]
    pub fn factor(&self) -> u8 {
        self.score.saturating_add(1)
    }

    /// Scales a timeout by the [`factor`](Self::factor).
    #[must_use]
    pub fn stretched(&self, usual: Ticks) -> Ticks {
        Ticks(usual.0.saturating_mul(self.factor().into()))
    }

    /// Records a timely ack, which lowers the score.
    pub fn improve(&mut self) {
        self.score = self.score.saturating_sub(1);
        self.was_late = false;
    }

    /// Records a late ack. The score is capped at `worst`.
    pub fn note_late(&mut self, worst: u8) {
        if self.was_late {
            self.worsen(worst);
        }
        self.was_late = worst > 0;
    }

    /// Records a sign that this node is slow. The score is capped at `worst`.
    pub fn worsen(&mut self, worst: u8) {
        self.score = worst.min(self.score.saturating_add(1));
    }
}
