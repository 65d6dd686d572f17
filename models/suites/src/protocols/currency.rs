//! Suites for the protocol that decides whether a replica of the map is current. The models are timed.

mod host;
mod synchronization;

use std::collections::BTreeSet;

use rumormill_contract::{Neighborhood, Node};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Fault, Scheduler, Setting, Snapshot};
use rumormill_protocols::protocols::currency::{Request, Status};

use self::host::{
    FORMER, Habits, Host, Machine, Phase, SETTINGS, Seeded, Step, Subject, Writes, includes,
};
use crate::Suite;
use crate::framework::case::Case;

type World<X> = Case<Host<X>, ()>;

const MARKED: &str =
    "a replica that has long known of a missing write is marked, unless the write is lost";
const SKIPPED: &str = "a skipped replica is marked as soon as a missing write is due";
const PATIENT: &str = "a replica is not marked for a write in flight";
const SPARED: &str = "a replica is not marked for the writes that wait at a slow writer";
const CAUGHT_UP: &str = "no replica lags";
const COMPLETE: &str = "a synchronised replica that does not lag has every due write";
const RETURNED: &str = "a complete replica has what the other side had when the outage ended";
const CURRENT: &str = "every replica is current again after an outage";
const KEPT: &str = "a write survives while a member stays";
const REPORTED: &str = "a node that leaves with the last copy of a write reports the loss";
const STOPS: &str = "a leaving node stops";

const NONE: Writes = [0; 4];
/// One write of the writer that has crashed before the model begins.
const OLD: Writes = [0, 0, 0, 1];

/// Defines a suite, and runs its seeded bugs in the same model. Reports go to the former writer, too.
macro_rules! suite {
    ($name:literal, $about:literal, $case:ident, $bugs:expr) => {
        Suite::new($name, concat!("the currency of replicas: ", $about), $case::<Machine>)
            .with_bugs($case::<Seeded>, &$bugs)
            .with_external_peers()
    };
}

pub(super) fn suites() -> Vec<Suite> {
    let mut suites = vec![
        suite!(
            "currency-crash-3",
            "a node writes, and may crash; one message is lost",
            crash,
            [("learns_only_from_polls", MARKED), ("marks_writes_in_flight", PATIENT)]
        ),
        suite!(
            "currency-hidden-3",
            "a replica lacks a write of a dead writer, and has one of its own; one message is lost",
            hidden,
            [("learns_only_from_the_total", MARKED), ("forgives_after_any_comparison", MARKED)]
        ),
        suite!(
            "currency-skipped-3",
            "a writer skips a member, and may crash; one message is lost",
            skipped,
            [("waits_for_a_skipped_write", SKIPPED)]
        ),
        suite!(
            "currency-slow-writer-2",
            "a write waits on its writer's slow link",
            slow_writer,
            [("blames_itself_for_a_slow_writer", SPARED)]
        ),
        suite!(
            "map-orphaned-2",
            "a replica lags behind a writer that has gone, and no replica has that writer's last \
             write; one message is lost",
            orphaned,
            [("waits_for_lost_writes", CAUGHT_UP)]
        ),
        suite!(
            "currency-lost-2",
            "both replicas lag behind a write that is lost; one message is lost",
            lost,
            [("seeks_a_complete_replica_for_ever", CAUGHT_UP)]
        ),
        suite!(
            "currency-outage-3",
            "two nodes are cut off from a third, which writes; one message is lost",
            outage,
            [
                ("trusts_its_own_side", RETURNED),
                ("trusts_a_comparison_from_the_outage", RETURNED),
                ("vouches_while_returning", RETURNED),
            ]
        ),
        suite!(
            "currency-split-2",
            "two nodes are cut off from each other, and both have written; one message is lost",
            split,
            [("waits_for_a_complete_source", CURRENT)]
        ),
        suite!(
            "currency-returning-3",
            "a node returns to a complete and a lagging replica",
            returning,
            [("trusts_an_incomplete_source", COMPLETE)]
        ),
        suite!(
            "currency-unreachable-3",
            "after an outage, the other side does not answer",
            unreachable,
            [("waits_for_an_unreachable_side", CURRENT)]
        ),
        suite!(
            "currency-start-3",
            "a node starts beside a complete and a lagging replica; one message is lost",
            start,
            [("trusts_any_copy", COMPLETE), ("searches_by_chance", COMPLETE)]
        ),
        suite!(
            "currency-leaving-3",
            "two nodes leave, one of them at any time; the third lags; one message is lost",
            leaving,
            [("trusts_a_leaving_replica", KEPT), ("surveys_once", STOPS)]
        ),
        suite!(
            "currency-handover-2",
            "a lagging node leaves, and the other is unaware of its own lag; two messages are lost",
            handover,
            [
                ("leaves_while_lagging", KEPT),
                ("ignores_a_silent_member", KEPT),
                ("trusts_an_unaware_replica", KEPT),
                ("surveys_one_writer", KEPT),
                ("surveys_once", STOPS),
            ]
        ),
        suite!(
            "currency-unaware-2",
            "a node leaves, and the other is unaware that it lacks the last write of a dead writer; \
             one message is lost",
            unaware,
            [("surveys_only_the_first_writer", KEPT)]
        ),
        suite!(
            "currency-second-cluster-2",
            "the last old member leaves beside a restarted founder, which has one write of its own; \
             one message is lost",
            second_cluster,
            [("surveys_only_busy_writers", KEPT), ("surveys_only_the_latest_writer", KEPT)]
        ),
        suite!(
            "currency-witness-2",
            "a node leaves before its first copy, with the only copy of a write; one message is lost",
            witness,
            [("leaves_before_its_first_copy", KEPT)]
        ),
        suite!(
            "currency-both-new-2",
            "a node leaves beside an equal replica, and neither has made its first copy; one message is lost",
            both_new,
            [("awaits_what_it_never_had", STOPS)]
        ),
        suite!(
            "currency-failing-2",
            "a node leaves beside a lagging replica, and may declare it failed; one message is lost",
            failing,
            [("forgets_a_failed_dependent", REPORTED)]
        ),
        suite!(
            "currency-last-2",
            "a node leaves beside a replica that never fetches, and may leave, too",
            last,
            [("stays_for_ever", STOPS)]
        ),
    ];
    suites.extend(synchronization::suites());
    suites
}

