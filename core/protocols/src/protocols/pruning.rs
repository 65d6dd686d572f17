//! Forgets the failed members that a scheduler no longer lists.
//!
//! A cluster infers its size from its history, so dead members can cost it the majority that it needs to
//! forget them. A scheduler knows which processes exist. Its *list* has the address of each, and may be
//! up to `lag` periods out of date. Orleans asks Kubernetes for its pods in the same way.
//!
//! ```text
//! every period, unless a round is running
//!   if some failed member is older than lag then
//!     with probability 1 / live members: look up the list    ▷ About one node of the cluster does so
//! when the list arrives
//!   if the list lacks a live member that is older than the list may be then distrust the lists, and warn
//!   if the lists are distrusted, or the list lacks this node then stop
//!   candidates ← the failed members that the list lacks, and that are older than the list may be
//!   if there are candidates, and a quorum is live then begin a round
//! at the beginning of a round, and in its first periods
//!   send(ASK, round) to the listed live members that have not answered in this round
//! on (ANSWER, round) from q
//!   if a quorum has answered in this round then forget the candidates
//! ```
//!
//! A *quorum* is more than half of the list, and also a majority of the members or the whole list. So a side
//! without a majority forgets nobody while the list has a silent address, behind which another side may
//! run. The addresses of members that were forgotten earlier are *excused* from the whole list. Otherwise one
//! lost machine that stays listed would block every later recovery.
//!
//! A list that *omits* such a live member is incomplete, and may lack the other side of a partition, too. The
//! lists are trusted again when they have been complete for `lag` periods, or when no omitted member is live.
//! The second rule covers a crash that the scheduler has noticed first. For the same reason, the node warns of
//! another member only once it has outlived its first omission by `lag` periods.
//!
//! A member's age counts from when this node has learned of it, so no clocks are compared. This node
//! counts as having answered. The other nodes' membership protocols answer the questions.
//!
//! A candidate is dead, and yet a minority must not forget it. The larger side of a partition may have
//! replaced it by a member that the smaller side has never seen. Both sides would then count a majority.
//! A round begins after its candidates have failed, so its answers come from this node's own side.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::mem;

use rumormill_contract::{Change, Context, Peer, Protocol, Ticks};
use serde::{Deserialize, Serialize};

/// Even a lone node looks up the list only once in this many periods, on average.
const SHORTEST_PAUSE: u32 = 3;

/// One node's part in forgetting the members that the scheduler has dropped.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Pruning<P: Peer> {
    settings: Settings,
    failed: BTreeSet<P>,
    /// The ages of the members that a list may lack although they run, in periods that have begun.
    young: BTreeMap<P, u32>,
    is_looking_up: bool,
    /// The number of the latest round.
    number: u8,
    phase: Phase<P>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
enum Phase<P: Peer> {
    Idle,
    Asking(Round<P>),
    Distrusting(Distrust<P>),
}

/// What the node remembers of incomplete lists.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Distrust<P: Peer> {
    /// The live members that a list has omitted, each with the periods that have begun since the first such list.
    omitted: BTreeMap<P, u32>,
    /// The periods that have begun since the lists became complete. `None` if the latest list was incomplete.
    complete_for: Option<u32>,
}

/// The collection of answers from a quorum.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Round<P: Peer> {
    candidates: BTreeSet<P>,
    /// More than half of this number is a quorum.
    electorate: u32,
    /// The listed live members that have not answered, in the order in which they are asked next.
    silent: VecDeque<P>,
    answers: u32,
    periods_left: u32,
}

/// The settings.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The length of a period.
    pub period: Ticks,
    /// The number of periods by which a list may be out of date when its lookup begins. A lookup that
    /// takes longer than this is ignored.
    pub lag: u32,
    /// How often a round repeats its question.
    pub retries: u32,
    /// The maximum number of members that are asked in one period.
    pub window: u32,
    /// Rounds are numbered modulo this.
    pub numbers: u8,
}

/// The messages.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Asks for a sign of life in the round with this number.
    Ask(u8),
    /// Answers an `Ask`, with its number.
    Answer(u8),
}

/// The only timer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Period;

/// What the member list and the driver report.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Request<P: Peer> {
    /// A live member has failed.
    Failed(P),
    /// These are all failed members. Some may have been copied from another node's member list.
    Review(BTreeSet<P>),
    /// A [`List`](Self::List) of these addresses and this delay, which excuses none. Stored traces have this form.
    PlainList(BTreeSet<P>, u32),
    /// The process was paused.
    Resume,
    /// A lookup has succeeded.
    List(List<P>),
}

