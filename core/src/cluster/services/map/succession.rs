//! Keeps a leaving node from taking the last complete replica of the map with it.
//!
//! ```text
//! when a node with a synchronised replica begins to leave, and then twice per gossip interval
//!   survey the members: ask them for the state of their replicas
//! the node may leave once
//!   a member that is not leaving has a complete replica, or
//!   no member is catching up
//! ```
//!
//! Only answers to the survey count. Of two nodes that leave together, at most one can therefore
//! rely on the other.
//!
//! A replica may not know of its lag, since polls can be lost, and a writer can crash. So a replica
//! also counts as catching up until it has those writes of each busy writer that the leaving node had.
//!
//! Only a busy writer leaves a replica behind. After such writes, a silent member counts as catching
//! up until it answers or is declared failed. At other times, the node waits for it only briefly.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use super::Machine;
use super::writers::BusyWriters;
use super::writing::pacing::answers_polls;
use crate::SocketPeer;
use crate::cluster::context::Cx;
use crate::cluster::view::NodeView;
use crate::cluster::{Capability, Member, Warning};
use crate::protocols::map::unstable::Watermark;
use crate::transport::frame::{Extension, Frame, ReplicaState};

/// The maximum number of members that are asked in one round.
const ASKED: usize = 32;

/// The number of rounds for which the node waits for members that do not answer.
const ROUNDS: usize = 8;

/// The node stops waiting if no member has fetched from it for this long. A value of the maximum
/// size takes this long at 70 kbit/s.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The longest wait. A replica may never catch up if others keep writing faster than it fetches.
const LONGEST: Duration = Duration::from_secs(3600);

#[derive(Default)]
pub(super) struct Succession {
    survey: Option<Survey>,
    /// When the node stops waiting regardless of progress.
    deadline: Option<Duration>,
    /// When this node last learned of a busy writer, which may be the node itself.
    busy_at: Option<Duration>,
    pub(super) writers: BusyWriters,
    /// The members that were catching up when this node left with the last complete replica.
    pub(super) incomplete: Vec<Member>,
}

struct Survey {
    /// The live members, each with its latest answer.
    replicas: BTreeMap<SocketPeer, Option<ReplicaState>>,
    rounds: usize,
    /// The number of each busy writer's writes that this node had when the survey began.
    needed: BTreeMap<u128, u64>,
    /// The pairs of a member and a writer, such that the member has the needed writes.
    covered: BTreeSet<(SocketPeer, u128)>,
    follows_busy_writer: bool,
    next_round: Duration,
    /// When the survey began, or a member last fetched from this node.
    progressed_at: Duration,
}

impl Survey {
    fn members_with(&self, state: Option<ReplicaState>) -> impl Iterator<Item = SocketPeer> {
        self.replicas.iter().filter(move |(_, it)| **it == state).map(|(id, _)| *id)
    }

    fn successor(&self) -> Option<SocketPeer> {
        self.members_with(Some(ReplicaState::Complete)).next()
    }

    fn catching_up(&self) -> impl Iterator<Item = SocketPeer> {
        // Before the second round, the members have had no time to answer.
        let silent =
            self.members_with(None).filter(|_| self.follows_busy_writer && self.rounds > 1);
        self.members_with(Some(ReplicaState::CatchingUp)).chain(silent)
    }

    /// The members to ask in this round. A successor is asked again, since it may yet learn that it
    /// lags.
    fn asked(&self) -> Vec<SocketPeer> {
        if let Some(successor) = self.successor() {
            return Vec::from([successor]);
        }
        let first = self.rounds * ASKED % self.replicas.len().max(1);
        let members = self.replicas.keys().copied().cycle().skip(first);
        members.take(ASKED.min(self.replicas.len())).collect()
    }
}

impl Succession {
    pub(super) fn begin(&mut self, view: &NodeView, map: &Machine) {
        // A replica of an earlier release cannot be asked, but no writer skips it either.
        let is_earlier = |id| !answers_polls(view, id) && !view.lacks(id, Capability::Map);
        // A lagging replica counts, too, since replicas can lag behind different writers.
        let has_map = map.is_synchronized() && !map.is_full() && !map.replica().is_blank();
        if has_map && view.list().is_some() && !view.neighbors().any(is_earlier) {
            let members = view.neighbors().filter(|id| answers_polls(view, *id));
            let replicas = members.map(|id| (id, None)).collect();
            let seen = map.replica().seen();
            self.survey = Some(Survey {
                replicas,
                rounds: 0,
                needed: self.writers.ids().map(|it| (it, seen.prefix(it))).collect(),
                covered: BTreeSet::new(),
                follows_busy_writer: self.busy_at.is_some_and(|at| view.now < at + LONGEST),
                next_round: view.now,
                progressed_at: view.now,
            });
            self.end_by(view.now + LONGEST);
        }
    }

