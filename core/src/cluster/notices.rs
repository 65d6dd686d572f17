//! Flattens the notices of the layers into events.

use super::readiness::Subject;
use super::{Endpoint, Event, Member, MemberState, Notice, Warning};
use crate::driver::Mismatch;
use crate::protocols::membership::{self, Cause};
use crate::protocols::{adoption, cyclon, neighbor_management, random_walk, streams};
use crate::rumor::Rumor;
use crate::stacks::{crowd, delivery, overlay, provider};
use crate::{Peer, SocketPeer};

impl Endpoint {
    pub(super) fn on_notice(&mut self, notice: Notice) {
        use provider::Notice::{List, OtherProvider, Overlay, Size};
        match notice {
            Notice::Delivery(delivery::Notice::Broadcast(notice)) => self.on_broadcast(notice),
            Notice::Delivery(delivery::Notice::Reach(notice)) => self.on_confirmation(notice),
            Notice::Search(notice) => self.on_search(notice),
            Notice::Neighbors(notice) => match notice {
                List(notice) => self.on_membership(notice),
                Overlay(crowd::Notice::Overlay(notice)) => self.on_partial_view(notice),
                Overlay(crowd::Notice::Census(notice)) => self.on_estimator(notice),
                Overlay(crowd::Notice::SilentContact(seed)) => self.on_silent_seed(seed),
                OtherProvider(peer) => {
                    self.metrics.refuse("only one side runs with --overlay");
                    let ours = self.config.overlay.is_some();
                    self.on_mismatch(peer.address(), Mismatch::Overlay { ours });
                }
                Overlay(crowd::Notice::AtMost(_)) | Size(_) => {}
            },
        }
    }

    fn on_broadcast(&mut self, notice: streams::Notice<SocketPeer>) {
        use streams::Notice::{Delivered, Has, Missed, NotSent, TurnedAway};
        match notice {
            Delivered(Rumor { id, payload }) if id.origin != self.id() => {
                if let Some(sequence) = self.duplicates.admit(id.origin, id.sequence, id.sequence) {
                    self.metrics.delivered += 1;
                    self.recent.push(id, &payload, self.system_time);
                    self.emit(Event::Message { from: self.describe(id.origin), sequence, payload });
                }
            }
            Missed { origin, first, last } => {
                if let Some(first) = self.duplicates.admit(origin, first, last) {
                    self.metrics.missed = self.metrics.missed.saturating_add(last - first + 1);
                    let from = self.describe(origin);
                    self.emit(Event::Missed { from, first, last, lagged: false });
                }
            }
            // A client rejects all messages by design.
            TurnedAway(origin) if !self.config.client => {
                self.metrics.rejected_segments += 1;
                if self.metrics.rejected_segments == 1 {
                    self.warn(Warning::Rejected(self.describe(origin)));
                }
            }
            Delivered(_) | TurnedAway(_) | Has { .. } | NotSent(_) => {}
        }
    }

    fn on_membership(&mut self, notice: membership::Notice<SocketPeer>) {
        use MemberState::{Alive, Failed, Left, Suspected};
        use membership::Notice as List;
        match notice {
            List::Joined(id) => {
                self.connectivity.is_isolated = false;
                if self.has_joined() {
                    self.departure.newcomers.insert(id);
                }
                self.on_profile(Event::Joined, id);
            }
            List::Described(id) => self.on_profile(Event::Updated, id),
            List::Recovered(id) => self.on_change(Event::Recovered, id, (Alive, None)),
            List::Left(id) => self.on_change(Event::Left, id, (Left, None)),
            List::Suspected { peer, cause } => {
                self.on_change(Event::Suspected, peer, (Suspected, Some(cause)));
            }
            List::Failed { peer, cause } => {
                self.on_change(Event::Failed, peer, (Failed, Some(cause)));
            }
            List::Refuted(id) => {
                if self.connectivity.may_warn(self.now, Subject::Refutation) {
                    self.warn(Warning::Refuted(self.describe(id)));
                }
            }
            List::SameName(id) if self.forerunner == Some(id) => {}
            List::SameName(id) => self.warn(Warning::NameConflict(self.describe(id))),
            List::SameAddress(id) => self.warn(Warning::AddressConflict(id.address())),
            List::OnlyThroughOthers(id) => self.warn(Warning::NoDirectPath(self.describe(id))),
            List::TurnedAway(id) => self.warn(Warning::ListFull(id.address())),
            List::SeenElsewhere(id) => self.on_unreachable(id.address()),
            List::SilentContact(seed) => self.on_silent_seed(seed),
        }
    }

    fn on_partial_view(&mut self, notice: overlay::Notice<SocketPeer>) {
        use neighbor_management::Notice::{Failed, Left, Refused};
        use overlay::Notice::{Adoption, Neighbors, Shuffle, Walk};
        let is_news =
            |id: SocketPeer| !id.is_contact() && self.roster.get(id).is_none_or(Member::is_live);
        match notice {
            Neighbors(Failed(id)) | Shuffle(cyclon::Notice::Failed(id)) if is_news(id) => {
                self.on_change(Event::Failed, id, (MemberState::Failed, Some(Cause::Silence)));
            }
            Neighbors(Left(id)) if is_news(id) => {
                self.on_change(Event::Left, id, (MemberState::Left, None));
            }
            Neighbors(Refused { refusal, .. }) => self.metrics.refuse(refusal),
            Walk(random_walk::Notice::Refused { refusal, .. }) => self.metrics.refuse(refusal),
            Adoption(adoption::Notice::Refused { refusal, .. }) => self.metrics.refuse(refusal),
            Shuffle(cyclon::Notice::Refused { refusal, .. }) => self.metrics.refuse(refusal),
            _ => {}
        }
    }

    fn on_profile(&mut self, event: fn(Member) -> Event, id: SocketPeer) {
        let member = self.describe(id);
        let state = if member.is_live() { member.state } else { MemberState::Alive };
        self.on_change(event, id, (state, None));
        self.check_settings(&member);
    }

    fn on_change(
        &mut self,
        event: fn(Member) -> Event,
        id: SocketPeer,
        change: (MemberState, Option<Cause>),
    ) {
        let member = self.roster.change(self.describe(id), change, self.system_time);
        self.emit(event(member));
        self.review_owner(id);
        self.update_services(id);
        self.note_member_change();
    }

    /// The silence needs no warning if its cause was reported: an address of this node, a mismatch, a
    /// failure or a departure.
    fn on_silent_seed(&mut self, seed: SocketPeer) {
        let is_it = |member: &Member| member.id.shares_place_with(&seed);
        if self.connectivity.lost_address.is_some() || self.connectivity.is_unreachable {
            return;
        }
        if let Some(member) = self.absent_members().into_iter().find(is_it) {
            self.warn(Warning::AbsentMember(member));
        } else if !self.members().iter().any(is_it)
            && self.connectivity.mismatch(seed).is_none()
            && (self.remembered.is_empty() || self.connectivity.is_seed(seed))
        {
            self.warn(Warning::SilentSeed(seed.address()));
        }
    }
}
