//! Counts how often each fault and each rare code path occurred in a stress run. A count of zero
//! reveals that the test has not exercised that case.

use std::cell::RefCell;
use std::ops::AddAssign;

macro_rules! counters {
    ($($Counter:ident: $name:literal,)+) => {
        #[derive(Clone, Copy)]
        pub(crate) enum Counter { $($Counter),+ }

        const NAMES: &[&str] = &[$($name),+];
    };
}

counters! {
    Lost: "datagrams lost",
    Duplicated: "datagrams duplicated",
    Delayed: "datagrams delayed and reordered",
    LinkDelayed: "datagrams delayed by the link of one member",
    Congested: "datagrams dropped by a slow link",
    Partitioned: "datagrams dropped by a partition",
    OneWay: "datagrams dropped in one direction",
    Blocked: "datagrams dropped between one pair",
    Nat: "datagrams translated by NAT",
    Mapped: "datagrams forwarded to a mapped port",
    Paused: "pauses",
    Crashed: "crashes",
    Left: "departures",
    Restarted: "restarts at the same address",
    Moved: "restarts at a new address",
    Drifted: "processes with a drifting clock",
    Client: "messages of clients",
    Displaced: "restarts at the address of another member",
    BalancedToSender: "datagrams that a virtual seed led back to their sender",
    BalancedPastCluster: "datagrams that a virtual seed led to a joining node beside a cluster",
    Rotated: "key rotations completed",
    RotationJudged: "of these, judged against all nodes",
    RotationWaited: "key rotations that waited for an unlisted member",
    Renamed: "restarts under a new name",
    AvailabilityJudged: "members checked for availability",
    Forgotten: "members forgotten",
    Pruned: "members forgotten because the seeds lack them",
    Delivered: "messages delivered",
    Longest: "messages of 1 MiB delivered",
    Missed: "messages reported as missed",
    Skipped: "messages skipped as history",
    Backpressure: "consumers that stalled",
    Discarded: "segments discarded under backpressure",
    Rejected: "segments rejected for lack of a slot",
    DroppedFrames: "frames and chunks dropped by a path",
    JoinedRuns: "runs of datagrams joined",
    PlannedTrees: "broadcast trees planned",
    Lingered: "updates that lingered",
    CollectedUpdates: "updates collected for others",
    OverdueUpdates: "updates that went round their collector",
    LingerJudged: "lingering updates checked for their delay",
    Bundled: "bundles that fitted the MTU",
    BundleTooLong: "bundles dropped after the MTU had shrunk",
    ProbeTooLong: "MTU probes dropped as too long",
    Deadlock: "sends refused as a deadlock",
    Failed: "members declared failed",
    MassCrash: "lists judged after most members had crashed",
    FreshAgain: "maps checked on turning fresh after an outage",
    MarkedStale: "answers of cut-off nodes checked",
    StarvationJudged: "majorities checked beside starved members",
    ExpiryJudged: "majorities checked for the expiry of a cut-off minority",
    CallsBesideFragment: "shard calls checked beside a cut-off minority",
    Recovered: "members recovered",
    Separation: "long separations reported",
    Indirect: "acknowledgements through another member",
    Met: "confirmations met",
    MetAudience: "of these, judged against other members",
    MetProcessed: "of these, by applications",
    Open: "confirmations open",
    NotMet: "confirmations missed",
    NotJoined: "sends held back: not joined",
    JustStarted: "sends held back: just started alone",
    Resumed: "sends held back: after a pause",
    NoMajority: "sends held back: no majority",
    BelowExpected: "sends held back: below the expected size",
    Flushed: "departures with all messages confirmed",
    Unflushed: "departures with unconfirmed messages",
    ClockSet: "clocks set forward or back",
    Replicated: "changes of replicas",
    WritesRelayed: "writes forwarded by a relay",
    CrossZone: "bytes sent to another zone",
    WriteMet: "writes confirmed",
    WriteStored: "writes confirmed as stored",
    WriteBlocked: "writes held back by backpressure",
    SkippedMembers: "members skipped by a batch of writes",
    Lagging: "replicas that began to lag",
    LagJudged: "marks of lagging replicas checked",
    OrphanJudged: "marks checked after the writer has stopped",
    AwaitedReplica: "departures that waited for a replica",
    ReplicaLossReported: "departures that reported an incomplete replica",
    SuccessionJudged: "departures whose writes were looked for elsewhere",
    WriteSecured: "exits right after a plain write",
    WriteUnacknowledged: "plain writes that no member has acknowledged",
    WriteFull: "writes refused: map full",
    WriteUnstored: "writes refused: store failed",
    ReplicaFull: "replicas that were full",
    Repaired: "passes of anti-entropy completed",
    Unrepaired: "passes of anti-entropy incomplete",
    Synchronized: "first synchronizations judged",
    CostJudged: "repairs whose cost was judged",
    Committed: "commits",
    CommitFailed: "commits failed",
    CommitInterrupted: "commits interrupted",
    DiskKept: "starts with the own disk",
    DiskEmptied: "starts with an empty disk",
    DiskRestored: "starts with a backup",
    DiskCloned: "starts with a cloned disk",
    DiskDamaged: "starts with a damaged disk",
    Unsubscribed: "subscriptions ended",
    Publications: "messages of topics delivered",
    PublicationsRelayed: "bytes of topics forwarded by a relay",
    PublishersPaused: "reads of a subscription that had paused its publishers",
    PublicationsMissed: "messages of topics reported as lost",
    UnknownGaps: "gaps of unknown size",
    PublicationsDropped: "messages of topics dropped by an unread subscription",
    PublicationBlocked: "publications held back",
    MixedBatches: "datagrams with a batch of several topics",
    OrderedAcrossTopics: "checks of a subscription's order across two topics",
    PublicationMet: "publications confirmed",
    NoSubscribers: "confirmed publications refused: no subscriber",
    IsolationJudged: "rounds of a load judged beside a degraded member",
    Replies: "replies to queries",
    ErrorReplies: "errors of handlers",
    BusyReplies: "queries refused by a busy member",
    NoHandlers: "members without a handler",
    SilentMembers: "members that were silent in a query",
    Statistics: "statistics of all members",
    PartialStatistics: "statistics of some members",
    FloodHits: "hits of floods",
    RingHits: "hits of expanding rings",
    WalkHits: "hits of random walks",
    ForwardedHits: "hits through other nodes",
    ClientHits: "hits for clients",
    FloodsJudged: "floods judged without loss",
    ResultsLeftOut: "results left out: too many or too late",
    SearchRefused: "searches refused",
    Shuffled: "neighbours replaced in an overlay",
    SizeEstimated: "overlays whose estimates were judged",
    SizeSampled: "sizes estimated by random walks",
    OwnersJudged: "lists whose owners were judged",
    ShardsCreated: "shards started empty",
    ShardsMoved: "shards started with a state",
    HandoversJudged: "of these, before any failure",
    ShardsMerged: "states of second holders merged",
    DeparturesJudged: "departures with a reachable taker of shards",
    LastHolders: "shards stopped by their last holder",
    ShardCalls: "calls run by shards",
    ShardReplies: "replies of shards",
    ShardCallsNotRun: "calls to shards that failed, and have not run",
    ShardCallsUnknown: "calls to shards that failed, and may have run",
}

