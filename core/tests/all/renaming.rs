//! Identities do not influence behaviour: a run with renamed nodes is the renamed run.

use std::borrow::Cow;
use std::cell::RefCell;

use rumormill_contract::bytes::Bytes;
use rumormill_contract::rand::RngExt;
use rumormill_contract::reach::{Goal, Millionths};
use rumormill_contract::rumor::Id;
use rumormill_contract::trace::{Record, ReplayError, replay};
use rumormill_contract::{Context, Neighborhood, Never, Node, Peer, Protocol, Ticks};
use rumormill_protocols::protocols::adoption::{self, Adoption};
use rumormill_protocols::protocols::averaging::{self, Averaging};
use rumormill_protocols::protocols::cyclon::{self, Cyclon};
use rumormill_protocols::protocols::map::{self, Map, Replica, Spread, Write};
use rumormill_protocols::protocols::membership::{self, Membership, Profile};
use rumormill_protocols::protocols::neighbor_management::{self, NeighborManagement};
use rumormill_protocols::protocols::periodic_gossip::{
    self, Mode, PeriodicGossip, Removal, Response,
};
use rumormill_protocols::protocols::random_walk::{self, RandomWalk};
use rumormill_protocols::protocols::reach::RecipientSet;
use rumormill_protocols::protocols::rendezvous::{self, Rendezvous};
use rumormill_protocols::protocols::renyi_erdos::{self, RenyiErdos};
use rumormill_protocols::protocols::search::{self, Search};
use rumormill_protocols::protocols::streams::{self, Streams};
use rumormill_protocols::stacks::delivery::{self, Delivery};
use rumormill_protocols::stacks::overlay::Overlay;
use rumormill_protocols::stacks::partial_view::{self, PartialView};
use rumormill_protocols::stacks::size_estimator::SizeEstimator;
use serde::{Deserialize, Serialize, Serializer, de::DeserializeOwned};

use crate::common::{
    self, flood, gossip, mongering, overlaid, run_recorded, run_without_requests, shuffling, view,
    walking,
};

const GROUP: u8 = 10;

thread_local! {
    /// The current renaming: the name under which each peer is serialised.
    static NAMES: RefCell<Vec<u8>> = RefCell::new((0..GROUP).collect());
}

/// A peer that is written under another name while a renaming is active.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Deserialize)]
struct Named(u8);

impl Peer for Named {}

impl Serialize for Named {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let name = NAMES.with_borrow(|names| names[usize::from(self.0)]);
        serializer.serialize_newtype_struct("Named", &name)
    }
}

/// A random renaming.
fn shuffled(seed: u64) -> Vec<u8> {
    let mut chance = common::source(seed).0;
    let mut names: Vec<u8> = (0..GROUP).collect();
    for last in (1..names.len()).rev() {
        names.swap(last, chance.random_range(0..=last));
    }
    names
}

/// The trace of the same run among renamed nodes.
fn renamed<T: Serialize + DeserializeOwned>(mut entries: &[u8], names: Vec<u8>) -> Vec<u8> {
    let mut out = Vec::new();
    while !entries.is_empty() {
        let (entry, rest) = postcard::take_from_bytes::<T>(entries).expect("an entry");
        let before = NAMES.replace(names.clone());
        out.extend(postcard::to_allocvec(&entry).expect("a value"));
        NAMES.set(before);
        entries = rest;
    }
    out
}

/// A run of `protocol`, and its replay under other names.
fn under_other_names<X: Protocol<Named>>(
    protocol: &X,
    seed: u64,
    ask: impl Fn(u32) -> X::Request,
) -> Result<(), ReplayError> {
    let node = |me| Node::new(Neighborhood::of(Named(me), (0..GROUP).map(Named)), protocol.clone());
    replayed::<X>(&run_recorded((0..GROUP).map(node).collect(), seed, 1000, ask), seed)
}

/// Nodes with three neighbours each, and capacity for five.
fn with_views<X: Protocol<Named>>(protocol: &X) -> Vec<Node<Named, X>> {
    let node = |me: u8| {
        let neighbors = (1..4).map(|step| Named((me + 3 * step) % GROUP));
        Node::new(view(Named(me), neighbors, 5), protocol.clone())
    };
    (0..GROUP).map(node).collect()
}

