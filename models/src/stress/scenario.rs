//! The description of one stress run: its settings and its timed steps. `Display` prints it for
//! failure reports.
//!
//! Each step applies an action to one node, which the comments below call "the node". A *client* is
//! a short-lived process that uses the cluster without becoming a member.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use rumormill_core::cluster::{Config, Limits};
use rumormill_protocols::protocols::search::Mode;

use super::sim::workload::load::ROUND;

/// The settings, the workload and the faults of one run. It displays as a readable sequence.
#[derive(Clone, PartialEq, Debug)]
pub struct Scenario {
    /// Seeds the random choices of the nodes and of the network.
    pub(super) seed: u64,
    /// The number of nodes. All start at time zero, unless they are `late`.
    pub(super) nodes: usize,
    pub(super) late: Vec<usize>,
    /// An offset for the node numbers in reports: node `i` is shown as `(first_number + i) %
    /// nodes`. Tests of a hosted (user-defined) protocol set it, so that reports use the user's own
    /// numbering. It is zero otherwise.
    pub(super) first_number: usize,
    /// The number of seed nodes. All nodes join through the nodes `0..seeds`. If there is only one
    /// seed node, its own seed list is empty.
    pub(super) seeds: usize,
    /// Whether each non-seed node `i` joins through node `i - 1` instead of the seed nodes.
    pub(super) is_chained: bool,
    /// Whether the only seed address is a load balancer in front of all nodes. All nodes then count
    /// as seed nodes.
    pub(super) has_virtual_seed: bool,
    /// Whether the members know node 0 by a host name, which follows it with the lag of the `listing`.
    pub(super) has_named_seed: bool,
    pub(super) config: Config,
    pub(super) driver: Style,
    /// Whether the nodes stop by `leave`, which has no firm deadline.
    pub(super) drains: bool,
    /// Whether each restart of a node has a new name.
    pub(super) renames: bool,
    pub(super) listing: Listing,
    /// Whether a quiet period precedes the recovery, after which a majority must be available.
    pub(super) checks_availability: bool,
    /// Whether all steps are pauses, during which the other members must stay fresh.
    pub(super) checks_starvation: bool,
    /// Whether the only fault is one partition or one restart, during which only a majority may speak for the cluster.
    pub(super) checks_fragments: bool,
    pub(super) is_encrypted: bool,
    /// Clocks differ in speed by up to 2 %.
    pub(super) has_drift: bool,
    /// Whether some processes have a [mapped port](Self::is_mapped).
    pub(super) has_port_mapping: bool,
    pub(super) latency: Duration,
    /// How often the MTU of each link is drawn anew; `None` if no node discovers MTUs.
    pub(super) mtu_lifetime: Option<Duration>,
    /// The duration of a disk commit; `None` if the nodes have no data directories.
    pub(super) disk: Option<Duration>,
    /// Whether the last node's replica of the map has a very small capacity. The normal capacity is
    /// restored when the faults end.
    pub(super) has_small_node: bool,
    /// Whether a full buffer drops messages instead of making the publisher wait. If set, this
    /// applies to most publications, and to half of the slow subscriptions.
    pub(super) prefers_gaps: bool,
    /// Whether the messages of a burst cycle through all topics, instead of using one topic.
    pub(super) mixes_topics: bool,
    /// Whether a burst of publications is spread over time, instead of being published at once.
    /// This exercises the node's pacing of outgoing messages.
    pub(super) trickles: bool,
    /// Whether the nodes with odd numbers do not [linger](Self::linger), although the others do.
    pub(super) has_prompt_nodes: bool,
    /// The number of zones. Node `i` is in zone `i % zones`, and zone 0 has no name.
    pub(super) zones: usize,
    /// The settings of shard placement; `None` if the scenario does not use it.
    pub(super) sharding: Option<Sharding>,
    /// The steps, ordered by time. An impossible step, such as the crash of a stopped node, is
    /// skipped.
    pub(super) steps: Vec<Step>,
}

/// How the scheduler lists its processes, if the nodes have complete seeds or a named seed.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub(crate) struct Listing {
    /// How far the list is out of date.
    pub(super) lag: Duration,
    /// Whether a crashed process stays listed until its node starts again.
    pub(super) keeps_crashed: bool,
}

