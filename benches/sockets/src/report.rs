//! Prints the medians of the rounds as a table.

use std::time::Duration;

use sockets::median;

use crate::group::{Cell, Run};

/// The results of one round, in the order rumormill, iroh-gossip, gossipsub.
pub struct Round {
    pub full_speed: [Run; 3],
    /// The 99th percentile of the latency, at a tenth of the best peer's lossless rate.
    pub p99: [Duration; 3],
}

pub fn print_header() {
    println!(
        "| | messages/s: ours | iroh | gossipsub | ours / best | p99 in ms: ours | iroh | gossipsub |"
    );
    println!("|---|---|---|---|---|---|---|---|");
}

/// Prints the medians. The ratio is taken within a round, since other work slows down all sides of it.
pub fn print_row(cell: Cell, rounds: &[Round]) {
    let median = |figure: &dyn Fn(&Round) -> f64| median(rounds.iter().map(figure));
    let rates = [0, 1, 2].map(|it| median_rate(rounds.iter().map(|round| round.full_speed[it])));
    let p99 =
        [0, 1, 2].map(|it| format!("{:.1}", median(&|round| round.p99[it].as_secs_f64() * 1e3)));
    let ratio = median(&|round| {
        let [ours, iroh, gossipsub] = round.full_speed;
        ours.rate / iroh.rate.max(gossipsub.rate)
    });
    println!("| {cell} | {} | {ratio:.1} | {} |", rates.join(" | "), p99.join(" | "));
}

pub fn print_topics_header() {
    println!("\n| | messages/s: ours | gossipsub | ratio |");
    println!("|---|---|---|---|");
}

/// A round has the runs at full speed of rumormill and of gossipsub.
pub fn print_topics_row(cell: Cell, rounds: &[[Run; 2]]) {
    let [ours, theirs] = [0, 1].map(|it| median_rate(rounds.iter().map(|runs| runs[it])));
    let ratio = median(rounds.iter().map(|[ours, theirs]| ours.rate / theirs.rate));
    println!("| {cell} | {ours} | {theirs} | {ratio:.1} |");
}

/// The median rate of the runs, marked with † if any of them lost messages.
fn median_rate(mut runs: impl Iterator<Item = Run> + Clone) -> String {
    let rate = median(runs.clone().map(|run| run.rate));
    let mark = if runs.any(|run| run.lost > 0) { " †" } else { "" };
    format!("{rate:.0}{mark}")
}
