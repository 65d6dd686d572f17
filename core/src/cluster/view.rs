//! What a node knows: its settings, the time, and the members. The node's services have read-only
//! access to this state.
//!
//! A node learns about members in one of three ways. An ordinary member runs the membership
//! protocol, which maintains the full *member list*. A *client* keeps a copy of a member's list. A
//! node in an *overlay* knows only a few neighbours, its *partial view*.

mod change;
mod roster;
mod separations;
mod summary;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::net::SocketAddr;
use core::time::Duration;

pub(super) use self::change::MemberChange;
use self::roster::Roster;
use self::separations::Separations;
use self::summary::Summary;
pub(super) use self::summary::namesakes;
use rumormill_contract::{Neighborhood, Peer, SocketPeer};
use rumormill_protocols::protocols::fanout::Zone;
use rumormill_protocols::protocols::membership::members::Revision;
use rumormill_protocols::protocols::membership::{self, Cause, Membership};
use rumormill_protocols::protocols::streams::Streams;
use rumormill_protocols::protocols::{
    adoption, cyclon, lifecycle, neighbor_management, random_walk,
};
use rumormill_protocols::stacks::overlay;
use rumormill_protocols::stacks::provider::Provider;

use super::config::layers::MachineSettings;
use super::event::sink::EventSink;
use super::{Config, Event, Links, Machine, Member, MemberState, Metrics, Warning};

/// A gap of this many probe intervals between two inputs means that the process was paused. A
/// running node wakes at least once per interval. Shorter pauses are ignored, since they cannot
/// cause the node to be declared failed.
const LONG_PAUSE: u32 = 4;

pub(crate) struct NodeView {
    pub(super) config: Config,
    /// The latest time that the caller has passed.
    pub(super) now: Duration,
    /// The time since the start, without long pauses of the process.
    pub(super) running_time: Duration,
    /// Whether `now` stands still, because the caller's clock has gone back.
    pub(super) is_time_frozen: bool,
    /// Whether an earlier run is known to have had this node's identity.
    pub(super) is_epoch_reused: bool,
    /// The same moment as the time since 1970.
    pub(super) system_time: Duration,
    /// The length of a long process pause that has just ended. Cleared once it has been reported to
    /// the node's `Lifecycle`.
    pub(super) pause: Option<Duration>,
    long_pause: Duration,
    /// The state of the protocol stack: membership, broadcast and search.
    pub(super) node: Machine,
    roster: Roster,
    /// Cached facts about the members. `review` refreshes them once per probe interval.
    pub(super) summary: Summary,
    /// The revision of the member list that `roster` and `summary` reflect. `None` forces a
    /// refresh; a client and an overlay never have a revision.
    revision: Option<Revision>,
    /// The number of unannounced changes of the member list that `roster` reflects.
    unannounced: u64,
    /// The members on the list for which the application has had an [`Event::Joined`].
    reported: BTreeSet<SocketPeer>,
    /// Whether the node has warned of a member with an outdated release. It does so only once.
    has_warned_of_release: bool,
    pub(super) separations: Separations,
    /// Whether the application still runs shards of some placement. If so, the node may send
    /// queries even while it is leaving.
    pub(super) runs_shards: bool,
    /// When a leaving node stops waiting for others, even if they make progress.
    pub(super) drain_until: Duration,
    /// The hard deadline of the departure. Both times are `Duration::MAX` until the application sets one.
    pub(super) leave_by: Duration,
}

impl NodeView {
    pub(super) fn new(config: Config, node: Machine, now: Duration) -> Self {
        let system_time = Duration::from_millis(node.me().epoch().0);
        let separations = Separations::new(node.me(), config.retention());
        let long_pause = config.probe_interval() * LONG_PAUSE;
        Self {
            config,
            now,
            system_time,
            running_time: Duration::ZERO,
            is_time_frozen: false,
            is_epoch_reused: false,
            pause: None,
            long_pause,
            node,
            roster: Roster::default(),
            summary: Summary::default(),
            revision: None,
            unannounced: 0,
            reported: BTreeSet::new(),
            has_warned_of_release: false,
            separations,
            runs_shards: false,
            drain_until: Duration::MAX,
            leave_by: Duration::MAX,
        }
    }

    pub(super) fn id(&self) -> SocketPeer {
        self.node.me()
    }

    pub(super) fn is_overlay(&self) -> bool {
        self.config.overlay.is_some()
    }

    pub(super) fn neighborhood(&self) -> &Neighborhood<SocketPeer> {
        &self.node.neighborhood
    }

