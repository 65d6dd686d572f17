//! The invariants that must hold in every run of the stress test, and the report of a violation.

use std::fmt;
use std::time::Duration;

/// An invariant that the stress test checks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Invariant {
    /// Each message is delivered once, in order and unchanged, or is reported as missed.
    Delivery,
    /// If a sender reports that a member has acknowledged a message, that member really has the
    /// message.
    Acknowledgement,
    /// A sender can wait until enough members have confirmed a message. If it reports success
    /// (`Met`), it has not overlooked any member that it must know of.
    Confirmation,
    /// After a node has left without an error, the live members have its messages.
    Flush,
    /// Tables stay within their limits, and old messages expire.
    Limits,
    /// A member may block a sender only for a limited time, even if it has failed or has stopped
    /// reading.
    Progress,
    /// After the faults have ended, all member lists agree, and every member can reach all others.
    Recovery,
    /// The node does not panic.
    NoPanic,
    /// While a sender runs, a member that stays reachable and keeps reading misses none of its
    /// messages.
    Stability,
    /// After the faults, all replicas of the map are equal. When a new replica first reports being
    /// synchronized, it has the writes that all members had at its start.
    Convergence,
    /// A new write to a key wins over all writes to that key that the writer has seen. A replica
    /// replaces a value only with a later write.
    Precedence,
    /// Once a replica has deleted or replaced a value, the old value never reappears. The number of
    /// tombstones stays within its limit.
    Deletion,
    /// A node restores what it has stored, or refuses a damaged disk. A plain write returns only once it
    /// would outlive its process, and does not fail beside a healthy member.
    Durability,
    /// Equal replicas exchange only digests. The traffic needed to repair one differing key is
    /// logarithmic in the number of keys.
    Cost,
    /// An established subscription gets each message once and in its publisher's order, or a report
    /// that it was missed. Only subscribers are sent the message.
    Topics,
    /// A query runs each member's handler at most once. It yields one reply per member, which
    /// matches what that member did.
    Queries,
    /// Statistics include all reachable members, and are exact for the included members.
    Statistics,
    /// A search asks each node at most once, yields only results that a node has really given, and
    /// ends exactly once. A flooded search yields all results if no message is lost.
    Searches,
    /// After the faults, nodes with partial views correctly estimate the cluster size, and the
    /// mean, minimum and maximum of their values. Each request to sample the size gets exactly one
    /// result.
    Size,
    /// Without network faults, any number of crashes is detected within a bounded time.
    Detection,
    /// The first event about each member is `Joined`, and replaying a node's events gives its list
    /// of live members.
    Events,
    /// A [hosted protocol](super::hosted) satisfies its own properties, and its node reports no
    /// misbehaviour of it.
    Hosted,
    /// One slow or badly connected member does not hold up the others for long. The delay of their
    /// publications, writes and queries is bounded.
    Isolation,
    /// A completed key rotation has reached every member that the rotating node must know of.
    Rotation,
    /// Nodes with equal member lists agree on the owner of each shard. When one member joins,
    /// leaves or changes, shards move only to or from that member.
    Owners,
    /// A shard runs on at most one node, and keeps its state. This guarantee ends once a member
    /// fails, or leaves without handing over its shards.
    Holders,
    /// A call to a shard runs at most once, on a node that holds the shard, and its result is
    /// reported correctly.
    Calls,
    /// After the faults, each shard is held only by its owner. Its state contains every update,
    /// except those lost in a crash.
    Shards,
    /// A node marks its answers as stale after 20 probe intervals without hearing from any member.
    /// Once the cluster has recovered, no answers are marked.
    Freshness,
    /// A node that leaves without a hard deadline hands over all its shards, provided that it can
    /// reach a member that accepts them. If it cannot, it stops the shards.
    Departure,
    /// While members only leave in order and a reachable member stays, each write of the map remains
    /// on some replica, or the leaving node reports the loss.
    Succession,
    /// While a busy writer's polls arrive, a replica that the writer has left behind soon marks its
    /// reads as stale.
    Lag,
    /// After a quiet period, members that form a majority are ready, fresh, and able to confirm.
    Availability,
    /// A member that leaves in order is not listed as failed.
    Leave,
    /// At most one side of a partition has a majority, and only that side keeps running calls on its shards. With
    /// complete seeds, only dead members are forgotten as unlisted.
    Majority,
    /// Members that form a majority, and reach each other throughout, stay fresh beside a minority
    /// that is paused again and again.
    Starvation,
    /// An update waits for at most its node's linger, and no confirmed call of that node overtakes it.
    Linger,
}

