//! The configuration of a simulation's faults: crashes, churn and partitions. The module
//! `injection` carries them out.

use rumormill_contract::Bias;

use super::Refused;

/// The faults of a simulation, other than message loss. All times are in thousandths of a tick. If
/// the simulation runs in lockstep rounds, a fault that is due during a round happens at the
/// beginning of the next round.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Faults {
    /// Nodes that crash.
    pub crashes: Vec<Crash>,
    /// Nodes that stop and start continuously.
    pub churn: Vec<Churn>,
    /// Times in which the network is partitioned.
    pub partitions: Vec<Partition>,
}

/// A crash of some nodes, which stop without notice.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Crash {
    /// The time of the crash.
    pub at: u64,
    /// The nodes that stop.
    pub who: Victims,
    /// The delay after which each crashed node is replaced by a new node, with a new peer number.
    /// `None` if the nodes stay down.
    pub restart_after: Option<u64>,
}

/// The nodes that crash.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Victims {
    /// These nodes, if they are alive then.
    These(Vec<u32>),
    /// A random share of the live nodes, rounded down to a whole number.
    Share(Bias),
}

/// Churn: nodes crash and new ones start, continuously. The crashes and starts of each period are
/// chosen at its beginning, so a node never crashes in the period in which it starts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Churn {
    /// The time at which the churn begins.
    pub from: u64,
    /// The time at which the churn ends. A period that has begun is completed.
    pub until: u64,
    /// The length of a period.
    pub period: u64,
    /// The probability that a node stops in a period.
    pub stops: Bias,
    /// The rate at which new nodes start. In each period, each live node gives rise to a new node
    /// with this probability. If it equals `stops`, the cluster keeps its size on average.
    pub starts: Bias,
}

/// A network partition: for some time, messages between the sides are dropped when they are sent.
/// Messages that are in flight at its beginning still arrive.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Partition {
    /// The time at which the partition begins.
    pub from: u64,
    /// The time at which the partition heals.
    pub until: u64,
    /// The sides.
    pub sides: Sides,
}

/// The sides of a partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Sides {
    /// Each list names the nodes of one side. The unlisted nodes form one more side, which also
    /// gets all nodes that start later.
    Lists(Vec<Vec<u32>>),
    /// Assigns each node at random to one of this many sides. There must be at least two.
    Drawn(u16),
}

/// Identifies one configured fault, so that its effects can be counted. Each index refers to the
/// corresponding list in `Faults`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Fault {
    /// The network loses messages.
    Loss,
    /// The crash with this index stops nodes.
    Crash(u32),
    /// New nodes start after the crash with this index.
    Restart(u32),
    /// The churn with this index stops nodes.
    ChurnStop(u32),
    /// The churn with this index starts new nodes.
    ChurnStart(u32),
    /// The partition with this index drops messages.
    Partition(u32),
}

/// A scheduled event of a fault. The `u32` of a tuple variant indexes the corresponding list in
/// `Faults`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum FaultEvent {
    Crash(u32),
    Separation(u32),
    Healing(u32),
    ChurnPeriod(u32),
    /// The churn with the index `churn` stops `node`.
    Stop {
        churn: u32,
        node: u32,
    },
    /// A new node starts because of this fault.
    Start(Fault),
}

impl Faults {
    pub(crate) fn check(&self, nodes: u32, newcomers: bool) -> Result<(), Refused> {
        let members = |list: &Vec<u32>| match list.iter().find(|&&node| node >= nodes) {
            Some(&node) => Err(Refused::Stranger(node)),
            None => Ok(()),
        };
        for crash in &self.crashes {
            if let Victims::These(list) = &crash.who {
                members(list)?;
            }
        }
        for partition in &self.partitions {
            match &partition.sides {
                Sides::Lists(lists) => lists.iter().try_for_each(members)?,
                Sides::Drawn(count) if *count < 2 => return Err(Refused::OneSide),
                Sides::Drawn(_) => {}
            }
            if partition.from >= partition.until {
                return Err(Refused::Ended { from: partition.from, until: partition.until });
            }
        }
        for churn in &self.churn {
            if churn.period == 0 {
                return Err(Refused::NoPeriod);
            }
            if churn.from >= churn.until {
                return Err(Refused::Ended { from: churn.from, until: churn.until });
            }
        }
        let restarts = self.crashes.iter().any(|crash| crash.restart_after.is_some());
        let starts = self.churn.iter().any(|churn| churn.starts != Bias::NEVER);
        if (restarts || starts) && !newcomers { Err(Refused::NoNewcomers) } else { Ok(()) }
    }

    /// The events with fixed times, and their times.
    pub(crate) fn events(&self) -> impl Iterator<Item = (u64, FaultEvent)> {
        let numbered = |at: usize| at as u32;
        let crashes = self.crashes.iter().enumerate();
        let crashes = crashes.map(move |(at, crash)| (crash.at, FaultEvent::Crash(numbered(at))));
        let churn = self.churn.iter().enumerate();
        let churn =
            churn.map(move |(at, churn)| (churn.from, FaultEvent::ChurnPeriod(numbered(at))));
        let partitions = self.partitions.iter().enumerate().flat_map(move |(at, partition)| {
            let (begin, end) = (partition.from, partition.until);
            let number = numbered(at);
            [(begin, FaultEvent::Separation(number)), (end, FaultEvent::Healing(number))]
        });
        crashes.chain(churn).chain(partitions)
    }

    /// All faults of the setting.
    pub(crate) fn kinds(&self) -> impl Iterator<Item = Fault> {
        let crashes = (0..).zip(&self.crashes).flat_map(|(at, crash)| {
            let restart = crash.restart_after.map(|_| Fault::Restart(at));
            [Some(Fault::Crash(at)), restart]
        });
        let churn = (0..).zip(&self.churn).flat_map(|(at, churn)| {
            let stop = (churn.stops != Bias::NEVER).then_some(Fault::ChurnStop(at));
            [stop, (churn.starts != Bias::NEVER).then_some(Fault::ChurnStart(at))]
        });
        let partitions = (0..self.partitions.len() as u32).map(|at| Some(Fault::Partition(at)));
        crashes.chain(churn).chain(partitions).flatten()
    }
}
