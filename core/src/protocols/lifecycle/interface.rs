//! The settings, messages, requests, notices and timers of the life cycle.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::protocols::lifecycle::{Absentee, Listed, Recall};
use crate::{Peer, Ticks};

/// The settings of one node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// What kind of node it is.
    pub role: Role,
    /// Its name on the member list; possibly empty.
    pub name: String,
    /// How many members its cluster should have.
    pub expected_size: Option<u32>,
    /// When it has started, on a clock that the nodes roughly share.
    pub started: u64,
    /// The time within which members try a lost seed or a failed member again.
    pub startup: Ticks,
    /// The probe intervals after which nodes found a cluster together, even if one of them has just
    /// started or is still sought.
    pub founding: Option<u8>,
    /// The time between two retries of the seeds.
    pub seed_retry: Ticks,
    /// How long a node without seeds looks for remembered members before it is ready alone.
    pub search: Ticks,
    /// For how long they count.
    pub retention: Ticks,
    /// The time between two attempts to join.
    pub retry: Ticks,
    /// The number of attempts after which a silent member is skipped.
    pub attempts: u8,
    /// How long a flush lasts at least, so that delayed acknowledgements leave.
    pub flush_delay: Ticks,
    /// The time between its acknowledgement requests.
    pub flush_retry: Ticks,
    /// The number of them after which a member is overdue.
    pub flush_attempts: u8,
    /// How long the announcement of a departure waits for handshakes.
    pub linger: Ticks,
}

/// The kind of a node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Role {
    /// It keeps the member list, and is on it.
    Member,
    /// It copies the list once.
    Client(Trust),
    /// It keeps a partial view.
    Overlay,
}

/// The seeds whose member list a client accepts.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum Trust {
    /// Those that have joined.
    #[default]
    Joined,
    /// Those that have a member list, even if it may lack members.
    Complete,
    /// All.
    Any,
}

/// The messages.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<P: Peer> {
    /// Asks for the receiver's status. Its list adds the sender, unless that is a client.
    Announce,
    /// Answers an announcement.
    Status(Status),
    /// Asks the receiver's list for a copy, which comes in [pages](Request::Page). It adds the
    /// sender as for an announcement.
    Fetch,
    /// Asks a node that looks for an earlier process at the sender's address whether it knows a seed.
    Inquiry {
        /// A seed of the sender.
        seed: P,
    },
    /// It does.
    Vouch {
        /// As in the inquiry.
        seed: P,
    },
    /// Asks the receiver's broadcast for an acknowledgement.
    Flush {
        /// The first message that it may lack.
        next: u64,
    },
    /// The acknowledgement.
    Flushed {
        /// The sender has the receiver's messages before this one, or will never have them.
        next: u64,
    },
}

/// A node's reply to an announcement.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Status {
    /// How far it has joined.
    pub stage: Stage,
    /// The digest of its member list; or 0 if it is [waiting](Stage::Waiting), and does not agree to
    /// found a cluster yet.
    pub digest: u32,
    /// The size that it expects.
    pub expected_size: Option<u32>,
    /// When it has started.
    pub started: u64,
}

/// How far a node has joined, in order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Stage {
    /// It has reached none of its seeds.
    Stranded,
    /// It has reached a seed, but no node that has joined.
    Waiting,
    /// It has reached such a node, and its list may still be incomplete.
    Announcing,
    /// It founds a cluster. Others can join it, but former members may still find it.
    Founding,
    /// Its list is that of a cluster.
    Joined,
}

/// The state of the member list.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct List {
    /// Whether it has a whole copy or needs none, and no copy is in progress.
    pub is_complete: bool,
    /// Whether it has changes that the neighbourhood does not have yet.
    pub is_ahead: bool,
    /// Whether Lifeguard stretches its timeouts.
    pub is_slowed: bool,
    /// Whether another live member has compatible settings. Needed only while the node
    /// [seeks](super::Joining::is_seeking) its cluster.
    pub is_compatible: bool,
    /// Whether all other members have left in order. Needed only when a node with seeds has joined.
    pub is_last: bool,
    /// A hash of its live members.
    pub digest: u32,
}

