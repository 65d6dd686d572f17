//! The default settings of the paper's algorithms keep what their documentation promises.

use rumormill_contract::Ticks;
use rumormill_contract::rumor::RUMOR_OVERHEAD;
use rumormill_contract::wire::{DEFAULT_MAX_DATAGRAM, MAX_OVERHEAD};
use rumormill_protocols::protocols::{cyclon, neighbor_management, random_walk, renyi_erdos};
use rumormill_protocols::stacks::overlay;

const PERIOD: Ticks = Ticks(1000);

#[test]
fn the_limits_grow_with_the_view_and_saturate() {
    let limits = |view| {
        let neighbors = neighbor_management::Settings::keeping(view, PERIOD);
        let shuffle = cyclon::Settings::keeping(view, PERIOD);
        (neighbors.searches, neighbors.watchers, neighbors.acquaintances, shuffle.length)
    };
    assert_eq!(limits(1), (1, 4, 1, 1));
    assert_eq!(limits(6), (6, 24, 6, 3));
    assert_eq!(limits(20), (8, 80, 20, 8));
    assert_eq!(limits(u32::MAX), (8, u16::MAX, u16::MAX, 8));
}

#[test]
fn the_longest_broadcast_fits_into_a_datagram() {
    let payload = renyi_erdos::Settings::every(PERIOD).max_payload as usize;
    assert!(payload + RUMOR_OVERHEAD + MAX_OVERHEAD <= DEFAULT_MAX_DATAGRAM);
}

#[test]
fn the_margin_stands_for_98_percent() {
    let margin = f64::from(renyi_erdos::Settings::every(PERIOD).margin) / 64.0;
    let reaches_all = f64::exp(-f64::exp(-margin));
    assert_eq!(format!("{reaches_all:.2}"), "0.98");
}

#[test]
fn a_walk_records_its_path_except_in_the_overlay() {
    let walk = random_walk::Settings::every(PERIOD);
    assert!(walk.path >= walk.distance);
    assert_eq!(overlay::Settings::keeping(20, PERIOD).walk.path, 0);
}
