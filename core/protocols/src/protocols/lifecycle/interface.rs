//! The settings, messages, requests, notices and timers of the life cycle.
//!
//! The life cycle is the state machine that joins and leaves a cluster. It uses these terms:
//! - A *seed* is a configured address through which a node joins.
//! - *Remembered* members are known to the node, for example from before a restart, but are not on
//!   its member list.
//! - To *flush* is to wait, before leaving, until the members have received this node's messages.
//! - The *services* are the other parts of the node, such as broadcast, queries and the map.
//! - A *client* copies the member list, but does not appear on it.
//! - Nodes *found* a cluster when they start a new one instead of joining an existing one.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use rumormill_contract::{Peer, Ticks};
use serde::{Deserialize, Serialize};

use crate::protocols::lifecycle::{Absentee, Listed, Recall};

/// The settings of one node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The node's role.
    pub role: Role,
    /// The node's name on the member list; possibly empty.
    pub name: String,
    /// How many members the cluster should have, if that is configured.
    pub expected_size: Option<u32>,
    /// The node's start time, on a clock that the nodes roughly share.
    pub started: u64,
    /// The length of the startup period, in which an existing cluster may still find this node. It
    /// covers the interval at which members retry lost seeds and failed members.
    pub startup: Ticks,
    /// The maximum number of probe intervals that nodes wait before they found a cluster together,
    /// even if one of them is still in its startup period. `None` means no limit.
    pub founding: Option<u8>,
    /// The time between two retries of the seeds.
    pub seed_retry: Ticks,
    /// How long a node without seeds looks for the members that it knew before a restart. After
    /// this time it becomes ready on its own.
    pub search: Ticks,
    /// How long remembered members keep counting as part of the cluster.
    pub retention: Ticks,
    /// The time between two attempts to join.
    pub retry: Ticks,
    /// The number of attempts after which a silent member is skipped.
    pub attempts: u8,
    /// The minimum duration of a flush, which lets delayed acknowledgements go out.
    pub flush_delay: Ticks,
    /// The time between the acknowledgement requests of a flush.
    pub flush_retry: Ticks,
    /// The number of acknowledgement requests after which a member's answer is overdue.
    pub flush_attempts: u8,
    /// How long a leaving node waits for the handshakes that it needs to announce its departure.
    pub linger: Ticks,
}

/// The kind of a node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Role {
    /// A node that keeps the member list, and is on it.
    Member,
    /// A node that copies the member list once, and is not on it.
    Client(Trust),
    /// A node that keeps only a partial view.
    Overlay,
}

/// The seeds whose member list a client accepts.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum Trust {
    /// Seeds that have joined a cluster.
    #[default]
    Joined,
    /// Seeds that have a member list, even if it may lack members.
    Complete,
    /// All seeds.
    Any,
}

/// The messages.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<P: Peer> {
    /// Asks for the receiver's status. The receiver adds the sender to its member list, unless the
    /// sender is a client.
    Announce,
    /// Answers an announcement.
    Status(Status),
    /// Asks for a copy of the receiver's member list, which arrives in [pages](Request::Page). The
    /// receiver lists the sender, as it does for an announcement.
    Fetch,
    /// Asks whether the receiver knows one of the sender's seeds.
    ///
    /// The receiver has tried to reach an earlier process at the sender's address, and the sender
    /// must decide whether to answer. If the receiver knows the seed, both nodes belong to the same
    /// cluster.
    ///
    /// A node also asks a waiting member about a virtual seed that leads back to the node itself.
    Inquiry {
        /// A seed of the sender.
        seed: P,
    },
    /// Answers an inquiry: the sender knows the seed.
    Vouch {
        /// The seed from the inquiry.
        seed: P,
    },
    /// Asks the receiver to acknowledge the sender's broadcasts.
    Flush {
        /// The first message that the receiver may lack.
        next: u64,
    },
    /// Acknowledges a flush.
    Flushed {
        /// The sender needs none of the receiver's messages below this number: it has received or
        /// permanently skipped them.
        next: u64,
    },
}

/// A node's reply to an announcement.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Status {
    /// How far the node has got in joining.
    pub stage: Stage,
    /// The digest of the node's member list. It is 0 if the node is [waiting](Stage::Waiting), and
    /// does not yet agree to found a cluster.
    pub digest: u32,
    /// The cluster size that the node expects.
    pub expected_size: Option<u32>,
    /// The node's start time.
    pub started: u64,
}

/// A node's progress in joining, ordered from least to most advanced.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Stage {
    /// The node has reached none of its seeds.
    Stranded,
    /// The node has reached a seed, but no node that has joined.
    Waiting,
    /// The node has reached a node that has joined. Its own list may still be incomplete.
    Announcing,
    /// The node is founding a cluster. Others can join it, but former members may still find it.
    Founding,
    /// The node has the member list of a cluster.
    Joined,
}

/// The state of the member list.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct List {
    /// Whether the list has been copied completely or needs no copy, and no copy is in progress.
    /// Once the node has joined, the caller may disregard a copy that adds no live member.
    pub is_complete: bool,
    /// Whether the list is newer than the neighbourhood. The neighbourhood is the life cycle's copy
    /// of the live members, and can lag behind the list.
    pub is_ahead: bool,
    /// Whether the failure detector has lengthened its timeouts because this node seems unhealthy
    /// (Lifeguard).
    pub is_slowed: bool,
    /// Has no meaning. Stored traces of the suites have this field.
    pub reserved: bool,
    /// Whether all other members have left gracefully. The caller needs to compute this field only
    /// once a node with seeds has joined.
    pub is_last: bool,
    /// A hash of the live members.
    pub digest: u32,
}

