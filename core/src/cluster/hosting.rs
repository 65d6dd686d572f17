//! Runs further state machines beside the node's own, on the same view.
//!
//! A message to this node itself arrives within the same call.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::Endpoint;
use super::config::TICK;
use crate::driver::{self, Input, MAX_TIMERS};
use crate::transport::Transport;
use crate::transport::frame::Frame;
use crate::{Change, Event, Neighborhood, Protocol, SocketPeer};

/// How a machine is wired to the node.
pub(super) trait Hosted: Protocol<SocketPeer> {
    fn parts(node: &mut Endpoint) -> Parts<'_, Self>;

    fn frame(message: Self::Message) -> Frame;

    /// Handles a notice, or returns it if it is the reply to a request.
    fn on_notice(node: &mut Endpoint, notice: Self::Notice) -> Option<Self::Notice>;
}

pub(super) type Parts<'a, X> =
    (&'a Neighborhood<SocketPeer>, &'a mut Transport, &'a mut X, &'a mut Host<X>);

pub(super) struct Host<X: Protocol<SocketPeer>> {
    pub(super) host: driver::Host<X>,
    loopback: VecDeque<X::Message>,
}

impl<X: Protocol<SocketPeer>> Host<X> {
    pub(super) fn new(seed: u64) -> Self {
        Self { host: driver::Host::new(TICK, seed), loopback: VecDeque::new() }
    }

    pub(super) fn deadline(&self) -> Option<core::time::Duration> {
        self.host.deadline()
    }
}

impl Endpoint {
    /// Passes an event to a machine, and carries out its effects. Returns its reply, if there is one.
    pub(super) fn step<X: Hosted>(&mut self, event: Event<SocketPeer, X>) -> Option<X::Notice> {
        self.run::<X>(Input::Event(event))
    }

    pub(super) fn announce_change<X: Hosted>(&mut self, change: Change<SocketPeer>) {
        self.run::<X>(Input::Change(change));
    }

    pub(super) fn fire_timers<X: Hosted>(&mut self) {
        let now = self.view.now;
        for _ in 0..MAX_TIMERS {
            let Some(timer) = X::parts(self).3.host.pop_due(now) else { return };
            self.step::<X>(timer);
        }
    }

    fn run<X: Hosted>(&mut self, input: Input<X>) -> Option<X::Notice> {
        let (reply, from) = (self.run_once::<X>(input), self.id());
        while let Some(message) = X::parts(self).3.loopback.pop_front() {
            self.run_once::<X>(Input::Event(Event::Message { from, message }));
        }
        reply
    }

    fn run_once<X: Hosted>(&mut self, input: Input<X>) -> Option<X::Notice> {
        let (me, now, mut reply) = (self.id(), self.view.now, None);
        let (view, transport, machine, Host { host, loopback }) = X::parts(self);
        for (to, message) in host.step_beside(now, machine, view, input) {
            if *to == [me] {
                loopback.push_back(message);
            } else if to.contains(&me) {
                loopback.push_back(message.clone());
                transport.send(
                    now,
                    &Vec::from_iter(to.iter().copied().filter(|it| *it != me)),
                    X::frame(message),
                );
            } else {
                transport.send(now, &to, X::frame(message));
            }
        }
        while let Some(notice) = X::parts(self).3.host.poll_notice() {
            reply = X::on_notice(self, notice).or(reply);
        }
        reply
    }
}
