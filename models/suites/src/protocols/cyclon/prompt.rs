//! Model-checking suites for CYCLON with unsynchronised clocks. In each period, a node *shuffles*:
//! it swaps some entries of its *view* (list of neighbours) with a neighbour.
//!
//! In these models, a reply always arrives before the requester's next period. Only a few shuffles
//! are pending at a time, and they can interleave in any order. Two nodes never have pending
//! requests to each other.

use rumormill_engine::ModelPeer;
use rumormill_engine::explore::PropertyKind;
use rumormill_engine::world::{Fault, Scheduler, Setting, later_life};

use super::{CONNECTED, Claim, FORGOTTEN, FULL, Machine, SOUND, Seeded, Shuffles};
use super::{circle, forgotten, full, simple, sound, stays_connected, symmetric};
use crate::Suite;
use crate::framework::case::Case;
use crate::framework::views::{all_full, none_dead, with_views};

const WHOLE: &str = "all views are full again, with live nodes only";
const WELCOME: &str = "a newcomer can be in two views, and have two neighbours";

/// No more than two exchanges overlap.
const PROMPT: Scheduler = Scheduler::Prompt { in_flight: 2 };

pub(super) fn suites() -> Vec<Suite> {
    vec![
        four_suite(),
        symmetric_suite(4).expecting(24_762, 62_280),
        symmetric_suite(5).expecting(7_362_294, 18_591_540),
        doubled_suite().expecting(177_891, 494_952),
        crash_suite(),
        symmetric_crash_suite().expecting(1_066_914, 2_637_816),
        join_suite(),
        restart_suite(),
    ]
}

fn four_suite() -> Suite {
    let about = "CYCLON among four nodes, with at most two messages in flight; replies arrive in \
                 time, and nothing is lost";
    Suite::new("cyclon-prompt-4", about, || reliable::<Machine>(4)).with_bugs(
        || reliable::<Seeded>(4),
        &[
            ("counts_itself_twice", SOUND),
            ("gives_its_partner_up", FULL),
            ("answers_with_what_it_takes", CONNECTED),
        ],
    )
}

fn symmetric_suite(nodes: u8) -> Suite {
    let about =
        format!("CYCLON among {nodes} nodes, as in `cyclon-prompt-4`, with symmetry reduction");
    Suite::new(format!("cyclon-prompt-symmetric-{nodes}"), about, move || {
        symmetric(reliable::<Machine>(nodes))
    })
    .with_bugs(move || symmetric(reliable::<Seeded>(nodes)), &[("gives_its_partner_up", FULL)])
}

fn doubled_suite() -> Suite {
    let about = "CYCLON among four nodes, with symmetry reduction; a message is duplicated";
    Suite::new("cyclon-doubled-4", about, doubled::<Machine>)
        .with_bugs(doubled::<Seeded>, &[("gives_its_partner_up", FULL)])
}

fn crash_suite() -> Suite {
    let about = "CYCLON among four nodes; one crashes";
    Suite::new("cyclon-crash-4", about, crash::<Machine>)
        .only_when_named()
        .with_bugs(crash::<Seeded>, &[("waits_for_its_partner", FORGOTTEN)])
}

/// The model of `cyclon-crash-4`, with symmetry reduction.
fn symmetric_crash_suite() -> Suite {
    let about = "CYCLON among four nodes, with symmetry reduction; one crashes";
    Suite::new("cyclon-crash-symmetric-4", about, || symmetric(crash::<Machine>())).with_bugs(
        || symmetric(crash::<Seeded>()),
        &[("waits_for_its_partner", FORGOTTEN), ("gives_its_partner_up", WHOLE)],
    )
}

fn join_suite() -> Suite {
    let about =
        "CYCLON among three nodes; a fourth, which knows one of them, joins while they shuffle";
    Suite::new("cyclon-join-4", about, join::<Machine>)
        .with_bugs(join::<Seeded>, &[("keeps_its_name", WELCOME)])
}

fn restart_suite() -> Suite {
    let about = "CYCLON among three nodes; one crashes and restarts, and a message is lost";
    Suite::new("cyclon-restart-3", about, restart::<Machine>).with_bugs(
        restart::<Seeded>,
        &[("forgets_nobody", SOUND), ("waits_for_its_partner", FORGOTTEN)],
    )
}

fn reliable<X: Shuffles>(nodes: u8) -> Case<X, ()> {
    let setting = circle(nodes, 2, &simple(), PROMPT);
    Case { setting, properties: vec![sound(), full(), stays_connected()] }
}

fn doubled<X: Shuffles>() -> Case<X, ()> {
    let mut case = symmetric(reliable(4));
    case.setting.faults.duplication = Fault::AtMost(1);
    case
}

/// A model in which one node crashes. It checks only that repairing the views always remains
/// possible.
///
/// The repair is not guaranteed, because the scheduler makes timers wait for messages in flight.
/// Two busy nodes can delay a third node's timer for ever, so that the third node never drops its
/// crashed neighbour.
fn crash<X: Shuffles>() -> Case<X, ()> {
    let mut setting = circle(4, 2, &simple(), PROMPT);
    setting.faults.crash = Fault::AtMost(1);
    let possible = PropertyKind::PossibleFromEverywhere;
    let whole = Claim::new(WHOLE, possible, |at| all_full(at) && none_dead(at));
    Case { setting, properties: vec![sound(), forgotten(possible), whole] }
}

fn join<X: Shuffles>() -> Case<X, ()> {
    let newcomer = ModelPeer(3);
    let nodes = with_views(&[&[1, 2], &[2, 0], &[0, 1], &[0]], 2, &Machine::new(simple()));
    let latecomers = vec![newcomer];
    let setting = Setting { latecomers, unordered: true, ..Setting::new(nodes, (), PROMPT) };
    let welcome = Claim::new(WELCOME, PropertyKind::PossibleFromEverywhere, move |at| {
        let knowing = at.alive().filter(|local| local.node.neighborhood.contains(&newcomer));
        knowing.count() == 2 && all_full(at)
    });
    Case { setting, properties: vec![sound(), stays_connected(), welcome] }
}

fn restart<X: Shuffles>() -> Case<X, ()> {
    let mut setting = circle(3, 2, &simple(), PROMPT);
    setting.faults.crash = Fault::AtMost(1);
    setting.faults.loss = Fault::AtMost(1);
    setting.restarts = 1;
    setting.later_lives = setting.nodes.iter().filter_map(later_life).collect();
    Case { setting, properties: vec![sound(), forgotten(PropertyKind::AgainIfFair)] }
}
