//! `ClusterCheck::simulate` with 10,000 nodes, beside the same runs through `Simulation` directly.
//! Fails if the check takes over 1.5 times as long. Each call has one seed, and so uses one thread.

#[path = "../../models/tests/models/check/push.rs"]
mod push;

use std::error::Error;
use std::time::{Duration, Instant};

use rumormill_contract::{Neighborhood, Node, Ticks};
use rumormill_engine::simulate::{Clock, PER_TICK, Setting, Simulation};

use self::push::{PERIOD, Push, push};

const NODES: u32 = 10_000;
const SEEDS: u32 = 100;
const MAX_RATIO: f64 = 1.5;

fn directly(clock: Clock, seed: u64) -> Result<u32, Box<dyn Error>> {
    let nodes = Neighborhood::complete(0..NODES).map(|view| Node::new(view, Push::default()));
    let setting = Setting::new(nodes.collect(), clock, u64::from(PERIOD.0) * PER_TICK, PER_TICK);
    let mut simulation = Simulation::new(setting, seed, &mut ())?;
    assert!(simulation.request(0, (), &mut ()));
    let mut rounds = 0;
    while !simulation.group().nodes().all(|it| it.protocol.knows) {
        simulation.run_periods(1, &mut ());
        rounds += 1;
    }
    Ok(rounds)
}

fn main() -> Result<(), Box<dyn Error>> {
    println!("| clock | a run of `Simulation` | a run of `simulate` | ratio |");
    println!("|---|---|---|---|");
    let unsynchronised = push().unsynchronised(PERIOD, Ticks(1));
    for (clock, check) in [(Clock::Lockstep, push()), (Clock::Unsynchronised, unsynchronised)] {
        let mut direct = Duration::ZERO;
        let mut checked = Duration::ZERO;
        for seed in 0..u64::from(SEEDS) {
            let start = Instant::now();
            let rounds = directly(clock, seed)?;
            direct += start.elapsed() / SEEDS;

            let start = Instant::now();
            let timings = check.simulate("all know", [NODES], seed..seed + 1)?;
            checked += start.elapsed() / SEEDS;
            assert_eq!(timings.rounds(NODES).map(|it| it.summary.mean), Some(rounds.into()));
        }
        let ratio = checked.div_duration_f64(direct);
        println!("| {clock:?} | {direct:.1?} | {checked:.1?} | {ratio:.2} |");
        assert!(ratio <= MAX_RATIO);
    }
    Ok(())
}
