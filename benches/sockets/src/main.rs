//! Throughput and latency of broadcast on encrypted loopback sockets: rumormill beside iroh-gossip and
//! libp2p-gossipsub. And the throughput of topics beside gossipsub.
//!
//! The contestants do not do the same work: see `README.md`.

mod gossipsub;
mod group;
mod iroh_gossip;
mod meter;
mod report;
mod rumormill;

use std::env;

use anyhow::{Context, Result};
use tokio::runtime::Runtime;

use gossipsub::Gossipsub;
use group::{Cell, Group, Run, broadcast};
use iroh_gossip::IrohGossip;
use report::Round;
use rumormill::Rumormill;

/// How often a contestant that loses messages tries again, each time at half of the rate.
const RETRIES: usize = 4;

/// The length of a run that measures latency, in seconds.
const LATENCY_RUN: f64 = 2.0;

fn main() -> Result<()> {
    let mut arguments = env::args().skip(1);
    let rounds = arguments
        .next()
        .map_or(Ok(3), |text| text.parse::<std::num::NonZeroUsize>().map(usize::from));
    let rounds = rounds.context("usage: sockets [ROUNDS] [CELL], with at least one round")?;
    let filter = arguments.next().unwrap_or_default();
    let is_chosen = |cell: &Cell| cell.to_string().contains(&filter);
    for (index, cell) in Cell::all().filter(is_chosen).enumerate() {
        if index == 0 {
            report::print_header();
        }
        let rounds: Result<Vec<_>> = (0..rounds).map(|_| round(cell)).collect();
        report::print_row(cell, &rounds?);
    }
    for (index, cell) in Cell::with_topics().filter(is_chosen).enumerate() {
        if index == 0 {
            report::print_topics_header();
        }
        let round = |_| Ok([at_full_speed::<Rumormill>(cell)?, at_full_speed::<Gossipsub>(cell)?]);
        report::print_topics_row(cell, &(0..rounds).map(round).collect::<Result<Vec<_>>>()?);
    }
    Ok(())
}

fn round(cell: Cell) -> Result<Round> {
    let ours = at_full_speed::<Rumormill>(cell)?;
    let iroh = at_full_speed::<IrohGossip>(cell)?;
    let gossipsub = at_full_speed::<Gossipsub>(cell)?;
    // Measure latency at a tenth of the best peer's lossless rate, or of ours if no peer has one.
    let best = lossless::<IrohGossip>(cell, iroh)?.max(lossless::<Gossipsub>(cell, gossipsub)?);
    let rate = if best > 0.0 { best } else { ours.rate } / 10.0;
    let count = ((rate * LATENCY_RUN) as usize).max(cell.senders);
    let p99 = [
        run::<Rumormill>(cell, count, Some(rate))?.p99,
        run::<IrohGossip>(cell, count, Some(rate))?.p99,
        run::<Gossipsub>(cell, count, Some(rate))?.p99,
    ];
    Ok(Round { full_speed: [ours, iroh, gossipsub], p99 })
}

fn at_full_speed<G: Group>(cell: Cell) -> Result<Run> {
    run::<G>(cell, cell.messages(), None)
}

/// Halves the rate of a run at full speed until no message is lost. Returns that rate, or 0.
fn lossless<G: Group>(cell: Cell, full_speed: Run) -> Result<f64> {
    let mut last = full_speed;
    for retry in 1..=RETRIES {
        if last.lost == 0 {
            break;
        }
        let count = (cell.messages() >> retry).max(cell.senders);
        last = run::<G>(cell, count, Some(last.rate / 2.0))?;
    }
    Ok(if last.lost == 0 { last.rate } else { 0.0 })
}

/// Runs on threads of its own, so that no task of an earlier run takes its time.
fn run<G: Group>(cell: Cell, count: usize, rate: Option<f64>) -> Result<Run> {
    let run = Runtime::new()?.block_on(broadcast::<G>(cell, count, rate))?;
    eprintln!("{cell}, {}: {run}", G::NAME);
    Ok(run)
}
