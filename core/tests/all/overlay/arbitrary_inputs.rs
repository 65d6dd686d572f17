//! The overlay keeps its bounds under arbitrary inputs in any order, forged messages included.

use proptest::prelude::*;
use rumormill_contract::{Event, Peer, SocketPeer};
use rumormill_protocols::protocols::cyclon::{self, Entry, MAX_LENGTH};
use rumormill_protocols::protocols::random_walk::{self, Distance, Hop, Mode, Walk};
use rumormill_protocols::protocols::{adoption, neighbor_management};
use rumormill_protocols::stacks::overlay::{Message, Overlay, Request, Settings};

use super::adopted;
use super::group::{Group, group, overlay};
use crate::common::{overlaid, peer_at};

/// An event at one of a few nodes.
#[derive(Clone, Debug)]
enum Act {
    /// The message in flight with this index arrives. The flag says whether a duplicate stays in
    /// flight.
    Deliver(usize, bool),
    /// The message in flight with this index is lost.
    Lose(usize),
    /// One of the armed timers fires.
    Fire(u8, usize),
    /// A forged message arrives.
    Forge(u8, SocketPeer, Box<Message<SocketPeer>>),
    /// The application makes a request.
    Ask(u8, Request<SocketPeer>),
    /// The node restarts.
    Restart(u8),
}

const FEW: u8 = 5;

fn lives() -> impl Strategy<Value = SocketPeer> + Clone {
    (0..FEW + 4, 0..6_u64).prop_map(|(index, epoch)| peer_at(index, epoch))
}

fn messages() -> impl Strategy<Value = Message<SocketPeer>> {
    let entries = || {
        let entry = (lives(), any::<u8>()).prop_map(|(peer, age)| Entry { peer, age });
        proptest::collection::vec(entry, 0..=MAX_LENGTH)
            .prop_map(|list| list.into_iter().collect::<cyclon::Entries<_>>())
    };
    let hop = (lives(), 0..20_u16, prop_oneof![0..10_u8, Just(255)])
        .prop_map(|(origin, number, left)| Hop { origin, number, left });
    let mode = prop_oneof![Just(Mode::Plain), Just(Mode::Metropolis)];
    let path = || proptest::collection::vec(lives(), 0..=6);
    let degree = prop_oneof![0..9_u32, Just(u32::MAX)];
    let walks = prop_oneof![
        (hop.clone(), mode, degree, path()).prop_map(|(hop, mode, degree, path)| {
            random_walk::Message::Walk(Walk { hop, mode, degree, path })
        }),
        hop.clone().prop_map(random_walk::Message::Taken),
        hop.prop_map(random_walk::Message::Stays),
        (0..20_u16, any::<u8>(), path())
            .prop_map(|(number, left, path)| random_walk::Message::End { number, left, path }),
        (0..20_u16).prop_map(|number| random_walk::Message::Heard { number }),
    ];
    let instead = || proptest::option::of(lives());
    prop_oneof![
        Just(Message::Neighbors(neighbor_management::Message::Ping)),
        Just(Message::Neighbors(neighbor_management::Message::Pong)),
        instead().prop_map(|instead| {
            Message::Neighbors(neighbor_management::Message::Leave { instead })
        }),
        walks.prop_map(Message::Walk),
        Just(Message::Adoption(adoption::Message::Adopt)),
        instead().prop_map(adopted),
        (0..20_u16, entries()).prop_map(|(number, entries)| {
            Message::Shuffle(cyclon::Message::Shuffle { number, entries })
        }),
        (0..20_u16, entries()).prop_map(|(number, entries)| {
            Message::Shuffle(cyclon::Message::Answer { number, entries })
        }),
    ]
}

fn requests() -> impl Strategy<Value = Request<SocketPeer>> {
    let distances = prop_oneof![
        Just(Distance::Usual),
        Just(Distance::InTurns),
        any::<u8>().prop_map(Distance::Exactly),
    ];
    let walk = (any::<u8>(), distances, any::<bool>()).prop_map(|(tag, distance, plain)| {
        let mode = if plain { Mode::Plain } else { Mode::Metropolis };
        Request::Walk(random_walk::Request { tag, distance, mode })
    });
    prop_oneof![
        4 => walk,
        1 => lives().prop_map(|peer| {
            Request::Neighbors(neighbor_management::Request::Candidate(peer))
        }),
        1 => Just(Request::Neighbors(neighbor_management::Request::NotFound)),
        1 => Just(Request::leave()),
        1 => lives().prop_map(|peer| Request::Adoption(adoption::Request(peer))),
    ]
}

