//! Tracks the *seeds*, the configured addresses through which a node joins, and the *startup
//! period*. A new process may be a restarted member, and the startup period is the time during
//! which its former cluster may still find it.
//!
//! A seed is *virtual* if the node that answers there, its *backend*, advertises another address.
//! Such a seed is a load balancer, or a second address of a host. A balancer may lead to this node
//! itself, or to another restarted node, while the cluster is running. Hence these rules:
//!
//! ```text
//! when node q answers at a virtual seed
//!   unless q is this node or a live member: fetch the member list from q
//! a virtual seed counts as reached while its backend is another live member
//! a virtual seed never shortens the startup period, since it may have further backends
//! retry a virtual seed in each probe interval until this node has joined, and more slowly after that
//! if a virtual seed leads only to this node, and a waiting member q has the same seed
//!   take q for the backend               ▷ The seed may lead all nodes here
//! ```

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;

use rumormill_contract::{Context, Neighborhood, Peer};
use serde::{Deserialize, Serialize};

use crate::protocols::lifecycle::{Lifecycle, Message, Settings, Timer};

/// The seeds of a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Seeds<P: Peer> {
    /// The seeds other than this node, without duplicates.
    others: Vec<P>,
    /// This node's own address, if it is a seed. That happens when all nodes share one seed list.
    own: Option<P>,
    /// The latest backend of each virtual seed.
    backends: BTreeMap<P, P>,
    /// Whether further seeds are being resolved.
    is_incomplete: bool,
    has_just_started: bool,
    has_just_retried: bool,
}

impl<P: Peer> Default for Seeds<P> {
    fn default() -> Self {
        Self {
            others: Vec::new(),
            own: None,
            backends: BTreeMap::new(),
            is_incomplete: false,
            has_just_started: false,
            has_just_retried: false,
        }
    }
}

impl<P: Peer> Seeds<P> {
    /// Whether the node founds its own cluster, because it has no seeds other than itself.
    #[must_use]
    pub fn is_founder(&self) -> bool {
        self.others.is_empty() && !self.is_incomplete
    }

    /// The seeds other than this node.
    pub fn others(&self) -> impl Iterator<Item = P> {
        self.others.iter().copied()
    }

    /// Whether the peer is at the address of a seed other than this node.
    #[must_use]
    pub fn contains(&self, peer: &P) -> bool {
        self.others.iter().any(|seed| seed.shares_place_with(peer))
    }

    /// The advertised address of the node behind this seed. `None` unless the seed is virtual.
    #[must_use]
    pub fn backend(&self, seed: &P) -> Option<P> {
        self.backends.get(seed).copied()
    }

    /// Whether the node is in its startup period.
    ///
    /// The period restarts when a seed is added, to give that seed time to answer. It also restarts
    /// when a datagram arrives for an earlier process at this address, which shows that a former
    /// cluster is looking for this node.
    #[must_use]
    pub fn has_just_started(&self) -> bool {
        self.has_just_started
    }

    pub(super) fn configured(&self) -> impl Iterator<Item = P> {
        self.others().chain(self.own)
    }

    /// Whether the peer is at the address of a seed, or is the backend of one.
    pub(super) fn lead_to(&self, peer: &P) -> bool {
        self.contains(peer) || self.backends.values().any(|it| it.shares_place_with(peer))
    }

    /// The virtual seeds that lead back to this node.
    pub(super) fn looping(&self, view: &Neighborhood<P>) -> impl Iterator<Item = P> {
        self.backends.iter().filter(|(_, it)| view.is_oneself(it)).map(|(seed, _)| *seed)
    }

    pub(super) fn has_reached_one(&self, view: &Neighborhood<P>) -> bool {
        let has_backend = self.backends.values().any(|backend| view.knows(backend));
        self.own.is_some() || has_backend || self.lost(view).count() < self.others.len()
    }

    pub(super) fn has_reached_all(&self, view: &Neighborhood<P>) -> bool {
        !self.is_incomplete && self.lost(view).next().is_none()
    }

    /// Replaces the seeds. Returns whether any seed is new.
    pub(super) fn replace(&mut self, view: &Neighborhood<P>, seeds: Vec<P>) -> bool {
        let has_new = seeds.iter().any(|seed| self.configured().all(|known| known != *seed));
        self.others = Vec::new();
        self.own = None;
        self.is_incomplete = false;
        for seed in seeds {
            if view.is_oneself(&seed) {
                self.own = Some(seed);
            } else if !self.contains(&seed) {
                self.others.push(seed);
            }
        }
        self.backends.retain(|seed, _| self.others.contains(seed));
        self.has_just_retried &= !has_new;
        has_new
    }

    pub(super) fn expect(&mut self) {
        self.is_incomplete = true;
    }

    pub(super) fn restart(
        &mut self,
        context: &mut Context<'_, P, Lifecycle<P>>,
        settings: &Settings,
    ) {
        self.has_just_started = true;
        context.set_timer(settings.startup, Timer::Startup);
    }

    /// Requests the member list from each seed that is not a live member, unless that was done
    /// recently.
    pub(super) fn retry(
        &mut self,
        context: &mut Context<'_, P, Lifecycle<P>>,
        settings: &Settings,
    ) {
        let lost = Vec::from_iter(self.lost(context.neighborhood()));
        if !lost.is_empty() && !mem::replace(&mut self.has_just_retried, true) {
            context.set_timer(settings.seed_retry, Timer::SeedRetry);
            // `choose` limits the recipients to a random subset of at most `MAX_FANOUT` seeds.
            let tried = context.choose(&lost, lost.len());
            context.send(Message::Fetch, &tried);
        }
    }

    /// Tries the virtual seeds again, since each attempt may lead to another backend.
    pub(super) fn retry_virtual(&self, context: &mut Context<'_, P, Lifecycle<P>>) {
        let seeds = Vec::from_iter(self.backends.keys().copied());
        if !seeds.is_empty() {
            let tried = context.choose(&seeds, seeds.len());
            context.send(Message::Fetch, &tried);
        }
    }

    pub(super) fn on_answer(
        &mut self,
        context: &mut Context<'_, P, Lifecycle<P>>,
        seed: P,
        node: P,
    ) {
        let view = context.neighborhood();
        if node == seed || !self.contains(&seed) {
            self.backends.remove(&seed);
        } else if view.is_oneself(&node) {
            if self.backend(&seed).is_none_or(|it| !view.knows(&it)) {
                self.backends.insert(seed, node);
            }
        } else {
            self.backends.insert(seed, node);
            // Two seeds that advertise each other's addresses must not cause an endless exchange.
            if !view.knows(&node) && self.backend(&node).is_none() {
                context.send(Message::Fetch, &[node]);
            }
        }
    }

    /// Notes that `member` knows this seed too.
    pub(super) fn on_vouch(&mut self, view: &Neighborhood<P>, seed: P, member: P) {
        if view.contains(&member) && self.looping(view).any(|it| it == seed) {
            self.backends.insert(seed, member.to_contact());
        }
    }

    pub(super) fn on_timer(&mut self, timer: Timer) {
        self.has_just_started &= timer != Timer::Startup;
        self.has_just_retried &= timer != Timer::SeedRetry;
    }

    fn lost(&self, view: &Neighborhood<P>) -> impl Iterator<Item = P> {
        self.others().filter(|seed| !view.knows(seed))
    }
}
