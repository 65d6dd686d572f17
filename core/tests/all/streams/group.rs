//! A group on a network with delays, losses, duplicates and small receive buffers. Each node is
//! checked after each of its steps.

use std::collections::{BTreeMap, VecDeque};

use rumormill_contract::bytes::Bytes;
use rumormill_contract::rand::RngExt;
use rumormill_contract::rumor::Rumor;
use rumormill_contract::{Effect, Effects, Event, Neighborhood, Node};
use rumormill_protocols::protocols::streams::{
    Message, Notice, PART_OVERHEAD, Request, Settings, Streams, Timer,
};

use crate::common::{Source, source};

/// The faults of the network, in percent of the messages.
#[derive(Clone, Copy, Default)]
pub(super) struct Faults {
    pub(super) loss: u32,
    pub(super) duplicates: u32,
    /// Messages that arrive some milliseconds late, and so out of order.
    pub(super) late: u32,
}

/// How many messages can be on their way to a node. Further ones are lost.
const BUFFER: u32 = 150;

pub(super) struct Group {
    pub(super) members: Vec<Member>,
    pub(super) settings: Settings,
    pub(super) now: u64,
    size: u32,
    pub(super) sent: u64,
    faults: Faults,
    queue: BTreeMap<(u64, u64), (usize, Scheduled)>,
    scheduled: u64,
    chance: Source,
    effects: Effects<u32, Streams<u32>>,
}

pub(super) struct Member {
    pub(super) node: Node<u32, Streams<u32>>,
    /// Messages that wait for capacity in the store.
    pub(super) waiting: VecDeque<Bytes>,
    /// How many messages the node was asked to send.
    requested: u64,
    /// For each origin, the number of the next message.
    pub(super) next: BTreeMap<u32, u64>,
    /// The reported losses: origin, first, last.
    pub(super) missed: Vec<(u32, u64, u64)>,
    pub(super) delivered: u64,
    armed: BTreeMap<Timer, u64>,
    /// Whether the node started after the others, and so may begin in the middle of a stream.
    is_late: bool,
    paused_until: u64,
    buffered: u32,
}

enum Scheduled {
    Arrival(u32, Message<u32>),
    Due(Timer),
}

/// The content of a message, which its receivers recognise.
pub(super) fn content(origin: u32, sequence: u64, length: usize) -> Bytes {
    let name = format!("{origin}/{sequence} ");
    name.bytes().cycle().take(length.max(name.len())).collect()
}

impl Group {
    pub(super) fn new(size: u32, settings: Settings, faults: Faults, seed: u64) -> Self {
        Self::with_latecomers(size, 0, settings, faults, seed)
    }

    /// Starts `size` nodes. Up to `late` more may join later.
    pub(super) fn with_latecomers(
        size: u32,
        late: u32,
        settings: Settings,
        faults: Faults,
        seed: u64,
    ) -> Self {
        let mut group = Self {
            size: size + late,
            members: Vec::new(),
            settings,
            now: 0,
            sent: 0,
            faults,
            queue: BTreeMap::new(),
            scheduled: 0,
            chance: source(seed),
            effects: Effects::new(),
        };
        (0..size).for_each(|_| group.join());
        group
    }

    /// Another node starts. All nodes know it from the beginning.
    pub(super) fn join(&mut self) {
        let me = self.members.len() as u32;
        let protocol = Streams::new(self.settings.clone());
        self.members.push(Member {
            node: Node::new(Neighborhood::of(me, 0..self.size), protocol),
            waiting: VecDeque::new(),
            requested: 0,
            next: BTreeMap::new(),
            missed: Vec::new(),
            delivered: 0,
            armed: BTreeMap::new(),
            is_late: self.now > 0,
            paused_until: 0,
            buffered: 0,
        });
        self.handle(me as usize, Event::Start);
    }

    /// Queues `count` messages, which the node sends as soon as its store has capacity.
    pub(super) fn broadcast(&mut self, index: usize, count: u64, length: usize) {
        let Member { waiting, requested, .. } = &mut self.members[index];
        let numbers = *requested..*requested + count;
        waiting.extend(numbers.map(|number| content(index as u32, number, length)));
        *requested += count;
        self.request(index);
    }

    /// Sets whether the application of a node accepts messages.
    pub(super) fn accept(&mut self, index: usize, accepts: bool) {
        self.handle(index, Event::Request(Request::Accept(accepts)));
    }

    /// Pauses a node for `duration` milliseconds.
    pub(super) fn pause(&mut self, index: usize, duration: u64) {
        self.members[index].paused_until = self.now + duration;
    }

    /// Runs until a condition holds, for at most `duration` milliseconds. Returns whether it held.
    pub(super) fn run(&mut self, duration: u64, until: impl Fn(&Self) -> bool) -> bool {
        let end = self.now + duration;
        while !until(self) {
            let Some(((time, _), (index, due))) = self.queue.pop_first() else { break };
            if time > end {
                self.schedule(time, index, due);
                self.now = end;
                return false;
            }
            self.now = time;
            self.dispatch(index, due);
        }
        until(self)
    }

