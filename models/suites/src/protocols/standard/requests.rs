//! Model-checking suites for the requests that change a running node of the `Standard` stack.
//!
//! A request can make the node leave, or set its seeds or its profile (name and tags). It can also
//! set the value that the node contributes to a cluster-wide aggregate. Node 1 makes all requests.
//! A *goal* is a condition that must eventually hold as a result.

use rumormill_contract::{Node, Protocol};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::PropertyKind;
use rumormill_engine::world::{Local, Scheduler, Setting, Snapshot};
use rumormill_protocols::protocols::membership::{Membership, Profile, Settings};
use rumormill_protocols::stacks::provider::Provider;
use rumormill_protocols::stacks::standard::Request;

use super::{Caller, Claim, Known, Machine, Seeded, machine, over_overlay, setting};
use crate::Suite;
use crate::framework::case::Case;
use crate::framework::recast;
use crate::framework::views::{all_full, with_views};
use crate::protocols::membership::{converged, tiny};

const JOINED: &str = "a node joins through a seed that it gets after its start";
const DESCRIBED: &str = "the members learn a new profile";
const LEFT: &str = "a node that leaves is reported as having left";
const SUPPLIED: &str = "a node's aggregate includes its new value";

const VALUE: i64 = 6;

type At<'a, X> = Snapshot<'a, X, Caller>;
type Goal<X> = fn(&At<'_, X>) -> bool;

pub(super) fn suites() -> Vec<Suite> {
    let list =
        |what| format!("the standard stack with the member list, on two nodes in rounds: {what}");
    let overlay =
        |what| format!("the standard stack with a partial view, on two nodes in lockstep: {what}");
    vec![
        Suite::new(
            "standard-list-seed-2",
            list("one gets a seed and a name, at any time"),
            list_seed::<Machine>,
        )
        .with_bugs(
            list_seed::<Seeded>,
            &[("gives_no_seeds_to_the_list", JOINED), ("describes_in_the_same_version", DESCRIBED)],
        ),
        Suite::new("standard-list-leave-2", list("one leaves at any time"), list_leave::<Machine>)
            .with_bugs(list_leave::<Seeded>, &[("leaves_the_list_silently", LEFT)]),
        Suite::new("standard-overlay-seed-2", overlay("one gets a seed"), overlay_seed::<Machine>)
            .with_bugs(overlay_seed::<Seeded>, &[("gives_no_seeds_to_the_overlay", JOINED)]),
        Suite::new("standard-overlay-leave-2", overlay("one leaves"), overlay_leave::<Machine>)
            .with_bugs(overlay_leave::<Seeded>, &[("leaves_the_overlay_silently", LEFT)]),
        Suite::new(
            "standard-overlay-value-2",
            overlay("one gets a value"),
            overlay_value::<Machine>,
        )
        .with_bugs(overlay_value::<Seeded>, &[("keeps_its_first_value", SUPPLIED)]),
    ]
}

/// Node 1 makes the requests at any time. Once it has made them all, each goal must be reached. A
/// run ends at the last goal.
fn at_any_time<X: Protocol<ModelPeer>>(
    nodes: Vec<Node<ModelPeer, Membership<ModelPeer>>>,
    requests: &[Request<ModelPeer>],
    goals: &[(&'static str, Goal<X>)],
) -> Case<X, Caller> {
    let stacked = |member: Node<ModelPeer, Membership<ModelPeer>>| {
        Node::new(member.neighborhood, recast(&machine(Provider::List(member.protocol))))
    };
    let mut setting =
        Setting::new(nodes.into_iter().map(stacked).collect(), Caller, Scheduler::Rounds);
    setting.requests = requests.iter().map(|request| (ModelPeer(1), recast(request))).collect();
    let (count, (_, last)) = (requests.len() as u32, goals[goals.len() - 1]);
    setting.stop = Some(Box::new(last));
    let claim = |&(name, goal): &(_, Goal<X>)| {
        Claim::new(name, PropertyKind::AgainIfFair, move |at| !at.all_asked(count) || goal(at))
    };
    Case { setting, properties: goals.iter().map(claim).collect() }
}

/// Builds an overlay with these views, in which node 1 makes `request` at its start. A run ends
/// when the goal is reached.
fn at_start<X: Protocol<ModelPeer>>(
    views: [&[u8]; 2],
    request: Request<ModelPeer>,
    (name, goal): (&'static str, Goal<X>),
) -> Case<X, Caller> {
    let mut setting = setting(&views, &over_overlay(&[], 2), &[(1, request)]);
    setting.stop = Some(Box::new(goal));
    Case { setting, properties: vec![Claim::new(name, PropertyKind::AlmostSurely, goal)] }
}

fn list_seed<X: Protocol<ModelPeer>>() -> Case<X, Caller> {
    // Raise the message size, because the minimum has no room for a name.
    let settings = Settings { max_message: tiny().max_message + 16, ..tiny() };
    let list = Membership::<ModelPeer>::new(settings, Profile::default(), []);
    let nodes = with_views(&[&[], &[]], 1, &list);
    let profile = Profile::new("a", []).expect("it is short");
    let requests = [Request::contacts(vec![ModelPeer(0)]), Request::describe(profile)];
    at_any_time(nodes, &requests, &[(JOINED, all_full), (DESCRIBED, is_described)])
}

fn list_leave<X: Protocol<ModelPeer>>() -> Case<X, Caller> {
    at_any_time(converged((2, 2), &tiny()), &[Request::leave()], &[(LEFT, has_left)])
}

fn overlay_seed<X: Protocol<ModelPeer>>() -> Case<X, Caller> {
    at_start([&[], &[]], Request::contacts(vec![ModelPeer(0)]), (JOINED, all_full))
}

fn overlay_leave<X: Protocol<ModelPeer>>() -> Case<X, Caller> {
    at_start([&[1], &[0]], Request::leave(), (LEFT, has_left))
}

fn overlay_value<X: Protocol<ModelPeer>>() -> Case<X, Caller> {
    let has_value: Goal<X> = |at| at.locals().any(|local| local.application.greatest == VALUE);
    at_start([&[1], &[0]], Request::supply(VALUE), (SUPPLIED, has_value))
}

fn is_described<X: Protocol<ModelPeer>>(at: &At<'_, X>) -> bool {
    let has_name =
        |local: &Local<X, Known>| match recast::<_, Machine>(&local.node.protocol).neighbors {
            Provider::List(list) => {
                list.member(&ModelPeer(1)).is_some_and(|it| it.profile.name() == "a")
            }
            _ => false,
        };
    all_full(at) && at.of_each(has_name).all(|has| *has)
}

fn has_left<X: Protocol<ModelPeer>>(at: &At<'_, X>) -> bool {
    at.locals().any(|local| local.application.has_seen_leave)
}
