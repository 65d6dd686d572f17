//! Tracks the confirmations of messages, writes and publications, up to their outcomes.
//!
//! A *confirmation* waits until a required share of the recipients has acknowledged. A number, its
//! *ticket*, identifies it. The outcome is `Met` if enough recipients have acknowledged, `Missed`
//! if too few are still able to, and `Open` otherwise.
//!
//! Each confirmation in progress takes one of a limited number of *slots*.

mod audience;

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

pub(super) use audience::{Audience, check_list, required_share};

use rumormill_contract::SocketPeer;
use rumormill_contract::reach::{Millionths, Outcome, Reach};

use super::config::TICK;
use super::view::NodeView;
use super::{MemberState, Requirement};
use crate::cluster::config::layers::MachineSettings;

/// One service's confirmations in progress, by ticket. Each carries service-specific data `T`.
pub(crate) struct Tracker<T = ()> {
    pub(super) pending: BTreeMap<u64, Pending<T>>,
    /// No confirmation needs attention before this time.
    deadline: Option<Duration>,
    /// The members that have recently left. Their acknowledgements may still be in flight, so each
    /// entry has the time at which to stop waiting.
    departures: VecDeque<(Duration, SocketPeer)>,
    /// The distinct requirements of the confirmations. Each confirmation holds a clone, so the
    /// reference count tells how many slots a requirement takes.
    requirements: Vec<Arc<Requirement>>,
}

/// A confirmation in progress.
pub(crate) struct Pending<T = ()> {
    pub(super) data: T,
    recipients: u32,
    /// The share of the recipients that must acknowledge.
    share: Millionths,
    /// The number of failed members that were left out of the recipients.
    excluded: u32,
    /// The recipients that have not acknowledged.
    silent: BTreeSet<SocketPeer>,
    /// The silent recipients that will not acknowledge.
    unable: BTreeSet<SocketPeer>,
    /// The members that left during this confirmation, long enough ago that no acknowledgement from
    /// them is still expected.
    departed: BTreeSet<SocketPeer>,
    pub(super) sent: Duration,
    /// When the confirmation times out. `None` for a broadcast, whose protocol tracks the timeout.
    until: Option<Duration>,
    /// The requirement against which the slot of this confirmation counts.
    requirement: Option<Arc<Requirement>>,
}

/// The result of a confirmation, as its outcome event reports it.
pub(crate) struct Ended {
    pub(super) outcome: Outcome<SocketPeer>,
    pub(super) elapsed: Duration,
    pub(super) excluded: u32,
}

impl<T> Default for Tracker<T> {
    fn default() -> Self {
        let (pending, deadline, departures, requirements) = Default::default();
        Self { pending, deadline, departures, requirements }
    }
}

impl<T> Tracker<T> {
    pub(super) fn deadline(&self) -> Option<Duration> {
        self.deadline.into_iter().chain(self.departures.front().map(|(at, _)| *at)).min()
    }

    /// Handles a change of a member, and records it if the member has left. A departure takes
    /// effect only after the probe timeout, since an acknowledgement may be in flight. Failures are
    /// ignored, since a failed member may return.
    pub(super) fn on_member(&mut self, view: &NodeView, id: SocketPeer) {
        if !self.pending.is_empty() && view.get(id).is_some_and(|it| it.state == MemberState::Left)
        {
            self.departures.push_back((view.now + TICK * view.config.membership().time_out.0, id));
        }
    }

    /// Applies the departures that are due to all pending confirmations. Returns whether any was
    /// due.
    pub(super) fn count_departures(&mut self, now: Duration) -> bool {
        let before = self.departures.len();
        while let Some((_, id)) = self.departures.pop_front_if(|(at, _)| *at <= now) {
            self.pending.values_mut().for_each(|it| _ = it.departed.insert(id));
        }
        self.departures.len() < before
    }

    pub(super) fn is_full(&self, view: &NodeView) -> bool {
        self.pending.len() >= view.config.limits().confirmations as usize
    }

