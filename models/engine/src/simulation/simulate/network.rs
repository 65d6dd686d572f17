//! The simulator's model of the network, which delays and loses messages.

use rumormill_contract::Bias;

use super::rng::Source;
use super::{Latency, Refused};

/// The network between the nodes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Network {
    /// The latency of messages. It has no effect with `Clock::Lockstep`, which delivers messages
    /// and their replies within one round.
    pub latency: Latency,
    /// The losses.
    pub loss: Loss,
}

/// The loss model. Loss is decided separately for each destination of a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Loss {
    /// Independent losses with this probability.
    Independent(Bias),
    /// Correlated losses, which occur in bursts.
    Bursty(Bursts),
}

/// Burst loss in the Gilbert-Elliott model (E. Gilbert 1960, E. Elliott 1963).
///
/// Each node sends through a link that is either good or bad, and each state has its own loss
/// probability. The link may change its state before each message. So if a node sends to several
/// peers while its link is bad, all copies may be lost.
///
/// In the long run, a link is bad for the fraction `turns_bad / (turns_bad + turns_good)` of its
/// messages. A bad phase lasts for `1 / turns_good` messages on average. Each sender has one link,
/// which is good at the start.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bursts {
    /// The probability that a good link becomes bad.
    pub turns_bad: Bias,
    /// The probability that a bad link becomes good.
    pub turns_good: Bias,
    /// The probability of a loss on a good link.
    pub loss_when_good: Bias,
    /// The probability of a loss on a bad link.
    pub loss_when_bad: Bias,
}

impl Network {
    /// A network without losses and with a constant latency, in thousandths of a tick.
    #[must_use]
    pub const fn sound(latency: u64) -> Self {
        Self { latency: Latency::Constant(latency), loss: Loss::Independent(Bias::NEVER) }
    }

    pub(crate) fn check(&self) -> Result<(), Refused> {
        match self.latency {
            Latency::Uniform { least, most } if least > most => {
                Err(Refused::Latency { least, most })
            }
            _ => Ok(()),
        }
    }
}

impl Loss {
    /// Whether a message can be lost.
    pub(crate) fn may_occur(&self) -> bool {
        match self {
            Self::Independent(bias) => *bias != Bias::NEVER,
            Self::Bursty(bursts) => {
                [bursts.loss_when_good, bursts.loss_when_bad] != [Bias::NEVER; 2]
            }
        }
    }
}

/// The links of all senders, and their states.
#[derive(Debug)]
pub(crate) struct Links {
    loss: Loss,
    bad: Vec<bool>,
    source: Source,
}

impl Links {
    pub(crate) fn new(loss: Loss, source: Source) -> Self {
        Self { loss, bad: Vec::new(), source }
    }

    /// Draws whether the next message of this sender is lost.
    #[inline]
    pub(crate) fn lose(&mut self, from: u32) -> bool {
        match self.loss {
            Loss::Independent(bias) => bias.happens(&mut self.source),
            Loss::Bursty(bursts) => self.lose_in_burst(from, bursts),
        }
    }

    fn lose_in_burst(&mut self, from: u32, bursts: Bursts) -> bool {
        let from = from as usize;
        if from >= self.bad.len() {
            self.bad.resize(from + 1, false);
        }
        let bad = &mut self.bad[from];
        let turns = if *bad { bursts.turns_good } else { bursts.turns_bad };
        *bad ^= turns.happens(&mut self.source);
        let loss = if *bad { bursts.loss_when_bad } else { bursts.loss_when_good };
        loss.happens(&mut self.source)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simulate::rng::{seeded, source};

    const SENT: usize = 1_000_000;

    fn lost(loss: Loss) -> Vec<bool> {
        let mut links = Links::new(loss, source(&mut seeded(1)));
        (0..SENT).map(|_| links.lose(3)).collect()
    }

    fn bias(numerator: u32, denominator: u32) -> Bias {
        Bias::new(numerator, denominator).expect("a probability")
    }

    /// The tolerance for the number of losses is 4.5 standard errors, so a false alarm has a
    /// probability below 1e-5.
    #[test]
    fn independent_losses_and_pairs_of_them_have_their_frequencies() {
        let lost = lost(Loss::Independent(bias(1, 10)));
        let count = lost.iter().filter(|&&lost| lost).count();
        assert!(count.abs_diff(SENT / 10) < 1350, "{count}");
        let pairs = lost.windows(2).filter(|pair| pair[0] && pair[1]).count();
        assert!(pairs.abs_diff(SENT / 100) < 540, "{pairs}");
    }

    /// With these rates, a link is bad for a tenth of the messages, in bursts of mean length 10. We
    /// expect 10,000 bursts. The standard deviation is below 100 for their number, and below 0.1
    /// for their mean length. The tolerances are 4.5 standard deviations.
    #[test]
    fn bursts_have_their_frequency_and_length() {
        let lost = lost(Loss::Bursty(Bursts {
            turns_bad: bias(1, 90),
            turns_good: bias(1, 10),
            loss_when_good: Bias::NEVER,
            loss_when_bad: Bias::ALWAYS,
        }));
        let bursts = lost.windows(2).filter(|pair| !pair[0] && pair[1]).count();
        let count = lost.iter().filter(|&&lost| lost).count();
        assert!(bursts.abs_diff(SENT / 100) < 450, "{bursts}");
        let length = count as f64 / bursts as f64;
        assert!((length - 10.0).abs() < 0.45, "{length}");
    }

    #[test]
    fn a_bad_link_loses_its_share_of_the_messages() {
        let loss = Loss::Bursty(Bursts {
            turns_bad: Bias::ALWAYS,
            turns_good: Bias::NEVER,
            loss_when_good: Bias::NEVER,
            loss_when_bad: bias(1, 2),
        });
        let count = lost(loss).iter().filter(|&&lost| lost).count();
        assert!(count.abs_diff(SENT / 2) < 2250, "{count}");
    }
}
