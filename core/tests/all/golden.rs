//! Hashes of seeded runs, which must be the same on every platform. A hash changes with the
//! behaviour or the trace format. If the change is intended, enter the new hash.

use rumormill_contract::bytes::Bytes;
use rumormill_contract::rumor::Id;
use rumormill_contract::{Neighborhood, Node, Protocol};
use rumormill_protocols::protocols::adoption::{self, Adoption};
use rumormill_protocols::protocols::averaging::{self, Averaging};
use rumormill_protocols::protocols::cyclon::{self, Cyclon};
use rumormill_protocols::protocols::membership::{self, Membership, Profile};
use rumormill_protocols::protocols::neighbor_management::{self, NeighborManagement};
use rumormill_protocols::protocols::periodic_gossip::{
    self, Mode, PeriodicGossip, Removal, Response,
};
use rumormill_protocols::protocols::random_walk::{self, RandomWalk};
use rumormill_protocols::protocols::reach::RecipientSet;
use rumormill_protocols::protocols::renyi_erdos::{self, RenyiErdos};
use rumormill_protocols::protocols::search::{self, Search};
use rumormill_protocols::protocols::streams::{self, Streams};
use rumormill_protocols::stacks::delivery::{self, Delivery};
use rumormill_protocols::stacks::overlay::{self, Overlay};

use crate::common::{
    self, flood, gossip, mongering, overlaid, run_recorded, shuffling, view, walking,
};

/// FNV-1a, which needs no seed.
fn fnv(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, &byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
    })
}

fn hash_of_a_run<X: Protocol<u32>>(protocol: &X, ask: impl Fn(Bytes) -> X::Request) -> u64 {
    let node = |me| Node::new(Neighborhood::of(me, 0..20), protocol.clone());
    let payload = |step: u32| Bytes::from(step.to_le_bytes().to_vec());
    fnv(&run_recorded((0..20).map(node).collect(), 7, 3000, |step| ask(payload(step))))
}

#[test]
fn the_hash_is_the_published_one() {
    assert_eq!(fnv(b""), 0xcbf2_9ce4_8422_2325);
    assert_eq!(fnv(b"foobar"), 0x8594_4171_f739_67e8);
}

#[test]
fn renyi_erdos_broadcast() {
    let hash = hash_of_a_run(&RenyiErdos::new(flood()), renyi_erdos::Request::Broadcast);
    assert_eq!(hash, 0x86df_a3ec_a44f_2778, "{hash:#018x}");
}

#[test]
fn periodic_gossip() {
    for (mode, golden) in [
        (Mode::Push, 0x7011_e3ed_9ea5_94c8),
        (Mode::Pull, 0x8f2c_413c_d680_d352),
        (Mode::PushPull, 0x7de3_6368_b049_0014),
    ] {
        let protocol = PeriodicGossip::new(gossip(mode));
        let hash = hash_of_a_run(&protocol, periodic_gossip::Request::Publish);
        assert_eq!(hash, golden, "{mode:?} {hash:#018x}");
    }
}

#[test]
fn rumor_mongering() {
    for (removal, golden) in
        [(Removal::Counter, 0xe566_bcdf_51a6_0d42), (Removal::Coin, 0xea40_5b5f_a746_40eb)]
    {
        let protocol = PeriodicGossip::new(mongering(Mode::PushPull, Response::Feedback, removal));
        let hash = hash_of_a_run(&protocol, periodic_gossip::Request::Publish);
        assert_eq!(hash, golden, "{removal:?} {hash:#018x}");
    }
}

#[test]
fn streams() {
    let settings = streams::Settings { streams: 20, store: 60, ..crate::streams::small() };
    let hash = hash_of_a_run(&Streams::new(settings), streams::Request::Broadcast);
    assert_eq!(hash, 0xf8e6_bd54_3313_9db7, "{hash:#018x}");
}

#[test]
fn confirmation() {
    let streams = streams::Settings { streams: 20, store: 60, ..crate::streams::small() };
    let ask = |payload| {
        delivery::Request::send(7, payload, RecipientSet::Members, crate::reach::all_within(500))
    };
    let hash = hash_of_a_run(&Delivery::new(streams, crate::reach::settings()), ask);
    assert_eq!(hash, 0x23af_0e86_0704_b1f0, "{hash:#018x}");
}

