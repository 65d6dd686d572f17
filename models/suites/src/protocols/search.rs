//! Suites for search: flooding, expanding rings and random walks.
//!
//! The *origin* is the node that searches. A *server* is a node that has a match, and returns a
//! *hit*. The *horizon* is the greatest distance, in hops, that the query may travel.

use bytes::Bytes;
use rumormill_contract::rumor::Id;
use rumormill_contract::{Effect, Protocol, Ticks, as_set};
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Application, Fault, Local, Scheduler, Setting, Snapshot};
use rumormill_engine::{ModelPeer, sorted};
use rumormill_protocols::protocols::search::{
    Message, Mode, Notice, Request, Search, Settings, Way,
};
use serde::{Deserialize, Serialize};

use crate::Suite;
use crate::bugs;
use crate::framework::case::Case;
use crate::framework::recast;
use crate::framework::views::with_views;

/// A copy of the protocol with deliberate (*seeded*) bugs, which the properties must detect.
type Seeded = bugs::search::Search<ModelPeer>;

type Machine = Search<ModelPeer>;
type Claim<X> = Property<X, SearchLog>;

const HORIZON: &str = "no node beyond the horizon is asked";
const ALL_ASKED: &str = "every node within the horizon is asked";
const ONCE: &str = "no node is asked twice, and the origin is never asked";
const FORTH: &str = "a query does not return to the node that sent it";
const FOUND: &str = "the origin receives one hit from each server, with its distance";
const NO_MORE: &str =
    "the origin receives at most one hit from each server, and none from a node without a match";
const OVER: &str = "the search ends, and no state of it remains";
const BOUNDED: &str = "the state of searches is bounded, and no hit travels for ever";

pub(super) fn suites() -> Vec<Suite> {
    vec![line_suite(), ring_suite(), rings_suite(), walk_suite(), lossy_suite(), adversary_suite()]
}

fn line_suite() -> Suite {
    let about = "a search of two hops in a line of four nodes, of which the last two have a match, \
                 in any order; nothing is lost";
    Suite::new("search-line-4", about, line::<Machine>).with_bugs(
        line::<Seeded>,
        &[
            ("goes_one_hop_farther", HORIZON),
            ("goes_one_hop_less", ALL_ASKED),
            ("sends_it_back", FORTH),
            ("counts_no_hops", FOUND),
        ],
    )
}

fn ring_suite() -> Suite {
    let about = "a search of four hops in a ring of four nodes, of which two have a match, in any \
                 order; nothing is lost";
    Suite::new("search-ring-4", about, ring::<Machine>).with_bugs(
        ring::<Seeded>,
        &[("asks_for_every_copy", ONCE), ("forgets_its_own", ONCE), ("searches_for_ever", OVER)],
    )
}

fn rings_suite() -> Suite {
    let about = "an expanding-ring search in a line of three nodes, of which the last has a match, \
                 in rounds";
    Suite::new("search-rings-3", about, rings::<Machine>).with_bugs(
        rings::<Seeded>,
        &[("asks_in_every_ring", ONCE), ("widens_when_content", ALL_ASKED)],
    )
}

fn walk_suite() -> Suite {
    let about =
        "a search by a walk of four hops among three nodes, of which one has a match, in any order";
    Suite::new("search-walk-3", about, walk::<Machine>)
        .with_bugs(walk::<Seeded>, &[("asks_for_every_copy", ONCE)])
}

fn lossy_suite() -> Suite {
    let about = "a search of two hops in a line of three nodes, in rounds; one message is lost, \
                 and one is duplicated";
    Suite::new("search-lossy-3", about, lossy::<Machine>).with_bugs(
        lossy::<Seeded>,
        &[("hears_every_copy", NO_MORE), ("remembers_every_query", OVER)],
    )
}

fn adversary_suite() -> Suite {
    let about = "a search between two nodes; an adversary sends forged messages at any time";
    Suite::new("search-adversary-2", about, adversary::<Machine>)
        .with_external_peers()
        .with_bugs(adversary::<Seeded>, &[("carries_every_query", BOUNDED)])
}

/// An application that records queries and hits. The nodes in `servers` have a match.
pub(super) struct SearchLog {
    servers: Vec<ModelPeer>,
}

/// The queries and hits of one node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Searched {
    /// The number of queries that the node has received, capped at 2.
    asked: u8,
    /// The servers that answered, up to three, each with its distance.
    #[serde(serialize_with = "as_set", deserialize_with = "sorted")]
    found: Vec<(ModelPeer, u8)>,
    /// The number of the node's own searches that have ended, capped at 1.
    over: u8,
}

fn title() -> Bytes {
    Bytes::from_static(b"a")
}

impl<X: Protocol<ModelPeer>> Application<X> for SearchLog {
    type State = Searched;

