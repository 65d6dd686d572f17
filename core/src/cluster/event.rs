//! The events and warnings that a node reports to its application.
//!
//! `Cluster` in these comments is the handle of the tokio adapter, which consumes some events
//! itself.

pub mod messages;
pub(super) mod queue;
pub(super) mod sink;

use alloc::boxed::Box;
use alloc::string::String;
use core::fmt;
use core::net::{IpAddr, SocketAddr};
use core::time::Duration;

use bytes::Bytes;
use rumormill_contract::SocketPeer;
use rumormill_contract::reach::Outcome;
use rumormill_contract::rumor::Id;
use rumormill_contract::util::text::printable;
use rumormill_protocols::driver::Mismatch;
use rumormill_protocols::protocols::key_rotation::{Change, OperationId};
use rumormill_protocols::protocols::sample_and_collide::Failure;

use super::gauges::{CollectionId, Stats};
use super::hosting::Problem;
use super::map::WriteId;
use super::reachability::Reachability;
use super::topics::PublicationId;
use super::{ForgetRule, Hit, KeyList, Member, Rotation, RotationError, SearchId, Size};

/// How long the driver may take to answer an output before the node warns. The value equals the
/// default timeout of a confirmation.
pub(super) const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// Something that happened in the cluster.
///
/// Each message of another node appears once and in its sender's order, as a
/// [`Message`](Self::Message) or within a [`Missed`](Self::Missed). A node does not get its own
/// messages, nor the history that it [skips](super::Config::skip_history).
///
/// A node in an *overlay* knows only a few neighbours, its *partial view*. Its membership events
/// are about these neighbours.
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub enum Event {
    /// A message of another node.
    #[non_exhaustive]
    Message {
        /// The sender. Its name and tags are empty if this node does not list it, for example
        /// because it had left before this node joined.
        from: Member,
        /// The message's number among the sender's messages, from 0.
        sequence: u64,
        /// The content.
        payload: Bytes,
    },
    /// Messages that will not be delivered.
    #[non_exhaustive]
    Missed {
        /// The sender.
        from: Member,
        /// The sequence number of the first missed message.
        first: u64,
        /// The sequence number of the last missed message.
        last: u64,
        /// Whether the messages arrived, but were dropped because the application did not read
        /// them.
        lagged: bool,
    },
    /// A member was added to the list. A node that joins gets this for each live member.
    ///
    /// This is the first membership event about a member, and is delayed until the member's name
    /// and tags have arrived. Meanwhile the member is already listed, and counts for confirmations.
    Joined(Member),
    /// The name or the tags of a member have changed.
    ///
    /// Two processes may share a name, for example after a restart. If one of them fails or leaves,
    /// its `Failed` or `Left` is followed by an `Updated` for the other. An application that tracks
    /// members by name can therefore rely on the last event for each name.
    Updated(Member),
    /// A member has missed a probe.
    Suspected(Member),
    /// A suspected or failed member answers again.
    Recovered(Member),
    /// A member has failed, or a new process runs at its address.
    ///
    /// Wait a few probe intervals before you act irreversibly on this event. When a partition
    /// heals, a member of the other side can be declared failed just before its refutation arrives.
    Failed(Member),
    /// A member has left, or a failed one was [forgotten](super::Endpoint::forget).
    ///
    /// For a forgotten member, `Failed` comes first. The exception is a node that has heard neither
    /// the suspicion nor the announcement that the member is forgotten, for example during a pause.
    Left(Member),
    /// In an overlay: a shuffle has taken a member out of the partial view. It may still be running.
    Removed(Member),
    /// A recipient has acknowledged a confirmed message of this node. `Cluster` reports this through
    /// the message's `Sent` instead.
    #[non_exhaustive]
    Acknowledged {
        /// The message.
        sequence: u64,
        /// The recipient.
        by: SocketPeer,
    },
    /// The outcome of a confirmed message of this node. Each such message gets one outcome, unless
    /// the node stops first. `Cluster` also returns the outcome to the sender.
    #[non_exhaustive]
    Outcome {
        /// The message.
        sequence: u64,
        /// How many recipients have it.
        outcome: Outcome<SocketPeer>,
        /// The time since the message was sent.
        elapsed: Duration,
        /// The number of failed members that [`Recipients::live`](super::Recipients::live) left out.
        excluded: u32,
    },
    /// Another node searches; see [`Endpoint::answer_search`](super::Endpoint::answer_search).
    /// `Cluster` answers from its catalogue instead.
    #[non_exhaustive]
    SearchRequest {
        /// The identifier of the request.
        id: Id<SocketPeer>,
        /// The search text.
        query: Bytes,
    },
    /// A search of this node has results. `Cluster` reports this through the `Search` instead.
    SearchHit(SearchId, Hit),
    /// A search of this node has ended. `Cluster` ends the `Search` instead.
    SearchEnded(SearchId),
    /// An overlay has a new estimate of its size, and a new [`Aggregate`](super::Aggregate).
    SizeEstimated(Size),
    /// The result of [`Endpoint::sample_size`](super::Endpoint::sample_size).
    SizeSampled(Result<Size, Failure>),
    /// A key rotation has changed the keys of this node.
    #[non_exhaustive]
    KeysChanged {
        /// The node that coordinates it.
        by: SocketPeer,
        /// The change.
        change: Change,
    },
    /// Store the node's keys for its next start, and call
    /// [`Endpoint::keys_stored`](super::Endpoint::keys_stored). Otherwise the rotation reports that
    /// this node cannot store them, and retires no key. `Cluster` handles this itself.
    #[non_exhaustive]
    StoreKeys {
        /// The change to the keys. If your store also holds unrelated keys, apply this change
        /// instead of overwriting the store.
        change: Option<Change>,
    },
    /// The result of [`Endpoint::list_keys`](super::Endpoint::list_keys). `Cluster` returns it instead.
    KeysListed(OperationId, KeyList),
    /// The result of [`Endpoint::rotate_key`](super::Endpoint::rotate_key). `Cluster` returns it instead.
    RotationEnded(OperationId, Result<Box<Rotation>, RotationError>),
    /// Something that an operator should check.
    Warning(Warning),
    /// This number of events was dropped because they were not read. Dropped messages are reported
    /// as `Missed` instead, for up to 5,000 senders. Read the member list again.
    Lagged(u64),
    /// The outcome of a [confirmed write](super::Endpoint::map_write_confirmed) of this node.
    /// `Cluster` returns it to the writer instead.
    #[non_exhaustive]
    WriteOutcome {
        /// The write.
        write: WriteId,
        /// How many recipients have it.
        outcome: Outcome<SocketPeer>,
        /// The time since it was made.
        elapsed: Duration,
        /// The number of failed members that [`Recipients::live`](super::Recipients::live) left out.
        excluded: u32,
    },
    /// The outcome of a [confirmed publication](super::Endpoint::publish_confirmed) of this node.
    /// `Cluster` returns it to the publisher instead.
    #[non_exhaustive]
    PublicationOutcome {
        /// The publication.
        publication: PublicationId,
        /// How many subscribers have it.
        outcome: Outcome<SocketPeer>,
        /// The time since it was sent.
        elapsed: Duration,
        /// The number of failed subscribers that [`Recipients::live`](super::Recipients::live) left out.
        excluded: u32,
    },
    /// The result of [`Endpoint::collect_stats`](super::Endpoint::collect_stats). `Cluster` returns
    /// it instead.
    #[non_exhaustive]
    Stats {
        /// The collection.
        id: CollectionId,
        /// The statistics.
        stats: Box<Stats>,
    },
    /// The result of [`Endpoint::test_reachability`](super::Endpoint::test_reachability). `Cluster`
    /// returns it instead.
    Reachability(Box<Reachability>),
    /// This node has made the cluster forget a failed member, without an operator. The other nodes get only
    /// [`Left`](Self::Left).
    ///
    /// This is meant for a log, and is no membership event: the member may have failed before this node joined.
    #[non_exhaustive]
    Forgot {
        /// The member.
        member: Member,
        /// The rule that the node has applied.
        rule: ForgetRule,
    },
    /// Look up the [complete seeds](super::Scheduler::CompleteSeeds) anew, and call
    /// [`Endpoint::report_seeds`](super::Endpoint::report_seeds). `Cluster` handles this itself.
    SeedsWanted,
}

