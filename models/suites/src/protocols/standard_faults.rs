//! Suites that check the `Standard` protocol stack under faults. Membership, broadcast and delivery
//! confirmation run together on two nodes, a sender and a receiver. The faults are one lost
//! message, one crash and one partition.
//!
//! The properties compare what the sender reports with what the receiver has delivered.
//!
//! During a partition, any state of one node can occur with any state of the other. That would give
//! more than six million states, so the receiver's running time is limited. A run ends when the
//! receiver begins its second gossip interval. In `standard-faults-2`, it also ends when the
//! receiver begins its second probe interval. The sender's time is unlimited.

use rumormill_contract::reach::{Goal, Millionths, Outcome};
use rumormill_contract::{Effect, Node, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Application, Fault, Scheduler, Setting, Snapshot};
use rumormill_protocols::protocols::membership::{self, Membership};
use rumormill_protocols::protocols::reach::{self, RecipientSet};
use rumormill_protocols::protocols::streams;
use rumormill_protocols::stacks::delivery;
use rumormill_protocols::stacks::provider::{self, Provider};
use rumormill_protocols::stacks::standard::{Notice, Request, Standard, Timer};
use serde::{Deserialize, Serialize};

use super::membership::{converged, tiny};
use super::standard::machine;
use crate::Suite;
use crate::bugs;
use crate::framework::case::{Case, Partitioned};
use crate::framework::recast;

type Machine = Standard<ModelPeer>;

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::standard::Standard<ModelPeer>;

type Claim<X> = Property<X, Observer>;

const COUNTED: &str = "the sender counts no running node that lacks the message";
const CONFIRMED: &str = "every running node has delivered a message that is confirmed";
const ENDS: &str = "a send ends although its recipient has crashed";
const REPORTED: &str = "a send fails because its recipient is declared failed";

const SENDER: ModelPeer = ModelPeer(0);
const RECEIVER: ModelPeer = ModelPeer(1);

pub(super) fn suites() -> Vec<Suite> {
    vec![answering_suite(), probing_suite()]
}

fn answering_suite() -> Suite {
    let about = "membership, broadcast and confirmations: one of two nodes sends, the other \
                 acknowledges; a message is lost, a node crashes, and the network partitions";
    let observer = Observer { receiver_probes: false };
    Suite::new("standard-faults-2", about, move || faulty::<Machine>(observer)).with_bugs(
        move || faulty::<Seeded>(observer),
        &[
            ("takes_the_question_for_the_message", COUNTED),
            ("is_content_with_the_rest", CONFIRMED),
            ("waits_for_answers", ENDS),
            ("hopes_for_ever", REPORTED),
        ],
    )
}

fn probing_suite() -> Suite {
    let about = "membership, broadcast and confirmations: one of two nodes sends, both probe; a \
                 message is lost, a node crashes, and the network partitions";
    let observer = Observer { receiver_probes: true };
    Suite::new("standard-faults-probing-2", about, move || faulty::<Machine>(observer))
        .with_bugs(
            move || faulty::<Seeded>(observer),
            &[("takes_the_question_for_the_message", COUNTED)],
        )
        .only_when_named()
}

/// An application that records whether the message was delivered, and what outcome the sender
/// reported. It also counts the receiver's gossip and probe intervals.
#[derive(Clone, Copy)]
struct Observer {
    /// Whether the receiver may probe any number of times without ending the run.
    receiver_probes: bool,
}

/// What the application of one node has observed.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Known {
    has_delivered: bool,
    outcome: Option<Outcome<ModelPeer>>,
    /// The number of gossip intervals that the receiver has begun.
    periods: u8,
    /// The number of probe intervals that the receiver has begun. Stays 0 if `receiver_probes` is
    /// set.
    probes: u8,
}

impl<X: Protocol<ModelPeer>> Application<X> for Observer {
    type State = Known;

