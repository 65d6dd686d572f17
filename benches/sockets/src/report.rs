//! Prints a table of the rounds: the rates of the round with the median ratio, and the median latencies.

use std::time::Duration;

use sockets::{median, median_round};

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

pub fn print_row(cell: Cell, rounds: &[Round]) {
    let ratio = |round: &&Round| {
        let [ours, iroh, gossipsub] = round.full_speed;
        ours.rate / iroh.rate.max(gossipsub.rate)
    };
    let typical = median_round(rounds.iter(), ratio);
    let runs = |it: usize| rounds.iter().map(move |round| round.full_speed[it]);
    let rates = [0, 1, 2].map(|it| marked_rate(typical.full_speed[it], runs(it)));
    let p99 = |it: usize| median(rounds.iter().map(|round| round.p99[it].as_secs_f64() * 1e3));
    let p99 = [0, 1, 2].map(|it| format!("{:.1}", p99(it)));
    println!("| {cell} | {} | {:.1} | {} |", rates.join(" | "), ratio(&typical), p99.join(" | "));
}

pub fn print_topics_header() {
    println!("\n| | messages/s: ours | gossipsub | ratio |");
    println!("|---|---|---|---|");
}

/// A round has the runs at full speed of rumormill and of gossipsub.
pub fn print_topics_row(cell: Cell, rounds: &[[Run; 2]]) {
    let ratio = |runs: &&[Run; 2]| runs[0].rate / runs[1].rate;
    let typical = median_round(rounds.iter(), ratio);
    let [ours, theirs] =
        [0, 1].map(|it| marked_rate(typical[it], rounds.iter().map(|runs| runs[it])));
    println!("| {cell} | {ours} | {theirs} | {:.1} |", ratio(&typical));
}

/// The rate of one run, marked with † if any of the contestant's runs has lost messages.
fn marked_rate(run: Run, mut all: impl Iterator<Item = Run>) -> String {
    let mark = if all.any(|run| run.lost > 0) { " †" } else { "" };
    format!("{:.0}{mark}", run.rate)
}
