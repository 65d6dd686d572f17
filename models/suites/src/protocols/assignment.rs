//! Suites for the parents that the sender of a broadcast stream (its *origin*) assigns to the members.
//!
//! The origin of these models assigns any parent at any time, so it also builds cycles. Each node
//! keeps just one segment that it does not need, so a segment that is released too early is soon lost.

use std::convert::identity;

use rumormill_contract::{Context, Pending, Protocol, Route, Wiring};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Scheduler, Setting};
use rumormill_protocols::protocols::streams::{Message, Request, Streams, Timer};
use serde::{Deserialize, Serialize};

use super::stability::{ORIGIN, Reader, SLOW, Workload, has_missed, have_all};
use super::streams::tiny;
use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::recast;
use crate::framework::views::with_views;

type Machine = Streams<ModelPeer>;

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::streams::Streams<ModelPeer>;

const NO_MISS: &str = "a member that moves to another parent misses no message";
const NO_CYCLE: &str = "no cycle of parents keeps a message from a member";

/// The assignments that the origin can make, each as the child and its parent.
const ASSIGNMENTS: [(u8, u8); 4] = [(1, 2), (2, 1), (1, 0), (2, 0)];

pub(super) fn suites() -> Vec<Suite> {
    vec![moving_suite(), racing_suite()]
}

fn moving_suite() -> Suite {
    let about = "assignments: one of three nodes sends more than the stores hold, and assigns three \
                 parents; one member reads slowly at first; in lockstep";
    Suite::new("streams-moving-3", about, moving::<Machine>).with_bugs(
        moving::<Seeded>,
        &[
            ("waits_only_for_its_children", NO_MISS),
            ("relies_on_the_assignment", NO_CYCLE),
            ("expects_a_last_acknowledgement", NO_CYCLE),
        ],
    )
}

fn racing_suite() -> Suite {
    let about = "assignments: one of three nodes sends two messages, and assigns one parent; messages \
                 arrive in any order, but within a period";
    Suite::new("streams-racing-3", about, racing::<Machine>)
}

/// The protocol `X`, whose origin may send an assignment in each period.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Assigning<X> {
    streams: X,
    assignments_left: u8,
}

impl<X: Protocol<ModelPeer>> Assigning<X> {
    fn step(
        &mut self,
        context: &mut Context<'_, ModelPeer, Self>,
        act: impl FnOnce(&mut X, &mut Context<'_, ModelPeer, X>),
    ) {
        let wiring = Wiring { message: identity, timer: identity, route: Route::Application };
        context.layer(&mut Pending::new(), wiring, |context| act(&mut self.streams, context));
    }

    fn assign(&mut self, context: &mut Context<'_, ModelPeer, Self>) {
        // One outcome of the draw leaves the assignment to a later period.
        let drawn = context.random(ASSIGNMENTS.len() as u32 + 1);
        if let Some(&(child, parent)) = ASSIGNMENTS.get(drawn as usize) {
            self.assignments_left -= 1;
            context.send(recast(&Message::assignment(ModelPeer(parent))), &[ModelPeer(child)]);
        }
    }
}

impl<X: Protocol<ModelPeer>> Protocol<ModelPeer> for Assigning<X> {
    type Message = X::Message;
    type Timer = X::Timer;
    type Request = X::Request;
    type Notice = X::Notice;

    fn on_start(&mut self, context: &mut Context<'_, ModelPeer, Self>) {
        self.step(context, X::on_start);
    }

    fn on_message(
        &mut self,
        context: &mut Context<'_, ModelPeer, Self>,
        from: ModelPeer,
        message: X::Message,
    ) {
        self.step(context, |streams, context| streams.on_message(context, from, message));
    }

    fn on_timer(&mut self, context: &mut Context<'_, ModelPeer, Self>, timer: X::Timer) {
        let is_period = recast::<_, Timer>(&timer) == Timer::Period;
        if is_period && context.me() == ORIGIN && self.assignments_left > 0 {
            self.assign(context);
        }
        self.step(context, |streams, context| streams.on_timer(context, timer));
    }

    fn on_request(&mut self, context: &mut Context<'_, ModelPeer, Self>, request: X::Request) {
        self.step(context, |streams, context| streams.on_request(context, request));
    }
}

fn case<X: Protocol<ModelPeer>>(
    workload: Workload,
    assignments: u8,
    scheduler: Scheduler,
) -> Case<Assigning<X>, Workload> {
    let streams = Machine::new(tiny()).with_stability(1).steady(false);
    let machine = Assigning { streams, assignments_left: assignments };
    let nodes = with_views(&[&[1, 2], &[0, 2], &[0, 1]], 2, &machine);
    let messages = workload.messages;
    let mut setting = Setting::new(nodes, workload, scheduler);
    setting.stop = Some(Box::new(move |at| has_missed(at) || have_all(messages, at)));
    let properties = vec![
        Property::new(NO_MISS, PropertyKind::Always, |at| !has_missed(at)),
        Property::new(NO_CYCLE, PropertyKind::AlmostSurelyIfFair, move |at| have_all(messages, at)),
    ];
    Case { setting, properties }
}

fn moving<X: Protocol<ModelPeer>>() -> Case<Assigning<X>, Workload> {
    let workload = Workload { messages: 6, reader: Reader::BusyFor(3) };
    let mut case = case(workload, 3, Scheduler::Lockstep);
    case.setting.first_requests = vec![(SLOW, recast(&Request::Accept(false)))];
    case
}

fn racing<X: Protocol<ModelPeer>>() -> Case<Assigning<X>, Workload> {
    case(Workload { messages: 2, reader: Reader::Passive }, 1, Scheduler::Prompt { in_flight: 1 })
}
