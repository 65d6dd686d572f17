//! Keeps a leaving node from taking the last complete replica of the map with it.
//!
//! ```text
//! when a node begins to leave
//!   needed ← its count of the writes of each busy writer, of the latest writers, and of the first one
//!   survey the members, again and again: ask for their status and for these counts
//! the node may leave once
//!   a member that is not leaving is complete, and has the needed counts, or
//!   no member is catching up
//! if the node leaves without such a complete member
//!   report the members that are catching up, and those that have failed while catching up
//! ```
//!
//! Every replica surveys, since a lagging, full or new one can have the only copy of a write. If the leaving
//! node has not made its first copy, any staying member with the needed counts is as good as a complete one.
//!
//! Only answers to the survey count. Of two nodes that leave together, at most one can therefore
//! rely on the other. The counts are needed because a replica may not have learned of its lag yet.
//!
//! Only a busy writer leaves a replica behind. After such writes, a silent member counts as catching
//! up until it answers or is declared failed. At other times, the node waits for it only briefly.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use rumormill_contract::Peer;
use serde::{Deserialize, Serialize};

use crate::protocols::currency::{
    Counter, Currency, Cx, Message, ReplicaState, Report, Timer, Watermark,
};

/// The maximum number of members that are asked at a time.
const ASKED: usize = 32;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Survey<P: Peer> {
    /// The live members, each with its latest answer.
    replicas: BTreeMap<P, Option<ReplicaState>>,
    /// The number of each surveyed writer's writes that this node had when the survey began.
    needed: BTreeMap<u128, u64>,
    /// The pairs of a member and a writer, such that the member has the needed writes.
    covered: BTreeSet<(P, u128)>,
    /// The members that were declared failed while they were catching up.
    failed: BTreeSet<P>,
    follows_busy_writer: bool,
    /// The position in `replicas` of the next member to ask.
    next: usize,
    /// How often the survey has been sent. The count stops when the wait for silent members is over.
    sent: u8,
    /// How often the survey has been sent since a member last fetched from this node.
    stalled: u32,
}

impl<P: Peer> Survey<P> {
    pub(super) fn on_fetched(&mut self) {
        self.stalled = 0;
    }

    fn members_with(&self, state: Option<ReplicaState>) -> impl Iterator<Item = P> {
        self.replicas.iter().filter(move |(_, it)| **it == state).map(|(id, _)| *id)
    }

    fn successor(&self) -> Option<P> {
        self.members_with(Some(ReplicaState::Complete)).next()
    }

    fn catching_up(&self) -> impl Iterator<Item = P> {
        // Before the survey is repeated, the members have had no time to answer.
        let silent = self.members_with(None).filter(|_| self.follows_busy_writer && self.sent > 1);
        self.members_with(Some(ReplicaState::CatchingUp)).chain(silent)
    }

    /// The members to ask next. A successor is asked again, since it may yet learn that it lags.
    fn take_turn(&mut self) -> Vec<P> {
        if let Some(successor) = self.successor() {
            return Vec::from([successor]);
        }
        let members = self.replicas.keys().copied().cycle().skip(self.next);
        let asked = Vec::from_iter(members.take(ASKED.min(self.replicas.len())));
        self.next = (self.next + asked.len()) % self.replicas.len().max(1);
        asked
    }
}

impl<P: Peer> Currency<P> {
    /// Whether the node is leaving, and surveys the members.
    #[must_use]
    pub fn is_surveying(&self) -> bool {
        self.survey.is_some()
    }

    /// Whether the node can leave without taking the last complete replica with it.
    #[must_use]
    pub fn may_leave(&self) -> bool {
        let Some(survey) = self.survey.as_ref().filter(|it| it.successor().is_none()) else {
            return true;
        };
        let has_answers =
            survey.sent > self.settings.surveys || survey.members_with(None).next().is_none();
        has_answers && survey.catching_up().next().is_none()
    }

