//! Decides whether a node is *ready*, meaning that it has joined its cluster and still reaches it.
//! If the node is not ready, [`NotReady`] gives the reason.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::net::{IpAddr, SocketAddr};
use core::time::Duration;

use rumormill_contract::{Peer, SocketPeer};
use rumormill_protocols::driver::Mismatch;
use rumormill_protocols::protocols::lifecycle::Stage;
use rumormill_protocols::protocols::membership::Membership;

use super::LifecycleView;
use super::fading::Fading;
use super::freshness::Outage;
use super::shortfall::Shortfall;
use crate::cluster::event::sink::{EventSink, WarningKey};
use crate::cluster::view::NodeView;
use crate::cluster::{Member, Warning};

/// A node that gets no reply for this many probe intervals considers itself cut off. It does not
/// wait for all members to be declared failed, which takes long in a large cluster.
///
/// Even a node whose probing has slowed down sends two probes in this time.
const SILENT_INTERVALS: u32 = 16;

/// How many probe intervals a probe waits for any reply. The reply may be the target's ack, or come
/// from a member that probes the target indirectly.
const UNANSWERED_INTERVALS: u32 = 3;

/// The probe intervals between two replies if one probe is lost entirely.
const LOST_PROBE_INTERVALS: u32 = 2;

/// The minimum time without replies before a node considers itself cut off, however short its probe
/// interval. It allows for a busy host pausing the process.
const SHORTEST_SILENCE: Duration = Duration::from_secs(5);

/// The probe intervals in which gossip tells all members that a resumed node is alive.
const RETURN_INTERVALS: u32 = 5;

/// Why a node does not reach its cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum NotReady {
    /// No seed has answered yet. In an overlay (a cluster without a full member list), this can
    /// also mean that all neighbours have left.
    #[error(
        "no seed answers; check firewalls, and that a seed runs with the same label, key and transport"
    )]
    Joining,
    /// The seeds that answer have not joined a cluster themselves.
    #[error(
        "the seed has not joined its cluster; unless it has just started, check firewalls, and that its own seeds run"
    )]
    SeedNotJoined,
    /// The seed of a client has [just started](crate::cluster::Uncertainty::JustStarted), so its member list
    /// may be incomplete.
    #[error("the seed has just started alone, and members of an earlier run may still find it")]
    SeedJustStarted,
    /// Every seed has an incompatible setting; the fields describe the first seed.
    ///
    /// A client reports this as soon as one seed has a different `max_datagram`. Restart the client
    /// with the seed's value.
    #[error("the setting `{}` differs from that of the seed: {}", .1.setting(), .1.describe(*.0))]
    Mismatch(SocketAddr, Mismatch),
    /// All other members have failed.
    #[error("the other members have failed; check firewalls, routes, the seeds and the key")]
    Isolated,
    /// No member has replied for 16 probe intervals.
    #[error("no reply arrives from the other members; check firewalls, routes and the key")]
    Silence,
    /// The other members cannot add this node to their lists, since they do not reach it at its
    /// advertised address.
    #[error(
        "other nodes see this one at another address; check its firewall, and the address that it advertises"
    )]
    Unlisted,
    /// The host no longer has this address of the node.
    #[error(
        "the host no longer has the node's address {0}; if that address is fixed, restore it or change it"
    )]
    AddressLost(IpAddr),
    /// The node is leaving, or has stopped.
    #[error("the node has left the cluster; start a new one")]
    Closed,
    /// The node is about to found a cluster, but first waits in case members of an earlier run find
    /// it. If several nodes found the cluster together, the wait lasts at most 30 probe intervals.
    #[error(
        "the node has just started, and members of an earlier run may still find it; the wait usually takes six probe intervals"
    )]
    Founding,
    /// This seed or remembered member has an incompatible setting, and the remaining seeds have not
    /// answered. Unlike after a [`Mismatch`](Self::Mismatch), the node may still join through one
    /// of the remaining seeds.
    #[error("the setting `{}` differs from that of the seeds that answer: {}", .1.setting(), .1.describe(*.0))]
    PartialMismatch(SocketAddr, Mismatch),
    /// The node reaches its cluster, but its [durable](rumormill_contract::Durable) protocols wait for a failing disk.
    #[error("the state of its protocols cannot be stored; check the disk and its free space")]
    StoreFailed,
    /// A [required](crate::cluster::Config::required_protocols) protocol has panicked, or its state
    /// cannot be stored.
    #[error("a required protocol has stopped; see its status for the cause, and restart the node")]
    ProtocolStopped,
    /// The node's own TLS certificate is revoked or has expired.
    #[error("the node's certificate is revoked or expired; replace the certificate and its key")]
    InvalidCertificate,
    /// The process was suspended for about as long as a [silence](Self::Silence) takes, or longer,
    /// and has not refreshed its member list yet.
    #[error("the node was paused, and is refreshing its member list; try again in a moment")]
    Paused,
    /// An earlier run had the node's address and epoch; see [`Warning::EpochReused`].
    #[error("an earlier run of the node had the same epoch; restart it with a greater one")]
    EpochReused,
    /// This seed is a virtual address, at which only the node itself has answered.
    #[error(
        "the seed {0} leads back to this node; if no cluster runs yet, start a second node, or start this one without seeds"
    )]
    SeedLeadsBack(SocketAddr),
    /// A node answers at the address of a seed, but has not answered at this address, which it
    /// advertises.
    #[error(
        "the node behind a seed advertises {0}, and has not answered at that address; check its firewall and its route, and that this node can use its family, IPv4 or IPv6"
    )]
    SeedElsewhere(SocketAddr),
    /// The node has joined, but its first copy of the [map](crate::cluster::map) is not complete.
    #[error(
        "the node has not copied the map yet; if that lasts, check its links to the other members"
    )]
    CopyingMap,
    /// The node has nobody to ask: its seeds are names or files that have yielded no address of another node.
    #[error("no seed has an address yet; check the names of the seeds, DNS, and any file of seeds")]
    NoSeedAddress,
}

