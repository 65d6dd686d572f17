//! Suites for the fetching of ages. The models are timed.
//!
//! Node 0 has copied two entries from node 1, the *source*. A message holds one entry. The source
//! answers from its list, in which the age of an entry equals its incarnation.

use std::collections::BTreeSet;

use rumormill_contract::{
    Context, Effect, Neighborhood, Node, Pending, Protocol, Route, Ticks, Wiring,
};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Application, Fault, Scheduler, Setting, Snapshot};
use rumormill_protocols::protocols::ages::{Age, Ages, Entry, Message, Request, Settings};
use serde::{Deserialize, Serialize};

use crate::framework::case::Case;
use crate::framework::recast;
use crate::{Suite, bugs};

type Machine = Ages<ModelPeer>;
type Seeded = bugs::ages::Ages<ModelPeer>;

const DATED: &str = "a node learns the age of each copied entry from a source that answers";
const IDLE: &str = "a node stops asking for ages";

const SETTINGS: Settings = Settings { retry: Ticks(3), attempts: 3, entries: 1 };
const SOURCE: ModelPeer = ModelPeer(1);

pub(super) fn suites() -> Vec<Suite> {
    let about = |fault| format!("the ages of two copied entries; {fault}");
    vec![
        Suite::new("ages-2", about("two messages are lost"), || case::<Machine>(Fault::AtMost(2)))
            .with_bugs(
                || case::<Seeded>(Fault::AtMost(2)),
                &[("asks_for_ages_once", DATED), ("takes_one_age_for_all", DATED)],
            ),
        Suite::new("ages-silent-2", about("any message is lost"), || {
            case::<Machine>(Fault::Unlimited)
        })
        .with_bugs(|| case::<Seeded>(Fault::Unlimited), &[("asks_for_ages_for_ever", IDLE)]),
    ]
}

fn case<X: Protocol<ModelPeer>>(loss: Fault) -> Case<Host<X>, List> {
    let node = |me| {
        let view = Neighborhood::of(ModelPeer(me), (0..2).map(ModelPeer));
        Node::new(view, Host(recast(&Machine::new(SETTINGS))))
    };
    let entries = [1, 2].map(|incarnation| Entry { member: SOURCE, incarnation, has_left: false });
    let mut setting = Setting::new((0..2).map(node).collect(), List, Scheduler::Timed { delay: 1 });
    setting.faults.loss = loss;
    setting.first_requests = vec![(ModelPeer(0), Request::Copied(SOURCE, entries.into()))];

    let dated = Property::new(DATED, PropertyKind::Surely, |at: &Snapshot<'_, Host<X>, List>| {
        at.locals().any(|local| local.application == BTreeSet::from([1, 2]))
    });
    let idle = Property::new(IDLE, PropertyKind::Surely, |at: &Snapshot<'_, Host<X>, List>| {
        let is_idle = |host: &Host<X>| recast::<_, Machine>(&host.0) == Machine::new(SETTINGS);
        at.locals().all(|local| is_idle(&local.node.protocol))
    });
    let properties = if loss == Fault::Unlimited { vec![idle] } else { vec![dated, idle] };
    Case { setting, properties }
}

/// An application that stands in for the member list. It records the ages that have arrived.
#[derive(Clone, Copy)]
struct List;

impl<X: Protocol<ModelPeer>> Application<Host<X>> for List {
    type State = BTreeSet<u64>;

    fn on_effect(
        &self,
        _: ModelPeer,
        ages: &mut BTreeSet<u64>,
        effect: &Effect<'_, ModelPeer, Host<X>>,
    ) -> Vec<Request<ModelPeer>> {
        if let Effect::Notify(age) = effect {
            ages.insert(age.milliseconds);
        }
        Vec::new()
    }
}

/// A node that answers questions and runs `X`. `X` is `Ages`, or its copy with seeded bugs.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Host<X>(X);

type Cx<'a, X> = Context<'a, ModelPeer, Host<X>>;

fn step<X: Protocol<ModelPeer>>(
    context: &mut Cx<'_, X>,
    handler: impl FnOnce(&mut Context<'_, ModelPeer, X>),
) {
    let route = |age| Route::Application(recast(&age));
    let wiring = Wiring { message: |it| recast(&it), timer: |it| it, route };
    context.layer(&mut Pending::new(), wiring, handler);
}

impl<X: Protocol<ModelPeer>> Protocol<ModelPeer> for Host<X> {
    type Message = Message<ModelPeer>;
    type Timer = X::Timer;
    type Request = Request<ModelPeer>;
    type Notice = Age<ModelPeer>;

    fn on_message(&mut self, context: &mut Cx<'_, X>, from: ModelPeer, message: Self::Message) {
        match message {
            Message::Ask(entries) => {
                let age = |entry: Entry<_>| Age { entry, milliseconds: entry.incarnation.into() };
                context.send(Message::Answer(entries.into_iter().map(age).collect()), &[from]);
            }
            answer => step(context, |context| self.0.on_message(context, from, recast(&answer))),
        }
    }

    fn on_timer(&mut self, context: &mut Cx<'_, X>, timer: X::Timer) {
        step(context, |context| self.0.on_timer(context, timer));
    }

    fn on_request(&mut self, context: &mut Cx<'_, X>, request: Self::Request) {
        step(context, |context| self.0.on_request(context, recast(&request)));
    }
}
