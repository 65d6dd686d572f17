//! Our membership with the default settings of a node, and the frames of the driver.

use std::time::Duration;

use bytes::Bytes;
use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use rumormill_core::cluster::Config;
use rumormill_core::protocols::membership::{Cause, Membership, Notice, Profile, Timer};
use rumormill_core::wire::{Label, decode_frame, encode_addressee, encode_message, encode_sender};
use rumormill_core::{Effect, Effects, Epoch, Event, FromRng, Neighborhood, Node, SocketPeer};

use super::{address, node_at};
use crate::network::{Death, Detector, Outputs, Packet};

type Machine = Membership<SocketPeer>;

/// A process starts as the epoch of its clock.
const EPOCH: Epoch = Epoch(1 << 40);

pub struct Rumormill {
    me: usize,
    node: Node<SocketPeer, Machine>,
    random: FromRng<Xoshiro256PlusPlus>,
    effects: Effects<SocketPeer, Machine>,
    armed: Vec<(Duration, Timer)>,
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
            me,
            node: Node::new(Neighborhood::of(peer(me), others), machine),
            random: FromRng(Xoshiro256PlusPlus::seed_from_u64(seed)),
            effects: Effects::new(),
            armed: Vec::new(),
            sender: Vec::new(),
            message: Vec::new(),
            frame: Vec::new(),
        };
        encode_sender(&Label::default(), EPOCH, &mut rumormill.sender);
        rumormill.step(Duration::ZERO, Event::Start, outputs);
        // As the driver does, so that the nodes do not probe at the same moments.
        for (deadline, _) in &mut rumormill.armed {
            *deadline = deadline.mul_f64(rumormill.random.0.random());
        }
        rumormill
    }

    fn receive(&mut self, now: Duration, packet: &Packet, outputs: &mut Outputs) {
        let (header, message) =
            decode_frame(&Label::default(), &packet.content).expect("another node has encoded it");
        let from = SocketPeer::new(address(packet.from), header.from);
        self.step(now, Event::Message { from, message }, outputs);
    }

    fn deadline(&self) -> Option<Duration> {
        self.armed.iter().map(|&(deadline, _)| deadline).min()
    }

    fn expire(&mut self, now: Duration, outputs: &mut Outputs) {
        let due = self.armed.iter().position(|&(deadline, _)| deadline <= now);
        if let Some(due) = due {
            let (_, timer) = self.armed.swap_remove(due);
            self.step(now, Event::Timer(timer), outputs);
        }
    }
}

impl Rumormill {
    fn step(&mut self, now: Duration, event: Event<SocketPeer, Machine>, outputs: &mut Outputs) {
        let Self { me, node, random, effects, armed, sender, message: encoded, frame } = self;
        node.handle(event, random, effects);
        for effect in effects.drain() {
            match effect {
                Effect::Send { to, message } => {
                    encoded.clear();
                    encode_message(&message, encoded);
                    for peer in &*to {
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
                Effect::Arm { timer, after } => {
                    armed.retain(|&(_, other)| other != timer);
                    armed.push((now + Duration::from_millis(after.0.into()), timer));
                }
                Effect::Disarm { timer } => armed.retain(|&(_, other)| other != timer),
                Effect::Notify(Notice::Failed { peer, cause: Cause::Silence | Cause::Report }) => {
                    let known = node.protocol.member(&peer).expect("it is remembered");
                    let death = Death {
                        member: node_at(peer.address()),
                        incarnation: known.incarnation.into(),
                    };
                    outputs.deaths.push(death);
                }
                Effect::Notify(_) => {}
            }
        }
    }
}