    /// Sets the deadline, unless there is an earlier one.
    pub(super) fn end_by(&mut self, deadline: Duration) {
        self.deadline = Some(self.deadline.map_or(deadline, |it| it.min(deadline)));
    }

    /// Ends the survey. After a flush, warns of each member that has no complete replica to copy.
    pub(super) fn close(&mut self, cx: &mut Cx<'_>, after_flush: bool) {
        if after_flush {
            for id in self.dependents() {
                self.incomplete.push(cx.view.describe(id));
                cx.events.warn(Warning::IncompleteReplica(cx.view.describe(id)));
            }
        }
        self.survey = None;
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        self.survey.as_ref().map(|it| it.next_round)
    }

    pub(super) fn on_timeout(&mut self, cx: &mut Cx<'_>, map: &Machine) {
        let Some(survey) = self.survey.as_mut().filter(|it| it.next_round <= cx.now) else {
            return;
        };
        let next = map.next_dot();
        let asked = survey.asked();
        // The poll about this node's own writes goes last, since its report decides.
        for (&writer, &written) in survey.needed.iter().chain([(&next.writer, &next.counter)]) {
            let watermark = Watermark { writer, due: 0, written };
            cx.send(&asked, Frame::Extension(Extension::MapPoll { watermark, is_survey: true }));
        }
        survey.rounds += 1;
        survey.next_round = cx.now + cx.view.config.gossip_interval / 2;
    }

    pub(super) fn on_member(&mut self, view: &NodeView, id: SocketPeer) {
        let Some(survey) = &mut self.survey else { return };
        if id != view.id() && view.is_live(id) && answers_polls(view, id) {
            survey.replicas.entry(id).or_default();
        } else {
            survey.replicas.remove(&id);
        }
    }

    /// Notes that a member has the first `have` writes of another node.
    pub(super) fn on_progress(&mut self, from: SocketPeer, writer: u128, have: u64) {
        if let Some(survey) = &mut self.survey
            && survey.replicas.contains_key(&from)
            && survey.needed.get(&writer).is_some_and(|needed| have >= *needed)
        {
            survey.covered.insert((from, writer));
        }
    }

    /// `may_be_skipped` tells whether this node, as a busy writer, may have left the member behind.
    pub(super) fn on_report(
        &mut self,
        from: SocketPeer,
        replica: ReplicaState,
        may_be_skipped: bool,
    ) {
        let Some(survey) = &mut self.survey else { return };
        let has_needed = survey.needed.keys().all(|it| survey.covered.contains(&(from, *it)));
        let is_behind = may_be_skipped || !has_needed;
        let replica = match replica {
            ReplicaState::Complete if is_behind => ReplicaState::CatchingUp,
            reported => reported,
        };
        survey.replicas.entry(from).and_modify(|it| *it = Some(replica));
    }

    pub(super) fn on_busy_writer(&mut self, now: Duration) {
        self.busy_at = Some(now);
    }

    pub(super) fn on_fetch(&mut self, now: Duration) {
        self.survey.iter_mut().for_each(|it| it.progressed_at = now);
    }

    /// Whether the node may leave.
    pub(super) fn is_settled(&self) -> bool {
        let Some(survey) = self.survey.as_ref().filter(|it| it.successor().is_none()) else {
            return true;
        };
        let has_answers = survey.rounds > ROUNDS || survey.members_with(None).next().is_none();
        has_answers && self.dependents().is_empty()
    }

    /// The members for which the node stays even beyond the timeout of its flush.
    pub(super) fn awaited(&self, now: Duration) -> Vec<SocketPeer> {
        let is_progressing =
            self.survey.as_ref().is_some_and(|it| now < it.progressed_at + TIMEOUT);
        if is_progressing && Some(now) < self.deadline { self.dependents() } else { Vec::new() }
    }

    /// The members that are catching up, unless another member has a complete replica.
    fn dependents(&self) -> Vec<SocketPeer> {
        let unsettled = self.survey.iter().filter(|it| it.successor().is_none());
        unsettled.flat_map(Survey::catching_up).collect()
    }
}
