//! Our membership and its roll call with the default settings of a node, and the frames of the driver.

use std::time::Duration;

use bytes::Bytes;
use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use rumormill_contract::wire::{
    Label, decode_frame, encode_addressee, encode_message, encode_sender,
};
use rumormill_contract::{
    Effect, Effects, Epoch, Event, FromRng, Neighborhood, Node, SocketPeer, Ticks,
};
use rumormill_core::cluster::Config;
use rumormill_core::cluster::config::layers::MachineSettings;
use rumormill_protocols::protocols::membership::{
    self, Cause, Membership, Message, Notice, Profile,
};
use rumormill_protocols::protocols::roll_call::{self, Request, RollCall, Settings};

use super::{address, node_at};
use crate::network::{Death, Detector, Outputs, Packet};

type Machine = Membership<SocketPeer>;

/// An epoch with the size of a real timestamp, so that frames have their real length.
const EPOCH: Epoch = Epoch(1 << 40);

type Call = RollCall<SocketPeer>;

#[derive(Clone, Copy, PartialEq)]
enum Timer {
    List(membership::Timer),
    Call(roll_call::Timer),
}

pub struct Rumormill {
    node: Node<SocketPeer, Machine>,
    call: Node<SocketPeer, Call>,
    random: FromRng<Xoshiro256PlusPlus>,
    effects: Effects<SocketPeer, Machine>,
    armed: Vec<(Duration, Timer)>,
    framing: Framing,
}

#[derive(Default)]
struct Framing {
    me: usize,
    /// The part of the header that all frames share.
    sender: Vec<u8>,
    message: Vec<u8>,
    frame: Vec<u8>,
}

impl Detector for Rumormill {
    const NAME: &str = "rumormill";

    fn start(me: usize, nodes: usize, seed: u64, outputs: &mut Outputs) -> Self {
        let peer = |node| SocketPeer::new(address(node), EPOCH);
        let others = (0..nodes).filter(|&node| node != me).map(peer);
        let machine = Membership::new(Config::default().membership(), Profile::default(), []);
        let mut rumormill = Self {
            node: Node::new(Neighborhood::of(peer(me), others), machine),
            call: Node::new(
                Neighborhood::new(peer(me), 0),
                Call::new(Settings::beside(Config::default().membership())),
            ),
            random: FromRng(Xoshiro256PlusPlus::seed_from_u64(seed)),
            effects: Effects::new(),
            armed: Vec::new(),
            framing: Framing { me, ..Framing::default() },
        };
        encode_sender(&Label::default(), EPOCH, &mut rumormill.framing.sender);
        rumormill.step(Duration::ZERO, Event::Start, outputs);
        // Give the first timers a random phase, as the driver does, so that nodes do not probe in
        // step.
        for (deadline, _) in &mut rumormill.armed {
            *deadline = deadline.mul_f64(rumormill.random.0.random());
        }
        rumormill
    }

    fn receive(&mut self, now: Duration, packet: &Packet, outputs: &mut Outputs) {
        let (header, message): (_, Message<_>) =
            decode_frame(&Label::default(), &packet.content).expect("another node has encoded it");
        let from = SocketPeer::new(address(packet.from), header.from);
        if self.call.protocol.is_calling() {
            self.step_call(now, Event::Message { from, message: message.kind }, outputs);
        }
        self.step(now, Event::Message { from, message }, outputs);
    }

    fn deadline(&self) -> Option<Duration> {
        self.armed.iter().map(|&(deadline, _)| deadline).min()
    }

    fn expire(&mut self, now: Duration, outputs: &mut Outputs) {
        let due = self.armed.iter().position(|&(deadline, _)| deadline <= now);
        if let Some(due) = due {
            let (_, timer) = self.armed.swap_remove(due);
            match timer {
                Timer::List(timer) => self.step(now, Event::Timer(timer), outputs),
                Timer::Call(timer) => self.step_call(now, Event::Timer(timer), outputs),
            }
            if timer == Timer::List(membership::Timer::Period) {
                for (to, message) in roll_call::last_calls(&self.node.protocol) {
                    self.framing.send(&[to], &message, outputs);
                }
            }
            if let Some(call) = roll_call::needed(&self.node.protocol) {
                self.step_call(now, Event::Request(call), outputs);
            }
        }
    }
}

impl Rumormill {
    fn step(&mut self, now: Duration, event: Event<SocketPeer, Machine>, outputs: &mut Outputs) {
        let Self { node, random, effects, armed, framing, .. } = self;
        node.handle(event, random, effects);
        for effect in effects.drain() {
            match effect {
                Effect::Send { to, message } => framing.send(&to, &message, outputs),
                Effect::Arm { timer, after } => arm(armed, now, after, Timer::List(timer)),
                Effect::Disarm { timer } => armed.retain(|it| it.1 != Timer::List(timer)),
                Effect::Notify(Notice::Failed { peer, cause: Cause::Silence | Cause::Report }) => {
                    let known = node.protocol.member(&peer).expect("it is remembered");
                    let death = Death {
                        member: node_at(peer.address()),
                        incarnation: known.incarnation.into(),
                    };
                    outputs.deaths.push(death);
                }
                Effect::Notify(Notice::Recovered(peer)) if self.call.protocol.is_calling() => {
                    self.call.handle(
                        Event::Request(Request::Recovered(peer)),
                        random,
                        &mut Effects::new(),
                    );
                }
                Effect::Notify(_) => {}
            }
        }
    }

    fn step_call(&mut self, now: Duration, event: Event<SocketPeer, Call>, outputs: &mut Outputs) {
        if !matches!(event, Event::Message { .. }) {
            self.call.neighborhood.clone_from(&self.node.neighborhood);
        }
        let mut effects = Effects::new();
        self.call.handle(event, &mut self.random, &mut effects);
        for effect in effects.drain() {
            match effect {
                Effect::Send { to, message: kind } => {
                    self.framing.send(
                        &to,
                        &Message { kind, digest: 0, records: Vec::new() },
                        outputs,
                    );
                }
                Effect::Arm { timer, after } => {
                    arm(&mut self.armed, now, after, Timer::Call(timer))
                }
                Effect::Disarm { timer } => self.armed.retain(|it| it.1 != Timer::Call(timer)),
                Effect::Notify(verdict) => {
                    if let Some(message) = verdict.message(&self.node.protocol) {
                        self.step(now, Event::Message { from: verdict.member, message }, outputs);
                    }
                }
            }
        }
    }
}

fn arm(armed: &mut Vec<(Duration, Timer)>, now: Duration, after: Ticks, timer: Timer) {
    armed.retain(|&(_, other)| other != timer);
    armed.push((now + Duration::from_millis(after.0.into()), timer));
}

impl Framing {
    fn send(&mut self, to: &[SocketPeer], message: &Message<SocketPeer>, outputs: &mut Outputs) {
        let Self { me, sender, message: encoded, frame } = self;
        encoded.clear();
        encode_message(message, encoded);
        for peer in to {
            frame.clear();
            frame.extend_from_slice(sender);
            encode_addressee(peer.epoch(), frame);
            frame.extend_from_slice(encoded);
            outputs.packets.push(Packet {
                from: *me,
                to: node_at(peer.address()),
                content: Bytes::copy_from_slice(frame),
                stream: false,
            });
        }
    }
}