/// The result of a lookup.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct List<P: Peer> {
    /// The addresses of all processes.
    pub addresses: BTreeSet<P>,
    /// The addresses of the members that were forgotten earlier.
    pub excused: BTreeSet<P>,
    /// The number of periods that the lookup has taken, rounded up.
    pub delay: u32,
}

/// The notices.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Notice<P: Peer> {
    /// The driver shall look up the list.
    LookUp,
    /// The cluster shall forget these members.
    Forget(BTreeSet<P>),
    /// The list lacks this node, so it is not complete.
    Unlisted,
    /// The list lacks these other members, which have long been live. So it is not complete.
    Omitted(BTreeSet<P>),
}

impl<P: Peer> List<P> {
    /// The number of which a quorum is more than half, in a cluster of so many live and failed members.
    fn electorate(&self, members: u32) -> u32 {
        let listed = self.addresses.len() as u32;
        let whole = self.addresses.difference(&self.excused).count() as u32;
        listed.max(members.min((2 * whole).saturating_sub(1)))
    }
}

impl<P: Peer> Round<P> {
    /// Whether this node and so many others are a quorum.
    fn is_quorum(&self, others: u32) -> bool {
        2 * (others + 1) > self.electorate
    }
}

impl<P: Peer> Phase<P> {
    /// Ends the round, if one is running and meets the condition.
    fn end_round_if(&mut self, condition: impl FnOnce(&Round<P>) -> bool) -> Option<Round<P>> {
        match mem::replace(self, Self::Idle) {
            Self::Asking(round) if condition(&round) => return Some(round),
            phase => *self = phase,
        }
        None
    }
}

impl<P: Peer> Distrust<P> {
    /// Takes note of a list that omits these of the live members. Returns whether the lists are trusted again.
    fn review(&mut self, live: &BTreeSet<P>, omitted: &BTreeSet<P>, lag: u32) -> bool {
        self.omitted.retain(|member, _| live.contains(member));
        for member in omitted {
            self.omitted.entry(*member).or_default();
        }
        self.complete_for = omitted.is_empty().then(|| self.complete_for.unwrap_or(0));
        self.omitted.is_empty() || self.complete_for.is_some_and(|periods| periods > lag)
    }

    fn begin_period(&mut self, lag: u32) {
        for periods in self.omitted.values_mut().chain(&mut self.complete_for) {
            *periods = lag.min(*periods) + 1;
        }
    }
}

