//! Suites for the announcement of a graceful departure. The models are timed.
//!
//! Node 0 stays, and the other nodes leave. Each node answers announcements as the membership protocol
//! does.

use std::collections::BTreeSet;

use rumormill_contract::{
    Change, Context, Neighborhood, Never, Node, Pending, Protocol, Route, Ticks, Wiring,
};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Fault, Scheduler, Setting, Snapshot};
use rumormill_protocols::protocols::departure::{Departure, Message, Request, Settings};
use serde::{Deserialize, Serialize};

use crate::framework::case::Case;
use crate::framework::recast;
use crate::{Suite, bugs};

type Machine = Departure<ModelPeer>;
type Seeded = bugs::departure::Departure<ModelPeer>;
type World<X> = Case<Host<X>, ()>;

const TOLD: &str = "a staying member knows of each departure by the time that the node stops";
const STOPS: &str = "a leaving node stops, even if no member answers";
const PUNCTUAL: &str = "a leaving node stops at its firm deadline";

const SETTINGS: Settings = Settings { retry: Ticks(3), rounds: 3, attempts: 2, window: 2 };
const STAYER: ModelPeer = ModelPeer(0);
const LEAVER: ModelPeer = ModelPeer(1);

pub(super) fn suites() -> Vec<Suite> {
    let together_about = "a departure: two of three nodes leave at any time; one message is lost";
    let lossy_about = "a departure: one of two nodes leaves; two messages are lost";
    let silent_about = "a departure: the other member has crashed; a deadline comes at any time";
    vec![
        Suite::new("departure-3", together_about, together::<Machine>).with_bugs(
            together::<Seeded>,
            &[("announces_a_departure_once", TOLD), ("trusts_one_acknowledgement", TOLD)],
        ),
        Suite::new("departure-lossy-2", lossy_about, lossy::<Machine>)
            .with_bugs(lossy::<Seeded>, &[("gives_up_unacknowledged", TOLD)]),
        Suite::new("departure-silent-2", silent_about, silent::<Machine>).with_bugs(
            silent::<Seeded>,
            &[("announces_for_ever", STOPS), ("announces_beyond_the_deadline", PUNCTUAL)],
        ),
    ]
}

fn together<X: Protocol<ModelPeer>>() -> World<X> {
    let mut setting = setting(3);
    setting.faults.loss = Fault::AtMost(1);
    setting.requests = vec![(ModelPeer(2), Request::Leave)];
    Case { setting, properties: vec![told()] }
}

fn lossy<X: Protocol<ModelPeer>>() -> World<X> {
    let mut setting = setting(2);
    setting.faults.loss = Fault::AtMost(2);
    Case { setting, properties: vec![told()] }
}

fn silent<X: Protocol<ModelPeer>>() -> World<X> {
    let mut setting = setting::<X>(2);
    setting.nodes[usize::from(STAYER.0)].protocol.has_crashed = true;
    setting.requests = vec![(LEAVER, Request::Stop)];
    let stops = claim(STOPS, PropertyKind::Surely, |hosts| hosts[1].has_stopped());
    let punctual = claim(PUNCTUAL, PropertyKind::Always, |hosts| {
        !hosts[1].is_overdue || hosts[1].has_stopped()
    });
    Case { setting, properties: vec![stops, punctual] }
}

fn setting<X: Protocol<ModelPeer>>(nodes: u8) -> Setting<Host<X>, ()> {
    let node = |me| {
        let host = Host {
            machine: recast(&Machine::new(SETTINGS)),
            has_left: false,
            has_crashed: false,
            is_overdue: false,
            departed: BTreeSet::new(),
        };
        Node::new(Neighborhood::of(ModelPeer(me), (0..nodes).map(ModelPeer)), host)
    };
    let nodes = (0..nodes).map(node).collect();
    let mut setting = Setting::new(nodes, (), Scheduler::Timed { delay: 1 });
    setting.first_requests = vec![(LEAVER, Request::Leave)];
    setting
}

fn told<X: Protocol<ModelPeer>>() -> Property<Host<X>, ()> {
    claim(TOLD, PropertyKind::Always, |hosts| {
        let mut stopped = (0..).zip(hosts).filter(|(_, host)| host.has_stopped());
        stopped.all(|(node, _)| hosts[0].departed.contains(&ModelPeer(node)))
    })
}

fn claim<X: Protocol<ModelPeer>>(
    name: &'static str,
    kind: PropertyKind,
    holds: fn(&[&Host<X>]) -> bool,
) -> Property<Host<X>, ()> {
    Property::new(name, kind, move |at: &Snapshot<'_, Host<X>, ()>| {
        holds(&Vec::from_iter(at.locals().map(|local| &local.node.protocol)))
    })
}

/// A node with a model of the member list. `X` is `Departure`, or its copy with seeded bugs.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Host<X> {
    machine: X,
    has_left: bool,
    has_crashed: bool,
    /// Whether the firm deadline has passed.
    is_overdue: bool,
    /// The members that this node lists as having left.
    departed: BTreeSet<ModelPeer>,
}

/// What travels between the member lists.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Datagram {
    Departure(Message),
    /// Answers an announcement, if the sender has left, too.
    LeftToo,
}

type Cx<'a, X> = Context<'a, ModelPeer, Host<X>>;

impl<X: Protocol<ModelPeer>> Host<X> {
    fn has_stopped(&self) -> bool {
        self.has_left && !recast::<_, Machine>(&self.machine).is_announcing()
    }

    fn step(
        &mut self,
        context: &mut Cx<'_, X>,
        handler: impl FnOnce(&mut X, &mut Context<'_, ModelPeer, X>),
    ) {
        let message = |it| Datagram::Departure(recast(&it));
        let wiring = Wiring { message, timer: |it| it, route: |_| Route::Nowhere };
        context.layer(&mut Pending::new(), wiring, |context| handler(&mut self.machine, context));
    }

    fn list_as_left(&mut self, context: &mut Cx<'_, X>, member: ModelPeer) {
        self.departed.insert(member);
        context.remove_neighbor(member);
    }
}

impl<X: Protocol<ModelPeer>> Protocol<ModelPeer> for Host<X> {
    type Message = Datagram;
    type Timer = X::Timer;
    type Request = Request;
    type Notice = Never;

    fn on_message(&mut self, context: &mut Cx<'_, X>, from: ModelPeer, datagram: Datagram) {
        match datagram {
            _ if self.has_crashed || self.has_stopped() => {}
            Datagram::Departure(Message::Leaving) => {
                self.list_as_left(context, from);
                let ack = Datagram::Departure(Message::Ack);
                context.send(if self.has_left { Datagram::LeftToo } else { ack }, &[from]);
            }
            Datagram::Departure(ack) => self.step(context, |machine, context| {
                machine.on_message(context, from, recast(&ack));
            }),
            Datagram::LeftToo => self.list_as_left(context, from),
        }
    }

    fn on_timer(&mut self, context: &mut Cx<'_, X>, timer: X::Timer) {
        self.step(context, |machine, context| machine.on_timer(context, timer));
    }

    fn on_request(&mut self, context: &mut Cx<'_, X>, request: Request) {
        self.has_left = true;
        self.is_overdue |= request == Request::Stop;
        self.step(context, |machine, context| machine.on_request(context, recast(&request)));
    }

    fn on_neighbor(&mut self, context: &mut Cx<'_, X>, change: Change<ModelPeer>) {
        self.step(context, |machine, context| machine.on_neighbor(context, change));
    }
}
