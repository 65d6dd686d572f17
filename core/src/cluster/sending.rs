//! Broadcasts, and confirmed sends.

use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::config::TICK;
use super::confirm::{Audience, check_list};
use super::{Capability, Endpoint, Event, Notice, Request, Requirement, Uncertainty, Warning};
use crate::SocketPeer;
use crate::protocols::reach::{self, Among, Progress, Refusal};
use crate::protocols::streams;
use crate::reach::{Millionths, OutOfRange, Outcome};
use crate::rumor::{Id, PayloadTooLong, Rumor};
use crate::stacks::delivery;

/// Why a message was not sent. No member gets it.
#[derive(Clone, Copy, PartialEq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SendError {
    /// It is longer than [`MAX_MESSAGE`](super::MAX_MESSAGE).
    #[error(transparent)]
    TooLong(#[from] PayloadTooLong),
    /// Backpressure: earlier messages are still in flight, or 1,000 confirmations are in progress.
    #[error(
        "the send buffer is full of messages that others have not acknowledged, so this one was not sent; try again later"
    )]
    Blocked,
    /// The message was blocked for the stall timeout, in which the application read no event although
    /// it is behind. The other members may be waiting for this node in the same way.
    #[error(
        "the cluster accepts no messages while this node's events are unread, so this one was not sent; \
         read the events independently of sending"
    )]
    Deadlock,
    /// The node does not have the member list, so it cannot know the recipients.
    #[error(
        "the node does not reach its cluster, so it does not know the members; check its seeds and the network"
    )]
    NotJoined,
    /// The member list may lack members; see [`Requirement::trust_member_list`].
    #[error("{0}, so the message was not sent; wait, or send with `trust_member_list`")]
    Uncertain(Uncertainty),
    /// Fewer members match the recipients than [must have](Requirement::at_least) the message.
    #[error(
        "{needed} members must have the message, but only {known} count; wait, or require fewer"
    )]
    #[non_exhaustive]
    TooFewRecipients {
        /// The number of recipients.
        known: u32,
        /// The required number.
        needed: u32,
    },
    /// No member matches the recipients.
    #[error("no member matches the recipients; check the tags, or the name")]
    NoRecipients,
    /// A node of an overlay has no member list.
    #[error("a node of an overlay cannot count the members; broadcast without confirmation")]
    Overlay,
    /// Invalid delivery requirement.
    #[error(transparent)]
    Requirement(#[from] OutOfRange),
    /// The requirement cannot be confirmed.
    #[error(transparent)]
    Refused(Refusal),
    /// The node is leaving, or has stopped.
    #[error("the node has left the cluster; start a new one")]
    Closed,
}

impl SendError {
    /// Whether the same call may succeed after the node has handled a datagram or a timeout.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        use SendError::{Blocked, NotJoined, TooFewRecipients, Uncertain};
        matches!(self, Blocked | NotJoined | Uncertain(_) | TooFewRecipients { .. })
    }
}

/// What the outcome of a confirmed message needs.
#[derive(Default)]
pub(super) struct Confirming {
    share: Millionths,
    sent: Duration,
    excluded: u32,
}

impl Endpoint {
    /// Sends a message to all members, and returns its sequence number. A node without peers keeps
    /// the message until it has one.
    ///
    /// # Errors
    /// After [`SendError::Blocked`], try again when the node has handled a datagram or a timeout.
    pub fn broadcast(
        &mut self,
        now: Duration,
        payload: impl Into<Bytes>,
    ) -> Result<u64, SendError> {
        let payload = payload.into();
        self.admit(now, &payload)?;
        let sequence = self.count_sent(&payload);
        self.request(Request::broadcast(payload));
        Ok(sequence)
    }

    /// Sends a message to all members, and asks the recipients to acknowledge it. Returns its sequence
    /// number and its reach so far. [`Event::Acknowledged`] and one [`Event::Outcome`] follow.
    ///
    /// # Errors
    /// After a [transient](SendError::is_transient) error, try again when the node has handled a
    /// datagram or a timeout.
    pub fn send(
        &mut self,
        now: Duration,
        payload: impl Into<Bytes>,
        requirement: &Requirement,
    ) -> Result<Progress<SocketPeer>, SendError> {
        let (payload, mut goal) = (payload.into(), requirement.wanted().in_ticks(TICK)?);
        self.admit(now, &payload)?;
        if !self.has_confirmation_slot() {
            return Err(SendError::Blocked);
        }
        let members = self.members();
        crate::cluster::confirm::check_list(self.standing(), requirement, &members)?;
        let Audience { members: recipients, share, excluded } =
            Audience::of(self.standing(), requirement, &members)?;
        goal.share = share;
        // The ticket of a message is its sequence number.
        let ticket = self.metrics.sent;
        self.confirming.insert(ticket, Confirming { share, sent: self.view.now, excluded });
        let reply = if requirement.processed {
            self.report_lacking(recipients.iter().copied(), Capability::Processing);
            let (payload, among) = (payload.clone(), Among::These(recipients));
            let request = reach::Request::Send { ticket, payload, among, goal };
            self.process(crate::Event::Request(request)).iter().find_map(reply)
        } else {
            let request = Request::send(ticket, payload.clone(), self.among(recipients), goal);
            self.call(request, |notice| match notice {
                Notice::Delivery(delivery::Notice::Reach(notice)) => reply(notice),
                _ => None,
            })
        };
        let reply = reply.expect("with capacity, the protocol replies at once");
        let progress = reply.inspect_err(|_| {
            self.confirming.remove(&self.metrics.sent);
        })?;
        self.count_sent(&payload);
        if !requirement.recipients.is_filtered() && goal.doubt == Millionths::ZERO {
            self.recent.confirm_latest(&progress.reach);
        }
        Ok(progress)
    }

