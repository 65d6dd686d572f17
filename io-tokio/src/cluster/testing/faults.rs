//! The random faults of a test: how each is drawn, described, injected and healed.

use std::fmt;
use std::time::Duration;

use rand::RngExt;
use rand::rngs::Xoshiro256PlusPlus;
use tokio::time::{Instant, sleep};

use super::Error;
use super::nodes::Nodes;
use crate::net::memory::HostSettings;

/// A kind of fault that [`TestCluster::inject_faults`](super::TestCluster::inject_faults) can inject.
///
/// Each node alternates between a period without faults and one fault of up to 30 s. The faults of
/// different nodes overlap, so all nodes can be down at once. Each seed uses about half of the
/// kinds, because one kind can hide the bugs that another would find.
///
/// A new node gets the next unused index. A slow start or departure makes a fault last longer than
/// the list of faults says.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[non_exhaustive]
pub enum FaultKind {
    /// The nodes split into two sides that cannot reach each other. The test's clients are on one
    /// of the sides.
    Partition,
    /// The datagrams from one node to one other node are dropped.
    Block,
    /// A node's link loses 5 to 60 % of the datagrams.
    Loss,
    /// A node's link delays and reorders datagrams, by up to two seconds each way.
    Delay,
    /// A node's link carries only 32 to 2,048 kbit/s.
    SlowLink,
    /// A node's process is suspended.
    Pause,
    /// A node's disk hangs for the first tenth of the fault. The node then loses power, and restarts at
    /// the same address.
    Crash,
    /// A node loses power, and restarts at a new address. It stays on its side of each partition.
    Move,
    /// A node's system clock is wrong by up to ten minutes.
    ClockOffset,
    /// A node's commits take up to five seconds.
    SlowDisk,
    /// A node's commits fail.
    FailingDisk,
    /// A node [leaves](crate::Cluster::leave), and restarts at the same address.
    Restart,
    /// A node with a new index joins, and an old node then leaves for good. The new node gets the
    /// further faults.
    Replace,
    /// A node with a new index joins, and later leaves for good. It gets no faults of its own.
    Scale,
    /// A node's commits fail or hang, although half of them reach the disk. The node then loses
    /// power, and restarts.
    UncertainCommit,
}

/// A fault of one node, with its parameters. Other nodes are given by their indices.
pub(super) enum Fault {
    Partition { far_side: Vec<usize> },
    Block { to: usize },
    Loss { percent: u8 },
    Delay(Duration),
    SlowLink { kilobits: u64 },
    Pause,
    Crash { moves: bool },
    ClockOffset { seconds: i64 },
    SlowDisk(Duration),
    FailingDisk,
    Restart,
    Replace { new: usize },
    Scale { new: usize },
    UncertainCommit { hangs: bool },
}

impl FaultKind {
    /// All kinds of faults, which is the default of [`FaultTest::faults`](super::FaultTest::faults).
    pub const ALL: &'static [Self] = &[
        Self::Partition,
        Self::Block,
        Self::Loss,
        Self::Delay,
        Self::SlowLink,
        Self::Pause,
        Self::Crash,
        Self::Move,
        Self::ClockOffset,
        Self::SlowDisk,
        Self::FailingDisk,
        Self::Restart,
        Self::Replace,
        Self::Scale,
        Self::UncertainCommit,
    ];

    /// Whether this kind can affect a cluster of `size` nodes.
    pub(super) fn applies(self, size: usize, has_disks: bool) -> bool {
        match self {
            Self::Partition | Self::Block => size > 1,
            Self::SlowDisk | Self::FailingDisk | Self::UncertainCommit => has_disks,
            _ => true,
        }
    }

    /// Draws a fault of this kind for the node in `slot`. Reserves an index if the fault adds a node.
    pub(super) fn draw<N: Clone>(
        self,
        nodes: &Nodes<N>,
        slot: usize,
        random: &mut Xoshiro256PlusPlus,
    ) -> Fault {
        let indices = nodes.slots();
        let size = indices.len();
        let mut other_slot = || (slot + random.random_range(1..size)) % size;
        match self {
            Self::Partition => {
                let other = other_slot();
                let is_far = |&it: &usize| it == other || it != slot && random.random();
                let far_side = (0..size).filter(is_far).map(|it| indices[it]).collect();
                Fault::Partition { far_side }
            }
            Self::Block => Fault::Block { to: indices[other_slot()] },
            Self::Loss => Fault::Loss { percent: random.random_range(5..=60) },
            Self::Delay => Fault::Delay(Duration::from_millis(random.random_range(20..=1000))),
            Self::SlowLink => Fault::SlowLink { kilobits: 32 << random.random_range(0..=6_u32) },
            Self::Pause => Fault::Pause,
            Self::Crash | Self::Move => Fault::Crash { moves: self == Self::Move },
            Self::ClockOffset => {
                let sign: i64 = if random.random() { 1 } else { -1 };
                Fault::ClockOffset { seconds: sign * random.random_range(1..=600_i64) }
            }
            Self::SlowDisk => {
                Fault::SlowDisk(Duration::from_millis(random.random_range(50..=5000)))
            }
            Self::FailingDisk => Fault::FailingDisk,
            Self::Restart => Fault::Restart,
            Self::Replace => Fault::Replace { new: nodes.add() },
            Self::Scale => Fault::Scale { new: nodes.add() },
            Self::UncertainCommit => Fault::UncertainCommit { hangs: random.random() },
        }
    }
}

