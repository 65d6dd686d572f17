//! A simulated process in the stress test: one run of a node or a client, from start to stop. It
//! has an endpoint, a clock, and the state of its application.
//!
//! A *client* uses the cluster without becoming a member.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_core::cluster::placement::{Job, Shard};
use rumormill_core::cluster::queries::RequestId;
use rumormill_core::cluster::{Endpoint, Event};

use super::driver::Unread;
use super::socket::Socket;
use super::workload::load::RunningLoad;
use super::workload::map::MapUser;
use super::workload::searches::SearchUser;
use super::workload::topics::TopicUser;
use crate::stress::scenario::Burst;

/// Identifies a process, in order of start.
pub(crate) type Pid = usize;

pub(crate) type Pids = BTreeSet<Pid>;

pub(crate) struct Process {
    /// The name in reports, such as `n3`, `n3'` after a restart, or `the client of n3`.
    pub(crate) name: String,
    /// The number of the process's node. For a client, the node through which it joins.
    pub(crate) node: usize,
    pub(crate) endpoint: Endpoint,
    pub(crate) socket: Socket,
    pub(crate) unread: Unread,
    pub(crate) state: State,
    pub(crate) clock: Clock,
    /// The earliest time for which a wake-up is scheduled.
    pub(crate) wakes_at: Duration,
    pub(crate) paused_until: Duration,
    pub(crate) nat: Option<Nat>,
    /// Whether the process has ever been ready, that is, has reported that it has joined.
    pub(crate) was_ready: bool,
    /// When the process first became ready.
    pub(crate) joined: Option<Duration>,
    pub(crate) stopped_at: Option<Duration>,
    /// Whether the process has delayed its departure for another replica of the map.
    pub(crate) has_awaited_replica: bool,

    /// The messages that the application still wants to broadcast.
    pub(crate) outbox: VecDeque<Burst>,
    /// Since when the first message in `outbox` has been blocked, because the node refuses to take
    /// it. `None` if it is not blocked.
    pub(crate) waiting_since: Option<Duration>,
    /// Messages to send as soon as this process is ready. Each entry names the sending node and its
    /// burst.
    pub(crate) when_ready: Vec<(usize, Burst)>,
    /// The unread messages, each with the bytes that it adds to the backlog.
    pub(crate) inbox: VecDeque<(Event, usize)>,
    pub(crate) backlog: usize,
    /// When the application can read its next message.
    pub(crate) reads_at: Duration,
    /// The end of the latest period in which the application reads nothing.
    pub(crate) unread_until: Duration,
    pub(crate) time_per_message: Duration,

    pub(crate) map: MapUser,
    pub(crate) topics: TopicUser,
    pub(crate) searches: SearchUser,
    pub(crate) load: Option<RunningLoad>,
    /// The running query handlers. The key begins with the time at which the handler finishes. The
    /// value is the index of its query.
    pub(crate) handlers: BTreeMap<(Duration, RequestId), usize>,
    /// The unfinished job of each shard, with the time at which it ends.
    pub(crate) shard_jobs: BTreeMap<Shard, (Duration, Job)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum State {
    Running,
    Leaving,
    Stopped,
}

/// A clock that shows zero when its process starts.
pub(crate) struct Clock {
    pub(crate) started: Duration,
    /// The speed in thousandths: 1000 is an exact clock.
    pub(crate) speed: u32,
}

/// A NAT router in front of a process. It accepts datagrams at its `public` address only from the
/// addresses in `open`, to which the process has sent before.
///
/// A member also has a forwarded port, so anyone can reach it at its advertised address.
pub(crate) struct Nat {
    pub(crate) public: SocketAddr,
    pub(crate) open: BTreeSet<SocketAddr>,
}

impl Process {
    pub(crate) fn new(name: String, node: usize, mut endpoint: Endpoint, clock: Clock) -> Self {
        Self {
            name,
            node,
            map: MapUser::new(&mut endpoint),
            endpoint,
            socket: Socket::default(),
            unread: Unread::default(),
            state: State::Running,
            clock,
            wakes_at: Duration::MAX,
            paused_until: Duration::ZERO,
            nat: None,
            was_ready: false,
            joined: None,
            stopped_at: None,
            has_awaited_replica: false,
            outbox: VecDeque::new(),
            waiting_since: None,
            when_ready: Vec::new(),
            inbox: VecDeque::new(),
            backlog: 0,
            reads_at: Duration::ZERO,
            unread_until: Duration::ZERO,
            time_per_message: Duration::ZERO,
            topics: TopicUser::default(),
            searches: SearchUser::default(),
            load: None,
            handlers: BTreeMap::new(),
            shard_jobs: BTreeMap::new(),
        }
    }

    pub(crate) fn id(&self) -> SocketPeer {
        self.endpoint.id()
    }

    pub(crate) fn is_client(&self) -> bool {
        self.endpoint.config().client
    }

    pub(crate) fn is_running_member(&self) -> bool {
        self.state == State::Running && !self.is_client()
    }

    /// Whether the process is a member that has finished its flush, and has announced its departure.
    pub(crate) fn has_left(&self) -> bool {
        let is_listed = || self.endpoint.member(self.id()).is_some_and(|it| it.is_live());
        self.state == State::Leaving
            && !self.is_client()
            && (self.endpoint.is_closed() || !is_listed())
    }

    /// The address at which others see the process.
    pub(crate) fn public_address(&self) -> SocketAddr {
        self.nat.as_ref().map_or(self.id().address(), |nat| nat.public)
    }
}

impl Clock {
    pub(crate) fn read(&self, now: Duration) -> Duration {
        (now - self.started) * self.speed / 1000
    }

    /// The inverse of `read`: the simulated time at which this clock reaches `reading`, rounded up
    /// to the next microsecond.
    pub(crate) fn reaches(&self, reading: Duration) -> Duration {
        self.started + Duration::from_micros((reading * 1000 / self.speed).as_micros() as u64 + 1)
    }
}
