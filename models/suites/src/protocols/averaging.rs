//! Model-checking suites for push-pull averaging.
//!
//! In an *exchange*, two nodes replace their values with the mean of both. The computation restarts
//! in each *epoch*, a fixed number of rounds. A *count* estimates the cluster size: one node, the
//! leader, starts with a fixed mass, which averaging spreads evenly over all nodes.

mod ledger;

use std::num::NonZeroU32;

use rumormill_contract::{Effect, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Application, Fault, Scheduler, Setting, Snapshot};
use rumormill_protocols::protocols::averaging::{
    Count, Held, Message, Notice, Settings, Time, Timer,
};
use serde::{Deserialize, Serialize};

use self::ledger::{Machine, is_conserved, is_within, machines};
use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::recast;
use crate::framework::views::with_views;

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::averaging::Averaging<ModelPeer>;

type Claim<X> = Property<X, ResultLog>;

const KEPT: &str = "an epoch preserves the sum, the extremes and the counts of its participants";
const WITHIN: &str =
    "an abandoned exchange changes the sum by at most half the difference of its two values";
const COSTS: &str = "a lost answer changes the sum";
const RESULT: &str = "every node reports a result";
const SEASONED: &str = "a node that joined an epoch late reports no result for it";
const TOGETHER: &str = "all nodes reach the same epoch";
const GOES_ON: &str = "a node without an answer abandons the exchange";
const BOUNDED: &str = "the state is bounded, and every value in it is valid";

pub(super) fn suites() -> Vec<Suite> {
    vec![
        rounds_suite(),
        prompt_suite(),
        lossy_suite(),
        costly_suite(),
        join_suite(),
        failed_suite(),
        adversary_suite(),
    ]
}

fn rounds_suite() -> Suite {
    let about = "averaging and counting among three nodes, in rounds, until one of them has a \
                 result; nothing is lost";
    Suite::new("averaging-rounds-3", about, rounds::<Machine>).with_bugs(
        rounds::<Seeded>,
        &[
            ("loses_the_odd_one", KEPT),
            ("forgets_what_it_cut", KEPT),
            ("averages_while_it_waits", KEPT),
        ],
    )
}

fn prompt_suite() -> Suite {
    let about = "averaging between two nodes with unsynchronised clocks, over several epochs; \
                 nothing is lost";
    Suite::new("averaging-prompt-2", about, prompt::<Machine>).with_bugs(
        prompt::<Seeded>,
        &[("begins_with_what_it_holds", KEPT), ("stays_behind", TOGETHER)],
    )
}

fn lossy_suite() -> Suite {
    let about =
        "averaging between two nodes, in rounds; one message is lost, and one is duplicated";
    Suite::new("averaging-lossy-2", about, lossy::<Machine>).with_bugs(
        lossy::<Seeded>,
        &[
            ("does_every_copy", KEPT),
            ("forgets_that_it_declined", KEPT),
            ("takes_any_answer", KEPT),
            ("tells_a_round_later", RESULT),
        ],
    )
}

fn costly_suite() -> Suite {
    let about =
        "averaging between two nodes, in rounds; a message is lost, and no request is repeated";
    Suite::new("averaging-costly-2", about, costly::<Machine>).with_bugs(
        costly::<Seeded>,
        &[("loses_the_odd_one", WITHIN), ("waits_for_its_answer", COSTS)],
    )
}

fn join_suite() -> Suite {
    let about = "averaging on one node; another joins at any time, and clocks are unsynchronised";
    Suite::new("averaging-join-2", about, join::<Machine>)
        .with_bugs(join::<Seeded>, &[("joins_at_any_time", SEASONED)])
}

fn failed_suite() -> Suite {
    let about = "averaging on two nodes whose only neighbour has failed";
    Suite::new("averaging-failed-2", about, failed::<Machine>).with_external_peers().with_bugs(
        failed::<Seeded>,
        &[("waits_for_its_answer", GOES_ON), ("begins_without_a_maximum", BOUNDED)],
    )
}

fn adversary_suite() -> Suite {
    let about = "averaging between two nodes; an adversary sends forged messages at any time";
    Suite::new("averaging-adversary-2", about, adversary::<Machine>)
        .with_external_peers()
        .with_bugs(
            adversary::<Seeded>,
            &[("remembers_every_exchange", BOUNDED), ("believes_what_it_hears", BOUNDED)],
        )
}

/// An application that records results.
pub(super) struct ResultLog;

/// The results of one node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Results {
    /// The number of periods that have begun, capped at `MIN_PERIODS + 1`.
    periods: u8,
    /// The number of results, capped at 1.
    results: u8,
    /// Whether a result came before `MIN_PERIODS` periods had ended.
    too_soon: bool,
}