/// A problem that the node cannot solve itself. Its text says what to check.
#[derive(Clone, PartialEq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Warning {
    /// A setting of the node at this address differs.
    #[error("{}", .1.describe(*.0))]
    Mismatch(SocketAddr, Mismatch),
    /// A seed has not answered yet.
    #[error(
        "the seed {0} does not answer; check firewalls, that it runs with the same label, key and transport, \
         and that no two embedded nodes start with the same entropy"
    )]
    SilentSeed(SocketAddr),
    /// The given member reported that this node is suspected of having failed. Emitted at most once
    /// a minute.
    #[error("{0} reports that this node did not answer; is this host or its network overloaded?")]
    Refuted(Member),
    /// Another member has the name of this node.
    #[error("{0} has the same name as this node; give each a name of its own")]
    NameConflict(Member),
    /// Another running process advertises the address of this node.
    #[error("another running process claims {0}; check the advertised address of both")]
    AddressConflict(SocketAddr),
    /// A member answers only indirect probes.
    #[error("other nodes reach {0}, and this one does not; check firewalls and routes")]
    NoDirectPath(Member),
    /// The path to a member drops large datagrams, and carries small ones. Broadcasts continue in
    /// fragments. At most once in ten minutes for each size.
    #[error(
        "the path to {to} drops datagrams of about {bytes} bytes, so messages are sent in fragments; \
         check its MTU and an embedded node's receive buffer, or lower max_datagram on all nodes"
    )]
    #[non_exhaustive]
    LargeDatagramsLost {
        /// The member.
        to: Member,
        /// The size of what was lost, without headers.
        bytes: usize,
    },
    /// Other nodes see this node's datagrams come from the given address, and cannot reach it at
    /// its advertised address.
    #[error("another node sees this one at {0}; check the advertised address, and NAT")]
    SeenAt(SocketAddr),
    /// The member list has no slot for the node at this address.
    #[error("the member list is full, so {0} was rejected; run larger clusters as an overlay")]
    ListFull(SocketAddr),
    /// Broadcast data from this sender was rejected. The warning is emitted once; later rejections
    /// are only counted in the metrics.
    #[error(
        "rejected a message of {0}: too many nodes send, or it has a greater max_datagram, or this node too low a memory_limit"
    )]
    Rejected(Member),
    /// A member is back after longer than messages are retained.
    #[error(
        "long separation from {0}: both sides may lack messages of that time; send again what they must have"
    )]
    Separation(Member),
    /// The size estimator of an overlay gets no result.
    #[error("cannot estimate the cluster's size; give all nodes the same probe_interval")]
    NoSizeEstimate,
    /// The application has been behind for longer than the stall timeout.
    #[error("events are read too slowly, so the node accepts no messages and may miss some")]
    SlowConsumer,
    /// The local replica of the map is full, so it lacks some entries. These may be entries of
    /// other nodes, or this node's own ephemeral entries that have expired and must be written
    /// again. The node keeps trying to store them.
    #[error(
        "the map is full, so this node lacks some of its keys; delete keys, or raise map_capacity, and any memory_limit"
    )]
    MapFull,
    /// A commit has failed for this reason. Further failures in a row are not reported.
    #[error("cannot store the map, so this node refuses writes: {0}")]
    StoreFailed(String),
    /// The node has left while its map writes were unconfirmed. Either some live member had not
    /// acknowledged them, or no other member had them at all.
    #[error(
        "the node has left with writes that only {have} other members have confirmed; they may be lost"
    )]
    #[non_exhaustive]
    UnconfirmedWrites {
        /// The members that have them.
        have: u32,
    },
    /// A member that this node [remembers](super::EndpointDiagnostics::absent_members) has not answered yet.
    #[error(
        "{0} was a member before this node restarted, and does not answer; check firewalls, and that it runs with \
         the same key, transport and TLS settings, or forget it if it is gone for good"
    )]
    AbsentMember(Member),
    /// The node has left before this live subscriber had acknowledged its publications.
    #[error(
        "the node has left before {0} had confirmed all messages of its topics; some may be lost"
    )]
    UnconfirmedPublications(Member),
    /// The host no longer has this address of the node.
    #[error("{}", super::NotReady::AddressLost(*.0))]
    AddressLost(IpAddr),
    /// The node at the given address is looking for a process that used to run at this node's
    /// address. It seems to belong to another cluster, and is ignored. At most once a minute.
    #[error(
        "{0} looks for a former member at this node's address, and is ignored; if the two are one \
         cluster, make it a seed; otherwise give each cluster its own label"
    )]
    OtherCluster(SocketAddr),
    /// This member runs a release before 0.1.7, and cannot take part in every service. A node warns only
    /// once, and names the first such member.
    #[error(
        "{0} runs rumormill {release}, which does not work with this release; upgrade every member to \
         0.1.7 first, and only then to this release",
        release = printable(.0.release().unwrap_or_default())
    )]
    OutdatedRelease(Member),
    /// Publications have been waiting for this subscriber for some seconds. Emitted at most once a
    /// minute for each subscriber.
    #[error(
        "{member} holds back the messages of the topic {topic:?} for all subscribers; check its \
         subscriber and its network, or publish with --skip-lagging or Overflow::Drop"
    )]
    #[non_exhaustive]
    SlowSubscriber {
        /// The subscriber.
        member: Member,
        /// One of the topics that wait for it.
        topic: String,
    },
    /// Broadcasts have been waiting for this member for some seconds. Emitted at most once a minute
    /// for each member.
    #[error(
        "{0} holds back the broadcasts of this node; check its reader and its network, or set \
         skip_lagging on this node to skip a lagging minority"
    )]
    SlowReceiver(Member),
    /// The clock of a member differs by more than 5 s. Both nodes report it, at most once a minute.
    #[error(
        "the clock of {member} is {} {} that of this node, so older writes to the map can override \
         newer ones; synchronize the clocks",
        Rounded(*.offset),
        if *.is_ahead { "ahead of" } else { "behind" }
    )]
    #[non_exhaustive]
    ClockOffset {
        /// The member.
        member: Member,
        /// A lower bound of the difference.
        offset: Duration,
        /// Whether the member's clock shows the later time.
        is_ahead: bool,
    },
    /// The map has taken a write whose timestamp is more than 5 s in the future. At most once a minute.
    #[error(
        "the key {key:?}, received from {from}, has a timestamp {} ahead of this node's clock, and may have \
         overridden newer writes; check its value, and the clocks of the nodes that have written it",
        Rounded(*.ahead)
    )]
    #[non_exhaustive]
    FutureWrite {
        /// The member that sent the write, which need not be the writer.
        from: Member,
        /// The written key.
        key: String,
        /// How far its timestamp is in the future.
        ahead: Duration,
    },
    /// A [hosted protocol](super::hosting) has a problem. At most once a minute for each kind.
    #[error("the protocol `{name}` {problem}")]
    #[non_exhaustive]
    Protocol {
        /// The protocol's name.
        name: String,
        /// The problem.
        problem: Problem,
    },
    /// A message or a part of the map exceeds the [`memory_limit`](super::Config::memory_limit),
    /// and was not received. Emitted at most once a minute, but
    /// [`refused`](super::Metrics::refused) counts every occurrence.
    #[error(
        "refused data that came through {0} and does not fit into this node's memory; raise memory_limit, or send less"
    )]
    DoesNotFit(Member),
    /// The [`memory_limit`](super::Config::memory_limit) is too low for this number of live members. At most once a minute.
    #[error(
        "with {0} members this node may exceed its memory_limit; raise it to 25600 bytes for each"
    )]
    TooManyMembers(usize),
    /// A [placement](super::placement) has a problem. At most once a minute for each kind.
    #[error("the placement `{name}` {problem}")]
    #[non_exhaustive]
    Placement {
        /// The placement's name.
        name: String,
        /// The problem.
        problem: super::placement::Problem,
    },
    /// A subscription of this node has begun to drop messages. At most once a minute for each pattern.
    #[error(
        "a subscription to {pattern:?} is not read in time, and misses messages; check its reader{}",
        if *.is_at_total { ", or raise subscription_capacity" } else { "" }
    )]
    #[non_exhaustive]
    SubscriptionFull {
        /// The subscription's pattern.
        pattern: String,
        /// Whether all subscriptions together are close to the
        /// [`subscription_capacity`](super::Config::subscription_capacity).
        is_at_total: bool,
    },
    /// Writes to the map have been waiting for this member for some seconds. Emitted at most once a
    /// minute for each member.
    #[error(
        "{0} holds back this node's writes to the map; check its network. A writer skips only a \
         lagging minority"
    )]
    SlowReplica(Member),
    /// The node has left while this member still lacked writes to the map. No complete replica had all
    /// that the node had.
    #[error(
        "the node has left before {0} had fetched the map, and no complete replica had all that \
         the node had; writes that are on no disk may be lost"
    )]
    IncompleteReplica(Member),
    /// This member has messages of an earlier run with this node's address and epoch. The node
    /// stays [not ready](super::NotReady::EpochReused), and confirms nothing. Emitted once.
    #[error(
        "{0} has messages of an earlier run with this node's epoch, and would drop new ones as \
         duplicates; restart this node with a greater epoch"
    )]
    EpochReused(Member),
    /// The driver has passed a time that is this far before an earlier one. Steps of up to a second
    /// are not reported. At most once a minute.
    #[error(
        "the time has gone back by {}, so the node's timers stand still until it has caught up; \
         take `now` from one monotonic clock",
        Rounded(*.0)
    )]
    TimeWentBack(Duration),
    /// A handshake of this member looks like one of this node. At most once a minute.
    #[error(
        "dropped a handshake of {0} that seems to be this node's own; check that no two embedded \
         nodes start with the same entropy"
    )]
    EqualEntropy(Member),
    /// A commit of the map is [overdue](super::map::MapStatus::commit_overdue). Repeated once a minute.
    #[error(
        "a commit of the map has not finished within {ANSWER_TIMEOUT:?}, so recent writes are not stored; \
         check the disk, or that an embedded node answers `Output::Commit` with `commit_finished`"
    )]
    CommitOverdue,
    /// An [`Output::Query`](super::Output::Query) was not answered within ten seconds, nor within its
    /// timeout. At most once a minute.
    #[error(
        "a query for the handler `{name}` was not answered; call `answer` for each `Output::Query`"
    )]
    #[non_exhaustive]
    QueryOverdue {
        /// The handler's name.
        name: String,
    },
    /// An [`Output::Job`](super::Output::Job) was not finished within ten seconds. At most once a minute.
    #[error(
        "a job has blocked shard {shard} of the placement `{placement}` for {ANSWER_TIMEOUT:?}; call \
         `finish_job` for each `Output::Job`"
    )]
    #[non_exhaustive]
    JobOverdue {
        /// The placement's name.
        placement: String,
        /// The shard.
        shard: super::placement::Shard,
    },
    /// An [`Event::StoreKeys`] of [`poll`](super::Endpoint::poll) was not answered within ten seconds.
    /// At most once a minute.
    #[error(
        "the changed keys are not stored, so their rotation cannot finish; answer `Event::StoreKeys` \
         with `keys_stored`"
    )]
    KeysOverdue,
    /// The node has started from the stored data of another node. It keeps the map, but drops the members
    /// that the other node knew. Contains that node's name, or its address if it had no name.
    #[error(
        "the data directory was written by the node \"{}\", so its remembered members are dropped; \
         this node joins only through its seeds",
        printable(.0)
    )]
    ForeignData(String),
    /// A node with another address answers at this seed, but this node cannot join through it.
    #[error("this node has not joined yet: {reason}")]
    #[non_exhaustive]
    VirtualSeed {
        /// The seed.
        seed: SocketAddr,
        /// What prevents the join.
        reason: super::NotReady,
    },
    /// The socket that the application has supplied has returned this error. At most once a minute.
    #[error("the supplied socket has failed: {0}; the node keeps trying it")]
    SocketFailed(String),
    /// The [complete seeds](super::Scheduler::CompleteSeeds) still lack this node's advertised address, although
    /// the node has run for 45 s. At most once a minute.
    #[error(
        "the seeds lack this node's address {0}, so it forgets no member by them; make the seeds list the \
         advertised address of every process, or set scheduler to partial-seeds"
    )]
    MissingFromSeeds(SocketAddr),
    /// The [complete seeds](super::Scheduler::CompleteSeeds) still lack this live member, 45 s after they first
    /// omitted it. They may lack further members. At most once a minute.
    #[error(
        "the seeds lack the live member {0}, so this node forgets no member by them; make the seeds list the \
         advertised address of every process, or set scheduler to partial-seeds"
    )]
    IncompleteSeeds(Member),
    /// The node has both storage and a [`scheduler`](super::Config::scheduler). Emitted at the start.
    #[error(
        "scheduler is meant for members that never return with their disks, but this node has a data directory; \
         the cluster stops waiting for a member that is down for long, so remove one of the two settings"
    )]
    StorageUnderScheduler,
}

/// Displays a duration in the largest unit that gives a value of at least 2, such as `90 min` or
/// `3 h`.
struct Rounded(Duration);

impl fmt::Display for Rounded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.0.as_secs_f64();
        let mut units = [(86_400.0, "days"), (3600.0, "h"), (60.0, "min")].into_iter();
        let (length, unit) =
            units.find(|(length, _)| seconds >= 2.0 * length).unwrap_or((1.0, "s"));
        write!(f, "{:.0} {unit}", seconds / length)
    }
}
