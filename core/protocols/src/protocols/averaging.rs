//! Aggregation by push-pull averaging (Jelasity, Montresor, Babaoglu 2005).
//!
//! Each node supplies a value. All nodes learn the mean, the minimum, the maximum and the number of
//! nodes.
//!
//! The computation restarts regularly. Each run is an *epoch*, and its periods are numbered as
//! *rounds*. Below, `p` is this node, `q` is its partner, and `s_p` and `s_q` are their estimates.
//!
//! ```text
//! do forever, each period:               do forever:
//!   q ← GetNeighbors(1)                    s_q ← receive(·)
//!   send s_p to q                          send s_p to sender(s_q)
//!   s_q ← receive(q)                       s_p ← update(s_p, s_q)
//!   s_p ← update(s_p, s_q)
//!                                        update(s_p, s_q) = (s_p + s_q) / 2
//! ```
//!
//! An exchange conserves the sum, so all values converge to the mean. Differences from the paper:
//! - **A node's exchanges do not overlap.** A node that awaits a reply declines other exchanges.
//!   The paper allows overlap, so a node may average with an outdated value of its partner. That
//!   changes the sum. It also slows convergence: each period multiplies the variance by 0.5 instead
//!   of 0.303.
//! - **Lost messages are retransmitted** with the exchange's sequence number. A node remembers each
//!   exchange, and answers a duplicate with its cached reply. If its table is full, it declines new
//!   exchanges. After several attempts, the initiator abandons the exchange. If only the partner
//!   has averaged, the sum changes by at most half the difference of the two values.
//! - **Values are integers**: if a sum is odd, one node gets the greater half.
//! - **Every node starts a size estimate** (a [`Count`]). In a count, one node starts with 1 and
//!   the others with 0, so the mean is `1 / n` for `n` nodes. Each count has a random priority, its
//!   *ticket*. Only a fixed number of counts survive: those with the smallest tickets.
//! - **Epochs need no synchronised clocks.** A node that learns of a later epoch joins it if that
//!   epoch has only just begun. Otherwise the node waits for the next epoch. The result is reported
//!   a few periods before the epoch ends, so that slower nodes get it too.
//! - **Two nodes that push to each other simultaneously** both decline, and would do so in every
//!   period. To break the symmetry, each shifts its next period by half a period with probability
//!   1/2.

use alloc::vec::Vec;

use rumormill_contract::{Context, Peer, Protocol, Ticks, as_set};
use serde::{Deserialize, Serialize};

pub mod message;
pub mod terms;

pub use crate::protocols::averaging::message::{
    COUNT_LENGTH, Count, Held, MAX_COUNTS, MESSAGE_OVERHEAD, Message, Time, counts_within,
};
pub use crate::protocols::averaging::terms::{Averaged, Notice, Refusal, Request, Settings};

/// Push-pull averaging: computes the mean of the nodes' values, and counts the nodes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
#[doc(alias = "aggregation")]
pub struct Averaging<P: Peer> {
    settings: Settings,
    /// The value that this node supplies to the next epoch.
    value: i64,
    stage: Stage<P>,
}

/// Whether this node takes part in an epoch.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
enum Stage<P: Peer> {
    /// The node begins epoch `next` after `periods` more periods. `next` is `None` if the node has
    /// not heard of any epoch; it then begins epoch 0.
    Waits { next: Option<u32>, periods: u16 },
    /// The node takes part in an epoch.
    TakesPart(Part<P>),
    /// The node is not counted, and supplies no value.
    Aside,
}

/// The state of a node in an epoch.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Part<P: Peer> {
    time: Time,
    held: Held<P>,
    /// How many exchanges this node has started.
    begun: u32,
    exchange: Option<Exchange<P>>,
    /// The exchanges that other nodes have initiated: the initiator and its sequence number.
    #[serde(serialize_with = "as_set")]
    met: Vec<(P, u32)>,
    /// The cached replies to the latest exchanges in `met`.
    #[serde(serialize_with = "as_set")]
    kept: Vec<Kept<P>>,
    /// How many exchanges this node has abandoned for lack of a reply.
    given_up: u16,
}