/// An invariant that does not hold.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Violation {
    /// The invariant.
    pub invariant: Invariant,
    /// The simulated time.
    pub at: Duration,
    /// What a node claimed, and what was true.
    pub detail: String,
}

/// The result of a check. An error ends the run.
pub(super) type Verdict = Result<(), Failure>;

/// The violated invariant, and a description of the violation.
pub(super) type Failure = (Invariant, String);

/// Ends the run unless the condition holds.
macro_rules! ensure {
    ($condition:expr, $invariant:ident, $($detail:tt)+) => {
        let holds: bool = $condition;
        if !holds {
            return Err(($crate::stress::Invariant::$invariant, format!($($detail)+)));
        }
    };
}
pub(super) use ensure;

impl fmt::Display for Invariant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Delivery => "each message is delivered once and in order, or reported",
            Self::Acknowledgement => "a member that is counted has the message",
            Self::Confirmation => "a confirmation covers the members that it has to",
            Self::Flush => "a departure without an error loses no message",
            Self::Limits => "memory stays within its limits",
            Self::Progress => "no member blocks a sender for long",
            Self::Recovery => "the cluster recovers after the faults",
            Self::Stability => "a member that is reachable and reads misses nothing",
            Self::Convergence => "the replicas of the map converge",
            Self::Precedence => "the later write wins",
            Self::Deletion => "a deleted version stays deleted, and takes no space",
            Self::Durability => "a node restores what it has stored",
            Self::Cost => "anti-entropy costs in proportion to the difference",
            Self::Topics => "a subscription gets each message once and in order, or its report",
            Self::Queries => "a query runs each handler at most once, and yields its true result",
            Self::Statistics => "statistics are exact for the members that they cover",
            Self::Searches => "a search asks each node at most once, and yields its true results",
            Self::Size => "an overlay estimates its size",
            Self::Detection => "crashes are detected in time",
            Self::Events => "the events of a node add up to its live members",
            Self::Hosted => "the hosted protocol works",
            Self::Isolation => "a degraded member does not hold up the healthy ones",
            Self::Rotation => "a key rotation locks no member out",
            Self::Owners => "owners depend only on the list, and change as little as possible",
            Self::Holders => "without a failure, a shard has one holder, and keeps its state",
            Self::Calls => "a call to a shard runs at most once, and yields its true result",
            Self::Shards => "after the faults, each shard is at its owner with all its states",
            Self::Freshness => "a node marks its answers while it is cut off, and not afterwards",
            Self::Departure => "a departure with a reachable taker loses no shard",
            Self::Succession => "the last complete replica stays, or reports the loss",
            Self::Lag => "a replica that was left behind marks its reads",
            Self::Availability => "a quiet majority is ready, fresh, and confirms",
            Self::Leave => "an orderly departure is not taken for a crash",
            Self::Majority => "complete seeds leave one majority, and spare running members",
            Self::Starvation => "a majority stays fresh beside starved members",
            Self::Linger => "an update waits for no longer than its linger, or a confirmed call",
            Self::NoPanic => "the node does not panic",
        })
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:8.3} s  {}", self.at.as_secs_f64(), self.detail)
    }
}