/// The calls by which the processes drive their endpoints.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Style {
    /// One datagram at a time, and each service's own `poll_*` method.
    Plain,
    /// One datagram at a time, and `Endpoint::poll` for all output, as the guide for embedders
    /// recommends.
    Poll,
    /// Batches of datagrams, of messages and of publications, as in the tokio adapter.
    Adapter,
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Step {
    pub(super) at: Duration,
    pub(super) node: usize,
    pub(super) action: Action,
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Action {
    Send(Burst),
    /// Sends the burst as soon as the starting node `other` becomes ready.
    SendWhenReady {
        other: usize,
        burst: Burst,
    },
    /// A client joins through the node, sends, and leaves.
    Client {
        is_behind_nat: bool,
        burst: Burst,
    },
    Crash,
    Leave,
    Start {
        moves: bool,
    },
    /// Swaps the addresses of two stopped nodes, for their next start.
    SwapAddresses {
        other: usize,
    },
    Pause(Duration),
    StopReading(Duration),
    /// From now on, the application takes this time for each message.
    ReadSlowly(Duration),
    RotateKey,
    Forget {
        other: usize,
    },
    Network(Fault, Duration),
    Write(Writes),
    /// Puts a key as a plain write of a `Cluster` does, and crashes as soon as that returns.
    WriteAndExit {
        key: u32,
    },
    /// Writes an ephemeral map entry, which expires once its writer is gone.
    Register,
    /// Offsets the node's system clock from the true time by this number of seconds.
    SetClock(i64),
    FailDisk(Duration),
    BackUp,
    /// Replaces the node's disk at its next start.
    ReplaceDisk(Replacement),
    Subscribe {
        pattern: &'static str,
        reader: Reader,
    },
    /// Ends the oldest subscription.
    Unsubscribe,
    Publish {
        topic: Topic,
        burst: Burst,
    },
    /// Queries all members. Each handler takes `delay`, and returns a reply of length `bytes`.
    Query {
        bytes: usize,
        delay: Duration,
    },
    /// The node publishes, writes and queries at a steady rate. All other members subscribe to its
    /// topic.
    Load(Load),
    /// Collects cluster-wide statistics of a gauge, a number that each member sets locally.
    Collect,
    Search(Search),
    /// A client joins through the node, searches, and leaves.
    ClientSearch {
        is_behind_nat: bool,
        search: Search,
    },
    /// Estimates the cluster size by random walks.
    SampleSize,
    /// Makes one shard call for each of this many keys.
    CallShards(u8),
    /// Sets the node's weight, which determines its share of the shards.
    SetWeight(u8),
    /// Submits request number `index` to the hosted (user-defined) protocol. The request stays
    /// queued until the node accepts it.
    Request {
        index: usize,
        text: String,
    },
}

/// The settings of shard placement, and of the simulated application that serves the shards.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) struct Sharding {
    pub(super) shards: u32,
    /// Whether the shards of a failed member wait for its return, instead of being reassigned.
    pub(super) waits: bool,
    /// The extra bytes in the state of the first shard.
    pub(super) padding: usize,
    /// The time that the application takes for each job, such as starting a shard or running a
    /// call.
    pub(super) delay: Duration,
}

/// A search. Each application takes `delay` to answer, and each result has the length `bytes`.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) struct Search {
    pub(super) mode: Mode,
    pub(super) bytes: usize,
    pub(super) delay: Duration,
}

/// A steady load that lasts for a number of [rounds](ROUND). The other fields give the length in
/// bytes of each published message, map value and query reply.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) struct Load {
    pub(super) rounds: u32,
    pub(super) message: usize,
    pub(super) value: usize,
    pub(super) reply: usize,
}

pub(crate) type Topic = &'static str;

pub(super) const TOPICS: [Topic; 3] = ["orders.eu", "orders.us", "alerts.eu"];
pub(super) const PATTERNS: [&str; 5] = ["orders.eu", "alerts.eu", "orders.*", "*.eu", ">"];

