//! Clusters that confirm their broadcasts under loss, duplication, delay and restarts. Each notice
//! is compared with what was really delivered.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use rumormill_contract::bytes::Bytes;
use rumormill_contract::rand::RngExt;
use rumormill_contract::reach::{Goal, Millionths, Outcome};
use rumormill_contract::{Effect, Effects, Event, Neighborhood, Node, SocketPeer, Ticks};
use rumormill_protocols::protocols::reach::{Notice as Proof, Progress, RecipientSet};
use rumormill_protocols::protocols::streams;
use rumormill_protocols::stacks::delivery::{Delivery, Message, Notice, Request, Timer};

use super::{all_within, settings};
use crate::common::{Source, peer_at, source};

type Machine = Delivery<SocketPeer>;

/// The faults, in percent.
#[derive(Clone, Copy, Debug)]
struct Faults {
    loss: u32,
    duplicates: u32,
}

enum Scheduled {
    Arrival(SocketPeer, Message<SocketPeer>),
    Due(Timer<SocketPeer>),
}

struct Group {
    nodes: Vec<Node<SocketPeer, Machine>>,
    armed: BTreeMap<(SocketPeer, Timer<SocketPeer>), u64>,
    queue: BTreeMap<(u64, u64), (SocketPeer, Scheduled)>,
    now: u64,
    scheduled: u64,
    faults: Faults,
    chance: Source,
    effects: Effects<SocketPeer, Machine>,
    /// The receiver, the origin and the number of each message that was delivered.
    delivered: BTreeSet<(SocketPeer, SocketPeer, u64)>,
    followed: BTreeMap<(SocketPeer, u64), Progress<SocketPeer>>,
    tickets: u64,
}

impl Group {
    fn new(size: u8, faults: Faults, seed: u64) -> Self {
        let mut group = Self {
            nodes: Vec::new(),
            armed: BTreeMap::new(),
            queue: BTreeMap::new(),
            now: 0,
            scheduled: 0,
            faults,
            chance: source(seed),
            effects: Effects::new(),
            delivered: BTreeSet::new(),
            followed: BTreeMap::new(),
            tickets: 0,
        };
        let lives: Vec<_> = (0..size).map(|index| peer_at(index, 1)).collect();
        for &me in &lives {
            group.nodes.push(machine(me, &lives));
            group.handle(me, Event::Start);
        }
        group
    }

    fn index_of(&self, peer: SocketPeer) -> Option<usize> {
        self.nodes.iter().position(|node| node.me() == peer)
    }

    /// Starts the next incarnation of a node, which knows the other nodes.
    fn restart(&mut self, index: usize) {
        let lives: Vec<_> = self.nodes.iter().map(Node::me).collect();
        let me = peer_at(index as u8, lives[index].epoch().0 + 1);
        self.nodes[index] = machine(me, &lives);
        self.handle(me, Event::Start);
    }

    fn send(&mut self, index: usize, goal: Goal) {
        self.tickets += 1;
        let payload = Bytes::from(format!("message {}", self.tickets));
        let request = Request::send(self.tickets, payload, RecipientSet::Members, goal);
        self.handle(self.nodes[index].me(), Event::Request(request));
    }

    fn run(&mut self, duration: u64) {
        let end = self.now + duration;
        while let Some(next) = self.queue.first_entry().filter(|next| next.key().0 <= end) {
            let ((time, _), (to, due)) = next.remove_entry();
            self.now = time;
            match due {
                Scheduled::Arrival(from, message) => {
                    self.handle(to, Event::Message { from, message });
                }
                Scheduled::Due(timer) => {
                    if self.armed.get(&(to, timer)) == Some(&time) {
                        self.armed.remove(&(to, timer));
                        self.handle(to, Event::Timer(timer));
                    }
                }
            }
        }
        self.now = end;
    }

    fn schedule(&mut self, time: u64, to: SocketPeer, due: Scheduled) {
        self.scheduled += 1;
        self.queue.insert((time, self.scheduled), (to, due));
    }

    fn occurs(&mut self, percent: u32) -> bool {
        self.chance.0.random_range(0..100) < percent
    }

