//! Suites for the handover of shards between nodes. Each node learns of membership changes at
//! arbitrary times, and any message can be lost, duplicated or reordered. A shard's state is
//! transferred one byte per message.
//!
//! A shard's *holder* has its state now, and its *owner* is the node that should have it: here, the
//! active node with the highest number. A node *drains* by handing over all its shards before it
//! leaves.

mod host;

use rumormill_contract::{Neighborhood, Node, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Property, PropertyKind};
use rumormill_engine::world::{Fault, Scheduler, Setting, Snapshot};
use rumormill_protocols::protocols::handover::{Handover, Settings};

use self::host::Stage::{self, Active, Draining, Gone, Unknown};
use self::host::{Host, Input};
use crate::framework::case::Case;
use crate::framework::recast;
use crate::{Suite, bugs};

type Machine = Handover<ModelPeer>;
type Seeded = bugs::handover::Handover<ModelPeer>;

const EXCLUSIVE: &str = "a shard has at most one holder";
const INTACT: &str = "a shard keeps its state";
const SETTLES: &str = "each shard comes to rest at one holder, and each drain ends";
const COMPLETE: &str = "the holder that remains gets the states of all holders";

const SETTINGS: Settings = Settings {
    chunk: 1,
    window: 2,
    transfers: 1,
    releases: 1,
    stagger: Ticks(1),
    max_state: 3,
    retry: Ticks(1),
    min_backoff: Ticks(1),
    max_backoff: Ticks(1),
};

const ONE_JOINS: &[&[Stage]] =
    &[&[Active, Active, Unknown], &[Active, Active, Unknown], &[Active; 3]];
const TWO_JOIN: &[&[Stage]] =
    &[&[Active, Unknown, Unknown], &[Active, Active, Unknown], &[Active, Unknown, Active]];
const THREE: &[&[Stage]] = &[&[Active; 3], &[Active; 3], &[Active; 3]];

/// The base scenario: node 0 has the state of a shard that is assigned to node 1.
const PAIR: Scenario = Scenario {
    lists: &[&[Active; 2], &[Active; 2]],
    first: &[(0, "a")],
    changes: &[],
    cut: &[],
    last: &[(1, "a")],
    in_flight: 2,
    is_slow: false,
    is_symmetric: false,
    claims: &[EXCLUSIVE, INTACT, SETTLES],
};

pub(super) fn suites() -> Vec<Suite> {
    [orderly(), racing(), relayed(), oversized(), failing()].into_iter().flatten().collect()
}

/// Suites in which no node crashes and none is declared failed.
fn orderly() -> Vec<Suite> {
    use Change::Drain;
    let founding = Scenario { first: &[], last: &[(2, "")], claims: &[EXCLUSIVE, SETTLES], ..PAIR };
    vec![
        Scenario { first: &[(0, "abc")], last: &[(1, "abc")], is_slow: true, ..PAIR }.suite(
            "handover-chunks-2",
            "a state of three chunks moves through a window of two",
            &[
                ("appends_any_chunk", INTACT),
                ("never_polls_a_transfer", SETTLES),
                ("takes_a_transfer_twice", EXCLUSIVE),
                ("denies_what_it_sends", INTACT),
            ],
        ),
        Scenario { changes: &[Drain(1)], last: &[(0, "a")], is_slow: true, ..PAIR }.suite(
            "handover-back-2",
            "a node drains while a shard is on its way to it",
            &[("leaves_when_empty", INTACT), ("sends_to_a_former_owner", INTACT)],
        ),
        Scenario { lists: THREE, is_symmetric: true, ..founding }.suite(
            "handover-symmetric-3",
            "three nodes with equal lists create a shard",
            &[],
        ),
        Scenario { lists: ONE_JOINS, ..founding }.suite(
            "handover-founding-3",
            "two nodes create a shard while its next owner joins",
            &[],
        ),
    ]
}

/// Suites in which two membership changes race. With two messages in flight, these models have up
/// to a million states.
fn racing() -> Vec<Suite> {
    use Change::Drain;
    let joining = Scenario { lists: ONE_JOINS, first: &[(1, "a")], last: &[(2, "a")], ..PAIR };
    let draining = Scenario { lists: THREE, first: &[(2, "a")], last: &[(0, "a")], ..PAIR };
    let worlds: [(_, _, _, &[_]); _] = [
        (
            "joining",
            "two nodes join the holder of a shard, unaware of each other",
            Scenario { lists: TWO_JOIN, last: &[(2, "a")], ..PAIR },
            &[("checks_only_once", EXCLUSIVE), ("answers_any_list", EXCLUSIVE)],
        ),
        (
            "replacing",
            "the holder of a shard drains while a node joins",
            Scenario { changes: &[Drain(1)], ..joining },
            &[],
        ),
        (
            "back",
            "a node joins as the owner of a shard, and drains",
            Scenario { changes: &[Drain(2)], last: &[(1, "a")], ..joining },
            &[],
        ),
        (
            "draining",
            "the holder of a shard and its next owner drain",
            Scenario { changes: &[Drain(1), Drain(2)], ..draining },
            &[],
        ),
    ];
    let both = worlds.into_iter().flat_map(|(name, about, world, bugs)| {
        let wide = format!("{about}; two messages are in flight");
        [
            Scenario { in_flight: 1, ..world }.suite(&format!("handover-{name}-3"), about, bugs),
            world.suite(&format!("handover-{name}-wide-3"), &wide, &[]).only_when_named(),
        ]
    });
    both.collect()
}

