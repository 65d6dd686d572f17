//! Suites for the replacement of crashed members by joiners. The models are timed.
//!
//! The first nodes are the *joiners*, and node 0 is the oldest of them. Each joiner has a model of the
//! member list, which declares some members failed. A member that never answers is modelled as a list
//! entry without a node: it has crashed, or is behind a partition.

use std::collections::BTreeSet;
use std::mem;

use rumormill_contract::{
    Change, Context, Effect, Neighborhood, Node, Pending, Protocol, Route, Ticks, Wiring,
};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Application, Fault, Scheduler, Setting, Snapshot};
use rumormill_protocols::protocols::replacement::{
    Arrival, Forget, Message, Replacement, Request, Settings,
};
use serde::{Deserialize, Serialize};

use crate::framework::case::Case;
use crate::framework::recast;
use crate::{Suite, bugs};

type Machine = Replacement<ModelPeer>;
type Seeded = bugs::replacement::Replacement<ModelPeer>;
type World<X> = Case<Host<X>, List>;

const ONE_MAJORITY: &str = "one partition leaves at most one side with a majority";
const AT_MOST_ONE: &str = "each join replaces at most one member";
const REPLACED: &str = "each join replaces a crashed member, also if its failure is declared later";
const SPARED: &str = "a join replaces no member that has been heard since";
const RESTART: &str = "a member that takes over an address replaces no further member";

/// News of a collision takes up to one round trip, which is one period. `collision` must exceed that.
const SETTINGS: Settings = Settings { timeout: 4, collision: 2, window: 4 };

/// An answer can take a whole period, and so arrive in the next round.
const PERIOD: Ticks = Ticks(2);

const FIRST: ModelPeer = ModelPeer(0);

pub(super) fn suites() -> Vec<Suite> {
    let one_about = "one member joins; two of five members have crashed; one message is lost";
    let two_about = "two members join at the same time; two of five members have crashed";
    let partition_about =
        "two members have joined three others, and a partition then separates the two groups";
    let heard_about =
        "one member joins; a member that speaks only other protocols fails at any time";
    let restart_about = "a member restarts at its address, and only one of three others has seen that; a fifth has crashed";
    vec![
        Suite::new("replacement-3", one_about, one::<Machine>).with_external_peers().with_bugs(
            one::<Seeded>,
            &[("replaces_every_failed_member", AT_MOST_ONE), ("replaces_only_at_once", REPLACED)],
        ),
        Suite::new("replacement-together-3", two_about, together::<Machine>)
            .with_external_peers()
            .with_bugs(together::<Seeded>, &[("shares_a_replaced_member", REPLACED)]),
        Suite::new("replacement-partition-3", partition_about, partition::<Machine>)
            .with_external_peers()
            .with_bugs(
                partition::<Seeded>,
                &[
                    ("counts_members_that_look_alive", ONE_MAJORITY),
                    ("counts_answers_from_before_the_failure", ONE_MAJORITY),
                    ("counts_a_late_answer", ONE_MAJORITY),
                ],
            ),
        Suite::new("replacement-heard-3", heard_about, heard::<Machine>)
            .with_bugs(heard::<Seeded>, &[("replaces_a_member_that_was_heard", SPARED)]),
        Suite::new("replacement-restart-4", restart_about, restart::<Machine>)
            .with_external_peers()
            .with_bugs(
                restart::<Seeded>,
                &[
                    ("takes_a_restart_for_a_join", RESTART),
                    ("needs_no_witness_of_its_arrival", RESTART),
                ],
            ),
    ]
}

fn one<X: Protocol<ModelPeer>>() -> World<X> {
    let mut setting = setting(1, 3, 5);
    setting.faults.loss = Fault::AtMost(1);
    Case { setting, properties: one_for_each_join(1) }
}

fn together<X: Protocol<ModelPeer>>() -> World<X> {
    Case { setting: setting(2, 3, 5), properties: one_for_each_join(2) }
}

/// Nodes 2 to 4 are the larger side, and keep their majority. Node 2 has answered before the partition,
/// and still looks alive.
fn partition<X: Protocol<ModelPeer>>() -> World<X> {
    let mut setting = setting::<X>(2, 3, 5);
    setting.nodes[2].protocol.answers = Answers::BeforeAnyFailure;
    let is_minority = |forgotten: usize| 2 * 2 <= 5 - forgotten;
    let property = claim(ONE_MAJORITY, PropertyKind::Always, move |it| is_minority(it.len()));
    Case { setting, properties: vec![property] }
}