    fn on_effect(
        &self,
        me: ModelPeer,
        known: &mut Known,
        effect: &Effect<'_, ModelPeer, X>,
    ) -> Vec<X::Request> {
        match effect {
            Effect::Notify(notice) => known.record(recast(notice)),
            Effect::Arm { timer, .. } if me == RECEIVER => self.count(known, recast(timer)),
            _ => {}
        }
        Vec::new()
    }
}

impl Observer {
    fn count(self, known: &mut Known, armed: Timer<ModelPeer>) {
        match armed {
            Timer::Delivery(delivery::Timer::Streams(streams::Timer::Period)) => known.periods += 1,
            Timer::Neighbors(provider::Timer::List(membership::Timer::Period)) => {
                known.probes += u8::from(!self.receiver_probes);
            }
            _ => {}
        }
    }
}

impl Known {
    fn record(&mut self, notice: Notice<ModelPeer>) {
        match notice {
            Notice::Delivery(delivery::Notice::Broadcast(streams::Notice::Delivered(_))) => {
                self.has_delivered = true;
            }
            Notice::Delivery(delivery::Notice::Reach(reach::Notice::Ended { outcome, .. })) => {
                self.outcome = Some(outcome);
            }
            _ => {}
        }
    }
}

/// A model of two members that know each other. The send's timeout is long enough for the sender to
/// ask twice for an acknowledgement.
fn faulty<X: Protocol<ModelPeer>>(observer: Observer) -> Partitioned<X, Observer> {
    let settings = membership::Settings { helpers: 0, fanout: 0, remember: 1, ..tiny() };
    let stacked = |member: Node<ModelPeer, Membership<ModelPeer>>| {
        Node::new(member.neighborhood, recast(&machine(Provider::List(member.protocol))))
    };
    let nodes = converged((2, 2), &settings).into_iter().map(stacked).collect();
    let mut setting = Setting::new(nodes, observer, Scheduler::Prompt { in_flight: 1 });
    let goal = Goal { share: Millionths::ONE, doubt: Millionths::ZERO, within: Ticks(3) };
    let send = Request::<ModelPeer>::send(0, "a".into(), RecipientSet::Members, goal);
    setting.first_requests = vec![(SENDER, recast(&send))];
    setting.faults.loss = Fault::AtMost(1);
    setting.faults.crash = Fault::AtMost(1);
    setting.stop = Some(Box::new(|at| {
        has_ended(at) || at.locals().any(|it| it.application.periods.max(it.application.probes) > 1)
    }));
    Partitioned(Case { setting, properties: properties() })
}

fn properties<X: Protocol<ModelPeer>>() -> Vec<Claim<X>> {
    vec![
        Claim::new(COUNTED, PropertyKind::Always, |at| {
            outcome(at).is_none_or(|outcome| outcome.reach().have < 2 || all_have_it(at))
        }),
        Claim::new(CONFIRMED, PropertyKind::Always, |at| {
            !matches!(outcome(at), Some(Outcome::Met(_))) || all_have_it(at)
        }),
        Claim::new(ENDS, PropertyKind::AgainIfFair, |at| at.is_alive(RECEIVER) || has_ended(at)),
        Claim::new(REPORTED, PropertyKind::Sometimes, |at| {
            matches!(outcome(at), Some(Outcome::Missed(_)))
        }),
    ]
}

fn outcome<'a, X: Protocol<ModelPeer>>(
    at: &'a Snapshot<'_, X, Observer>,
) -> Option<&'a Outcome<ModelPeer>> {
    at.locals().find_map(|local| local.application.outcome.as_ref())
}

/// Whether every live node has delivered the message. A crashed node is exempt. It may have
/// acknowledged the message, and then crashed before passing it to its application.
fn all_have_it<X: Protocol<ModelPeer>>(at: &Snapshot<'_, X, Observer>) -> bool {
    at.alive().all(|local| local.application.has_delivered)
}

/// The sender knows the outcome, or has crashed.
fn has_ended<X: Protocol<ModelPeer>>(at: &Snapshot<'_, X, Observer>) -> bool {
    outcome(at).is_some() || !at.is_alive(SENDER)
}
