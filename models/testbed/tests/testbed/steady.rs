//! Degraded members do not slow down the healthy ones. `--bench steady` has the large runs, and
//! `--nocapture` prints the figures.

use std::time::Duration;

use rumormill_core::cluster::Config;
use rumormill_core::cluster::config::layers::MachineSettings;
use rumormill_testbed::load::Service;
use rumormill_testbed::steady::{Case, Fault, Figures};

/// Buffers that a stream of half a minute fills twice.
fn small() -> Config {
    let mut config = Config::default();
    config.limits.store = 1 << 20;
    config.limits.message = 128 << 10;
    config.lag_allowance = 1 << 20;
    config
}

fn run(case: Case) -> Figures {
    let figures = Case { seconds: 30, ..case }.run(small());
    println!("{case}: {figures}");
    figures
}

fn keeps_its_pace(case: Case) -> Figures {
    let figures = run(case);
    assert!(figures.share >= 0.99 && figures.delay <= Duration::from_secs(3), "{case}: {figures}");
    figures
}

#[test]
fn the_map_leaves_a_slow_minority_behind() {
    for nodes in [8, 24] {
        assert!(keeps_its_pace(Case::new(Service::Map, nodes, Fault::Slow)).lag > 450);
    }
}

#[test]
fn a_topic_that_skips_keeps_no_slow_relay() {
    assert!(keeps_its_pace(Case::new(Service::Topic, 24, Fault::Slow)).missed > 0);
}

#[test]
fn a_broadcast_that_skips_leaves_a_slow_minority_behind() {
    for (nodes, fault) in [(8, Fault::Slow), (8, Fault::Reader), (24, Fault::Slow)] {
        let figures = keeps_its_pace(Case::new(Service::Broadcast, nodes, fault));
        assert!(figures.missed > 0 && figures.stored <= small().streams().store.into());
    }
}

#[test]
fn no_service_keeps_a_relay_with_a_slow_uplink() {
    for service in [Service::Broadcast, Service::Map, Service::Topic] {
        keeps_its_pace(Case::new(service, 16, Fault::Uplink));
    }
}

#[test]
fn a_broadcast_waits_by_default() {
    let figures = run(Case { skips: false, ..Case::new(Service::Broadcast, 4, Fault::Slow) });
    assert!(figures.share < 0.5 && figures.missed == 0);
}

#[test]
fn a_sender_waits_for_half_of_the_cluster() {
    for service in [Service::Broadcast, Service::Map] {
        let figures = run(Case { degraded: 2, ..Case::new(service, 4, Fault::Slow) });
        assert!(figures.share < 0.5 && figures.missed == 0);
    }
}
