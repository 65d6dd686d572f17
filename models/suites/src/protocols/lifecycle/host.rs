//! The test harness for the `Lifecycle` state machine, which handles joining and leaving. The
//! harness connects it to a simplified member list, as `Endpoint` does with the real one. It also
//! records what really happened, for the properties to check.
//!
//! A node joins by copying the member list of a *seed*. A *client* copies the list without becoming
//! a member.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_contract::{
    Bias, Context, Effect, Effects, Event, Never, Node, Peer, Positions, Protocol, Randomness,
    Ticks,
};
use rumormill_engine::ModelPeer;
use rumormill_protocols::protocols::lifecycle::{
    self, Flush, Lifecycle, Notice, Recall, Request, Role, Work,
};
use serde::{Deserialize, Serialize};

use super::list::{Id, MemberList, State};
use super::process::{BALANCER, Process, first};
use crate::framework::recast;

pub(super) type Machine = Lifecycle<Id>;

/// A delay that stands for infinity: the harness never arms a timer with this delay.
pub(super) const NEVER: Ticks = Ticks(u32::MAX);

/// One node of the model. `X` is the life cycle, or its copy with seeded bugs.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Host<X: Protocol<Id>> {
    pub(super) process: Process,
    node: Node<Id, X>,
    pub(super) list: MemberList,
    /// Whether nodes can restart in this model.
    pub(super) may_restart: bool,
    /// Whether the member list probes the other members in each period.
    pub(super) is_probing: bool,
    /// Whether the node has already joined in the model's initial state.
    pub(super) is_established: bool,
    /// Whether the node starts without its seeds' addresses, as if it were waiting for a DNS
    /// lookup.
    is_resolving: bool,
    pub(super) has_joined: bool,
    /// Whether this node is a client, and has copied its list from a node that had not joined yet.
    pub(super) has_copied_unjoined: bool,
    /// The number of messages that this node has broadcast. Only one node per model broadcasts.
    pub(super) sent: u64,
    /// The number of broadcast messages that this node has received.
    pub(super) received: u64,
    /// The other live members at the time of this node's last broadcast.
    pub(super) recipients: BTreeSet<Id>,
    pub(super) phase: Phase,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Phase {
    Running,
    Flushing,
    Left,
    Aborted,
}

