//! Drives the [life cycle](rumormill_protocols::protocols::lifecycle) protocol, which handles joining and
//! leaving, and tracks whether the node can reach its cluster.
//!
//! The protocol runs next to the membership protocol, here called the *member list*, and inspects
//! its messages. The `review` methods do the housekeeping of each probe interval. An *epoch*
//! distinguishes successive processes at one address.

mod absent;
mod completeness;
mod counts;
mod expiry;
mod fading;
mod forgetting;
mod freshness;
mod names;
mod outage;
mod outdated;
mod readiness;
mod shortfall;
mod view;
mod wire;

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::net::SocketAddr;
use core::time::Duration;

pub(super) use self::view::LifecycleView;
pub(super) use absent::StoredMembers;
pub use forgetting::{ForgetError, ForgetRule};
pub use freshness::Stale;
pub(super) use outage::Severity;
pub use readiness::NotReady;
pub(super) use wire::departure;

use rumormill_contract::trace::{Budget, Section};
use rumormill_contract::{Event, Input, SocketPeer};
use rumormill_protocols::driver::session::OpenError;
use rumormill_protocols::driver::{Dropped, Host, Mismatch, Recordable, Refused};
use rumormill_protocols::protocols::lifecycle::{self, List, Notice, Request, Timer, Trust};
use rumormill_protocols::protocols::membership::record::RECORD;
use rumormill_protocols::protocols::membership::{self, Kind, MAX_RECORDS};
use rumormill_protocols::stacks::provider::{self, Provider};

use self::completeness::Completeness;
use self::expiry::Expiry;
use self::forgetting::Retention;
use self::outdated::Outdated;
use self::readiness::Connectivity;
use super::config::TICK;
use super::event::sink::{EventSink, WarningKey};
use super::view::NodeView;
use super::{Member, MemberState, Message, Metrics, Warning};
use crate::cluster::config::layers::MachineSettings;
use crate::transport::Transport;
use crate::transport::frame::{Extension, Frame};

type Machine = lifecycle::Lifecycle<SocketPeer>;

pub(super) struct Lifecycle {
    machine: Machine,
    host: Host<Machine>,
    pub(super) connectivity: Connectivity,
    completeness: Completeness,
    retention: Retention,
    expiry: Expiry,
    pub(super) outdated: Outdated,
    /// Older members with this node's name. Such a member may be this node's own crashed
    /// predecessor. It is therefore reported as a name conflict only once it has answered.
    namesakes: BTreeSet<SocketPeer>,
    /// This node's previous identity, if it was restarted because the host lost its IP address.
    former_id: Option<SocketPeer>,
}

impl Lifecycle {
    pub(super) fn new(
        view: &NodeView,
        trust: Trust,
        former_id: Option<SocketPeer>,
        seed: u64,
    ) -> Self {
        let machine = Machine::new(view.config.lifecycle(trust, view.id().epoch()));
        Self {
            machine,
            host: Host::new(TICK, seed),
            connectivity: Connectivity::new(view.now),
            completeness: Completeness::default(),
            retention: Retention::default(),
            expiry: Expiry::default(),
            outdated: Outdated::default(),
            namesakes: BTreeSet::new(),
            former_id,
        }
    }

    pub(super) fn with_view<'a>(&'a self, view: &'a NodeView) -> LifecycleView<'a> {
        LifecycleView { view, machine: &self.machine, connectivity: &self.connectivity }
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        self.host.deadline()
    }

    pub(super) fn poll_notice(&mut self) -> Option<Notice<SocketPeer>> {
        self.host.poll_notice()
    }

    pub(super) fn request(
        &mut self,
        view: &NodeView,
        transport: &mut Transport,
        request: Request<SocketPeer>,
    ) {
        self.step(view, transport, Event::Request(request));
    }

    pub(super) fn set_seeds(
        &mut self,
        view: &NodeView,
        transport: &mut Transport,
        seeds: &[SocketAddr],
    ) {
        self.request(
            view,
            transport,
            Request::Seeds(seeds.iter().copied().map(SocketPeer::contact).collect()),
        );
        self.connectivity.mismatches.retain(|seed, _| self.machine.seeks(seed));
        transport.datagrams.retain_lookups(|seed| self.machine.seeds.contains(seed));
    }