/// What a leaving node has sent, and so has to flush.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Flush {
    /// The number of messages that the node has sent.
    pub messages: u64,
    /// Whether members can still fetch some of the node's messages.
    pub is_offered: bool,
    /// Whether the node has written to the map.
    pub has_written: bool,
}

/// The state of the services of a node that leaves.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Work {
    /// Whether a message that requires confirmation is still waiting for its outcome.
    pub is_confirming: bool,
    /// Whether the application has yet to answer a query or to stop a shard. Even a node that is
    /// alone waits for that.
    pub is_answering: bool,
    /// Whether the services have nothing left to wait for.
    pub is_flushed: bool,
    /// Whether a subscriber is still lagging, or shards are moving. The flush timeout is
    /// suspended meanwhile.
    pub is_draining: bool,
    /// Whether the node still repeats the announcement of its departure. The wait for handshakes
    /// begins afterwards.
    pub is_announcing: bool,
}

/// The inputs: requests of the application, and observations from other parts of the node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Request<P: Peer> {
    /// Starts the life cycle; must be the first request. Used instead of `on_start`, because timers
    /// set there would not get their full delay.
    Start {
        /// The seeds, which the member list has already.
        seeds: Vec<P>,
        /// The members from before a restart, with their names. A member that had left is given by
        /// its address only.
        remembered: Vec<(P, String)>,
        /// The remembered members that were missing from the cluster's list.
        unlisted: BTreeSet<P>,
    },
    /// Replaces the seeds.
    Seeds(Vec<P>),
    /// Further seeds are being resolved.
    ExpectSeeds,
    /// The node has a new name.
    Rename(String),
    /// A datagram has arrived for an earlier process at this address, which shows that a member is
    /// still trying to reach that process.
    Sought {
        /// Whether the datagram is reliable evidence. It is not if it merely names an unknown
        /// session, since any host can send that. Unreliable evidence prolongs a running startup
        /// period, but does not begin a new one.
        is_certain: bool,
    },
    /// The node runs again after a pause in which it could have been declared failed.
    Resume,
    /// The member list has changed.
    Observe(List),
    /// The member list has a new live member.
    Joined(P),
    /// A member has failed or left.
    Departed(P),
    /// Another process has appeared at this member's address, and may overwrite the member's list
    /// entry.
    Overwritten(Absentee<P>),
    /// A member has left, or an operator has declared that it has left.
    Left(P),
    /// An operator has removed this member for good. Key rotations no longer wait for it.
    Forget(P),
    /// Reconciles the life cycle with the member list, once per probe interval and after joining.
    Review {
        /// The members on the list that have failed or left.
        departed: BTreeSet<P>,
        /// All entries of the member list. May be empty if there are no remembered members.
        members: Vec<Listed<P>>,
    },
    /// Reports the members that share a name. Each key is an older process, and its value is the
    /// newest process with the same name. Sent once per probe interval.
    Namesakes(BTreeMap<P, P>),
    /// A page of another node's member list has arrived. The caller passes it to the member list
    /// only after [`Notice::Accepted`].
    Page {
        /// The sender of the page.
        from: P,
        /// Whether no page follows.
        is_last: bool,
        /// Whether the sender's list is complete.
        is_complete: bool,
    },
    /// This peer is trying to reach an earlier process at this address (a *recall*). The caller
    /// passes the message to the member list only after [`Notice::Accepted`].
    Recall(P, Recall),
    /// The node has sent a message. The caller may omit this request unless there are
    /// [newcomers](super::Leaving::has_newcomers): members that have joined since the previous
    /// message.
    Sent,
    /// Flushes, and leaves.
    Leave {
        /// What there is to flush.
        flush: Flush,
        /// The maximum duration of the flush.
        timeout: Ticks,
    },
    /// Lets the life cycle take its next step. The caller sends this request after all parts of the
    /// node have handled a message or a timer.
    Continue(Work),
    /// Stops at once. After a [`Notice::Leave`], the caller sends this request as soon as the
    /// departure has been announced.
    Close,
    /// A node has answered at the address of a seed. The caller asks who is there whenever it
    /// sends a [`Message::Fetch`] to a seed.
    Answered {
        /// The seed.
        seed: P,
        /// The address that the answering node advertises. It may be this node's own address.
        node: P,
    },
}

/// What the other parts of the node have to do.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// The member list shall try these addresses.
    Contacts(Vec<P>),
    /// The message that was just reported with `Request::Page` or `Request::Recall` may be passed
    /// on to the member list.
    Accepted {
        /// Whether to treat the sender's list as complete even if it is not.
        as_complete: bool,
    },
    /// This peer has tried to reach an earlier process at this address, but seems to belong to
    /// another cluster.
    OtherCluster(P),
    /// The node has joined. Another [`Request::Continue`] has to follow.
    Joined,
    /// The list is current again after a pause.
    Refreshed {
        /// Whether the node copied another member's list. False if the other members were paused
        /// too, so that none had a newer list.
        has_copied: bool,
    },
    /// The services shall begin to flush to the members that are on the list now.
    Flush,
    /// The services shall stop, and the member list shall announce the departure.
    Leave,
}

/// The timers. Most have a [setting](Settings) of the same name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// Former members would have found the node by now.
    Startup,
    /// The seeds may be tried again.
    SeedRetry,
    /// The search for remembered members ends.
    Search,
    /// The remembered members no longer count as part of the cluster.
    Retention,
    /// The next attempt to join is due.
    Attempt,
    /// The next acknowledgement requests are due.
    FlushRetry,
    /// The flush, or the announcement after it, has taken too long.
    Timeout,
}