fn acts() -> impl Strategy<Value = Act> {
    prop_oneof![
        40 => (any::<usize>(), prop::bool::weighted(0.1)).prop_map(|(at, stays)| Act::Deliver(at, stays)),
        4 => any::<usize>().prop_map(Act::Lose),
        15 => (0..FEW, any::<usize>()).prop_map(|(index, timer)| Act::Fire(index, timer)),
        10 => (0..FEW, lives(), messages()).prop_map(|(to, from, what)| Act::Forge(to, from, Box::new(what))),
        4 => (0..FEW, requests()).prop_map(|(index, request)| Act::Ask(index, request)),
        1 => (0..FEW).prop_map(Act::Restart),
    ]
}

type Few = Group<SocketPeer, Overlay<SocketPeer>>;

fn begin(group: &mut Few, index: u8, epoch: u64, settings: &Settings) {
    let contact = peer_at((index + 1) % FEW, 0);
    group.join(overlay(peer_at(index, epoch), 4, &[contact], settings));
}

/// Restarts a node. Others may still know its earlier incarnation.
fn restart(group: &mut Few, index: u8, settings: &Settings) {
    let at = usize::from(index);
    let epoch = group.nodes[at].me().epoch().0 + 1;
    begin(group, index, epoch, settings);
    group.nodes.swap_remove(at);
    group.armed.swap_remove(at);
}

/// Delivers a message. Asserts that it adds no bare address to the view, and replaces no
/// incarnation except its sender's.
fn receive(group: &mut Few, index: usize, from: SocketPeer, message: Message<SocketPeer>) {
    let before = group.nodes[index].neighborhood.clone();
    group.handle(index, Event::Message { from, message });
    let now = group.nodes[index].neighborhood.peers().iter();
    for come in now.filter(|&peer| !before.contains(peer) && !from.shares_place_with(peer)) {
        assert!(!come.is_contact() && !before.knows(come), "{from:?} brings {come:?}");
    }
}

fn happen(group: &mut Few, act: Act, settings: &Settings) {
    let in_flight = group.in_flight.len();
    match act {
        Act::Deliver(at, stays) if in_flight > 0 => {
            let (to, from, message) = group.in_flight[at % in_flight].clone();
            if !stays {
                group.in_flight.remove(at % in_flight);
            }
            if let Some(index) = group.index_of(&to) {
                receive(group, index, from, message);
            }
        }
        Act::Lose(at) if in_flight > 0 => drop(group.in_flight.remove(at % in_flight)),
        Act::Deliver(..) | Act::Lose(_) => {}
        Act::Fire(index, timer) => {
            let armed = &mut group.armed[usize::from(index)];
            let (_, timer) = armed.swap_remove(timer % armed.len());
            group.handle(index.into(), Event::Timer(timer));
        }
        Act::Forge(to, from, message) => receive(group, to.into(), from, *message),
        Act::Ask(index, request) => group.handle(index.into(), Event::Request(request)),
        Act::Restart(index) => restart(group, index, settings),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    /// `group` checks after each step that limits and timers are correct, and that nothing has
    /// overflowed.
    #[test]
    fn all_bounds_hold_for_any_input(
        seed in any::<u64>(),
        acts in proptest::collection::vec(acts(), 0..600),
    ) {
        let mut settings = overlaid(3);
        settings.walk.retries = (seed % 3) as u8;
        settings.shuffle.length = 1 + (seed / 3 % MAX_LENGTH as u64) as u8;
        settings.shuffle.max_age = [0, 1, 255][(seed / 64 % 3) as usize];
        let mut group = group(&settings, seed);
        (0..FEW).for_each(|index| begin(&mut group, index, 1, &settings));
        acts.into_iter().for_each(|act| happen(&mut group, act, &settings));
    }
}
