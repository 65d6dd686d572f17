//! Suites for SWIM-style membership: small clusters with short timeouts, so that every branch is
//! covered.
//!
//! In each *period*, a node probes one member. A member that does not answer is *suspected*, and
//! later declared failed. It can *refute* a suspicion by announcing a higher *incarnation number*.
//!
//! Most suites begin with complete member lists, since joining would multiply the states.

use rumormill_contract::{Bias, Effect, Effects, Event, Neighborhood, Node, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::exact::seeded;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Application, Fault, Local, Scheduler, Setting};
use rumormill_protocols::protocols::membership::{
    Cause, Kind, MIN_MESSAGE, Membership, Message, Notice, Profile, Record, Request, Settings,
    State, Timer, Versioned,
};
use serde::{Deserialize, Serialize};

use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::recast;
use crate::framework::views::{all_full, is_within_bounds, none_dead};

type Machine = Membership<ModelPeer>;

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::membership::Membership<ModelPeer>;

type Claim<X> = Property<X, Reporter>;

const TRUSTED: &str = "without losses no live member is suspected";
const REMOVED: &str = "every live node removes a crashed member";
const IN_TIME: &str = "all nodes remove a failed member within five periods";
const REFUTED: &str = "a live member refutes every suspicion";
const NEWEST: &str = "older information never replaces newer information";
const STAYS_FAILED: &str = "old messages do not revive a failed member";
const HEALED: &str = "no report makes a node fail a member that it reaches";
const MERGED: &str = "clusters with a common seed merge";
const BOUNDED: &str = "the member list and the view are bounded";
const FALSE_ALARM: &str = "a live member is suspected after a probe";

pub(super) fn suites() -> Vec<Suite> {
    vec![
        quiet_suite(),
        crash_suite(),
        failed_suite(),
        lossy_suite(),
        merging_suite(),
        orders_suite(),
        old_suite(),
        healing_suite(),
        invented_suite(),
        alarm_suite("membership-alarm-3", alarm::<Machine, 3>, alarm::<Seeded, 3>),
        alarm_suite("membership-alarm-4", alarm::<Machine, 4>, alarm::<Seeded, 4>),
    ]
}

fn quiet_suite() -> Suite {
    let about = "membership: three members, in rounds; nothing is lost";
    Suite::new("membership-3", about, quiet::<Machine>)
        .with_bugs(quiet::<Seeded>, &[("forgets_the_answer", TRUSTED)])
}

fn crash_suite() -> Suite {
    let about = "membership: two members, in rounds; one crashes";
    Suite::new("membership-crash-2", about, crash::<Machine>)
        .with_bugs(crash::<Seeded>, &[("hopes_for_ever", REMOVED)])
}

fn failed_suite() -> Suite {
    let about = "membership: two nodes, in rounds, and a third member that has already crashed";
    Suite::new("membership-failed-2", about, failed::<Machine>)
        .with_external_peers()
        .with_bugs(failed::<Seeded>, &[("probes_at_random", IN_TIME)])
}

fn lossy_suite() -> Suite {
    let about = "membership: two members, in rounds; a message is lost";
    Suite::new("membership-lossy-2", about, lossy::<Machine>)
        .with_bugs(lossy::<Seeded>, &[("refutes_in_vain", REFUTED)])
}

fn merging_suite() -> Suite {
    let about = "membership: three clusters of one node, in rounds; two have the third as a seed";
    Suite::new("membership-merging-3", about, merging::<Machine>)
        .with_bugs(merging::<Seeded>, &[("forgets_its_contacts", MERGED)])
}

fn orders_suite() -> Suite {
    let about = "membership: a node receives updates about a member from another one, in any order";
    Suite::new("membership-orders-1", about, orders::<Machine>)
        .with_external_peers()
        .with_bugs(orders::<Seeded>, &[("believes_the_last_incarnation", NEWEST)])
}

fn old_suite() -> Suite {
    let about = "membership: a node receives old messages of a member that has failed";
    Suite::new("membership-old-1", about, old::<Machine>)
        .with_external_peers()
        .with_bugs(old::<Seeded>, &[("believes_signs_of_life", STAYS_FAILED)])
}

fn healing_suite() -> Suite {
    let about = "membership: a third member returns, and reports that one of the two has failed";
    Suite::new("membership-healing-2", about, healing::<Machine>)
        .with_external_peers()
        .with_bugs(healing::<Seeded>, &[("believes_every_failure", HEALED)])
}

