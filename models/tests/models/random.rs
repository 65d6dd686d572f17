//! Random runs: what they find, how it is shrunk, and that they are runs of the explorer's worlds.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};

use rumormill_contract::trace::{Title, replay};
use rumormill_contract::{Bias, Neighborhood, Protocol};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Limits, Property, PropertyKind, explore};
use rumormill_engine::random::{Counterexample, Failure, FaultKind, RandomCheck, Summary};
use rumormill_engine::world::{Fault, Scheduler, Setting, Witness, World, WorldError, group};
use rumormill_protocols::protocols::periodic_gossip::{Mode, PeriodicGossip, Request};

use crate::common::{informed, one_rumor};
use crate::durable::{keeps_its_calls, keeps_the_wrong_field, restarting};
use crate::roll_call::{At, Claim, Message, RollCall, caller, calling, judged, none_is_ahead};

type Built = Result<World<RollCall, ()>, WorldError>;

fn lossy(nodes: u8, repeats: bool) -> Built {
    let mut setting = calling(nodes, repeats);
    setting.faults.loss = Fault::Unlimited;
    World::builder(setting).partitions(1).build()
}

fn answered(notion: PropertyKind) -> Vec<Claim> {
    vec![Claim::new("answered", notion, |at| caller(at).answers > 0)]
}

/// The counterexample of a check. Its trace replays.
fn violation<X: Protocol<ModelPeer>>(checked: Result<Summary, Failure>) -> Counterexample {
    let Err(Failure::Violated(run)) = checked else { panic!("no violation: {checked:?}") };
    let (_, entries) = Title::read(&run.trace).expect("a trace");
    replay::<ModelPeer, X>(entries).expect("the same steps");
    *run
}

fn size(run: &Counterexample) -> (u8, usize, usize) {
    (run.size.nodes, run.size.faults, run.size.steps)
}

/// States of a world, as text.
type States = Arc<Mutex<BTreeSet<String>>>;

/// A property that records every state in which it is evaluated.
fn collecting(states: &States) -> Vec<Claim> {
    let states = states.clone();
    let collect = move |at: &At<'_>| {
        let (locals, mut flights): (Vec<_>, Vec<_>) =
            (at.locals().collect(), at.in_flight().collect());
        flights.sort_unstable();
        states.lock().expect("no panic").insert(format!("{locals:?} {flights:?}"));
        true
    };
    vec![Claim::new("collects", PropertyKind::Always, collect)]
}

#[test]
fn random_runs_reach_the_states_of_the_explorer_and_no_others() {
    let schedulers = [
        Scheduler::Rounds,
        Scheduler::Asynchronous { in_flight: 1 },
        Scheduler::Prompt { in_flight: 1 },
        Scheduler::Timed { delay: 1 },
    ];
    let faults: [fn(Setting<RollCall, ()>) -> Built; 5] = [
        |mut setting| {
            setting.faults.loss = Fault::AtMost(1);
            World::new(setting)
        },
        |mut setting| {
            setting.nodes[0].protocol.repeats = false;
            setting.faults.duplication = Fault::AtMost(1);
            World::new(setting)
        },
        |setting| World::builder(setting).partitions(1).build(),
        |mut setting| {
            setting.requests = std::mem::take(&mut setting.first_requests);
            setting.faults.crash = Fault::AtMost(1);
            World::builder(setting).durable_restarts(1, keeps_its_calls).build()
        },
        |mut setting| {
            setting.latecomers = vec![ModelPeer(1)];
            setting.forgeries = vec![(ModelPeer(1), ModelPeer(0), Message::Here)];
            setting.stop = Some(Box::new(|at| caller(at).answers > 0));
            World::new(setting)
        },
    ];
    for scheduler in schedulers {
        for (place, with_faults) in faults.into_iter().enumerate() {
            let world = |nodes| with_faults(Setting { scheduler, ..calling(nodes, true) });
            let (all, reached) = (States::default(), States::default());
            let explored = world(2).expect("a world");
            explore(&explored, &collecting(&all), Limits::default()).expect("a small world");
            let all = all.lock().expect("no panic");
            // The rarest states take some thousand runs.
            let reaches_all = (0..100).any(|batch| {
                let check = RandomCheck::new(2).seeds(batch * 500..(batch + 1) * 500).steps(30);
                check.run(world, collecting(&reached)).expect("no violation");
                reached.lock().expect("no panic").is_superset(&all)
            });
            let (reached, world) = (reached.lock().expect("no panic"), (scheduler, place));
            assert!(reaches_all, "{world:?}: not reached: {:?}", all.difference(&reached).next());
            assert_eq!(reached.difference(&all).next(), None, "{world:?}: not explored");
        }
    }
}