    /// Whether a confirmation with this requirement may start.
    ///
    /// Confirmations that wait for a failed member can fill the regular slots. A reserve keeps them
    /// from blocking other requirements. A requirement may use the reserve as long as the number of
    /// slots that it holds is less than the number of free slots.
    pub(super) fn has_slot(&self, view: &NodeView, requirement: &Requirement) -> bool {
        let held = self.find(requirement).map_or(0, |it| Arc::strong_count(it) - 1);
        let slots = view.config.limits().confirmations_with_reserve() as usize;
        !self.is_full(view) || held < slots.saturating_sub(self.pending.len())
    }

    fn find(&self, requirement: &Requirement) -> Option<&Arc<Requirement>> {
        self.requirements.iter().find(|it| it.awaits_same(requirement))
    }

    /// Starts a confirmation, and counts its slot against its requirement.
    pub(super) fn start_for(
        &mut self,
        requirement: &Requirement,
        ticket: u64,
        mut pending: Pending<T>,
    ) {
        if self.find(requirement).is_none() {
            self.requirements.retain(|it| Arc::strong_count(it) > 1);
            self.requirements.push(Arc::new(requirement.clone()));
        }
        pending.requirement = self.find(requirement).cloned();
        self.start(ticket, pending);
    }

    pub(super) fn start(&mut self, ticket: u64, pending: Pending<T>) {
        pending.until.inspect(|until| self.wake_at(*until));
        self.pending.insert(ticket, pending);
    }

    pub(super) fn wake_at(&mut self, at: Duration) {
        self.deadline = Some(at.min(self.deadline.unwrap_or(at)));
    }

    /// If the deadline has passed, removes and returns the confirmations that are decided, have
    /// timed out, or satisfy `is_over`.
    pub(super) fn take_due(
        &mut self,
        now: Duration,
        is_over: impl Fn(&Pending<T>) -> bool,
    ) -> Option<Vec<(u64, Pending<T>)>> {
        self.deadline().filter(|at| *at <= now)?;
        self.count_departures(now);
        let is_due = |it: &Pending<T>| {
            it.until.is_some_and(|at| at <= now) || it.is_decided() || is_over(it)
        };
        let due = self.pending.extract_if(.., |_, it| is_due(it)).collect();
        self.deadline = self.pending.values().filter_map(|it| it.until).min();
        Some(due)
    }
}

impl Pending {
    /// A placeholder for a broadcast, whose acknowledgements and timeout are tracked by the
    /// protocol [`reach`](rumormill_protocols::protocols::reach).
    pub(super) fn delegated(&Audience { share, excluded, .. }: &Audience, now: Duration) -> Self {
        let audience = Audience { members: Vec::new(), share, excluded };
        Self { until: None, ..Self::new(audience, now, Duration::ZERO, ()) }
    }
}

impl<T> Pending<T> {
    pub(super) fn new(audience: Audience, now: Duration, timeout: Duration, data: T) -> Self {
        let Audience { members, share, excluded } = audience;
        let recipients = members.len() as u32;
        let silent = members.into_iter().collect();
        let until = Some(now.saturating_add(timeout));
        Self {
            data,
            recipients,
            share,
            excluded,
            silent,
            unable: BTreeSet::new(),
            departed: BTreeSet::new(),
            sent: now,
            until,
            requirement: None,
        }
    }

    pub(super) fn acknowledge(&mut self, member: SocketPeer) {
        self.silent.remove(&member);
        self.unable.remove(&member);
    }

    pub(super) fn give_up(&mut self, member: SocketPeer) {
        self.unable.extend(self.silent.get(&member));
    }

    pub(super) fn have(&self) -> u32 {
        self.recipients - self.silent.len() as u32
    }

    pub(super) fn is_met(&self) -> bool {
        self.have() >= self.share.of(self.recipients)
    }

    /// Whether the requirement is met, or no acknowledgement is left to wait for.
    pub(super) fn is_decided(&self) -> bool {
        self.is_met() || self.silent.len() == self.unable.len()
    }

    /// Whether the requirement can no longer be met, because too many recipients have left without
    /// acknowledging.
    pub(super) fn is_missed(&self, view: &NodeView) -> bool {
        !self.departed.is_empty() && self.is_missed_with(view, &self.reach())
    }

