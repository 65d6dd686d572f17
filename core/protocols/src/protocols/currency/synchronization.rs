//! Decides when a new node's replica of the [map](crate::protocols::map) has caught up with the
//! cluster, and so counts as *synchronized*.
//!
//! The node is *ready* once it has joined or founded a cluster. An *attempt* is one round of
//! comparisons with neighbours. A *zone* is a group of nearby nodes, such as a data centre.
//!
//! ```text
//! from the moment at which the node is ready, until its replica is synchronized:
//!   compare replicas with a few neighbours, ten times per probe interval
//!     during the first interval, prefer neighbours in the same zone
//! the replica becomes synchronized when any of these holds:
//!   it has every entry of a synchronized replica
//!   it has every entry of every neighbour's replica
//!   no synchronized neighbour is found within the timeout
//! ```
//!
//! [`Currency`](super::Currency) checks the first condition. The second covers a new cluster, in which no replica
//! is synchronized yet. The third ends the wait if the neighbours run no map, or if there are too
//! many to ask them all. The last two conditions apply only if the node believes that its
//! neighbours make up most of the cluster (`Replica::sees_the_cluster`).

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::mem;

use rumormill_contract::{Context, Neighborhood, Never, Peer, Protocol, Ticks};
use serde::{Deserialize, Serialize};

/// The number of neighbours to compare with in one attempt.
const ASKED: usize = 3;

/// The first synchronization; see the [module documentation](self).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Synchronization<P: Peer> {
    settings: Settings,
    /// Whether the node is ready, and its replica is not synchronized.
    is_running: bool,
    armed: BTreeSet<Timer>,
    /// The neighbours whose entries this replica is known to have.
    agreeing: BTreeSet<P>,
}

/// The settings.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The time between two attempts.
    pub retry: Ticks,
    /// The probe interval.
    pub period: Ticks,
    /// The stall timeout: how long to wait for a synchronized neighbour before the replica counts
    /// as synchronized anyway.
    pub timeout: Ticks,
}

/// The state of the replica, and of the node around it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Replica<P: Peer> {
    /// The node from which the replica is pulling differences.
    pub source: Option<P>,
    /// Whether the replica lacks entries because it is at capacity.
    pub is_full: bool,
    /// Whether the neighbours are most of the cluster, as far as the node can know.
    pub sees_the_cluster: bool,
    /// Whether this node may be a restarted member that its cluster has yet to find.
    pub may_be_found: bool,
    /// The neighbours in this node's zone, or `None` if no zone is configured.
    pub zone: Option<BTreeSet<P>>,
}

/// The requests.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Request<P: Peer> {
    /// The node is ready, and an attempt [is due](Synchronization::is_due).
    Attempt(Replica<P>),
    /// The node is no longer ready, or the replica is synchronized.
    Stop,
    /// A neighbour whose replica is synchronized has sent its digest (a summary of that replica).
    /// So there is a replica to catch up with, and the node keeps waiting.
    Digest,
    /// The replica has every entry that this neighbour's replica had.
    Agreed(P),
}

/// What the map has to do.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// Compare the replica with this neighbour's.
    Compare(P),
    /// Treat the replica as synchronized.
    Synchronized,
}

/// The timers. Each serves as a flag that expires. A variant's comment says what is true while that
/// timer is armed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// No attempt is due.
    Attempt,
    /// The node still waits for a synchronized neighbour (`Settings::timeout`). This timer restarts
    /// whenever there is a reason to keep waiting.
    Quiet,
    /// A member may have entries that this node lacks.
    Uncertain,
    /// A member has entries that this node lacks.
    Behind,
    /// The node asks only neighbours in its own zone for entries.
    Zone,
}

