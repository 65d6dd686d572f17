//! Suites for the roll call, which probes many members at once to detect a mass failure. It first
//! probes a *sample* of the members, and goes on to the rest if most of the sample is silent. The
//! *window* limits how many members it probes at a time.
//!
//! The models are timed, and a run ends after the first roll call by node 0, the *caller*. The
//! other nodes answer probes as the membership protocol does. A crashed member is modelled as a
//! list entry without a node.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_contract::{Context, Effect, Neighborhood, Node, Pending, Protocol, Route, Wiring};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Application, Fault, Scheduler, Setting, Snapshot};
use rumormill_protocols::protocols::membership::{Kind, State};
use rumormill_protocols::protocols::roll_call::{Request, RollCall, Settings, Timer, Verdict};
use serde::{Deserialize, Serialize};

use super::membership::tiny;
use crate::framework::case::Case;
use crate::framework::recast;
use crate::{Suite, bugs};

type Machine = RollCall<ModelPeer>;
type Seeded = bugs::roll_call::RollCall<ModelPeer>;
type World<X> = Case<Host<X>, List>;

const SPARED: &str = "a roll call fails no member that a relay reaches, or that refutes";
const DETECTED: &str =
    "a roll call fails all crashed members, if they are the majority or it calls all";
const MODEST: &str = "a node that hears no member spreads no suspicion";
const BOUNDED: &str = "a roll call probes at most a window of members at a time";
const PATIENT: &str = "a roll call ends with its sample if half of it replies by the second round";

const CALLER: ModelPeer = ModelPeer(0);
/// A member that the caller cannot reach directly.
const HIDDEN: ModelPeer = ModelPeer(2);

pub(super) fn suites() -> Vec<Suite> {
    let relayed_about = "a roll call: three of six members have crashed, and one answers only through a relay; one message is lost";
    let refuted_about =
        "a roll call: two of five members have crashed, and one is heard only by gossip";
    let alone_about = "a roll call: all three other members have crashed; the window holds two";
    let all_about = "a roll call of all members, of which only one in four has crashed";
    let sample_about =
        "a roll call: all four members run, and the sample holds two; one message is lost";
    vec![
        Suite::new("roll-call-relayed-3", relayed_about, relayed::<Machine>)
            .with_external_peers()
            .with_bugs(
                relayed::<Seeded>,
                &[("calls_only_directly", SPARED), ("takes_a_nack_for_an_ack", DETECTED)],
            ),
        Suite::new("roll-call-refuted-2", refuted_about, refuted::<Machine>)
            .with_external_peers()
            .with_bugs(refuted::<Seeded>, &[("overrules_a_refutation", SPARED)]),
        Suite::new("roll-call-alone-1", alone_about, alone::<Machine>)
            .with_external_peers()
            .with_bugs(
                alone::<Seeded>,
                &[
                    ("calls_only_a_sample", DETECTED),
                    ("suspects_without_a_reply", MODEST),
                    ("calls_all_at_once", BOUNDED),
                ],
            ),
        Suite::new("roll-call-all-3", all_about, all::<Machine>)
            .with_external_peers()
            .with_bugs(all::<Seeded>, &[("trusts_every_sample", DETECTED)]),
        Suite::new("roll-call-sample-4", sample_about, sample::<Machine>)
            .with_external_peers()
            .with_bugs(sample::<Seeded>, &[("gives_the_sample_one_round", PATIENT)]),
    ]
}

fn relayed<X: Protocol<ModelPeer>>() -> World<X> {
    let mut world = world((3, 6), (5, 5), List { refutes: false }, &[SPARED, DETECTED]);
    world.setting.faults.loss = Fault::AtMost(1);
    world
}

fn refuted<X: Protocol<ModelPeer>>() -> World<X> {
    world((2, 5), (4, 4), List { refutes: true }, &[SPARED])
}

fn alone<X: Protocol<ModelPeer>>() -> World<X> {
    world((1, 4), (2, 2), List { refutes: false }, &[DETECTED, MODEST, BOUNDED])
}

fn all<X: Protocol<ModelPeer>>() -> World<X> {
    let mut world = world((3, 4), (3, 3), List { refutes: false }, &[SPARED, DETECTED]);
    world.setting.first_requests = vec![(CALLER, Request::CallAll)];
    world
}

fn sample<X: Protocol<ModelPeer>>() -> World<X> {
    let mut world = world((4, 4), (2, 3), List { refutes: false }, &[PATIENT]);
    world.setting.faults.loss = Fault::AtMost(1);
    world
}