    pub(super) fn resume(&mut self, view: &NodeView, transport: &mut Transport, pause: Duration) {
        if view.list().is_some() && self.machine.joining.is_done() {
            self.outdated.on_pause(view, pause);
        }
        self.connectivity.on_resumed(view.now, pause);
        self.request(view, transport, Request::Resume);
    }

    pub(super) fn on_timeout(&mut self, view: &NodeView, transport: &mut Transport) {
        while let Some(timer) = self.host.pop_due(view.now) {
            match timer {
                Event::Timer(Timer::Retention) => self.expiry.is_overdue = true,
                timer => self.step(view, transport, timer),
            }
        }
    }

    /// Reports the member list's status to the life cycle, if that status has changed since the
    /// last report.
    pub(super) fn observe(&mut self, view: &NodeView, transport: &mut Transport) {
        let known = self.machine.list;
        let has_joined = self.machine.joining.is_done();
        let is_steady = self.connectivity.outage.is_past();
        let list = match &view.node.protocol.neighbors {
            Provider::List(list) => List {
                is_complete: self.completeness.observe(list, has_joined, is_steady),
                is_ahead: list.is_ahead(),
                is_slowed: list.slowdown() > 1,
                is_last: list.size() == 1 && self.with_view(view).is_last(),
                digest: list.digest(),
                ..known
            },
            Provider::Guest(copy) => List { is_complete: copy.is_complete(), ..known },
            Provider::Overlay(_) => known,
        };
        self.connectivity.may_be_merging = self.completeness.may_be_merging();
        if list != known {
            self.request(view, transport, Request::Observe(list));
        }
    }

    pub(super) fn on_extension(
        &mut self,
        view: &NodeView,
        transport: &mut Transport,
        from: SocketPeer,
        extension: Extension,
    ) {
        if let Extension::Status { .. } = extension {
            self.outdated.confirm(from);
            self.connectivity.on_reply(view);
            transport.paths.open(view.now, from);
        }
        if let Some(message) = wire::read_extension(from, extension) {
            self.step(view, transport, Event::Message { from, message });
        }
    }

    /// Lets the life cycle inspect and rewrite a message before the protocol stack gets it. Returns
    /// the sender that the stack should see, or `None` to drop the message.
    pub(super) fn on_message(
        &mut self,
        view: &NodeView,
        transport: &mut Transport,
        (events, metrics): (&mut EventSink, &mut Metrics),
        from: SocketPeer,
        message: &mut Message,
    ) -> Option<SocketPeer> {
        if let Message::Neighbors(provider::Message::List(message)) = message
            && !self.on_list_message(view, transport, events, from, message)
        {
            return None;
        }
        let from = wire::identify(view, transport, metrics, from, message)?;
        if self.machine.leaving.has_begun()
            && let Some(message) = wire::read_acknowledgement(view, message)
        {
            self.step(view, transport, Event::Message { from, message });
        }
        Some(from)
    }

    /// Inspects a dropped datagram. If it was addressed to another epoch or to an unknown session,
    /// it was probably meant for an earlier process at this address. The life cycle is then told
    /// that a cluster is looking for that process.
    pub(super) fn on_dropped(
        &mut self,
        view: &NodeView,
        transport: &mut Transport,
        reason: Dropped,
    ) {
        let is_certain = matches!(reason, Dropped::Frame(Refused::AnotherEpoch { .. }));
        if is_certain || reason == Dropped::Session(OpenError::NoSession) {
            self.request(view, transport, Request::Sought { is_certain });
        }
    }

