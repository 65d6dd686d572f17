//! Suites for the negotiation of hosted (user-defined) protocols between two nodes.
//!
//! Each node sends its *table*, the list of protocols that it hosts, to the other members. Its
//! negotiation is *settled* once they have all acknowledged the current table.

use rumormill_contract::subject::Subject;
use rumormill_contract::{Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Fault, Scheduler, Setting, Snapshot, group};
use rumormill_protocols::protocols::negotiation::{Negotiation, ProtocolId, Request};

use crate::framework::case::Case;
use crate::framework::recast;
use crate::{Suite, bugs};

type Machine = Negotiation<ModelPeer>;
type Seeded = bugs::negotiation::Negotiation<ModelPeer>;

const TRUTHFUL: &str = "a negotiation is settled only if the members have the node's table";
const SETTLES: &str = "a negotiation settles, with the current table of each member";

const A: ModelPeer = ModelPeer(0);
const B: ModelPeer = ModelPeer(1);

pub(super) fn suites() -> Vec<Suite> {
    let stopping_about = "negotiation: one node lists the other late, and a protocol stops; two messages are lost, and one is duplicated";
    let plain_about = "negotiation with a node that hosts nothing, which fails and returns; two messages are lost, and one is duplicated";
    vec![
        Suite::new("negotiation-stopping-2", stopping_about, stopping::<Machine>).with_bugs(
            stopping::<Seeded>,
            &[
                ("answers_an_unlisted_node", TRUTHFUL),
                ("takes_an_answer_to_an_earlier_table", TRUTHFUL),
                ("takes_the_table_that_arrives_last", TRUTHFUL),
                ("withdraws_without_an_offer", SETTLES),
            ],
        ),
        Suite::new("negotiation-plain-2", plain_about, plain::<Machine>).with_bugs(
            plain::<Seeded>,
            &[("answers_only_as_a_host", SETTLES), ("offers_only_once", SETTLES)],
        ),
    ]
}

fn stopping<X: Protocol<ModelPeer>>() -> Case<X, ()> {
    let mut case = world(&["a"], &[(B, Request::Up(A)), (A, Request::Withdraw(protocol("b")))]);
    case.properties
        .push(claim(TRUTHFUL, PropertyKind::Always, |a, b| !a.is_settled() || knows(b, A, a)));
    case
}

fn plain<X: Protocol<ModelPeer>>() -> Case<X, ()> {
    world(&[], &[(A, Request::Down(B)), (A, Request::Up(B))])
}

/// Builds a model in which node A hosts the protocols `a` and `b`, and node B hosts the protocols
/// named in `of_b`.
fn world<X: Protocol<ModelPeer>>(
    of_b: &[&str],
    requests: &[(ModelPeer, Request<ModelPeer>)],
) -> Case<X, ()> {
    let machine = |names: &[&str]| {
        recast(&Machine::new(names.iter().copied().map(protocol).collect(), Ticks(1)))
    };
    let mut setting = Setting::new(group(2, &machine(&["a", "b"])), (), Scheduler::Rounds);
    setting.nodes[1].protocol = machine(of_b);
    setting.faults.loss = Fault::AtMost(2);
    setting.faults.duplication = Fault::AtMost(1);
    setting.first_requests = vec![(A, recast(&Request::Up(B)))];
    setting.requests = recast(&requests);
    let settles = claim(SETTLES, PropertyKind::AgainIfFair, |a, b| {
        let is_unlisted = b.links.is_empty() && !b.table.is_empty();
        let is_done = |it: &Machine, id, other| {
            it.links.is_empty() || it.is_settled() && knows(it, id, other)
        };
        is_unlisted || is_done(a, B, b) && is_done(b, A, a)
    });
    Case { setting, properties: vec![settles] }
}

fn protocol(name: &str) -> ProtocolId {
    ProtocolId { name: Subject::new(name).expect("it is valid"), version: 1 }
}

/// Whether `node` has the current protocol table of `member`, whose identity is `id`.
fn knows(node: &Machine, id: ModelPeer, member: &Machine) -> bool {
    node.links.get(&id).is_some_and(|link| link.table.as_ref() == Some(&member.table))
}

fn claim<X: Protocol<ModelPeer>>(
    name: &'static str,
    kind: PropertyKind,
    holds: fn(&Machine, &Machine) -> bool,
) -> Property<X, ()> {
    Property::new(name, kind, move |at: &Snapshot<'_, X, ()>| {
        let nodes = Vec::from_iter(at.locals().map(|it| recast(&it.node.protocol)));
        holds(&nodes[0], &nodes[1])
    })
}
