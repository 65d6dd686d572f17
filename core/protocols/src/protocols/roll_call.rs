//! A roll call: failure detection when many members are silent.
//!
//! A roll call (*call* for short) pings many members at once, to detect a mass failure quickly.
//! [SWIM](crate::protocols::membership) alone is slow in that case. Few survivors are left, and
//! each probes only one member per period. A survivor that gets no replies also assumes that it is
//! slow itself, and probes even less often (SWIM's Lifeguard extension).
//!
//! A *relay* is a member that pings another on this node's behalf. A call proceeds in *rounds* of
//! one period. A member is *called* once it has been pinged, and *silent* until it replies. A
//! *miss* is a round without its reply, and a reply after a miss is *late*. `patience` is the
//! number of misses after which a member is suspected.
//!
//! ```text
//! start a call if any of these holds:
//!     a probe has failed, and at least half of its relays were silent too
//!     many members are suspected
//!     the last call has found failures
//! during a call
//!   repeat while any member is silent or has not been called
//!     call more members: at first a small sample, which gets two rounds to reply;
//!       later, four times the number called so far
//!       (at most `window` members are probed at a time)
//!     send(PING) to each silent member m; after a miss, also send(RELAY, m) to a member that replied
//!     wait for a period
//!     if half of the called members have replied, and few were suspected then stop ▷ SWIM suffices
//!     if a quarter of the called members have replied, and few replies were late then
//!       suspect the members that have missed `patience` rounds
//!     declare a member failed if it then stays silent for the suspicion timeout
//!     if none has replied, wait for some periods                 ▷ This node may be slow, or cut off
//!   pause for a cooldown
//! while most replies have come after a miss                      ▷ This node is slow, or loses messages
//!   each late reply restarts the silent members' timeouts, and delays calling more members
//!   the cooldown is longer
//! ```
//!
//! This state machine runs next to the membership protocol. It sends ordinary SWIM probes with a
//! separate range of sequence numbers, and the other nodes' membership protocols answer them.
//!
//! The survivors cannot rule out that they are a cut-off minority. So they do not gossip a
//! [verdict](Verdict::message) of failure; each survivor decides for itself.
//!
//! Survivors do gossip suspicions. If about half of the members have died, one survivor's sample
//! can look healthy by chance, which ends its call early. The suspicions from other survivors then
//! make it call all members.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use rumormill_contract::{Context, Peer, Protocol, Ticks, as_set};
use serde::{Deserialize, Serialize};

use crate::protocols::membership::{
    self, Kind, MAX_CONFIRMATIONS, Membership, Record, State, suspicion,
};

/// The minimum number of suspected members that triggers a call of all members. The suspects must
/// also be at least a quarter of the cluster. SWIM handles fewer suspects quickly enough.
const MANY: u32 = 8;

/// The roll calls of one node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct RollCall<P: Peer> {
    settings: Settings,
    /// Whether a call, or the cooldown after it, is under way.
    is_busy: bool,
    /// The members that have not been pinged in this call. Each member is in `uncalled`, `silent`
    /// or `present` until it has failed.
    #[serde(serialize_with = "as_set")]
    uncalled: Vec<P>,
    /// The members that were pinged and have not replied.
    silent: BTreeMap<P, Probe>,
    /// The members that have replied.
    #[serde(serialize_with = "as_set")]
    present: Vec<P>,
    /// The number of members that have been pinged in this call.
    called: u32,
    /// How many of the present members replied only after missing a round.
    late: u32,
    /// Whether the call has found a failure. If so, another call follows the cooldown, because more
    /// members may have died meanwhile.
    has_failure: bool,
    /// Whether the current or next call covers all members, however many reply.
    calls_all: bool,
    /// The sequence number of the next probe, relative to the start of the roll call's range.
    next: u16,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Probe {
    number: u16,
    misses: u16,
}

/// The settings.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The settings of the membership protocol. Its probes use the sequence numbers below
    /// `list.numbers`, and a roll call uses the numbers from there on.
    pub list: membership::Settings,
    /// The size of the roll call's range of sequence numbers; at least `window`.
    pub numbers: u16,
    /// The number of members called in the first round. The cooldown after a call lasts one period
    /// per `sample` members called.
    pub sample: u32,
    /// The maximum number of members that are probed at a time.
    pub window: u32,
    /// The periods between two rounds while no member replies. A slow node also adds them to its
    /// cooldown.
    pub backoff: u32,
}

/// The requests.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Request<P: Peer> {
    /// Pings a sample of the members. Continues with the rest if fewer than half reply.
    Call,
    /// Calls all members.
    CallAll,
    /// This member has refuted a suspicion.
    Recovered(P),
}