/// Suites in which two nodes have no link to each other, so the third node must relay between them.
/// The two nodes may switch between the direct and the relayed route at any time.
fn relayed() -> Vec<Suite> {
    let world = Scenario { lists: THREE, cut: &[1, 2], in_flight: 1, ..PAIR };
    vec![
        Scenario { first: &[], last: &[(2, "")], claims: &[EXCLUSIVE, SETTLES], ..world }.suite(
            "handover-cut-lost-3",
            "the owner of a lost shard has no link to one participant",
            &[("replies_directly", SETTLES), ("takes_the_relay_for_the_origin", SETTLES)],
        ),
        Scenario { first: &[(2, "a")], changes: &[Change::Drain(2)], ..world }.suite(
            "handover-cut-draining-3",
            "the holder of a shard drains, and has no link to the next owner",
            &[("skips_an_unreachable_participant", EXCLUSIVE), ("relays_no_state", SETTLES)],
        ),
        Scenario { lists: ONE_JOINS, cut: &[0, 1], last: &[(2, "a")], ..world }.suite(
            "handover-cut-joining-3",
            "a shard moves through a relay, while its next owner checks directly, as 0.1.3 does",
            &[("denies_a_relayed_transfer", INTACT)],
        ),
    ]
}

fn oversized() -> Vec<Suite> {
    let world = Scenario { first: &[(0, "abcd")], claims: &[EXCLUSIVE, SETTLES], ..PAIR };
    vec![
        Scenario {
            first: &[(0, "abcd"), (0, "a")],
            last: &[(0, "abcd"), (1, "a"), (1, "")],
            ..world
        }
        .suite(
            "handover-oversized-2",
            "of three shards, one is too large to move, one moves, and one is new",
            &[("sends_any_state", SETTLES), ("answers_only_when_clear", SETTLES)],
        ),
        Scenario { changes: &[Change::Shrink(0)], ..world }.suite(
            "handover-shrinking-2",
            "a state is too large to move, and shrinks",
            &[("gives_up_on_a_large_state", SETTLES)],
        ),
    ]
}

fn failing() -> Vec<Suite> {
    use Change::{Accuse, Crash};
    let (first, last) = (&[(0, "ab"), (1, "c")], &[(1, "abc")]);
    let split = Scenario { first, last, claims: &[COMPLETE], ..PAIR };
    let crash = Scenario { changes: &[Crash(1)], claims: &[SETTLES], ..PAIR };
    vec![
        Scenario { changes: &[Accuse(0, 1)], is_slow: true, ..split }.suite(
            "handover-receiver-accused-2",
            "a shard has two holders, and the sender wrongly declares the receiver failed",
            &[("overwrites_a_held_shard", COMPLETE)],
        ),
        Scenario { changes: &[Accuse(1, 0)], ..split }.suite(
            "handover-sender-accused-2",
            "a shard has two holders, and the receiver wrongly declares the sender failed",
            &[("trusts_acknowledged_chunks", COMPLETE)],
        ),
        Scenario { last: &[(0, "")], is_slow: true, ..crash }.suite(
            "handover-crash-2",
            "the receiver of a shard crashes",
            &[("waits_for_a_failed_receiver", SETTLES)],
        ),
        Scenario {
            lists: ONE_JOINS,
            first: &[(1, "a")],
            last: &[(2, "")],
            claims: &[EXCLUSIVE, SETTLES],
            ..crash
        }
        .suite("handover-crash-3", "a holder crashes while a node joins, which can yield two", &[])
        .refuting(EXCLUSIVE),
    ]
}

/// The initial state, the events and the expected outcome of one suite.
#[derive(Clone, Copy)]
struct Scenario {
    /// The initial member list of each node. A node later learns of each `Unknown` entry.
    lists: &'static [&'static [Stage]],
    /// The initial shards, as pairs of holder and state. Shards are numbered separately for each
    /// holder: its first pair is shard 0, its second pair is shard 1, and so on.
    first: &'static [(u8, &'static str)],
    changes: &'static [Change],
    /// The two nodes that have no link to each other, if any.
    cut: &'static [u8],
    /// The expected final holder and state of each shard.
    last: &'static [(u8, &'static str)],
    in_flight: u8,
    /// Whether the application takes time to release a shard.
    is_slow: bool,
    /// Whether the nodes 0 and 1 are interchangeable.
    is_symmetric: bool,
    claims: &'static [&'static str],
}

#[derive(Clone, Copy)]
enum Change {
    Drain(u8),
    Crash(u8),
    /// The first node wrongly declares the second failed, and later takes that back.
    Accuse(u8, u8),
    Shrink(u8),
}

