//! Nodes whose wall clocks differ.

use rumormill_contract::reach::Outcome;
use rumormill_core::cluster::Requirement;
use rumormill_core::cluster::endpoint::adapter::Adapter;
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::map::{Snapshot, Write};

use super::*;

const DAY: Duration = Duration::from_secs(86_400);

fn set_clock(nodes: &mut Network, index: usize, ahead: Duration) {
    nodes.endpoints[index].set_system_time(nodes.now, nodes.now + ahead);
}

/// The offsets that a node has measured, in hours.
fn offsets(nodes: &Network, index: usize) -> Vec<i64> {
    let offsets = nodes.endpoints[index].metrics().clock_offsets;
    offsets.iter().map(|(_, offset)| (*offset as f64 / 3.6e6).round() as i64).collect()
}

#[test]
fn both_sides_warn_of_a_node_that_starts_a_day_ahead_until_its_clock_is_set() {
    let mut nodes = joined(2, &Config::default());
    let id = SocketPeer::new(address(2), Epoch((nodes.now + DAY).as_millis() as u64));
    let ahead = Endpoint::builder().seeds([address(0)]).start(id, &[2; 32], nodes.now);
    nodes.endpoints.push(ahead.expect("valid settings"));
    nodes.wait(3000 * MS);
    assert_eq!([0, 1, 2].map(|it| offsets(&nodes, it)), [vec![24], vec![24], vec![-24, -24]]);
    for (index, text) in [(0, "192.0.2.1:3 is 24 h ahead of"), (2, "is 24 h behind")] {
        let warnings = nodes.warnings(index);
        assert!(matches!(&warnings[..], [it] if it.to_string().contains(text)), "{warnings:?}");
    }
    set_clock(&mut nodes, 2, Duration::ZERO);
    nodes.until(|nodes| (0..3).all(|it| offsets(nodes, it).is_empty()));
}

#[test]
fn a_write_from_the_future_is_counted_and_reveals_a_clock_that_has_jumped() {
    let mut nodes = joined(2, &Config::default());
    set_clock(&mut nodes, 1, DAY);
    nodes.endpoints[1].map_write(nodes.now, &Write::put("a", "1")).expect("it is valid");
    nodes.wait(100 * MS);
    assert_eq!([0, 1].map(|it| nodes.endpoints[it].map_status().future_writes), [1, 0]);
    assert_eq!([0, 1].map(|it| offsets(&nodes, it)), [[24], [-24]]);
    assert!(matches!(&nodes.warnings(0)[0], Warning::FutureWrite { key, .. } if key == "a"));

    set_clock(&mut nodes, 1, Duration::ZERO);
    nodes.endpoints[0].map_write(nodes.now, &Write::put("a", "2")).expect("it is valid");
    nodes.until(|nodes| nodes.endpoints[1].map_get("a").is_some_and(|it| it.value() == "2"));
    assert_eq!(nodes.endpoints[1].map_status().future_writes, 0, "the timestamp is inherited");
}

#[test]
fn neither_a_small_offset_nor_a_delay_is_reported() {
    let mut nodes = joined(2, &Config::default());
    set_clock(&mut nodes, 1, 4000 * MS);
    nodes.endpoints[1].map_write(nodes.now, &Write::put("a", "1")).expect("it is valid");
    nodes.wait(100 * MS);
    assert_eq!(nodes.warnings(0), []);

    // One write is from the future. The request that it causes takes six seconds.
    set_clock(&mut nodes, 1, DAY);
    nodes.endpoints[1].map_write(nodes.now, &Write::put("a", "2")).expect("it is valid");
    set_clock(&mut nodes, 1, Duration::ZERO);
    nodes.until(|nodes| nodes.endpoints[0].map_status().future_writes == 1);
    nodes.step(6000 * MS);
    nodes.wait(3000 * MS);
    for index in 0..2 {
        let warnings = nodes.warnings(index);
        assert!(
            !warnings.iter().any(|it| matches!(it, Warning::ClockOffset { .. })),
            "{warnings:?}"
        );
    }
}

#[test]
fn a_durable_node_succeeds_its_earlier_runs_whatever_its_clock_says() {
    let (mut nodes, mut snapshot) = (joined(2, &Config::default()), Snapshot::default());
    let mut config = Config::default();
    config.name = "durable".into();
    for (index, clock) in (2..).zip([9 * DAY, 9 * DAY, 9 * DAY - MS, DAY, MS, 10 * DAY]) {
        let builder = Endpoint::builder().config(config.clone()).seeds([address(0)]);
        let id = SocketPeer::new(address(index), Epoch(clock.as_millis() as u64));
        let node = builder.storage(snapshot).start(id, &[index as u8; 32], nodes.now);
        nodes.endpoints.push(node.expect("valid settings"));
        assert_eq!(nodes.endpoints[index].id() == id, index == 2 || clock > 9 * DAY);
        nodes.wait(20_000 * MS);

        nodes.endpoints[0].send(nodes.now, "x", &Requirement::default()).expect("it has joined");
        let outcome = nodes.event(0, |event| match event {
            Event::Outcome { outcome, .. } => Some(outcome),
            _ => None,
        });
        assert!(matches!(&outcome, Outcome::Met(reach) if reach.of == 3), "{clock:?}: {outcome:?}");

        nodes.endpoints[index].poll_commit().expect("the members have changed");
        let image = nodes.endpoints[index].map_image().expect("it is durable");
        let records = image.records().filter_map(|(key, value)| Some((key, value?)));
        snapshot = Snapshot::load(records).expect("an image is whole");
        nodes.conditions.suspended.insert(index);
    }
}
