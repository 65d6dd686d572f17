//! A simulated cluster for the membership protocol, with delays, losses and partitions.

use std::collections::BTreeMap;

use rumormill_contract::rand::RngExt;
use rumormill_contract::{Effect, Effects, Event, Neighborhood, Node};
use rumormill_protocols::protocols::membership::{
    Cause, Membership, Message, Notice, Profile, Request, Settings, State, Timer,
};

use crate::common::{Source, sorted, source};
use crate::counting::allocations;

pub(super) struct Group {
    pub(super) settings: Settings,
    pub(super) members: BTreeMap<u32, Process>,
    /// The maximum number of other members that a node lists.
    pub(super) capacity: u32,
    /// The percentage of the messages that are lost.
    pub(super) loss: u32,
    /// Messages between nodes below this number and the others are lost.
    pub(super) split: Option<u32>,
    /// Messages from the first of these nodes to the second are lost.
    pub(super) cut: Option<(u32, u32)>,
    /// A paused node, and the time at which it resumes.
    pub(super) paused: Option<(u32, u64)>,
    /// Nodes below this number read each message 0.5 to 2.5 s late.
    pub(super) starved: u32,
    pub(super) now: u64,
    pub(super) sent: u64,
    /// The total number of records in the sent messages.
    pub(super) records: u64,
    /// How often the nodes have allocated memory.
    pub(super) allocated: usize,
    queue: BTreeMap<(u64, u64), (u32, Scheduled)>,
    scheduled: u64,
    chance: Source,
    effects: Effects<u32, Membership<u32>>,
}

pub(super) struct Process {
    pub(super) node: Node<u32, Membership<u32>>,
    pub(super) notices: Vec<Notice<u32>>,
    armed: BTreeMap<Timer, u64>,
}

enum Scheduled {
    Arrival(u32, Message<u32>),
    Due(Timer),
}

impl Group {
    pub(super) fn new(settings: Settings, seed: u64) -> Self {
        Self {
            settings,
            members: BTreeMap::new(),
            capacity: 2000,
            loss: 0,
            split: None,
            cut: None,
            paused: None,
            starved: 0,
            now: 0,
            sent: 0,
            records: 0,
            allocated: 0,
            queue: BTreeMap::new(),
            scheduled: 0,
            chance: source(seed),
            effects: Effects::new(),
        }
    }

    /// A cluster of `size` nodes that have joined through the first one within a second.
    pub(super) fn joined(size: u32, seed: u64) -> Self {
        let mut group = Self::new(Settings::default(), seed);
        for me in 0..size {
            group.start(me, &[0]);
            group.run(1000 / u64::from(size));
        }
        assert!(group.run_until(30_000, Self::is_equal), "{:?}", group.lists());
        group
    }

    pub(super) fn start(&mut self, me: u32, contacts: &[u32]) {
        let profile = Profile::new(&format!("node-{me}"), [("role", "test")]).expect("a profile");
        let protocol = Membership::new(self.settings.clone(), profile, contacts.iter().copied());
        let node = Node::new(Neighborhood::new(me, self.capacity), protocol);
        let process = Process { node, notices: Vec::new(), armed: BTreeMap::new() };
        assert!(self.members.insert(me, process).is_none());
        self.handle(me, Event::Start);
    }

    pub(super) fn crash(&mut self, me: u32) {
        assert!(self.members.remove(&me).is_some());
    }

    pub(super) fn ask(&mut self, me: u32, request: Request<u32>) {
        self.handle(me, Event::Request(request));
    }

    /// Runs for `duration` milliseconds.
    pub(super) fn run(&mut self, duration: u64) {
        self.run_until(duration, |_| false);
    }

    /// Runs until a condition holds, for at most `duration` milliseconds, and returns whether it
    /// held. The condition is tested every 100 ms.
    pub(super) fn run_until(&mut self, duration: u64, until: impl Fn(&Self) -> bool) -> bool {
        let end = self.now + duration;
        while self.now < end {
            let pause = end.min(self.now + 100);
            while let Some(next) = self.queue.first_entry().filter(|next| next.key().0 <= pause) {
                let ((time, _), (to, due)) = next.remove_entry();
                self.now = time;
                self.dispatch(to, due);
            }
            self.now = pause;
            if until(self) {
                return true;
            }
        }
        false
    }