/// How a subscription is read until the faults end.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) enum Reader {
    Prompt,
    /// The reader takes this time for each message.
    Slow(Duration),
    Stopped,
}

/// Puts or deletes of consecutive keys.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) struct Writes {
    pub(super) key: u32,
    pub(super) count: u32,
    /// The length of the values; `None` for deletes.
    pub(super) bytes: Option<usize>,
    /// The required confirmation. For a write, `processed` means stored on disk.
    pub(super) confirmation: Option<Confirmation>,
}

/// What a node finds in place of its own disk.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) enum Replacement {
    Empty,
    Backup,
    Clone { other: usize },
    Damaged,
}

impl Scenario {
    /// Nodes with default settings that do nothing.
    pub(super) fn idle(seed: u64, nodes: usize) -> Self {
        Self {
            seed,
            nodes,
            late: Vec::new(),
            first_number: 0,
            seeds: 1,
            is_chained: false,
            has_virtual_seed: false,
            has_named_seed: false,
            config: Config::default(),
            driver: Style::Plain,
            drains: false,
            renames: false,
            listing: Listing::default(),
            checks_availability: false,
            checks_starvation: false,
            checks_fragments: false,
            is_encrypted: false,
            has_drift: false,
            has_port_mapping: false,
            latency: Duration::ZERO,
            disk: None,
            has_small_node: false,
            prefers_gaps: false,
            mixes_topics: false,
            trickles: false,
            has_prompt_nodes: false,
            mtu_lifetime: None,
            zones: 1,
            sharding: None,
            steps: Vec::new(),
        }
    }

    /// The number of a node in reports.
    pub(super) fn number(&self, node: usize) -> usize {
        (self.first_number + node) % self.nodes
    }

    pub(super) fn name(&self, node: usize) -> String {
        format!("n{}", self.number(node))
    }

    fn names(&self, nodes: &[usize]) -> String {
        Vec::from_iter(nodes.iter().map(|node| self.name(*node))).join(", ")
    }

    /// The number of requests to a hosted protocol.
    pub(super) fn requests(&self) -> usize {
        self.steps.iter().filter(|step| matches!(step.action, Action::Request { .. })).count()
    }

    /// Whether large batches of writes may travel along a tree of members. Otherwise the writer
    /// sends them directly to each member.
    pub(super) fn has_relays(&self) -> bool {
        self.zones > 1 || self.nodes > usize::from(self.config.map_fanout).pow(2)
    }

    /// Whether the clocks of the nodes can differ.
    pub(super) fn has_skew(&self) -> bool {
        self.has_drift || self.steps.iter().any(|step| matches!(step.action, Action::SetClock(_)))
    }
}

/// A fault of the network. `Loss`, `Duplication` and `Delay` affect all nodes.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Fault {
    Loss {
        percent: u32,
    },
    Duplication {
        percent: u32,
    },
    /// Each datagram takes up to this time longer.
    Delay(Duration),
    /// Limits the node's uplink, in kilobytes per second.
    Bandwidth {
        kilobytes: u64,
    },
    /// Limits the node's downlink, in kilobytes per second.
    Downlink {
        kilobytes: u64,
    },
    /// Loses datagrams that the node sends or receives.
    LinkLoss {
        percent: u32,
    },
    /// Delays datagrams that the node sends or receives.
    LinkDelay(Duration),
    /// Cuts the node and `others` off from the rest. With `is_one_way`, only their outgoing
    /// datagrams are dropped.
    Partition {
        others: Vec<usize>,
        is_one_way: bool,
    },
    /// Drops all datagrams between the node and one other.
    Block {
        other: usize,
    },
    /// Affects one datagram of the node, after `skip` others have passed.
    Datagram {
        skip: u32,
        fate: Fate,
    },
}

/// What `Fault::Datagram` does to its datagram. A delayed datagram, or the second copy of a
/// repeated one, arrives when the fault's duration ends.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) enum Fate {
    Lost,
    Repeated,
    Delayed,
}

