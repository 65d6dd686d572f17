//! Three replicas under random faults. Each step is checked against the ground truth.

use std::collections::BTreeSet;
use std::mem;

use rumormill_contract::rand::RngExt;
use rumormill_contract::{Effect, Event, Neighborhood, SocketPeer, Ticks};
use rumormill_protocols::protocols::fanout::{Route, Zone};
use rumormill_protocols::protocols::map::{
    Comparison, Dot, Entry, Map, Message, Notice, Replica, Request, Settings, Spread, Timer, Write,
};

use crate::common::{Machine, Source, peer_at, source};

type Protocol = Map<SocketPeer>;

const NODES: usize = 3;
const KEYS: [&str; 6] = ["a", "aa", "ab", "b", "ba", "c"];
const STEPS: u64 = 400;

/// The cases that at least one run must reach, sorted.
pub(super) const CASES: [&str; 5] = ["dropped", "full", "incomplete", "refused", "repaired"];

/// What a node has stored.
#[derive(Clone, Default)]
struct Disk {
    replica: Replica,
    /// The versions that the replica has dropped, and those that its entries have replaced.
    dead: BTreeSet<Dot>,
}

struct Host {
    machine: Machine<SocketPeer, Protocol>,
    armed: BTreeSet<Timer>,
    dead: BTreeSet<Dot>,
    /// How far the node's clock is ahead.
    skew: u64,
}

impl Host {
    fn replica(&self) -> &Replica {
        self.machine.node.protocol.replica()
    }

    fn disk(&self) -> Disk {
        Disk { replica: self.replica().clone(), dead: self.dead.clone() }
    }
}

#[derive(Clone)]
struct Flight {
    from: SocketPeer,
    to: SocketPeer,
    message: Message<SocketPeer>,
}

pub(super) struct Group {
    seed: u64,
    random: Source,
    hosts: Vec<Host>,
    peers: [SocketPeer; NODES],
    in_flight: Vec<Flight>,
    backups: Vec<Disk>,
    /// The node that is cut off. Its messages wait.
    away: Option<SocketPeer>,
    written: Vec<Entry>,
    /// The tombstones and the expired entries. Each excuses the loss of the versions that it
    /// outranks.
    deleted: Vec<Entry>,
    pub(super) sent: Vec<Message<SocketPeer>>,
    pub(super) covered: BTreeSet<&'static str>,
}

fn rank(entry: &Entry) -> (u64, Dot) {
    (entry.stamp(), entry.dot())
}

fn outranks(one: &Entry, other: &Entry) -> bool {
    one.key() == other.key() && rank(one) >= rank(other)
}

impl Group {
    pub(super) fn after_faults(seed: u64) -> Self {
        let mut group = Self {
            seed,
            random: source(seed),
            hosts: Vec::new(),
            peers: std::array::from_fn(|index| peer_at(index as u8, 1)),
            in_flight: Vec::new(),
            backups: vec![Disk::default()],
            away: None,
            written: Vec::new(),
            deleted: Vec::new(),
            sent: Vec::new(),
            covered: BTreeSet::new(),
        };
        for index in 0..NODES {
            let host = group.host(index, Disk::default(), u64::MAX);
            group.hosts.push(host);
            group.handle(index, Event::Start);
        }
        (0..STEPS).for_each(|step| group.step(step));
        group
    }

    fn below(&mut self, limit: usize) -> usize {
        self.random.0.random_range(0..limit)
    }

