//! Two hosts have the same address. Each is reached from one other member.

use std::collections::BTreeMap;

use rumormill_contract::{Effect, Event, Peer, SocketPeer};
use rumormill_protocols::protocols::membership::{
    Membership, Message, Notice, Profile, Settings, State, Timer,
};

use crate::common::{Machine, peer_at, source};

/// The latency of a message, in ticks.
const DELAY: u64 = 50;

/// The pairs of hosts that can exchange messages.
const LINKS: [(usize, usize); 3] = [(0, 2), (1, 3), (2, 3)];

struct Host {
    machine: Machine<SocketPeer, Membership<SocketPeer>>,
    armed: BTreeMap<Timer, u64>,
    notices: Vec<Notice<SocketPeer>>,
}

#[derive(Default)]
struct Network {
    hosts: BTreeMap<usize, Host>,
    /// The messages in flight, each with its sender and its destination.
    in_flight: Vec<(usize, SocketPeer, Message<SocketPeer>)>,
    now: u64,
}

impl Network {
    fn start(&mut self, host: usize, me: SocketPeer, contact: Option<SocketPeer>) {
        let protocol = Membership::new(Settings::default(), Profile::default(), contact);
        let machine = Machine::with_capacity(me, [], 10, protocol);
        let (armed, notices) = (BTreeMap::new(), Vec::new());
        self.hosts.insert(host, Host { machine, armed, notices });
        self.handle(host, Event::Start);
    }

    fn handle(&mut self, at: usize, event: Event<SocketPeer, Membership<SocketPeer>>) {
        let host = self.hosts.get_mut(&at).expect("a host");
        for effect in host.machine.act(event, &mut source(self.now + at as u64)) {
            match effect {
                Effect::Send { to, message } => {
                    self.in_flight.extend(to.iter().map(|to| (at, *to, message.clone())));
                }
                Effect::Arm { timer, after } => {
                    host.armed.insert(timer, self.now + u64::from(after.0));
                }
                Effect::Disarm { timer } => {
                    host.armed.remove(&timer);
                }
                Effect::Notify(notice) => host.notices.push(notice),
            }
        }
    }

    fn run(&mut self, duration: u64) {
        let end = self.now + duration;
        while self.now < end {
            self.now += DELAY;
            for (from, to, message) in std::mem::take(&mut self.in_flight) {
                let Some(sender) = self.hosts.get(&from).map(|it| it.machine.node.me()) else {
                    continue;
                };
                let is_reached = |(host, it): (&usize, &Host)| {
                    let me = it.machine.node.me();
                    let has_way = LINKS.contains(&(from, *host)) || LINKS.contains(&(*host, from));
                    (has_way && (me == to || me.to_contact() == to)).then_some(*host)
                };
                if let Some(host) = self.hosts.iter().find_map(is_reached) {
                    self.handle(host, Event::Message { from: sender, message });
                }
            }
            for host in 0..4 {
                let Some(Host { armed, .. }) = self.hosts.get_mut(&host) else { continue };
                let due = armed.extract_if(.., |_, due| *due <= self.now);
                for (timer, _) in due.collect::<Vec<_>>() {
                    self.handle(host, Event::Timer(timer));
                }
            }
        }
    }
}

#[test]
fn both_hosts_are_warned_and_the_later_one_prevails() {
    let [first, second, witness, other] =
        [peer_at(1, 5), peer_at(1, 6), peer_at(2, 5), peer_at(3, 5)];
    let mut network = Network::default();
    network.start(2, witness, None);
    network.start(3, other, Some(witness.to_contact()));
    network.start(0, first, Some(witness.to_contact()));
    network.run(10_000);
    network.start(1, second, Some(other.to_contact()));
    network.run(30_000);
    for rival in [0, 1] {
        let notices = &network.hosts[&rival].notices;
        let is_told = notices.iter().any(|notice| matches!(notice, Notice::SameAddress(_)));
        assert!(is_told, "{rival}: {notices:?}");
    }
    for member in [2, 3] {
        let Host { machine, notices, .. } = &network.hosts[&member];
        let is_join = |notice: &&Notice<SocketPeer>| matches!(notice, Notice::Joined(peer) if peer.shares_place_with(&first));
        let joins = notices.iter().filter(is_join).count();
        assert!(joins <= 6, "{member}: {joins} in {notices:?}");
        let state = machine.node.protocol.member(&second).map(|it| it.state);
        assert_eq!(state, Some(State::Alive), "at {member}");
    }
    // The first host becomes a member again once the second has stopped.
    network.hosts.remove(&1);
    network.run(30_000);
    for member in [2, 3] {
        let state = network.hosts[&member].machine.node.protocol.member(&first).map(|it| it.state);
        assert_eq!(state, Some(State::Alive), "at {member}");
    }
}
