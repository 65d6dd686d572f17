//! The part of the asker: it starts the participants, and collects their reports.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use rand::RngExt;
use rand::rngs::Xoshiro256PlusPlus;
use rand::seq::SliceRandom;
use rumormill_contract::SocketPeer;

use super::probing::{LONG, PROBING, SHORT};
use super::{Incomplete, Link, Reachability, Untested, Via, diagnosis};
use crate::cluster::lifecycle::LifecycleView;
use crate::cluster::view::NodeView;
use crate::cluster::{Member, MemberState};
use crate::transport::frame::reachability::{Control, MAX_PARTICIPANTS, Tally, TestId};

/// The time between two attempts of a request.
const RETRY: Duration = Duration::from_millis(500);

/// The number of attempts of each request.
const ATTEMPTS: u8 = 6;

/// The number of helpers through which a request is repeated.
const HELPERS: usize = 2;

/// The time that the last probes get to arrive.
const TRANSIT: Duration = Duration::from_millis(500);

pub(super) struct Asking {
    pub(super) test: TestId,
    asker: SocketPeer,
    /// The time since 1970.
    started: Duration,
    participants: Vec<Participant>,
    unsampled: u32,
    phase: Phase,
    attempts: u8,
    deadline: Duration,
    /// When all participants that have started will have sent their probes.
    probed_at: Duration,
}

#[derive(Clone, Copy, PartialEq)]
enum Phase {
    Starting,
    Fetching,
    Over,
}

struct Participant {
    member: Member,
    progress: Progress,
    /// The helper of its first answer. `None` if that answer has come directly.
    helper: Option<SocketPeer>,
}

#[derive(PartialEq)]
enum Progress {
    Asked,
    Busy,
    Started,
    Reported(Vec<Option<Tally>>),
}

impl Asking {
    pub(super) fn new(view: &NodeView, random: &mut Xoshiro256PlusPlus) -> Self {
        let mut asked = view.members();
        asked.retain(|it| it.state != MemberState::Left);
        // A sample includes the members that are already known to have trouble. A failed member may only be
        // out of this node's reach, so it is asked if there is space.
        let indirect = BTreeSet::from_iter(view.indirect_members());
        asked.shuffle(random);
        asked.sort_by_key(|it| (it.id != view.id(), !it.is_live(), !indirect.contains(&it.id)));
        let unsampled = asked.len().saturating_sub(MAX_PARTICIPANTS) as u32;
        asked.truncate(MAX_PARTICIPANTS);
        asked.sort_by(|a, b| order(a).cmp(&order(b)));
        let participant = |member| Participant { member, progress: Progress::Asked, helper: None };
        Self {
            test: random.random(),
            asker: view.id(),
            started: view.system_time,
            participants: asked.into_iter().map(participant).collect(),
            unsampled,
            phase: Phase::Starting,
            attempts: 0,
            deadline: view.now,
            probed_at: view.now,
        }
    }

    pub(super) fn deadline(&self) -> Duration {
        self.deadline
    }

    pub(super) fn is_over(&self) -> bool {
        self.phase == Phase::Over
    }

    /// The requests of the next attempt. If none is due, moves on to the next phase.
    pub(super) fn requests(
        &mut self,
        now: Duration,
        random: &mut Xoshiro256PlusPlus,
    ) -> Vec<(Via, Control)> {
        if self.attempts == ATTEMPTS || self.awaited().next().is_none() {
            self.phase = if self.phase == Phase::Starting { Phase::Fetching } else { Phase::Over };
            self.attempts = 0;
            self.deadline = self.probed_at + TRANSIT;
            return Vec::new();
        }
        let request = match self.phase {
            Phase::Starting => {
                Control::Start(self.participants.iter().map(|it| it.member.id).collect())
            }
            _ => Control::Fetch,
        };
        let routes = self.awaited().flat_map(|it| self.routes_to(it, random));
        let requests = routes.map(|via| (via, request.clone())).collect();
        self.attempts += 1;
        self.deadline = now + RETRY;
        requests
    }