    fn choose<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())].clone()
    }

    /// Creates a node from its disk. Each incarnation gets new random settings.
    fn host(&mut self, index: usize, Disk { replica, dead }: Disk, capacity: u64) -> Host {
        let mut settings = Settings::every(Ticks(1));
        let fanout = self.choose(&[1, 2]);
        settings.spread = self.choose(&[Spread::Mail { fanout }, Spread::Rumor { fanout }]);
        settings.children = fanout;
        settings.timeout = self.choose(&[1, 3]);
        settings.batch = self.choose(&[1, 200, 10_000]);
        settings.branching = self.choose(&[2, 3, 8]);
        settings.tombstones = self.choose(&[0, 200, 10_000]);
        settings.intervals = self.choose(&[6, 1000, 1000]);
        settings.capacity = capacity;
        let map = Map::new(settings, self.random.0.random(), replica);
        let machine = Machine::new(self.peers[index], self.peers, map);
        Host { machine, armed: BTreeSet::new(), dead, skew: self.choose(&[0, 0, 30, 1_000_000]) }
    }

    fn step(&mut self, step: u64) {
        let (index, key) = (self.below(NODES), self.choose(&KEYS));
        match self.below(200) {
            0..14 => {
                let value = self.choose(&[None, Some(0), Some(200)]).map(|it| vec![0; it].into());
                self.write(index, Write::new(key, value, step / 10 + self.hosts[index].skew));
            }
            14 => {
                self.deleted.extend(self.hosts[index].replica().get(key.as_bytes()).cloned());
                self.handle(index, Event::Request(Request::Expire(key.into())));
            }
            15..18 => self.backups.push(self.hosts[index].disk()),
            18..21 => {
                let (backup, other) = (self.below(self.backups.len()), self.below(NODES));
                let [own, cloned] = [index, other].map(|index| self.hosts[index].disk());
                let disks = [own, cloned, Disk::default(), self.backups[backup].clone()];
                let (disk, capacity) = (self.choose(&disks), self.choose(&[400, u64::MAX]));
                self.restart(index, disk, capacity);
            }
            21..23 => self.away = self.choose(&[None, Some(self.peers[index])]),
            23 => self.handle(index, Event::Request(Request::Synchronized)),
            24..26 => {
                let members = self.peers.map(|peer| (Zone::named(self.choose(&["", "far"])), peer));
                let route = Route::new(Zone::default(), members);
                self.handle(index, Event::Request(Request::Route(route)));
            }
            26..52 => {
                let timer = self.choose(&Vec::from_iter(self.hosts[index].armed.iter().copied()));
                self.fire(index, timer);
            }
            _ if self.in_flight.is_empty() => {}
            _ => self.disturb(),
        }
    }

    /// Delivers, duplicates or loses a message.
    fn disturb(&mut self) {
        let any = self.below(self.in_flight.len());
        let chosen = self.choose(&[any, self.in_flight.len() - 1]);
        let flight = self.in_flight.remove(chosen);
        if self.away.is_some_and(|away| [flight.from, flight.to].contains(&away)) {
            return self.in_flight.insert(0, flight);
        }
        match self.below(10) {
            0 => return,
            1 => self.in_flight.insert(0, flight.clone()),
            _ => {}
        }
        self.deliver(flight);
    }

    /// Without further faults and with enough capacity, the replicas agree and purge their tombstones.
    pub(super) fn converge(&mut self) {
        for _ in 0..100 {
            for index in 0..NODES {
                if self.hosts[index].machine.node.protocol.is_full() {
                    self.restart(index, self.hosts[index].disk(), u64::MAX);
                }
                for timer in self.hosts[index].armed.clone() {
                    self.fire(index, timer);
                }
            }
            while !self.in_flight.is_empty() {
                mem::take(&mut self.in_flight).into_iter().for_each(|flight| self.deliver(flight));
            }
            let first = self.hosts[0].replica();
            let agrees = |host: &Host| {
                host.replica().entries(&[]).eq(first.entries(&[]))
                    && host.replica().seen() == first.seen()
            };
            if first.tombstones() == 0 && self.hosts.iter().all(agrees) {
                return;
            }
        }
        let replicas = Vec::from_iter(self.hosts.iter().map(Host::replica));
        panic!("seed {}: no convergence: {replicas:#?}", self.seed);
    }

    fn restart(&mut self, index: usize, disk: Disk, capacity: u64) {
        self.peers[index] = peer_at(index as u8, self.peers[index].epoch().0 + 1);
        for (host, me) in self.hosts.iter_mut().zip(self.peers) {
            host.machine.node.neighborhood = Neighborhood::of(me, self.peers);
        }
        self.hosts[index] = self.host(index, disk, capacity);
        self.handle(index, Event::Start);
    }

    fn fire(&mut self, index: usize, timer: Timer) {
        self.hosts[index].armed.remove(&timer);
        self.handle(index, Event::Timer(timer));
    }

    fn deliver(&mut self, Flight { from, to, message }: Flight) {
        if let Some(index) = self.peers.iter().position(|peer| *peer == to) {
            self.handle(index, Event::Message { from, message });
        }
    }

    /// Writes at a node, and asserts that the write outranks every version of its key that the node
    /// has seen.
    fn write(&mut self, index: usize, write: Write) {
        let seen = self.hosts[index].replica().seen().clone();
        let entry = match self.act(index, Event::Request(Request::Write(write))).first() {
            Some(Notice::Changed { new: Some(entry), .. }) => entry.clone(),
            Some(Notice::Refused(_)) => return,
            _ => panic!("seed {}: a write has lost on its own node", self.seed),
        };
        let winner = self.written.iter().find(|it| seen.contains(it.dot()) && outranks(it, &entry));
        assert_eq!(winner, None, "seed {}: {entry:?} has lost", self.seed);
        self.deleted.extend(entry.is_tombstone().then(|| entry.clone()));
        self.written.push(entry);
        self.check(index);
    }

    fn handle(&mut self, index: usize, event: Event<SocketPeer, Protocol>) {
        self.act(index, event);
        self.check(index);
    }

    /// Asserts that no dead version has returned, and that a seen version is missing only if
    /// another outranks it.
    fn check(&self, index: usize) {
        let (host, seed) = (&self.hosts[index], self.seed);
        let replica = host.replica();
        let returned = replica.entries(&[]).find(|entry| host.dead.contains(&entry.dot()));
        assert_eq!(returned, None, "seed {seed}: a dead version has returned");
        for entry in self.written.iter().filter(|entry| replica.seen().contains(entry.dot())) {
            let mut winners = replica.get(entry.key()).into_iter().chain(&self.deleted);
            assert!(winners.any(|it| outranks(it, entry)), "seed {seed}: {entry:?} is lost");
        }
    }

    /// Carries out the effects of an event, and returns its notices.
    fn act(&mut self, index: usize, event: Event<SocketPeer, Protocol>) -> Vec<Notice<SocketPeer>> {
        let (host, from, mut notices) = (&mut self.hosts[index], self.peers[index], Vec::new());
        for effect in host.machine.act(event, &mut self.random) {
            match effect {
                Effect::Send { to, message } => {
                    let flight = |&to| Flight { from, to, message: message.clone() };
                    self.in_flight.extend(to.iter().map(flight));
                    self.sent.push(message);
                }
                Effect::Arm { timer, .. } => drop(host.armed.insert(timer)),
                Effect::Disarm { timer } => drop(host.armed.remove(&timer)),
                Effect::Notify(notice) => notices.push(notice),
            }
        }
        for notice in &notices {
            if let Notice::Changed { old, new } = notice {
                host.dead.extend(old.as_ref().map(Entry::dot));
                host.dead.extend(new.as_ref().and_then(Entry::replaces));
            }
        }
        self.covered.extend(notices.iter().filter_map(case));
        self.covered.extend(host.machine.node.protocol.is_full().then_some("full"));
        notices
    }
}

fn case(notice: &Notice<SocketPeer>) -> Option<&'static str> {
    match notice {
        Notice::Changed { new: None, .. } => Some("dropped"),
        Notice::Compared { result: Comparison::Incomplete, .. } => Some("incomplete"),
        Notice::Compared { result: Comparison::Repaired, .. } => Some("repaired"),
        Notice::Refused(_) => Some("refused"),
        _ => None,
    }
}