    /// The members that are catching up while this node leaves, unless another member is complete.
    #[must_use]
    pub fn dependents(&self) -> Vec<P> {
        let unsettled = self.survey.iter().filter(|it| it.successor().is_none());
        unsettled.flat_map(Survey::catching_up).collect()
    }

    /// The members that would have no complete replica to copy if the node left now.
    #[must_use]
    pub fn left_behind(&self) -> Vec<P> {
        let unsettled = self.survey.iter().filter(|it| it.successor().is_none());
        unsettled.flat_map(|it| it.catching_up().chain(it.failed.iter().copied())).collect()
    }

    /// Whether no member has fetched from this leaving node for so long that it should give up.
    #[must_use]
    pub fn is_stalled(&self) -> bool {
        self.survey.as_ref().is_some_and(|it| it.stalled > self.settings.stalled_surveys)
    }

    pub(super) fn begin_survey(
        &mut self,
        context: &mut Cx<'_, P>,
        members: Vec<P>,
        is_busy: bool,
        follows_busy_writer: bool,
    ) {
        let writers = self.surveyed_writers().into_iter().chain(is_busy.then_some(self.writer));
        let needed = writers.map(|it| (it, self.replica.count(Counter::Writer(it))));
        let needed = needed.collect();
        self.survey = Some(Survey {
            replicas: members.into_iter().map(|id| (id, None)).collect(),
            needed,
            covered: BTreeSet::new(),
            failed: self.survey.take().map(|it| it.failed).unwrap_or_default(),
            follows_busy_writer,
            next: 0,
            sent: 0,
            stalled: 0,
        });
        self.send_survey(context);
    }

    pub(super) fn send_survey(&mut self, context: &mut Cx<'_, P>) {
        let Some(survey) = &mut self.survey else { return };
        let asked = survey.take_turn();
        // The poll about this node's own writes goes last, since its report decides.
        let others = survey.needed.keys().copied().filter(|it| *it != self.writer);
        for writer in others.chain([self.writer]) {
            let written = survey.needed.get(&writer).copied().unwrap_or_default();
            let watermark = Watermark { writer, due: 0, written };
            context.send(Message::Poll { watermark, is_survey: true }, &asked);
        }
        survey.sent = survey.sent.min(self.settings.surveys) + 1;
        survey.stalled = survey.stalled.min(self.settings.stalled_surveys) + 1;
        context.set_timer(self.settings.retry, Timer::Survey);
    }

    pub(super) fn update_survey(&mut self, member: P, is_surveyed: bool, has_failed: bool) {
        let was_awaited = self.dependents().contains(&member);
        let Some(survey) = &mut self.survey else { return };
        if has_failed && was_awaited {
            survey.failed.insert(member);
        }
        if is_surveyed {
            survey.failed.remove(&member);
            survey.replicas.entry(member).or_default();
        } else {
            survey.replicas.remove(&member);
        }
    }

    pub(super) fn on_survey_report(&mut self, from: P, Report { writer, have, replica }: Report) {
        let Some(survey) = self.survey.as_mut().filter(|it| it.replicas.contains_key(&from)) else {
            return;
        };
        if survey.needed.get(&writer).is_some_and(|needed| have >= *needed) {
            survey.covered.insert((from, writer));
        }
        if writer == self.writer {
            let has_needed = survey.needed.keys().all(|it| survey.covered.contains(&(from, *it)));
            let replica = match replica {
                ReplicaState::Complete if !has_needed => ReplicaState::CatchingUp,
                ReplicaState::CatchingUp if has_needed && !self.is_synchronized => {
                    ReplicaState::Complete
                }
                reported => reported,
            };
            survey.replicas.insert(from, Some(replica));
        } else if replica == ReplicaState::CatchingUp {
            // The deciding report may be lost, and the member must not pass for merely silent.
            survey.replicas.entry(from).or_default().get_or_insert(replica);
        }
    }
}
