//! Fixtures for testing one part of a node without an `Endpoint`.

use alloc::vec::Vec;
use core::iter;
use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_protocols::driver::Host;
use rumormill_protocols::protocols::lifecycle::{Request, Stage, Trust, Work};
use rumormill_protocols::protocols::membership::{Cause, Notice};

use super::config::TICK;
use super::context::Cx;
use super::event::sink::EventSink;
use super::lifecycle::Lifecycle;
use super::view::{MemberChange, NodeView};
use super::{Config, Event, Metrics};
use crate::transport::Transport;
use crate::transport::frame::{Extension, Frame};
pub(crate) use crate::transport::testing::{exchange, peer, transport};

pub(crate) struct Fixture {
    pub(crate) view: NodeView,
    pub(crate) lifecycle: Lifecycle,
    pub(crate) transport: Transport,
    pub(crate) events: EventSink,
    pub(crate) metrics: Metrics,
}

impl Fixture {
    /// Creates node `me` without seeds, and with `others` on its member list. The node has started,
    /// but has not yet announced itself to them.
    pub(crate) fn started(me: u16, others: &[u16]) -> Self {
        let config = Config::default();
        let now = Duration::ZERO;
        let profile = config.announced_profile().expect("the defaults are valid");
        let mut node = config.node_with(profile, config.streams_on_paths(), peer(me), []);
        others.iter().for_each(|it| node.neighborhood.add(peer(*it)).expect("it is new"));
        Host::new(TICK, 0).step(now, &mut node, rumormill_contract::Event::Start).for_each(drop);
        let mut view = NodeView::new(config, node, now);
        let (mut events, metrics) = Default::default();
        view.review(&mut events);
        let lifecycle = Lifecycle::new(&view, Trust::Joined, None, 0);
        let mut new = Self { view, lifecycle, transport: transport(me), events, metrics };
        new.lifecycle.observe(&new.view, &mut new.transport);
        let (seeds, remembered, unlisted) = Default::default();
        new.request(Request::Start { seeds, remembered, unlisted });
        new
    }

    /// As `started`, but the node has joined.
    pub(crate) fn joined(me: u16, others: &[u16]) -> Self {
        let mut new = Self::started(me, others);
        new.request(Request::Continue(Work::default()));
        for other in others {
            let status =
                Extension::Status { stage: Stage::Announcing, digest: 1, expected_size: None };
            new.lifecycle.on_extension(&new.view, &mut new.transport, peer(*other), status);
        }
        new.request(Request::Continue(Work::default()));
        assert!(new.cx().lifecycle.has_joined());
        iter::from_fn(|| new.lifecycle.poll_notice()).for_each(drop);
        new
    }

    pub(crate) fn cx(&mut self) -> Cx<'_> {
        let Self { view, lifecycle, transport, events, metrics } = self;
        Cx { now: view.now, lifecycle: lifecycle.with_view(view), view, transport, events, metrics }
    }

    pub(crate) fn request(&mut self, request: Request<SocketPeer>) {
        self.lifecycle.request(&self.view, &mut self.transport, request);
    }

    /// Marks a member as failed in the node's view.
    pub(crate) fn fail(&mut self, member: u16) -> MemberChange {
        let notice = Notice::Failed { peer: peer(member), cause: Cause::Silence };
        self.view.on_list_notice(&mut EventSink::default(), &notice).expect("it is a change")
    }

    pub(crate) fn take_events(&mut self) -> Vec<Event> {
        iter::from_fn(|| self.events.queue.pop()).collect()
    }
}

/// The nodes 1 and 2, each with one service.
pub(crate) struct Pair<S>(pub(crate) [(Fixture, S); 2]);

impl<S> Pair<S> {
    pub(crate) fn new(service: impl Fn(&NodeView) -> S) -> Self {
        let with_service = |fixture: Fixture| {
            let service = service(&fixture.view);
            (fixture, service)
        };
        Self([Fixture::joined(1, &[2]), Fixture::joined(2, &[1])].map(with_service))
    }

    /// Runs `act` on the service of `node`, which is 1 or 2.
    pub(crate) fn at<T>(&mut self, node: usize, act: impl FnOnce(&mut S, &mut Cx<'_>) -> T) -> T {
        let (fixture, service) = &mut self.0[node - 1];
        act(service, &mut fixture.cx())
    }

    pub(crate) fn events(&mut self, node: usize) -> Vec<Event> {
        self.0[node - 1].0.take_events()
    }
}

impl<S: super::services::Service> Pair<S> {
    /// Lets 100 ms pass, in which `receive` gets each frame.
    pub(crate) fn run(&mut self, receive: impl Fn(&mut S, &mut Cx<'_>, SocketPeer, Frame)) {
        for _ in 0..100 {
            let [(one, _), (two, _)] = &mut self.0;
            let now = one.view.now + TICK;
            let arrived = exchange(now, [(1, &mut one.transport), (2, &mut two.transport)]);
            for (((fixture, service), frames), from) in self.0.iter_mut().zip(arrived).zip([2, 1]) {
                fixture.view.advance(now);
                let cx = &mut fixture.cx();
                frames.into_iter().for_each(|frame| receive(service, cx, peer(from), frame));
                service.on_timeout(cx);
            }
        }
    }
}