    /// Handles a notice of the member list, and warns if it is about a problem.
    pub(super) fn on_list_notice(
        &mut self,
        view: &NodeView,
        transport: &mut Transport,
        events: &mut EventSink,
        notice: &membership::Notice<SocketPeer>,
    ) {
        use membership::{Cause, Notice};
        self.connectivity.outage.signs = None;
        if let Notice::Suspected { cause: Cause::Silence, .. }
        | Notice::Failed { cause: Cause::Silence, .. } = notice
        {
            self.connectivity.on_silent_member(view);
        }
        match *notice {
            Notice::Joined(id) => {
                self.connectivity.is_isolated = false;
                self.request(view, transport, Request::Joined(id));
            }
            Notice::Failed { peer, .. } | Notice::Left(peer) => {
                self.connectivity.on_departure(view);
                self.request(view, transport, Request::Departed(peer));
            }
            Notice::Refuted(id) => {
                let warning = Warning::Refuted(view.describe(id));
                events.warn_about(view.now, WarningKey::Refutation, warning);
            }
            Notice::SameName(id) if id.epoch() < view.id().epoch() => _ = self.namesakes.insert(id),
            Notice::SameName(id) => events.warn(Warning::NameConflict(view.describe(id))),
            Notice::SameAddress(id) => events.warn(Warning::AddressConflict(id.address())),
            Notice::OnlyThroughOthers(id) => events.warn(Warning::NoDirectPath(view.describe(id))),
            Notice::TurnedAway(id) => events.warn(Warning::ListFull(id.address())),
            Notice::SeenElsewhere(id) => {
                self.connectivity.on_unreachable(view.now, events, id.address())
            }
            Notice::SilentContact(seed) => self.with_view(view).warn_of_silence(events, seed),
            Notice::Described(_) | Notice::Suspected { .. } | Notice::Recovered(_) => {}
        }
    }

    pub(super) fn on_mismatch(
        &mut self,
        now: Duration,
        events: &mut EventSink,
        peer: SocketAddr,
        mismatch: Mismatch,
    ) {
        let seed = SocketPeer::contact(peer);
        // Remember the mismatch as a reason why this seed cannot be joined. A message that exceeds
        // a limit is no such reason, because the seed may only have forwarded it.
        if self.machine.seeks(&seed) && !matches!(mismatch, Mismatch::Limit { .. }) {
            self.connectivity.mismatches.insert(seed, mismatch);
        }
        events.warn_about(
            now,
            WarningKey::Setting(peer, mismatch),
            Warning::Mismatch(peer, mismatch),
        );
    }

    pub(super) fn review(&mut self, view: &NodeView, transport: &mut Transport) {
        self.connectivity.is_isolated =
            view.is_alone() && self.with_view(view).is_isolated(&view.members());
        let freshness = self.with_view(view).freshness();
        self.connectivity.outage.review(view, freshness);
        self.connectivity.fading.review(view);
        self.outdated.review(view);
        let departed = view.summary.departed.clone();
        let needed = if self.machine.remembered.is_empty() { Vec::new() } else { view.members() };
        let members = self.with_view(view).listed(&needed);
        self.request(view, transport, Request::Review { departed, members });
        let Self { machine, connectivity, expiry, .. } = self;
        expiry.review(LifecycleView { view, machine, connectivity });
        if expiry.take_overdue() {
            self.step(view, transport, Event::Timer(Timer::Retention));
        }
    }

    /// For how many further periods the member list must be told to keep its failed members.
    pub(super) fn extension_of_retention(&self, view: &NodeView) -> Option<u16> {
        self.expiry.extension(self.with_view(view))
    }

    /// The housekeeping after the join, and after each change of the member list.
    pub(super) fn update_shortfall(&mut self, view: &NodeView) {
        let lifecycle = self.with_view(view);
        if lifecycle.expected_size().is_some() && lifecycle.has_joined() {
            self.connectivity.shortfall =
                self.connectivity.shortfall.updated(lifecycle, &view.members());
        }
    }

    pub(super) fn review_names(
        &mut self,
        view: &NodeView,
        transport: &mut Transport,
        events: &mut EventSink,
    ) {
        for id in self.namesakes.extract_if(.., |id| self.machine.namesakes.twin(id).is_some()) {
            events.warn(Warning::NameConflict(view.describe(id)));
        }
        self.namesakes.retain(|id| view.get(*id).is_some());
        if view.list().is_some() {
            self.request(view, transport, Request::Namesakes(view.summary.namesakes.clone()));
        }
    }

