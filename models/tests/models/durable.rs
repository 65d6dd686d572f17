//! Machines that keep a part of their state when they restart.

use rumormill_contract::trace::{Title, replay};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Limits, PropertyKind, explore};
use rumormill_engine::world::{Fault, World, WorldError};

use crate::roll_call::{At, Claim, RollCall, caller, calling, judged, none_is_ahead};

/// Node 0 calls once, at any time. One node crashes and restarts.
pub(crate) fn restarting(
    nodes: u8,
    recover: fn(&RollCall) -> RollCall,
) -> Result<World<RollCall, ()>, WorldError> {
    let mut setting = calling(nodes, false);
    setting.requests = std::mem::take(&mut setting.first_requests);
    setting.faults.crash = Fault::AtMost(1);
    World::builder(setting).durable_restarts(1, recover).build()
}

pub(crate) fn keeps_its_calls(crashed: &RollCall) -> RollCall {
    RollCall { calls: crashed.calls, ..RollCall::default() }
}

/// A bug.
pub(crate) fn keeps_the_wrong_field(crashed: &RollCall) -> RollCall {
    RollCall { heard: crashed.heard, ..RollCall::default() }
}

fn has_restarted(at: &At<'_>) -> bool {
    at.locals().next().is_some_and(|first| first.node.me().life() == 1)
}

/// This includes a crash within the step of the call, after which the call still arrives.
#[test]
fn the_durable_part_survives_and_is_written_before_messages_leave() {
    let verdicts = |recover| {
        let properties = vec![Claim::new("none is ahead", PropertyKind::Always, none_is_ahead)];
        judged(restarting(3, recover).expect("a world"), properties).1
    };
    assert_eq!(verdicts(keeps_its_calls), [true]);
    assert_eq!(verdicts(keeps_the_wrong_field), [false]);
}

/// The shortest run has a crash within the step of the call: the first life ends in the trace before it.
#[test]
fn a_run_with_a_recovered_machine_replays() {
    let world = restarting(2, keeps_its_calls).expect("a world");
    let recovered =
        |at: &At<'_>| has_restarted(at) && caller(at).calls == 1 && at.in_flight().count() == 0;
    let properties = [Claim::new("recovered", PropertyKind::Sometimes, recovered)];
    let explored = explore(&world, &properties, Limits::default()).expect("a small world");
    let story =
        explored.execution(&world, &explored.verdicts[0]).expect("a run").expect("a witness");
    assert!(story.lines()[2].ends_with("node 0 crashes within the step"), "{:#?}", story.lines());
    let calls: Vec<_> = story.beginning.iter().map(|node| node.protocol.calls).collect();
    assert_eq!(calls, [0, 0, 1]);
    let trace = story.trace(&Title { machine: "roll call".into(), about: String::new() });
    let (_, entries) = Title::read(&trace).expect("a trace");
    replay::<ModelPeer, RollCall>(entries).expect("the same steps");
}

#[test]
fn durable_restarts_need_crashes() {
    let setting = calling(2, false);
    let world = World::builder(setting).durable_restarts(1, keeps_its_calls).build();
    assert_eq!(world.err(), Some(WorldError::Restarts));
}