#[test]
fn liveness_has_the_verdicts_of_the_explorer() {
    for notion in [
        PropertyKind::AlmostSurelyIfFair,
        PropertyKind::AgainIfFair,
        PropertyKind::PossibleFromEverywhere,
    ] {
        for repeats in [false, true] {
            let (_, explored) = judged(lossy(3, repeats).expect("a world"), answered(notion));
            let checked =
                RandomCheck::new(3).steps(50).run(|nodes| lossy(nodes, repeats), answered(notion));
            assert_eq!((explored[0], checked.is_ok()), (repeats, repeats), "{notion}: {checked:?}");
        }
    }
}

#[test]
fn only_a_property_that_must_hold_again_fails_after_it_has_held() {
    let check = |notion| {
        let unanswered = Claim::new("unanswered", notion, |at| caller(at).answers == 0);
        RandomCheck::new(2).run(|nodes| World::new(calling(nodes, false)), vec![unanswered])
    };
    check(PropertyKind::Surely).expect("it holds at the start");
    assert_eq!(size(&violation::<RollCall>(check(PropertyKind::AgainIfFair))), (2, 0, 2));
}

#[test]
fn a_run_that_is_stuck_is_printed_to_its_end() {
    let world = |nodes| World::builder(calling(nodes, false)).partitions(1).build();
    let run = violation::<RollCall>(RandomCheck::new(5).run(world, answered(PropertyKind::Surely)));
    assert_eq!(size(&run), (2, 1, 1));
    let end = "  3. node 0 gets request (); sends Call(1) to [n1]
  4. a message from node 0 to node 1 is lost in the partition between [n1] and the rest: Call(1)
  … and nothing more happens";
    assert!(run.to_string().contains(end), "{run}");
}

#[test]
fn a_run_that_never_settles_fails_at_the_bound() {
    let world = |nodes| {
        let mut setting = calling(nodes, true);
        setting.faults.crash = Fault::AtMost(1);
        World::new(setting)
    };
    let done = |at: &At<'_>| caller(at).answers > 0 || !at.is_alive(ModelPeer(0));
    let check = RandomCheck::new(2).settle_within(100);
    let run = violation::<RollCall>(
        check.run(world, vec![Claim::new("done", PropertyKind::AgainIfFair, done)]),
    );
    assert_eq!(size(&run), (2, 1, 1));
    assert!(
        run.to_string().contains("it does not hold in 100 steps without faults\n  node 0"),
        "{run}"
    );
}

#[test]
fn the_requests_that_a_run_makes_while_it_settles_are_printed() {
    let world = |nodes| {
        let mut setting = calling(nodes, true);
        setting.nodes[0].neighborhood = Neighborhood::new(ModelPeer(0), 1);
        setting.requests = std::mem::take(&mut setting.first_requests);
        World::new(setting)
    };
    let check = RandomCheck::new(2).settle_within(100);
    let run = violation::<RollCall>(check.run(world, answered(PropertyKind::Surely)));
    assert_eq!((size(&run), run.lines.len()), ((2, 0, 0), 3), "{run}");
}

#[test]
fn a_bug_in_the_durable_state_is_shrunk_from_fifty_nodes_to_two() {
    let check = |recover| {
        let claims = vec![Claim::new("none is ahead", PropertyKind::Always, none_is_ahead)];
        RandomCheck::new(50).seeds(0..500).run(|nodes| restarting(nodes, recover), claims)
    };
    let summary = check(keeps_its_calls).expect("no violation");
    let faults: Vec<_> = summary.faults().map(|(fault, _)| fault).collect();
    assert_eq!((summary.runs(), faults), (500, vec![FaultKind::Crash, FaultKind::Restart]));
    let run = violation::<RollCall>(check(keeps_the_wrong_field));
    // The call, its arrival, the crash and the restart.
    assert_eq!((run.found.nodes, size(&run)), (50, (2, 2, 4)), "{run}");
}