    /// Completes the join. If this node was restarted at a new address, returns its previous
    /// identity, so that the caller can announce its departure. `None` if there is no such identity
    /// on the member list, or it is already marked as left.
    pub(super) fn on_joined(&mut self, view: &NodeView) -> Option<Member> {
        self.connectivity.mismatches.clear();
        self.update_shortfall(view);
        let former =
            self.former_id.filter(|id| view.list().is_some_and(|it| it.member(id).is_some()));
        Some(view.describe(former?)).filter(|it| it.state != MemberState::Left)
    }

    /// The failed members that are now due to be forgotten. Always empty unless `member_retention`
    /// is below its default.
    pub(super) fn expired(&mut self, view: &NodeView) -> Vec<Member> {
        let Self { machine, connectivity, retention, .. } = self;
        retention.review(LifecycleView { view, machine, connectivity })
    }

    /// Announces to the other nodes that these members have left. If a member's `incarnation` is
    /// `None`, it is announced as *forgotten*, which means gone for good.
    pub(super) fn announce_departures(
        &mut self,
        view: &NodeView,
        transport: &mut Transport,
        members: &[Member],
    ) {
        let capacity = MAX_RECORDS.min(view.config.membership().room() / RECORD);
        // An even number keeps the two records of a forgotten member in one datagram.
        for some in members.chunks(capacity - capacity % 2) {
            self.connectivity.is_isolated = false;
            transport.send(
                view.now,
                &Vec::from_iter(view.neighbors()),
                Frame::Machine(wire::announcement(view, some)),
            );
        }
        for forgotten in members.iter().filter(|it| it.incarnation.is_none()) {
            self.connectivity.fading.dismiss(forgotten.id);
            self.request(view, transport, Request::Forget(forgotten.id));
        }
    }

    /// Extracts the life cycle's events from a membership message. Returns whether the member list
    /// should get the message.
    fn on_list_message(
        &mut self,
        view: &NodeView,
        transport: &mut Transport,
        events: &mut EventSink,
        from: SocketPeer,
        message: &mut membership::Message<SocketPeer>,
    ) -> bool {
        if let Kind::Ack { .. } | Kind::Nack { .. } | Kind::Piece { .. } = message.kind {
            self.connectivity.on_reply(view);
        }
        if let Kind::Piece { .. } = message.kind {
            message.records.iter().for_each(|record| self.outdated.confirm(record.peer));
        }
        for record in &message.records {
            if let Some(member) = self.with_view(view).overwritten_by(record) {
                self.request(view, transport, Request::Overwritten(member));
            }
        }
        let has_same_members = wire::take_agreement(view, message);
        for request in wire::departures(message) {
            if let Request::Forget(member) = request
                && has_same_members
            {
                self.connectivity.fading.dismiss(member);
            }
            self.request(view, transport, request);
        }
        let Some(event) = wire::read(view, from, message) else { return true };
        if let Event::Message { message: lifecycle::Message::Announce, .. } = event {
            transport.paths.open(view.now, from);
        }
        let needs_verdict = matches!(event, Event::Request(_));
        self.step(view, transport, event);
        match self.host.poll_notice() {
            Some(Notice::Accepted { as_complete }) => {
                // The message is a page of a peer's member list. A digest of 0 marks that list as
                // incomplete, and membership would reject it. Make the digest nonzero if the life
                // cycle has accepted the list as complete.
                message.digest |= u32::from(as_complete);
                true
            }
            Some(Notice::OtherCluster(_)) => {
                events.warn_about(
                    view.now,
                    WarningKey::OtherCluster,
                    Warning::OtherCluster(from.address()),
                );
                false
            }
            _ => !needs_verdict,
        }
    }

    fn step(
        &mut self,
        view: &NodeView,
        transport: &mut Transport,
        event: Event<SocketPeer, Machine>,
    ) {
        let Self { machine, host, connectivity, .. } = self;
        let sent = host.step_beside(view.now, machine, view.neighborhood(), Input::Event(event));
        let lifecycle = LifecycleView { view, machine, connectivity };
        for (to, frame) in sent.filter_map(|(to, it)| Some((to, wire::write(lifecycle, it)?))) {
            lifecycle.send(transport, &to, frame);
        }
    }
}

