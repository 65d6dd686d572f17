//! Compares gossip with unsynchronised periods with reference values.

use rumormill_engine::simulate::{Clock, Informed, Simulation};
use rumormill_protocols::protocols::periodic_gossip::Mode;

use crate::simulate::support::{SPAN, delivers, gossip, mean_and_error, publish};

const SIZE: u32 = 100;

/// The times at which nodes learned the rumor, in periods, ascending.
fn spread(fanout: u8, seed: u64) -> Vec<f64> {
    let setting = gossip(SIZE, Mode::Push, fanout, Clock::Unsynchronised);
    let mut informed = Informed::new(delivers);
    let mut simulation = Simulation::new(setting, seed, &mut informed).expect("a sound setting");
    assert!(simulation.request(0, publish(), &mut informed));
    while informed.count() < SIZE as usize {
        simulation.run_periods(1, &mut informed);
    }
    informed.times().iter().map(|&time| time as f64 / SPAN as f64).collect()
}

/// Mean times until half and 99 % are informed, within 4.5 standard errors of those published for
/// the jittered period at N = 100: a false alarm has probability below 1e-4, and the seeds are
/// fixed. The published values are means of many runs themselves, to three decimals.
#[test]
#[ignore = "slow; `.ci/run slow` runs it"]
fn unsynchronised_periods_take_as_long_as_published() {
    const RUNS: u64 = 1000;
    for (fanout, half, most) in [(1, 4.615, 8.754), (2, 2.384, 4.445), (3, 1.674, 3.041)] {
        let runs: Vec<_> = (0..RUNS).map(|seed| spread(fanout, seed)).collect();
        for (rank, published) in [(50, half), (99, most)] {
            let times: Vec<f64> = runs.iter().map(|learned| learned[rank - 1]).collect();
            let (mean, error) = mean_and_error(&times);
            println!("fanout {fanout}, {rank} %: {mean:.3} ± {error:.3}, published {published}");
            assert!((mean - published).abs() < 4.5 * error + 0.01);
        }
    }
}