/// A cluster of synchronized replicas with these writes.
fn world<X: Subject>(replicas: &[Writes], losses: u8, claims: &[&'static str]) -> World<X> {
    let peers = || (0..replicas.len() as u8).map(ModelPeer);
    let node = |(me, writes): (ModelPeer, &Writes)| {
        let mut host = Host::new(me.0, *writes);
        host.habits.losses = losses;
        Node::new(Neighborhood::of(me, peers()), host)
    };
    let nodes = peers().zip(replicas).map(node).collect();
    let mut setting = Setting::new(nodes, (), Scheduler::Timed { delay: 0 });
    if losses > 0 {
        setting.faults.loss = Fault::AtMost(losses);
    }
    setting.first_requests = peers().map(|it| (it, Step::Tell(Request::Synchronized))).collect();
    let initial = replicas.to_vec();
    let properties = claims.iter().map(|claim| property(claim, initial.clone())).collect();
    Case { setting, properties }
}

fn habits<X: Subject>(world: &mut World<X>, node: usize) -> &mut Habits {
    &mut world.setting.nodes[node].protocol.habits
}

/// Lets a node ask for digests, and gives it a link on which a pass outlasts the grace.
fn slow_down<X: Subject>(world: &mut World<X>, node: usize) {
    habits(world, node).asks = true;
    habits(world, node).pass_ticks = SETTINGS.grace as u8 + 2;
}

/// Lets a node begin without its first copy.
fn unsynchronize<X: Subject>(world: &mut World<X>, node: u8) {
    let synchronized = (ModelPeer(node), Step::Tell(Request::Synchronized));
    world.setting.first_requests.retain(|it| *it != synchronized);
}

fn first<X: Subject>(world: &mut World<X>, node: u8, step: Step) {
    world.setting.first_requests.push((ModelPeer(node), step));
}

fn any_time<X: Subject>(world: &mut World<X>, node: u8, step: Step) {
    world.setting.requests.push((ModelPeer(node), step));
}

fn cut_off(side: &[u8]) -> Step {
    Step::CutOff(side.iter().copied().map(ModelPeer).collect())
}

fn crash<X: Subject>() -> World<X> {
    let mut world = world(&[NONE; 3], 1, &[MARKED, PATIENT, CAUGHT_UP]);
    slow_down(&mut world, 2);
    first(&mut world, 0, Step::Write);
    any_time(&mut world, 0, Step::Crash);
    world
}

fn hidden<X: Subject>() -> World<X> {
    let mut world = world(&[OLD, [0, 0, 1, 0], [0, 0, 1, 0]], 1, &[MARKED, PATIENT, CAUGHT_UP]);
    slow_down(&mut world, 2);
    world
}

fn skipped<X: Subject>() -> World<X> {
    let mut world = world(&[NONE; 3], 1, &[MARKED, SKIPPED, CAUGHT_UP]);
    slow_down(&mut world, 2);
    first(&mut world, 0, Step::WriteSkipping(ModelPeer(2)));
    any_time(&mut world, 0, Step::Crash);
    world
}

fn slow_writer<X: Subject>() -> World<X> {
    let mut world = world(&[[1, 0, 0, 0], NONE], 0, &[SPARED]);
    habits(&mut world, 0).is_slow_writer = true;
    habits(&mut world, 1).asks = true;
    world
}

fn orphaned<X: Subject>() -> World<X> {
    let mut world = world(&[OLD, NONE], 1, &[COMPLETE, CAUGHT_UP]);
    habits(&mut world, 1).asks = true;
    first(&mut world, 1, Step::Lag(2));
    world
}

fn lost<X: Subject>() -> World<X> {
    let mut world = world(&[NONE; 2], 1, &[CAUGHT_UP]);
    for node in 0..2 {
        habits(&mut world, node.into()).asks = true;
        first(&mut world, node, Step::Lag(1));
    }
    world
}

/// Node 1 does not notice the outage. Datagrams may cross during the outage, so node 0 can be in a pass with node 2 when the outage ends.
fn outage<X: Subject>() -> World<X> {
    let mut world = world(&[NONE, NONE, OLD], 1, &[RETURNED, CURRENT]);
    habits(&mut world, 0).pass_ticks = 2;
    first(&mut world, 0, cut_off(&[1]));
    any_time(&mut world, 2, Step::WriteAndHeal);
    world
}

fn split<X: Subject>() -> World<X> {
    let mut world = world(&[[1, 0, 0, 0], NONE], 1, &[RETURNED, CURRENT]);
    first(&mut world, 0, cut_off(&[]));
    first(&mut world, 1, cut_off(&[]));
    first(&mut world, 1, Step::WriteAndHeal);
    world
}

/// Node 1 has the old write, which node 2 knows to be missing.
fn beside_a_lagging_replica<X: Subject>(losses: u8) -> World<X> {
    let mut world = world(&[NONE, OLD, NONE], losses, &[COMPLETE]);
    habits(&mut world, 2).asks = true;
    habits(&mut world, 2).pass_ticks = 3;
    first(&mut world, 2, Step::Lag(1));
    world
}

fn returning<X: Subject>() -> World<X> {
    let mut world = beside_a_lagging_replica(0);
    first(&mut world, 0, cut_off(&[]));
    first(&mut world, 0, Step::Tell(Request::Reconnected { awaits_members: false }));
    world
}

fn start<X: Subject>() -> World<X> {
    let mut world = beside_a_lagging_replica(1);
    unsynchronize(&mut world, 0);
    world
}

fn unreachable<X: Subject>() -> World<X> {
    let mut world = world(&[NONE; 3], 0, &[CURRENT]);
    habits(&mut world, 2).is_mute = true;
    first(&mut world, 0, cut_off(&[1]));
    first(&mut world, 1, cut_off(&[0]));
    first(&mut world, 2, Step::WriteAndHeal);
    any_time(&mut world, 0, Step::Tell(Request::WithoutMap(BTreeSet::from([ModelPeer(2)]))));
    world
}

fn leaving<X: Subject>() -> World<X> {
    let mut world = world(&[OLD, OLD, NONE], 1, &[KEPT, STOPS]);
    habits(&mut world, 2).asks = true;
    first(&mut world, 2, Step::Lag(1));
    first(&mut world, 0, Step::Leave);
    any_time(&mut world, 1, Step::Leave);
    world
}

/// Node 0 lags behind the former writer. Node 1 has node 0's write, but not the first of that writer's.
fn handover<X: Subject>() -> World<X> {
    let mut world = world(&[[1, 0, 0, 1], [1, 0, 0, 0]], 2, &[KEPT, STOPS]);
    habits(&mut world, 1).asks = true;
    habits(&mut world, 1).pass_ticks = 2;
    habits(&mut world, 0).has_busy_writers = true;
    first(&mut world, 0, Step::Lag(2));
    first(&mut world, 0, Step::Leave);
    world
}

/// Node 0 has got the write of writer 2 after the former writer's. Neither writer was busy.
fn unaware<X: Subject>() -> World<X> {
    let mut world = world(&[[0, 0, 1, 1], OLD], 1, &[KEPT, STOPS]);
    habits(&mut world, 1).asks = true;
    first(&mut world, 0, Step::Tell(Request::Arrived(FORMER as u128)));
    first(&mut world, 0, Step::Tell(Request::Arrived(2)));
    first(&mut world, 0, Step::Leave);
    world
}

/// Node 1 has founded a second cluster, so it takes its empty replica for complete.
fn second_cluster<X: Subject>() -> World<X> {
    let mut world = world(&[OLD, NONE], 1, &[KEPT, STOPS]);
    habits(&mut world, 0).notes_arrivals = true;
    habits(&mut world, 1).asks = true;
    first(&mut world, 0, Step::Tell(Request::Arrived(FORMER as u128)));
    first(&mut world, 1, Step::Write);
    any_time(&mut world, 0, Step::Leave);
    world
}

/// Node 0 has acknowledged the last write of the former writer, which has then exited.
fn witness<X: Subject>() -> World<X> {
    let mut world = world(&[OLD, NONE], 1, &[KEPT, STOPS]);
    unsynchronize(&mut world, 0);
    habits(&mut world, 1).asks = true;
    first(&mut world, 0, Step::Tell(Request::Arrived(FORMER as u128)));
    first(&mut world, 0, Step::Leave);
    world
}

/// Both nodes are cut off from their cluster, so neither can make its first copy.
fn both_new<X: Subject>() -> World<X> {
    let mut world = world(&[OLD, OLD], 1, &[KEPT, STOPS]);
    unsynchronize(&mut world, 0);
    unsynchronize(&mut world, 1);
    first(&mut world, 0, cut_off(&[1]));
    first(&mut world, 1, cut_off(&[0]));
    first(&mut world, 0, Step::Tell(Request::Arrived(FORMER as u128)));
    first(&mut world, 0, Step::Leave);
    world
}

fn failing<X: Subject>() -> World<X> {
    let mut world = world(&[OLD, NONE], 1, &[REPORTED, STOPS]);
    habits(&mut world, 0).has_busy_writers = true;
    habits(&mut world, 0).loses_members = true;
    habits(&mut world, 1).asks = true;
    first(&mut world, 1, Step::Lag(1));
    first(&mut world, 0, Step::Leave);
    world
}

fn last<X: Subject>() -> World<X> {
    let mut world = world(&[OLD, NONE], 0, &[STOPS]);
    habits(&mut world, 0).has_busy_writers = true;
    habits(&mut world, 0).gives_up = true;
    first(&mut world, 0, Step::Leave);
    any_time(&mut world, 1, Step::Leave);
    world
}

/// The property with this claim. `initial` has the writes of each replica at the start.
fn property<X: Subject>(claim: &'static str, initial: Vec<Writes>) -> Property<Host<X>, ()> {
    let kind = match claim {
        CAUGHT_UP | CURRENT | STOPS => PropertyKind::AgainIfFair,
        _ => PropertyKind::Always,
    };
    Property::new(claim, kind, move |at: &Snapshot<'_, Host<X>, ()>| {
        let hosts = at.locals().map(|local| &local.node.protocol);
        let running = Vec::from_iter(hosts.filter(|it| it.phase != Phase::Stopped));
        let has_warned = at.locals().any(|local| local.node.protocol.has_warned);
        let survives = |writes| running.iter().any(|it| includes(it.writes, writes));
        running.iter().all(|host| {
            let is_complete = host.is_complete;
            let is_lagging = host.status == Status::Lagging;
            let lacks_shown = !includes(host.writes, host.shown) && survives(host.shown);
            match claim {
                MARKED => !(is_complete && lacks_shown && host.lacked_for > SETTINGS.grace),
                SKIPPED => !(is_complete && lacks_shown && host.is_skipped && host.is_polled),
                PATIENT => !is_lagging || host.lacked_for > 0,
                SPARED | CAUGHT_UP => !is_lagging,
                COMPLETE => !is_complete || initial.iter().all(|it| includes(host.writes, *it)),
                RETURNED => !is_complete || host.owed.is_none_or(|it| includes(host.writes, it)),
                CURRENT => host.is_cut_off() || host.status == Status::Current,
                KEPT => host.phase == Phase::Leaving || initial.iter().all(|it| survives(*it)),
                REPORTED => has_warned || initial.iter().all(|it| survives(*it)),
                STOPS => host.phase != Phase::Leaving,
                _ => unreachable!("{claim} has no predicate"),
            }
        })
    })
}
