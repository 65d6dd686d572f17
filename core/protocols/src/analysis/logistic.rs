//! The logistic law of periodic push gossip (Demers et al. 1987).
//!
//! The law holds for *unsynchronised periods*: the periods of all nodes have the same length, but
//! begin at different times. For clusters of at least 1,000 nodes, the law predicts the time to
//! inform half of them with an error of 1 to 7 %.
//!
//! If all nodes gossip in lockstep instead, the rumor spreads more slowly. With fanout `f`, the
//! number of informed nodes after `t` periods grows as `(1 + f)^t` rather than `e^(f t)`. The law
//! then overestimates the speed by the factor `f / ln(1 + f)`.
//!
//! Assumptions: targets are uniform among all other nodes, and drawn anew in every period; losses
//! are independent; informed nodes never stop sending the rumor.

/// A cluster in which one node knows a rumor at time 0.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Logistic {
    /// The number of nodes, at least 2.
    pub size: u32,
    /// The number of peers to which an informed node sends in each period.
    pub fanout: f64,
    /// The probability that a message is lost, from 0 to 1.
    pub loss: f64,
}

impl Logistic {
    /// The expected share of informed nodes, from 0 to 1, after `periods`.
    #[must_use]
    pub fn informed(&self, periods: f64) -> f64 {
        let others = f64::from(self.size) - 1.0;
        1.0 / (1.0 + others * libm::exp(-self.growth() * periods))
    }

    /// The number of periods until the fraction `share` of the nodes is informed. `share` lies
    /// between 0 and 1.
    #[must_use]
    pub fn periods_until(&self, share: f64) -> f64 {
        let others = f64::from(self.size) - 1.0;
        libm::log(others * share / (1.0 - share)) / self.growth()
    }

    /// The exponential growth rate per period. Lost messages act like a smaller fanout. A node
    /// never sends to itself, so the rate of contacts between two given nodes is `fanout / (size -
    /// 1)`, and not `fanout / size`.
    fn growth(&self) -> f64 {
        let size = f64::from(self.size);
        self.fanout * (1.0 - self.loss) * size / (size - 1.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compares with the published formulas T_1/2 = ln(N - 1) / f and T_99 = (ln(N - 1) + ln 99) /
    /// f. They use the contact rate `f / N` instead of `f / (N - 1)`, which the tolerance allows
    /// for.
    #[test]
    fn half_life_and_the_last_percent_are_those_of_the_text() {
        for (size, fanout, half, most) in
            [(100, 1.0, 4.595, 9.190), (1000, 2.0, 3.453, 5.751), (10_000, 3.0, 3.070, 4.602)]
        {
            let law = Logistic { size, fanout, loss: 0.0 };
            let tolerance = 1.1 / f64::from(size);
            assert!((law.periods_until(0.5) / half - 1.0).abs() < tolerance + 1e-3);
            assert!((law.periods_until(0.99) / most - 1.0).abs() < tolerance + 1e-3);
            assert!((law.informed(law.periods_until(0.9)) - 0.9).abs() < 1e-12);
        }
    }

    #[test]
    fn losses_stretch_time() {
        let clean = Logistic { size: 50, fanout: 2.0, loss: 0.0 };
        let lossy = Logistic { loss: 0.5, ..clean };
        assert!((lossy.periods_until(0.5) - 2.0 * clean.periods_until(0.5)).abs() < 1e-12);
    }
}
