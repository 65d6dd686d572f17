//! Passes frames and notices to the parts that they concern.

use super::Endpoint;
use crate::cluster::lifecycle::Standing;
use crate::cluster::{Member, Message, Notice, Request, Warning};
use crate::driver::Mismatch;
use crate::protocols::lifecycle::{self, Work};
use crate::stacks::standard::Standard;
use crate::stacks::{crowd, delivery, provider};
use crate::transport::frame::Frame;
use crate::{Event, Protocol, SocketPeer};

impl Endpoint {
    pub(in crate::cluster) fn standing(&self) -> Standing<'_> {
        self.lifecycle.standing(&self.view)
    }

    pub(in crate::cluster) fn request(&mut self, request: Request) {
        self.call(request, |_| None::<()>);
    }

    /// Passes a request to the machine. Returns the reply that `pick` finds among its notices.
    pub(in crate::cluster) fn call<T>(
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
        reply
    }

    pub(in crate::cluster) fn pass_message(&mut self, from: SocketPeer, message: Message) {
        if let Some(setting) = self.view.node.protocol.exceeded_limit(&message) {
            self.transport.datagrams.mismatches.report(
                self.view.now,
                from.address(),
                Mismatch::Limit { setting },
            );
        }
        self.step_machine(Event::Message { from, message });
    }

    pub(super) fn step_machine(&mut self, event: Event<SocketPeer, Standard<SocketPeer>>) {
        let Self { view, host, lifecycle, transport, .. } = self;
        for (to, mut message) in host.step(view.now, &mut view.node, event) {
            lifecycle.standing(view).name_sought(&to, &mut message);
            transport.send(view.now, &to, Frame::Machine(message));
        }
        lifecycle.observe(view, transport);
    }

    /// Handles the notices of the machine.
    pub(in crate::cluster) fn drain(&mut self) {
        while let Some(notice) = self.host.poll_notice() {
            self.on_notice(notice);
        }
    }

    /// Handles what the transport reports.
    pub(in crate::cluster) fn drain_transport(&mut self) {
        while let Some(notice) = self.transport.datagrams.poll_key_notice() {
            self.on_key_notice(notice);
        }
        while let Some((peer, mismatch)) = self.transport.datagrams.mismatches.poll() {
            self.lifecycle.on_mismatch(self.view.now, &mut self.events, peer, mismatch);
        }
    }

    fn on_notice(&mut self, notice: Notice) {
        match notice {
            Notice::Delivery(delivery::Notice::Broadcast(notice)) => self.on_broadcast(notice),
            Notice::Delivery(delivery::Notice::Reach(notice)) => self.on_confirmation(notice),
            Notice::Search(notice) => self.on_search(notice),
            Notice::Neighbors(notice) => self.on_neighbors(notice),
        }
    }

    fn on_neighbors(&mut self, notice: provider::Notice<SocketPeer>) {
        use provider::Notice::{List, OtherProvider, Overlay, Size};
        let Self { view, lifecycle, transport, events, metrics, .. } = self;
        let mut changed = None;
        match notice {
            List(notice) => {
                changed = view.on_list_notice(events, &notice);
                lifecycle.on_list_notice(view, transport, events, &notice);
            }
            Overlay(crowd::Notice::Overlay(notice)) => {
                changed = view.on_overlay_notice(events, metrics, notice)
            }
            Overlay(crowd::Notice::Census(notice)) => self.on_estimator(notice),
            Overlay(crowd::Notice::SilentContact(seed)) => {
                lifecycle.standing(view).warn_of_silence(events, seed)
            }
            OtherProvider(peer) => {
                metrics.refuse("only one side runs with --overlay");
                let mismatch = Mismatch::Overlay { ours: view.is_overlay() };
                lifecycle.on_mismatch(view.now, events, peer.address(), mismatch);
            }
            Overlay(crowd::Notice::AtMost(_)) | Size(_) => {}
        }
        if let Some(id) = changed {
            self.review_owner(id);
            self.note_member_change();
            self.update_services(id);
        }
    }

    /// Catches up with the changes that the machine does not announce, once in a probe interval.
    pub(super) fn review(&mut self) {
        self.next_review = self.view.now + self.view.config.probe_interval();
        let members = self.view.review(&mut self.events);
        self.lifecycle.review(&self.view, &mut self.transport, &members);
        self.follow_lifecycle();
        self.review_recent(&members);
        let (view, streams) = (&self.view, self.view.streams());
        self.duplicates.forget(|id| view.get(id).is_some() || streams.stream(id).is_some());
        self.review_owners();
        self.note_member_change();
        self.continue_first_synchronization();
        self.review_services();
        self.transport.review(self.view.now, |id| self.view.neighborhood().contains(id));
    }

    pub(in crate::cluster) fn request_lifecycle(
        &mut self,
        request: lifecycle::Request<SocketPeer>,
    ) {
        self.lifecycle.request(&self.view, &mut self.transport, request);
        self.follow_lifecycle();
    }

    /// Lets a node that joins or leaves act on the input that it has just handled.
    pub(super) fn continue_lifecycle(&mut self) {
        let machine = self.standing().machine;
        if !machine.is_in_transition() {
            return;
        }
        let is_flushed = machine.leaving.is_flushing() && self.is_flushed();
        let work = Work { is_confirming: !self.confirming.is_empty(), is_flushed };
        self.lifecycle.check_members(&self.view, &mut self.transport, &mut self.events);
        self.request_lifecycle(lifecycle::Request::Continue(work));
        if self.standing().machine.leaving.is_announcing()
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
                    self.lifecycle
                        .on_joined(&self.view)
                        .inspect(|former| self.announce_departure(former));
                    self.review();
                    self.continue_lifecycle();
                }
                lifecycle::Notice::Flush => {
                    self.flush_writes(core::time::Duration::MAX);
                    self.flush_publications();
                }
                lifecycle::Notice::Leave => {
                    self.end_flush_of_writes();
                    self.end_flush_of_publications();
                    self.end_services();
                    self.flush_paths();
                    self.request(Request::leave());
                }
                // They are replies, which the life cycle takes itself.
                lifecycle::Notice::Accepted { .. } | lifecycle::Notice::OtherCluster(_) => {}
            }
        }
    }

    pub(super) fn announce_departure(&mut self, member: &Member) {
        let message = self.lifecycle.announce_departure(&self.view, &mut self.transport, member);
        self.pass_message(member.id, message);
        self.drain();
    }

    pub(super) fn flush_paths(&mut self) {
        self.transport.flush(self.view.now, |peer, bytes| {
            self.events.warn(Warning::LargeDatagramsLost { to: self.view.describe(peer), bytes });
        });
    }
}
