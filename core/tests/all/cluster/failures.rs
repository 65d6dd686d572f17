//! Failure detection when most members die, or are cut off, and when a few are sick.

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::network::Network;
use rumormill_core::cluster::{Config, Endpoint, Event, MemberState};

use super::{MS, Nodes, address, joined};

fn all_are_alive(nodes: &mut Network) -> bool {
    let alive =
        |it: &Endpoint| it.members().iter().filter(|it| it.state() == MemberState::Alive).count();
    nodes.wait(500 * MS);
    nodes.endpoints.iter().all(|node| alive(node) == nodes.endpoints.len())
}

fn settled(count: usize) -> Network {
    let mut nodes = joined(count, &Config::default());
    nodes.until(all_are_alive);
    nodes.wait(5000 * MS);
    nodes
}

/// For each duration, cuts off one, two and three nodes in turn. All nodes change a tag during each
/// partition.
fn heal(count: usize, seconds: impl Iterator<Item = u32>) {
    let (mut nodes, mut failures) = (settled(count), 0);
    for (seconds, minority) in seconds.flat_map(|it| [(it, 1), (it, 2), (it, 3)]) {
        nodes.conditions.partition(0..minority);
        nodes.wait(seconds * 500 * MS);
        for node in &mut nodes.endpoints {
            let tags = [("time".into(), nodes.now.as_secs().to_string())].into();
            node.set_metadata(nodes.now, String::new(), tags, 0.0).expect("valid tags");
        }
        nodes.wait(seconds * 500 * MS);
        nodes.conditions.heal();
        nodes.until(all_are_alive);
        nodes.wait(10_000 * MS);
        for (index, node) in nodes.endpoints.iter_mut().enumerate() {
            while let Some(event) = node.poll_event() {
                let Event::Failed(member) = event else { continue };
                let is_across = (index < minority) != (member.address() < address(minority));
                assert!(
                    is_across,
                    "{minority} of {count} for {seconds} s: {index} failed {member:?}"
                );
                failures += 1;
            }
        }
    }
    assert!(failures > 0, "no partition was noticed");
}

#[test]
fn no_node_fails_a_member_of_its_own_side_when_a_partition_heals() {
    heal(7, (5..=15).chain([20, 30, 40, 60]));
    heal(20, [7, 11, 40].into_iter());
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn no_node_fails_its_own_side_after_partitions_of_any_length_and_size() {
    [4, 5, 10, 23].into_iter().for_each(|count| heal(count, 5..=60));
    heal(100, (5..=15).chain([30, 45, 60]));
}

/// Drains all events, and counts false alarms about the healthy members, whose indices begin at
/// `sick`. Returns the most suspicions at one healthy node, and the failures at all nodes.
fn false_alarms(nodes: &mut Network, sick: usize) -> (usize, usize) {
    let (mut suspicions, mut failures) = (vec![0; nodes.endpoints.len()], 0);
    for (index, node) in nodes.endpoints.iter_mut().enumerate() {
        while let Some(event) = node.poll_event() {
            match event {
                Event::Suspected(it) if it.address() >= address(sick) => suspicions[index] += 1,
                Event::Failed(it) if it.address() >= address(sick) => failures += 1,
                _ => {}
            }
        }
    }
    (suspicions.into_iter().skip(sick).max().unwrap_or(0), failures)
}

#[test]
fn a_few_nodes_that_return_from_a_partition_make_few_members_suspects() {
    let mut nodes = settled(30);
    for (minority, seconds) in [(2, 7), (2, 10), (2, 20), (4, 20), (1, 50)] {
        nodes.conditions.partition(0..minority);
        nodes.wait(seconds * 1000 * MS);
        nodes.conditions.heal();
        nodes.until(all_are_alive);
        nodes.wait(10_000 * MS);
        let (suspicions, failures) = false_alarms(&mut nodes, minority);
        println!("{minority} for {seconds} s: {suspicions} suspicions");
        assert!(suspicions <= 10 && (failures > 0 || seconds < 20));
    }
}

#[test]
fn nodes_that_lose_most_datagrams_blame_few_members() {
    for loss in [0.6, 0.8] {
        let (mut nodes, mut random) = (settled(40), Xoshiro256PlusPlus::seed_from_u64(1));
        for _ in 0..6000 {
            nodes.step_with(20 * MS, |it| {
                let is_affected = it.sender < 3 || it.receiver.is_some_and(|to| to < 3);
                !(is_affected && random.random_bool(loss))
            });
        }
        let (suspicions, failures) = false_alarms(&mut nodes, 3);
        println!("{loss}: {suspicions} suspicions, {failures} failures");
        assert!((1..=40).contains(&suspicions) && failures <= 40);
    }
}

/// Node 0 suspects node 1. Then it hears only from node 1, which has had time to refute the
/// suspicion.
#[test]
fn a_node_that_has_missed_a_refutation_asks_the_suspect() {
    let mut nodes = settled(40);
    let state = |node: &Endpoint| {
        node.members().iter().find(|it| it.address() == address(1)).map(|it| it.state())
    };
    for _ in 0..3 {
        nodes.conditions.partition([1]);
        nodes.until(|nodes| state(&nodes.endpoints[0]) == Some(MemberState::Suspected));
        nodes.conditions.heal();
        nodes.conditions.partition([0]);
        nodes.wait(1900 * MS);
        nodes.conditions.heal();
        (0..115)
            .for_each(|_| nodes.step_with(10 * MS, |it| it.receiver != Some(0) || it.sender == 1));
        assert_eq!(state(&nodes.endpoints[0]), Some(MemberState::Alive));
        nodes.wait(20_000 * MS);
    }
}

fn live(node: &Endpoint) -> usize {
    node.members().iter().filter(|member| member.is_live()).count()
}

#[test]
fn the_survivors_detect_a_mass_crash() {
    let cases = [(3, 23, 20), (3, 50, 20), (23, 49, 20), (10, 100, 20), (1, 20, 60)];
    for (survivors, count, seconds) in cases {
        let mut nodes = settled(count);
        let start = nodes.now;
        nodes.conditions.suspended = (survivors..count).collect();
        nodes.until(|nodes| nodes.endpoints[..survivors].iter().all(|it| live(it) == survivors));
        let time = nodes.now - start;
        println!("{} of {count}: {time:?}", count - survivors);
        assert!(time <= seconds * 1000 * MS);
    }
}

#[test]
fn few_dead_workers_are_listed_while_they_keep_crashing() {
    let (mut nodes, mut most) = (settled(5), 0);
    for _ in 0..200 {
        let newest = nodes.add(Endpoint::builder());
        nodes.conditions.suspended.insert(newest - 2);
        nodes.wait(1200 * MS);
        most = most.max(live(&nodes.endpoints[0]) - 5);
    }
    println!("{most} of 200");
    assert!(most <= 20);
}
