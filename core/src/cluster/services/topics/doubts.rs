//! Finds the gaps that no publisher will report. A subscription gets `Missed` unless it can rule them out.
//!
//! - A subscription is established without the members that do not answer. Such an *unaware* member
//!   publishes past it, until that member has learned of it.
//! - A publisher reports the losses of an outage once it reaches the subscriber again. A member that has
//!   gone by then is *lost* together with that report.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::ops::Range;
use core::time::Duration;

use rumormill_contract::{MAX_MEMBERS, SocketPeer};
use rumormill_protocols::protocols::membership::Notice;
use rumormill_protocols::protocols::topics::{Message, Request, Topics};

use crate::cluster::MemberState;
use crate::cluster::lifecycle::LifecycleView;
use crate::cluster::view::{MemberChange, NodeView};

/// A node notices an outage within this many probe intervals of the first failure that it causes.
const NOTICING_INTERVALS: u32 = 10;

/// Within this many probe intervals after an outage, the members that have crashed are declared failed,
/// and the others have returned.
const SETTLING_INTERVALS: u32 = 30;

/// The most unaware members that are remembered after they were forgotten: one whole member list.
const MAX_FORGOTTEN: usize = MAX_MEMBERS as usize;

#[derive(Default)]
pub(super) struct Unaware {
    /// The version of this node's table up to which all subscriptions have been established.
    established: u64,
    /// For each unaware member, the version that it has, and the version that was established without it.
    members: BTreeMap<SocketPeer, Range<u64>>,
    /// The unaware members that have been dropped from the member list, the oldest first.
    forgotten: VecDeque<SocketPeer>,
}

impl Unaware {
    /// Notes the subscriptions that have just become established. None does before the node has joined.
    pub(super) fn observe(&mut self, lifecycle: LifecycleView<'_>, machine: &Topics<SocketPeer>) {
        let is_waiting = self.established < machine.version();
        if !is_waiting || lifecycle.is_unjoined() || machine.established() <= self.established {
            return;
        }
        let before = self.established;
        let established = machine.established();
        for (member, known) in machine.confirmations().filter(|(_, known)| *known < established) {
            self.members.entry(member).or_insert(known.max(before)..established).end = established;
        }
        self.established = established;
    }

    /// Returns the doubt that must precede this message, if it shows that its sender has caught up.
    pub(super) fn on_message(
        &mut self,
        from: SocketPeer,
        message: &Message,
    ) -> Option<Request<SocketPeer>> {
        let unknown = self.members.get_mut(&from)?;
        let after = unknown.start;
        let until = message.known_version().clamp(after, unknown.end);
        unknown.start = until;
        if unknown.is_empty() {
            self.members.remove(&from);
            self.forgotten.retain(|it| *it != from);
        }
        (after < until).then_some(Request::Doubt { member: from, after, until })
    }

    /// Keeps the latest forgotten members, since one that was only cut off returns.
    pub(super) fn forget(&mut self, member: SocketPeer) {
        if !self.members.contains_key(&member) || self.forgotten.contains(&member) {
            return;
        }
        self.forgotten.push_back(member);
        if self.forgotten.len() > MAX_FORGOTTEN
            && let Some(oldest) = self.forgotten.pop_front()
        {
            self.members.remove(&oldest);
        }
    }
}

/// Whether this is an acknowledgement of a member that has left. The node ignores it, since it would raise a doubt
/// about a member that publishes no more. A member that was only forgotten is asked again when it returns.
pub(super) fn is_last_acknowledgement(
    view: &NodeView,
    from: SocketPeer,
    message: &Message,
) -> bool {
    matches!(message, Message::Ack { .. })
        && view.get(from).is_some_and(|it| it.state == MemberState::Left)
}

/// The members that are lost in the latest outage.
#[derive(Default)]
pub(super) struct Lost {
    outage: Option<Outage>,
}

struct Outage {
    /// The system time before which members have gone for other reasons.
    began: Duration,
    /// The running time at which the failed members will no longer return.
    settles: Duration,
    suspects: BTreeSet<SocketPeer>,
    reported: BTreeSet<SocketPeer>,
}

impl Lost {
    /// Notes a failure, since a restart takes the failed member off the list at once.
    pub(super) fn on_member(&mut self, lifecycle: LifecycleView<'_>, change: &MemberChange) {
        if let Some(Notice::Failed { peer, .. }) = change.notice
            && let Some(outage) = self.observe(lifecycle)
        {
            outage.suspects.insert(peer);
        }
    }

    /// Returns the doubts about the members that have turned out to be lost. Called once per probe interval.
    pub(super) fn review(&mut self, lifecycle: LifecycleView<'_>) -> Vec<Request<SocketPeer>> {
        let view = lifecycle.view;
        let Some(outage) = self.observe(lifecycle) else { return Vec::new() };
        let departed = view.summary.departed.iter().filter_map(|id| view.get(*id));
        outage.suspects.extend(departed.filter(|it| it.changed >= outage.began).map(|it| it.id));
        outage.suspects.retain(|id| !view.is_live(*id) && !outage.reported.contains(id));
        let is_settled = outage.settles <= view.running_time;
        let may_return =
            |id| !is_settled && view.get(id).is_some_and(|it| it.state == MemberState::Failed);
        let lost = Vec::from_iter(outage.suspects.extract_if(.., |id| !may_return(*id)));
        outage.reported.extend(&lost);
        self.outage.take_if(|_| is_settled);
        lost.into_iter()
            .map(|member| Request::Doubt { member, after: 0, until: u64::MAX })
            .collect()
    }

    fn observe(&mut self, lifecycle: LifecycleView<'_>) -> Option<&mut Outage> {
        let view = lifecycle.view;
        if lifecycle.outage().is_some() || lifecycle.has_had_silence() {
            let interval = view.config.probe_interval();
            let outage = self.outage.get_or_insert_with(|| Outage {
                began: view.system_time.saturating_sub(interval * NOTICING_INTERVALS),
                settles: Duration::ZERO,
                suspects: BTreeSet::new(),
                reported: BTreeSet::new(),
            });
            outage.settles = view.running_time + interval * SETTLING_INTERVALS;
        }
        self.outage.as_mut()
    }
}