fn heard<X: Protocol<ModelPeer>>() -> World<X> {
    let mut setting = setting::<X>(1, 3, 3);
    let member = ModelPeer(2);
    setting.nodes[2].protocol.answers = Answers::Never;
    setting.requests = vec![(member, Step::Speak), (FIRST, Step::Fail(member))];
    let spared = Property::new(SPARED, PropertyKind::Always, |at: &Snapshot<'_, Host<X>, List>| {
        at.locals().all(|local| !local.node.protocol.has_replaced_a_speaker)
    });
    Case { setting, properties: vec![spared] }
}

fn restart<X: Protocol<ModelPeer>>() -> World<X> {
    let mut setting = setting(1, 4, 5);
    setting.first_requests =
        vec![(ModelPeer(1), Step::See(FIRST, Arrival::Successor)), (FIRST, Step::Join)];
    Case { setting, properties: vec![claim(RESTART, PropertyKind::Always, BTreeSet::is_empty)] }
}

/// The members from `nodes` on never answer. Each joiner declares them failed after its first period. The
/// node behind the joiners has seen them arrive.
fn setting<X: Protocol<ModelPeer>>(joiners: u8, nodes: u8, members: u8) -> Setting<Host<X>, List> {
    let node = |me| {
        let host = Host {
            machine: recast(&Machine::new(SETTINGS)),
            answers: Answers::Always,
            is_joiner: me < joiners,
            undetected: (nodes..members).map(ModelPeer).collect(),
            failed: BTreeSet::new(),
            heard: BTreeSet::new(),
            replaced: BTreeSet::new(),
            has_replaced_a_speaker: false,
        };
        Node::new(Neighborhood::of(ModelPeer(me), (0..members).map(ModelPeer)), host)
    };
    let nodes = (0..nodes).map(node).collect();
    let mut setting = Setting::new(nodes, List, Scheduler::Timed { delay: 1 });
    for joiner in (0..joiners).map(ModelPeer) {
        let witness = ModelPeer(joiners);
        setting.first_requests.push((witness, Step::See(joiner, Arrival::Newcomer)));
        setting.first_requests.push((joiner, Step::Join));
    }
    setting
}

fn one_for_each_join<X: Protocol<ModelPeer>>(joins: usize) -> Vec<Property<Host<X>, List>> {
    vec![
        claim(AT_MOST_ONE, PropertyKind::Always, move |replaced| replaced.len() <= joins),
        claim(REPLACED, PropertyKind::Surely, move |replaced| replaced.len() >= joins),
    ]
}

/// A property of the members that any joiner has replaced.
fn claim<X: Protocol<ModelPeer>>(
    name: &'static str,
    kind: PropertyKind,
    holds: impl Fn(&BTreeSet<ModelPeer>) -> bool + Send + Sync + 'static,
) -> Property<Host<X>, List> {
    Property::new(name, kind, move |at: &Snapshot<'_, Host<X>, List>| {
        holds(&at.locals().flat_map(|local| local.node.protocol.replaced.clone()).collect())
    })
}

/// An application that carries out a joiner's decision.
#[derive(Clone, Copy)]
struct List;

impl<X: Protocol<ModelPeer>> Application<Host<X>> for List {
    type State = ();

    fn on_effect(
        &self,
        _: ModelPeer,
        (): &mut (),
        effect: &Effect<'_, ModelPeer, Host<X>>,
    ) -> Vec<Step> {
        match *effect {
            Effect::Notify(Forget(member)) => vec![Step::Forget(member)],
            _ => Vec::new(),
        }
    }
}

/// A node with a model of the member list. `X` is `Replacement`, or its copy with seeded bugs.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Host<X> {
    machine: X,
    answers: Answers,
    is_joiner: bool,
    /// The members that this node has yet to declare failed.
    undetected: BTreeSet<ModelPeer>,
    failed: BTreeSet<ModelPeer>,
    /// The members from which a message has arrived.
    heard: BTreeSet<ModelPeer>,
    /// The members that this node has decided to forget.
    replaced: BTreeSet<ModelPeer>,
    has_replaced_a_speaker: bool,
}