/// An exchange that this node has initiated, and that awaits its reply.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Exchange<P: Peer> {
    number: u32,
    with: P,
    /// The number of transmissions so far.
    tries: u8,
}

/// The cached reply to another node's exchange.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Kept<P: Peer> {
    /// The initiator of the exchange, and its sequence number.
    met: (P, u32),
    /// The reply's age in periods.
    periods: u8,
    /// This node's state before the exchange; `None` if it declined.
    answer: Option<Held<P>>,
}

/// Selects whether to round down or up when halving an odd sum.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Half {
    Lower,
    Upper,
}

/// The timers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// The next period begins.
    Period,
    /// The retransmission timeout has expired.
    Answer,
}

impl<P: Peer> Protocol<P> for Averaging<P> {
    type Message = Message<P>;
    type Timer = Timer;
    type Request = Request;
    type Notice = Notice<P>;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        context.set_timer(self.settings.period, Timer::Period);
    }

    fn on_request(&mut self, _: &mut Context<'_, P, Self>, Request(value): Request) {
        self.value = value;
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, timer: Timer) {
        match timer {
            Timer::Period => {
                context.set_timer(self.settings.period, Timer::Period);
                self.end_period(context);
                self.push(context);
            }
            Timer::Answer => self.push_again(context),
        }
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message<P>) {
        let handled = match message {
            Message::Push { time, number, held } => self.on_push(context, from, time, number, held),
            Message::Answer { epoch, number, held } => {
                self.on_answer(context, from, epoch, number, &held)
            }
            Message::Declined { epoch, number, time } => {
                self.on_declined(context, from, epoch, number, time)
            }
        };
        if let Err(refusal) = handled {
            context.notify(Notice::Refused { from, refusal });
        }
    }
}

impl<P: Peer> Averaging<P> {
    /// Creates a node with this value, which waits for an epoch to join.
    #[must_use]
    pub fn new(settings: Settings, value: i64) -> Self {
        let stage = Stage::Waits { next: None, periods: settings.listens };
        Self { settings, value, stage }
    }

    /// Creates a node that begins an epoch in its first period, for clusters whose nodes all start
    /// together.
    #[must_use]
    pub fn at_once(settings: Settings, value: i64) -> Self {
        Self { settings, value, stage: Stage::Waits { next: Some(0), periods: 1 } }
    }

    /// Creates a passive node, such as a client of the cluster. It takes part in no epoch and is
    /// not counted.
    #[must_use]
    pub fn aside(settings: Settings) -> Self {
        Self { settings, value: 0, stage: Stage::Aside }
    }

    /// The epoch and the round of this node, if it takes part.
    #[must_use]
    pub fn time(&self) -> Option<Time> {
        self.part().map(|part| part.time)
    }

    /// This node's aggregation state, if it takes part in an epoch.
    #[must_use]
    pub fn held(&self) -> Option<&Held<P>> {
        self.part().map(|part| &part.held)
    }

    /// The partner and the sequence number of the outstanding exchange.
    #[must_use]
    pub fn exchange(&self) -> Option<(P, u32)> {
        let exchange = self.part()?.exchange.as_ref()?;
        Some((exchange.with, exchange.number))
    }

    /// The cached reply to this exchange of another node, until it expires.
    #[must_use]
    pub fn answered(&self, with: P, number: u32) -> Option<&Held<P>> {
        let mut kept = self.part()?.kept.iter();
        kept.find(|kept| kept.met == (with, number))?.answer.as_ref()
    }

    /// The number of exchanges that this node has abandoned in this epoch.
    #[must_use]
    pub fn given_up(&self) -> u16 {
        self.part().map_or(0, |part| part.given_up)
    }

    /// The number of other nodes' exchanges that are remembered for duplicate detection.
    #[must_use]
    pub fn met(&self) -> usize {
        self.part().map_or(0, |part| part.met.len())
    }