    /// Handles an event, unless its incarnation has ended.
    fn handle(&mut self, me: SocketPeer, event: Event<SocketPeer, Machine>) {
        let Some(index) = self.index_of(me) else { return };
        let mut effects = std::mem::take(&mut self.effects);
        self.nodes[index].handle(event, &mut self.chance, &mut effects);
        assert_eq!(effects.overflow(), 0);
        for effect in effects.drain() {
            match effect {
                Effect::Send { to, message } => {
                    for &to in to.iter() {
                        let copies = 1 + u32::from(self.occurs(self.faults.duplicates));
                        for _ in 0..copies {
                            let time = self.now + self.chance.0.random_range(1..20);
                            if !self.occurs(self.faults.loss) {
                                self.schedule(time, to, Scheduled::Arrival(me, message.clone()));
                            }
                        }
                    }
                }
                Effect::Arm { timer, after: Ticks(after) } => {
                    let deadline = self.now + u64::from(after);
                    self.armed.insert((me, timer), deadline);
                    self.schedule(deadline, me, Scheduled::Due(timer));
                }
                Effect::Disarm { timer } => drop(self.armed.remove(&(me, timer))),
                Effect::Notify(notice) => self.notice(me, notice),
            }
        }
        self.effects = effects;
    }

    fn notice(&mut self, me: SocketPeer, notice: Notice<SocketPeer>) {
        match notice {
            Notice::Broadcast(streams::Notice::Delivered(rumor)) => {
                self.delivered.insert((me, rumor.id.origin, rumor.id.sequence));
            }
            Notice::Broadcast(_) => {}
            Notice::Reach(sent @ Proof::Sent { .. }) => {
                let (ticket, progress) = Progress::begin(&sent).expect("a message was sent");
                assert!(self.followed.insert((me, ticket), progress).is_none());
            }
            Notice::Reach(has @ Proof::Has { ticket, member }) => {
                let progress = self.followed.get_mut(&(me, ticket)).expect("it was sent");
                assert!(progress.reach.silent.contains(&member), "{member} is counted twice");
                assert!(self.delivered.contains(&(member, me, progress.number)), "{member}");
                progress.note(&has);
            }
            Notice::Reach(Proof::Ended { ticket, outcome }) => {
                let progress = self.followed.get_mut(&(me, ticket)).expect("it was sent");
                assert!(progress.outcome.is_none(), "a second outcome");
                let (said, known) = (outcome.reach(), &progress.reach);
                assert_eq!((said.have, said.doubt), (known.have, Millionths::ZERO));
                assert_eq!(said.silent.len(), known.silent.len());
                assert!(said.silent.iter().all(|member| known.silent.contains(member)));
                progress.note(&Proof::Ended { ticket, outcome });
            }
            Notice::Reach(other) => panic!("{other:?}"),
        }
    }

    /// How many confirmations ended as met, missed and open. Panics if one has no outcome.
    fn outcomes(&self) -> [usize; 3] {
        let mut counts = [0; 3];
        for followed in self.followed.values() {
            match followed.outcome.as_ref().expect("an outcome") {
                Outcome::Met(_) => counts[0] += 1,
                Outcome::Missed(_) => counts[1] += 1,
                Outcome::Open(_) => counts[2] += 1,
            }
        }
        counts
    }
}

fn machine(me: SocketPeer, lives: &[SocketPeer]) -> Node<SocketPeer, Machine> {
    let others = lives.iter().copied().filter(|other| other.address() != me.address());
    Node::new(Neighborhood::of(me, others), Delivery::new(crate::streams::settings(), settings()))
}

#[test]
fn without_faults_all_messages_are_met_soon() {
    let mut group = Group::new(30, Faults { loss: 0, duplicates: 0 }, 1);
    for index in 0..30 {
        group.send(index, all_within(5000));
        group.run(3);
    }
    group.run(6000);
    assert_eq!(group.outcomes(), [30, 0, 0]);
}

/// Nine of ten messages must be confirmed, since requests and acknowledgements are retransmitted.
#[test]
fn losses_delay_the_confirmation_and_do_not_prevent_it() {
    let mut group = Group::new(12, Faults { loss: 20, duplicates: 0 }, 2);
    for index in (0..12).cycle().take(60) {
        group.send(index, all_within(10_000));
        group.run(50);
    }
    group.run(20_000);
    let [met, missed, open] = group.outcomes();
    assert!(met >= 54 && missed == 0, "{met} met, {missed} missed, {open} open");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn no_notice_is_false_whatever_is_lost_repeated_and_restarted(
        (loss, duplicates, restarts) in (0..40_u32, 0..40_u32, 0..10_u32),
        share in 1..=1_000_000_u32,
        seed in any::<u64>(),
    ) {
        let mut group = Group::new(6, Faults { loss, duplicates }, seed);
        for index in (0..6).cycle().take(120) {
            if group.occurs(restarts) {
                group.restart((index + 3) % 6);
            }
            group.send(index, Goal { share: Millionths(share), ..all_within(1000) });
            group.run(20);
        }
        group.run(3000);
        let lives: BTreeSet<_> = group.nodes.iter().map(Node::me).collect();
        group.followed.retain(|(sender, _), _| lives.contains(sender));
        let [met, missed, open] = group.outcomes();
        prop_assert!(met + missed + open > 0);
    }
}