#[test]
fn membership() {
    let protocol = Membership::new(crate::membership::small(), Profile::default(), [0, 1]);
    let hash = hash_over_views(&protocol, |step| match step % 40 {
        0 => membership::Request::Leave,
        1..20 => membership::Request::Contacts(vec![step % 20]),
        _ => {
            let profile = Profile::new("", [("step", &step.to_string()[..])]);
            membership::Request::Describe(profile.expect("a profile"))
        }
    });
    assert_eq!(hash, 0x288e_49d7_60dc_0a61, "{hash:#018x}");
}

/// Twenty nodes with five neighbours each, and capacity for three more.
fn over_views<X: Protocol<u32>>(protocol: &X) -> Vec<Node<u32, X>> {
    let node = |me: u32| {
        let neighbors = (1..6).map(|step| (me + 3 * step) % 20);
        Node::new(view(me, neighbors, 8), protocol.clone())
    };
    (0..20).map(node).collect()
}

fn hash_over_views<X: Protocol<u32>>(protocol: &X, ask: impl Fn(u32) -> X::Request) -> u64 {
    fnv(&run_recorded(over_views(protocol), 7, 3000, ask))
}

#[test]
fn neighbor_management() {
    use neighbor_management::Request::{Candidate, Leave, NotFound};
    let protocol = NeighborManagement::new(common::managed(7), vec![0]);
    let hash = hash_over_views(&protocol, |step| match step % 9 {
        0 => Leave,
        1..4 => NotFound,
        _ => Candidate(step % 20),
    });
    assert_eq!(hash, 0xc771_d7fd_5d9a_c07a, "{hash:#018x}");
}

#[test]
fn random_walks() {
    let hashes = [random_walk::Mode::Plain, random_walk::Mode::Metropolis].map(|mode| {
        let ask = |step| random_walk::Request {
            tag: step as u8,
            distance: random_walk::Distance::Usual,
            mode,
        };
        hash_over_views(&RandomWalk::new(walking()), ask)
    });
    assert_eq!(hashes, [0x4a0e_9afc_7194_3892, 0xdce3_3186_8567_5c4c], "{hashes:#018x?}");
}

#[test]
fn adoption() {
    let ask = |step| adoption::Request(step % 20);
    let hash = hash_over_views(&Adoption::new(common::adopting()), ask);
    assert_eq!(hash, 0x6b68_1e08_d3d4_af59, "{hash:#018x}");
}

#[test]
fn averaging() {
    let ask = |step| averaging::Request(i64::from(step));
    let hash = hash_over_views(&Averaging::new(common::averaging(), 7), ask);
    assert_eq!(hash, 0x4c39_4b89_b510_4d48, "{hash:#018x}");
}

#[test]
fn searches() {
    let payload = |step: u32| Bytes::copy_from_slice(&step.to_le_bytes());
    let ask = |step: u32| match step % 4 {
        0 => {
            let mode = search::Mode::Flood { ttl: 3, degree: 2 };
            search::Request::Search { tag: step as u8, text: payload(step), mode }
        }
        1 => {
            let mode = search::Mode::Walk { walkers: 2, hops: 6 };
            search::Request::Search { tag: step as u8, text: payload(step), mode }
        }
        _ => {
            let id = Id { origin: step % 20, sequence: u64::from(step / 20) };
            search::Request::Matches { id, results: vec![payload(step)] }
        }
    };
    let hash = hash_over_views(&Search::new(common::searching()), ask);
    assert_eq!(hash, 0xbbb8_391b_93b8_e12c, "{hash:#018x}");
}

#[test]
fn cyclon() {
    let hashes = [cyclon::Mode::Simple, cyclon::Mode::Enhanced].map(|mode| {
        let nodes = over_views(&Cyclon::new(shuffling(mode)));
        fnv(&common::run_without_requests(nodes, 7, 3000))
    });
    assert_eq!(hashes, [0x231d_2e79_a598_64fc, 0xc74d_9e3f_8bd4_316c], "{hashes:#018x?}");
}

#[test]
fn the_overlay() {
    let overlay = Overlay::new(overlaid(7), vec![0]);
    let ask = |step: u32| match step % 50 {
        0 => overlay::Request::leave(),
        _ => overlay::Request::random_node(step as u8),
    };
    let hash = hash_over_views(&overlay, ask);
    assert_eq!(hash, 0xcbc1_2373_8502_c0a7, "{hash:#018x}");
}