/// Each node pushes to three others in a period: 18,424 outcomes of one draw among 50 nodes. The bug is
/// an application that numbers its nodes with five bits.
fn overflowing(check: &RandomCheck) -> Result<Summary, Failure> {
    let world = |nodes| {
        let machines = group(nodes, &PeriodicGossip::new(one_rumor(Mode::Push, 3)));
        let mut setting =
            Setting::new(machines, Witness::default(), Scheduler::Prompt { in_flight: 9 });
        setting.first_requests = vec![(ModelPeer(0), Request::Publish("a".into()))];
        setting.faults.loss = Fault::Unlimited;
        World::new(setting)
    };
    check.run(
        world,
        vec![Property::new("five bits count the informed", PropertyKind::Always, |at| {
            informed(at) < 32
        })],
    )
}

#[test]
fn a_bug_that_needs_a_large_group_is_shrunk_to_the_smallest_such_group() {
    let check = |nodes| RandomCheck::new(nodes).seeds(0..5).steps(600);
    overflowing(&check(31)).expect("no violation");
    let run = violation::<PeriodicGossip<ModelPeer>>(overflowing(&check(50)));
    assert_eq!((run.size.nodes, run.size.faults), (32, 0));
    assert!(run.size.steps < 80, "31 deliveries and their timers: {run}");
}

#[test]
fn a_seed_alone_gives_the_same_counterexample_and_seeds_give_the_same_summary() {
    let check = |seeds, repeats| {
        RandomCheck::new(4)
            .seeds(seeds)
            .run(|nodes| lossy(nodes, repeats), answered(PropertyKind::Surely))
    };
    let run = violation::<RollCall>(check(1..100, false));
    assert_eq!(violation::<RollCall>(check(run.seed..run.seed + 1, false)), run);
    let summary = |seeds| check(seeds, true).expect("no violation").to_string();
    assert_eq!(summary(0..50), "50 runs of 4 nodes, 359 steps; loss: 48; partition: 15");
    assert_ne!(summary(0..50), summary(50..100));
}

#[test]
fn a_check_that_says_nothing_fails() {
    let idle = |nodes| {
        let mut setting = Setting { first_requests: Vec::new(), ..calling(nodes, false) };
        setting.faults.loss = Fault::Unlimited;
        World::new(setting)
    };
    let safe = || vec![Claim::new("none is ahead", PropertyKind::Always, none_is_ahead)];
    let check = RandomCheck::new(3);
    assert_eq!(check.run(idle, safe()), Err(Failure::FaultNeverOccurred(FaultKind::Loss)));
    assert_eq!(
        check.run(idle, answered(PropertyKind::Sometimes)),
        Err(Failure::NeverHeld("answered"))
    );
    check
        .run(|nodes| lossy(nodes, false), answered(PropertyKind::Sometimes))
        .expect("it holds in some run");
    assert_eq!(check.run(idle, Vec::new()), Err(Failure::Properties(0)));
    assert_eq!(check.seeds(7..7).run(idle, safe()), Err(Failure::NoSeeds));
}

#[test]
fn what_random_runs_cannot_judge_is_refused() {
    let half = Bias::new(1, 2).expect("a probability");
    let refusal = |nodes, scheduler, loss, notion| {
        let world = |nodes| {
            let mut setting = Setting { scheduler, ..calling(nodes, false) };
            setting.faults.loss = loss;
            World::new(setting)
        };
        RandomCheck::new(nodes).run(world, answered(notion)).expect_err("a refusal")
    };
    let (rounds, never, surely) = (Scheduler::Rounds, Fault::Never, PropertyKind::Surely);
    assert_eq!(refusal(64, rounds, never, surely), Failure::World(WorldError::Size(64)));
    assert_eq!(refusal(2, Scheduler::Lockstep, never, surely), Failure::Lockstep);
    assert_eq!(refusal(2, rounds, Fault::Chance(half), surely), Failure::FaultByChance);
    assert_eq!(
        refusal(2, rounds, never, PropertyKind::AtLeast(half)),
        Failure::Probability("answered")
    );
}

#[test]
fn a_failure_that_depends_on_hidden_state_is_no_counterexample() {
    let judged = AtomicU32::new(0);
    let flaky = Claim::new("flaky", PropertyKind::Always, move |_| {
        judged.fetch_add(1, Ordering::Relaxed) != 1
    });
    let checked = RandomCheck::new(2).run(|nodes| World::new(calling(nodes, false)), vec![flaky]);
    assert_eq!(checked, Err(Failure::NotReproducible { seed: 0 }));
}
