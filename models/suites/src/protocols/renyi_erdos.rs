//! Suites for Rényi-Erdős (infect-and-die) broadcast, in which each node forwards a new rumor once,
//! to `ln N + c` random neighbours. `N` is the cluster size, and `c` is the setting `margin`, in
//! units of 1/64.

use bytes::Bytes;
use rumormill_contract::Bias;
use rumormill_contract::util::seen::Memory;
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::PropertyKind;
use rumormill_engine::world::{Fault, Faults, Scheduler, Setting, Witness, group};
use rumormill_protocols::protocols::renyi_erdos::{RenyiErdos as Machine, Settings};

use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::properties::{
    ALL_DELIVER, AT_MOST_ONCE, DELIVERED_AGAIN, ENDS, FEW_MESSAGES, FORWARDS_ONCE, ONE_NEVER,
    ONLY_BROADCAST, all_deliver, at_most_once, delivered_again, ends, few_messages, forwards_once,
    one_never_delivers, only_broadcast,
};
use crate::framework::spreaders::{RenyiErdos, covering};

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::renyi_erdos::RenyiErdos<ModelPeer>;

pub(super) fn suites() -> Vec<Suite> {
    let mut suites = Vec::new();
    for nodes in [3, 4] {
        suites.push(covering_suite(nodes));
        suites.push(lossy_suite(nodes));
    }
    suites.push(numbered_suite());
    suites.push(coin_suite());
    suites.push(forgetting_suite());
    suites.push(overtaken_suite());
    suites
}

fn covering_suite(nodes: u8) -> Suite {
    let about = "Rényi-Erdős broadcast to all others, nothing is lost, any order of arrival";
    Suite::new(format!("renyi-erdos-{nodes}"), about, move || reliable::<Machine<_>>(nodes))
        .cross_checking_liveness()
        .with_bugs(
            move || reliable::<Seeded>(nodes),
            &[("relays_as_its_own", ONLY_BROADCAST), ("forgets_it_started", AT_MOST_ONCE)],
        )
        .with_bugs(
            move || capped::<Seeded>(nodes),
            &[("forwards_every_copy", FORWARDS_ONCE), ("forwards_every_copy", FEW_MESSAGES)],
        )
        .with_bugs(move || uncounted::<Seeded>(nodes), &[("forwards_every_copy", ENDS)])
        .with_bugs(move || by_size::<Seeded>(nodes), &[("takes_the_common_logarithm", ALL_DELIVER)])
}

fn lossy_suite(nodes: u8) -> Suite {
    let about = "Rényi-Erdős broadcast with a fanout of ln N, rounded at random; up to two \
                 messages are lost, one is duplicated, one node crashes";
    Suite::new(format!("renyi-erdos-lossy-{nodes}"), about, move || lossy::<Machine<_>>(nodes))
        .with_bugs(move || lossy::<Seeded>(nodes), &[("forgets_it_started", AT_MOST_ONCE)])
        .with_bugs(move || faultless::<Seeded>(nodes), &[("forwards_to_all", ONE_NEVER)])
}

fn numbered_suite() -> Suite {
    let about = "Rényi-Erdős broadcast of two rumors from one node to all others, nothing is lost, \
                 any order of arrival";
    Suite::new("renyi-erdos-numbered-3", about, numbered::<Machine<_>>)
        .with_bugs(numbered::<Seeded>, &[("broadcasts_without_numbers", ALL_DELIVER)])
}

fn coin_suite() -> Suite {
    let about = "Rényi-Erdős broadcast with a fanout of ln N, rounded at random; nothing is lost, \
                 any order of arrival";
    Suite::new("renyi-erdos-coin-3", about, coin::<Machine<_>>).with_bugs(
        coin::<Seeded>,
        &[("takes_the_common_logarithm", ALL_DELIVER), ("forgets_it_started", AT_MOST_ONCE)],
    )
}

fn forgetting_suite() -> Suite {
    let about = "two origins and a duplicate filter for one: an origin expires after two silent \
                 periods, and messages arrive within one";
    Suite::new("renyi-erdos-forgetting-3", about, forgetting::<Machine<_>>)
        .with_bugs(forgetting::<Seeded>, &[("counts_messages_as_time", AT_MOST_ONCE)])
}

fn overtaken_suite() -> Suite {
    let about = "as `renyi-erdos-forgetting-3`, but a message can take any time, so an origin can \
                 expire too early";
    Suite::new("renyi-erdos-overtaken-3", about, overtaken::<Machine<_>>)
        .with_bugs(overtaken::<Seeded>, &[("never_forgets", DELIVERED_AGAIN)])
}

fn payload() -> Bytes {
    Bytes::from_static(b"a")
}

/// A model without faults, in which node 0 starts one rumor at any time. The fanout is so large
/// that each node forwards to all others.
fn reliable<X: RenyiErdos>(nodes: u8) -> Case<X, Witness> {
    let settings = covering();
    let fanout = u32::from(nodes) - 1;
    let asked = vec![(ModelPeer(0), payload())];
    Case {
        setting: setting(nodes, &settings, Scheduler::Asynchronous { in_flight: 16 }),
        properties: vec![
            only_broadcast(asked),
            at_most_once(),
            forwards_once(1),
            few_messages(u32::from(nodes) * fanout),
            ends(1),
            all_deliver(PropertyKind::Surely, 1),
        ],
    }
}

