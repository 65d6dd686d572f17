//! An attacker that sends invented peers under its own name.

use rumormill_contract::{Event, SocketPeer};
use rumormill_protocols::protocols::cyclon::{Entry, MAX_LENGTH, Message as Shuffling};
use rumormill_protocols::stacks::overlay::{Message, Overlay, Settings};

use super::group::{Group, group, overlay};
use crate::common::{overlaid, peer_at};

const DEGREE: u8 = 8;
const MEMBERS: u8 = 12;
const STRANGER: u8 = 99;

type Members = Group<SocketPeer, Overlay<SocketPeer>>;

fn settings(acquaintances: u16) -> Settings {
    let mut settings = overlaid(DEGREE.into());
    settings.neighbors.acquaintances = acquaintances;
    settings
}

/// A cluster whose only seed has stopped.
fn without_a_seed(settings: &Settings) -> Members {
    let mut group = group(settings, 3);
    for index in 0..=MEMBERS {
        group.join(overlay(peer_at(index, 1), DEGREE.into(), &[peer_at(0, 0)], settings));
        group.rounds(2);
    }
    group.rounds(40);
    group.nodes.remove(0);
    group.armed.remove(0);
    group.rounds(60);
    assert!(group.is_connected() && !group.has_a_dead_link());
    group
}

/// Replaces all neighbours of each node with invented peers, by forged shuffles.
fn poison_views(group: &mut Members) {
    for index in 0..group.nodes.len() {
        for time in 0..DEGREE {
            let made_up = |at: usize| peer_at(100 + time * MAX_LENGTH as u8 + at as u8, 1);
            let entries = (0..MAX_LENGTH).map(|at| Entry { peer: made_up(at), age: 0 }).collect();
            let message = Message::Shuffle(Shuffling::Shuffle { number: 0, entries });
            group.handle(index, Event::Message { from: peer_at(STRANGER, 1), message });
        }
    }
    let known = group.nodes.iter().flat_map(|node| node.neighborhood.peers());
    let living = known.filter(|peer| group.index_of(peer).is_some()).count();
    assert!(living < usize::from(MEMBERS), "it has taken nearly all: {living} are left");
}

#[test]
fn a_process_that_received_only_invented_peers_finds_its_acquaintances_again() {
    let settings = settings(DEGREE.into());
    let mut group = without_a_seed(&settings);
    poison_views(&mut group);
    group.rounds(60);
    assert!(group.is_connected() && !group.has_a_dead_link());
    assert_eq!(group.degrees(), [usize::from(DEGREE); MEMBERS as usize]);
}

/// The control: without a memory of acquaintances, the cluster does not recover.
#[test]
fn without_acquaintances_the_cluster_stays_disconnected() {
    let settings = settings(0);
    let mut group = without_a_seed(&settings);
    poison_views(&mut group);
    group.rounds(60);
    assert!(!group.is_connected());
}