/// What the node has observed of the network.
#[derive(Default)]
pub(crate) struct Connectivity {
    /// The settings that prevent joining through some seeds or remembered members.
    pub(super) mismatches: BTreeMap<SocketPeer, Mismatch>,
    pub(super) is_isolated: bool,
    /// Whether a peer has reported that it cannot reach this node's advertised address. Cleared by
    /// the next incoming frame.
    pub(super) is_unreachable: bool,
    lost_address: Option<IpAddr>,
    pub(crate) has_invalid_certificate: bool,
    /// When the node last had evidence that it reaches the cluster.
    heard: Duration,
    /// When the latest [silence](LifecycleView::has_had_silence) ended.
    silence_ended: Option<Duration>,
    /// When a member last failed or left, which ends a probe of that member without a reply.
    departed: Duration,
    /// When the process last resumed after a pause.
    resumed: Duration,
    /// How long that pause lasted.
    pause: Duration,
    pub(crate) outage: Outage,
    pub(super) shortfall: Shortfall,
    pub(super) fading: Fading,
    /// Whether a known member has returned, and the copy of its list may still reveal further members.
    pub(super) may_be_merging: bool,
}

impl Connectivity {
    pub(super) fn new(now: Duration) -> Self {
        Self { heard: now, ..Self::default() }
    }

    /// Notes an incoming frame. A node that probes other members needs a [reply](Self::on_reply) as
    /// evidence of connectivity; for other nodes any frame is enough.
    pub(crate) fn on_heard(&mut self, view: &NodeView) {
        self.is_unreachable = false;
        if view.is_overlay() || view.is_alone() {
            self.heard = view.now;
        }
    }

    /// Notes a reply, which shows that the node can both send and receive.
    pub(super) fn on_reply(&mut self, view: &NodeView) {
        self.end_silence(view);
        self.heard = view.now;
        self.outage.is_unanswered = false;
    }

    /// Notes that a member has failed or left. The node may have been probing it, and that is no silence.
    pub(super) fn on_departure(&mut self, view: &NodeView) {
        self.end_silence(view);
        self.departed = view.now;
    }

    fn end_silence(&mut self, view: &NodeView) {
        if self.is_silent(view) {
            self.silence_ended = Some(view.now);
        }
    }

    fn is_silent(&self, view: &NodeView) -> bool {
        let is_probing = view.list().is_some() && !view.is_alone();
        let quiet = view.now - self.heard.max(self.departed);
        is_probing && quiet >= view.config.probe_interval() * LOST_PROBE_INTERVALS
    }