/// Messages that an application sends one after the other.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) struct Burst {
    pub(super) count: u32,
    pub(super) bytes: usize,
    pub(super) confirmation: Option<Confirmation>,
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) struct Confirmation {
    pub(super) by: Quorum,
    pub(super) processed: bool,
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) enum Quorum {
    All { percent: u32 },
    Live { percent: u32 },
    AtLeast(u32),
}

impl Fault {
    /// Whether the fault is so mild that all members stay reachable.
    pub(super) fn is_mild(&self) -> bool {
        match self {
            Self::Loss { percent } | Self::LinkLoss { percent } => *percent <= 5,
            Self::Delay(most) | Self::LinkDelay(most) => *most <= Duration::from_millis(50),
            Self::Bandwidth { kilobytes } | Self::Downlink { kilobytes } => *kilobytes >= 1000,
            Self::Duplication { .. } | Self::Datagram { .. } => true,
            Self::Partition { .. } | Self::Block { .. } => false,
        }
    }
}

impl Scenario {
    /// Whether a node is behind a port mapping after this many restarts. Its datagrams then come
    /// from an address other than the one it advertises. With `has_port_mapping`, this is true for
    /// two in three processes.
    pub(super) fn is_mapped(&self, node: usize, restarts: usize) -> bool {
        self.has_port_mapping && !(node + restarts + (self.seed % 3) as usize).is_multiple_of(3)
    }
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (config, usual) = (&self.config, Config::default());
        let key = if self.is_encrypted { "encrypted" } else { "unencrypted" };
        write!(f, "{} nodes, {key}, with a latency of {:?}; ", self.nodes, self.latency)?;
        match self.seeds {
            _ if self.has_virtual_seed => writeln!(f, "a load balancer is the seed of all")?,
            1 if self.has_named_seed => writeln!(
                f,
                "a name that lags by {:?} leads to the seed {}",
                self.listing.lag,
                self.name(0)
            )?,
            1 => writeln!(f, "{} is the seed of the others", self.name(0))?,
            seeds if self.first_number > 0 => {
                writeln!(f, "{} are the seeds of all", self.names(&Vec::from_iter(0..seeds)))?
            }
            seeds => writeln!(f, "the first {seeds} are the seeds of all")?,
        }
        if let Some(overlay) = config.overlay {
            writeln!(f, "{overlay:?}")?;
        }
        if let Some(sharding) = self.sharding {
            writeln!(f, "{sharding:?}")?;
        }
        let mapped = Vec::from_iter((0..self.nodes).filter(|node| self.is_mapped(*node, 0)));
        for (differs, setting) in [
            (!self.late.is_empty(), format!("not started: {}", self.names(&self.late))),
            (self.driver == Style::Poll, "the nodes are read by Endpoint::poll".into()),
            (self.driver == Style::Adapter, "the nodes send and receive in batches".into()),
            (self.drains, "a node leaves without a firm deadline".into()),
            (self.renames, "each restart has a new name".into()),
            (self.is_chained, "each other node joins through the one before it".into()),
            (
                self.has_port_mapping,
                format!("mapped ports, until a restart: {}", self.names(&mapped)),
            ),
            (self.zones > 1, format!("node i is in zone i mod {}", self.zones)),
            (
                self.mtu_lifetime.is_some(),
                format!("MTUs change every {:?}", self.mtu_lifetime.unwrap_or_default()),
            ),
            (self.has_drift, "clocks drift".into()),
            (self.disk.is_some(), format!("a commit takes {:?}", self.disk.unwrap_or_default())),
            (self.prefers_gaps, "topics prefer gaps to waiting".into()),
            (self.mixes_topics, "publications take all topics in turn".into()),
            (self.trickles, "two publications in a millisecond".into()),
            (self.has_small_node, "the last node has a small map_capacity".into()),
            (config.preset != usual.preset, format!("preset: {:?}", config.preset)),
            (
                config.gossip_interval != usual.gossip_interval,
                format!("gossip_interval: {:?}", config.gossip_interval),
            ),
            (
                config.stall_timeout != usual.stall_timeout,
                format!("stall_timeout: {:?}", config.stall_timeout),
            ),
            (
                config.max_datagram != usual.max_datagram,
                format!("max_datagram: {}", config.max_datagram),
            ),
            (
                config.expected_size.is_some(),
                format!("expected_size: {}", config.expected_size.unwrap_or_default()),
            ),
            (
                config.member_retention.is_some(),
                format!("member_retention: {:?}", config.member_retention.unwrap_or_default()),
            ),
            (config.linger != usual.linger, format!("linger: {:?}", config.linger)),
            (self.has_prompt_nodes, "the nodes with odd numbers do not linger".into()),
            (config.replace_crashed, "replace_crashed".into()),
            (config.scheduler.is_some(), format!("scheduler: {:?}", config.scheduler)),
            (self.listing != Listing::default(), format!("{:?}", self.listing)),
            (config.skip_history, "skip_history".into()),
            (config.skip_lagging, "skip_lagging".into()),
            (config.map_fanout != usual.map_fanout, format!("map_fanout: {}", config.map_fanout)),
            (config.limits != Limits::default(), format!("{:?}", config.limits)),
        ] {
            if differs {
                writeln!(f, "{setting}")?;
            }
        }
        self.steps.iter().try_for_each(|step| {
            write!(f, "{:8.3} s  ", step.at.as_secs_f64())?;
            step.describe(f, self)?;
            writeln!(f)
        })
    }
}

