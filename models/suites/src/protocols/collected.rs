//! Suites for broadcast streams whose segments also arrive in the batches of a collector.
//!
//! In these models, the sender of a stream (its *origin*) stands in for the collector. In any period, it may
//! send a batch with its latest segment to some members. Each node keeps just one segment that it does not
//! need, so a segment that is released too early is soon lost.

use std::convert::identity;

use rumormill_contract::{Context, Pending, Protocol, Route, Wiring};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Scheduler, Setting};
use rumormill_protocols::protocols::streams::{Message, Streams, Timer};
use serde::{Deserialize, Serialize};

use super::stability::{ORIGIN, Reader, Workload, has_missed, have_all};
use super::streams::tiny;
use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::recast;
use crate::framework::views::with_views;

type Machine = Streams<ModelPeer>;
type Seeded = bugs::streams::Streams<ModelPeer>;

const NO_MISS: &str = "a member that has left the tree for batches misses no message";
const ALL_RECEIVE: &str = "every member receives every message, even if the batches cease";

/// The members that a batch can reach.
const RECIPIENTS: [&[ModelPeer]; 2] = [&[ModelPeer(1)], &[ModelPeer(1), ModelPeer(2)]];

pub(super) fn suites() -> Vec<Suite> {
    let about = "batches: one of three nodes sends more than the stores hold; three batches reach some \
                 members, in any periods; in lockstep";
    vec![Suite::new("streams-collected-3", about, case::<Machine>).with_bugs(
        case::<Seeded>,
        &[("waits_only_for_its_children", NO_MISS), ("waits_for_the_next_batch", ALL_RECEIVE)],
    )]
}

fn case<X: Protocol<ModelPeer>>() -> Case<Batching<X>, Workload> {
    const MESSAGES: u8 = 6;
    let streams = Machine::new(tiny()).with_stability(1).steady(false);
    let nodes = with_views(&[&[1, 2], &[0, 2], &[0, 1]], 2, &Batching { streams, batches_left: 3 });
    let workload = Workload { messages: MESSAGES, reader: Reader::Passive };
    let mut setting = Setting::new(nodes, workload, Scheduler::Lockstep);
    setting.stop = Some(Box::new(|at| has_missed(at) || have_all(MESSAGES, at)));
    let properties = vec![
        Property::new(NO_MISS, PropertyKind::Always, |at| !has_missed(at)),
        Property::new(ALL_RECEIVE, PropertyKind::AlmostSurelyIfFair, |at| have_all(MESSAGES, at)),
    ];
    Case { setting, properties }
}

/// The protocol `X`, whose origin may send a batch in each period.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Batching<X> {
    streams: X,
    batches_left: u8,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Datagram<M> {
    Batch(M),
    Direct(M),
}

type Cx<'a, X> = Context<'a, ModelPeer, Batching<X>>;

impl<X: Protocol<ModelPeer>> Batching<X> {
    fn step(
        &mut self,
        context: &mut Cx<'_, X>,
        act: impl FnOnce(&mut X, &mut Context<'_, ModelPeer, X>),
    ) {
        let wiring =
            Wiring { message: Datagram::Direct, timer: identity, route: Route::Application };
        context.layer(&mut Pending::new(), wiring, |context| act(&mut self.streams, context));
    }

    fn latest_segment(&self) -> Option<Message<ModelPeer>> {
        let machine: Machine = recast(&self.streams);
        let own = machine.streams().first()?;
        let number = own.next.checked_sub(1)?;
        Some(Message::Part { origin: ORIGIN, number, silence: 0, part: own.part(number)?.clone() })
    }

    fn send_batch(&mut self, context: &mut Cx<'_, X>) {
        let Some(segment) = self.latest_segment() else { return };
        // One outcome of the draw leaves the batch to a later period.
        let drawn = context.random(RECIPIENTS.len() as u32 + 1);
        if let Some(recipients) = RECIPIENTS.get(drawn as usize) {
            self.batches_left -= 1;
            context.send(Datagram::Batch(recast(&segment)), recipients);
        }
    }
}

impl<X: Protocol<ModelPeer>> Protocol<ModelPeer> for Batching<X> {
    type Message = Datagram<X::Message>;
    type Timer = X::Timer;
    type Request = X::Request;
    type Notice = X::Notice;

    fn on_start(&mut self, context: &mut Cx<'_, X>) {
        self.step(context, X::on_start);
    }

    fn on_message(&mut self, context: &mut Cx<'_, X>, from: ModelPeer, datagram: Self::Message) {
        let (from, message) = match datagram {
            Datagram::Batch(segment) => (context.me(), segment),
            Datagram::Direct(message) => (from, message),
        };
        self.step(context, |streams, context| streams.on_message(context, from, message));
    }

    fn on_timer(&mut self, context: &mut Cx<'_, X>, timer: X::Timer) {
        let is_period = recast::<_, Timer>(&timer) == Timer::Period;
        if is_period && context.me() == ORIGIN && self.batches_left > 0 {
            self.send_batch(context);
        }
        self.step(context, |streams, context| streams.on_timer(context, timer));
    }

    fn on_request(&mut self, context: &mut Cx<'_, X>, request: X::Request) {
        self.step(context, |streams, context| streams.on_request(context, request));
    }
}
