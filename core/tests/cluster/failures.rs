//! Failure detection when most members die, or are cut off.

use rumormill_core::cluster::{Config, Endpoint, Event, MemberState};

use crate::{MS, Nodes, address};

fn all_are_alive(nodes: &mut Nodes) -> bool {
    let alive =
        |it: &Endpoint| it.members().iter().filter(|it| it.state() == MemberState::Alive).count();
    nodes.wait(500 * MS);
    nodes.all.iter().all(|node| alive(node) == nodes.all.len())
}

fn settled(count: usize) -> Nodes {
    let mut nodes = Nodes::new(count, &Config::default());
    nodes.until(all_are_alive);
    nodes.wait(5000 * MS);
    nodes
}

/// Cuts off one to three nodes for each of these times, in which all change a tag.
fn heal(count: usize, seconds: impl Iterator<Item = u32>) {
    let (mut nodes, mut failures) = (settled(count), 0);
    for (seconds, minority) in seconds.flat_map(|it| [(it, 1), (it, 2), (it, 3)]) {
        nodes.split = minority;
        nodes.wait(seconds * 500 * MS);
        for node in &mut nodes.all {
            let tags = [("time".into(), nodes.now.as_secs().to_string())].into();
            node.set_metadata(nodes.now, String::new(), tags, 0.0).expect("valid tags");
        }
        nodes.wait(seconds * 500 * MS);
        nodes.split = 0;
        nodes.until(all_are_alive);
        nodes.wait(10_000 * MS);
        for (index, node) in nodes.all.iter_mut().enumerate() {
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
fn nor_after_any_time_at_any_size() {
    [4, 5, 10, 23].into_iter().for_each(|count| heal(count, 5..=60));
    heal(100, (5..=15).chain([30, 45, 60]));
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
        nodes.suspended = (survivors..count).collect();
        nodes.until(|nodes| nodes.all[..survivors].iter().all(|it| live(it) == survivors));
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
        nodes.suspended.push(newest - 2);
        nodes.wait(1200 * MS);
        most = most.max(live(&nodes.all[0]) - 5);
    }
    println!("{most} of 200");
    assert!(most <= 20);
}