/// The minimum number of periods that a node must have run before it reports a result. A node that
/// joins an epoch in the last permitted round runs exactly this many.
const MIN_PERIODS: u8 = 2;

impl<X: Protocol<ModelPeer>> Application<X> for ResultLog {
    type State = Results;

    fn on_effect(
        &self,
        _: ModelPeer,
        log: &mut Results,
        effect: &Effect<'_, ModelPeer, X>,
    ) -> Vec<X::Request> {
        match effect {
            Effect::Arm { timer, .. } if recast::<_, Timer>(timer) == Timer::Period => {
                // The first timer is set at start-up, so this counts periods begun, not periods
                // ended.
                log.periods = (log.periods + 1).min(MIN_PERIODS + 1);
            }
            Effect::Notify(notice) => {
                if let Notice::Averaged(_) = recast::<_, Notice<ModelPeer>>(notice) {
                    log.results = 1;
                    log.too_soon |= log.periods <= MIN_PERIODS;
                }
            }
            _ => {}
        }
        Vec::new()
    }
}

/// Settings that also run one count of the cluster size, with a total mass of 8. The nodes elect
/// the count's leader by drawing random numbers (*tickets*), here from only two values. A result
/// takes two periods.
fn counting() -> Settings {
    Settings {
        period: Ticks(1),
        answer: Ticks(1),
        tries: 2,
        patience: 2,
        listens: 1,
        young: 0,
        rounds: 2,
        rest: 0,
        epochs: NonZeroU32::MIN.saturating_add(2),
        met: 4,
        counts: 1,
        tickets: 2,
        unit: 8,
    }
}

/// Averaging alone, without size counts.
fn averaging() -> Settings {
    Settings { counts: 0, ..counting() }
}

/// The initial value of each node.
const VALUES: [i64; 3] = [0, 5, 8];

fn setting<X: Protocol<ModelPeer>>(
    views: &[&[u8]],
    settings: &Settings,
    scheduler: Scheduler,
) -> Setting<X, ResultLog> {
    let mut nodes = with_views(views, 2, &Machine::new(settings.clone(), 0));
    for (node, value) in nodes.iter_mut().zip(VALUES) {
        node.protocol = recast(&Machine::new(settings.clone(), value));
    }
    Setting { unordered: true, ..Setting::new(nodes, ResultLog, scheduler) }
}

const PAIR: [&[u8]; 2] = [&[1], &[0]];
const TRIANGLE: [&[u8]; 3] = [&[1, 2], &[0, 2], &[0, 1]];

/// A model with very short epochs, so that one node may get several epochs ahead of another. Epoch
/// numbers wrap around, and the model uses 16 of them to keep their order unambiguous.
fn rounds<X: Protocol<ModelPeer>>() -> Case<X, ResultLog> {
    let epochs = NonZeroU32::MIN.saturating_add(15);
    let settings = Settings { rounds: 1, epochs, ..counting() };
    let mut setting = setting(&TRIANGLE, &settings, Scheduler::Rounds);
    setting.stop = Some(Box::new(one_has_a_result));
    Case { setting, properties: vec![kept(&VALUES, 8), bounded(4, 8)] }
}

fn prompt<X: Protocol<ModelPeer>>() -> Case<X, ResultLog> {
    let setting = setting(&PAIR, &averaging(), Scheduler::Prompt { in_flight: 1 });
    let properties = vec![kept(&VALUES[..2], 8), together(), bounded(4, 8)];
    Case { setting, properties }
}

fn lossy<X: Protocol<ModelPeer>>() -> Case<X, ResultLog> {
    let mut setting = setting(&PAIR, &averaging(), Scheduler::Rounds);
    setting.faults.loss = Fault::AtMost(1);
    setting.faults.duplication = Fault::AtMost(1);
    setting.stop = Some(Box::new(all_have_results));
    let properties = vec![kept(&VALUES[..2], 8), result(PropertyKind::Surely), bounded(4, 8)];
    Case { setting, properties }
}

fn costly<X: Protocol<ModelPeer>>() -> Case<X, ResultLog> {
    let settings = Settings { tries: 1, ..averaging() };
    let mut setting = setting(&PAIR, &settings, Scheduler::Rounds);
    setting.faults.loss = Fault::AtMost(1);
    setting.stop = Some(Box::new(all_have_results));
    let within = Claim::new(WITHIN, PropertyKind::Always, |at| is_within(at, &VALUES[..2]));
    let costs = Claim::new(COSTS, PropertyKind::Sometimes, |at| !is_conserved(at, &VALUES[..2], 8));
    Case { setting, properties: vec![within, costs, bounded(4, 8)] }
}