impl Recordable for Lifecycle {
    fn record(&mut self, section: Section, budget: &Budget) {
        self.host.record_beside(section, budget, &self.machine);
    }

    fn take_section(&mut self) -> Option<Section> {
        self.host.take_section(&self.machine)
    }
}

#[cfg(test)]
mod tests {
    use rumormill_contract::{Epoch, Peer};
    use rumormill_protocols::protocols::lifecycle::{Stage, Work};
    use rumormill_protocols::protocols::membership::{Record, State};

    use super::*;
    use crate::cluster::testing::{Fixture, exchange, peer};

    /// Passes a message to the life cycle. Returns the sender that the member list would see, or
    /// `None` if the message is dropped.
    fn receive(it: &mut Fixture, from: SocketPeer, message: &mut Message) -> Option<SocketPeer> {
        it.lifecycle.on_message(
            &it.view,
            &mut it.transport,
            (&mut it.events, &mut it.metrics),
            from,
            message,
        )
    }

    fn list(kind: Kind<SocketPeer>, records: &[Record<SocketPeer>]) -> Message {
        Message::Neighbors(provider::Message::List(membership::Message {
            kind,
            digest: 0,
            records: records.into(),
        }))
    }

    #[test]
    fn an_announcement_is_ping_65535_and_gets_the_status() {
        let (mut one, mut two) = (Fixture::started(1, &[2]), Fixture::started(2, &[]));
        let swap = |one: &mut Fixture, two: &mut Fixture| {
            exchange(Duration::ZERO, [(1, &mut one.transport), (2, &mut two.transport)])
        };
        one.request(Request::Continue(Work::default()));
        let [Frame::Machine(message)] = &mut swap(&mut one, &mut two)[1][..] else {
            panic!("not one message")
        };
        let own = [one.view.list().expect("it has one").members()[0].record(true)];
        assert_eq!(*message, list(Kind::Ping { number: 65535, prober: None }, &own));
        assert_eq!(receive(&mut two, peer(1), message), Some(peer(1)));
        assert_eq!(*message, list(Kind::News, &own));
        let [replies, _] = swap(&mut one, &mut two);
        assert!(matches!(
            replies[..],
            [Frame::Extension(Extension::Status { stage: Stage::Founding, .. })]
        ));
    }

    #[test]
    fn a_member_ignores_a_stranger_that_looks_for_an_earlier_process() {
        let mut one = Fixture::joined(1, &[2]);
        let recall = list(Kind::News, &[Record::new(peer(1).to_contact(), 1, State::Failed)]);
        assert_eq!(receive(&mut one, peer(2), &mut recall.clone()), Some(peer(2)));
        assert_eq!(receive(&mut one, peer(9), &mut recall.clone()), None);
        assert_eq!(
            one.take_events(),
            [crate::cluster::Event::Warning(Warning::OtherCluster(peer(9).address()))]
        );
    }

    #[test]
    fn a_later_epoch_replaces_a_member_only_with_its_own_record() {
        let (mut one, later) =
            (Fixture::joined(1, &[2]), SocketPeer::new(peer(2).address(), Epoch(2)));
        assert_eq!(receive(&mut one, later, &mut list(Kind::News, &[])), Some(later.to_contact()));
        let own = Record::new(later, 1, State::Alive);
        assert_eq!(receive(&mut one, later, &mut list(Kind::News, &[own])), Some(later));
    }

    #[test]
    fn a_node_is_ready_until_no_reply_has_arrived_for_sixteen_probe_intervals() {
        let mut one = Fixture::joined(1, &[2]);
        assert_eq!(one.cx().lifecycle.readiness(), Ok(()));
        one.view.advance(Duration::from_secs(16));
        assert_eq!(one.cx().lifecycle.readiness(), Err(NotReady::Silence));
        receive(&mut one, peer(2), &mut list(Kind::Ack { number: 0, prober: None }, &[]));
        assert_eq!(one.cx().lifecycle.readiness(), Ok(()));
    }
}
