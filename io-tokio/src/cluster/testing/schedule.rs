//! Decides when each node of a test has which fault, and keeps a log of them.
//!
//! Each node alternates between a healthy time and one fault, independently of the other nodes.
//! So faults of different nodes overlap, and now and then all nodes have one.

use std::sync::Mutex;
use std::time::Duration;

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use tokio::sync;
use tokio::time::{Instant, sleep, sleep_until};

use super::nodes::Nodes;
use super::{Error, FaultKind};
use crate::system::lock;

/// The maximum time between two faults of a node is this value times the cluster size. A cluster of
/// any size then has one or two active faults on average.
const HEALTHY_PER_NODE: Duration = Duration::from_secs(6);

/// The possible upper bounds on a fault's duration; each fault picks one at random. They are meant
/// to go unnoticed, to cause a suspicion, and to get the node declared failed, respectively.
const LONGEST_FAULTS: [Duration; 3] =
    [Duration::from_secs(1), Duration::from_secs(5), Duration::from_secs(30)];

pub(super) struct Schedule {
    /// The kinds of faults that this seed uses.
    kinds: Vec<FaultKind>,
    /// The generator of each node's faults. Its lock keeps two faults of one node from overlapping.
    generators: Vec<sync::Mutex<Xoshiro256PlusPlus>>,
    /// The origin of the times in the log.
    start: Instant,
    /// One line for each injected fault.
    log: Mutex<Vec<String>>,
}

impl Schedule {
    /// Picks about half of the `allowed` kinds. This is swarm testing: one kind of fault can hide
    /// the bugs that another would find.
    pub(super) fn new(seed: u64, size: usize, allowed: &[FaultKind]) -> Self {
        // Invert the seed, so that this generator differs from the network's.
        let mut random = Xoshiro256PlusPlus::seed_from_u64(!seed);
        let mut kinds = Vec::new();
        while kinds.is_empty() && !allowed.is_empty() {
            kinds.extend(allowed.iter().copied().filter(|_| random.random()));
        }
        let generator = |_| sync::Mutex::new(Xoshiro256PlusPlus::seed_from_u64(random.random()));
        let generators = (0..size).map(generator).collect();
        Self { kinds, generators, start: Instant::now(), log: Mutex::default() }
    }

    pub(super) fn log(&self) -> Vec<String> {
        lock(&self.log).clone()
    }

    /// Injects faults at the node in `slot` until `end`. Returns the kind of each.
    pub(super) async fn run<N: Clone>(
        &self,
        nodes: &Nodes<N>,
        slot: usize,
        end: Instant,
    ) -> Result<Vec<FaultKind>, Error> {
        let random = &mut *self.generators[slot].lock().await;
        let size = self.generators.len();
        // Cap the healthy time, so that each node gets a fault even in a short run.
        let longest_healthy = (HEALTHY_PER_NODE * size as u32).min((end - Instant::now()) / 2);
        let mut injected = Vec::new();
        loop {
            let healthy = draw_time(random, longest_healthy);
            if Instant::now() + healthy >= end || self.kinds.is_empty() {
                sleep_until(end).await;
                return Ok(injected);
            }
            sleep(healthy).await;
            let index = nodes.slots()[slot];
            if !nodes.network.is_running(nodes.address(index)) {
                // The test has stopped this node itself.
                continue;
            }
            let kind = self.kinds[random.random_range(0..self.kinds.len())];
            let fault = kind.draw(nodes, slot, random);
            let longest = LONGEST_FAULTS[random.random_range(0..LONGEST_FAULTS.len())];
            let duration = draw_time(random, longest).min(end - Instant::now());

            let from = self.start.elapsed().as_secs_f64();
            let to = from + duration.as_secs_f64();
            lock(&self.log).push(format!("{from:7.2} s to {to:6.2} s: node-{index} {fault}"));
            injected.push(kind);
            fault.inject(nodes, index, duration, end).await?;
        }
    }
}

/// Draws a time in steps of 10 ms, from one step up to `longest`.
fn draw_time(random: &mut Xoshiro256PlusPlus, longest: Duration) -> Duration {
    let steps = (longest.as_millis() as u64 / 10).max(1);
    Duration::from_millis(10 * random.random_range(1..=steps))
}