    fn part(&self) -> Option<&Part<P>> {
        match &self.stage {
            Stage::TakesPart(part) => Some(part),
            Stage::Waits { .. } | Stage::Aside => None,
        }
    }

    /// At the end of a period, advances the epoch, reports its result, or begins the next one.
    fn end_period(&mut self, context: &mut Context<'_, P, Self>) {
        let next = match &mut self.stage {
            Stage::Waits { next, periods } => {
                *periods = periods.saturating_sub(1);
                (*periods == 0).then_some(next.unwrap_or(0))
            }
            Stage::TakesPart(part) => {
                part.time.round += 1;
                part.forget(self.settings.patience);
                if part.time.round == self.settings.told_in() {
                    context.notify(Notice::Averaged(part.result()));
                }
                let is_over = part.time.round >= self.settings.length();
                is_over.then(|| self.settings.following(part.time.epoch))
            }
            Stage::Aside => None,
        };
        if let Some(epoch) = next {
            self.begin(context, Time { epoch, round: 0 });
        }
    }

    /// Begins or joins an epoch.
    fn begin(&mut self, context: &mut Context<'_, P, Self>, time: Time) {
        self.leave(context);
        let counts = self.own_count(context).into_iter().collect();
        let Self { value, .. } = *self;
        let held = Held { value, least: value, greatest: value, cut: u32::MAX, counts };
        let begun = 0;
        let exchange = None;
        let met = Vec::new();
        let kept = Vec::new();
        let given_up = 0;
        self.stage = Stage::TakesPart(Part { time, held, begun, exchange, met, kept, given_up });
    }

    fn own_count(&self, context: &mut Context<'_, P, Self>) -> Option<Count<P>> {
        let Settings { counts, tickets, unit, .. } = self.settings;
        let ticket = (counts > 0).then(|| context.random(tickets))?;
        Some(Count { ticket, leader: context.me(), part: unit })
    }

    /// Leaves the current epoch. Reports [`Notice::Broken`] if it has no result yet.
    fn leave(&mut self, context: &mut Context<'_, P, Self>) {
        let Some(part) = self.part() else { return };
        if part.exchange.is_some() {
            context.cancel_timer(Timer::Answer);
        }
        if part.time.round < self.settings.told_in() {
            context.notify(Notice::Broken { epoch: part.time.epoch });
        }
    }

    /// Handles the epoch and round that another node reports.
    fn note_time(&mut self, context: &mut Context<'_, P, Self>, time: Time) {
        let is_later = match &self.stage {
            Stage::Waits { next, .. } => next
                .is_none_or(|next| time.epoch == next || self.settings.is_later(time.epoch, next)),
            Stage::TakesPart(part) => self.settings.is_later(time.epoch, part.time.epoch),
            Stage::Aside => false,
        };
        if is_later && time.round <= self.settings.young {
            self.begin(context, time);
        } else if is_later {
            self.leave(context);
            let next = Some(self.settings.following(time.epoch));
            let periods = self.settings.length().saturating_sub(time.round);
            self.stage = Stage::Waits { next, periods };
        }
    }

    /// Starts an exchange with a random neighbour: `send s_p to q`.
    fn push(&mut self, context: &mut Context<'_, P, Self>) {
        let Stage::TakesPart(part) = &mut self.stage else { return };
        if part.exchange.is_some() {
            return;
        }
        let Some(&with) = context.neighbors(1).first() else { return };
        part.exchange = Some(Exchange { number: part.begun, with, tries: 0 });
        part.begun += 1;
        self.push_again(context);
    }

    fn push_again(&mut self, context: &mut Context<'_, P, Self>) {
        let Stage::TakesPart(part) = &mut self.stage else { return };
        let Some(exchange) = &mut part.exchange else { return };
        if exchange.tries >= self.settings.tries.max(1) {
            part.given_up += 1;
            part.exchange = None;
            return;
        }
        exchange.tries += 1;
        let time = part.time;
        let number = exchange.number;
        let held = part.held.clone();
        context.send(Message::Push { time, number, held }, &[exchange.with]);
        context.set_timer(self.settings.answer, Timer::Answer);
    }

