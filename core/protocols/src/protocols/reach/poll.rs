//! Tracks acknowledgements for delivery confirmation. A *poll* groups the messages that need
//! acknowledgements from the same set of members.
//!
//! Each message has a *requirement*: the share of its recipients that must get it before a timeout.
//! The sender asks all recipients or a random sample to acknowledge. The message gets an *outcome*
//! when the requirement is met, or when the timeout passes.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::ops::Range;

use rumormill_contract::reach::{Millionths, Outcome, Reach};
use rumormill_contract::{Context, Neighborhood, Peer, Protocol, Ticks, as_set};
use serde::{Deserialize, Serialize};

use crate::protocols::reach::settings::{Notice, Settings};

/// Returns how many periods to wait after the `tries`-th acknowledgement request to a member. For
/// `tries` = 1, 2, 3, …, the waits are 1, 1, 1, 2, 2, 2, 3, …
///
/// The first three retries are quick, which suffices unless loss is heavy. Later ones slow down, so
/// that crashed members get few requests.
#[must_use]
pub fn gap(tries: u32) -> u32 {
    tries.div_ceil(3)
}

/// A batch of tracked messages, and the members that are asked to acknowledge them.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Poll<P: Peer> {
    /// The number of recipients.
    size: u32,
    /// 1 if this node is a recipient, otherwise 0. It always has its own messages.
    own: u32,
    /// Whether the recipients are this node and all members that it knows (its *view*).
    of_view: bool,
    /// Whether the view has changed since the poll began.
    is_closed: bool,
    #[serde(serialize_with = "as_set")]
    asked: Vec<Asked<P>>,
    /// The tracked messages, ordered by sequence number.
    messages: VecDeque<Followed<P>>,
}

/// A member that is asked.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Asked<P: Peer> {
    peer: P,
    /// The member has received or permanently skipped all tracked messages below this number.
    next: u64,
    /// The number of the next request to this member, counted from 1. It is 0 while no request is
    /// scheduled, and returns to 0 with each acknowledgement.
    tries: u8,
    /// The time until the member may be asked again.
    wait: Ticks,
}

/// A tracked message: one whose acknowledgements are being counted.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Followed<P: Peer> {
    /// The application's identifier for the message.
    pub ticket: u64,
    number: u64,
    /// How many of the asked members have the message.
    answers: u32,
    /// The number of acknowledgements that meets the requirement.
    enough: u32,
    /// The asked members may be only a sample. Once `enough` of them have acknowledged, this node
    /// infers that at least this many recipients have the message. `doubt` is the probability that
    /// the inference is wrong.
    shown: u32,
    doubt: Millionths,
    /// The timeout, from the request to the outcome.
    within: Ticks,
    /// The time that is left.
    left: Ticks,
    /// The age at which the acknowledgement request is first repeated. Zero while no request has
    /// gone to all asked members at once.
    pub pause: Ticks,
    stage: Stage,
    /// The members that have skipped the message, and so will never have it.
    #[serde(serialize_with = "as_set")]
    lost: Vec<P>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Stage {
    /// There is no outcome yet.
    Pending,
    /// The requirement is met.
    Met,
    /// The message has timed out. Late acknowledgements are counted for one more timeout.
    Late,
}

impl<P: Peer> Followed<P> {
    /// Creates a message that has no sequence number yet. `enough` acknowledgements confirm that
    /// `shown` members have it, with error probability `doubt`.
    #[must_use]
    pub fn new(ticket: u64, within: Ticks, (enough, shown, doubt): (u32, u32, Millionths)) -> Self {
        Self {
            ticket,
            number: 0,
            answers: 0,
            enough,
            shown,
            doubt,
            within,
            left: within,
            pause: Ticks(0),
            stage: Stage::Pending,
            lost: Vec::new(),
        }
    }

    fn age(&self) -> Ticks {
        Ticks(self.within.0 - self.left.0)
    }

    fn is_pending(&self) -> bool {
        self.stage == Stage::Pending
    }

    fn is_requested(&self) -> bool {
        self.pause > Ticks(0)
    }
}

impl<P: Peer> Asked<P> {
    /// Whether the member has left two requests unanswered. `tries` is already 1 before the first.
    fn is_overdue(&self) -> bool {
        self.tries > 2
    }

    /// Records a request to the member, and schedules its repetition.
    fn back_off(&mut self, settings: &Settings) {
        let tries = self.tries.max(1);
        self.wait = Ticks(settings.period.0.saturating_mul(gap(tries.into())));
        self.tries = tries.saturating_add(1);
    }
}