    fn on_effect(
        &self,
        me: ModelPeer,
        searched: &mut Searched,
        effect: &Effect<'_, ModelPeer, X>,
    ) -> Vec<X::Request> {
        let Effect::Notify(notice) = effect else { return Vec::new() };
        match recast(notice) {
            Notice::Asked { id, .. } => {
                searched.asked = (searched.asked + 1).min(2);
                if self.servers.contains(&me) {
                    return vec![recast(&Request::Matches { id, results: vec![title()] })];
                }
            }
            Notice::Hit { server, hops, .. } if searched.found.len() < 3 => {
                searched.found.push((server, hops));
                searched.found.sort_unstable();
            }
            Notice::Ended { .. } => searched.over = 1,
            Notice::Hit { .. }
            | Notice::Failed { .. }
            | Notice::LeftOut { .. }
            | Notice::Refused { .. } => {}
        }
        Vec::new()
    }
}

fn simple() -> Settings {
    Settings {
        period: Ticks(1),
        patience: 2,
        degree: 2,
        max_ttl: 4,
        max_hops: 4,
        own: 1,
        servers: 2,
        carried: 1,
        from_one: 1,
        results: 2,
    }
}

/// Nodes with these views, of which node 0 searches.
fn setting<X: Protocol<ModelPeer>>(
    views: &[&[u8]],
    settings: &Settings,
    mode: Mode,
    servers: &[u8],
    scheduler: Scheduler,
) -> Setting<X, SearchLog> {
    let nodes = with_views(views, 2, &Machine::new(settings.clone()));
    let request = Request::<ModelPeer>::Search { tag: 7, text: title(), mode };
    let log = SearchLog { servers: servers.iter().map(|&peer| ModelPeer(peer)).collect() };
    Setting {
        first_requests: vec![(ModelPeer(0), recast(&request))],
        unordered: true,
        ..Setting::new(nodes, log, scheduler)
    }
}

const LINE: [&[u8]; 4] = [&[1], &[0, 2], &[1, 3], &[2]];

/// A scheduler under which a whole search completes within one period.
const IN_TIME: Scheduler = Scheduler::Rounds;

fn line<X: Protocol<ModelPeer>>() -> Case<X, SearchLog> {
    let setting = setting(&LINE, &simple(), Mode::Flood { ttl: 2, degree: 2 }, &[2, 3], IN_TIME);
    let horizon = Claim::new(HORIZON, PropertyKind::Always, |at| asked(at, 3) == 0);
    let forth = Claim::new(FORTH, PropertyKind::Always, |at| {
        !at.in_flight().any(|(to, _, message)| to == ModelPeer(0) && is_query(message))
    });
    let properties =
        vec![horizon, forth, all_asked(&[1, 2]), once(), found(&[(2, 2)]), over(), bounded()];
    Case { setting, properties }
}

fn ring<X: Protocol<ModelPeer>>() -> Case<X, SearchLog> {
    let views: [&[u8]; 4] = [&[1, 3], &[2, 0], &[3, 1], &[0, 2]];
    let setting = setting(&views, &simple(), Mode::Flood { ttl: 4, degree: 2 }, &[1, 2], IN_TIME);
    let no_other_hit =
        Claim::new(NO_MORE, PropertyKind::Always, |at| has_no_other_hit(at, &[1, 2]));
    let properties = vec![all_asked(&[1, 2, 3]), once(), no_other_hit, over(), bounded()];
    Case { setting, properties }
}

fn rings<X: Protocol<ModelPeer>>() -> Case<X, SearchLog> {
    let mode = Mode::Rings { first: 1, step: 1, last: 2, degree: 2, wait: 1, enough: 1 };
    let setting = setting(&LINE[..3], &simple(), mode, &[2], IN_TIME);
    Case {
        setting,
        properties: vec![all_asked(&[1, 2]), once(), found(&[(2, 2)]), over(), bounded()],
    }
}

fn walk<X: Protocol<ModelPeer>>() -> Case<X, SearchLog> {
    let views: [&[u8]; 3] = [&[1, 2], &[0, 2], &[0, 1]];
    let setting = setting(&views, &simple(), Mode::Walk { walkers: 1, hops: 4 }, &[2], IN_TIME);
    let no_other_hit = Claim::new(NO_MORE, PropertyKind::Always, |at| has_no_other_hit(at, &[2]));
    Case { setting, properties: vec![once(), no_other_hit, over(), bounded()] }
}

fn lossy<X: Protocol<ModelPeer>>() -> Case<X, SearchLog> {
    let mode = Mode::Flood { ttl: 2, degree: 2 };
    let mut setting = setting(&LINE[..3], &simple(), mode, &[1, 2], IN_TIME);
    setting.faults.loss = Fault::AtMost(1);
    setting.faults.duplication = Fault::AtMost(1);
    let no_other_hit =
        Claim::new(NO_MORE, PropertyKind::Always, |at| has_no_other_hit(at, &[1, 2]));
    Case { setting, properties: vec![once(), no_other_hit, over(), bounded()] }
}

