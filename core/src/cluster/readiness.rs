//! The seeds of a node, and whether it reaches its cluster.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::net::{IpAddr, SocketAddr};
use core::time::Duration;

use super::config::MAX_DATAGRAM_TAG;
use super::requirement::missing;
use super::roster::neighbors;
use super::{Capability, Endpoint, Member, Request, Warning};
use crate::driver::session::OpenError;
use crate::driver::{Dropped, Mismatch, Refused};
use crate::protocols::membership::Membership;
use crate::stacks::provider::Provider;
use crate::wire::DEFAULT_MAX_DATAGRAM;
use crate::{MAX_FANOUT, Peer, SocketPeer};

/// A node that receives nothing for this number of probe intervals is cut off, whatever its list
/// says: a large cluster is declared failed only member by member.
///
/// Our choice: in this time, even a node with stretched intervals probes twice.
const SILENT_INTERVALS: u32 = 16;

/// The shortest such time. Our choice: a busy host may pause a process for a second.
const SHORTEST_SILENCE: Duration = Duration::from_secs(5);

/// The time before a warning is repeated, and how many different ones it may contain.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
const WARNINGS: usize = 32;

/// Why a node does not reach its cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum NotReady {
    /// No seed has answered yet, or all other members have left.
    #[error("no seed answers; check that one runs with the same label and key")]
    Joining,
    /// The seeds that answer have not joined a cluster themselves.
    #[error("the seed has not joined its cluster; check that its own seeds run")]
    SeedNotJoined,
    /// The seed of a client has [just started](super::Uncertainty::JustStarted), so its member list
    /// may be incomplete.
    #[error("the seed has just started alone, and members of an earlier run may still find it")]
    SeedJustStarted,
    /// Every seed has an incompatible setting, and this is the first of them. For a client, one seed
    /// with another `max_datagram` is enough: it should start again with that.
    #[error("the setting `{}` differs from that of the seed: {}", .1.setting(), .1.describe(*.0))]
    Mismatch(SocketAddr, Mismatch),
    /// All other members have failed.
    #[error("the other members have failed; check the seeds, the key, firewalls and routes")]
    Isolated,
    /// Nothing has arrived for 16 probe intervals.
    #[error("nothing arrives from the other members; check the key, firewalls and routes")]
    Silence,
    /// The others cannot list this node, since they do not reach it at its advertised address.
    #[error("other nodes see this one at another address; check the address that it advertises")]
    Unlisted,
    /// The host no longer has this address of the node.
    #[error(
        "the host no longer has the node's address {0}; if that address is fixed, restore it or change it"
    )]
    AddressLost(IpAddr),
    /// The node is leaving, or has stopped.
    #[error("the node has left the cluster; start a new one")]
    Closed,
}

pub(super) struct Connectivity {
    configured: Vec<SocketPeer>,
    /// The seeds other than this node, with the setting that prevents joining through each.
    seeds: BTreeMap<SocketPeer, Option<Mismatch>>,
    /// Whether further seeds are being resolved.
    expects_seeds: bool,
    is_own_seed: bool,
    /// The start of the node, its latest new seed, or the latest datagram for an earlier process at
    /// its address. Others may answer or find it for some time after each.
    started: Duration,
    next_retry: Duration,
    pub(super) is_isolated: bool,
    /// Whether a peer has not reached the advertised address, since the latest message arrived.
    pub(super) is_unreachable: bool,
    pub(super) lost_address: Option<IpAddr>,
    /// When the latest message arrived.
    pub(super) heard: Duration,
    /// The latest rate-limited warnings, oldest first.
    warned: VecDeque<(Duration, Subject)>,
}

/// What a rate-limited warning is about.
#[derive(PartialEq)]
pub(super) enum Subject {
    Setting(SocketAddr, Mismatch),
    Refutation,
    Unreachable,
    OtherCluster,
    Capability(Capability),
}

impl Connectivity {
    pub(super) fn new(me: SocketPeer, seeds: &[SocketAddr], now: Duration) -> Self {
        let mut new = Self {
            configured: Vec::new(),
            seeds: BTreeMap::new(),
            expects_seeds: false,
            is_own_seed: false,
            started: now,
            next_retry: now,
            is_isolated: false,
            is_unreachable: false,
            lost_address: None,
            heard: now,
            warned: VecDeque::new(),
        };
        new.set_seeds(me, seeds);
        new
    }

    fn set_seeds(&mut self, me: SocketPeer, seeds: &[SocketAddr]) {
        let seeds = seeds.iter().copied().map(SocketPeer::contact);
        self.configured = seeds.clone().collect();
        self.is_own_seed = seeds.clone().any(|seed| seed.shares_place_with(&me));
        let others = seeds.filter(|seed| !seed.shares_place_with(&me));
        self.seeds = others.map(|seed| (seed, self.mismatch(seed))).collect();
        self.expects_seeds = false;
    }

    /// Whether the node is a cluster even without others.
    pub(super) fn is_founder(&self) -> bool {
        self.seeds.is_empty() && !self.expects_seeds
    }