impl<P: Peer> Poll<P> {
    /// Creates an empty poll of the `asked` members among `size` recipients. `own` is 1 if this
    /// node is a recipient.
    #[must_use]
    pub fn new(size: u32, own: u32, asked: Vec<P>, of_view: bool) -> Self {
        let asked = asked.into_iter();
        let asked = asked.map(|peer| Asked { peer, next: 0, tries: 0, wait: Ticks(0) });
        let asked = asked.collect();
        let messages = VecDeque::new();
        Self { size, own, of_view, is_closed: false, asked, messages }
    }

    /// Closes the poll to further messages, because the view has changed.
    pub fn close(&mut self) {
        self.is_closed = true;
    }

    /// Whether the whole view is asked.
    #[must_use]
    pub fn asks_all(&self) -> bool {
        self.of_view && self.asked.len() as u32 + 1 == self.size
    }

    /// Whether the message of the poll `new` can join this poll instead. This poll must still be
    /// open, and both polls must ask the same members of equally many recipients.
    #[must_use]
    pub fn also_asks_for(&self, new: &Self) -> bool {
        let recipients = |poll: &Self| (poll.size, poll.own, poll.of_view, poll.asked.len());
        let members = |poll: &Self| BTreeSet::from_iter(poll.asked.iter().map(|it| it.peer));
        !self.is_closed
            && recipients(self) == recipients(new)
            && (self.asks_all() || members(self) == members(new))
    }