    fn dispatch(&mut self, to: u32, due: Scheduled) {
        let Some(process) = self.members.get_mut(&to) else { return };
        if let Some((_, until)) = self.paused.filter(|paused| paused.0 == to && self.now < paused.1)
        {
            if let Scheduled::Due(timer) = &due
                && process.armed.get(timer) == Some(&self.now)
            {
                process.armed.insert(*timer, until);
            }
            return self.schedule(until, to, due);
        }
        match due {
            Scheduled::Arrival(from, message) => self.handle(to, Event::Message { from, message }),
            Scheduled::Due(timer) => {
                if process.armed.get(&timer) == Some(&self.now) {
                    process.armed.remove(&timer);
                    self.handle(to, Event::Timer(timer));
                }
            }
        }
    }

    fn schedule(&mut self, time: u64, to: u32, due: Scheduled) {
        self.scheduled += 1;
        self.queue.insert((time, self.scheduled), (to, due));
    }

    fn handle(&mut self, me: u32, event: Event<u32, Membership<u32>>) {
        let mut effects = std::mem::take(&mut self.effects);
        let starts = event == Event::Start;
        let Some(process) = self.members.get_mut(&me) else { return };
        let (calls, ..) =
            allocations(|| process.node.handle(event, &mut self.chance, &mut effects));
        self.allocated += calls;
        assert_eq!((effects.overflow(), effects.undone_changes()), (0, 0));
        for effect in effects.drain() {
            match effect {
                Effect::Send { to, message } => {
                    to.iter().for_each(|to| self.send(me, *to, &message));
                }
                Effect::Arm { timer, after } => {
                    let after = u64::from(after.0);
                    let after = if starts { self.chance.0.random_range(1..=after) } else { after };
                    let deadline = self.now + after;
                    self.members.get_mut(&me).expect("it runs").armed.insert(timer, deadline);
                    self.schedule(deadline, me, Scheduled::Due(timer));
                }
                Effect::Disarm { timer } => {
                    self.members.get_mut(&me).expect("it runs").armed.remove(&timer);
                }
                Effect::Notify(notice) => {
                    self.members.get_mut(&me).expect("it runs").notices.push(notice);
                }
            }
        }
        self.effects = effects;
    }

    pub(super) fn send(&mut self, from: u32, to: u32, message: &Message<u32>) {
        self.sent += 1;
        self.records += message.records.len() as u64;
        let is_cut = self.split.is_some_and(|split| (from < split) != (to < split));
        if is_cut || self.cut == Some((from, to)) || self.chance.0.random_range(0..100) < self.loss
        {
            return;
        }
        let late = if to < self.starved { 500..=2500 } else { 1..=5 };
        let delay = self.chance.0.random_range(late);
        self.schedule(self.now + delay, to, Scheduled::Arrival(from, message.clone()));
    }

    /// The live members of each node: number, incarnation and version of the profile.
    fn lists(&self) -> BTreeMap<u32, Vec<(u32, u32, u32)>> {
        let list = |process: &Process| {
            let members = process.node.protocol.members().iter();
            let alive = members.filter(|member| member.state == State::Alive);
            sorted(alive.map(|member| (member.peer, member.incarnation, member.version)))
        };
        self.members.iter().map(|(me, process)| (*me, list(process))).collect()
    }

    /// Whether all nodes have the same list, and both that list and their views contain exactly the
    /// running nodes.
    pub(super) fn is_equal(&self) -> bool {
        let lists = self.lists();
        let (_, first) = lists.first_key_value().expect("a process");
        first.iter().map(|(peer, ..)| peer).eq(self.members.keys())
            && lists.values().all(|list| list == first)
            && self
                .members
                .values()
                .all(|process| process.node.neighborhood.peers().len() + 1 == self.members.len())
    }

    /// The members that were declared failed because they were silent, by any node.
    pub(super) fn failures(&self) -> Vec<u32> {
        let notices = self.members.values().flat_map(|process| &process.notices);
        sorted(notices.filter_map(|notice| match notice {
            Notice::Failed { peer, cause: Cause::Silence } => Some(*peer),
            _ => None,
        }))
    }
}