    fn dispatch(&mut self, index: usize, due: Scheduled) {
        let member = &mut self.members[index];
        if self.now < member.paused_until {
            return self.schedule(self.members[index].paused_until, index, due);
        }
        match due {
            Scheduled::Arrival(from, message) => {
                member.buffered -= 1;
                self.handle(index, Event::Message { from, message });
            }
            Scheduled::Due(timer) => {
                let is_due = member.armed.get(&timer).is_some_and(|deadline| *deadline <= self.now);
                if is_due {
                    member.armed.remove(&timer);
                    self.handle(index, Event::Timer(timer));
                }
            }
        }
        self.request(index);
    }

    fn request(&mut self, index: usize) {
        loop {
            let Member { node, waiting, .. } = &mut self.members[index];
            let Some(message) = waiting.front() else { return };
            if !node.protocol.has_room(message.len()) {
                return;
            }
            let message = waiting.pop_front().expect("it is the first");
            self.handle(index, Event::Request(Request::Broadcast(message)));
        }
    }

    fn schedule(&mut self, time: u64, index: usize, due: Scheduled) {
        self.scheduled += 1;
        self.queue.insert((time, self.scheduled), (index, due));
    }

    fn handle(&mut self, index: usize, event: Event<u32, Streams<u32>>) {
        let mut effects = std::mem::take(&mut self.effects);
        self.members[index].node.handle(event, &mut self.chance, &mut effects);
        for effect in effects.drain() {
            match effect {
                Effect::Send { to, message } => {
                    to.iter().for_each(|to| self.send(index as u32, *to, &message));
                }
                Effect::Arm { timer, after } => {
                    let deadline = self.now + u64::from(after.0);
                    self.members[index].armed.insert(timer, deadline);
                    self.schedule(deadline, index, Scheduled::Due(timer));
                }
                Effect::Disarm { timer } => drop(self.members[index].armed.remove(&timer)),
                Effect::Notify(notice) => self.members[index].notice(notice),
            }
        }
        self.effects = effects;
        self.members[index].is_within_bounds(&self.settings);
    }

    fn send(&mut self, from: u32, to: u32, message: &Message<u32>) {
        self.sent += 1;
        if to as usize >= self.members.len() {
            return;
        }
        let mut occurs = |percent| self.chance.0.random_range(0..100) < percent;
        if occurs(self.faults.loss) {
            return;
        }
        let copies = 1 + u64::from(occurs(self.faults.duplicates));
        let delay = if occurs(self.faults.late) { 5 } else { 1 };
        for copy in 0..copies {
            if self.members[to as usize].buffered < BUFFER {
                self.members[to as usize].buffered += 1;
                let arrival = Scheduled::Arrival(from, message.clone());
                self.schedule(self.now + delay + copy, to as usize, arrival);
            }
        }
    }

    /// Whether every node has delivered `count` messages, including those that it reported as
    /// missed.
    pub(super) fn all_have(&self, count: u64) -> bool {
        self.members.iter().all(|member| member.next.values().sum::<u64>() == count)
    }

    /// Whether no node has reported a loss.
    pub(super) fn missed_nothing(&self) -> bool {
        self.members.iter().all(|member| member.missed.is_empty())
    }
}

impl Member {
    /// Asserts that each message arrives once, intact and in order, and that each loss is reported
    /// once.
    fn notice(&mut self, notice: Notice<u32>) {
        match notice {
            Notice::Delivered(Rumor { id, payload }) => {
                let first = if self.is_late { id.sequence } else { 0 };
                let next = self.next.entry(id.origin).or_insert(first);
                assert_eq!(id.sequence, *next, "{} of {}", self.node.me(), id.origin);
                assert_eq!(payload, content(id.origin, id.sequence, payload.len()));
                *next += 1;
                self.delivered += 1;
            }
            Notice::Missed { origin, first, last } => {
                let next = self.next.entry(origin).or_insert(0);
                assert!(first == *next && last >= first, "{first} to {last} after {next}");
                *next = last + 1;
                self.missed.push((origin, first, last));
            }
            Notice::Has { .. } | Notice::NotSent(_) | Notice::TurnedAway(_) => panic!("{notice:?}"),
        }
    }

    fn is_within_bounds(&self, settings: &Settings) {
        let streams = self.node.protocol.streams();
        let stored: usize = streams.iter().map(|stream| stream.stored()).sum();
        assert!(stored <= settings.store as usize, "{stored} parts");
        assert!(streams.len() <= usize::from(settings.streams));
        for stream in streams {
            assert!(stream.subscribers.len() <= usize::from(settings.subscribers));
            let longest = stream.parts().iter().next_back().map_or(0, |part| part.bytes().len());
            assert!(longest <= (settings.max_message - PART_OVERHEAD) as usize);
        }
    }
}