impl<P: Peer> Pruning<P> {
    /// The state of a node that knows of no failure.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self {
            settings,
            failed: BTreeSet::new(),
            young: BTreeMap::new(),
            is_looking_up: false,
            number: 0,
            phase: Phase::Idle,
        }
    }

    /// The members that were still live `lag` periods after a list had omitted them. None if the latest
    /// list was complete.
    pub fn long_omitted(&self) -> impl Iterator<Item = P> {
        let omitted = match &self.phase {
            Phase::Distrusting(Distrust { omitted, complete_for: None }) => Some(omitted),
            _ => None,
        };
        let long = omitted.into_iter().flatten().filter(|(_, since)| **since > self.settings.lag);
        long.map(|(member, _)| *member)
    }

    fn is_older(&self, member: &P, periods: u32) -> bool {
        self.young.get(member).is_none_or(|age| *age > periods)
    }

    fn consider_lookup(&mut self, context: &mut Context<'_, P, Self>) {
        let is_needed = self.failed.iter().any(|it| self.is_older(it, self.settings.lag));
        let live = context.neighborhood().peers().len() as u32 + 1;
        if is_needed && context.random(live.max(SHORTEST_PAUSE)) == 0 {
            self.is_looking_up = true;
            context.notify(Notice::LookUp);
        }
    }

    fn on_list(&mut self, context: &mut Context<'_, P, Self>, list: &List<P>) {
        let List { addresses, delay, .. } = list;
        if *delay > self.settings.lag {
            return;
        }
        let is_awaited = mem::take(&mut self.is_looking_up);
        let is_listed = |member: &P| addresses.contains(&member.to_contact());
        let is_dropped = |it: &P| !is_listed(it) && self.is_older(it, self.settings.lag + delay);
        let others = context.neighborhood().peers().iter().filter(|it| !it.is_contact());
        let live = BTreeSet::from_iter(others.copied().chain([context.me()]));
        let omitted = live.iter().copied().filter(is_dropped).collect();
        let candidates = self.failed.iter().copied().filter(is_dropped).collect();
        self.review_trust(&live, &omitted);
        self.warn(context, &omitted);
        let is_distrusted = matches!(self.phase, Phase::Distrusting(_));
        if !is_awaited || is_distrusted || !is_listed(&context.me()) {
            return;
        }
        let round = Round {
            candidates,
            electorate: list.electorate((live.len() + self.failed.len()) as u32),
            silent: context.neighborhood().peers().iter().copied().filter(is_listed).collect(),
            answers: 0,
            periods_left: self.settings.retries + addresses.len() as u32 / self.settings.window,
        };
        if !round.candidates.is_empty() && round.is_quorum(round.silent.len() as u32) {
            self.number = (self.number + 1) % self.settings.numbers;
            self.phase = Phase::Asking(round);
            self.ask(context);
            self.decide(context);
        }
    }

    /// An incomplete list also ends the running round.
    fn review_trust(&mut self, live: &BTreeSet<P>, omitted: &BTreeSet<P>) {
        if let Phase::Distrusting(distrust) = &mut self.phase {
            if distrust.review(live, omitted, self.settings.lag) {
                self.phase = Phase::Idle;
            }
        } else if !omitted.is_empty() {
            let omitted = omitted.iter().map(|member| (*member, 0)).collect();
            self.phase = Phase::Distrusting(Distrust { omitted, complete_for: None });
        }
    }

    fn warn(&self, context: &mut Context<'_, P, Self>, omitted: &BTreeSet<P>) {
        let members = BTreeSet::from_iter(self.long_omitted().filter(|it| omitted.contains(it)));
        if omitted.contains(&context.me()) {
            context.notify(Notice::Unlisted);
        } else if !members.is_empty() {
            context.notify(Notice::Omitted(members));
        }
    }

    fn ask(&mut self, context: &mut Context<'_, P, Self>) {
        let Phase::Asking(Round { silent, .. }) = &mut self.phase else { return };
        let to = Vec::from_iter(silent.iter().copied().take(self.settings.window as usize));
        silent.rotate_left(to.len());
        context.send(Message::Ask(self.number), &to);
    }

    fn decide(&mut self, context: &mut Context<'_, P, Self>) {
        if let Some(round) = self.phase.end_round_if(|it| it.is_quorum(it.answers)) {
            self.failed.retain(|it| !round.candidates.contains(it));
            context.notify(Notice::Forget(round.candidates));
        }
    }

    /// Rules out the candidates that no longer count as failed. A round without candidates ends.
    fn review_candidates(&mut self) {
        if let Phase::Asking(round) = &mut self.phase {
            round.candidates.retain(|it| self.failed.contains(it));
        }
        self.phase.end_round_if(|it| it.candidates.is_empty());
    }
}

impl<P: Peer> Protocol<P> for Pruning<P> {
    type Message = Message;
    type Timer = Period;
    type Request = Request<P>;
    type Notice = Notice<P>;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        self.young.insert(context.me(), 0);
        context.set_timer(self.settings.period, Period);
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message) {
        if message == Message::Answer(self.number)
            && let Phase::Asking(round) = &mut self.phase
            && let Some(position) = round.silent.iter().position(|it| *it == from)
        {
            round.silent.remove(position);
            round.answers += 1;
            self.decide(context);
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, _: Period) {
        self.young.values_mut().for_each(|age| *age += 1);
        self.young.retain(|_, age| *age <= 2 * self.settings.lag);
        self.phase.end_round_if(|it| it.periods_left == 0);
        match &mut self.phase {
            Phase::Idle => self.consider_lookup(context),
            Phase::Asking(round) => round.periods_left -= 1,
            Phase::Distrusting(distrust) => {
                distrust.begin_period(self.settings.lag);
                self.consider_lookup(context);
            }
        }
        self.ask(context);
        context.set_timer(self.settings.period, Period);
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request<P>) {
        match request {
            Request::Failed(member) => _ = self.failed.insert(member),
            Request::Review(failed) => {
                self.young.extend(failed.difference(&self.failed).map(|copied| (*copied, 0)));
                self.failed = failed;
                self.review_candidates();
            }
            Request::List(list) => self.on_list(context, &list),
            Request::PlainList(addresses, delay) => {
                self.on_list(context, &List { addresses, excused: BTreeSet::new(), delay });
            }
            Request::Resume => {
                self.is_looking_up = false;
                self.phase.end_round_if(|_| true);
            }
        }
    }

    fn on_neighbor(&mut self, _: &mut Context<'_, P, Self>, change: Change<P>) {
        if let Change::Up(member) = change {
            self.young.insert(member, 0);
            self.failed.remove(&member);
            self.review_candidates();
        }
    }
}