/// As `reliable`, but with a bounded network, for seeded bugs that send without end.
fn capped<X: RenyiErdos>(nodes: u8) -> Case<X, Witness> {
    let mut case = reliable(nodes);
    case.setting.scheduler = Scheduler::Asynchronous { in_flight: 3 };
    case.setting.stop = Some(Box::new(|at| at.locals().any(|l| l.application.sends > 20)));
    case
}

/// Like `capped`, but without counting sends. An endless exchange of messages then shows up as a
/// cycle of states, which a growing counter would hide.
fn uncounted<X: RenyiErdos>(nodes: u8) -> Case<X, Witness> {
    let mut case = capped(nodes);
    case.setting.application = Witness::default();
    case
}

/// A model in which `c` is just large enough for the fanout `ln N + c` to cover all other nodes.
fn by_size<X: RenyiErdos>(nodes: u8) -> Case<X, Witness> {
    let others = f64::from(nodes) - 1.0;
    let missing = (others - f64::from(nodes).ln()) * 64.0;
    let settings = Settings { margin: missing.ceil() as i16, ..covering() };
    let mut case = reliable(nodes);
    case.setting.nodes = group(nodes, &X::with(settings));
    case
}

/// Node 0 starts two rumors at once.
fn numbered<X: RenyiErdos>() -> Case<X, Witness> {
    let mut setting = setting(3, &covering(), Scheduler::Asynchronous { in_flight: 16 });
    let second = (ModelPeer(0), Bytes::from_static(b"b"));
    setting.first_requests = std::mem::take(&mut setting.requests);
    setting.first_requests.push((second.0, X::start(second.1.clone())));
    setting.application = Witness::default();
    let asked = vec![(ModelPeer(0), payload()), second];
    let properties =
        vec![only_broadcast(asked), at_most_once(), ends(0), all_deliver(PropertyKind::Surely, 2)];
    Case { setting, properties }
}

fn lossy<X: RenyiErdos>(nodes: u8) -> Case<X, Witness> {
    let settings = Settings { margin: 0, ..covering() };
    let mut setting = setting(nodes, &settings, Scheduler::Asynchronous { in_flight: 16 });
    setting.faults =
        Faults { loss: Fault::AtMost(2), duplication: Fault::AtMost(1), crash: Fault::AtMost(1) };
    let asked = vec![(ModelPeer(0), payload())];
    let properties = vec![
        only_broadcast(asked),
        at_most_once(),
        forwards_once(1),
        few_messages(u32::from(nodes) * 2),
        one_never_delivers(),
    ];
    Case { setting, properties }
}

/// As `lossy`, but without faults, so that only the small fanout can make a node miss the rumor.
fn faultless<X: RenyiErdos>(nodes: u8) -> Case<X, Witness> {
    let mut case = lossy(nodes);
    case.setting.faults = Faults::default();
    case
}

/// A model in which node 0 starts a rumor at once. The fanout is `ln 3`, rounded up to 71/64: a
/// node forwards to one peer, and to a second with probability 7/64.
///
/// Only random choices decide which nodes are reached. The probability of reaching all is therefore
/// the same under every scheduler: 4943/8192, computed by hand.
fn coin<X: RenyiErdos>() -> Case<X, Witness> {
    let settings = Settings { margin: 0, ..covering() };
    let mut setting = setting(3, &settings, Scheduler::Asynchronous { in_flight: 16 });
    setting.first_requests = std::mem::take(&mut setting.requests);
    setting.application = Witness::default();
    let as_computed = Bias::new(4943, 8192).map_or(PropertyKind::Surely, PropertyKind::AtLeast);
    let properties = vec![at_most_once(), all_deliver(as_computed, 1), ends(0)];
    Case { setting, properties }
}

/// Each of two nodes starts a rumor at any time.
fn forgetting<X: RenyiErdos>() -> Case<X, Witness> {
    let memory = Memory { origins: 1, forget_after: Some(2) };
    let settings = Settings { memory, ..covering() };
    let mut setting = setting(3, &settings, Scheduler::Rounds);
    let second = (ModelPeer(1), Bytes::from_static(b"b"));
    setting.requests.push((second.0, X::start(second.1.clone())));
    let asked = vec![(ModelPeer(0), payload()), second];
    let properties = vec![only_broadcast(asked), at_most_once(), forwards_once(2)];
    Case { setting, properties }
}

fn overtaken<X: RenyiErdos>() -> Case<X, Witness> {
    let mut case = forgetting();
    case.setting.scheduler = Scheduler::Asynchronous { in_flight: 8 };
    case.setting.stop = Some(Box::new(|at| at.locals().any(|l| l.application.sends > 3)));
    case.properties = vec![delivered_again()];
    case
}

fn setting<X: RenyiErdos>(
    nodes: u8,
    settings: &Settings,
    scheduler: Scheduler,
) -> Setting<X, Witness> {
    let nodes = group(nodes, &X::with(settings.clone()));
    Setting {
        requests: vec![(ModelPeer(0), X::start(payload()))],
        anonymous_senders: true,
        ..Setting::new(nodes, Witness { counts_sends: true, ..Witness::default() }, scheduler)
    }
}