/// A silent member is suspected, or has failed.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Verdict<P: Peer> {
    /// The member.
    pub member: P,
    /// The member's new state.
    pub state: State,
}

/// The timers. At most one is armed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// A round ends.
    Round,
    /// The next round begins.
    Backoff,
    /// The next call may begin.
    Rest,
}

/// The roll call that the state of this list warrants, if any. Check once per period.
#[must_use]
pub fn needed<P: Peer>(list: &Membership<P>) -> Option<Request<P>> {
    if list.suspected() >= MANY.max(list.size() / 4) {
        return Some(Request::CallAll);
    }
    list.lacks_relays().then_some(Request::Call)
}

/// Returns the final warnings to send at the start of a period.
///
/// A warning tells a suspected member that it is about to be declared failed. The member can then
/// refute the suspicion again, in case this node missed the first refutation. If many suspicions
/// are expiring, the members have probably crashed, so no warnings are sent.
pub fn last_calls<P: Peer>(
    list: &Membership<P>,
) -> impl Iterator<Item = (P, membership::Message<P>)> {
    let expiring = (list.expiring().count() < MANY as usize).then(|| list.expiring());
    expiring.into_iter().flatten().map(|record| (record.peer, update(record)))
}

fn update<P: Peer>(record: Record<P>) -> membership::Message<P> {
    membership::Message { kind: Kind::News, digest: 0, records: [record].into() }
}

impl Settings {
    /// Returns the default settings for use with these membership settings.
    ///
    /// The window is small enough that its replies fit into a socket's receive buffer. The backoff
    /// applies when no member replies at all. The node then declares failures about as late as
    /// Lifeguard does when no other node confirms a suspicion.
    #[must_use]
    pub fn beside(list: membership::Settings) -> Self {
        Self { numbers: u16::MAX - list.numbers, list, sample: 16, window: 512, backoff: 5 }
    }
}

impl<P: Peer> Verdict<P> {
    /// Builds the membership message that applies this verdict, or `None` if the member is not in
    /// `list`.
    ///
    /// Pass the message to `list` with the accused member as its sender. A real member never
    /// accuses itself, so `list` recognises the message as a local verdict.
    #[must_use]
    pub fn message(self, list: &Membership<P>) -> Option<membership::Message<P>> {
        let record = Record::new(self.member, list.member(&self.member)?.incarnation, self.state);
        Some(update(record))
    }
}

