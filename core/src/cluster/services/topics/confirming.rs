//! Confirms publications: chooses the subscribers that must acknowledge, and reports the outcome.

use alloc::collections::btree_map::Entry;
use alloc::vec::Vec;
use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_contract::subject::Subject;

use super::{PublicationId, TopicsService};
use crate::cluster::confirm::{Audience, Ended, Pending, check_list, required_share};
use crate::cluster::context::Cx;
use crate::cluster::lifecycle::LifecycleView;
use crate::cluster::services::error::ServiceError;
use crate::cluster::view::NodeView;
use crate::cluster::{Event, Requirement};

impl TopicsService {
    pub(super) fn await_subscribers(
        &self,
        lifecycle: LifecycleView<'_>,
        topic: &Subject,
        requirement: &Requirement,
    ) -> Result<Pending, ServiceError> {
        let view = lifecycle.view;
        let machine = self.machine();
        self.check_tables()?;
        if self.confirming.is_full(view) && !self.may_use_reserve(view, topic) {
            return Err(ServiceError::Blocked);
        }
        let mut list = view.members();
        let subscribers = machine.subscribers(topic);
        check_list(lifecycle, requirement, &list)?;
        // A member with unknown subscriptions may be a subscriber. It counts as a recipient that
        // never acknowledges, so that the outcome cannot overstate the reach.
        let counts = |id| subscribers.contains(&id) || !machine.knows_table_of(id);
        let mut members = requirement.recipients.select(lifecycle, &list);
        members.retain(|id| counts(*id));
        let unknown =
            Vec::from_iter(members.iter().copied().filter(|id| !subscribers.contains(id)));
        if unknown.len() == members.len() {
            return Err(ServiceError::NoSubscribers);
        }
        list.retain(|member| counts(member.id));
        let share = required_share(requirement, members.len())?;
        let excluded = requirement.recipients.excluded(&list);
        let audience = Audience { members, share, excluded };
        let mut pending = Pending::new(audience, view.now, requirement.timeout, ());
        unknown.into_iter().for_each(|member| pending.give_up(member));
        Ok(pending)
    }

    /// Whether a confirmed publication may exceed the limit on pending confirmations.
    ///
    /// A subscriber that does not acknowledge can use up that limit, which would block all topics.
    /// A reserve of the same size is therefore kept for topics whose subscribers keep up. A topic
    /// cannot use the reserve once the unacknowledged batches of one subscriber amount to a
    /// sixteenth of the limit.
    fn may_use_reserve(&self, view: &NodeView, topic: &Subject) -> bool {
        let slots = view.config.limits().confirmations as usize;
        self.confirming.pending.len() < 2 * slots
            && self.machine().is_flowing(topic, slots.div_ceil(16))
    }

    pub(super) fn on_acknowledgement(
        &mut self,
        cx: &mut Cx<'_>,
        ticket: u64,
        by: SocketPeer,
        has: bool,
    ) {
        let Entry::Occupied(mut pending) = self.confirming.pending.entry(ticket) else { return };
        match has {
            true => pending.get_mut().acknowledge(by),
            false => pending.get_mut().give_up(by),
        }
        if pending.get().is_decided() {
            report(cx, pending.remove_entry());
        }
    }

    /// Ends the confirmations that can no longer meet their requirement, or have timed out by
    /// `time`.
    pub(super) fn expire(&mut self, cx: &mut Cx<'_>, time: Duration) {
        self.confirming
            .take_due(time, |it| it.is_missed(cx.view))
            .into_iter()
            .flatten()
            .for_each(|it| report(cx, it));
    }
}

fn report(cx: &mut Cx<'_>, (ticket, pending): (u64, Pending)) {
    let Ended { outcome, elapsed, excluded } = pending.end(cx.view);
    cx.metrics.on_outcome(&outcome, elapsed);
    cx.events.push(Event::PublicationOutcome {
        publication: PublicationId(ticket),
        outcome,
        elapsed,
        excluded,
    });
}