/// What a node that leaves has sent.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Flush {
    /// The number of its messages.
    pub messages: u64,
    /// Whether members can still fetch some of them.
    pub is_offered: bool,
    /// Whether it has written to the map.
    pub has_written: bool,
}

/// The state of the services of a node that leaves.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Work {
    /// Whether a confirmed message has no outcome yet.
    pub is_confirming: bool,
    /// Whether a query waits for its handler. Even a node that is alone may have asked itself.
    pub is_answering: bool,
    /// Whether they have nothing left to wait for.
    pub is_flushed: bool,
    /// Whether a subscriber is catching up, for which the timeout is suspended.
    pub is_draining: bool,
}

/// The requests: of the application, and what the other parts of the node have seen.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Request<P: Peer> {
    /// The first request. Unlike those of `on_start`, its timers have their whole delay.
    Start {
        /// The seeds, which the member list has already.
        seeds: Vec<P>,
        /// The members from before a restart, with their names. One that had left has no epoch.
        remembered: Vec<(P, String)>,
        /// Those of them that the list of the cluster lacked.
        unlisted: BTreeSet<P>,
    },
    /// Replaces the seeds.
    Seeds(Vec<P>),
    /// Further seeds are being resolved.
    ExpectSeeds,
    /// The node has a new name.
    Rename(String),
    /// A datagram has come for an earlier process at this address, so a member still looks for it.
    Sought {
        /// Any host can send one for an unknown session. That only prolongs the start.
        is_certain: bool,
    },
    /// The node runs again after a pause in which it could have been declared failed.
    Resume,
    /// The member list has changed.
    Observe(List),
    /// It has a new live member.
    Joined(P),
    /// A member has failed or left.
    Departed(P),
    /// The list may be about to give the address of this member to another process.
    Overwritten(Absentee<P>),
    /// A member has announced its departure, or an operator has.
    Left(P),
    /// An operator has given up a member, so that not even a key rotation waits for it.
    Forget(P),
    /// Once in a probe interval, and after joining.
    Review {
        /// The members on the list that have failed or left.
        departed: BTreeSet<P>,
        /// All members. Needed only while some are remembered.
        members: Vec<Listed<P>>,
    },
    /// Once in a probe interval: the members that have the name of a later process, each with the latest.
    Namesakes(BTreeMap<P, P>),
    /// A page of another list has arrived. The list gets it if it is [accepted](Notice::Accepted).
    Page {
        /// Its sender.
        from: P,
        /// Whether no page follows.
        is_last: bool,
        /// Whether the sender's list is complete.
        is_complete: bool,
    },
    /// This peer looks for an earlier process at this address. The list gets its message if it is
    /// [accepted](Notice::Accepted).
    Recall(P, Recall),
    /// The node has sent a message. Needed only while there are
    /// [newcomers](super::Leaving::has_newcomers).
    Sent,
    /// Flushes, and leaves.
    Leave {
        /// What there is to flush.
        flush: Flush,
        /// The longest flush.
        timeout: Ticks,
    },
    /// The node has handled a message or a timer completely.
    Continue(Work),
    /// Stops at once; after [`Notice::Leave`], when the announcement has left.
    Close,
}

/// What the other parts of the node have to do.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// The member list shall try these addresses.
    Contacts(Vec<P>),
    /// It shall handle the page or the recall.
    Accepted {
        /// Whether it shall take an incomplete list for a complete one.
        as_complete: bool,
    },
    /// The recall of this peer seems to come from another cluster.
    OtherCluster(P),
    /// The node has joined. Another [`Request::Continue`] has to follow.
    Joined,
    /// The list is current again after a pause.
    Refreshed {
        /// Whether the node has copied another one. Otherwise all members were paused.
        has_copied: bool,
    },
    /// The services shall begin to flush to the members that are on the list now.
    Flush,
    /// They shall stop, and the member list shall announce the departure.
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
    /// They no longer count.
    Retention,
    /// The next attempt to join is due.
    Attempt,
    /// The next acknowledgement requests are due.
    FlushRetry,
    /// The flush, or the announcement after it, has taken too long.
    Timeout,
}