impl Step {
    fn describe(&self, f: &mut fmt::Formatter<'_>, scenario: &Scenario) -> fmt::Result {
        let node = scenario.name(self.node);
        match &self.action {
            Action::Send(burst) => write!(f, "{node} sends {burst}"),
            Action::SendWhenReady { other, burst } => {
                write!(f, "once {} is ready, {node} sends {burst}", scenario.name(*other))
            }
            Action::Client { is_behind_nat, burst } => {
                write!(f, "{} joins through {node}, and sends {burst}", client(*is_behind_nat))
            }
            Action::ClientSearch { is_behind_nat, search } => {
                write!(f, "{} joins through {node}, and {search}", client(*is_behind_nat))
            }
            Action::Search(search) => write!(f, "{node} {search}"),
            Action::SampleSize => write!(f, "{node} samples the size"),
            Action::Request { text, .. } => write!(f, "{node} gets request {text}"),
            Action::CallShards(keys) => write!(f, "{node} calls the shards of {keys} keys"),
            Action::SetWeight(weight) => write!(f, "{node} sets its weight to {weight}"),
            Action::Crash => write!(f, "{node} crashes"),
            Action::Leave => write!(f, "{node} leaves"),
            Action::Start { moves: false } => write!(f, "{node} starts"),
            Action::Start { moves: true } => write!(f, "{node} starts at a new address"),
            Action::SwapAddresses { other } => {
                write!(f, "{node} and {} swap their addresses", scenario.name(*other))
            }
            Action::Pause(time) => write!(f, "{node} is paused for {time:?}"),
            Action::StopReading(time) => write!(f, "{node} reads no events for {time:?}"),
            Action::ReadSlowly(time) => write!(f, "{node} takes {time:?} for each message"),
            Action::RotateKey => write!(f, "{node} rotates the key"),
            Action::Forget { other } => {
                write!(f, "{node} forgets {}, if that has failed", scenario.name(*other))
            }
            Action::Write(writes) => write!(f, "{node} {writes}"),
            Action::Subscribe { pattern, reader } => {
                write!(f, "{node} subscribes to {pattern}")?;
                match reader {
                    Reader::Prompt => Ok(()),
                    Reader::Slow(time) => write!(f, ", and takes {time:?} for each message"),
                    Reader::Stopped => write!(f, ", and does not read"),
                }
            }
            Action::Unsubscribe => write!(f, "{node} ends its oldest subscription"),
            Action::Publish { topic, burst } => write!(f, "{node} publishes to {topic}: {burst}"),
            Action::Query { bytes, delay } => {
                write!(f, "{node} queries all members, which reply with {bytes} B after {delay:?}")
            }
            Action::Load(Load { rounds, message, value, reply }) => write!(
                f,
                "{node} publishes {message} B to all and puts {value} B, {rounds} times at intervals of {ROUND:?}, \
                 and queries all for {reply} B"
            ),
            Action::Collect => write!(f, "{node} collects statistics"),
            Action::WriteAndExit { key } => {
                write!(f, "{node} puts key {key}, and exits once that has returned")
            }
            Action::Register => write!(f, "{node} puts an ephemeral entry"),
            Action::SetClock(seconds) => write!(f, "the clock of {node} is off by {seconds} s"),
            Action::FailDisk(time) => write!(f, "the disk of {node} is full for {time:?}"),
            Action::BackUp => write!(f, "the disk of {node} is backed up"),
            Action::ReplaceDisk(replacement) => {
                write!(f, "at its next start, {node} has ")?;
                match replacement {
                    Replacement::Empty => write!(f, "an empty disk"),
                    Replacement::Backup => write!(f, "its backup"),
                    Replacement::Clone { other } => {
                        write!(f, "a clone of the disk of {}", scenario.name(*other))
                    }
                    Replacement::Damaged => write!(f, "a damaged disk"),
                }
            }
            Action::Network(fault, time) => {
                match fault {
                    Fault::Loss { percent } => write!(f, "{percent} % of the datagrams are lost"),
                    Fault::Duplication { percent } => {
                        write!(f, "{percent} % of the datagrams are duplicated")
                    }
                    Fault::Delay(delay) => write!(f, "datagrams are delayed by up to {delay:?}"),
                    Fault::Bandwidth { kilobytes } => write!(f, "{node} can send {kilobytes} kB/s"),
                    Fault::Downlink { kilobytes } => {
                        write!(f, "{node} can receive {kilobytes} kB/s")
                    }
                    Fault::LinkLoss { percent } => {
                        write!(f, "the link of {node} loses {percent} %")
                    }
                    Fault::LinkDelay(delay) => write!(f, "the link of {node} takes {delay:?}"),
                    Fault::Partition { others, is_one_way } => {
                        let side = BTreeSet::from_iter(others.iter().copied().chain([self.node]));
                        let side = scenario.names(&Vec::from_iter(side));
                        let way =
                            if *is_one_way { "nothing leaves" } else { "a partition cuts off" };
                        write!(f, "{way} {side}")
                    }
                    Fault::Block { other } => {
                        write!(f, "nothing passes between {node} and {}", scenario.name(*other))
                    }
                    Fault::Datagram { skip, fate } => {
                        write!(f, "datagram {} of those that {node} sends next is ", skip + 1)?;
                        match fate {
                            Fate::Lost => return write!(f, "lost"),
                            Fate::Repeated => return write!(f, "repeated after {time:?}"),
                            Fate::Delayed => write!(f, "delayed"),
                        }
                    }
                }?;
                write!(f, " for {time:?}")
            }
        }
    }
}