impl<P: Peer> RollCall<P> {
    /// Creates the state without a call.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        let (is_busy, uncalled, silent, present, called, late, has_failure, calls_all, next) =
            Default::default();
        Self {
            settings,
            is_busy,
            uncalled,
            silent,
            present,
            called,
            late,
            has_failure,
            calls_all,
            next,
        }
    }

    /// Whether a call is under way. Messages matter only then.
    #[must_use]
    pub fn is_calling(&self) -> bool {
        self.called > 0
    }

    /// Whether more members are unresponsive in the current call than have replied. This node may
    /// then be in a minority. A member counts as unresponsive if it has missed two rounds, or has
    /// failed.
    #[must_use]
    pub fn is_outnumbered(&self) -> bool {
        let undecided = self.silent.values().filter(|probe| probe.misses < 2).count();
        self.called as usize > 2 * self.present.len() + undecided
    }

    /// Whether at least half of the called members have replied. Also true without a call.
    pub fn has_enough_replies(&self) -> bool {
        self.called as usize <= 2 * self.present.len()
    }

    /// Whether this node seems slow, because most replies were late. A mass crash would not explain
    /// that, since the survivors would reply at once.
    fn is_slow(&self) -> bool {
        2 * self.late > self.present.len() as u32
    }

    /// Whether this node should gossip its suspicions: it is not in a small minority, and loses few
    /// messages.
    fn is_credible(&self) -> bool {
        let present = self.present.len() as u32;
        4 * present >= self.called && 4 * self.late < present
    }

    /// Whether the silent members get another round before more are called.
    fn awaits_replies(&self) -> bool {
        let is_sample = self.called <= self.settings.sample && !self.calls_all;
        let tolerated =
            if self.is_slow() { self.settings.list.patience } else { u8::from(is_sample) };
        self.silent.values().any(|probe| probe.misses <= u16::from(tolerated))
    }

    /// How many further members can be called.
    fn next_batch(&self) -> u32 {
        let Settings { sample, window, .. } = self.settings;
        let capacity = window - self.silent.len() as u32;
        sample.max(4 * self.called).min(capacity).min(self.uncalled.len() as u32)
    }

    fn begin_call(&mut self, context: &mut Context<'_, P, Self>) {
        self.is_busy = true;
        self.has_failure = false;
        self.uncalled = context.neighborhood().peers().to_vec();
        self.begin_round(context);
    }

    fn begin_round(&mut self, context: &mut Context<'_, P, Self>) {
        let batch = if self.awaits_replies() { 0 } else { self.next_batch() };
        for _ in 0..batch {
            let member =
                self.uncalled.swap_remove(context.random(self.uncalled.len() as u32) as usize);
            self.silent.insert(
                member,
                Probe { number: self.settings.list.numbers + self.next, misses: 0 },
            );
            self.called += 1;
            self.next = (self.next + 1) % self.settings.numbers;
        }
        for (&to, &Probe { number, misses }) in &self.silent {
            context.send(Kind::Ping { number, prober: None }, &[to]);
            if misses > 0 {
                let relay = context.choose(&self.present, 1);
                context.send(Kind::Relay { number, to }, &relay);
            }
        }
        self.wait(context, 1, Timer::Round);
    }

    fn end_round(&mut self, context: &mut Context<'_, P, Self>) {
        let swim_copes = !self.calls_all && 2 * self.present.len() as u32 >= self.called;
        if !swim_copes {
            self.count_misses(context);
        }
        if swim_copes || self.silent.is_empty() && self.uncalled.is_empty() {
            let Settings { sample, backoff, .. } = self.settings;
            let rest = self.called.div_ceil(sample) + if self.is_slow() { backoff } else { 0 };
            self.wait(context, rest, Timer::Rest);
            let Self { is_busy, has_failure, next, .. } = *self;
            *self = Self { is_busy, has_failure, next, ..Self::new(self.settings.clone()) };
        } else if !self.present.is_empty() || self.next_batch() > 0 {
            self.begin_round(context);
        } else {
            self.wait(context, self.settings.backoff, Timer::Backoff);
        }
    }

    /// Counts a missed round for each silent member, and reports suspicions and failures.
    fn count_misses(&mut self, context: &mut Context<'_, P, Self>) {
        let list = &self.settings.list;
        let view = context.neighborhood();
        let patience = u16::from(list.patience);
        let size = view.peers().len() as u32 + 1;
        let limit = patience + suspicion::time_out(list, size, MAX_CONFIRMATIONS);
        let is_credible = self.is_credible();
        self.silent.retain(|member, _| view.contains(member));
        self.silent.retain(|&member, Probe { misses, .. }| {
            *misses += 1;
            if *misses >= limit {
                self.has_failure = true;
                context.notify(Verdict { member, state: State::Failed });
            } else if *misses >= patience && is_credible {
                context.notify(Verdict { member, state: State::Suspected { confirmations: 0 } });
            }
            *misses < limit
        });
    }

    fn note_present(&mut self, member: P) {
        let Some(Probe { misses, .. }) = self.silent.remove(&member) else { return };
        self.present.push(member);
        self.late += u32::from(misses > 0);
        if misses > 0 && self.is_slow() {
            self.silent.values_mut().for_each(|probe| probe.misses = probe.misses.min(1));
        }
    }

    fn wait(&self, context: &mut Context<'_, P, Self>, periods: u32, timer: Timer) {
        context.set_timer(Ticks(self.settings.list.period.0.saturating_mul(periods)), timer);
    }
}

impl<P: Peer> Protocol<P> for RollCall<P> {
    type Message = Kind<P>;
    type Timer = Timer;
    type Request = Request<P>;
    type Notice = Verdict<P>;

    /// Handles an ack. It is matched by sequence number, since its sender may be a relay.
    fn on_message(&mut self, _: &mut Context<'_, P, Self>, _: P, message: Kind<P>) {
        let Kind::Ack { number, prober: None } = message else { return };
        if let Some((&member, _)) = self.silent.iter().find(|(_, probe)| probe.number == number) {
            self.note_present(member);
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, timer: Timer) {
        match timer {
            Timer::Round => self.end_round(context),
            Timer::Backoff => self.begin_round(context),
            Timer::Rest if self.has_failure || self.calls_all => self.begin_call(context),
            Timer::Rest => self.is_busy = false,
        }
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, request: Request<P>) {
        self.calls_all |= matches!(request, Request::CallAll);
        match request {
            Request::Call | Request::CallAll if self.is_busy => {}
            Request::Call | Request::CallAll => self.begin_call(context),
            Request::Recovered(member) => self.note_present(member),
        }
    }
}