    /// The other live members; in an overlay, those of the partial view.
    pub(super) fn neighbors(&self) -> impl Iterator<Item = SocketPeer> {
        lifecycle::members(self.neighborhood())
    }

    pub(super) fn is_alone(&self) -> bool {
        self.neighbors().next().is_none()
    }

    /// The membership protocol. A client and an overlay have none.
    pub(super) fn list(&self) -> Option<&Membership<SocketPeer>> {
        if let Provider::List(list) = &self.node.protocol.neighbors { Some(list) } else { None }
    }

    fn list_revision(&self) -> Option<Revision> {
        self.list()?.revision()
    }

    pub(super) fn streams(&self) -> &Streams<SocketPeer> {
        &self.node.protocol.delivery.streams
    }

    /// All members, ordered by identity.
    pub(super) fn members(&self) -> Vec<Member> {
        self.roster.snapshot(&self.node, self.system_time)
    }

    /// Describes a node. If it is not a member, only its identity is filled in.
    pub(super) fn describe(&self, id: SocketPeer) -> Member {
        self.roster.describe(&self.node, id, self.system_time)
    }

    /// The cached entry of a member. It is updated by each membership event and by `review`.
    pub(super) fn get(&self, id: SocketPeer) -> Option<&Member> {
        self.roster.get(id)
    }

    /// The members that [`get`](Self::get) knows.
    pub(super) fn ids(&self) -> impl Iterator<Item = SocketPeer> {
        self.roster.ids()
    }

    pub(super) fn is_live(&self, id: SocketPeer) -> bool {
        self.get(id).is_some_and(Member::is_live)
    }

    /// The cached entry at an address, in any epoch.
    pub(super) fn at(&self, address: SocketAddr) -> Option<&Member> {
        self.roster.at(address)
    }

    pub(super) fn live_at(&self, address: SocketAddr) -> Option<SocketPeer> {
        self.roster.at(address).filter(|it| it.is_live()).map(Member::id)
    }

    /// The zone of a member or of this node, or the default zone if it is unknown. Each call for
    /// another member parses that member's tags.
    pub(super) fn zone_of(&self, id: SocketPeer) -> Zone {
        if id == self.id() {
            return Zone::named(&self.config.zone);
        }
        self.get(id).and_then(Member::zone).map(Zone::named).unwrap_or_default()
    }

    /// Whether this node and the member at this address name different zones.
    #[inline]
    pub(super) fn is_in_another_zone(&self, address: SocketAddr) -> bool {
        let own = &self.config.zone;
        !own.is_empty()
            && self.roster.at(address).and_then(Member::zone).is_some_and(|it| it != own)
    }

    /// Whether a member is known to accept and relay large batches. Each call parses the member's
    /// tags.
    pub(super) fn relays(&self, id: SocketPeer) -> bool {
        self.get(id).is_some_and(Member::relays)
    }

    /// The live members that answer this node's probes only through other members.
    pub(super) fn indirect_members(&self) -> impl Iterator<Item = SocketPeer> {
        let limit = self.config.membership().detours;
        let listed = self.list().into_iter().flat_map(Membership::members);
        listed.filter(move |it| it.state.is_live() && it.detours >= limit).map(|it| it.peer)
    }

    /// Whether to handle requests from `peer`. Only members are served, which bounds the per-peer
    /// state. A peer that is not listed yet repeats its request.
    pub(super) fn serves(&self, peer: SocketPeer) -> bool {
        self.list().is_some() && self.get(peer).is_some()
    }

    pub(super) fn links(&self) -> BTreeMap<SocketPeer, Links> {
        let mut links: BTreeMap<_, _> = self.neighbors().map(|id| (id, Links::default())).collect();
        for stream in self.streams().streams() {
            if let Some(parent) = stream.supply.source {
                links.entry(parent).and_modify(|links| links.parent = true);
            }
            for child in &stream.subscribers {
                links.entry(child.peer).and_modify(|links| links.child = true);
            }
        }
        links
    }

    /// Advances both clocks to `now`. An earlier time is ignored.
    pub(super) fn advance(&mut self, now: Duration) {
        if now > self.now {
            let step = now - self.now;
            if step < self.long_pause {
                self.running_time += step;
            }
            self.set_system_time(self.system_time + step);
            self.now = now;
        }
    }

    /// Whether setting the clocks to these times would record a pause.
    pub(super) fn reveals_pause(&self, now: Duration, system_time: Duration) -> bool {
        let step = now.saturating_sub(self.now).max(system_time.saturating_sub(self.system_time));
        step >= self.long_pause
    }