    pub(super) fn on_reply(&mut self, now: Duration, from: Via, test: TestId, reply: &Control) {
        let size = self.participants.len();
        let sender = self.participants.iter_mut().find(|it| it.member.id == from.member);
        let Some(sender) = sender.filter(|_| test == self.test) else { return };
        match (&sender.progress, reply) {
            // A participant that starts later would still be probing when the others report.
            (Progress::Asked, Control::Started) if self.phase == Phase::Starting => {
                sender.progress = Progress::Started;
                sender.helper = from.helper;
                self.probed_at = now + PROBING;
            }
            (Progress::Asked, Control::Busy) => sender.progress = Progress::Busy,
            (Progress::Started, Control::Report(tallies)) if tallies.len() == size => {
                sender.progress = Progress::Reported(tallies.clone());
            }
            _ => return,
        }
        if self.awaited().next().is_none() && self.attempts > 0 {
            self.deadline = now;
        }
    }

    pub(super) fn into_result(self, lifecycle: LifecycleView<'_>) -> Reachability {
        let view = lifecycle.view;
        let mut untested = Vec::new();
        let mut members = Vec::new();
        let mut reports = Vec::new();
        for (index, Participant { member, progress, .. }) in
            self.participants.into_iter().enumerate()
        {
            match progress {
                Progress::Reported(tallies) => {
                    members.push(member);
                    reports.push((index, tallies));
                }
                Progress::Busy => untested.push((member, Untested::Busy)),
                _ => match view.get(member.id).map(Member::state) {
                    Some(MemberState::Left) => {}
                    Some(MemberState::Failed) => untested.push((member, Untested::Failed)),
                    _ => untested.push((member, Untested::Silent)),
                },
            }
        }
        let row = |from| reports.iter().map(|to| link(from, to)).collect();
        let links = Vec::from_iter(reports.iter().map(row));
        let findings = diagnosis::explain(&members, &links);
        Reachability {
            findings,
            members,
            links,
            untested,
            unsampled: self.unsampled,
            started: self.started,
            incomplete: Incomplete::of(lifecycle),
            absent: lifecycle.absent(&view.members()),
            silent_seeds: lifecycle.silent_seeds(),
        }
    }

    /// The participants that have not answered the request of this phase.
    fn awaited(&self) -> impl Iterator<Item = &Participant> {
        let progress =
            if self.phase == Phase::Starting { Progress::Asked } else { Progress::Started };
        self.participants.iter().filter(move |it| it.progress == progress)
    }

    /// The known route, and from the second attempt on, some random helpers that this node reaches directly.
    fn routes_to(&self, to: &Participant, random: &mut Xoshiro256PlusPlus) -> Vec<Via> {
        let member = to.member.id;
        let can_help = |it: &&Participant| {
            it.progress != Progress::Asked
                && it.helper.is_none()
                && ![member, self.asker].contains(&it.member.id)
        };
        let count = if self.attempts == 0 { 0 } else { HELPERS };
        let mut candidates = Vec::from_iter(self.participants.iter().filter(can_help));
        candidates.shuffle(random);
        let helpers = candidates.into_iter().take(count).map(|it| Some(it.member.id));
        helpers.chain([to.helper]).map(|helper| Via { member, helper }).collect()
    }
}

/// Shorter names come first, so that `web-9` precedes `web-10`.
fn order(member: &Member) -> impl Ord {
    (member.zone(), member.name().len(), member.name(), member.id)
}

/// Joins the reports of both ends of a link. Each report comes with its sender's index among the participants.
fn link(
    (sender, of_sender): &(usize, Vec<Option<Tally>>),
    (receiver, of_receiver): &(usize, Vec<Option<Tally>>),
) -> Option<Link> {
    let rtt = of_sender[*receiver]?.rtt;
    let Tally { short, long, .. } = of_receiver[*sender]?;
    Some(Link {
        sent: SHORT.into(),
        received: short.min(SHORT).into(),
        long_sent: LONG.into(),
        long_received: long.min(LONG).into(),
        rtt,
    })
}
