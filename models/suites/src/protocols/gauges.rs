//! Model-checking suites for gauges. A *gauge* is a number that each node sets locally. In a
//! *collection*, node 0 gathers statistics of all these numbers along a tree. Node i has the value
//! 2^i, so the bits of a sum show which members it includes.

use rumormill_contract::subject::Subject;
use rumormill_contract::{Effect, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Application, Fault, Scheduler, Setting, Snapshot, group};
use rumormill_protocols::protocols::gauges::{Gauges, Notice, Report, Request, Settings, Value};

use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::recast;

type Machine = Gauges<ModelPeer>;

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::gauges::Gauges<ModelPeer>;

const EXACT: &str = "statistics are exact for the members that they do not name as silent";
const COVERED: &str = "statistics cover every member that is running";

pub(super) fn suites() -> Vec<Suite> {
    let late_about = "gauges: four nodes in a chain; messages are delayed, so members are replaced and \
                      time out; one message is duplicated";
    let hasty_about =
        "gauges: four nodes in a chain, with a timeout of one period that can pass at any time";
    let crash_about =
        "gauges: four nodes in a tree, in rounds; a node crashes, and one message is lost";
    let removed_about = "gauges: four nodes in a tree, in rounds; one has removed its gauge";
    vec![
        Suite::new("gauges-late-4", late_about, late::<Machine>)
            .with_bugs(late::<Seeded>, &[("merges_every_report", EXACT)]),
        Suite::new("gauges-hasty-4", hasty_about, hasty::<Machine>)
            .with_bugs(hasty::<Seeded>, &[("names_only_the_silent_delegate", EXACT)]),
        Suite::new("gauges-crash-4", crash_about, crash::<Machine>).with_bugs(
            crash::<Seeded>,
            &[("gives_up_a_whole_branch", COVERED), ("delegates_once", COVERED)],
        ),
        Suite::new("gauges-removed-4", removed_about, removed::<Machine>)
            .with_bugs(removed::<Seeded>, &[("removes_by_zeroing", EXACT)]),
    ]
}

/// An application that stores the result of the collection.
struct Asker;

impl<X: Protocol<ModelPeer>> Application<X> for Asker {
    type State = Option<Report<ModelPeer>>;

    fn on_effect(
        &self,
        _: ModelPeer,
        result: &mut Self::State,
        effect: &Effect<'_, ModelPeer, X>,
    ) -> Vec<X::Request> {
        if let Effect::Notify(notice) = effect
            && let Notice::Collected(_, report) = recast(notice)
        {
            *result = Some(report);
        }
        Vec::new()
    }
}

const MEMBERS: [ModelPeer; 4] = [ModelPeer(0), ModelPeer(1), ModelPeer(2), ModelPeer(3)];

fn value(member: ModelPeer) -> f64 {
    f64::from(1 << member.0)
}

/// A collection among four members in two groups: those with even and with odd indices.
fn case<X: Protocol<ModelPeer>>(
    fanout: u8,
    patience: u8,
    timeout: u32,
    scheduler: Scheduler,
) -> Case<X, Asker> {
    let (mut settings, name) = (Settings::every(Ticks(1)), name());
    settings.fanout = fanout;
    settings.patience = patience;
    let mut setting = Setting::new(group(4, &recast(&Machine::new(settings))), Asker, scheduler);
    let set = MEMBERS
        .map(|it| (it, Request::Set(name.clone(), Value::new(value(it)).expect("it is finite"))));
    let members = MEMBERS.map(|member| (member, u32::from(member.0 % 2))).into();
    let collect = (MEMBERS[0], Request::Collect { name, members, timeout: Ticks(timeout) });
    setting.first_requests =
        set.into_iter().chain([collect]).map(|(node, it)| (node, recast(&it))).collect();
    setting.stop = Some(Box::new(|at| result(at).is_some()));
    Case { setting, properties: vec![exact(&MEMBERS)] }
}

fn name() -> Subject {
    Subject::new("a").expect("it is valid")
}

/// The property that the collected statistics are exact. `holders` lists the nodes that have set
/// the gauge.
fn exact<X: Protocol<ModelPeer>>(holders: &'static [ModelPeer]) -> Property<X, Asker> {
    Property::new(EXACT, PropertyKind::Always, |at| {
        result(at).is_none_or(|it| is_exact(it, holders))
    })
}

fn result<'a, X: Protocol<ModelPeer>>(
    at: &'a Snapshot<'_, X, Asker>,
) -> Option<&'a Report<ModelPeer>> {
    at.locals().next()?.application.as_ref()
}

fn is_exact(report: &Report<ModelPeer>, holders: &[ModelPeer]) -> bool {
    [0, 1].into_iter().all(|group| {
        let is_covered =
            |it: &ModelPeer| u32::from(it.0 % 2) == group && !report.silent.contains(it);
        let covered = Vec::from_iter(holders.iter().copied().filter(is_covered));
        let extremes = covered
            .first()
            .zip(covered.last())
            .map(|(min, max)| [*min, *max].map(|it| (value(it), it)));
        let truth =
            extremes.map(|it| (covered.len(), covered.iter().copied().map(value).sum(), it));
        let claim = report.groups.get(&group).map(|it| {
            (
                it.count as usize,
                it.sum.to_f64(),
                [it.min, it.max].map(|(value, member)| (value.to_f64(), member)),
            )
        });
        claim == truth
    })
}

fn late<X: Protocol<ModelPeer>>() -> Case<X, Asker> {
    let mut case = case(1, 0, 2, Scheduler::Asynchronous { in_flight: 2 });
    case.setting.faults.duplication = Fault::AtMost(1);
    case
}

fn hasty<X: Protocol<ModelPeer>>() -> Case<X, Asker> {
    case(1, 1, 1, Scheduler::Asynchronous { in_flight: 3 })
}

fn crash<X: Protocol<ModelPeer>>() -> Case<X, Asker> {
    let mut case = case(2, 4, 16, Scheduler::Rounds);
    case.setting.faults.crash = Fault::AtMost(1);
    case.setting.faults.loss = Fault::AtMost(1);
    case.properties.push(Property::new(COVERED, PropertyKind::Surely, |at| {
        !at.is_alive(MEMBERS[0])
            || result(at).is_some_and(|it| it.silent.iter().all(|it| !at.is_alive(*it)))
    }));
    case
}

fn removed<X: Protocol<ModelPeer>>() -> Case<X, Asker> {
    let mut case = case(2, 4, 16, Scheduler::Rounds);
    let remove: Request<ModelPeer> = Request::Remove(name());
    case.setting.first_requests.insert(MEMBERS.len(), (MEMBERS[3], recast(&remove)));
    case.properties = vec![exact(&MEMBERS[..3])];
    case
}