    /// Sets the system time, and records a long forward jump as a pause. The monotonic clock cannot
    /// be used for this, because it may stop while the host is suspended.
    pub(super) fn set_system_time(&mut self, time: Duration) {
        let step = time.saturating_sub(self.system_time);
        if step >= self.long_pause {
            self.pause = self.pause.max(Some(step));
        }
        self.system_time = time;
    }

    /// Applies a notice of the member list, and emits its event. Returns the change, if there is one.
    pub(super) fn on_list_notice(
        &mut self,
        events: &mut EventSink,
        notice: &membership::Notice<SocketPeer>,
    ) -> Option<MemberChange> {
        use MemberState::{Alive, Failed, Left, Suspected};
        use membership::Notice;
        // The membership protocol may have changed the member again since it emitted this notice,
        // so read the member's current state.
        let live =
            |id| Some(self.describe(id)).filter(Member::is_live).map_or(Alive, |it| it.state);
        let (event, id, change): (fn(Member) -> Event, _, _) = match *notice {
            Notice::Joined(id) => (Event::Joined, id, (live(id), None)),
            Notice::Described(id) => (Event::Updated, id, (live(id), None)),
            Notice::Recovered(id) => (Event::Recovered, id, (Alive, None)),
            Notice::Left(id) => (Event::Left, id, (Left, None)),
            Notice::Suspected { peer, cause } => (Event::Suspected, peer, (Suspected, Some(cause))),
            Notice::Failed { peer, cause } => (Event::Failed, peer, (Failed, Some(cause))),
            _ => return None,
        };
        let before = self.at(id.address()).cloned();
        let member = self.change(id, change);
        if let Notice::Joined(_) = notice {
            self.reported.remove(&id);
        }
        // Gossip about a member can arrive before its name and tags. Delay the `Joined` event until
        // they are known.
        let is_described =
            self.list().and_then(|list| list.member(&id)).is_some_and(|it| it.version > 0);
        let is_new = member.is_live() && is_described && self.reported.insert(id);
        self.report(events, if is_new { Event::Joined } else { event }, member);
        Some(MemberChange { id, notice: Some(notice.clone()), before })
    }

    /// Emits an event about `member`. Does nothing unless the member is in `reported`, so that
    /// `Joined` is always the first event.
    ///
    /// If `member` has failed or left and a live member has the same name, also emits `Updated` for
    /// the live one. Applications that track members by name then still see the name as live.
    fn report(&self, events: &mut EventSink, event: fn(Member) -> Event, member: Member) {
        if self.reported.contains(&member.id) {
            let successor =
                self.roster.successor(&member).filter(|it| self.reported.contains(&it.id));
            events.push(event(member));
            successor.inspect(|it| events.push(Event::Updated((*it).clone())));
        }
    }

    /// As [`on_list_notice`](Self::on_list_notice), for a partial view.
    pub(super) fn on_overlay_notice(
        &mut self,
        events: &mut EventSink,
        metrics: &mut Metrics,
        notice: overlay::Notice<SocketPeer>,
    ) -> Option<MemberChange> {
        use neighbor_management::Notice::{Failed, Left, Refused};
        use overlay::Notice::{Adoption, Neighbors, Shuffle, Walk};
        let is_new = |id: SocketPeer| !id.is_contact() && self.get(id).is_none_or(Member::is_live);
        match notice {
            Neighbors(Failed(id)) | Shuffle(cyclon::Notice::Failed(id)) if is_new(id) => {
                let cause = Cause::Silence;
                events.push(Event::Failed(self.change(id, (MemberState::Failed, Some(cause)))));
                let notice = membership::Notice::Failed { peer: id, cause };
                return Some(MemberChange { id, notice: Some(notice), before: None });
            }
            Neighbors(Left(id)) if is_new(id) => {
                events.push(Event::Left(self.change(id, (MemberState::Left, None))));
                let notice = membership::Notice::Left(id);
                return Some(MemberChange { id, notice: Some(notice), before: None });
            }
            Neighbors(Refused { refusal, .. }) => metrics.refuse(refusal),
            Walk(random_walk::Notice::Refused { refusal, .. }) => metrics.refuse(refusal),
            Adoption(adoption::Notice::Refused { refusal, .. }) => metrics.refuse(refusal),
            Shuffle(cyclon::Notice::Refused { refusal, .. }) => metrics.refuse(refusal),
            _ => {}
        }
        None
    }