/// Replays a run under other names.
fn replayed<X: Protocol<Named>>(trace: &[u8], seed: u64) -> Result<(), ReplayError> {
    replay::<Named, X>(trace).expect("the run itself");
    let names = shuffled(seed);
    assert_ne!(names, shuffled(seed + 1), "renamings differ");
    replay::<Named, X>(&renamed::<Record<'static, Named, X>>(trace, names)).map(|_| ())
}

fn payload(step: u32) -> Bytes {
    Bytes::from(vec![step as u8; 3])
}

/// Requests for nodes that search.
fn search(step: u32) -> search::Request<Named> {
    if step.is_multiple_of(3) {
        let mode = search::Mode::Flood { ttl: 3, degree: 2 };
        return search::Request::Search { tag: step as u8, text: payload(step), mode };
    }
    let id = Id { origin: Named(step as u8 % GROUP), sequence: u64::from(step) / 40 };
    search::Request::Matches { id, results: vec![payload(step)] }
}

#[test]
fn renyi_erdos_broadcast_ignores_names() {
    let ask = |step| renyi_erdos::Request::Broadcast(payload(step));
    for seed in 0..10 {
        under_other_names(&RenyiErdos::new(flood()), seed, ask).expect("the same run");
    }
}

#[test]
fn periodic_gossip_ignores_names() {
    let ask = |step| periodic_gossip::Request::Publish(payload(step));
    for mode in [Mode::Push, Mode::Pull, Mode::PushPull] {
        for seed in 0..10 {
            under_other_names(&PeriodicGossip::new(gossip(mode)), seed, ask).expect("the same run");
        }
    }
}

#[test]
fn rumor_mongering_ignores_names() {
    let ask = |step| periodic_gossip::Request::Publish(payload(step));
    for mode in [Mode::Push, Mode::Pull, Mode::PushPull] {
        for removal in [Removal::Counter, Removal::CounterWithoutReset, Removal::Coin] {
            for (seed, response) in [Response::Feedback, Response::Blind].into_iter().enumerate() {
                let protocol = PeriodicGossip::new(mongering(mode, response, removal));
                under_other_names(&protocol, seed as u64, ask).expect("the same run");
            }
        }
    }
}

#[test]
fn streams_ignore_names() {
    let settings = streams::Settings { streams: 10, store: 40, ..crate::streams::small() };
    let ask = |step| streams::Request::Broadcast(payload(step));
    for seed in 0..10 {
        under_other_names(&Streams::new(settings.clone()), seed, ask).expect("the same run");
    }
}

/// A sample of the members is asked about each message.
#[test]
fn confirmation_ignores_names() {
    let streams = streams::Settings { streams: 20, store: 60, ..crate::streams::small() };
    let delivery = Delivery::new(streams, crate::reach::settings());
    let (share, doubt) = (Millionths(500_000), Millionths(200_000));
    let goal = Goal { share, doubt, ..crate::reach::all_within(500) };
    let ask = |step: u32| delivery::Request::send(0, payload(step), RecipientSet::Members, goal);
    for seed in 0..10 {
        under_other_names(&delivery, seed, ask).expect("the same run");
    }
}

#[test]
fn the_membership_ignores_names() {
    let protocol = Membership::new(crate::membership::small(), Profile::default(), [Named(0)]);
    let ask = |step: u32| match step % 40 {
        0 => membership::Request::Leave,
        1..20 => membership::Request::Contacts(vec![Named(step as u8 % GROUP)]),
        _ => {
            let profile = Profile::new("", [("step", &step.to_string()[..])]);
            membership::Request::Describe(profile.expect("a profile"))
        }
    };
    for seed in 0..10 {
        let trace = run_recorded(with_views(&protocol), seed, 1000, ask);
        replayed::<Membership<Named>>(&trace, seed).expect("the same run");
    }
}

/// Writer ids break ties, but they are not renamed with the peers.
#[test]
fn the_map_ignores_names() {
    let ask = |step: u32| {
        let value = (!step.is_multiple_of(3)).then(|| payload(step));
        map::Request::Write(Write::new((step % 7).to_string(), value, 0))
    };
    for (seed, spread) in (0..).zip([Spread::Mail { fanout: 2 }, Spread::Rumor { fanout: 2 }]) {
        let mut settings = map::Settings::every(Ticks(10));
        (settings.spread, settings.branching) = (spread, 2);
        let node = |me: u8| {
            let map = Map::new(settings.clone(), me.into(), Replica::default());
            Node::new(Neighborhood::of(Named(me), (0..GROUP).map(Named)), map)
        };
        let trace = run_recorded((0..GROUP).map(node).collect(), seed, 3000, ask);
        replayed::<Map<Named>>(&trace, seed).expect("the same run");
    }
}

#[test]
fn the_rendezvous_ignores_names() {
    let protocol = Rendezvous::new(Ticks(10), [Named(0), Named(1)]);
    let ask = |step: u32| rendezvous::Request::Contacts(vec![Named(step as u8 % GROUP)]);
    for seed in 0..10 {
        let trace = run_recorded(with_views(&protocol), seed, 1000, ask);
        replayed::<Rendezvous<Named>>(&trace, seed).expect("the same run");
    }
}

#[test]
fn the_protocols_that_change_views_ignore_names() {
    let managing = NeighborManagement::new(common::managed(4), vec![Named(0), Named(1)]);
    let manage = |step: u32| match step % 9 {
        0 => neighbor_management::Request::Leave,
        1..4 => neighbor_management::Request::NotFound,
        _ => neighbor_management::Request::Candidate(Named(step as u8 % GROUP)),
    };
    let walk = |step: u32| random_walk::Request {
        tag: step as u8,
        distance: random_walk::Distance::Usual,
        mode: [random_walk::Mode::Plain, random_walk::Mode::Metropolis][step as usize % 2],
    };
    let adopt = |step: u32| adoption::Request(Named(step as u8 % GROUP));
    for seed in 0..10 {
        let trace = run_recorded(with_views(&managing), seed, 1000, manage);
        replayed::<NeighborManagement<Named>>(&trace, seed).expect("the same run");
        let walking = RandomWalk::new(walking());
        let trace = run_recorded(with_views(&walking), seed, 1000, walk);
        replayed::<RandomWalk<Named>>(&trace, seed).expect("the same run");
        let adopting = Adoption::new(common::adopting());
        let trace = run_recorded(with_views(&adopting), seed, 1000, adopt);
        replayed::<Adoption<Named>>(&trace, seed).expect("the same run");
        let averaging = Averaging::new(common::averaging(), 7);
        let value = |step| averaging::Request(i64::from(step));
        let trace = run_recorded(with_views(&averaging), seed, 1000, value);
        replayed::<Averaging<Named>>(&trace, seed).expect("the same run");
        let searching = Search::new(common::searching());
        let trace = run_recorded(with_views(&searching), seed, 1000, search);
        replayed::<Search<Named>>(&trace, seed).expect("the same run");
        for mode in [cyclon::Mode::Simple, cyclon::Mode::Enhanced] {
            let trace = run_without_requests(with_views(&Cyclon::new(shuffling(mode))), seed, 1000);
            replayed::<Cyclon<Named>>(&trace, seed).expect("the same run");
        }
    }
}

#[test]
fn a_partial_view_ignores_names() {
    let seeds = [Named(0), Named(1)];
    let overlay = Overlay::new(overlaid(4), seeds.into());
    let estimator = SizeEstimator::new(common::census(), 7);
    let rendezvous = Rendezvous::new(Ticks(10), seeds);
    let stack = PartialView::new(GROUP.into(), overlay, estimator, rendezvous);
    let ask = |step| match step % 20 {
        0 => partial_view::Request::leave(),
        _ => partial_view::Request::random_node(step as u8),
    };
    for seed in 0..10 {
        let trace = run_recorded(with_views(&stack), seed, 2000, ask);
        replayed::<PartialView<Named>>(&trace, seed).expect("the same run");
    }
}

/// A protocol with a typical bug: it chooses the smallest of several peers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct PrefersTheSmallest;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Hello;

impl<P: Peer> Protocol<P> for PrefersTheSmallest {
    type Message = Hello;
    type Timer = Never;
    type Request = ();
    type Notice = Never;

    fn on_message(&mut self, _: &mut Context<'_, P, Self>, _: P, Hello: Hello) {}

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        let leader = context.neighbors(3).into_iter().min();
        context.send(Hello, leader.as_slice());
    }
}

#[test]
fn a_preference_for_the_smallest_peer_is_detected() {
    for seed in 0..10 {
        let error = under_other_names(&PrefersTheSmallest, seed, |_| ()).expect_err("a preference");
        assert!(matches!(error, ReplayError::Differs { .. }), "{error}");
    }
}

#[test]
fn renaming_renames() {
    let record = |names: Vec<u8>| {
        let before = NAMES.replace(names);
        let view = Neighborhood::of(Named(1), [Named(2), Named(0)]);
        let node = Node::new(view, PrefersTheSmallest);
        let mut out = Vec::new();
        Record::Begin(Cow::Owned(node)).write(&mut out);
        NAMES.set(before);
        out
    };
    assert_eq!(record((0..GROUP).collect()), [0, 1, 2, 2, 2, 0, 0]);
    assert_eq!(record(vec![7, 8, 9]), [0, 8, 2, 2, 9, 7, 0]);
}