    /// Answers or declines an exchange: `s_q ← receive(·); send s_p to sender(s_q); s_p ←
    /// update(s_p, s_q)`.
    fn on_push(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        time: Time,
        number: u32,
        theirs: Held<P>,
    ) -> Result<(), Refusal> {
        check_time(time, &self.settings)?;
        check_held(&theirs, &self.settings)?;
        self.note_time(context, time);
        let epoch = time.epoch;
        let is_under_way = self.time().is_some_and(|time| time.epoch == epoch);
        let (answer, handled) = match &mut self.stage {
            Stage::TakesPart(part) if is_under_way => {
                part.answer((from, number), &theirs, &self.settings)?
            }
            _ => (None, Ok(())),
        };
        let asks_too = self.exchange().is_some_and(|(with, _)| from.answers_for(&with));
        if answer.is_none() && asks_too {
            self.shift_period(context);
        }
        let message = match answer {
            Some(held) => Message::Answer { epoch, number, held },
            None => Message::Declined { epoch, number, time: self.time() },
        };
        context.send(message, &[from]);
        handled
    }

    /// Moves the next period by half its length, with probability 1/2.
    fn shift_period(&self, context: &mut Context<'_, P, Self>) {
        let Ticks(period) = self.settings.period;
        let next = match context.random(4) {
            0 => period / 2,
            1 => period.saturating_add(period / 2),
            _ => return,
        };
        context.set_timer(Ticks(next.max(1)), Timer::Period);
    }

    /// Completes this node's exchange: `s_q ← receive(q); s_p ← update(s_p, s_q)`.
    fn on_answer(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        epoch: u32,
        number: u32,
        theirs: &Held<P>,
    ) -> Result<(), Refusal> {
        check_held(theirs, &self.settings)?;
        let counts = self.settings.most_counts();
        let part = self.end_exchange(context, from, epoch, number)?;
        part.held = update(&part.held, theirs, Half::Upper, counts);
        Ok(())
    }

    fn on_declined(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        epoch: u32,
        number: u32,
        time: Option<Time>,
    ) -> Result<(), Refusal> {
        time.map_or(Ok(()), |time| check_time(time, &self.settings))?;
        self.end_exchange(context, from, epoch, number)?;
        if let Some(time) = time {
            self.note_time(context, time);
        }
        Ok(())
    }

    /// Ends the exchange that this message answers.
    fn end_exchange(
        &mut self,
        context: &mut Context<'_, P, Self>,
        from: P,
        epoch: u32,
        number: u32,
    ) -> Result<&mut Part<P>, Refusal> {
        let Stage::TakesPart(part) = &mut self.stage else { return Err(Refusal::Unasked) };
        let is_it = |exchange: &mut Exchange<P>| {
            from.answers_for(&exchange.with)
                && (part.time.epoch, exchange.number) == (epoch, number)
        };
        part.exchange.take_if(is_it).ok_or(Refusal::Unasked)?;
        context.cancel_timer(Timer::Answer);
        Ok(part)
    }
}

/// The outcome of a push. The first item is the state to reply with, or `None` to decline. The
/// second item is the error to report locally, if any.
type Response<P> = (Option<Held<P>>, Result<(), Refusal>);

impl<P: Peer> Part<P> {
    /// Replies to another node's exchange. A duplicate gets the same reply, and does not count
    /// again.
    fn answer(
        &mut self,
        met: (P, u32),
        theirs: &Held<P>,
        settings: &Settings,
    ) -> Result<Response<P>, Refusal> {
        if let Some(kept) = self.kept.iter().find(|kept| kept.met == met) {
            return Ok((kept.answer.clone(), Ok(())));
        }
        if self.met.contains(&met) {
            return Err(Refusal::TooLate);
        }
        if self.met.len() >= usize::from(settings.met) {
            return Ok((None, Err(Refusal::NoRoom)));
        }
        let answer = self.exchange.is_none().then(|| {
            let mean = update(&self.held, theirs, Half::Lower, settings.most_counts());
            core::mem::replace(&mut self.held, mean)
        });
        self.met.push(met);
        self.kept.push(Kept { met, periods: 0, answer: answer.clone() });
        Ok((answer, Ok(())))
    }

