//! The test harness of the currency protocol: a node with a model of the map and of the member list.
//!
//! The model of a replica is the number of each writer's writes that it has. The harness also records
//! what the node has really been shown, for the properties to check.

use std::array;
use std::cell::RefCell;
use std::collections::BTreeSet;

use rumormill_contract::{Context, Neighborhood, Never, Pending, Protocol, Route, Ticks, Wiring};
use rumormill_engine::ModelPeer;
use rumormill_protocols::protocols::currency::synchronization::{self, Replica};
use rumormill_protocols::protocols::currency::{
    Counter, Currency, Message, Notice, Observation, ReplicaState, Request, Settings, Status,
    Watermark,
};
use serde::{Deserialize, Serialize};

use crate::bugs;
use crate::framework::recast;

pub(super) type Machine = Currency<ModelPeer>;
pub(super) type Seeded = bugs::currency::Currency<ModelPeer>;

/// The conclusions of the protocol. They can have seeded bugs, so they are not read from a converted copy.
pub(super) trait Subject: Protocol<ModelPeer> {
    fn concluded_status(&self, members: &Neighborhood<ModelPeer>) -> Status;
    fn is_complete(&self, members: &Neighborhood<ModelPeer>) -> bool;
    /// Whether a leaving node stops now.
    fn stops(&self, gives_up: bool) -> bool;
    /// Whether a node that stops now would report an incomplete replica.
    fn warns(&self) -> bool;
    fn writers(&self) -> Vec<u128>;
}

impl Subject for Machine {
    fn concluded_status(&self, members: &Neighborhood<ModelPeer>) -> Status {
        self.status(members)
    }

    fn is_complete(&self, members: &Neighborhood<ModelPeer>) -> bool {
        self.status(members).is_complete()
    }

    fn stops(&self, gives_up: bool) -> bool {
        self.may_leave() || gives_up && self.is_stalled()
    }

    fn warns(&self) -> bool {
        !self.left_behind().is_empty()
    }

    fn writers(&self) -> Vec<u128> {
        Vec::from_iter(self.surveyed_writers())
    }
}

impl Subject for Seeded {
    fn concluded_status(&self, members: &Neighborhood<ModelPeer>) -> Status {
        recast(&self.status(members))
    }

    fn is_complete(&self, members: &Neighborhood<ModelPeer>) -> bool {
        self.status(members).is_complete()
    }

    fn stops(&self, gives_up: bool) -> bool {
        self.may_leave() || gives_up && self.is_stalled()
    }

    fn warns(&self) -> bool {
        !self.left_behind().is_empty()
    }

    fn writers(&self) -> Vec<u128> {
        Vec::from_iter(self.surveyed_writers())
    }
}

/// The number of writes of each writer. A node's writer id is its index.
pub(super) type Writes = [u8; 4];

/// The id of a writer that has crashed before the model begins.
pub(super) const FORMER: usize = 3;

/// A round of the protocol lasts one tick.
pub(super) const SETTINGS: Settings = Settings {
    synchronization: synchronization::Settings {
        retry: Ticks(2),
        period: Ticks(2),
        timeout: Ticks(12),
    },
    round: Ticks(1),
    grace: 3,
    grace_after_poll: 3,
    search: 5,
    retry: Ticks(2),
    reviews: 2,
    surveys: 1,
    stalled_surveys: 1,
    recent_writers: 1,
};

/// The time between two digests of a node, and between two reviews.
const PERIOD: Ticks = Ticks(2);

/// A node. `X` is `Currency`, or its copy with seeded bugs.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Host<X> {
    machine: X,
    /// The protocol's status after the latest step.
    pub(super) status: Status,
    pub(super) is_complete: bool,
    pub(super) writes: Writes,
    pub(super) phase: Phase,
    pub(super) habits: Habits,
    /// The source of the pass in progress, and what that source had when the pass began.
    pass: Option<(ModelPeer, Writes)>,
    /// The writes of which the node has learned from digests and polls.
    pub(super) shown: Writes,
    /// The number of ticks for which the node has lacked one of the `shown` writes.
    pub(super) lacked_for: u16,
    pub(super) is_skipped: bool,
    /// Whether a writer has polled the node.
    pub(super) is_polled: bool,
    /// The members that share the node's outage, while it lasts.
    side: Option<BTreeSet<ModelPeer>>,
    /// What the other side had when the outage ended. `None` until then.
    pub(super) owed: Option<Writes>,
    /// Whether the node has reported an incomplete replica when it left.
    pub(super) has_warned: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Phase {
    Running,
    Leaving,
    Stopped,
}

