//! An experiment on Rényi-Erdős broadcast ("infect and die"), in which each node forwards a new
//! message once, to random peers. It measures how many nodes the message reaches.

use rumormill_contract::rumor::Notice;
use rumormill_contract::util::seen::Memory;
use rumormill_contract::{MAX_FANOUT, Ticks};
use rumormill_engine::experiments::harness::group::Group;
use rumormill_engine::experiments::harness::lockstep::{Lockstep, Members};
use rumormill_engine::experiments::{Experiment, Measure, Outcome, Views};
use rumormill_protocols::protocols::renyi_erdos::{Fanout, RenyiErdos, Request, Settings};

/// The broadcast of one message, which each receiver forwards once.
pub struct Broadcast {
    members: Members,
    machine: RenyiErdos<u32>,
}

/// The fanout of a node.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Targets {
    /// A fixed number of different nodes, at most [`MAX_FANOUT`].
    Fixed(u8),
    /// Each other node is a target independently, with the same probability. The value is the mean
    /// fanout. A node has at most [`MAX_FANOUT`] targets.
    Binomial(f64),
}

/// Chooses the nodes' *views*, the peers that they know, so that the targets have this
/// distribution. A node forwards only once, so a random view chosen in advance is equivalent to
/// random targets.
impl From<Targets> for Views {
    fn from(targets: Targets) -> Self {
        match targets {
            // Give the view one peer more than the fanout, so that the protocol's own random
            // selection is exercised.
            Targets::Fixed(targets) => Self::Fresh((u32::from(targets) + 1).min(MAX_FANOUT as u32)),
            Targets::Binomial(mean) => Self::Each(mean),
        }
    }
}

impl Broadcast {
    /// Creates the experiment. `members.views` must be `Views::from(targets)`.
    #[must_use]
    pub fn new(members: Members, targets: Targets) -> Self {
        let fanout = match targets {
            Targets::Fixed(targets) => i16::from(targets),
            Targets::Binomial(_) => MAX_FANOUT as i16,
        };
        let memory = Memory { origins: 1, forget_after: None };
        let margin = margin(members.nodes, fanout);
        let settings = Settings { margin, memory, period: Ticks(1), max_payload: 16 };
        Self { members, machine: RenyiErdos::new(settings) }
    }
}

/// Finds the `margin` setting that gives the protocol this `fanout`. The protocol computes its
/// fanout as `ln(nodes) + margin / 64`.
fn margin(nodes: u32, fanout: i16) -> i16 {
    const ONE: i16 = 64;
    let logarithm = Fanout::reaching(nodes, 0);
    let part = logarithm.fraction();
    let part = part.numerator() * u32::from(ONE.unsigned_abs()) / part.denominator();
    ONE * (fanout - logarithm.whole() as i16) - part as i16
}

impl Experiment for Broadcast {
    fn measures(&self) -> Vec<Measure> {
        vec![
            Measure::figure("coverage", "share", "of the living nodes, those that get the message"),
            Measure::event("atomic", "all living nodes get it"),
            Measure::event("big", "at least half of the living nodes get it"),
            Measure::figure("coverage-if-big", "share", "the coverage of the runs that are `big`"),
            Measure::figure("hops", "hops", "until the last node gets it"),
            Measure::figure("messages", "messages", "sent, for each living node"),
            Measure::curve(
                "informed",
                "hops",
                "share",
                "of the living nodes, those that have the message",
            ),
        ]
    }

    fn run(&self, seed: u64) -> Outcome {
        let mut group = Lockstep::new(self.members, &self.machine, seed);
        let (nodes, alive) = (self.members.nodes, self.members.alive());
        for node in 0..alive {
            group.request(node, Request::Size(nodes), &mut |_, _, _| ());
        }
        let delivered = |notice: &Notice<u32>| u32::from(matches!(notice, Notice::Delivered(_)));
        let (mut reached, message) = (0, Request::Broadcast("a".into()));
        group.request(0, message, &mut |_, _, notice| reached += delivered(&notice));
        let mut informed = vec![reached];
        while !group.is_quiet() {
            group.wave(&mut |_, _, notice| reached += delivered(&notice));
            informed.push(reached);
        }
        let share = |reached: u32| f64::from(reached) / f64::from(alive);
        let coverage = share(reached);
        let last = informed.iter().position(|&informed| informed == reached);
        Outcome::default()
            .figure("coverage", coverage)
            .event("atomic", reached == alive)
            .event("big", coverage >= 0.5)
            .figure("coverage-if-big", (coverage >= 0.5).then_some(coverage))
            .figure("hops", last.map(|hops| hops as f64))
            .figure("messages", group.sent().map(|sent| sent as f64 / f64::from(alive)))
            .curve("informed", informed.into_iter().map(share).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_margin_makes_the_fanout_whole() {
        for nodes in [2, 10, 100, 1000, 10_000, 100_000] {
            for targets in 0..=32_i16 {
                let fanout = Fanout::reaching(nodes, margin(nodes, targets));
                assert_eq!((fanout.whole(), fanout.fraction().numerator()), (targets as usize, 0));
            }
        }
    }
}
