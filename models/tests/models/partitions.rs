//! Worlds whose network splits in two.

use rumormill_contract::trace::Title;
use rumormill_engine::erased::ErasedModel;
use rumormill_engine::exact::seeded;
use rumormill_engine::explore::{Limits, PropertyKind};
use rumormill_engine::world::{MAX_BUDGET, Scheduler, Setting, Successors, World, WorldError};

use crate::roll_call::{At, Claim, RollCall, caller, calling, judged};

fn split(setting: Setting<RollCall, ()>, times: u8) -> World<RollCall, ()> {
    World::builder(setting).partitions(times).build().expect("a world")
}

/// Nothing is in flight, and the given numbers of nodes have heard the call and of answers have arrived.
fn ends_with(at: &At<'_>, heard: usize, answers: u8) -> bool {
    at.in_flight().count() == 0
        && at.locals().filter(|local| local.node.protocol.heard > 0).count() == heard
        && caller(at).answers == answers
}

/// The five states: the call is in flight or lost, or the answer is in flight, lost or received.
#[test]
fn two_nodes_have_five_states() {
    assert_eq!(judged(split(calling(2, false), 1), Vec::new()).0, 5);
}

#[test]
fn one_partition_drops_any_number_of_messages() {
    let isolated = Claim::new("isolated", PropertyKind::Sometimes, |at| ends_with(at, 0, 0));
    assert_eq!(judged(split(calling(4, false), 1), vec![isolated]).1, [true]);
}

/// Of two calls one is lost, and the other arrives after that. Its answer can be lost only in a new partition.
#[test]
fn a_partition_that_has_healed_drops_nothing() {
    let ways_on = |times| {
        let mut setting = calling(2, false);
        setting.first_requests.push(setting.first_requests[0]);
        let world = split(setting, times);
        let (random, mut successors) = (&mut seeded(0), Successors::default());
        let mut state = world.begin(random).expect("a first state");
        for splits in [true, false] {
            world.expand(&state, &mut successors).expect("a pure machine");
            let choice = successors.choices().find(|choice| choice.action.torn == splits);
            state = world.take(&state, choice.expect("a call").action, random).expect("a step").0;
        }
        world.expand(&state, &mut successors).expect("a pure machine");
        successors.choices().count()
    };
    assert_eq!([ways_on(1), ways_on(2)], [1, 2]);
}

#[test]
fn a_fair_scheduler_heals_the_partition() {
    let answered = |notion| Claim::new("answered", notion, |at| caller(at).answers > 0);
    let properties =
        vec![answered(PropertyKind::AlmostSurelyIfFair), answered(PropertyKind::AlmostSurely)];
    assert_eq!(judged(split(calling(2, true), 1), properties).1, [true, false]);
}

#[test]
fn classes_of_partitioned_states_stand_for_all_states() {
    let (all, _) = judged(split(calling(4, false), 2), Vec::new());
    let world = split(Setting { symmetric: true, ..calling(4, false) }, 2);
    let posed = ErasedModel::of(&world, Vec::new());
    let explored = posed.explore(Limits::default(), &mut |_| {}).expect("a small world");
    assert!(explored.graph.states() < all / 2);
    assert_eq!(posed.stands_for(&explored).expect("the same world").0, u128::from(all));
}

#[test]
fn a_counterexample_names_the_partition() {
    let heard = Claim::new("heard", PropertyKind::Always, |at| !ends_with(at, 0, 0));
    let posed = ErasedModel::of(&split(calling(2, false), 1), vec![heard]);
    let explored = posed.explore(Limits::default(), &mut |_| {}).expect("a small world");
    let title = Title { machine: "roll call".into(), about: String::new() };
    let told = posed.story(&explored, &explored.verdicts[0], &title).expect("a run");
    let lost = "  4. a message from node 0 to node 1 is lost in the partition between [n1] and the \
                rest: Call(1)";
    assert_eq!(told.expect("a counterexample").lines().last().expect("a step"), lost);
}

#[test]
fn a_partition_that_never_occurs_is_noticed() {
    let world = split(calling(1, true), 1);
    ErasedModel::of(&world, Vec::new())
        .explore(Limits::default(), &mut |_| {})
        .expect("a small world");
    assert!(!world.every_fault_struck());
}

#[test]
fn partitions_need_senders_choices_and_a_small_budget() {
    let refusal = |setting, times| World::builder(setting).partitions(times).build().err();
    let with = |scheduler| Setting { scheduler, ..calling(2, false) };
    let anonymous = Setting { anonymous_senders: true, ..with(Scheduler::Rounds) };
    assert_eq!(refusal(anonymous, 1), Some(WorldError::SendersForgotten));
    assert_eq!(refusal(with(Scheduler::Lockstep), 1), Some(WorldError::NotInLockstep));
    let too_many = MAX_BUDGET + 1;
    assert_eq!(refusal(with(Scheduler::Rounds), too_many), Some(WorldError::Budget(too_many)));
}