    /// As `is_missed`, for the acknowledgements in `reach`.
    ///
    /// A departed member that is live again is not counted as lost. This happens if it was declared
    /// gone (forgotten) while it was still running.
    pub(super) fn is_missed_with(&self, view: &NodeView, reach: &Reach<SocketPeer>) -> bool {
        let lost =
            reach.silent.iter().filter(|id| self.departed.contains(id) && !view.is_live(**id));
        reach.of - (lost.count() as u32) < self.share.of(reach.of)
    }

    pub(super) fn awaited(&self) -> impl Iterator<Item = SocketPeer> {
        self.silent.difference(&self.unable).copied()
    }

    fn reach(&self) -> Reach<SocketPeer> {
        let have = self.have();
        let silent = self.silent.iter().copied().collect();
        Reach { have, of: self.recipients, doubt: Millionths::ZERO, silent }
    }

    /// Ends the confirmation with the acknowledgements so far.
    pub(super) fn end(self, view: &NodeView) -> Ended {
        let reach = self.reach();
        let outcome = if self.is_met() { Outcome::Met(reach) } else { Outcome::Open(reach) };
        self.end_with(view, outcome)
    }

    /// Ends the confirmation with `outcome`. `Open` becomes `Missed` if too many silent recipients
    /// have failed, have left, or cannot acknowledge.
    pub(super) fn end_with(self, view: &NodeView, outcome: Outcome<SocketPeer>) -> Ended {
        let is_lost = |id: &&SocketPeer| !view.is_live(**id) || self.unable.contains(id);
        let possible =
            |reach: &Reach<_>| reach.of - reach.silent.iter().filter(is_lost).count() as u32;
        let outcome = match outcome {
            Outcome::Open(reach) if possible(&reach) < self.share.of(reach.of) => {
                Outcome::Missed(reach)
            }
            outcome => outcome,
        };
        Ended { outcome, elapsed: view.now - self.sent, excluded: self.excluded }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::testing::{Fixture, peer};

    const SECOND: Duration = Duration::from_secs(1);

    /// A confirmation that needs acknowledgements from three of the members 1 to 4. Member 1 has
    /// already acknowledged.
    fn pending(timeout: Duration) -> Pending {
        let audience = Audience {
            members: (1..=4).map(peer).collect(),
            share: Millionths(750_000),
            excluded: 0,
        };
        let mut pending = Pending::new(audience, Duration::ZERO, timeout, ());
        pending.acknowledge(peer(1));
        pending
    }

    #[test]
    fn an_outcome_is_missed_only_if_too_few_can_still_acknowledge() {
        let mut fixture = Fixture::joined(1, &[2, 3, 4]);
        fixture.fail(4);
        let end = |act: fn(&mut Pending)| {
            let mut pending = pending(SECOND);
            act(&mut pending);
            pending.end(&fixture.view).outcome
        };
        assert!(matches!(end(|_| {}), Outcome::Open(reach) if (reach.have, reach.of) == (1, 4)));
        assert!(matches!(end(|it| it.give_up(peer(3))), Outcome::Missed(_)));
        assert!(matches!(
            end(|it| [2, 2, 5].into_iter().for_each(|id| it.acknowledge(peer(id)))),
            Outcome::Open(_)
        ));
        assert!(matches!(
            end(|it| [2, 4].into_iter().for_each(|id| it.acknowledge(peer(id)))),
            Outcome::Met(_)
        ));
    }

    #[test]
    fn confirmations_end_at_their_timeouts() {
        let mut tracker = Tracker::default();
        [3, 1, 2]
            .into_iter()
            .for_each(|ticket| tracker.start(ticket.into(), pending(ticket * SECOND)));
        assert!(tracker.take_due(SECOND / 2, |_| true).is_none());
        let due = tracker.take_due(2 * SECOND, |_| false).expect("the deadline has passed");
        assert!(due.iter().map(|(ticket, _)| *ticket).eq([1, 2]));
        assert_eq!(tracker.deadline(), Some(3 * SECOND));
    }
}