fn invented_suite() -> Suite {
    let about = "membership: an adversary invents members";
    Suite::new("membership-invented-1", about, invented::<Machine>)
        .with_external_peers()
        .with_bugs(invented::<Seeded>, &[("lists_one_too_many", BOUNDED)])
}

fn alarm_suite(
    name: &str,
    right: fn() -> Case<Machine, Reporter>,
    seeded: fn() -> Case<Seeded, Reporter>,
) -> Suite {
    let about = "membership: one of the members probes another one; each message is lost with \
                 probability 1/10";
    Suite::new(name, about, right).with_bugs(seeded, &[("waits_one_period_more", FALSE_ALARM)])
}

/// What a node has done so far.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Report {
    /// How many periods have begun.
    periods: u8,
    /// Whether the node has suspected a member that did not answer.
    suspects: bool,
    /// Whether the node has reported a failure.
    has_failure: bool,
    /// The newest update about node 2 that this node has sent, as incarnation number and state.
    /// `None` if none was recorded.
    sent: Option<(u32, State)>,
}

/// An application that records what the properties need.
#[derive(Clone, Copy, Default)]
pub(super) struct Reporter {
    /// The value at which `Report::periods` stops counting, to keep the model finite.
    periods: u8,
    /// Whether to record the node's updates about node 2.
    records_sent: bool,
}

impl<X: Protocol<ModelPeer>> Application<X> for Reporter {
    type State = Report;

    fn on_effect(
        &self,
        _: ModelPeer,
        report: &mut Report,
        effect: &Effect<'_, ModelPeer, X>,
    ) -> Vec<X::Request> {
        match effect {
            Effect::Arm { timer, .. } if recast::<_, Timer>(timer) == Timer::Period => {
                report.periods = self.periods.min(report.periods + 1);
            }
            Effect::Notify(notice) => match recast(notice) {
                Notice::<ModelPeer>::Suspected { cause: Cause::Silence, .. } => {
                    report.suspects = true;
                }
                Notice::Failed { .. } => report.has_failure = true,
                _ => {}
            },
            Effect::Send { message, .. } if self.records_sent => {
                let message: Message<ModelPeer> = recast(message);
                let about = message.records.iter().filter(|record| record.peer == ModelPeer(2));
                let sent = about.map(|record| Some((record.incarnation, record.state)));
                report.sent = sent.chain([report.sent]).max().flatten();
            }
            _ => {}
        }
        Vec::new()
    }
}

pub(super) fn tiny() -> Settings {
    Settings {
        period: Ticks(2),
        time_out: Ticks(1),
        helpers: 2,
        patience: 1,
        numbers: 1,
        suspicion: 1,
        confirmations: 0,
        slowdown: 0,
        beat: Ticks(1),
        fanout: 2,
        spread: 1,
        pause: 1,
        rest: 1,
        detours: 0,
        remember: 3,
        remembered: 1,
        versions: 1,
        max_message: MIN_MESSAGE as u32,
    }
}

fn introduction(me: u8) -> Record<ModelPeer> {
    let profile = Some(Versioned { version: 1, profile: Profile::default() });
    Record { profile, ..Record::new(ModelPeer(me), 1, State::Alive) }
}

fn updates(records: impl IntoIterator<Item = Record<ModelPeer>>) -> Message<ModelPeer> {
    Message { kind: Kind::News, digest: 0, records: records.into_iter().collect() }
}

/// Creates `nodes` nodes, each of which already lists all `members` members. If `nodes` is less
/// than `members`, the remaining members are not modelled, and never answer.
pub(super) fn converged<X: Protocol<ModelPeer>>(
    (members, nodes): (u8, u8),
    settings: &Settings,
) -> Vec<Node<ModelPeer, X>> {
    let node = |me| {
        let view = Neighborhood::of(ModelPeer(me), (0..members).map(ModelPeer));
        let machine = Machine::new(settings.clone(), Profile::default(), []);
        let mut node = Node::new(view, machine);
        let (mut effects, random) = (Effects::new(), &mut seeded(0));
        let others = (0..members).filter(|other| *other != me);
        let message = updates(others.map(introduction));
        let introductions = Event::Message { from: ModelPeer((me + 1) % members), message };
        let beats = (0..10).map(|_| Event::Timer(Timer::Beat));
        for event in [Event::Start, introductions].into_iter().chain(beats) {
            node.handle(event, random, &mut effects);
        }
        Node::new(node.neighborhood, recast(&node.protocol))
    };
    (0..nodes).map(node).collect()
}

fn setting<X: Protocol<ModelPeer>>(
    members: u8,
    nodes: u8,
    reporter: Reporter,
) -> Setting<X, Reporter> {
    Setting::new(converged((members, nodes), &tiny()), reporter, Scheduler::Rounds)
}