    pub(super) fn on_resumed(&mut self, now: Duration, pause: Duration) {
        self.resumed = now;
        self.pause = pause;
    }

    /// Notes that a member has not answered this node's probe. If no other member has replied
    /// meanwhile either, this node itself is probably cut off.
    pub(super) fn on_silent_member(&mut self, view: &NodeView) {
        self.outage.is_unanswered |=
            view.now - self.heard >= view.config.probe_interval() * UNANSWERED_INTERVALS;
    }

    /// Notes a peer's report that it cannot reach this node's advertised address. `source` is the
    /// address from which that peer receives this node's datagrams.
    pub(crate) fn on_unreachable(
        &mut self,
        now: Duration,
        events: &mut EventSink,
        source: SocketAddr,
    ) {
        self.is_unreachable = true;
        if self.lost_address.is_none() {
            events.warn_about(now, WarningKey::Unreachable, Warning::SeenAt(source));
        }
    }

    pub(crate) fn set_lost_address(&mut self, events: &mut EventSink, address: Option<IpAddr>) {
        if let (None, Some(lost)) = (self.lost_address, address) {
            events.warn(Warning::AddressLost(lost));
        }
        self.lost_address = address;
    }
}

impl LifecycleView<'_> {
    /// Whether a whole probe has just gone without any reply, even from the members that relay it. That is
    /// the only sign of an outage which is too short for a suspicion.
    pub(crate) fn has_had_silence(self) -> bool {
        let Self { view, connectivity, .. } = self;
        let is_recent = |end| view.now - end < view.config.probe_interval() * LOST_PROBE_INTERVALS;
        connectivity.is_silent(view) || connectivity.silence_ended.is_some_and(is_recent)
    }

    /// Whether the node has resumed so recently that members may still list it as failed.
    pub(super) fn is_returning(self) -> bool {
        let Connectivity { resumed, pause, .. } = *self.connectivity;
        let returned_at = resumed + self.view.config.probe_interval() * RETURN_INTERVALS;
        self.has_resumed() || !pause.is_zero() && self.view.now < returned_at
    }

    /// The [readiness](Self::readiness) for the application, which tells a long pause from a silent
    /// network. A short pause leaves the node ready, since busy hosts often cause one.
    pub(crate) fn reported_readiness(self) -> Result<(), NotReady> {
        let Self { view, connectivity, .. } = self;
        let limit = silence_limit(view);
        let is_recent = view.pause.is_some() || view.now - connectivity.resumed < limit;
        let is_waking = is_recent && self.has_resumed();
        let is_long = view.pause.unwrap_or(connectivity.pause) >= limit;
        match self.readiness() {
            Err(NotReady::Silence) if is_waking => Err(NotReady::Paused),
            Ok(()) if is_waking && is_long => Err(NotReady::Paused),
            readiness => readiness,
        }
    }

    pub(crate) fn readiness(self) -> Result<(), NotReady> {
        let Self { view, machine, connectivity } = self;
        let silence = silence_limit(view);
        if self.is_leaving() {
            Err(NotReady::Closed)
        } else if view.is_epoch_reused {
            Err(NotReady::EpochReused)
        } else if let Some(address) = connectivity.lost_address {
            Err(NotReady::AddressLost(address))
        } else if connectivity.has_invalid_certificate {
            Err(NotReady::InvalidCertificate)
        } else if view.list().is_some_and(Membership::is_unlisted)
            || connectivity.is_unreachable && view.is_alone()
        {
            Err(NotReady::Unlisted)
        } else if machine.joining.is_done() && !view.is_alone() {
            // A client takes no part in probing, so silence is normal for it.
            let is_silent = !view.config.client && view.now - connectivity.heard >= silence;
            if is_silent { Err(NotReady::Silence) } else { Ok(()) }
        } else if let Some(rejection) = self.rejection() {
            Err(rejection)
        } else if view.is_alone() && self.is_isolated(&view.members()) {
            Err(NotReady::Isolated)
        } else if machine.is_last()
            || machine.seeds.is_founder() && !machine.remembered.is_searching()
        {
            Ok(())
        } else if !view.config.client && machine.is_cofounding(view.neighborhood()) {
            Err(NotReady::Founding)
        } else if machine.seeds.others().next().is_none()
            && !machine.remembered.is_searching()
            && machine.joining.best_stage().is_none()
        {
            Err(NotReady::NoSeedAddress)
        } else {
            Err(match machine.joining.best_stage() {
                Some(Stage::Stranded | Stage::Waiting) => NotReady::SeedNotJoined,
                Some(Stage::Founding) if view.config.client => NotReady::SeedJustStarted,
                Some(_) => NotReady::Joining,
                None => match connectivity.mismatches.first_key_value() {
                    Some((seed, mismatch)) => NotReady::PartialMismatch(seed.address(), *mismatch),
                    None => {
                        let mut seeds = machine.seeds.others();
                        seeds.find_map(|it| self.obstacle_at(it)).unwrap_or(NotReady::Joining)
                    }
                },
            })
        }
    }

    /// Warns that a seed is silent, unless the cause was already reported: a problem with this
    /// node's address, a mismatch, a failure or a departure.
    pub(crate) fn warn_of_silence(self, events: &mut EventSink, seed: SocketPeer) {
        let Self { view, machine, connectivity } = self;
        if connectivity.lost_address.is_some() || connectivity.is_unreachable {
            return;
        }
        let members = view.members();
        let is_it = |member: &Member| member.id.shares_place_with(&seed);
        if let Some(member) = self.absent(&members).into_iter().find(is_it) {
            events.warn(Warning::AbsentMember(member));
        } else if machine.seeds.backend(&seed).is_some() {
            if let Some(reason) = self.obstacle_at(seed).filter(|_| self.is_unjoined()) {
                events.warn(Warning::VirtualSeed { seed: seed.address(), reason });
            }
        } else if !members.iter().any(is_it)
            && !connectivity.mismatches.contains_key(&seed.to_contact())
            && (machine.remembered.is_empty() || machine.seeds.contains(&seed))
        {
            events.warn(Warning::SilentSeed(seed.address()));
        }
    }

    /// The seeds at which no node has answered, without the addresses of known members.
    pub(crate) fn silent_seeds(self) -> Vec<SocketAddr> {
        let Self { view, machine, connectivity } = self;
        let mut known = view.members();
        known.extend(self.unlisted(&known));
        let is_silent = |seed: &SocketPeer| {
            machine.seeds.backend(seed).is_none()
                && !connectivity.mismatches.contains_key(&seed.to_contact())
                && !known.iter().any(|it| it.id.shares_place_with(seed))
        };
        machine.seeds.others().filter(is_silent).map(|seed| seed.address()).collect()
    }

    /// Why a virtual seed has not led to another member. `None` if it has, or is not virtual.
    fn obstacle_at(self, seed: SocketPeer) -> Option<NotReady> {
        let backend = self.machine.seeds.backend(&seed)?;
        if backend.shares_place_with(&self.view.id()) {
            return self.view.is_alone().then_some(NotReady::SeedLeadsBack(seed.address()));
        }
        let is_listed = self.view.list()?.at_place_of(&backend).is_some();
        (!is_listed).then_some(NotReady::SeedElsewhere(backend.address()))
    }

    /// Returns [`NotReady::Mismatch`] if incompatible settings of the seeds keep this node from
    /// joining.
    fn rejection(self) -> Option<NotReady> {
        let seeds = &self.machine.seeds;
        let mismatches = &self.connectivity.mismatches;
        let mut known = mismatches.iter().filter(|(seed, _)| seeds.contains(seed));
        let is_final = seeds.others().all(|seed| mismatches.contains_key(&seed));
        let is_adoptable =
            |it: &_| self.view.config.client && matches!(it, Mismatch::MaxDatagram { .. });
        let found = known.clone().find(|(_, it)| is_adoptable(*it));
        let (seed, mismatch) = found.or_else(|| known.next().filter(|_| is_final))?;
        Some(NotReady::Mismatch(seed.address(), *mismatch))
    }
}

/// The time without replies after which a node considers itself cut off.
fn silence_limit(view: &NodeView) -> Duration {
    (view.config.probe_interval() * SILENT_INTERVALS).max(SHORTEST_SILENCE)
}