impl Fault {
    /// Injects the fault at node `index` for `duration`, and then restores the node's previous
    /// settings. A stopped node is then restarted. Other faults can make that restart fail, so it
    /// is retried until `healed_at`, when all faults have ended.
    pub(super) async fn inject<N: Clone>(
        &self,
        nodes: &Nodes<N>,
        index: usize,
        duration: Duration,
        healed_at: Instant,
    ) -> Result<(), Error> {
        let network = &nodes.network;
        let address = nodes.address(index);
        let healthy = network.settings(address);
        network.configure(address, |host| self.degrade(host));
        match self {
            Self::Partition { far_side } => {
                network
                    .begin_split(address, far_side.iter().map(|it| nodes.address(*it)).collect());
                sleep(duration).await;
                network.end_split(address);
            }
            Self::Block { to } => {
                let to = nodes.address(*to);
                network.block(address, to);
                sleep(duration).await;
                network.unblock(address, to);
            }
            Self::Pause => {
                network.pause(address)?;
                sleep(duration).await;
                let _crashed_by_the_test = network.resume(address);
            }
            Self::Crash { .. } | Self::UncertainCommit { .. } => {
                // The disk hangs or fails for a moment first, so that there are changes to lose.
                sleep(duration / 10).await;
                nodes.crash(index).await;
                sleep(duration - duration / 10).await;
                if let Self::Crash { moves: true } = self {
                    nodes.relocate(index);
                }
            }
            Self::Restart => _ = tokio::join!(nodes.leave(index), sleep(duration)),
            Self::Replace { new } => {
                nodes.start(*new, Some(healed_at)).await?;
                sleep(duration).await;
                nodes.pass_slot(index, *new);
                nodes.retire(index).await;
            }
            Self::Scale { new } => {
                nodes.start(*new, Some(healed_at)).await?;
                sleep(duration).await;
                nodes.retire(*new).await;
            }
            _ => sleep(duration).await,
        }
        network.configure(nodes.address(index), |host| *host = healthy);
        if let Self::Crash { .. } | Self::UncertainCommit { .. } | Self::Restart = self {
            nodes.start(index, Some(healed_at)).await?;
        }
        Ok(())
    }

    fn degrade(&self, host: &mut HostSettings) {
        host.has_uncertain_commits = matches!(self, Self::UncertainCommit { .. });
        match *self {
            Self::Loss { percent } => host.link = host.link.loss(f64::from(percent) / 100.0),
            Self::Delay(delay) => host.link = host.link.delay(delay).jitter(delay),
            Self::SlowLink { kilobits } => host.link = host.link.rate(1000 * kilobits),
            Self::ClockOffset { seconds } => host.clock_offset = 1000 * seconds,
            Self::SlowDisk(latency) => host.disk_latency = latency,
            Self::Crash { .. } | Self::UncertainCommit { hangs: true } => {
                host.disk_latency = Duration::MAX
            }
            Self::FailingDisk | Self::UncertainCommit { hangs: false } => {
                host.is_disk_failing = true
            }
            Self::Partition { .. } | Self::Block { .. } | Self::Pause => {}
            Self::Restart | Self::Replace { .. } | Self::Scale { .. } => {}
        }
    }
}

/// Completes a sentence that begins with the name of the node.
impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Partition { far_side } => {
                let names = Vec::from_iter(far_side.iter().map(|it| format!("node-{it}")));
                write!(f, "and the rest are partitioned from {}", names.join(", "))
            }
            Self::Block { to } => write!(f, "cannot send to node-{to}"),
            Self::Loss { percent } => write!(f, "loses {percent} % of its datagrams"),
            Self::Delay(delay) => write!(f, "has a delay of {delay:?} to {:?}", *delay * 2),
            Self::SlowLink { kilobits } => write!(f, "has a link of {kilobits} kbit/s"),
            Self::Pause => f.write_str("is paused"),
            Self::Crash { moves: false } => f.write_str("crashes, and restarts"),
            Self::Crash { moves: true } => f.write_str("crashes, and restarts at a new address"),
            Self::ClockOffset { seconds } => write!(f, "has a clock offset of {seconds:+} s"),
            Self::SlowDisk(latency) => write!(f, "needs {latency:?} for a commit"),
            Self::FailingDisk => f.write_str("has a failing disk"),
            Self::Restart => f.write_str("leaves, and restarts"),
            Self::Replace { new } => write!(f, "is replaced by node-{new}"),
            Self::Scale { new } => write!(f, "is joined by node-{new}, which then leaves"),
            Self::UncertainCommit { hangs } => {
                let kind = if *hangs { "an unfinished" } else { "a failed" };
                write!(f, "crashes, and may restart with {kind} commit on its disk")
            }
        }
    }
}