impl fmt::Display for Burst {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} × {} B", self.count, self.bytes)?;
        self.confirmation.map_or(Ok(()), |it| it.describe(f, "processed"))
    }
}

impl fmt::Display for Writes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.bytes {
            Some(bytes) => write!(f, "puts {bytes} B into ")?,
            None => write!(f, "deletes ")?,
        }
        match self.count {
            1 => write!(f, "key {}", self.key)?,
            count => write!(f, "keys {} to {}", self.key, self.key + count - 1)?,
        }
        self.confirmation.map_or(Ok(()), |it| it.describe(f, "stored"))
    }
}

impl fmt::Display for Search {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { mode, bytes, delay } = self;
        write!(f, "searches by {mode:?}, for results of {bytes} B that take {delay:?}")
    }
}

impl Confirmation {
    fn describe(self, f: &mut fmt::Formatter<'_>, processed: &str) -> fmt::Result {
        write!(f, ", to be {} by ", if self.processed { processed } else { "received" })?;
        match self.by {
            Quorum::All { percent } => write!(f, "{percent} % of all members"),
            Quorum::Live { percent } => write!(f, "{percent} % of the live members"),
            Quorum::AtLeast(members) => write!(f, "at least {members}"),
        }
    }
}

fn client(is_behind_nat: bool) -> &'static str {
    if is_behind_nat { "a client behind NAT" } else { "a client" }
}