    /// `false` while [`send`](Self::send) is blocked by the confirmations in progress. These do not
    /// block a [`broadcast`](Self::broadcast).
    #[must_use]
    pub fn has_confirmation_slot(&self) -> bool {
        self.standing().is_leaving()
            || self.prover(false).has_room() && self.prover(true).has_room()
    }

    fn admit(&mut self, now: Duration, payload: &Bytes) -> Result<(), SendError> {
        self.view.advance(now);
        PayloadTooLong::check(payload, self.view.config.limits.message as u32)?;
        if self.standing().is_leaving() {
            return Err(SendError::Closed);
        }
        self.check_flow(self.view.node.protocol.delivery.streams.has_room(payload.len()))
    }

    fn count_sent(&mut self, payload: &[u8]) -> u64 {
        let sequence = self.metrics.sent;
        self.metrics.sent += 1;
        if self.standing().machine.leaving.has_newcomers() {
            self.request_lifecycle(crate::protocols::lifecycle::Request::Sent);
        }
        self.recent.push(Id { origin: self.id(), sequence }, payload, self.view.system_time);
        sequence
    }

    /// Messages to the whole view share their acknowledgements.
    fn among(&self, recipients: Vec<SocketPeer>) -> Among<SocketPeer> {
        let view = &self.view.node.neighborhood;
        let is_view = recipients.len() == view.peers().len() + 1
            && recipients.iter().all(|id| *id == view.me() || view.contains(id));
        if is_view { Among::Members } else { Among::These(recipients) }
    }

    pub(super) fn on_broadcast(&mut self, notice: streams::Notice<SocketPeer>) {
        use streams::Notice::{Delivered, Has, Missed, NotSent, TurnedAway};
        match notice {
            Delivered(Rumor { id, payload }) if id.origin != self.id() => {
                if let Some(sequence) = self.duplicates.admit(id.origin, id.sequence, id.sequence) {
                    self.metrics.delivered += 1;
                    self.recent.push(id, &payload, self.view.system_time);
                    self.events.push(Event::Message {
                        from: self.view.describe(id.origin),
                        sequence,
                        payload,
                    });
                }
            }
            Missed { origin, first, last } => {
                if let Some(first) = self.duplicates.admit(origin, first, last) {
                    self.metrics.missed = self.metrics.missed.saturating_add(last - first + 1);
                    let from = self.view.describe(origin);
                    self.events.push(Event::Missed { from, first, last, lagged: false });
                }
            }
            // A client rejects all messages by design.
            TurnedAway(origin) if !self.view.config.client => {
                self.metrics.rejected_segments += 1;
                if self.metrics.rejected_segments == 1 {
                    self.events.warn(Warning::Rejected(self.view.describe(origin)));
                }
            }
            Delivered(_) | TurnedAway(_) | Has { .. } | NotSent(_) => {}
        }
    }

    /// Checks the member list as [`send`](Self::send) does, without sending.
    ///
    /// # Errors
    /// Why a message with this requirement would be refused now.
    pub fn check_members(&self, requirement: &Requirement) -> Result<(), SendError> {
        check_list(self.standing(), requirement, &self.members())
    }

    pub(super) fn on_confirmation(&mut self, notice: reach::Notice<SocketPeer>) {
        match notice {
            reach::Notice::Has { ticket: sequence, member } => {
                self.recent.acknowledge(Id { origin: self.id(), sequence });
                self.events.push(Event::Acknowledged { sequence, by: member });
            }
            reach::Notice::Ended { ticket: sequence, outcome } => {
                let Confirming { share, sent, excluded } =
                    self.confirming.remove(&sequence).unwrap_or_default();
                let (outcome, elapsed) = (self.judge(outcome, share), self.view.now - sent);
                self.events.push(Event::Outcome { sequence, outcome, elapsed, excluded });
            }
            _ => {}
        }
    }

    /// An open outcome is missed if too many silent recipients have failed or left.
    fn judge(&self, outcome: Outcome<SocketPeer>, share: Millionths) -> Outcome<SocketPeer> {
        let Outcome::Open(reach) = outcome else { return outcome };
        let is_gone = |id: &&SocketPeer| !self.view.is_live(**id);
        let possible = reach.of - reach.silent.iter().filter(is_gone).count() as u32;
        if possible < share.of(reach.of) { Outcome::Missed(reach) } else { Outcome::Open(reach) }
    }
}

fn reply(notice: &reach::Notice<SocketPeer>) -> Option<Result<Progress<SocketPeer>, SendError>> {
    match notice {
        reach::Notice::Refused { why, .. } => Some(Err(match why {
            Refusal::NoRoom => SendError::Blocked,
            Refusal::NoAudience => SendError::NoRecipients,
            _ => SendError::Refused(*why),
        })),
        _ => Progress::begin(notice).map(|(_, progress)| Ok(progress)),
    }
}
