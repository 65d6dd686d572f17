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
use super::{Endpoint, Request};
use crate::driver::Host;
use crate::protocols::reach::{self, Notice, Prover};
use crate::transport::frame::{Extension, Frame};
use crate::{Event, FromRng, Neighborhood, Node, SocketPeer};

type Input = Event<SocketPeer, Prover<SocketPeer>>;

pub(super) struct Processing {
    node: Node<SocketPeer, Prover<SocketPeer>>,
    pub(super) host: Host<Prover<SocketPeer>>,
    pub(super) random: FromRng<Xoshiro256PlusPlus>,
}

impl Processing {
    pub(super) fn new(me: SocketPeer, settings: reach::Settings, seed: u64) -> Self {
        let (mut node, mut host) =
            (Node::new(Neighborhood::new(me, 0), Prover::new(settings)), Host::new(TICK, seed));
        // It only draws its key.
        host.step(Duration::ZERO, &mut node, Event::Start).for_each(drop);
        Self { node, host, random: FromRng(SeedableRng::seed_from_u64(seed.rotate_left(16))) }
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
        self.view.advance(now);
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
        if let Some(timer) = self.processing.host.pop_due(self.view.now) {
            self.process(timer);
        }
    }

    /// Takes a step of the protocol. Returns its notices, which are handled already.
    pub(super) fn process(&mut self, input: Input) -> Vec<Notice<SocketPeer>> {
        let Processing { node, host, .. } = &mut self.processing;
        for (to, message) in host.step(self.view.now, node, input) {
            self.transport.send(
                self.view.now,
                &to,
                Frame::Extension(Extension::Processing(message)),
            );
        }
        let notices = Vec::from_iter(core::iter::from_fn(|| host.poll_notice()));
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
