//! Runs the protocol of a built-in service, with the node's members as its neighbours.
//!
//! A *step* handles one event, and a *notice* is an output of the protocol for its service.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use rumormill_contract::trace::{Budget, Section};
use rumormill_contract::{Change, Event, Input, Protocol, SocketPeer};
use rumormill_protocols::driver::{Host, MAX_TIMERS, Recordable};

use crate::cluster::config::TICK;
use crate::cluster::context::Cx;
use crate::cluster::view::NodeView;

/// Wraps a service's message in a frame, and sends it with the appropriate traffic class.
pub(crate) trait Outlet<M> {
    fn send(&mut self, cx: &mut Cx<'_>, to: &[SocketPeer], message: M);
}

/// An outlet without state.
type Sender<M> = fn(&mut Cx<'_>, &[SocketPeer], M);

impl<M> Outlet<M> for Sender<M> {
    fn send(&mut self, cx: &mut Cx<'_>, to: &[SocketPeer], message: M) {
        self(cx, to, message);
    }
}

/// A service's protocol together with its timers and notices. A message to the node itself is
/// delivered within the same call. Poll the notices after each call.
pub(crate) struct ServiceMachine<
    X: Protocol<SocketPeer>,
    O = Sender<<X as Protocol<SocketPeer>>::Message>,
> {
    pub(crate) machine: X,
    pub(crate) host: Host<X>,
    pub(crate) outlet: O,
    loopback: VecDeque<X::Message>,
}

impl<X: Protocol<SocketPeer>> ServiceMachine<X> {
    pub(crate) fn new(machine: X, send: Sender<X::Message>, seed: u64) -> Self {
        Self::with_outlet(machine, send, seed)
    }
}

impl<X: Protocol<SocketPeer>, O: Outlet<X::Message>> ServiceMachine<X, O> {
    pub(crate) fn with_outlet(machine: X, outlet: O, seed: u64) -> Self {
        Self { machine, host: Host::new(TICK, seed), outlet, loopback: VecDeque::new() }
    }

    pub(crate) fn step(&mut self, cx: &mut Cx<'_>, event: Event<SocketPeer, X>) {
        self.run(cx, Input::Event(event));
    }

    /// Runs a step without the transport. Any messages are discarded.
    pub(crate) fn observe(&mut self, view: &NodeView, event: Event<SocketPeer, X>) {
        let Self { machine, host, .. } = self;
        host.step_beside(view.now, machine, view.neighborhood(), Input::Event(event))
            .for_each(drop);
    }

    pub(crate) fn on_neighbor(&mut self, cx: &mut Cx<'_>, change: Change<SocketPeer>) {
        self.run(cx, Input::Change(change));
    }

    pub(crate) fn fire_timers(&mut self, cx: &mut Cx<'_>) {
        for _ in 0..MAX_TIMERS {
            let Some(timer) = self.host.pop_due(cx.now) else { return };
            self.step(cx, timer);
        }
    }

    fn run(&mut self, cx: &mut Cx<'_>, mut input: Input<X>) {
        let Self { machine, host, outlet, loopback } = self;
        let me = cx.view.id();
        loop {
            for (to, message) in host.step_beside(cx.now, machine, cx.view.neighborhood(), input) {
                if *to == [me] {
                    loopback.push_back(message);
                } else if to.contains(&me) {
                    loopback.push_back(message.clone());
                    outlet.send(
                        cx,
                        &Vec::from_iter(to.iter().copied().filter(|it| *it != me)),
                        message,
                    );
                } else {
                    outlet.send(cx, &to, message);
                }
            }
            let Some(message) = loopback.pop_front() else { return };
            input = Input::Event(Event::Message { from: me, message });
        }
    }
}

impl<X: Protocol<SocketPeer>, O> Recordable for ServiceMachine<X, O> {
    fn record(&mut self, section: Section, budget: &Budget) {
        self.host.record_beside(section, budget, &self.machine);
    }

    fn take_section(&mut self) -> Option<Section> {
        self.host.take_section(&self.machine)
    }
}
