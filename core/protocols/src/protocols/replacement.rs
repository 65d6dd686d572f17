//! Lets each new member take the place of one crashed member, for clusters in which a scheduler
//! replaces crashed members under new names.
//!
//! A failed member counts against the majority, since it may only be cut off. If crashed members never
//! return, they soon outnumber the live ones. Here the *joiner* removes one of them. Only the joiner
//! decides, so the members need not agree on which join has replaced which member.
//!
//! ```text
//! when this node has joined under a new name
//!   silent ← the live and the failed members
//! on any message from q
//!   silent ← silent ∖ {q}
//! every period, while some member is silent and this node has replaced none
//!   if the round has no candidate left then begin a round: candidates ← the silent members that have failed
//!   if there are candidates then send(ASK, round) to the live members that have not answered in this round
//!   else send(ASK, round) to the silent members
//! on (ASK, round) from q
//!   send(ANSWER, round, how this node has seen q arrive) to q
//! on (ANSWER, round, arrival) from q
//!   if this node has arrived as a successor then silent ← ∅  ▷ It has replaced its predecessor already
//!   if some member has seen this node arrive as a newcomer, and a majority has answered in this round then
//!     forget a random candidate
//! when an older node forgets the same member within a few periods
//!   this node has replaced none                              ▷ The two have chosen at the same time
//! ```
//!
//! A joiner cannot see whether it has taken an earlier member's address, since its own entry has
//! overwritten that member's. Only the members that have seen it [arrive](Arrival) know that. The
//! majority includes the joiner itself.
//!
//! A round begins after its candidates have failed. If a partition has caused these failures, the
//! answers therefore come from the joiner's own side. Members that merely look alive do not count, or
//! the smaller side of a fresh partition could forget the larger side.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use rumormill_contract::{Change, Context, Never, Peer, Protocol};
use serde::{Deserialize, Serialize};

/// One node's part in the replacement of crashed members.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Replacement<P: Peer> {
    settings: Settings,
    /// The members from which this node has heard nothing since its join.
    silent: BTreeSet<P>,
    /// The remaining periods in which silent members may be live.
    periods_left: u8,
    round: Round<P>,
    /// Whether some member has seen this node arrive as a newcomer.
    is_newcomer: bool,
    /// The member that this node has replaced, and the remaining periods in which another joiner may
    /// turn out to have replaced it, too.
    replaced: Option<(P, u8)>,
    /// How the live members have arrived, if they have joined after this node.
    arrivals: BTreeMap<P, Arrival>,
}

/// How a member has entered the list.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Arrival {
    /// The member has added to the cluster's size.
    Newcomer,
    /// The member has restarted at its address, or has taken the address of a member that counted.
    Successor,
}

/// The collection of a majority.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Round<P: Peer> {
    number: u8,
    /// The silent members that had failed when the round began, and are still listed as failed.
    candidates: BTreeSet<P>,
    answered: BTreeSet<P>,
    /// The number of members that form a majority, as of the latest period.
    majority: u32,
}

/// The settings.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The number of periods after which a silent member that is still live is taken to run. The
    /// failure detector reaches such a member through others.
    pub timeout: u8,
    /// The number of periods within which a joiner hears that another one has made the same choice.
    pub collision: u8,
    /// The maximum number of members that are asked in one period.
    pub window: u32,
}

/// The messages.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Asks for a sign of life.
    Ask {
        /// The number of the joiner's round.
        round: u8,
    },
    /// Answers an `Ask`.
    Answer {
        /// The number from the `Ask`.
        round: u8,
        /// How the joiner has arrived. `None` if the sender has not seen that.
        arrival: Option<Arrival>,
    },
}

/// What the member list reports.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Request<P: Peer> {
    /// This node has joined under a new name, and lists these other members as live or failed.
    Joined(BTreeSet<P>),
    /// A message of any protocol has arrived from this [silent](Replacement::is_silent) member.
    Heard(P),
    /// A period has passed. Needed only while the node [seeks](Replacement::is_seeking) a member.
    Review {
        /// The failed members that count against the majority.
        failed: BTreeSet<P>,
        /// The number of members that form a majority.
        majority: u32,
    },
    /// This member has entered the list after this node had joined.
    Arrived(P, Arrival),
    /// Another node has forgotten a member.
    Forgotten {
        /// The forgotten member.
        member: P,
        /// Whether that node has started before this one.
        by_older: bool,
    },
}

/// The only notice: the cluster shall forget this member.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Forget<P: Peer>(pub P);

impl<P: Peer> Round<P> {
    fn new(number: u8, candidates: BTreeSet<P>) -> Self {
        Self { number, candidates, answered: BTreeSet::new(), majority: u32::MAX }
    }
}