fn adversary<X: Protocol<ModelPeer>>() -> Case<X, SearchLog> {
    let views: [&[u8]; 2] = [&[1], &[0]];
    let mode = Mode::Flood { ttl: 2, degree: 2 };
    let scheduler = Scheduler::Asynchronous { in_flight: 1 };
    let mut setting = setting(&views, &simple(), mode, &[1], scheduler);
    let outsider = ModelPeer(9);
    let forged = |origin, sequence, hops| {
        let id = Id { origin, sequence };
        let way = Way::Flood { degree: u8::MAX };
        let query = Message::Query { id, left: hops, ring: u8::MAX, way, text: title() };
        [query, Message::Hit { id, server: outsider, hops, results: vec![title(); 2] }]
    };
    for origin in [ModelPeer(0), ModelPeer(1), outsider] {
        for hops in [0, 3, 4, u8::MAX] {
            for message in forged(origin, 0, hops).into_iter().chain(forged(origin, 1, hops)) {
                setting.forgeries.push((ModelPeer(1), ModelPeer(0), recast(&message)));
            }
        }
    }
    Case { setting, properties: vec![bounded()] }
}

fn searched<'a, X: Protocol<ModelPeer>>(
    at: &'a Snapshot<'_, X, SearchLog>,
    peer: u8,
) -> Option<&'a Searched> {
    at.locals().nth(peer.into()).map(|local| &local.application)
}

fn asked<X: Protocol<ModelPeer>>(at: &Snapshot<'_, X, SearchLog>, peer: u8) -> u8 {
    searched(at, peer).map_or(0, |searched| searched.asked)
}

fn is_query<M: Serialize>(message: &M) -> bool {
    matches!(recast::<_, Message<ModelPeer>>(message), Message::Query { .. })
}

/// Whether the origin has received hits from these servers only, and at most one from each.
fn has_no_other_hit<X: Protocol<ModelPeer>>(
    at: &Snapshot<'_, X, SearchLog>,
    servers: &'static [u8],
) -> bool {
    let found = searched(at, 0).map_or(&[][..], |searched| &searched.found[..]);
    let is_new = |index: usize| !found[..index].iter().any(|&(other, _)| other == found[index].0);
    (0..found.len()).all(|index| servers.contains(&found[index].0.0) && is_new(index))
}

fn all_asked<X: Protocol<ModelPeer>>(peers: &'static [u8]) -> Claim<X> {
    Claim::new(ALL_ASKED, PropertyKind::Surely, |at| peers.iter().all(|&peer| asked(at, peer) > 0))
}

fn once<X: Protocol<ModelPeer>>() -> Claim<X> {
    Claim::new(ONCE, PropertyKind::Always, |at| {
        asked(at, 0) == 0 && at.locals().all(|local| local.application.asked < 2)
    })
}

fn found<X: Protocol<ModelPeer>>(servers: &'static [(u8, u8)]) -> Claim<X> {
    Claim::new(FOUND, PropertyKind::Surely, |at| {
        let expected = servers.iter().map(|&(server, hops)| (ModelPeer(server), hops));
        let found = searched(at, 0).map_or(&[][..], |searched| &searched.found[..]);
        found.iter().copied().eq(expected) && is_over(at)
    })
}

fn over<X: Protocol<ModelPeer>>() -> Claim<X> {
    Claim::new(OVER, PropertyKind::Surely, is_over)
}

fn is_over<X: Protocol<ModelPeer>>(at: &Snapshot<'_, X, SearchLog>) -> bool {
    let keeps_nothing = |local: &Local<X, Searched>| {
        let machine: Machine = recast(&local.node.protocol);
        machine.own() == 0 && machine.received() == 0 && local.timers().next().is_none()
    };
    searched(at, 0).is_some_and(|searched| searched.over == 1)
        && at.of_each(keeps_nothing).all(|nothing| *nothing)
}

fn bounded<X: Protocol<ModelPeer>>() -> Claim<X> {
    Claim::new(BOUNDED, PropertyKind::Always, |at| {
        let is_small = |local: &Local<X, Searched>| {
            let machine: Machine = recast(&local.node.protocol);
            machine.own() <= 1 && machine.received() <= 1
        };
        let is_within = |message: &X::Message| match recast(message) {
            Message::Query { left: hops, .. } | Message::<ModelPeer>::Hit { hops, .. } => hops <= 4,
        };
        at.of_each(is_small).all(|small| *small)
            && at.in_flight().all(|(_, _, message)| is_within(message))
    })
}
