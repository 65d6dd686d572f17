//! Confirms that applications have processed a message.
//!
//! This is a second instance of [`reach`], beside that of the machine. There, a member has a message
//! when its node has delivered it. Here, it has it when its application acknowledges it.

use alloc::vec::Vec;
use core::ops::RangeInclusive;
use core::time::Duration;

use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;

use super::config::TICK;
use super::frame::{Extension, Frame};
use super::{Endpoint, Request};
use crate::protocols::reach::{self, Notice, Prover, Tick};
use crate::{Effect, Effects, Event, FromRng, Neighborhood, Node, SocketPeer};

type Input = Event<SocketPeer, Prover<SocketPeer>>;

pub(super) struct Processing {
    node: Node<SocketPeer, Prover<SocketPeer>>,
    effects: Effects<SocketPeer, Prover<SocketPeer>>,
    pub(super) random: FromRng<Xoshiro256PlusPlus>,
    pub(super) deadline: Option<Duration>,
}

impl Processing {
    pub(super) fn new(me: SocketPeer, settings: reach::Settings, seed: u64) -> Self {
        let mut node = Node::new(Neighborhood::new(me, 0), Prover::new(settings));
        let (mut effects, mut random) = (Effects::new(), FromRng(SeedableRng::seed_from_u64(seed)));
        node.handle(Event::Start, &mut random, &mut effects);
        Self { node, effects, random, deadline: None }
    }

    pub(super) fn prover(&self) -> &Prover<SocketPeer> {
        &self.node.protocol
    }
}

impl Endpoint {
    /// Reports that the application has processed these messages of `sender`, for senders that
    /// [require it](super::Requirement::processed).
    ///
    /// Acknowledge the messages of a sender in their order. One that is skipped counts as never
    /// processed.
    pub fn acknowledge(
        &mut self,
        now: Duration,
        sender: SocketPeer,
        sequences: RangeInclusive<u64>,
    ) {
        self.advance(now);
        if !sequences.is_empty() && sender != self.id() && !self.is_closed() {
            let (first, next) = (*sequences.start(), sequences.end().saturating_add(1));
            self.process(Event::Request(reach::Request::Has {
                origin: sender,
                first,
                next,
                key: None,
            }));
        }
    }

    pub(super) fn handle_processing_timeout(&mut self) {
        if let Some(deadline) = self.processing.deadline.take_if(|at| *at <= self.now) {
            self.process(Event::Timer(Tick));
            // The protocol counts its timeouts in ticks, so they must not drift.
            let late = self.now - deadline;
            self.processing.deadline =
                self.processing.deadline.map(|at| (at - late).max(self.now + TICK));
        }
    }

    /// Takes a step of the protocol. Returns its notices, which are handled already.
    pub(super) fn process(&mut self, input: Input) -> Vec<Notice<SocketPeer>> {
        let Processing { node, effects, random, deadline } = &mut self.processing;
        let mut notices = Vec::new();
        node.handle(input, random, effects);
        for effect in effects.drain() {
            match effect {
                Effect::Send { to, message } => {
                    self.driver.send(
                        self.now,
                        &to,
                        &Frame::Extension(Extension::Processing(message)),
                    );
                }
                Effect::Arm { after, .. } => *deadline = Some(self.now + TICK * after.0),
                Effect::Disarm { .. } => *deadline = None,
                Effect::Notify(notice) => notices.push(notice),
            }
        }
        if let [Notice::Broadcast { payload, .. }] = &notices[..] {
            self.request(Request::broadcast(payload.clone()));
            let (origin, next) = (self.id(), self.metrics.sent + 1);
            return self.process(Event::Request(reach::Request::Has {
                origin,
                first: 0,
                next,
                key: None,
            }));
        }
        notices.iter().for_each(|notice| self.on_confirmation(notice.clone()));
        notices
    }
}
