//! Endpoints survive damage to their real traffic.

mod traffic;

use rand::rngs::Xoshiro256PlusPlus;
use rand::{Rng, SeedableRng};

use super::mail;

#[test]
fn the_undamaged_traffic_uses_every_service() {
    let report = traffic::run(&[]);
    assert_eq!(report.dropped, 0);
    assert!(report.joined_runs > 0);
    let services =
        ["broadcast", "gauges", "hosting", "map", "placement", "queries", "search", "topics"];
    assert_eq!(Vec::from_iter(report.services), services);
}

#[test]
fn no_damage_makes_an_endpoint_panic_or_hang() {
    let mut damaged = 0;
    let mut dropped = 0;
    let mut displaced = 0;
    let mut joined_runs = 0;
    for seed in 0..24 {
        println!("seed {seed}");
        let mut script = [0; 2000];
        Xoshiro256PlusPlus::seed_from_u64(seed).fill_bytes(&mut script);
        let report = traffic::run(&script);
        damaged += report.damaged;
        dropped += report.dropped;
        displaced += report.displaced;
        joined_runs += report.joined_runs;
    }
    // Some damage must pass the decoders, and reach the protocols.
    assert!(dropped > 500 && damaged > dropped + 500, "{dropped} of {damaged} were dropped");
    assert!(displaced > 500 && joined_runs > 500, "{displaced} displaced, {joined_runs} runs");
}