impl<P: Peer> Synchronization<P> {
    /// The state of a node that is not ready.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self { settings, is_running: false, armed: BTreeSet::new(), agreeing: BTreeSet::new() }
    }

    /// Whether [`Request::Stop`] would have an effect.
    #[must_use]
    pub fn is_running(&self) -> bool {
        self.is_running
    }

    /// Whether an attempt is due, if the node is ready.
    #[must_use]
    pub fn is_due(&self) -> bool {
        !self.armed.contains(&Timer::Attempt)
    }

    /// Whether another member has, or may have, entries that this node lacks.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.armed.contains(&Timer::Uncertain) || self.armed.contains(&Timer::Behind)
    }

    /// Whether the replica has caught up with some neighbour.
    pub fn has_agreed(&self) -> bool {
        !self.agreeing.is_empty()
    }

    /// Whether the replica should not yet copy from another zone.
    #[must_use]
    pub fn prefers_zone(&self) -> bool {
        self.armed.contains(&Timer::Zone)
    }

    pub(super) fn expire(&mut self, timer: Timer) {
        self.armed.remove(&timer);
    }

    fn attempt(&mut self, context: &mut Context<'_, P, Self>, replica: Replica<P>) {
        let is_first = !mem::replace(&mut self.is_running, true);
        let others = members(context.neighborhood()).filter(|it| !self.agreeing.contains(it));
        let others = Vec::from_iter(others);
        let is_pulling = replica.source.is_some_and(|peer| !self.agreeing.contains(&peer));
        self.arm(context, Timer::Attempt);
        if is_pulling || is_first && !others.is_empty() || replica.may_be_found {
            self.arm(context, Timer::Uncertain);
        }
        if is_first || is_pulling || replica.is_full || !replica.sees_the_cluster {
            self.arm(context, Timer::Quiet);
        }
        let others = match &replica.zone {
            Some(zone) => self.nearest(context, others, zone, is_first),
            None => others,
        };
        if others.is_empty() && replica.sees_the_cluster || !self.armed.contains(&Timer::Quiet) {
            return context.notify(Notice::Synchronized);
        }
        for peer in context.choose(&others, ASKED) {
            context.notify(Notice::Compare(peer));
        }
    }

    /// Narrows `others` to the node's own zone while that zone is preferred. Meanwhile
    /// `Timer::Quiet` keeps restarting, so that the node does not give up before it has asked other
    /// zones.
    fn nearest(
        &mut self,
        context: &mut Context<'_, P, Self>,
        mut others: Vec<P>,
        zone: &BTreeSet<P>,
        is_first: bool,
    ) -> Vec<P> {
        let is_alone = members(context.neighborhood()).next().is_none();
        if is_first || is_alone {
            self.arm(context, Timer::Zone);
        }
        if self.prefers_zone() && others.iter().any(|it| zone.contains(it)) {
            self.arm(context, Timer::Quiet);
            self.arm(context, Timer::Uncertain);
            others.retain(|it| zone.contains(it));
        } else if !is_alone && self.armed.remove(&Timer::Zone) {
            context.cancel_timer(Timer::Zone);
        }
        others
    }

    fn arm(&mut self, context: &mut Context<'_, P, Self>, timer: Timer) {
        let Settings { retry, period, timeout } = self.settings;
        let delay = match timer {
            Timer::Attempt => retry,
            Timer::Quiet => timeout.max(period),
            Timer::Uncertain | Timer::Zone => period,
            Timer::Behind => timeout,
        };
        self.armed.insert(timer);
        context.set_timer(delay, timer);
    }
}

/// The neighbours that are members. The others are seeds that have not answered yet.
pub(super) fn members<P: Peer>(view: &Neighborhood<P>) -> impl Iterator<Item = P> {
    view.peers().iter().copied().filter(|peer| !peer.is_contact())
}

impl<P: Peer> Protocol<P> for Synchronization<P> {
    type Message = Never;
    type Timer = Timer;
    type Request = Request<P>;
    type Notice = Notice<P>;

    fn on_message(&mut self, _: &mut Context<'_, P, Self>, _: P, message: Never) {
        match message {}
    }

    fn on_timer(&mut self, _: &mut Context<'_, P, Self>, timer: Timer) {
        self.expire(timer);
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request<P>) {
        match request {
            Request::Attempt(replica) => self.attempt(context, replica),
            _ if !self.is_running => {}
            Request::Stop => {
                let stopped = mem::replace(self, Self::new(self.settings));
                stopped.armed.into_iter().for_each(|timer| context.cancel_timer(timer));
            }
            Request::Digest => {
                self.arm(context, Timer::Quiet);
                self.arm(context, Timer::Behind);
            }
            Request::Agreed(peer) if self.agreeing.insert(peer) => {
                context.set_timer(Ticks(0), Timer::Attempt);
            }
            Request::Agreed(_) => {}
        }
    }
}