/// How often each fault and each rare branch occurred.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Coverage([u64; NAMES.len()]);

impl Coverage {
    /// The counters, with their names.
    pub fn counts(&self) -> impl Iterator<Item = (&'static str, u64)> {
        NAMES.iter().copied().zip(self.0)
    }

    /// The counters of network and process faults, which come first in `counters!`. The NAT counter
    /// is left out, since it concerns only clients (processes that use the cluster without being
    /// members).
    pub(super) fn faults(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let faults = self.counts().take(Counter::Drifted as usize + 1);
        faults.filter(|(name, _)| *name != NAMES[Counter::Nat as usize])
    }

    /// Whether a fault has occurred; a mapped port and a drifting clock are too mild to count.
    pub(crate) fn has_fault(&self) -> bool {
        let mild = [Counter::Mapped, Counter::Drifted].map(|it| NAMES[it as usize]);
        self.faults().any(|(name, times)| times > 0 && !mild.contains(&name))
    }
}

impl Default for Coverage {
    fn default() -> Self {
        Self([0; NAMES.len()])
    }
}

impl AddAssign<&Self> for Coverage {
    fn add_assign(&mut self, other: &Self) {
        self.0.iter_mut().zip(other.0).for_each(|(sum, count)| *sum += count);
    }
}

/// The coverage of a run in progress. Counting needs only a shared reference, so that the checking
/// code (the *oracles*) can count while it has read-only access to the cluster.
#[derive(Default)]
pub(crate) struct Counters(RefCell<Coverage>);

impl Counters {
    pub(super) fn add(&self, counter: Counter, count: u64) {
        self.0.borrow_mut().0[counter as usize] += count;
    }

    pub(super) fn count(&self, counter: Counter) {
        self.add(counter, 1);
    }

    pub(super) fn snapshot(&self) -> Coverage {
        self.0.borrow().clone()
    }
}