fn join<X: Protocol<ModelPeer>>() -> Case<X, ResultLog> {
    let mut setting = setting(&PAIR, &averaging(), Scheduler::Prompt { in_flight: 1 });
    setting.latecomers = vec![ModelPeer(1)];
    let seasoned = Claim::new(SEASONED, PropertyKind::Always, |at| {
        at.locals().all(|local| !local.application.too_soon)
    });
    let properties =
        vec![kept(&VALUES[..2], 8), seasoned, result(PropertyKind::PossibleFromEverywhere)];
    Case { setting, properties }
}

fn failed<X: Protocol<ModelPeer>>() -> Case<X, ResultLog> {
    let views: [&[u8]; 2] = [&[9], &[9]];
    let mut setting = setting(&views, &Settings { rounds: 4, ..averaging() }, Scheduler::Rounds);
    setting.stop = Some(Box::new(all_have_results));
    let goes_on = Claim::new(GOES_ON, PropertyKind::Surely, |at| {
        machines(at).iter().all(|machine| machine.1.given_up() > 0)
    });
    Case { setting, properties: vec![goes_on, bounded(4, 8)] }
}

fn adversary<X: Protocol<ModelPeer>>() -> Case<X, ResultLog> {
    let settings = Settings { rounds: 1, met: 1, unit: 1, tries: 1, tickets: 1, ..counting() };
    let mut setting = setting(&PAIR, &settings, Scheduler::Asynchronous { in_flight: 1 });
    for node in &mut setting.nodes {
        node.protocol = recast(&Machine::new(settings.clone(), 0));
    }
    let (partner, outsider) = (ModelPeer(1), ModelPeer(9));
    let held = |least, part| {
        let counts = vec![Count { ticket: 0, leader: ModelPeer(0), part }];
        Held { value: 0, least, greatest: 0, cut: u32::MAX, counts }
    };
    let push = |epoch, round, held| Message::Push { time: Time { epoch, round }, number: 0, held };
    let answer = |held| Message::Answer { epoch: 0, number: 0, held };
    let declined = |time| Message::Declined { epoch: 0, number: 0, time: Some(time) };
    let mut forged = vec![(outsider, push(3, 0, held(0, 1))), (outsider, push(2, 1, held(0, 1)))];
    forged.extend(
        [Time { epoch: 1, round: 9 }, Time { epoch: 0, round: 0 }]
            .map(|time| (partner, declined(time))),
    );
    for held in [held(0, 1), held(1, 1), held(0, 9)] {
        forged.extend([(outsider, push(0, 0, held.clone())), (partner, answer(held))]);
    }
    for (from, message) in forged {
        setting.forgeries.push((from, ModelPeer(0), recast(&message)));
    }
    Case { setting, properties: vec![bounded(1, 1)] }
}

fn one_has_a_result<X: Protocol<ModelPeer>>(at: &Snapshot<'_, X, ResultLog>) -> bool {
    at.alive().any(|local| local.application.results > 0)
}

fn all_have_results<X: Protocol<ModelPeer>>(at: &Snapshot<'_, X, ResultLog>) -> bool {
    at.alive().all(|local| local.application.results > 0)
}

fn kept<X: Protocol<ModelPeer>>(values: &'static [i64], unit: u64) -> Claim<X> {
    Claim::new(KEPT, PropertyKind::Always, move |at| is_conserved(at, values, unit))
}

fn result<X: Protocol<ModelPeer>>(kind: PropertyKind) -> Claim<X> {
    Claim::new(RESULT, kind, all_have_results)
}

fn together<X: Protocol<ModelPeer>>() -> Claim<X> {
    Claim::new(TOGETHER, PropertyKind::AgainIfFair, |at| {
        let epochs: Vec<_> =
            machines(at).iter().map(|machine| machine.1.time().map(|time| time.epoch)).collect();
        epochs[0].is_some() && epochs.iter().all(|epoch| *epoch == epochs[0])
    })
}

fn bounded<X: Protocol<ModelPeer>>(met: usize, unit: u64) -> Claim<X> {
    Claim::new(BOUNDED, PropertyKind::Always, move |at| {
        let is_sound = |machine: &Machine| {
            let can_be = |held: &Held<ModelPeer>| {
                (held.least..=held.greatest).contains(&held.value)
                    && held.counts.len() <= 1
                    && held.counts.iter().all(|count| count.part <= unit && count.ticket < held.cut)
            };
            machine.met() <= met && machine.held().is_none_or(can_be)
        };
        machines(at).iter().all(|machine| is_sound(&machine.1))
    })
}