impl<P: Peer> Replacement<P> {
    /// The state of a node that has not joined.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self {
            settings,
            silent: BTreeSet::new(),
            periods_left: settings.timeout,
            round: Round::new(0, BTreeSet::new()),
            is_newcomer: false,
            replaced: None,
            arrivals: BTreeMap::new(),
        }
    }

    /// Whether this node may yet replace a member.
    #[must_use]
    pub fn is_seeking(&self) -> bool {
        !self.silent.is_empty()
    }

    /// Whether this node has heard nothing from a member since its join.
    #[must_use]
    pub fn is_silent(&self, member: &P) -> bool {
        self.silent.contains(member)
    }

    fn review(&mut self, context: &mut Context<'_, P, Self>, failed: &BTreeSet<P>, majority: u32) {
        let view = context.neighborhood();
        self.periods_left = self.periods_left.saturating_sub(1);
        self.silent.retain(|it| failed.contains(it) || view.contains(it) && self.periods_left > 0);
        self.round.candidates.retain(|it| failed.contains(it));
        if self.round.candidates.is_empty() && !self.silent.is_disjoint(failed) {
            let candidates = self.silent.intersection(failed).copied().collect();
            self.round = Round::new(self.round.number.wrapping_add(1), candidates);
        }
        self.round.majority = majority;
        let is_awaited = |member: &P| match self.round.candidates.is_empty() {
            true => self.silent.contains(member),
            false => !self.round.answered.contains(member),
        };
        let awaited = view.peers().iter().copied().filter(is_awaited);
        let to = Vec::from_iter(awaited.take(self.settings.window as usize));
        context.send(Message::Ask { round: self.round.number }, &to);
        self.decide(context);
    }

    fn decide(&mut self, context: &mut Context<'_, P, Self>) {
        let Round { candidates, answered, majority, .. } = &self.round;
        let has_majority = answered.len() as u32 + 1 >= *majority;
        if self.replaced.is_some() || !self.is_newcomer || !has_majority {
            return;
        }
        let candidates = Vec::from_iter(candidates.iter().copied());
        if let Some(&member) = context.choose(&candidates, 1).first() {
            self.rule_out(&member);
            self.replaced = Some((member, self.settings.collision));
            context.notify(Forget(member));
        }
    }

    fn stop_seeking(&mut self) {
        self.silent.clear();
        self.round.candidates.clear();
    }

    /// Notes that this node cannot replace a member.
    fn rule_out(&mut self, member: &P) {
        self.silent.remove(member);
        self.round.candidates.remove(member);
    }
}

impl<P: Peer> Protocol<P> for Replacement<P> {
    type Message = Message;
    type Timer = Never;
    type Request = Request<P>;
    type Notice = Forget<P>;

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message) {
        match message {
            Message::Ask { round } => {
                let arrival = self.arrivals.get(&from).copied();
                context.send(Message::Answer { round, arrival }, &[from]);
            }
            Message::Answer { arrival: Some(Arrival::Successor), .. } => self.stop_seeking(),
            Message::Answer { round, arrival } => {
                self.is_newcomer |= arrival == Some(Arrival::Newcomer);
                if round == self.round.number && context.neighborhood().contains(&from) {
                    self.round.answered.insert(from);
                    self.decide(context);
                }
            }
        }
    }

    fn on_timer(&mut self, _: &mut Context<'_, P, Self>, timer: Never) {
        match timer {}
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request<P>) {
        match request {
            Request::Joined(members) => self.silent = members,
            Request::Heard(member) => self.rule_out(&member),
            Request::Review { failed, majority } => match &mut self.replaced {
                _ if self.silent.is_empty() => {}
                None => self.review(context, &failed, majority),
                Some((_, 0)) => self.stop_seeking(),
                Some((_, periods)) => *periods -= 1,
            },
            Request::Arrived(member, arrival) => _ = self.arrivals.insert(member, arrival),
            Request::Forgotten { member, by_older } => {
                self.rule_out(&member);
                if by_older && self.replaced.is_some_and(|(own, _)| own == member) {
                    self.replaced = None;
                    self.round.candidates.clear();
                }
            }
        }
    }

    fn on_neighbor(&mut self, _: &mut Context<'_, P, Self>, change: Change<P>) {
        match change {
            // The member has recovered, or the majority may have grown with it.
            Change::Up(member) => {
                self.round.candidates.remove(&member);
                self.round.majority = u32::MAX;
            }
            Change::Down(member) => {
                self.round.answered.remove(&member);
                self.arrivals.remove(&member);
            }
        }
    }
}