    /// Whether the latest message has its outcome.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        !self.messages.back().is_some_and(Followed::is_pending)
    }

    /// Whether the message of the latest request still lacks its outcome.
    #[must_use]
    pub fn has_request_in_flight(&self) -> bool {
        self.messages.iter().rfind(|it| it.is_requested()).is_some_and(Followed::is_pending)
    }

    /// The number of tracked messages.
    #[must_use]
    pub fn followed(&self) -> usize {
        self.messages.len()
    }

    /// The members that have left two requests unanswered, each with the first message that it may
    /// lack.
    pub fn overdue(&self) -> impl Iterator<Item = (P, u64)> {
        self.asked.iter().filter(|member| member.is_overdue()).filter_map(|member| {
            let lacks = |it: &&Followed<P>| it.is_pending() && it.number >= member.next;
            Some((member.peer, self.messages.iter().find(lacks)?.number))
        })
    }

    /// Starts tracking another message.
    pub fn follow(&mut self, number: u64, message: Followed<P>, mut report: impl FnMut(Notice<P>)) {
        let ticket = message.ticket;
        // An application may have acknowledged this number in advance, which counts only once it is asked.
        self.asked.iter_mut().for_each(|member| member.next = member.next.min(number));
        self.messages.push_back(Followed { number, ..message });
        let index = self.messages.len() - 1;
        report(Notice::Sent { ticket, number, reach: self.reach(index) });
        self.end_if_met(index, &mut report);
    }

    /// See [`Confirmer::pending`](crate::protocols::reach::Confirmer::pending).
    pub fn pending(&self) -> impl Iterator<Item = (u64, Reach<P>)> {
        let pending = self.messages.iter().enumerate().filter(|(_, it)| it.is_pending());
        pending.map(|(index, it)| (it.ticket, self.reach(index)))
    }

    /// The current lower bound on the number of recipients that have the message at `index`.
    fn reach(&self, index: usize) -> Reach<P> {
        let message = &self.messages[index];
        let counted = self.own + message.answers;
        let is_shown = message.stage == Stage::Met && message.shown > counted;
        let (have, doubt) =
            if is_shown { (message.shown, message.doubt) } else { (counted, Millionths::ZERO) };
        let silent = self.asked.iter().filter(|member| member.next <= message.number);
        let silent = silent.map(|member| member.peer).chain(message.lost.iter().copied());
        Reach { have, of: self.size, doubt, silent: silent.collect() }
    }

    fn end_if_met(&mut self, index: usize, report: &mut impl FnMut(Notice<P>)) {
        let message = &mut self.messages[index];
        if message.stage == Stage::Pending && message.answers >= message.enough {
            message.stage = Stage::Met;
            let ticket = message.ticket;
            let outcome = Outcome::Met(self.reach(index));
            report(Notice::Ended { ticket, outcome });
        }
    }

    /// Returns the first acknowledgement request about the new messages: the sequence number to ask
    /// about, and the members to ask.
    ///
    /// Returns `None` if no new message lacks its outcome, or if the members are too many to be asked
    /// at once. [`questions`](Self::questions) asks those, and it asks the overdue members.
    pub fn first_question(&mut self, settings: &Settings) -> Option<(u64, Vec<P>)> {
        if settings.ticks(self.asked.len()) > 1 {
            return None;
        }
        let mut latest = None;
        for message in self.messages.iter_mut().rev().take_while(|it| !it.is_requested()) {
            latest = latest.or(message.is_pending().then_some(message.number));
            if latest.is_some() {
                message.pause = Ticks(message.age().0.saturating_add(settings.period.0));
            }
        }
        let number = latest?;
        let mut to = Vec::new();
        for member in self.asked.iter_mut().filter(|it| it.next <= number && !it.is_overdue()) {
            to.push(member.peer);
            if member.tries == 0 {
                member.back_off(settings);
            }
        }
        Some((number, to))
    }

    /// Returns the repeated or staggered request to send at this tick: the sequence number to ask
    /// about, and the members to ask.
    ///
    /// The request is for the latest message that has no outcome and whose `pause` has elapsed.
    /// Returns `None` if there is no such message.
    pub fn questions<X: Protocol<P>>(
        &mut self,
        context: &mut Context<'_, P, X>,
        settings: &Settings,
    ) -> Option<(u64, Vec<P>)> {
        let is_due = |it: &&Followed<P>| it.is_pending() && it.age() >= it.pause;
        let number = self.messages.iter().rfind(is_due).map(|message| message.number);
        let ticks = settings.ticks(self.asked.len());
        let mut to = Vec::new();
        for member in &mut self.asked {
            member.wait = Ticks(member.wait.0.saturating_sub(settings.tick.0));
            if number.is_none_or(|number| number < member.next) || member.wait > Ticks(0) {
                continue;
            }
            if member.tries == 0 {
                member.tries = 1;
                member.wait = Ticks(settings.tick.0.saturating_mul(context.random(ticks)));
            }
            if member.wait == Ticks(0) {
                to.push(member.peer);
                member.back_off(settings);
            }
        }
        Some((number?, to))
    }

    /// Advances the timeouts by one tick. A message that times out gets its outcome, and stays
    /// tracked for one more timeout to count late acknowledgements. If `is_crowded`, all messages
    /// with an outcome are dropped at once to free capacity.
    pub fn pass<X: Protocol<P, Notice = Notice<P>>>(
        &mut self,
        context: &mut Context<'_, P, X>,
        tick: Ticks,
        is_crowded: bool,
    ) {
        for index in 0..self.messages.len() {
            let message = &mut self.messages[index];
            message.left = Ticks(message.left.0.saturating_sub(tick.0));
            if message.left == Ticks(0) && message.stage == Stage::Pending {
                message.stage = Stage::Late;
                message.left = message.within;
                let ticket = message.ticket;
                let outcome = self.late_outcome(index, context.neighborhood());
                context.notify(Notice::Ended { ticket, outcome });
            }
        }
        let is_over = |message: &Followed<P>| message.left == Ticks(0) || is_crowded;
        self.messages.retain(|message| message.stage == Stage::Pending || !is_over(message));
    }

    /// The outcome of a message that has timed out.
    fn late_outcome(&self, index: usize, view: &Neighborhood<P>) -> Outcome<P> {
        let reach = self.reach(index);
        let message = &self.messages[index];
        let is_gone = |peer: &P| {
            let has_left = self.of_view && !view.contains(peer);
            has_left
                || view.has_failed(peer)
                || view.knows_later(peer)
                || message.lost.contains(peer)
        };
        let still_possible = reach.silent.iter().filter(|&peer| !is_gone(peer)).count() as u32;
        let is_missed = message.answers + still_possible < message.enough;
        if is_missed { Outcome::Missed(reach) } else { Outcome::Open(reach) }
    }

    /// Counts a member's acknowledgement of the messages `first..next` (lines 17 to 19 of the
    /// parent module's pseudo-code).
    pub fn count(
        &mut self,
        from: P,
        Range { start: first, end: next }: Range<u64>,
        settings: &Settings,
        mut report: impl FnMut(Notice<P>),
    ) {
        let turn = Ticks(settings.tick.0.saturating_mul(settings.ticks(self.asked.len())));
        let is_it = |asked: &P| *asked == from || asked.is_contact() && from.supersedes(asked);
        let Some(member) = self.asked.iter_mut().find(|it| is_it(&it.peer)) else { return };
        member.peer = from;
        member.tries = 0;
        let known = member.next;
        member.next = known.max(next);
        if next > known {
            // A member that makes progress may be asked again once the others have had their turn.
            member.wait = member.wait.min(turn);
        }
        let begin = self.messages.partition_point(|message| message.number < known);
        let end = self.messages.partition_point(|message| message.number < next);
        for index in begin..end.max(begin) {
            let message = &mut self.messages[index];
            if message.number < first {
                message.lost.push(from);
                continue;
            }
            message.answers += 1;
            report(Notice::Has { ticket: message.ticket, member: from });
            self.end_if_met(index, &mut report);
        }
        let all = self.asked.len();
        self.messages.retain(|message| {
            let has_answers = message.answers as usize + message.lost.len() == all;
            message.stage == Stage::Pending || !has_answers
        });
    }
}