fn quiet<X: Protocol<ModelPeer>>() -> Case<X, Reporter> {
    let mut setting = setting(3, 3, Reporter::default());
    setting.symmetric = true;
    let trusted = Claim::new(TRUSTED, PropertyKind::Always, |at| {
        at.locals().all(|it| !it.application.suspects)
    });
    Case { setting, properties: vec![trusted] }
}

fn crash<X: Protocol<ModelPeer>>() -> Case<X, Reporter> {
    let mut setting = setting(2, 2, Reporter::default());
    setting.faults.crash = Fault::AtMost(1);
    Case { setting, properties: vec![Claim::new(REMOVED, PropertyKind::AgainIfFair, none_dead)] }
}

/// Checks that two nodes detect in time that a third has crashed. At the latest, each node probes
/// it in period 2, suspects it in period 3, and declares it failed in period 4.
fn failed<X: Protocol<ModelPeer>>() -> Case<X, Reporter> {
    let settings = Settings { helpers: 0, ..tiny() };
    let reporter = Reporter { periods: 6, ..Reporter::default() };
    let mut setting = Setting::new(converged((3, 2), &settings), reporter, Scheduler::Rounds);
    setting.symmetric = true;
    let in_time = Claim::new(IN_TIME, PropertyKind::Always, |at| {
        let mut late = at.locals().filter(|local| local.application.periods == 6);
        late.all(|local| !local.node.neighborhood.contains(&ModelPeer(2)))
    });
    setting.stop = Some(Box::new(|at| at.locals().all(|local| local.application.periods == 6)));
    Case { setting, properties: vec![in_time] }
}

fn lossy<X: Protocol<ModelPeer>>() -> Case<X, Reporter> {
    let mut setting = setting(2, 2, Reporter::default());
    setting.faults.loss = Fault::AtMost(1);
    setting.stop = Some(Box::new(|at| {
        at.of_each(|local| machine(local).members().len()).any(|members| *members < 2)
    }));
    let refuted = Claim::new(REFUTED, PropertyKind::AgainIfFair, |at| {
        at.of_each(|local| {
            let members = machine(local);
            members.members().iter().filter(|it| it.state == State::Alive).count()
        })
        .all(|alive| *alive == 2)
    });
    Case { setting, properties: vec![refuted] }
}

fn merging<X: Protocol<ModelPeer>>() -> Case<X, Reporter> {
    let machine = Machine::new(tiny(), Profile::default(), []);
    let node = |me| Node::new(Neighborhood::new(ModelPeer(me), 2), recast(&machine));
    let nodes = (0..3).map(node).collect();
    let mut setting = Setting::new(nodes, Reporter::default(), Scheduler::Rounds);
    let contact = Request::Contacts(vec![ModelPeer(2)]);
    setting.first_requests = [0, 1].map(|me| (ModelPeer(me), recast(&contact))).into();
    setting.stop = Some(Box::new(all_full));
    let merged = Claim::new(MERGED, PropertyKind::Surely, all_full);
    Case { setting, properties: vec![merged] }
}

/// A model in which node 0 receives updates about node 2 from node 1. Nodes 1 and 2 never answer.
fn orders<X: Protocol<ModelPeer>>() -> Case<X, Reporter> {
    let mut setting = setting(3, 1, Reporter { records_sent: true, ..Reporter::default() });
    let suspected = State::Suspected { confirmations: 0 };
    let states = [(1, suspected), (1, State::Failed), (2, State::Alive), (2, suspected)];
    for (incarnation, state) in states {
        let record = Record::new(ModelPeer(2), incarnation, state);
        setting.forgeries.push((ModelPeer(1), ModelPeer(0), recast(&updates([record]))));
    }
    setting.stop =
        Some(Box::new(|at| at.of_each(|local| known(local, 2)).any(|known| known.is_none())));
    let newest = Claim::new(NEWEST, PropertyKind::Always, |at| {
        at.of_each(|local| {
            let sent = local.application.sent;
            known(local, 2).is_none_or(|known| Some(known) >= sent)
        })
        .all(|is_newest| *is_newest)
    });
    Case { setting, properties: vec![newest] }
}