/// What a node does by itself. Each habit that is off keeps the model small.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Habits {
    /// The node asks a random member for a digest in each period.
    pub(super) asks: bool,
    /// The node's writes wait on its slow link. It serves no pass, and polls in each period.
    pub(super) is_slow_writer: bool,
    /// The node answers no digest.
    pub(super) is_mute: bool,
    /// When the node leaves, each writer has just been busy.
    pub(super) has_busy_writers: bool,
    /// The node tells the protocol whose writes arrive.
    pub(super) notes_arrivals: bool,
    /// A member that reports to be catching up may be declared failed at once.
    pub(super) loses_members: bool,
    /// When the node leaves, it gives up if no member fetches. It would then report the loss.
    pub(super) gives_up: bool,
    /// The number of ticks that the node's passes take.
    pub(super) pass_ticks: u8,
    /// The number of messages that the network can lose.
    pub(super) losses: u8,
}

/// What happens to a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Step {
    /// A request of the code around the protocol.
    Tell(Request<ModelPeer>),
    /// The node is told that it was skipped, and that this many writes of the former writer are due.
    Lag(u8),
    /// The node writes, and sends the write to all members.
    Write,
    /// The node writes, skips this member, and polls it.
    WriteSkipping(ModelPeer),
    /// The node is cut off from all but these members.
    CutOff(BTreeSet<ModelPeer>),
    /// The node writes during an outage, which ends a tick later.
    WriteAndHeal,
    Crash,
    Leave,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Datagram {
    Currency(Message),
    Write(Writes),
    Ask {
        is_explicit: bool,
    },
    Digest {
        writes: Writes,
        is_complete: bool,
        is_explicit: bool,
    },
    Fetch,
    Entries,
    /// Stands for the member list, which finds that the sender has failed or left.
    Gone,
    /// Stands for the member list, which finds the outage over. The sender then had these writes.
    Healed(Writes),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Timer<T> {
    Currency(T),
    Period,
    /// Counts `lacked_for`.
    Lack,
    /// The pass fetches its entries.
    Fetch,
    /// The pass times out.
    Timeout,
    Heal,
}

type Cx<'a, X> = Context<'a, ModelPeer, Host<X>>;

/// Whether `writes` includes all of `others`.
pub(super) fn includes(writes: Writes, others: Writes) -> bool {
    writes.iter().zip(others).all(|(own, other)| *own >= other)
}

fn union(writes: Writes, others: Writes) -> Writes {
    array::from_fn(|writer| writes[writer].max(others[writer]))
}

fn count(writes: Writes, counter: Counter) -> u64 {
    match counter {
        Counter::All => writes.iter().sum::<u8>().into(),
        Counter::Writer(writer) | Counter::Run { writer, .. } => writes[writer as usize].into(),
    }
}

fn poll(writer: usize, due: u8, written: u8) -> Message {
    let watermark = Watermark { writer: writer as u128, due: due.into(), written: written.into() };
    Message::Poll { watermark, is_survey: false }
}

impl<X: Subject> Host<X> {
    pub(super) fn is_cut_off(&self) -> bool {
        self.side.is_some()
    }

    pub(super) fn new(me: u8, writes: Writes) -> Self {
        Self {
            machine: recast(&Machine::new(SETTINGS, me.into())),
            status: Status::Unsynchronized,
            is_complete: false,
            writes,
            phase: Phase::Running,
            habits: Habits { pass_ticks: 1, ..Habits::default() },
            pass: None,
            shown: Writes::default(),
            lacked_for: 0,
            is_skipped: false,
            is_polled: false,
            side: None,
            owed: None,
            has_warned: false,
        }
    }

    fn machine(&self) -> Machine {
        recast(&self.machine)
    }

    /// Runs a handler of the protocol, and carries out its notices.
    fn step(
        &mut self,
        context: &mut Cx<'_, X>,
        handler: impl FnOnce(&mut X, &mut Context<'_, ModelPeer, X>),
    ) {
        let notices = RefCell::new(Vec::<Notice<ModelPeer>>::new());
        let route = |notice| {
            notices.borrow_mut().push(recast(&notice));
            Route::Nowhere
        };
        let message = |it| Datagram::Currency(recast(&it));
        let wiring = Wiring { message, timer: Timer::Currency, route };
        context.layer(&mut Pending::new(), wiring, |context| handler(&mut self.machine, context));
        for notice in notices.into_inner() {
            match notice {
                Notice::Digest(peer) => context.send(Datagram::Ask { is_explicit: false }, &[peer]),
                Notice::Compare(peer) => context.send(Datagram::Ask { is_explicit: true }, &[peer]),
                Notice::Abandon => _ = self.end_pass(context),
            }
        }
    }

    fn tell(&mut self, context: &mut Cx<'_, X>, request: Request<ModelPeer>) {
        self.step(context, |machine, context| machine.on_request(context, recast(&request)));
    }

    /// Reports the counts that the protocol watches, and those of these `writers`.
    fn observe(&mut self, context: &mut Cx<'_, X>, writers: &[u128]) {
        let machine = self.machine();
        let counters = machine.counters().chain(writers.iter().copied().map(Counter::Writer));
        let counts = counters.map(|it| (it, count(self.writes, it))).collect();
        let is_leaving = self.phase == Phase::Leaving;
        self.tell(context, Request::Observe(Observation { counts, is_full: false, is_leaving }));
    }

    fn on_currency(&mut self, context: &mut Cx<'_, X>, from: ModelPeer, message: Message) {
        if let Message::Poll { watermark, is_survey } = message {
            self.is_polled |= !is_survey;
            self.observe(context, &[watermark.writer]);
            let mut due = Writes::default();
            due[watermark.writer as usize] = watermark.due as u8;
            self.show(context, due);
        }
        self.is_skipped |= message == Message::Skipped;
        self.step(context, |machine, context| machine.on_message(context, from, recast(&message)));
        if let Message::Report { report, .. } = message
            && report.replica == ReplicaState::CatchingUp
            && self.habits.loses_members
            && context.random(2) == 1
        {
            self.tell(context, Request::Member { id: from, is_surveyed: false, has_failed: true });
        }
    }

    fn receive(&mut self, context: &mut Cx<'_, X>, writes: Writes) {
        for (writer, count) in writes.into_iter().enumerate() {
            if self.habits.notes_arrivals && self.writes[writer] < count {
                self.tell(context, Request::Arrived(writer as u128));
            }
        }
        self.writes = union(self.writes, writes);
    }

    fn show(&mut self, context: &mut Cx<'_, X>, writes: Writes) {
        if includes(self.writes, self.shown) && !includes(self.writes, writes) {
            self.shown = writes;
            context.set_timer(Ticks(1), Timer::Lack);
        }
    }

    fn on_digest(
        &mut self,
        context: &mut Cx<'_, X>,
        from: ModelPeer,
        writes: Writes,
        (is_complete, is_explicit): (bool, bool),
    ) {
        let seen = if is_explicit { 0 } else { count(writes, Counter::All) };
        self.tell(context, Request::Digest { from, seen, is_complete });
        let is_ahead = writes != self.writes && includes(self.writes, writes);
        if self.pass.is_some() || is_ahead && !is_explicit {
            return;
        }
        self.tell(context, Request::Began { source: from, is_complete });
        if writes == self.writes {
            return self.tell(context, Request::Finished);
        }
        self.show(context, writes);
        self.pass = Some((from, writes));
        context.set_timer(Ticks(self.habits.pass_ticks.into()), Timer::Fetch);
        let lacking = (0..writes.len()).filter(|writer| self.writes[*writer] < writes[*writer]);
        let run = |it: usize| (Counter::Run { writer: it as u128, first: 0 }, writes[it].into());
        self.tell(context, Request::Lacks(lacking.map(run).collect()));
    }

    fn end_pass(&mut self, context: &mut Cx<'_, X>) -> Option<Writes> {
        context.cancel_timer(Timer::Fetch);
        context.cancel_timer(Timer::Timeout);
        self.pass.take().map(|(_, writes)| writes)
    }

    fn on_period(&mut self, context: &mut Cx<'_, X>) {
        let machine = self.machine();
        let me = usize::from(context.me().0);
        if self.habits.is_slow_writer {
            context.send_to_all(Datagram::Currency(poll(me, 0, self.writes[me])));
        }
        if self.habits.asks && self.pass.is_none() {
            context.send_to_neighbors(Datagram::Ask { is_explicit: false }, 1);
        }
        let is_recovering = self.owed.is_some() && machine.has_outage();
        if is_recovering {
            self.tell(context, Request::Reconnected { awaits_members: false });
        }
        if !machine.is_synchronized() && machine.synchronization().is_due() {
            let source = self.pass.map(|(source, _)| source);
            let replica = Replica {
                source,
                is_full: false,
                sees_the_cluster: !self.is_cut_off(),
                may_be_found: false,
                zone: None,
            };
            self.tell(context, Request::Synchronize(synchronization::Request::Attempt(replica)));
        }
        let is_active = self.habits.asks || self.habits.is_slow_writer;
        if is_active || is_recovering || !machine.is_synchronized() {
            context.set_timer(PERIOD, Timer::Period);
        }
    }

    fn on_healed(&mut self, context: &mut Cx<'_, X>, owed: Writes) {
        if let Some(side) = self.side.take() {
            self.owed = Some(owed);
            self.tell(context, Request::CutOff { is_certain: true, side });
            self.tell(context, Request::Reconnected { awaits_members: false });
            context.set_timer(PERIOD, Timer::Period);
        }
    }

    fn write(&mut self, context: &mut Cx<'_, X>) -> Datagram {
        let me = usize::from(context.me().0);
        self.writes[me] += 1;
        let mut own = Writes::default();
        own[me] = self.writes[me];
        Datagram::Write(own)
    }

    fn leave(&mut self, context: &mut Cx<'_, X>) {
        self.phase = Phase::Leaving;
        let me = u128::from(context.me().0);
        let is_busy = |it: &u128| self.habits.has_busy_writers && self.writes[*it as usize] > 0;
        let busy = Vec::from_iter((0..4).filter(is_busy));
        let is_busy = busy.contains(&me);
        for writer in busy.into_iter().filter(|it| *it != me) {
            self.tell(context, Request::Busy(writer));
        }
        let mut writers = self.machine.writers();
        writers.push(me);
        self.observe(context, &writers);
        let members = context.neighborhood().peers().to_vec();
        self.tell(context, Request::Leave { members, is_busy, follows_busy_writer: true });
    }

    /// The member list is reliable, so its stand-ins are sent more often than messages can be lost.
    fn announce(&self, context: &mut Cx<'_, X>, datagram: Datagram) {
        (0..=self.habits.losses).for_each(|_| context.send_to_all(datagram));
    }

    fn stop(&mut self, context: &mut Cx<'_, X>) {
        self.tell(context, Request::Close);
        self.announce(context, Datagram::Gone);
        *self = Self { phase: Phase::Stopped, ..Self::new(0, Writes::default()) };
    }

    /// Ends each step: reports the counts, and lets a leaving node stop.
    fn conclude(&mut self, context: &mut Cx<'_, X>) {
        if self.phase == Phase::Stopped {
            return;
        }
        self.observe(context, &[]);
        self.status = self.machine.concluded_status(context.neighborhood());
        self.is_complete = self.machine.is_complete(context.neighborhood());
        if self.shown != Writes::default() && includes(self.writes, self.shown) {
            self.shown = Writes::default();
            self.lacked_for = 0;
            context.cancel_timer(Timer::Lack);
        }
        if self.phase == Phase::Leaving && self.machine.stops(self.habits.gives_up) {
            let has_warned = self.machine.warns();
            self.stop(context);
            self.has_warned = has_warned;
        }
    }
}

impl<X: Subject> Protocol<ModelPeer> for Host<X> {
    type Message = Datagram;
    type Timer = Timer<X::Timer>;
    type Request = Step;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Cx<'_, X>) {
        context.set_timer(Ticks(1), Timer::Period);
    }

    fn on_message(&mut self, context: &mut Cx<'_, X>, from: ModelPeer, datagram: Datagram) {
        match datagram {
            _ if self.phase == Phase::Stopped => {}
            Datagram::Currency(message) => self.on_currency(context, from, message),
            Datagram::Write(writes) => self.receive(context, writes),
            Datagram::Ask { .. } if self.habits.is_mute => {}
            Datagram::Ask { is_explicit } => {
                let Self { writes, is_complete, .. } = *self;
                let digest = Datagram::Digest { writes, is_complete, is_explicit };
                context.send(digest, &[from]);
            }
            Datagram::Digest { writes, is_complete, is_explicit } => {
                self.on_digest(context, from, writes, (is_complete, is_explicit))
            }
            Datagram::Fetch if self.habits.is_slow_writer => {}
            Datagram::Fetch => {
                self.tell(context, Request::Fetched);
                context.send(Datagram::Entries, &[from]);
            }
            Datagram::Entries => {
                if let Some(writes) = self.end_pass(context) {
                    self.receive(context, writes);
                    self.observe(context, &[]);
                    self.tell(context, Request::Finished);
                }
            }
            Datagram::Gone => {
                context.remove_neighbor(from);
                self.tell(
                    context,
                    Request::Member { id: from, is_surveyed: false, has_failed: false },
                );
            }
            Datagram::Healed(owed) => self.on_healed(context, owed),
        }
        self.conclude(context);
    }

    fn on_timer(&mut self, context: &mut Cx<'_, X>, timer: Self::Timer) {
        match timer {
            _ if self.phase == Phase::Stopped => {}
            Timer::Currency(timer) => {
                self.step(context, |machine, context| machine.on_timer(context, timer))
            }
            Timer::Period => self.on_period(context),
            Timer::Lack => {
                self.lacked_for += 1;
                if self.lacked_for <= SETTINGS.grace {
                    context.set_timer(Ticks(1), Timer::Lack);
                }
            }
            Timer::Fetch => {
                context.send(Datagram::Fetch, self.pass.map(|(source, _)| source).as_slice());
                context.set_timer(Ticks(1), Timer::Timeout);
            }
            Timer::Timeout => {
                self.end_pass(context);
                self.tell(context, Request::Failed);
            }
            Timer::Heal => {
                self.announce(context, Datagram::Healed(self.writes));
                self.on_healed(context, Writes::default());
            }
        }
        self.conclude(context);
    }

    fn on_request(&mut self, context: &mut Cx<'_, X>, step: Step) {
        match step {
            _ if self.phase == Phase::Stopped => {}
            Step::Tell(request) => self.tell(context, request),
            Step::Lag(due) => {
                let former = ModelPeer(FORMER as u8);
                self.on_currency(context, former, Message::Skipped);
                self.on_currency(context, former, poll(FORMER, due, due));
            }
            Step::Write => {
                let write = self.write(context);
                context.send_to_all(write);
            }
            Step::WriteSkipping(skipped) => {
                let write = self.write(context);
                let me = usize::from(context.me().0);
                let mut others = BTreeSet::from_iter(context.neighborhood().peers().to_vec());
                others.remove(&skipped);
                context.send(write, &Vec::from_iter(others));
                for message in [Message::Skipped, poll(me, self.writes[me], self.writes[me])] {
                    context.send(Datagram::Currency(message), &[skipped]);
                }
            }
            Step::CutOff(side) => {
                self.side = Some(side.clone());
                self.tell(context, Request::CutOff { is_certain: true, side });
            }
            Step::WriteAndHeal => {
                self.write(context);
                context.set_timer(Ticks(1), Timer::Heal);
            }
            Step::Crash => self.stop(context),
            Step::Leave => self.leave(context),
        }
        self.conclude(context);
    }
}
