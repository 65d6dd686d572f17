//! CUBIC's window function `W(t) = C (t - K)³ + W_max` (RFC 9438, 4.2).
//!
//! After a reduction, the window returns quickly to the *plateau*, its size before the reduction. It stays
//! there for a while, and then grows ever faster.

use core::time::Duration;

/// The constant `C`, in datagrams per cubed second. The RFC recommends 0.4. But a path is paced, and with that
/// value it leaves an unpaced CUBIC less than a third of a link with a short queue.
const C: f64 = 0.25;

/// A point on the curve. The default is the plateau.
#[derive(Clone, Copy, Default)]
pub(super) struct Curve {
    /// `W_max`, in datagrams. 0 before the first reduction.
    plateau: f64,
    /// `t - K`, in seconds.
    since_plateau: f64,
    /// By how many datagrams the curve is above the window that Reno would have.
    lead: f64,
}

impl Curve {
    /// The curve that follows a reduction of the window, whose sizes are in datagrams.
    pub(super) fn after_reduction(self, before: f64, after: f64) -> Self {
        // A window that has not regained its plateau is probably meeting a new flow. The lower plateau makes
        // room for that flow (fast convergence, RFC 9438, 4.7).
        let plateau = if before < self.plateau { (before + after) / 2.0 } else { before };
        Self { plateau, since_plateau: -libm::cbrt((plateau - after) / C), lead: 0.0 }
    }

    /// Moves on by `time`, in which Reno's window grows by `reno`. Returns the growth of the higher of the two
    /// windows, in datagrams.
    pub(super) fn advance(&mut self, time: Duration, reno: f64) -> f64 {
        let before = *self;
        self.since_plateau += time.as_secs_f64();
        self.lead += self.height() - before.height() - reno;
        reno + self.lead.max(0.0) - before.lead.max(0.0)
    }

    fn height(self) -> f64 {
        C * self.since_plateau * self.since_plateau * self.since_plateau
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reno's growth or the fast mode can take the window past the plateau before the curve gets there.
    #[test]
    fn only_a_window_below_the_plateau_converges_fast() {
        let curve = Curve::default().after_reduction(100.0, 70.0);
        assert_eq!(curve.after_reduction(80.0, 56.0).plateau, 68.0);
        assert_eq!(curve.after_reduction(110.0, 77.0).plateau, 110.0);
    }
}
