//! Measures both contestants, and prints a table with their ratios.

use std::time::Duration;

use anyhow::{Context, Result};
use rumormill::cluster::Cluster;
use tokio::runtime::Runtime;

use crate::filled::{self, Filled, KEYS};
use crate::replica::{Chitchat, NODES, Replica};
use crate::spread;

/// The first rate of writes that is offered, in a second.
const FIRST_RATE: usize = 1000;

/// A cluster is saturated if it spreads less than this share of the offered writes.
const SATURATED: f64 = 0.75;

#[derive(Debug)]
struct Figures {
    p50: Duration,
    p99: Duration,
    throughput: f64,
    filled: Filled,
}

pub fn print(interval: Duration) -> Result<()> {
    let both = [measure::<Cluster>(interval)?, measure::<Chitchat>(interval)?];
    let row = |title: &str, decimals: usize, figure: fn(&Figures) -> f64| {
        let [ours, theirs] = both.each_ref().map(figure);
        println!("| {title} | {ours:.decimals$} | {theirs:.decimals$} | {:.3} |", ours / theirs);
    };
    println!("| {NODES} nodes, gossip every {interval:?} | rumormill | chitchat | ratio |");
    println!("|---|---|---|---|");
    row("ms until all have a write, p50", 1, |it| 1e3 * it.p50.as_secs_f64());
    row("ms until all have a write, p99", 1, |it| 1e3 * it.p99.as_secs_f64());
    row("writes/s that reach all", 0, |it| it.throughput);
    row(&format!("s to fill a new node with {KEYS} keys"), 2, |it| it.filled.fill.as_secs_f64());
    row("idle: bytes/s a node", 0, |it| it.filled.bytes);
    row("idle: datagrams/s a node", 1, |it| it.filled.datagrams);
    Ok(())
}

fn measure<R: Replica>(interval: Duration) -> Result<Figures> {
    let [p50, p99] = run::<R, _>(spread::latency::<R>(interval))?;
    let throughput = best_throughput::<R>(interval)?;
    let filled = run::<R, _>(filled::measure::<R>(interval))?;
    let figures = Figures { p50, p99, throughput, filled };
    eprintln!("{}: {figures:.1?}", R::NAME);
    Ok(figures)
}

/// Doubles the offered rate until the cluster is saturated. An overloaded one may spread less.
fn best_throughput<R: Replica>(interval: Duration) -> Result<f64> {
    let (mut offered, mut best) = (FIRST_RATE, 0.0);
    loop {
        let throughput = run::<R, _>(spread::throughput::<R>(interval, offered))?;
        eprintln!("{}: {throughput:.0} of {offered} writes/s reach all", R::NAME);
        best = throughput.max(best);
        if throughput < SATURATED * offered as f64 {
            return Ok(best);
        }
        offered *= 2;
    }
}

/// Runs on a runtime of its own, whose end stops the nodes.
pub fn run<R: Replica, T>(measurement: impl Future<Output = Result<T>>) -> Result<T> {
    Runtime::new()?.block_on(measurement).context(R::NAME)
}