type At<'a, X> = Snapshot<'a, Host<X>, ()>;

impl Scenario {
    fn suite(self, name: &str, about: &str, bugs: &[(&str, &'static str)]) -> Suite {
        Suite::new(name, format!("a handover: {about}"), move || self.case::<Machine>())
            .with_bugs(move || self.case::<Seeded>(), bugs)
    }

    fn peers(self) -> impl Iterator<Item = ModelPeer> {
        (0..self.lists.len() as u8).map(ModelPeer)
    }

    fn case<X: Protocol<ModelPeer>>(self) -> Case<Host<X>, ()> {
        use PropertyKind::{Always, PossibleFromEverywhere};
        let nodes = Vec::from_iter(self.peers().map(|me| self.node(me)));
        let scheduler = Scheduler::Asynchronous { in_flight: self.in_flight.into() };
        let mut setting = Setting::new(nodes, (), scheduler);
        setting.requests = self.inputs();
        setting.symmetric = self.is_symmetric;
        setting.faults.loss = Fault::Unlimited;
        setting.faults.duplication = Fault::Unlimited;
        let mut properties = vec![
            Property::new(EXCLUSIVE, Always, move |at| self.is_exclusive(at)),
            Property::new(INTACT, Always, move |at| {
                self.has_last_states(at) && hosts(at).all(|it| !it.has_restarted)
            }),
            Property::new(SETTLES, PossibleFromEverywhere, move |at| self.is_settled(at)),
            Property::new(COMPLETE, PossibleFromEverywhere, move |at| {
                self.is_settled(at) && self.has_last_states(at)
            }),
        ];
        properties.retain(|property| self.claims.contains(&property.name));
        Case { setting, properties }
    }

    fn node<X: Protocol<ModelPeer>>(self, me: ModelPeer) -> Node<ModelPeer, Host<X>> {
        let states = self.first.iter().filter(|it| it.0 == me.0).map(|it| it.1.into());
        let list = self.peers().zip(self.lists[usize::from(me.0)]);
        let rank = |it: ModelPeer| if self.is_symmetric { it.0.max(1) } else { it.0 };
        let other_end = self.cut.iter().find(|it| **it != me.0 && self.cut.contains(&me.0));
        let host = Host {
            machine: Some(recast(&Machine::new(SETTINGS))),
            list: list.map(|(peer, stage)| (peer, *stage, rank(peer))).collect(),
            shards: self.last.len(),
            unreachable: other_end.copied().map(ModelPeer),
            is_slow: self.is_slow,
            states: (0..).zip(states).collect(),
            has_restarted: false,
            has_merged: false,
        };
        Node::new(Neighborhood::of(me, self.peers()), host)
    }

    fn inputs(self) -> Vec<(ModelPeer, Input)> {
        let joins = self.peers().zip(self.lists).flat_map(|(at, list)| {
            let unknown = self.peers().zip(*list).filter(|it| *it.1 == Unknown);
            unknown.map(move |(peer, _)| (at, Input::Learn(peer, Active)))
        });
        let changes = self.changes.iter().flat_map(|change| match *change {
            Change::Drain(it) => {
                self.peers().map(|at| (at, Input::Learn(ModelPeer(it), Draining))).collect()
            }
            Change::Crash(it) => vec![(ModelPeer(it), Input::Learn(ModelPeer(it), Gone))],
            Change::Accuse(at, it) => vec![(ModelPeer(at), Input::Toggle(ModelPeer(it))); 2],
            Change::Shrink(at) => vec![(ModelPeer(at), Input::Shrink)],
        });
        joins.chain(changes).collect()
    }

    fn is_exclusive<X: Protocol<ModelPeer>>(self, at: &At<'_, X>) -> bool {
        let holders = |shard| hosts(at).filter(|it| it.states.contains_key(&shard)).count();
        (0..self.last.len() as u32).all(|it| holders(it) <= 1) && hosts(at).all(|it| !it.has_merged)
    }

    fn has_last_states<X: Protocol<ModelPeer>>(self, at: &At<'_, X>) -> bool {
        let mut states = hosts(at).flat_map(|it| &it.states);
        states.all(|(shard, state)| state == self.last[*shard as usize].1.as_bytes())
    }

    fn is_settled<X: Protocol<ModelPeer>>(self, at: &At<'_, X>) -> bool {
        at.locals().all(|local| {
            let Host { list, states, .. } = &local.node.protocol;
            let is_here = |holder: u8| ModelPeer(holder) == local.node.me();
            list.iter().all(|it| matches!(it.1, Active | Gone))
                && (0..)
                    .zip(self.last)
                    .all(|(it, last)| states.contains_key(&it) == is_here(last.0))
        })
    }
}

fn hosts<'a, X: Protocol<ModelPeer>>(at: &'a At<'_, X>) -> impl Iterator<Item = &'a Host<X>> {
    at.locals().map(|it| &it.node.protocol)
}
