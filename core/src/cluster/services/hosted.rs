//! The machine of a service, on the view of the node's own.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use crate::cluster::config::TICK;
use crate::cluster::context::Cx;
use crate::driver::{Host, Input, MAX_TIMERS};
use crate::transport::frame::Frame;
use crate::{Change, Event, Protocol, SocketPeer};

/// A message to the node itself arrives within the same call. After each call, poll the notices.
pub(super) struct Hosted<X: Protocol<SocketPeer>> {
    pub(super) machine: X,
    pub(super) host: Host<X>,
    frame: fn(X::Message) -> Frame,
    loopback: VecDeque<X::Message>,
}

impl<X: Protocol<SocketPeer>> Hosted<X> {
    pub(super) fn new(machine: X, frame: fn(X::Message) -> Frame, seed: u64) -> Self {
        Self { machine, host: Host::new(TICK, seed), frame, loopback: VecDeque::new() }
    }

    pub(super) fn step(&mut self, cx: &mut Cx<'_>, event: Event<SocketPeer, X>) {
        self.run(cx, Input::Event(event));
    }

    pub(super) fn on_neighbor(&mut self, cx: &mut Cx<'_>, change: Change<SocketPeer>) {
        self.run(cx, Input::Change(change));
    }

    pub(super) fn fire_timers(&mut self, cx: &mut Cx<'_>) {
        for _ in 0..MAX_TIMERS {
            let Some(timer) = self.host.pop_due(cx.now) else { return };
            self.step(cx, timer);
        }
    }

    fn run(&mut self, cx: &mut Cx<'_>, mut input: Input<X>) {
        let (Self { machine, host, frame, loopback }, me) = (self, cx.view.id());
        loop {
            for (to, message) in host.step_beside(cx.now, machine, cx.view.neighborhood(), input) {
                if *to == [me] {
                    loopback.push_back(message);
                } else if to.contains(&me) {
                    loopback.push_back(message.clone());
                    cx.send(
                        &Vec::from_iter(to.iter().copied().filter(|it| *it != me)),
                        frame(message),
                    );
                } else {
                    cx.send(&to, frame(message));
                }
            }
            let Some(message) = loopback.pop_front() else { return };
            input = Input::Event(Event::Message { from: me, message });
        }
    }
}