    pub(super) fn seeds(&self) -> impl Iterator<Item = SocketPeer> {
        self.seeds.keys().copied()
    }

    pub(super) fn is_seed(&self, peer: SocketPeer) -> bool {
        self.seeds.contains_key(&peer.to_contact())
    }

    pub(super) fn mismatch(&self, seed: SocketPeer) -> Option<Mismatch> {
        *self.seeds.get(&seed.to_contact())?
    }

    pub(super) fn may_warn(&mut self, now: Duration, subject: Subject) -> bool {
        self.warned.retain(|(at, _)| now < *at + WARNING_INTERVAL);
        let may = self.warned.len() < WARNINGS && self.warned.iter().all(|(_, it)| *it != subject);
        self.warned.extend(may.then_some((now, subject)));
        may
    }
}

impl Endpoint {
    /// Replaces the seeds, for example after their host names were resolved again.
    pub fn set_seeds(&mut self, now: Duration, seeds: &[SocketAddr]) {
        self.advance(now);
        let is_new = |seed: &_| !self.connectivity.configured.contains(&SocketPeer::contact(*seed));
        if seeds.iter().any(is_new) {
            (self.connectivity.started, self.connectivity.next_retry) = (self.now, self.now);
        }
        self.connectivity.set_seeds(self.id(), seeds);
        self.update_contacts();
        self.retry_seeds();
    }

    /// Reports that the host has lost an address that the node needs, or with `None` that it is back. The node keeps
    /// running, but is not [ready](Self::readiness) meanwhile.
    pub fn set_lost_address(&mut self, address: Option<IpAddr>) {
        if let (None, Some(lost)) = (self.connectivity.lost_address, address) {
            self.warn(Warning::AddressLost(lost));
        }
        self.connectivity.lost_address = address;
    }

    /// Sends a Hello to the advertised address. If another node responds there, this one is not
    /// [ready](Self::readiness). Call it after the start if the socket is bound to another address: a node whose only
    /// seed is its advertised address would otherwise take itself for the first of the cluster.
    pub fn check_address(&mut self, now: Duration) {
        self.advance(now);
        if !self.config.client {
            self.transport.datagrams.connect(self.now, self.id());
        }
    }

    /// A peer sees this node at `source`, and has not reached it at its advertised address.
    pub(super) fn on_unreachable(&mut self, source: SocketAddr) {
        let state = &mut self.connectivity;
        state.is_unreachable = true;
        if state.lost_address.is_none() && state.may_warn(self.now, Subject::Unreachable) {
            self.warn(Warning::SeenAt(source));
        }
    }

    /// The machine joins through the seeds, and through the members that the node remembers.
    pub(super) fn update_contacts(&mut self) {
        let mut contacts = self.connectivity.configured.clone();
        contacts.extend(self.remembered.seeds().filter(|it| !self.connectivity.is_seed(*it)));
        self.request(Request::contacts(contacts));
    }

    /// States that further seeds are being resolved. Until the next [`set_seeds`](Self::set_seeds),
    /// the node does not consider itself a cluster of one.
    pub fn expect_seeds(&mut self) {
        self.connectivity.expects_seeds = true;
    }

    /// Whether the node has joined, and still reaches its cluster. A node without seeds is ready
    /// alone, unless other members have failed; one that remembers members first looks for them.
    ///
    /// # Errors
    /// The reason why it is not ready.
    pub fn readiness(&self) -> Result<(), NotReady> {
        let state = &self.connectivity;
        let silence = (self.config.probe_interval() * SILENT_INTERVALS).max(SHORTEST_SILENCE);
        if self.is_leaving() {
            Err(NotReady::Closed)
        } else if let Some(address) = state.lost_address {
            Err(NotReady::AddressLost(address))
        } else if self.list().is_some_and(Membership::is_unlisted)
            || state.is_unreachable && self.is_alone()
        {
            Err(NotReady::Unlisted)
        } else if self.joining.is_done() && !self.is_alone() {
            // No member probes a client.
            let is_silent = !self.config.client && self.now - state.heard >= silence;
            if is_silent { Err(NotReady::Silence) } else { Ok(()) }
        } else if let Some(rejection) = self.rejection() {
            Err(rejection)
        } else if self.is_alone() && self.is_isolated(&self.members()) {
            Err(NotReady::Isolated)
        } else if state.is_founder() && !self.remembered.is_searching(self.now) {
            Ok(())
        } else {
            Err(self.joining.obstacle())
        }
    }

    /// The mismatch for [`NotReady::Mismatch`].
    fn rejection(&self) -> Option<NotReady> {
        let seeds = &self.connectivity.seeds;
        let mut known = seeds.iter().filter_map(|(seed, it)| Some((seed.address(), (*it)?)));
        let is_final = seeds.values().all(Option::is_some);
        let is_adoptable =
            |it: &_| self.config.client && matches!(it, Mismatch::MaxDatagram { .. });
        let found = known.clone().find(|(_, it)| is_adoptable(it));
        let (seed, mismatch) = found.or_else(|| known.next().filter(|_| is_final))?;
        Some(NotReady::Mismatch(seed, mismatch))
    }

