//! The settings, inputs and outputs of [`Currency`](super::Currency).

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use rumormill_contract::{Peer, Ticks};
use serde::{Deserialize, Serialize};

use crate::protocols::currency::synchronization;

/// The settings.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The settings of the first synchronization.
    pub synchronization: synchronization::Settings,
    /// The length of a *round*, the unit in which the age of a missing write is counted.
    pub round: Ticks,
    /// The number of rounds for which a replica may lack a write that it knows another replica to have.
    pub grace: u16,
    /// The number of rounds for which a replica may lack a write that its writer has declared due.
    pub grace_after_poll: u16,
    /// The number of rounds without a complete replica, after which the writes of a departed member
    /// count as lost.
    pub search: u16,
    /// The time between two requests for a comparison, and between two surveys.
    pub retry: Ticks,
    /// The number of [`Request::Reconnected`] for which the node waits for the other side of an outage.
    pub reviews: u8,
    /// The number of surveys for which a leaving node waits for members that do not answer.
    pub surveys: u8,
    /// A leaving node gives up after this many surveys during which no member has fetched from it.
    pub stalled_surveys: u32,
    /// The number of the latest writers that a leaving node asks about.
    pub recent_writers: u8,
}

/// Whether a replica is current. The gravest reason against that comes first.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Status {
    /// Entries did not fit into the replica.
    Full,
    /// The replica has not made its first copy since the node started.
    Unsynchronized,
    /// The node was certainly cut off, and now reaches a member of the other side.
    Outdated,
    /// The replica lacks writes that should have arrived.
    Lagging,
    /// The node may have been cut off, and has not compared its replica since.
    Recovering,
    /// The node is cut off, but its replica lacks nothing of the members that it reaches.
    CutOff,
    /// Nothing suggests that the replica lacks a write.
    Current,
}

impl Status {
    /// Whether the members that the node reaches may rely on its replica.
    #[must_use]
    pub fn is_complete(self) -> bool {
        matches!(self, Self::CutOff | Self::Current)
    }
}

/// Names a count of the writes that a replica has seen. A replica's counts never decrease.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Counter {
    /// The number of all writes. Later writes can hide a missing one from this count.
    All,
    /// The number of this writer's writes before the first missing one.
    Writer(u128),
    /// Like `Writer`, but assumes that the writes before `first` have arrived. Those may be lost.
    Run {
        /// The writer's id.
        writer: u128,
        /// The number of the run's first write.
        first: u64,
    },
}

/// What the caller sees of the replica. The caller reports a change before any other input.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Observation {
    /// The counts that the machine [watches](super::Currency::counters), and those that the next input
    /// names. A missing count is taken as zero.
    pub counts: BTreeMap<Counter, u64>,
    /// Whether the replica lacks entries because it is at capacity.
    pub is_full: bool,
    /// Whether the node has begun to leave.
    pub is_leaving: bool,
}

impl Observation {
    /// The value of a counter.
    #[must_use]
    pub fn count(&self, counter: Counter) -> u64 {
        self.counts.get(&counter).copied().unwrap_or_default()
    }
}

/// A writer's announcement of its progress.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Watermark {
    /// The writer's id.
    pub writer: u128,
    /// The number of writes that should have arrived.
    pub due: u64,
    /// The number of writes that the writer has made.
    pub written: u64,
}

/// What a member reports about its replica.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Report {
    /// The writer that the poll was about.
    pub writer: u128,
    /// The member has the first `have` writes of that writer.
    pub have: u64,
    /// The member's [`Status`], as far as other nodes need it.
    pub replica: ReplicaState,
}

/// Whether other nodes may rely on a replica. The order of the variants is the wire format.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum ReplicaState {
    /// The replica [is complete](Status::is_complete).
    Complete,
    /// The replica may lack writes, and is fetching them.
    CatchingUp,
    /// The replica is full, or its node is leaving. Nobody should rely on it, or wait for it.
    Unavailable,
}

/// The messages.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Asks for a report. A busy writer sends polls about its own writes, outside of this machine.
    Poll {
        /// The writes that the report is about.
        watermark: Watermark,
        /// Whether the sender is leaving. It then also asks about the writes of other nodes.
        is_survey: bool,
    },
    /// Answers a poll.
    Report {
        /// The answer.
        report: Report,
        /// Whether the poll was a survey.
        is_survey: bool,
    },
    /// A writer or a relay has dropped writes for this node, because this node was far behind.
    Skipped,
}

/// The requests.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Request<P: Peer> {
    /// The replica has changed.
    Observe(Observation),
    /// A digest has arrived.
    Digest {
        /// The sender.
        from: P,
        /// The sender's count of [all](Counter::All) writes, or 0 if the digest does not tell.
        seen: u64,
        /// Whether the sender's replica is complete.
        is_complete: bool,
    },
    /// A comparison has begun.
    Began {
        /// The other node.
        source: P,
        /// Whether the other node has said that its replica is complete.
        is_complete: bool,
    },
    /// The source of the comparison had these counts, which the replica has not reached. The list need
    /// not be exhaustive, but it is empty only if the replica has seen all that the source had seen.
    Lacks(Vec<(Counter, u64)>),
    /// The replica has all that the source of the comparison had.
    Finished,
    /// The comparison has timed out, was given up, or has met entries that did not fit.
    Failed,
    /// A request for the first synchronization.
    Synchronize(synchronization::Request<P>),
    /// The first synchronization has found no complete replica, and needs none.
    Synchronized,
    /// The node is in an outage. The caller repeats this request once per probe interval.
    CutOff {
        /// Whether the node was paused, gets no replies, or has no majority. Otherwise it only suspects
        /// an outage.
        is_certain: bool,
        /// The members that still answer.
        side: BTreeSet<P>,
    },
    /// The outage is over. The caller repeats this request once per probe interval.
    Reconnected {
        /// Whether the node still waits for members that it has lost in the outage.
        awaits_members: bool,
    },
    /// These members have no replica, so they cannot end an outage. The node never requests this, but
    /// stored traces of the suites do.
    WithoutMap(BTreeSet<P>),
    /// An entry of this writer has arrived.
    Arrived(u128),
    /// So many entries of this writer have arrived of late that it may leave a replica behind.
    Busy(u128),
    /// The node begins to leave, and looks for another complete replica.
    Leave {
        /// The members to survey.
        members: Vec<P>,
        /// Whether this node's own writes may have left a replica behind.
        is_busy: bool,
        /// Whether any writer has been busy of late.
        follows_busy_writer: bool,
    },
    /// A member has changed while the node leaves.
    Member {
        /// The member.
        id: P,
        /// Whether the member is live, and answers surveys.
        is_surveyed: bool,
        /// Whether the member has been declared failed.
        has_failed: bool,
    },
    /// A member has fetched from this node while it leaves.
    Fetched,
    /// The node stops.
    Close,
}

/// What the map has to do.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// Exchange digests with this member. The replica that has seen fewer writes then pulls.
    Digest(P),
    /// Compare the replica with this member's, even if that member is busy or has seen fewer writes.
    Compare(P),
    /// Drop the comparison in progress, which has served its purpose.
    Abandon,
}

/// The timers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// Ends a round. Armed while the replica lacks a write.
    Debts,
    /// Asks for another comparison. Armed from an outage until the replica has caught up.
    Recovery,
    /// Repeats the survey. Armed while the node leaves.
    Survey,
    /// A timer of the first synchronization.
    Synchronization(synchronization::Timer),
}