    /// Applies the changes that the member list has made without a notice, and returns them. Call this after the
    /// list's notices.
    pub(super) fn catch_up(&mut self, events: &mut EventSink) -> Vec<MemberChange> {
        match self.list_revision() {
            Some(it) if it.unannounced() != self.unannounced => self.read_members(events),
            _ => Vec::new(),
        }
    }

    /// Refreshes the summary, once per probe interval. Returns the changes that are still unreported: those of a partial
    /// view, of a client's copy of the list, and of this node's own entry.
    pub(super) fn review(&mut self, events: &mut EventSink) -> Vec<MemberChange> {
        let revision = self.list_revision();
        let is_current = revision.is_some() && revision == self.revision;
        let changes = if is_current { Vec::new() } else { self.read_members(events) };
        if !self.is_overlay() {
            let time = self.system_time.as_millis() as u64;
            for id in self.separations.see(&self.summary.live, time) {
                events.warn(Warning::Separation(self.describe(id)));
            }
        }
        changes
    }

    fn read_members(&mut self, events: &mut EventSink) -> Vec<MemberChange> {
        self.revision = self.list_revision();
        self.unannounced = self.revision.map_or(self.unannounced, Revision::unannounced);
        let members = self.members();
        if self.is_overlay() {
            self.roster.displaced(&members).for_each(|it| events.push(Event::Removed(it.clone())));
            let live = members.iter().filter(|member| member.is_live());
            let new = live.filter(|member| member.id != self.id() && !self.is_live(member.id));
            new.for_each(|member| events.push(Event::Joined(member.clone())));
        } else {
            self.roster
                .forgotten(&members)
                .for_each(|it| self.report(events, Event::Left, it.clone()));
            self.reported.retain(|id| members.binary_search_by_key(id, Member::id).is_ok());
        }
        let changes = self.roster.changes(&members);
        self.roster.replace(&members);
        self.summary = Summary::of(&members);
        self.warn_of_outdated_release(events, &members);
        changes
    }

    fn warn_of_outdated_release(&mut self, events: &mut EventSink, members: &[Member]) {
        if !self.has_warned_of_release
            && let Some(member) = members.iter().find(|it| it.is_live() && it.is_outdated())
        {
            self.has_warned_of_release = true;
            events.warn(Warning::OutdatedRelease(member.clone()));
        }
    }

    fn change(&mut self, id: SocketPeer, (state, cause): (MemberState, Option<Cause>)) -> Member {
        self.revision = None;
        self.roster.insert(Member { state, cause, changed: self.system_time, ..self.describe(id) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::testing::{Fixture, peer};

    #[test]
    fn a_review_reports_an_unannounced_change_once() {
        use crate::cluster::{Request, config::TICK};
        let Fixture { mut view, mut events, .. } = Fixture::started(1, &[2, 3]);
        let mut review = |view: &mut NodeView| {
            let changed = Vec::from_iter(view.review(&mut events).iter().map(|it| it.id));
            (changed, view.summary.live.len())
        };
        assert_eq!(review(&mut view), (Vec::new(), 3));
        // The membership protocol emits no notice when this node itself leaves.
        let leave = rumormill_contract::Event::Request(Request::leave());
        rumormill_protocols::driver::Host::new(TICK, 0)
            .step(view.now, &mut view.node, leave)
            .for_each(drop);
        assert_eq!(
            [review(&mut view), review(&mut view)],
            [(Vec::from([peer(1)]), 2), (Vec::new(), 2)]
        );
    }

    #[test]
    fn a_notice_of_the_list_becomes_an_event_with_the_time_and_the_cause() {
        let Fixture { mut view, mut events, .. } = Fixture::started(1, &[2, 3]);
        view.advance(Duration::from_secs(7));
        view.advance(Duration::from_secs(5));
        view.reported.insert(peer(2));
        let failure = membership::Notice::Failed { peer: peer(2), cause: Cause::Restart };
        let change = view.on_list_notice(&mut events, &failure).expect("a change");
        assert_eq!(change.of_neighbors(), Some(rumormill_contract::Change::Down(peer(2))));
        let Some(Event::Failed(member)) = events.queue.pop() else { panic!("no event") };
        assert_eq!(
            (member.cause, member.changed),
            (Some(Cause::Restart), Duration::from_millis(7001))
        );
        assert_eq!(
            [2, 3, 4].map(|it| (view.serves(peer(it)), view.is_live(peer(it)))),
            [(true, false), (true, true), (false, false)]
        );
    }
}