/// Which questions reach a node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Answers {
    Always,
    /// A partition begins before it causes a failure, so only the questions of round 0 pass.
    BeforeAnyFailure,
    Never,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Step {
    Join,
    /// Sends a message of another protocol to the first joiner.
    Speak,
    Fail(ModelPeer),
    Forget(ModelPeer),
    /// Sees a joiner arrive.
    See(ModelPeer, Arrival),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Datagram {
    Replacement(Message),
    Forgotten(ModelPeer),
    Other,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Period;

type Cx<'a, X> = Context<'a, ModelPeer, Host<X>>;

impl<X: Protocol<ModelPeer>> Host<X> {
    fn step(
        &mut self,
        context: &mut Cx<'_, X>,
        handler: impl FnOnce(&mut X, &mut Context<'_, ModelPeer, X>),
    ) {
        let message = |it| Datagram::Replacement(recast(&it));
        let route = |forget| Route::Application(recast(&forget));
        let wiring = Wiring { message, timer: |_| Period, route };
        context.layer(&mut Pending::new(), wiring, |context| handler(&mut self.machine, context));
    }

    fn request(&mut self, context: &mut Cx<'_, X>, request: &Request<ModelPeer>) {
        self.step(context, |machine, context| machine.on_request(context, recast(request)));
    }

    fn fail(&mut self, context: &mut Cx<'_, X>, member: ModelPeer) {
        context.remove_neighbor(member);
        self.failed.insert(member);
    }

    fn unlist(&mut self, context: &mut Cx<'_, X>, member: ModelPeer) {
        context.remove_neighbor(member);
        self.undetected.remove(&member);
        self.failed.remove(&member);
    }

    fn is_deaf_to(&self, message: Message) -> bool {
        match self.answers {
            Answers::Always => false,
            Answers::BeforeAnyFailure => message != Message::Ask { round: 0 },
            Answers::Never => true,
        }
    }
}

impl<X: Protocol<ModelPeer>> Protocol<ModelPeer> for Host<X> {
    type Message = Datagram;
    type Timer = Period;
    type Request = Step;
    type Notice = Forget<ModelPeer>;

    fn on_start(&mut self, context: &mut Cx<'_, X>) {
        if self.is_joiner {
            context.set_timer(PERIOD, Period);
        }
    }

    fn on_message(&mut self, context: &mut Cx<'_, X>, from: ModelPeer, datagram: Datagram) {
        if self.is_joiner && self.heard.insert(from) {
            self.request(context, &Request::Heard(from));
        }
        match datagram {
            Datagram::Replacement(message) if !self.is_deaf_to(message) => {
                self.step(context, |machine, context| {
                    machine.on_message(context, from, recast(&message));
                });
            }
            Datagram::Forgotten(member) if self.is_joiner => {
                let by_older = from < context.me();
                self.unlist(context, member);
                self.request(context, &Request::Forgotten { member, by_older });
            }
            _ => {}
        }
    }

    fn on_timer(&mut self, context: &mut Cx<'_, X>, _: Period) {
        let known = 1 + context.neighborhood().peers().len() + self.failed.len();
        let majority = known as u32 / 2 + 1;
        self.request(context, &Request::Review { failed: self.failed.clone(), majority });
        mem::take(&mut self.undetected).into_iter().for_each(|member| self.fail(context, member));
        context.set_timer(PERIOD, Period);
    }

    fn on_request(&mut self, context: &mut Cx<'_, X>, step: Step) {
        match step {
            Step::Join => {
                let members = context.neighborhood().peers().iter().copied().collect();
                self.request(context, &Request::Joined(members));
            }
            Step::Speak => context.send(Datagram::Other, &[FIRST]),
            Step::Fail(member) => self.fail(context, member),
            Step::Forget(member) => {
                self.has_replaced_a_speaker |= self.heard.contains(&member);
                self.replaced.insert(member);
                self.unlist(context, member);
                context.send_to_all(Datagram::Forgotten(member));
            }
            Step::See(member, arrival) => self.request(context, &Request::Arrived(member, arrival)),
        }
    }

    fn on_neighbor(&mut self, context: &mut Cx<'_, X>, change: Change<ModelPeer>) {
        self.step(context, |machine, context| machine.on_neighbor(context, change));
    }
}
