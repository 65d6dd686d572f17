//! One node, driven step by step.

use rumormill_contract::{Effect, Event, Peer};
use rumormill_protocols::protocols::membership::{
    Kind, Membership, Message, Profile, Record, Settings, State, Timer, Versioned,
};

use super::small;
use crate::common::{Machine, sent, source};

pub(super) const SUSPECTED: State = State::Suspected { confirmations: 0 };
pub(super) const PING: Kind<u32> = Kind::Ping { number: 0, prober: None };

pub(super) type Tested<P = u32> = Machine<P, Membership<P>>;
pub(super) type Effects = Vec<Effect<'static, u32, Membership<u32>>>;

/// Node 0, which knows these members from the start.
pub(super) fn member(neighbors: impl IntoIterator<Item = u32>) -> Tested {
    started(0, neighbors, small())
}

/// A started node with capacity for four other members.
pub(super) fn started<P: Peer>(
    me: P,
    neighbors: impl IntoIterator<Item = P>,
    settings: Settings,
) -> Tested<P> {
    let protocol = Membership::new(settings, Profile::default(), []);
    let mut machine = Machine::with_capacity(me, neighbors, 4, protocol);
    machine.start();
    machine
}

/// Node 0 with capacity for many members, and without pending updates.
pub(super) fn node(others: u32, seeds: &[u32], settings: Settings) -> Tested {
    let protocol = Membership::new(settings, Profile::default(), seeds.iter().copied());
    let mut machine = Machine::with_capacity(0, 1..=others, 200, protocol);
    machine.start();
    gossip(&mut machine);
    machine
}

pub(super) fn alive(peer: u32) -> Record<u32> {
    Record::new(peer, 1, State::Alive)
}

pub(super) fn named<P: Peer>(peer: P, name: &str, version: u32) -> Record<P> {
    let profile = Profile::new(name, []).expect("a profile");
    Record { profile: Some(Versioned { version, profile }), ..Record::new(peer, 1, State::Alive) }
}

pub(super) fn news<P: Peer>(records: impl IntoIterator<Item = Record<P>>) -> Message<P> {
    Message { kind: Kind::News, digest: 0, records: records.into_iter().collect() }
}

pub(super) fn bare(kind: Kind<u32>) -> Message<u32> {
    Message { kind, ..news([]) }
}

pub(super) fn state(machine: &Tested, peer: u32) -> Option<State> {
    machine.node.protocol.member(&peer).map(|member| member.state)
}

pub(super) fn fire(machine: &mut Tested, timer: Timer) -> Effects {
    machine.act(Event::Timer(timer), &mut source(1))
}

pub(super) fn pass_periods(machine: &mut Tested, periods: u32) -> Effects {
    let mut random = source(1);
    (0..periods).flat_map(|_| machine.act(Event::Timer(Timer::Period), &mut random)).collect()
}

/// The ping among these effects: its destination, its number and its records.
pub(super) fn ping_in(effects: &Effects) -> Option<(u32, u16, Vec<Record<u32>>)> {
    sent(effects).into_iter().find_map(|(to, message)| match message.kind {
        Kind::Ping { number, .. } => Some((to[0], number, message.records)),
        _ => None,
    })
}

/// Acknowledges the ping among these effects, if there is one.
pub(super) fn acknowledge(machine: &mut Tested, effects: &Effects) {
    if let Some((to, number, _)) = ping_in(effects) {
        machine.receive(to, bare(Kind::Ack { number, prober: None }));
    }
}

/// Begins a period, and acknowledges its ping in time.
pub(super) fn healthy_period(machine: &mut Tested) -> Effects {
    let effects = fire(machine, Timer::Period);
    acknowledge(machine, &effects);
    effects
}

pub(super) fn only_message(effects: &Effects) -> Message<u32> {
    let [(_, message)] = &sent(effects)[..] else { panic!("{effects:?}") };
    message.clone()
}

/// Member 1 pings the node with `records`. Returns the records in the answer.
pub(super) fn answer(machine: &mut Tested, records: &[Record<u32>]) -> Vec<Record<u32>> {
    let ping = Message { kind: PING, ..news(records.to_vec()) };
    only_message(&machine.receive(1, ping)).records
}

/// Gossips until no update is left. Returns all records that were sent.
pub(super) fn gossip(machine: &mut Tested) -> Vec<Record<u32>> {
    let rounds = (0..100).map_while(|_| sent(&fire(machine, Timer::Beat)).pop());
    rounds.flat_map(|(_, message)| message.records).collect()
}

/// The requests for a list: to which node, and from which position on.
pub(super) fn requests(effects: &Effects) -> Vec<(u32, u32)> {
    let request = |(to, message): (Vec<u32>, Message<u32>)| match message.kind {
        Kind::Ask { at } => Some((to[0], at)),
        _ => None,
    };
    sent(effects).into_iter().filter_map(request).collect()
}

/// The node itself concludes that a member has failed, as after a roll call.
pub(super) fn fail(machine: &mut Tested, peer: u32) -> Effects {
    machine.receive(peer, news([Record::new(peer, 1, State::Failed)]))
}

/// Node 0 of three, which has suspected member 2 for so long that it believes a report of its failure.
pub(super) fn about_to_fail() -> Tested {
    let mut machine = node(2, &[], Settings { suspicion: 3, ..small() });
    machine.receive(1, news([Record::new(2, 1, SUSPECTED)]));
    (0..2).for_each(|_| drop(healthy_period(&mut machine)));
    machine
}