/// What the application does.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Step {
    Broadcast,
    Leave {
        timeout: Ticks,
    },
    Abort,
    /// The names of the seeds are resolved.
    Resolve,
    /// Appends a letter to the node's name.
    Rename,
    /// The node resumes after a long pause.
    Resume,
    /// An operator tells the node to forget this member. Has no effect if the member is listed.
    Forget(Id),
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Datagram {
    from: Id,
    to: Id,
    /// The sender's name. `None` if the sender is a client.
    record: Option<String>,
    message: Message,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Message {
    Lifecycle(lifecycle::Message<Id>),
    /// A copy of the sender's list of live members. `has_joined` says whether the sender has
    /// joined; only the properties use it.
    Page {
        members: BTreeMap<Id, String>,
        is_complete: bool,
        has_joined: bool,
    },
    /// An attempt to reconnect with the given member. The sender either lists that member as
    /// failed, or remembers it from before its own restart.
    Recall(Id, Recall),
    /// A probe, from which the receiver learns of the sender at once. In the real protocol, that
    /// takes up to two round trips.
    Probe,
    /// Tells the prober that its probe of this member has failed. The model uses this message
    /// instead of a timeout.
    Unanswered(Id),
    Left,
    /// Carries all of the sender's broadcast messages up to this count.
    Broadcast(u64),
    /// Asks for a retransmission of the broadcast messages.
    Missing,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Timer {
    Lifecycle(lifecycle::Timer),
    Period,
}

const FETCH: Message = Message::Lifecycle(lifecycle::Message::Fetch);

type Cx<'a, X> = Context<'a, ModelPeer, Host<X>>;

impl<X: Protocol<Id>> Host<X> {
    pub(super) fn new(process: Process) -> Self {
        let list = MemberList::new(process.id, &process.name, &process.seeds);
        Self {
            node: Node::new(list.view(), recast(&Machine::new(process.settings()))),
            process,
            list,
            may_restart: false,
            is_probing: false,
            is_established: false,
            is_resolving: false,
            has_joined: false,
            has_copied_unjoined: false,
            sent: 0,
            received: 0,
            recipients: BTreeSet::new(),
            phase: Phase::Running,
        }
    }

    /// Creates a node that learns its seeds only by [`Step::Resolve`].
    pub(super) fn resolving(process: Process) -> Self {
        Self {
            list: MemberList::new(process.id, &process.name, &[]),
            is_resolving: true,
            ..Self::new(process)
        }
    }

    pub(super) fn machine(&self) -> Machine {
        recast(&self.node.protocol)
    }

    /// Runs one event and its effects. Returns whether the machine accepted a `Message::Page` or a
    /// `Message::Recall`.
    fn handle(&mut self, context: &mut Cx<'_, X>, event: Event<Id, Machine>) -> bool {
        let mut effects = Effects::new();
        self.node.handle(recast(&event), &mut Draws(context), &mut effects);
        let mut is_accepted = false;
        for effect in effects.drain() {
            match recast::<_, Effect<'_, Id, Machine>>(&effect) {
                Effect::Send { to, .. } if *to == [BALANCER] => self.look_up(context),
                Effect::Send { to, message } => {
                    to.iter().for_each(|to| self.send(context, *to, Message::Lifecycle(message)));
                }
                Effect::Arm { after: NEVER, .. } => {}
                Effect::Arm { timer, after } => context.set_timer(after, Timer::Lifecycle(timer)),
                Effect::Disarm { timer } => context.cancel_timer(Timer::Lifecycle(timer)),
                Effect::Notify(Notice::Accepted { .. }) => is_accepted = true,
                Effect::Notify(notice) => self.on_notice(context, notice),
            }
        }
        is_accepted
    }

    fn observe(&mut self, context: &mut Cx<'_, X>) {
        self.node.neighborhood = self.list.view();
        self.handle(context, Event::Request(Request::Observe(self.list.observation())));
    }

    fn request(&mut self, context: &mut Cx<'_, X>, request: Request<Id>) -> bool {
        self.observe(context);
        self.handle(context, Event::Request(request))
    }

    /// Lets a join or a departure that is in progress take its next step. Called after every input.
    fn proceed(&mut self, context: &mut Cx<'_, X>) {
        self.observe(context);
        if self.machine().is_in_transition() {
            let work = Work { is_flushed: true, ..Work::default() };
            self.handle(context, Event::Request(Request::Continue(work)));
        }
    }

    fn on_notice(&mut self, context: &mut Cx<'_, X>, notice: Notice<Id>) {
        match notice {
            Notice::Contacts(contacts) => self.list.contacts = contacts,
            Notice::Joined => {
                self.has_joined = true;
                self.request(context, self.list.review());
                self.proceed(context);
            }
            Notice::Leave => {
                self.phase = Phase::Left;
                context.cancel_timer(Timer::Period);
                self.list.others().for_each(|member| self.send(context, member, Message::Left));
            }
            Notice::Accepted { .. }
            | Notice::OtherCluster(_)
            | Notice::Refreshed { .. }
            | Notice::Flush => {}
        }
    }

    /// Sends a datagram.
    ///
    /// On a real network, a datagram reaches whichever process now has the address. The model
    /// checker instead treats the original and the restarted process as different receivers.
    /// Probes, and messages to a bare address, are therefore sent to both.
    fn send(&self, context: &mut Cx<'_, X>, to: Id, message: Message) {
        let Process { id: from, role, ref name, .. } = self.process;
        let record = (role == Role::Member).then(|| name.clone());
        let lives = match to.address.next_life().filter(|_| self.may_restart) {
            Some(second) if to.is_contact() || message == Message::Probe => {
                vec![to.address, second]
            }
            Some(second) if to != first(to.address.place()) => vec![second],
            _ => vec![to.address],
        };
        context.send(Datagram { from, to, record, message }, &lives);
    }

    /// Models a lookup of the virtual seed. Any of its backends answers, without delay.
    fn look_up(&mut self, context: &mut Cx<'_, X>) {
        for node in context.choose(&self.process.backends, 1) {
            self.request(context, Request::Answered { seed: BALANCER, node });
        }
    }

    /// Models one period of the membership protocol: contacts the seeds and the failed members, and
    /// fetches a member's list while the node's own list is incomplete.
    fn pass_period(&mut self, context: &mut Cx<'_, X>) {
        context.set_timer(Ticks(1), Timer::Period);
        self.request(context, self.list.review());
        self.request(context, self.list.namesakes());
        let recall = |(id, name), is_remembered| {
            Message::Recall(id, Recall { name: Some(name), is_remembered })
        };
        let Machine { seeds, remembered, .. } = &self.machine();
        // The life cycle itself repeats the lookup until the node has joined. Further lookups would only add states.
        if seeds.contains(&BALANCER) && seeds.backend(&BALANCER).is_none() {
            self.look_up(context);
        }
        for &contact in self.list.contacts.iter().filter(|it| **it != BALANCER) {
            let sought = remembered.at(&contact).filter(|_| !seeds.contains(&contact));
            if self.list.at(contact).is_none_or(|(_, state)| state != State::Alive) {
                self.send(
                    context,
                    contact,
                    sought.map_or(FETCH, |it| recall((it.id, it.name.clone()), true)),
                );
            }
        }
        for member in self.list.in_state(State::Failed) {
            self.send(context, member.0.to_contact(), recall(member, false));
        }
        for member in self.list.others() {
            if !self.list.is_complete {
                self.send(context, member, FETCH);
            }
            if self.is_probing {
                self.send(context, member, Message::Probe);
            }
        }
    }

    fn receive(&mut self, context: &mut Cx<'_, X>, datagram: Datagram) {
        use lifecycle::Message::{Announce, Fetch, Flush, Flushed};
        let Datagram { from, record, message, .. } = datagram;
        let sender = record.map(|name| (from, name));
        match message {
            Message::Lifecycle(Fetch) => self.serve(context, from, sender),
            Message::Lifecycle(Flush { next }) if next < self.received => {
                self.send(context, from, Message::Lifecycle(Flushed { next: self.received }));
            }
            Message::Lifecycle(Flush { .. }) => self.send(context, from, Message::Missing),
            Message::Lifecycle(message) => {
                self.observe(context);
                self.handle(context, Event::Message { from, message });
                self.merge(context, sender.filter(|_| message == Announce));
            }
            Message::Page { members, is_complete, has_joined } => {
                if self.request(context, Request::Page { from, is_last: true, is_complete }) {
                    self.list.is_complete |= is_complete || self.process.role == Role::Member;
                    self.has_copied_unjoined |= !has_joined && self.process.role != Role::Member;
                    self.merge(context, members);
                }
            }
            Message::Recall(sought, recall) => {
                let is_remembered = recall.is_remembered;
                if sought == self.process.id || self.request(context, Request::Recall(from, recall))
                {
                    match is_remembered {
                        true => self.serve(context, from, sender),
                        false => self.send(context, from, FETCH),
                    }
                }
            }
            Message::Probe => self.merge(context, sender),
            Message::Unanswered(member) => self.depart(context, member, State::Failed),
            Message::Left => {
                self.request(context, Request::Left(from));
                self.depart(context, from, State::Left);
            }
            Message::Broadcast(count) => self.received = self.received.max(count),
            Message::Missing => self.send(context, from, Message::Broadcast(self.sent)),
        }
    }

    /// Answers a request for the list.
    fn serve(&mut self, context: &mut Cx<'_, X>, to: Id, record: Option<(Id, String)>) {
        self.merge(context, record);
        if self.phase != Phase::Left {
            let members = self.list.in_state(State::Alive).collect();
            let has_joined = self.has_joined || self.process.seeds.is_empty();
            let is_complete = self.list.is_complete;
            self.send(context, to, Message::Page { members, is_complete, has_joined });
        }
    }

    fn merge(&mut self, context: &mut Cx<'_, X>, records: impl IntoIterator<Item = (Id, String)>) {
        let changes = records.into_iter().flat_map(|(member, name)| self.list.add(member, name));
        for change in Vec::from_iter(changes) {
            self.request(context, change);
        }
    }

    fn depart(&mut self, context: &mut Cx<'_, X>, member: Id, state: State) {
        if let Some(change) = self.list.depart(member, state) {
            self.request(context, change);
        }
    }

    fn is_closed(&self) -> bool {
        self.phase >= Phase::Left && self.machine().leaving.is_closed()
    }
}

impl<X: Protocol<Id>> Protocol<ModelPeer> for Host<X> {
    type Message = Datagram;
    type Timer = Timer;
    type Request = Step;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Cx<'_, X>) {
        if !self.is_established {
            let Process { seeds, remembered, .. } = self.process.clone();
            let seeds = if self.is_resolving { Vec::new() } else { seeds };
            let start = Request::Start { seeds, remembered, unlisted: [].into() };
            self.handle(context, Event::Request(start));
        }
        if self.is_resolving {
            self.request(context, Request::ExpectSeeds);
        }
        self.request(context, self.list.review());
        context.set_timer(Ticks(1), Timer::Period);
        self.proceed(context);
    }

    fn on_message(&mut self, context: &mut Cx<'_, X>, _: ModelPeer, datagram: Datagram) {
        if self.is_closed() {
            return;
        } else if datagram.to.is_contact() || datagram.to == self.process.id {
            self.receive(context, datagram);
        } else if self.process.id.supersedes(&datagram.to) {
            self.request(context, Request::Sought { is_certain: true });
            if datagram.message == Message::Probe {
                self.send(context, datagram.from, Message::Unanswered(datagram.to));
            }
        }
        self.proceed(context);
    }

    fn on_timer(&mut self, context: &mut Cx<'_, X>, timer: Timer) {
        match timer {
            _ if self.is_closed() => return,
            Timer::Period => self.pass_period(context),
            Timer::Lifecycle(timer) => {
                self.observe(context);
                self.handle(context, Event::Timer(timer));
            }
        }
        self.proceed(context);
    }

    fn on_request(&mut self, context: &mut Cx<'_, X>, step: Step) {
        match step {
            Step::Abort if self.phase < Phase::Left => {
                self.phase = Phase::Aborted;
                self.request(context, Request::Close);
            }
            Step::Abort => return,
            _ if self.phase != Phase::Running => return,
            Step::Resolve => _ = self.request(context, Request::Seeds(self.process.seeds.clone())),
            Step::Resume => _ = self.request(context, Request::Resume),
            Step::Forget(member) if self.list.has(member) => {}
            Step::Forget(member) => {
                self.process.remembered.retain(|(id, _)| *id != member);
                self.request(context, Request::Forget(member));
            }
            Step::Rename => {
                self.process.name.push('x');
                self.request(context, Request::Rename(self.process.name.clone()));
            }
            Step::Broadcast => {
                self.sent += 1;
                self.recipients = self.list.others().collect();
                self.request(context, Request::Sent);
                for &member in &self.recipients {
                    self.send(context, member, Message::Broadcast(self.sent));
                }
            }
            Step::Leave { timeout } => {
                self.phase = Phase::Flushing;
                let flush =
                    Flush { messages: self.sent, is_offered: self.sent > 0, ..Flush::default() };
                self.request(context, Request::Leave { flush, timeout });
            }
        }
        self.proceed(context);
    }
}

/// A source of randomness that lets the model checker explore the machine's random choices.
struct Draws<'a, 'b, X: Protocol<Id>>(&'a mut Cx<'b, X>);

impl<X: Protocol<Id>> Randomness for Draws<'_, '_, X> {
    fn below(&mut self, outcomes: u32) -> u32 {
        self.0.random(outcomes)
    }

    fn subset(&mut self, size: usize, of: u32) -> Positions {
        self.0.choose(&Vec::from_iter(0..of), size)
    }

    fn coin(&mut self, bias: Bias) -> bool {
        self.0.flip(bias)
    }
}
