//! The first synchronisation.
//!
//! ```text
//! from the moment at which the node is ready, until its replica is synchronised:
//!   compare it with those of a few neighbours, ten times in a probe interval
//!   if it has all of a synchronised replica, it is synchronised      ▷ The machine notices this
//!   if it has all of every neighbour's replica, it is synchronised   ▷ They have started together
//!   if no neighbour was synchronised for the stall timeout, so it is ▷ They are many, or have no map
//! ```
//!
//! The last two need a member list that would do for a confirmation by the live members.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use rand::RngExt;

use crate::SocketPeer;
use crate::cluster::Endpoint;
use crate::cluster::roster::neighbors;
use crate::protocols::map::{Digest, Request};

/// The neighbours of an attempt, and the attempts in a probe interval.
const ASKED: usize = 3;
const ATTEMPTS: u32 = 10;

#[derive(Default)]
pub(super) struct Starting {
    /// `None` unless the node is ready, and waits for the first synchronisation.
    next_attempt: Option<Duration>,
    /// Since when nothing has shown that there is more to wait for.
    quiet_since: Duration,
    agreeing: BTreeSet<SocketPeer>,
    /// Until when the node counts as catching up: a member has, or may have, more than it.
    behind_until: Duration,
}

impl Starting {
    pub(super) fn deadline(&self) -> Option<Duration> {
        self.next_attempt
    }

    pub(super) fn is_behind(&self, now: Duration) -> bool {
        now < self.behind_until
    }

    pub(super) fn on_digest(&mut self, now: Duration, digest: &Digest, timeout: Duration) {
        if digest.is_synchronized() {
            (self.quiet_since, self.behind_until) = (now, now.saturating_add(timeout));
        }
    }

    pub(super) fn on_agreement(&mut self, now: Duration, peer: SocketPeer) {
        if let Some(next_attempt) = &mut self.next_attempt
            && self.agreeing.insert(peer)
        {
            *next_attempt = now;
        }
    }
}

impl Endpoint {
    pub(in crate::cluster) fn continue_first_synchronization(&mut self) {
        if self.map.machine.is_synchronized() || self.config.client || self.readiness().is_err() {
            self.map.starting = Starting { quiet_since: self.now, ..Starting::default() };
            return;
        } else if self.map.starting.next_attempt.is_some_and(|at| at > self.now) {
            return;
        }
        let (sees_the_cluster, may_be_found) =
            (self.sees_the_cluster(), self.awaits_former_members());
        let (is_alone, interval) = (self.is_alone(), self.config.probe_interval());
        let Starting { next_attempt, quiet_since, agreeing, behind_until } = &mut self.map.starting;
        let is_first = next_attempt.replace(self.now + interval / ATTEMPTS).is_none();
        let machine = &self.map.machine;
        let is_pulling = machine.source().is_some_and(|peer| !agreeing.contains(&peer));
        if is_pulling || is_first && !is_alone || may_be_found {
            *behind_until = (self.now + interval).max(*behind_until);
        }
        if is_pulling || machine.is_full() || !sees_the_cluster {
            *quiet_since = self.now;
        }
        let mut others: Vec<_> =
            neighbors(&self.node).filter(|it| !agreeing.contains(it)).collect();
        let is_quiet = self.now - *quiet_since >= self.config.stall_timeout.max(interval);
        if others.is_empty() && sees_the_cluster || is_quiet {
            return self.request_map(Request::Synchronized);
        }
        for _ in 0..ASKED.min(others.len()) {
            let peer = others.swap_remove(self.processing.random.0.random_range(0..others.len()));
            self.request_map(Request::Compare(peer));
        }
    }

    /// Whether the neighbours are most of the cluster, as far as the node can know.
    fn sees_the_cluster(&self) -> bool {
        !self.may_be_restarting()
            && (self.config.overlay.is_some() || self.uncertainty(true, &self.members()).is_none())
    }
}
