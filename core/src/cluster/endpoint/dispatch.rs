//! Routes incoming frames and protocol notices between the transport, the protocol stack, the life
//! cycle and the services.
//!
//! The *protocol stack*, also called the machine, runs membership, broadcast and search. The *life
//! cycle* handles joining and leaving. The *roll call* probes members quickly when many seem to
//! have failed at once. A *notice* is a protocol's output to the local node.

use core::mem;
use core::net::SocketAddr;
use core::slice;
use core::time::Duration;

use rumormill_contract::util::budget;
use rumormill_contract::{Event, Peer, Protocol, SocketPeer};
use rumormill_protocols::driver::Mismatch;
use rumormill_protocols::protocols::lifecycle::{self, Work};
use rumormill_protocols::stacks::standard::Standard;
use rumormill_protocols::stacks::{delivery, partial_view, provider};

use super::Endpoint;
use crate::cluster::context::Cx;
use crate::cluster::event::sink::WarningKey;
use crate::cluster::lifecycle::{LifecycleView, departure};
use crate::cluster::services::keys::KeyJobs;
use crate::cluster::services::{Service, Services, search};
use crate::cluster::view::MemberChange;
use crate::cluster::{ForgetRule, Member, Message, Notice, Request, Warning};
use crate::transport::frame::{Extension, Frame};

