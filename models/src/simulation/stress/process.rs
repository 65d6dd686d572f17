//! One run of a node or a client, from start to stop: its endpoint, its clock, and the state of its
//! application.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;

use rumormill_core::SocketPeer;
use rumormill_core::cluster::{Endpoint, Event};

use super::scenario::Burst;
use super::writing::MapUser;

/// Identifies a process, in order of start.
pub(super) type Pid = usize;

pub(super) struct Process {
    /// Such as `n3`, `n3'` after a restart, or `client 2`.
    pub(super) name: String,
    /// For a client, its seed.
    pub(super) node: usize,
    pub(super) endpoint: Endpoint,
    pub(super) state: State,
    pub(super) clock: Clock,
    /// The earliest time for which a wake-up is scheduled.
    pub(super) wakes_at: Duration,
    pub(super) paused_until: Duration,
    pub(super) nat: Option<Nat>,
    pub(super) was_ready: bool,
    /// When it was first ready.
    pub(super) joined: Option<Duration>,
    /// The members that its events have named, and whether they are live according to those.
    pub(super) replayed: BTreeMap<SocketPeer, bool>,

    /// What the application still wants to send, and since when the first message has waited.
    pub(super) outbox: VecDeque<Burst>,
    pub(super) waiting_since: Option<Duration>,
    /// Bursts of other nodes that wait until this one is ready.
    pub(super) when_ready: Vec<(usize, Burst)>,
    /// The unread messages, and their size as a backlog.
    pub(super) inbox: VecDeque<(Event, usize)>,
    pub(super) backlog: usize,
    pub(super) reads_at: Duration,
    /// When the application last resumed reading.
    pub(super) unread_until: Duration,
    pub(super) time_per_message: Duration,
    pub(super) map: MapUser,
    /// The calls of `sample_size` without a result.
    pub(super) samplings: u32,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    Running,
    Leaving,
    Stopped,
}

/// A clock that starts with its process, and runs at this speed in thousandths.
pub(super) struct Clock {
    pub(super) started: Duration,
    pub(super) speed: u32,
}

/// A router that lets datagrams in only from addresses to which the process has sent. It forwards the
/// advertised port of a member, too.
pub(super) struct Nat {
    pub(super) public: SocketAddr,
    pub(super) open: BTreeSet<SocketAddr>,
}

impl Process {
    pub(super) fn new(name: String, node: usize, mut endpoint: Endpoint, clock: Clock) -> Self {
        Self {
            name,
            node,
            map: MapUser::new(&mut endpoint),
            endpoint,
            state: State::Running,
            clock,
            wakes_at: Duration::MAX,
            paused_until: Duration::ZERO,
            nat: None,
            was_ready: false,
            joined: None,
            replayed: BTreeMap::new(),
            outbox: VecDeque::new(),
            waiting_since: None,
            when_ready: Vec::new(),
            inbox: VecDeque::new(),
            backlog: 0,
            reads_at: Duration::ZERO,
            unread_until: Duration::ZERO,
            time_per_message: Duration::ZERO,
            samplings: 0,
        }
    }

    pub(super) fn id(&self) -> SocketPeer {
        self.endpoint.id()
    }

    pub(super) fn is_client(&self) -> bool {
        self.endpoint.config().client
    }

    pub(super) fn is_running_member(&self) -> bool {
        self.state == State::Running && !self.is_client()
    }

    /// The address at which others see it.
    pub(super) fn public_address(&self) -> SocketAddr {
        self.nat.as_ref().map_or(self.id().address(), |nat| nat.public)
    }
}

impl Clock {
    pub(super) fn read(&self, now: Duration) -> Duration {
        (now - self.started) * self.speed / 1000
    }

    /// A time at which the clock shows at least `reading`, in whole microseconds.
    pub(super) fn reaches(&self, reading: Duration) -> Duration {
        self.started + Duration::from_micros((reading * 1000 / self.speed).as_micros() as u64 + 1)
    }
}