/// Checks that old messages from a failed member do not revive it. A run ends when node 0 has
/// removed that member from its list.
fn old<X: Protocol<ModelPeer>>() -> Case<X, Reporter> {
    let mut setting = setting(2, 1, Reporter::default());
    let kinds = [Kind::News, Kind::Ping { number: 0, prober: None }, Kind::Ask { at: 0 }];
    for kind in kinds {
        let message = Message { kind, ..updates([introduction(1)]) };
        setting.forgeries.push((ModelPeer(1), ModelPeer(0), recast(&message)));
    }
    setting.stop =
        Some(Box::new(|at| at.of_each(|local| known(local, 1)).any(|known| known.is_none())));
    let stays_failed = Claim::new(STAYS_FAILED, PropertyKind::Always, |at| {
        let mut informed = at.locals().filter(|local| local.application.has_failure);
        informed.all(|local| local.node.neighborhood.peers().is_empty())
    });
    Case { setting, properties: vec![stays_failed] }
}

/// Node 0 receives a false report that node 1 has failed. A run ends when node 1 has refuted the
/// report, or when more than two messages are in flight.
fn healing<X: Protocol<ModelPeer>>() -> Case<X, Reporter> {
    let settings = Settings { helpers: 0, suspicion: 3, ..tiny() };
    let nodes = converged((3, 2), &settings);
    let mut setting = Setting::new(nodes, Reporter::default(), Scheduler::Timed { delay: 0 });
    let report = updates([Record::new(ModelPeer(1), 1, State::Failed)]);
    setting.forgeries.push((ModelPeer(2), ModelPeer(0), recast(&report)));
    setting.stop = Some(Box::new(|at| {
        at.in_flight().count() > 2
            || at.of_each(|local| known(local, 1)).all(|known| *known == Some((2, State::Alive)))
    }));
    let healed = Claim::new(HEALED, PropertyKind::Always, |at| {
        at.of_each(|local| known(local, 1)).all(|known| known.is_some_and(|it| it.1.is_live()))
    });
    Case { setting, properties: vec![healed] }
}

/// Checks that node 0's member list stays bounded while node 1 announces invented members.
///
/// Node 1 answers no probes, so node 0 soon declares it failed, and then ignores its updates. The
/// first of the forged records revives node 1, so that its updates count again.
fn invented<X: Protocol<ModelPeer>>() -> Case<X, Reporter> {
    let mut setting = setting(2, 1, Reporter::default());
    let record = |(peer, incarnation, state)| Record::new(ModelPeer(peer), incarnation, state);
    let records = [
        (1, 2, State::Alive),
        (10, 1, State::Alive),
        (11, 1, State::Alive),
        (11, 1, State::Failed),
        (12, 1, State::Left),
    ];
    for message in records.map(|it| updates([record(it)])) {
        setting.forgeries.push((ModelPeer(1), ModelPeer(0), recast(&message)));
    }
    let bounded = Claim::new(BOUNDED, PropertyKind::Always, |at| {
        at.of_each(|local| {
            let (view, list) = (&local.node.neighborhood, machine(local));
            let most = view.capacity() + 1;
            let remembered = tiny().remembered;
            is_within_bounds(view)
                && list.size() <= most
                && list.members().len() as u32 <= most + remembered
        })
        .all(|is_bounded| *is_bounded)
    });
    Case { setting, properties: vec![bounded] }
}

/// A model of false suspicion at 10 % message loss. Only node 0 probes, and a run ends after its
/// first probe.
fn alarm<X: Protocol<ModelPeer>, const MEMBERS: u8>() -> Case<X, Reporter> {
    let settings = Settings { fanout: 0, ..tiny() };
    let mut nodes = converged((MEMBERS, MEMBERS), &settings);
    for node in &mut nodes[1..] {
        node.neighborhood = Neighborhood::new(node.me(), u32::from(MEMBERS) - 1);
    }
    let reporter = Reporter { periods: 3, ..Reporter::default() };
    let mut setting = Setting::new(nodes, reporter, Scheduler::Timed { delay: 0 });
    setting.faults.loss = Fault::Chance(Bias::new(1, 10).expect("a probability"));
    setting.stop =
        Some(Box::new(|at| at.locals().next().is_some_and(|first| first.application.periods == 3)));
    let alarm = Claim::new(FALSE_ALARM, PropertyKind::Sometimes, |at| {
        at.locals().any(|it| it.application.suspects)
    });
    Case { setting, properties: vec![alarm] }
}

fn machine<X: Protocol<ModelPeer>>(local: &Local<X, Report>) -> Machine {
    recast(&local.node.protocol)
}

/// The incarnation number and state with which a node lists `peer`.
fn known<X: Protocol<ModelPeer>>(local: &Local<X, Report>, peer: u8) -> Option<(u32, State)> {
    machine(local).member(&ModelPeer(peer)).map(|member| (member.incarnation, member.state))
}