fn world<X: Protocol<ModelPeer>>(
    (nodes, members): (u8, u8),
    (sample, window): (u32, u32),
    list: List,
    claims: &[&str],
) -> World<X> {
    use PropertyKind::{Always, Surely};
    let settings = Settings { list: tiny(), numbers: 8, sample, window, backoff: 1 };
    let node = |me| {
        let view = Neighborhood::of(ModelPeer(me), (0..members).map(ModelPeer));
        Node::new(view, Host(recast(&Machine::new(settings.clone()))))
    };
    let mut setting =
        Setting::new((0..nodes).map(node).collect(), list, Scheduler::Timed { delay: 0 });
    setting.first_requests = vec![(CALLER, Request::Call)];
    setting.stop = Some(Box::new(|at| at.locals().any(|it| it.application.is_over)));
    let mut properties = vec![
        claim(SPARED, Always, |it| !it.has_failed(1) && !it.has_failed(HIDDEN.0)),
        claim(DETECTED, Surely, move |it| (nodes..members).all(|member| it.has_failed(member))),
        claim(MODEST, Always, |it| it.verdicts.values().all(|state| *state == State::Failed)),
        claim(BOUNDED, Always, move |it| it.probed.len() - it.verdicts.len() <= window as usize),
        claim(PATIENT, Always, move |it| it.probed.len() <= sample as usize),
    ];
    properties.retain(|property| claims.contains(&property.name));
    Case { setting, properties }
}

fn claim<X: Protocol<ModelPeer>>(
    name: &'static str,
    kind: PropertyKind,
    holds: impl Fn(&Report) -> bool + Send + Sync + 'static,
) -> Property<Host<X>, List> {
    Property::new(name, kind, move |at: &Snapshot<'_, Host<X>, List>| {
        at.locals().next().is_some_and(|caller| holds(&caller.application))
    })
}

/// An application that stands in for the caller's member list. It records which members the roll
/// call probes, and which it suspects or declares failed.
#[derive(Clone, Copy)]
struct List {
    /// Whether the hidden member refutes a suspicion by gossip.
    refutes: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Report {
    probed: BTreeSet<ModelPeer>,
    verdicts: BTreeMap<ModelPeer, State>,
    is_over: bool,
}

impl Report {
    fn has_failed(&self, member: u8) -> bool {
        self.verdicts.get(&ModelPeer(member)) == Some(&State::Failed)
    }
}

impl<X: Protocol<ModelPeer>> Application<Host<X>> for List {
    type State = Report;

    fn on_effect(
        &self,
        me: ModelPeer,
        report: &mut Report,
        effect: &Effect<'_, ModelPeer, Host<X>>,
    ) -> Vec<Request<ModelPeer>> {
        match *effect {
            Effect::Send { ref to, .. } if me == CALLER => report.probed.extend(to.iter()),
            Effect::Notify(Verdict { member: HIDDEN, state })
                if self.refutes && state.is_live() =>
            {
                return vec![Request::Recovered(HIDDEN)];
            }
            Effect::Notify(Verdict { member, state }) => _ = report.verdicts.insert(member, state),
            Effect::Arm { timer, .. } => report.is_over = recast::<_, Timer>(&timer) == Timer::Rest,
            _ => {}
        }
        Vec::new()
    }
}

/// A node that answers probes and runs `X`. `X` is the roll call, or its copy with seeded bugs.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Host<X>(X);

type Cx<'a, X> = Context<'a, ModelPeer, Host<X>>;

fn step<X: Protocol<ModelPeer>>(
    context: &mut Cx<'_, X>,
    handler: impl FnOnce(&mut Context<'_, ModelPeer, X>),
) {
    let route = |verdict| Route::Application(recast(&verdict));
    let wiring = Wiring { message: |it| recast(&it), timer: |it| it, route };
    context.layer(&mut Pending::new(), wiring, handler);
}

impl<X: Protocol<ModelPeer>> Protocol<ModelPeer> for Host<X> {
    type Message = Kind<ModelPeer>;
    type Timer = X::Timer;
    type Request = Request<ModelPeer>;
    type Notice = Verdict<ModelPeer>;

    fn on_message(&mut self, context: &mut Cx<'_, X>, from: ModelPeer, message: Self::Message) {
        match message {
            _ if (from, context.me()) == (CALLER, HIDDEN) => {}
            Kind::Ping { number, prober } => context.send(Kind::Ack { number, prober }, &[from]),
            Kind::Ack { number, prober: Some(prober) } => {
                context.send(Kind::Ack { number, prober: None }, &[prober])
            }
            Kind::Relay { number, to } => {
                context.send(Kind::Ping { number, prober: Some(from) }, &[to]);
                context.send(Kind::Nack { number }, &[from]);
            }
            _ => step(context, |context| self.0.on_message(context, from, recast(&message))),
        }
    }

    fn on_timer(&mut self, context: &mut Cx<'_, X>, timer: X::Timer) {
        step(context, |context| self.0.on_timer(context, timer));
    }

    fn on_request(&mut self, context: &mut Cx<'_, X>, request: Self::Request) {
        step(context, |context| self.0.on_request(context, recast(&request)));
    }
}