impl Endpoint {
    pub(super) fn lifecycle_view(&self) -> LifecycleView<'_> {
        self.lifecycle.with_view(&self.view)
    }

    /// Borrows the services together with their context.
    pub(super) fn parts(&mut self) -> (&mut Services, Cx<'_>) {
        let Self { view, lifecycle, transport, services, events, metrics, .. } = self;
        let lifecycle = lifecycle.with_view(view);
        (services, Cx { now: view.now, lifecycle, view, transport, events, metrics })
    }

    /// Advances the clock to `now`, and borrows the services with their context.
    pub(super) fn at(&mut self, now: Duration) -> (&mut Services, Cx<'_>) {
        self.view.advance(now);
        self.parts()
    }

    /// Advances the clock before an input. The parts must learn of a pause or an outage before the
    /// node handles input that may be stale.
    pub(super) fn advance(&mut self, now: Duration) {
        self.view.advance(now);
        if let Some(pause) = self.view.pause.take() {
            self.lifecycle.resume(&self.view, &mut self.transport, pause);
            self.review();
        }
        let is_synchronized = self.is_map_synchronized();
        if self.lifecycle.detect_outage(&self.view, is_synchronized) {
            self.each_service(|service, cx| service.on_outage(cx));
        }
    }

    pub(super) fn each_service(&mut self, act: impl Fn(&mut dyn Service, &mut Cx<'_>)) {
        let (services, cx) = &mut self.parts();
        services.all_mut().into_iter().for_each(|service| act(service, cx));
    }

    pub(super) fn with_key_jobs<T>(
        &mut self,
        now: Duration,
        act: impl FnOnce(&mut KeyJobs, &mut Cx<'_>) -> T,
    ) -> T {
        let (services, cx) = &mut self.at(now);
        let result = act(&mut services.keys, cx);
        self.drain_transport();
        result
    }

    /// Decrypts a datagram. Returns its sender as a contact and its frame, if it has one.
    pub(super) fn open_datagram<'a>(
        &mut self,
        source: SocketAddr,
        datagram: &'a mut [u8],
    ) -> Option<(SocketPeer, &'a [u8])> {
        let neighbors = self.view.neighborhood().peers();
        self.transport.datagrams.extract(self.view.now, neighbors, source, datagram)
    }

    /// Handles a datagram from `source`, given what [`open_datagram`](Self::open_datagram) has
    /// returned.
    pub(super) fn receive_datagram(
        &mut self,
        source: SocketAddr,
        frame: Option<(SocketPeer, &[u8])>,
    ) {
        self.adjust_flow();
        let now = self.view.now;
        let accepts_chunks = self.services.broadcast.accepts_chunks();
        let receive = |(sender, frame): (SocketPeer, _)| {
            self.transport.receive(now, sender.address(), frame, accepts_chunks)
        };
        if let Some(from) = frame.and_then(receive) {
            self.receive_frames(from);
        } else if let Some(reason) = self.last_dropped() {
            self.lifecycle.on_dropped(&self.view, &mut self.transport, reason);
            self.check_entropy(source, reason);
        }
        self.finish_input();
    }

    /// Handles the packets that the transport has joined into a run, if there are any.
    pub(super) fn receive_run(&mut self) {
        if let Some(from) = self.transport.end_run(self.view.now) {
            self.metrics.mechanisms.joined_runs += 1;
            self.receive_frames(from);
            self.finish_input();
        }
    }

    fn receive_frames(&mut self, from: SocketPeer) {
        self.lifecycle.connectivity.on_heard(&self.view);
        let (services, cx) = &mut self.parts();
        services.turnover.on_heard(cx, from);
        while let Some(frame) = self.transport.poll_frame(self.view.now, from) {
            self.receive(from, frame);
        }
    }

    fn finish_input(&mut self) {
        self.flush_awaited();
        self.continue_pruning();
        self.continue_collecting();
        self.drain_transport();
        self.continue_placements();
        self.continue_lifecycle();
    }

    pub(super) fn receive(&mut self, from: SocketPeer, frame: Frame) {
        use Extension::{Inquiry, Status, Vouch};
        self.adjust_flow();
        match frame {
            Frame::Topics(ref message) if !self.check_epoch_of_topics(from, message) => {}
            Frame::Machine(message) => self.receive_message(from, message),
            Frame::Extension(it @ (Status { .. } | Inquiry { .. } | Vouch { .. })) => {
                self.lifecycle.on_extension(&self.view, &mut self.transport, from, it);
            }
            Frame::Extension(Extension::Ages(ages)) => self.receive_ages(from, &ages),
            Frame::Extension(Extension::Replacement(it)) => self.receive_replacement(from, it),
            _ => {
                let (services, cx) = &mut self.parts();
                if let Some((from, message)) = services.on_frame(cx, from, frame) {
                    self.receive_message(from, message);
                }
            }
        }
        self.drain();
    }

    fn receive_message(&mut self, from: SocketPeer, mut message: Message) {
        if !self.check_epoch(from, &message) {
            return;
        }
        let Self { view, lifecycle, transport, services, events, metrics, .. } = self;
        let Some(from) =
            lifecycle.on_message(view, transport, (events, metrics), from, &mut message)
        else {
            return;
        };
        services.roll_call.on_message(view, transport, from, &message);
        if !services.broadcast.observe(view, from, &message) {
            return;
        }
        if !Standard::is_reliable(&message) {
            let (services, cx) = &mut self.parts();
            services.turnover.observe(cx, from, &message);
            self.recognize_crashes(from, &message);
            self.pass_message(from, message);
        } else {
            self.receive_segment(from, message);
        }
    }

    #[inline]
    fn flush_awaited(&mut self) {
        if let Some(request) = self.services.broadcast.take_flush() {
            self.request(request);
        }
    }

    pub(super) fn on_sent(&mut self) {
        self.flush_awaited();
        self.continue_collecting();
        if self.lifecycle_view().machine.leaving.has_newcomers() {
            self.request_lifecycle(lifecycle::Request::Sent);
        }
    }

    pub(super) fn request(&mut self, request: Request) {
        self.request_for(request, |_| None::<()>);
    }

    /// Passes a request to the protocol stack, and handles the resulting notices. Returns the first
    /// value that `pick` extracts from them.
    pub(super) fn request_for<T>(
        &mut self,
        request: Request,
        pick: impl Fn(&Notice) -> Option<T>,
    ) -> Option<T> {
        self.step_machine(Event::Request(request));
        let mut reply = None;
        while let Some(notice) = self.host.poll_notice() {
            reply = reply.or_else(|| pick(&notice));
            self.on_notice(notice);
        }
        self.catch_up();
        reply
    }

    pub(super) fn pass_message(&mut self, from: SocketPeer, message: Message) {
        match self.view.node.protocol.exceeded_limit(&message) {
            Some("max_payload") if self.view.config.budget().is_limited() => {
                self.parts().1.report_excess(from)
            }
            Some(setting) => {
                let mismatches = &mut self.transport.datagrams.mismatches;
                mismatches.report(self.view.now, from.address(), Mismatch::Limit { setting });
            }
            None => {}
        }
        self.step_machine(Event::Message { from, message });
    }

    pub(super) fn step_machine(&mut self, event: Event<SocketPeer, Standard<SocketPeer>>) {
        let Self { view, host, lifecycle, transport, services, .. } = self;
        for (to, mut message) in host.step(view.now, &mut view.node, event) {
            lifecycle.with_view(view).add_sought_name(&to, &mut message);
            lifecycle.with_view(view).withhold_digest(&mut message);
            lifecycle.outdated.withhold(&to, &mut message);
            let (frame, remaining) = services.broadcast.frame(view, &to, message);
            lifecycle.with_view(view).send(transport, remaining.as_deref().unwrap_or(&to), frame);
        }
        lifecycle.observe(view, transport);
    }

    /// Handles the notices of the protocol stack.
    pub(super) fn drain(&mut self) {
        while let Some(notice) = self.host.poll_notice() {
            self.on_notice(notice);
        }
        self.catch_up();
    }

    /// Reports the changes that the member list has made without a notice.
    fn catch_up(&mut self) {
        self.view.catch_up(&mut self.events).iter().for_each(|change| self.on_member(change));
    }

    fn on_member(&mut self, change: &MemberChange) {
        self.has_member_changed = true;
        self.member_revision += 1;
        self.each_service(|service, cx| service.on_member(cx, change));
    }

    /// Handles what the transport reports.
    pub(super) fn drain_transport(&mut self) {
        while let Some(notice) = self.transport.datagrams.poll_key_notice() {
            let (services, cx) = &mut self.parts();
            services.keys.on_notice(cx, notice);
            let locked_out = services.keys.take_locked_out();
            self.forget_members(locked_out);
        }
        while let Some((from, kind)) = self.transport.paths.refused.pop() {
            let (services, cx) = &mut self.parts();
            services.on_refused(cx, from, kind);
        }
        if let Some((seed, node)) = self.transport.datagrams.lookup_answer.take() {
            self.request_lifecycle(lifecycle::Request::Answered { seed, node });
        }
        while let Some((peer, mismatch)) = self.transport.datagrams.mismatches.poll() {
            self.lifecycle.on_mismatch(self.view.now, &mut self.events, peer, mismatch);
        }
    }

    fn on_notice(&mut self, notice: Notice) {
        let (services, cx) = &mut self.parts();
        match notice {
            Notice::Delivery(delivery::Notice::Broadcast(notice)) => {
                services.broadcast.on_notice(cx, notice)
            }
            Notice::Delivery(delivery::Notice::Reach(notice)) => {
                services.broadcast.on_confirmation(cx, notice)
            }
            Notice::Search(notice) => search::on_notice(cx, notice),
            Notice::Neighbors(provider::Notice::Overlay(partial_view::Notice::Census(notice))) => {
                services.size.on_notice(cx, notice)
            }
            Notice::Neighbors(notice) => self.on_neighbors(notice),
        }
    }

    /// Applies a change of a member to the view and the life cycle, and then reports it to each service.
    fn on_neighbors(&mut self, notice: provider::Notice<SocketPeer>) {
        use provider::Notice::{List, OtherProvider, Overlay, Size};
        let Self { view, lifecycle, transport, events, metrics, .. } = self;
        let mut changed = None;
        match notice {
            List(notice) => {
                changed = view.on_list_notice(events, &notice);
                lifecycle.on_list_notice(view, transport, events, &notice);
            }
            Overlay(partial_view::Notice::Overlay(notice)) => {
                changed = view.on_overlay_notice(events, metrics, notice)
            }
            Overlay(partial_view::Notice::SilentContact(seed)) => {
                lifecycle.with_view(view).warn_of_silence(events, seed)
            }
            OtherProvider(peer) => {
                metrics.refuse("only one side runs with --overlay");
                let mismatch = Mismatch::Overlay { ours: view.is_overlay() };
                lifecycle.on_mismatch(view.now, events, peer.address(), mismatch);
            }
            Overlay(_) | Size(_) => {}
        }
        if let Some(change) = changed {
            change.removal().inspect(|removal| self.on_member(removal));
            self.on_member(&change);
            self.follow_roll_call();
        }
    }

    /// Periodic housekeeping, once per probe interval. It visits all members only if the list has changed.
    pub(super) fn review(&mut self) {
        self.next_review = self.view.now + self.view.config.probe_interval();
        self.view.review(&mut self.events).iter().for_each(|change| self.on_member(change));
        self.unanswered.review(&self.view, &mut self.events);
        self.lifecycle.review(&self.view, &mut self.transport);
        self.lifecycle.review_names(&self.view, &mut self.transport, &mut self.events);
        self.follow_lifecycle();
        let has_changed = mem::take(&mut self.has_member_changed);
        if has_changed {
            self.lifecycle.update_shortfall(&self.view);
        }
        self.each_service(|service, cx| service.review(cx));
        let is_neighbor = |id: &_| self.view.neighborhood().contains(id);
        if has_changed {
            self.transport.paths.on_neighbors(is_neighbor);
        }
        self.transport.paths.exempt_from_capacity(self.view.neighborhood().peers());
        self.transport.review(self.view.now, is_neighbor);
        let live = self.view.neighborhood().peers().len() + 1;
        if live > self.view.config.budget().cap(budget::MEMBERS, live) {
            let warning = Warning::TooManyMembers(live);
            self.events.warn_about(self.view.now, WarningKey::Members, warning);
        }
        // Failed members may be removed for good (*forgotten*) only while a majority is live.
        // During a roll call, that majority is in doubt, so wait for the result.
        if !self.services.roll_call.is_calling() {
            let expired = self.lifecycle.expired(&self.view);
            self.report_rule(&expired, ForgetRule::Expired);
            self.announce_departures(&expired);
        }
        if let Some(periods) = self.lifecycle.extension_of_retention(&self.view) {
            self.request(Request::retain(periods));
        }
        self.review_replacement();
    }

    /// Fires the roll call's timer before those of the other services, which should see its verdicts.
    pub(super) fn continue_roll_call(&mut self) {
        let (services, cx) = &mut self.parts();
        services.roll_call.on_timeout(cx);
        self.follow_roll_call();
        while let Some((member, verdict)) = self.services.roll_call.poll_verdict(&self.view) {
            self.pass_message(member, verdict);
        }
    }

    fn follow_roll_call(&mut self) {
        self.lifecycle.connectivity.outage.is_outnumbered =
            self.services.roll_call.is_outnumbered();
    }

    pub(super) fn request_lifecycle(&mut self, request: lifecycle::Request<SocketPeer>) {
        self.lifecycle.request(&self.view, &mut self.transport, request);
        self.follow_lifecycle();
    }

    /// Advances a join or a departure that is in progress. The input that the node has just handled
    /// may have completed the work that the life cycle was waiting for.
    pub(super) fn continue_lifecycle(&mut self) {
        let machine = self.lifecycle_view().machine;
        if !machine.is_in_transition() {
            return;
        }
        let is_flushed = machine.leaving.is_flushing()
            && self.services.all().iter().all(|it| it.is_flushed(self.lifecycle_view()));
        let work = Work {
            is_confirming: self.services.broadcast.is_confirming(),
            is_answering: machine.leaving.is_flushing()
                && (self.services.queries.is_answering(&self.view) || self.view.runs_shards),
            is_flushed,
            is_draining: self.services.all().iter().any(|it| it.is_draining(self.lifecycle_view())),
            is_announcing: self.services.turnover.is_announcing(),
        };
        self.request_lifecycle(lifecycle::Request::Continue(work));
        if self.lifecycle_view().machine.leaving.is_announcing()
            && !self.services.turnover.is_announcing()
            && self.transport.datagrams.waiting() == 0
        {
            self.request_lifecycle(lifecycle::Request::Close);
        }
    }

    /// Carries out the notices of the life cycle.
    pub(super) fn follow_lifecycle(&mut self) {
        while let Some(notice) = self.lifecycle.poll_notice() {
            match notice {
                lifecycle::Notice::Contacts(contacts) => self.request(Request::contacts(contacts)),
                lifecycle::Notice::Joined => {
                    let former = self.lifecycle.on_joined(&self.view);
                    self.announce_departures(former.as_slice());
                    let (services, cx) = &mut self.parts();
                    services.turnover.on_joined(cx);
                    self.review();
                    self.continue_lifecycle();
                }
                lifecycle::Notice::Refreshed { has_copied } => {
                    let departed = self.lifecycle.outdated.on_refreshed(&self.view, has_copied);
                    self.mark_as_left(&departed);
                }
                lifecycle::Notice::Flush => self.each_service(|service, cx| service.flush(cx)),
                lifecycle::Notice::Leave => {
                    self.each_service(|service, cx| service.close(cx, true));
                    self.flush_paths(false);
                    let (services, cx) = &mut self.parts();
                    services.turnover.announce(cx);
                    self.request(Request::leave());
                }
                // `Lifecycle::on_list_message` consumes these replies itself.
                lifecycle::Notice::Accepted { .. } | lifecycle::Notice::OtherCluster(_) => {}
            }
        }
    }

    pub(super) fn announce_departures(&mut self, members: &[Member]) {
        self.lifecycle.announce_departures(&self.view, &mut self.transport, members);
        self.mark_as_left(members);
    }

    /// Feeds each departure to the local member list as if the member had announced it, so that
    /// gossip spreads it.
    ///
    /// Skips a member if only its address is known, or if another process has taken that address.
    /// The list has no entry to update in these cases.
    fn mark_as_left(&mut self, members: &[Member]) {
        for member in members {
            let held = self.view.list().and_then(|list| list.at_place_of(&member.id));
            if member.id.is_contact() || held.is_some_and(|it| it.peer != member.id) {
                continue;
            }
            self.pass_message(member.id, departure(slice::from_ref(member)));
            self.drain();
        }
    }

    pub(super) fn flush_paths(&mut self, is_lazy: bool) {
        let warn = |peer, bytes| {
            self.events.warn(Warning::LargeDatagramsLost { to: self.view.describe(peer), bytes });
        };
        match is_lazy {
            true => self.transport.flush_lazily(self.view.now, warn),
            false => self.transport.flush(self.view.now, warn),
        }
        let takes_part = |peer| self.view.get(peer).is_some_and(Member::discovers_mtu);
        self.transport.probe_mtus(self.view.now, takes_part);
    }
}
