//! The reference model, which validates the model checker: independent programs have counted its
//! states and transitions. In each round, every informed node pushes the rumor to one random other
//! node, until all are informed.

use bytes::Bytes;
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::PropertyKind;
use rumormill_engine::world::{Fault, Scheduler, Setting, Witness, group};
use rumormill_protocols::protocols::periodic_gossip::PeriodicGossip as Machine;

use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::properties::{ALL_DELIVER, AT_MOST_ONCE, all_deliver, at_most_once};
use crate::framework::spreaders::{PeriodicGossip, pushing};

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::periodic_gossip::PeriodicGossip<ModelPeer>;

/// The independently counted states and transitions for one cluster size.
struct Counted {
    nodes: u8,
    /// The states and transitions if messages do not record their sender.
    anonymous: (u64, u64),
    /// The states and transitions if messages record their sender.
    senders_kept: (u64, u64),
}

const COUNTED: [Counted; 4] = [
    Counted { nodes: 3, anonymous: (88, 180), senders_kept: (97, 190) },
    Counted { nodes: 4, anonymous: (899, 3_174), senders_kept: (1_316, 4_197) },
    Counted { nodes: 5, anonymous: (8_392, 45_794), senders_kept: (19_899, 91_502) },
    Counted { nodes: 6, anonymous: (75_147, 585_460), senders_kept: (344_780, 2_108_005) },
];

/// The states and transitions of larger clusters with anonymous senders, which the suites explore
/// with symmetry reduction. The counts for 8 nodes come from our own explorer without that
/// reduction.
const COUNTED_SYMMETRIC: [(u8, (u64, u64)); 2] =
    [(7, (658_815, 6_917_032)), (8, (5_717_301, 77_508_662))];

pub(super) fn suites() -> Vec<Suite> {
    let both = |Counted { nodes, anonymous, senders_kept }| {
        [suite(nodes, true, "anonymous", anonymous), suite(nodes, false, "senders", senders_kept)]
    };
    let alike =
        COUNTED_SYMMETRIC.into_iter().map(|(nodes, counted)| symmetric_suite(nodes, counted));
    let counted = COUNTED.into_iter().flat_map(both).chain(alike);
    counted.chain([largest_suite(), lossy_suite()]).collect()
}

fn suite(nodes: u8, anonymous: bool, senders: &str, (states, transitions): (u64, u64)) -> Suite {
    let described = if anonymous { "with anonymous senders" } else { "with known senders" };
    let about =
        format!("push gossip among {nodes} nodes, in rounds: the reference model, {described}");
    let name = format!("reference-{senders}-{nodes}");
    let suite = Suite::new(name, about, move || case::<Machine<_>>(nodes, anonymous))
        .expecting(states, transitions);
    if nodes > 4 {
        return suite;
    }
    suite.with_bugs(
        move || case::<Seeded>(nodes, anonymous),
        &[("gossips_once", ALL_DELIVER), ("delivers_every_copy", AT_MOST_ONCE)],
    )
}

/// The largest model for which there is an independent count.
fn largest_suite() -> Suite {
    let about = "push gossip among 7 nodes, in rounds: the reference model, with anonymous senders";
    Suite::new("reference-anonymous-7", about, || case::<Machine<_>>(7, true))
        .expecting(658_815, 6_917_032)
        .only_when_named()
}

/// A suite with unlimited message loss. All nodes are informed with probability 1 only under a fair
/// scheduler, since an unfair one could lose every message.
fn lossy_suite() -> Suite {
    let about =
        "push gossip among 3 nodes, in rounds: the reference model; any message can be lost";
    Suite::new("reference-lossy-3", about, lossy::<Machine<_>>)
        .with_bugs(lossy::<Seeded>, &[("gossips_once", ALL_DELIVER)])
}

fn lossy<X: PeriodicGossip>() -> Case<X, Witness> {
    let mut case = case(3, true);
    case.setting.faults.loss = Fault::Unlimited;
    case.properties = vec![at_most_once(), all_deliver(PropertyKind::AlmostSurelyIfFair, 1)];
    case
}

fn symmetric_suite(nodes: u8, (states, transitions): (u64, u64)) -> Suite {
    let about = format!(
        "push gossip among {nodes} nodes, in rounds: the reference model, with anonymous senders \
         and symmetry reduction"
    );
    let name = format!("reference-symmetric-{nodes}");
    let symmetric = move || {
        let mut case = case::<Machine<_>>(nodes, true);
        case.setting.symmetric = true;
        case
    };
    Suite::new(name, about, symmetric).expecting(states, transitions)
}

fn case<X: PeriodicGossip>(nodes: u8, anonymous_senders: bool) -> Case<X, Witness> {
    let nodes = group(nodes, &X::with(pushing()));
    let setting = Setting {
        first_requests: vec![(ModelPeer(0), X::start(Bytes::from_static(b"a")))],
        anonymous_senders,
        stop: Some(Box::new(|at| crate::framework::properties::all_delivered(1, at))),
        ..Setting::new(nodes, Witness::default(), Scheduler::Rounds)
    };
    let properties = vec![at_most_once(), all_deliver(PropertyKind::AlmostSurely, 1)];
    Case { setting, properties }
}
