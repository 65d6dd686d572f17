//! Tracks the *seeds*, the configured addresses through which a node joins, and the *startup
//! period*. A new process may be a restarted member, and the startup period is the time during
//! which its former cluster may still find it.

use alloc::vec::Vec;
use core::mem;

use serde::{Deserialize, Serialize};

use crate::protocols::lifecycle::{Lifecycle, Message, Settings, Timer};
use crate::{Context, Neighborhood, Peer};

/// The seeds of a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Seeds<P: Peer> {
    /// The seeds other than this node, without duplicates.
    others: Vec<P>,
    /// This node's own address, if it is a seed. That happens when all nodes share one seed list.
    own: Option<P>,
    /// Whether further seeds are being resolved.
    is_incomplete: bool,
    has_just_started: bool,
    has_just_retried: bool,
}

impl<P: Peer> Default for Seeds<P> {
    fn default() -> Self {
        let (others, own, is_incomplete, has_just_started, has_just_retried) = Default::default();
        Self { others, own, is_incomplete, has_just_started, has_just_retried }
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

    pub(super) fn has_reached_one(&self, view: &Neighborhood<P>) -> bool {
        self.own.is_some() || self.lost(view).count() < self.others.len()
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

    pub(super) fn on_timer(&mut self, timer: Timer) {
        self.has_just_started &= timer != Timer::Startup;
        self.has_just_retried &= timer != Timer::SeedRetry;
    }

    fn lost(&self, view: &Neighborhood<P>) -> impl Iterator<Item = P> {
        self.others().filter(|seed| !view.knows(seed))
    }
}