    /// Drops cached replies whose requests can no longer be retransmitted.
    fn forget(&mut self, lifetime: u8) {
        self.kept.retain_mut(|kept| {
            kept.periods = kept.periods.saturating_add(1);
            kept.periods <= lifetime
        });
    }

    fn result(&self) -> Averaged {
        let Held { value: average, least, greatest, ref counts, .. } = self.held;
        let mut parts: Vec<u64> = counts.iter().map(|count| count.part).collect();
        parts.sort_unstable();
        let epoch = self.time.epoch;
        let given_up = self.given_up;
        Averaged { epoch, average, least, greatest, parts, given_up }
    }
}

/// Checks that the epoch and the round are in range.
fn check_time(time: Time, settings: &Settings) -> Result<(), Refusal> {
    let check_time = time.epoch < settings.epochs.get() && time.round <= settings.length();
    if check_time { Ok(()) } else { Err(Refusal::Time) }
}

/// Checks that a received state is valid.
fn check_held<P: Peer>(held: &Held<P>, settings: &Settings) -> Result<(), Refusal> {
    let Held { value, least, greatest, cut, ref counts } = *held;
    let is_between = (least..=greatest).contains(&value);
    let is_few = counts.len() <= settings.most_counts();
    let is_share = |count: &Count<P>| count.part <= settings.unit && count.ticket < cut;
    let is_new = |(index, count): (usize, &Count<P>)| {
        !counts[..index].iter().any(|before| before.is_of(count))
    };
    let are_shares = || counts.iter().all(is_share) && counts.iter().enumerate().all(is_new);
    if !(is_between && is_few && are_shares()) {
        return Err(Refusal::Held);
    }
    let is_unusable = |count: &Count<P>| count.leader.names_no_process();
    if counts.iter().any(is_unusable) { Err(Refusal::NamesNobody) } else { Ok(()) }
}

/// Computes `update(s_p, s_q)`: the state of one of the two nodes after the exchange. Keeps at most
/// `most` counts.
fn update<P: Peer>(one: &Held<P>, other: &Held<P>, half: Half, most: usize) -> Held<P> {
    let mut counts = merge_counts(&one.counts, &other.counts, half);
    let mut cut = one.cut.min(other.cut);
    if let Some(beyond) = counts.get(most) {
        cut = cut.min(beyond.ticket);
    }
    counts.truncate(counts.partition_point(|count| count.ticket < cut));
    Held {
        value: half.of(one.value.into(), other.value.into()) as i64,
        least: one.least.min(other.least),
        greatest: one.greatest.max(other.greatest),
        cut,
        counts,
    }
}

/// Averages the shares of each count, and sorts the counts by ticket. A node that does not know a
/// count holds a share of 0.
fn merge_counts<P: Peer>(one: &[Count<P>], other: &[Count<P>], half: Half) -> Vec<Count<P>> {
    let part = |counts: &[Count<P>], of: &Count<P>| {
        counts.iter().find(|count| count.is_of(of)).map(|count| count.part)
    };
    let halved = |count: &Count<P>, theirs: u64| Count {
        part: half.of(count.part.into(), theirs.into()) as u64,
        ..*count
    };
    let mut counts = Vec::with_capacity(one.len() + other.len());
    counts.extend(one.iter().map(|count| halved(count, part(other, count).unwrap_or(0))));
    let is_new = |count: &&Count<P>| part(one, count).is_none();
    counts.extend(other.iter().filter(is_new).map(|count| halved(count, 0)));
    counts.sort_by_key(|count| count.ticket);
    counts
}

impl Half {
    fn of(self, one: i128, other: i128) -> i128 {
        let sum = one + other;
        let lower = sum.div_euclid(2);
        if self == Self::Lower { lower } else { sum - lower }
    }
}
