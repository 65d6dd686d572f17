//! Publications, and their confirmation by the subscribers.

use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use crate::SocketPeer;
use crate::cluster::confirm::{Audience, required_share};
use crate::cluster::countdown::Countdown;
use crate::cluster::{Capability, Endpoint, Event, Requirement, ServiceError, Warning};
use crate::protocols::topics::{MAX_PAYLOAD, Notice, Request};
use crate::rumor::PayloadTooLong;
use crate::subject::Subject;

/// Identifies a confirmed publication of this node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct PublicationId(u64);

impl Endpoint {
    /// Sends a message to the members that subscribe to a [topic](crate::subject), and returns their
    /// number. Without any, the message is dropped.
    ///
    /// # Errors
    /// After a [transient](ServiceError::is_transient) error, try again when the node has handled a
    /// datagram or a timeout. The first call usually has one, because it asks the members for their
    /// subscriptions.
    pub fn publish(
        &mut self,
        now: Duration,
        topic: &str,
        payload: impl Into<Bytes>,
    ) -> Result<u32, ServiceError> {
        let payload = payload.into();
        let topic = self.admit_publication(now, topic, &payload)?;
        self.send_publication(topic, payload, None)
    }

    /// As [`publish`](Self::publish), and asks the subscribers to acknowledge. One
    /// [`Event::PublicationOutcome`] follows.
    ///
    /// The recipients are those of the requirement that subscribe to the topic, and those that have
    /// never told this node whether they do, unless they [lack](crate::cluster::Member::lacks) topics.
    /// One counts when the message is in the queues of its subscriptions. All are counted, so `error_probability` has no effect.
    ///
    /// # Errors
    /// Also if there is no subscriber, or the member list is not fit for a confirmation.
    pub fn publish_confirmed(
        &mut self,
        now: Duration,
        topic: &str,
        payload: impl Into<Bytes>,
        requirement: &Requirement,
    ) -> Result<PublicationId, ServiceError> {
        let payload = payload.into();
        if requirement.processed {
            return Err(ServiceError::Processed);
        }
        let topic = self.admit_publication(now, topic, &payload)?;
        let (countdown, ticket) =
            (self.await_subscribers(&topic, requirement)?, self.metrics.published);
        let topics = &mut self.services.topics;
        topics.next_outcome =
            Some(countdown.until.min(topics.next_outcome.unwrap_or(Duration::MAX)));
        topics.confirming.insert(ticket, countdown);
        self.send_publication(topic, payload, Some(ticket)).inspect_err(|_| {
            self.services.topics.confirming.remove(&ticket);
        })?;
        Ok(PublicationId(ticket))
    }

    fn admit_publication(
        &mut self,
        now: Duration,
        topic: &str,
        payload: &Bytes,
    ) -> Result<Subject, ServiceError> {
        let topic = Subject::new(topic)?;
        PayloadTooLong::check(payload, MAX_PAYLOAD as u32)?;
        self.admit_service(now)?;
        self.check_listed()?;
        if !self.services.topics.machine.has_learned() {
            self.check_joined()?;
            self.start_topics();
            self.request_topics(Request::Learn);
        }
        Ok(topic)
    }

    fn check_tables(&self) -> Result<(), ServiceError> {
        let awaited = self.services.topics.machine.awaited_table();
        awaited.map_or(Ok(()), |id| Err(ServiceError::UnknownSubscriptions(id.address())))
    }

    fn send_publication(
        &mut self,
        topic: Subject,
        payload: Bytes,
        ticket: Option<u64>,
    ) -> Result<u32, ServiceError> {
        let reply = self.request_topics(Request::Publish { topic, payload, ticket });
        let Some(Notice::Published { members }) = reply else {
            if !self.services.topics.machine.has_learned() {
                self.check_tables()?;
            }
            return Err(ServiceError::Blocked);
        };
        self.metrics.published += 1;
        Ok(members)
    }

    fn await_subscribers(
        &self,
        topic: &Subject,
        requirement: &Requirement,
    ) -> Result<Countdown, ServiceError> {
        self.check_tables()?;
        let topics = &self.services.topics;
        if topics.confirming.len() >= self.view.config.limits.confirmations as usize {
            return Err(ServiceError::Blocked);
        }
        let (mut list, subscribers) = (self.members(), topics.machine.subscribers(topic));
        crate::cluster::confirm::check_list(self.standing(), requirement, &list)?;
        let may_subscribe =
            |id| !topics.machine.knows_table_of(id) && !self.view.lacks(id, Capability::Topics);
        let counts = |id| subscribers.contains(&id) || may_subscribe(id);
        let mut members = requirement.recipients.select(&list);
        members.retain(|id| counts(*id));
        let unknown =
            Vec::from_iter(members.iter().copied().filter(|id| !subscribers.contains(id)));
        if unknown.len() == members.len() {
            return Err(ServiceError::NoSubscribers);
        }
        list.retain(|member| counts(member.id));
        let (share, excluded) =
            (required_share(requirement, members.len())?, requirement.recipients.excluded(&list));
        let audience = Audience { members, share, excluded };
        let mut countdown = Countdown::new(audience, self.view.now, requirement.timeout);
        unknown.into_iter().for_each(|member| countdown.give_up(member));
        Ok(countdown)
    }

    pub(super) fn on_publication_ack(&mut self, ticket: u64, by: SocketPeer, has: bool) {
        let Some(countdown) = self.services.topics.confirming.get_mut(&ticket) else { return };
        match has {
            true => countdown.acknowledge(by),
            false => countdown.give_up(by),
        }
        if countdown.is_decided() {
            self.end_publication(ticket);
        }
    }

    /// Ends the confirmations whose timeouts have passed at this time.
    pub(in crate::cluster) fn end_publications(&mut self, now: Duration) {
        if self.services.topics.next_outcome.is_some_and(|at| at <= now) {
            let ended = self.services.topics.confirming.iter().filter(|(_, it)| it.until <= now);
            Vec::from_iter(ended.map(|it| *it.0))
                .into_iter()
                .for_each(|it| self.end_publication(it));
            let topics = &mut self.services.topics;
            topics.next_outcome = topics.confirming.values().map(|it| it.until).min();
        }
    }

    fn end_publication(&mut self, ticket: u64) {
        let countdown = self.services.topics.confirming.remove(&ticket).expect("it is pending");
        self.events.push(Event::PublicationOutcome {
            publication: PublicationId(ticket),
            outcome: countdown.outcome(&self.view),
            elapsed: self.view.now - countdown.sent,
            excluded: countdown.excluded,
        });
    }

    /// Asks the subscribers for the acknowledgements that a node needs before it leaves.
    pub(in crate::cluster) fn flush_publications(&mut self) {
        self.request_topics(Request::Flush);
    }

    pub(in crate::cluster) fn has_pending_publications(&self) -> bool {
        self.services.topics.machine.lagging().next().is_some()
    }

    pub(in crate::cluster) fn end_flush_of_publications(&mut self) {
        let lagging = self.services.topics.machine.lagging();
        let silent = Vec::from_iter(lagging.map(|id| self.view.describe(id)));
        silent
            .into_iter()
            .for_each(|member| self.events.warn(Warning::UnconfirmedPublications(member)));
    }
}