    pub(super) fn is_alone(&self) -> bool {
        neighbors(self.node()).next().is_none()
    }

    /// Failed members are forgotten after some time, which does not bring them back.
    pub(super) fn is_isolated(&self, members: &[Member]) -> bool {
        let state = &self.connectivity;
        let is_address_taken = state.is_founder() && state.is_unreachable;
        self.is_alone()
            && (state.is_isolated || is_address_taken || missing(members).next().is_some())
    }

    /// Whether the node has the whole member list. A node with seeds is not a cluster on its own.
    pub(super) fn has_member_list(&self) -> bool {
        let is_complete = match &self.node().protocol.neighbors {
            Provider::List(list) => list.is_complete(),
            Provider::Guest(copy) => copy.is_complete(),
            Provider::Overlay(_) => return false,
        };
        if self.is_alone() { self.connectivity.is_founder() } else { is_complete }
    }

    /// Whether the node has the member list, and its members know the node.
    pub(super) fn has_joined(&self) -> bool {
        self.has_member_list() && (self.joining.is_done() || self.is_alone())
    }

    pub(super) fn on_joined(&mut self) {
        self.connectivity.seeds.values_mut().for_each(|mismatch| *mismatch = None);
        if self.is_leaving() {
            self.await_members();
        }
        self.retire_forerunner();
        self.drain();
        self.review();
        self.continue_first_synchronization();
    }

    /// Members try a lost seed or a failed member again within this time.
    pub(super) fn has_just_started(&self) -> bool {
        let intervals = u32::from(self.config.membership().pause) + 1;
        self.now < self.connectivity.started + self.config.probe_interval() * intervals
    }

    /// Lifeguard slows the machine of a node whose probes fail, and with it the retries of its seeds. A
    /// restarted seed waits for them only as long as they usually take. And a machine that has started
    /// before its seeds were resolved tries only one in each period.
    pub(super) fn retry_seeds(&mut self) {
        let is_slowed = self
            .list()
            .is_some_and(|list| list.slowdown() > 1 || list.is_complete() && self.is_alone());
        if is_slowed && self.connectivity.next_retry <= self.now && !self.is_leaving() {
            let intervals = u32::from(self.config.membership().pause).saturating_sub(1);
            self.connectivity.next_retry = self.now + self.config.probe_interval() * intervals;
            let lost = self.connectivity.seeds.keys().filter(|seed| !self.lists(seed));
            for seed in Vec::from_iter(lost.copied().take(MAX_FANOUT)) {
                self.ask_for_list(seed);
            }
        }
    }

    /// A datagram for an earlier process shows that a member is still looking for it, and may need
    /// another attempt. Any host can send one for an unknown session, so that only prolongs the start.
    pub(super) fn on_dropped(&mut self, reason: Dropped) {
        if matches!(reason, Dropped::Frame(Refused::AnotherEpoch { .. }))
            || reason == Dropped::Session(OpenError::NoSession) && self.has_just_started()
        {
            self.connectivity.started = self.now;
        }
    }

    /// A node may be its own seed, if all have the same ones.
    pub(super) fn has_reached_a_seed(&self) -> bool {
        self.connectivity.is_own_seed
            || self.remembered.has_met_one()
            || self.connectivity.seeds.keys().any(|it| self.lists(it))
    }

    pub(super) fn has_reached_all_seeds(&self) -> bool {
        !self.connectivity.expects_seeds && self.connectivity.seeds.keys().all(|it| self.lists(it))
    }

    fn lists(&self, seed: &SocketPeer) -> bool {
        neighbors(self.node()).any(|member| member.shares_place_with(seed))
    }

    /// Whether the tags of a member agree with the settings of this node. Warns if not.
    pub(super) fn check_settings(&mut self, member: &Member) -> bool {
        let is_unknown = self
            .list()
            .is_some_and(|list| list.member(&member.id).is_none_or(|entry| entry.version == 0));
        let ours = self.config.max_datagram;
        let theirs = member.tag(MAX_DATAGRAM_TAG).and_then(|limit| limit.parse().ok());
        let theirs = theirs.unwrap_or(ours.min(DEFAULT_MAX_DATAGRAM));
        let agrees = is_unknown || theirs == ours;
        if !agrees {
            let mismatch = Mismatch::MaxDatagram { ours, theirs: Some(theirs) };
            self.on_mismatch(member.address(), mismatch);
        }
        agrees
    }

    pub(super) fn on_mismatch(&mut self, peer: SocketAddr, mismatch: Mismatch) {
        let state = &mut self.connectivity;
        // A peer may only have forwarded a message that exceeds a limit.
        if !matches!(mismatch, Mismatch::Limit { .. }) {
            state.seeds.entry(SocketPeer::contact(peer)).and_modify(|it| *it = Some(mismatch));
        }
        if state.may_warn(self.now, Subject::Setting(peer, mismatch)) {
            self.warn(Warning::Mismatch(peer, mismatch));
        }
    }
}
