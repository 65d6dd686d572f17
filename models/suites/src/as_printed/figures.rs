//! Compares the formulas of "Gossip based dissemination" with the exact values of push gossip in
//! lockstep rounds.

use rumormill_protocols::analysis::lockstep::Lockstep;
use rumormill_protocols::analysis::{Group, Refused, Targets};
use rumormill_protocols::protocols::periodic_gossip::Mode;
use serde::Serialize;

use super::dissemination::{decrease, half_life, load, uninfected, until_99_percent};

/// A value from a printed formula, and the exact value.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct Figure {
    /// A description of the quantity.
    pub about: String,
    /// The value of the printed formula.
    pub printed: f64,
    /// The value from the exact Markov chain.
    pub exact: f64,
    /// The expected ratio of the exact to the printed value, to two decimals.
    pub claimed: f64,
}

impl Figure {
    /// Returns the ratio of the exact to the printed value.
    #[must_use]
    pub fn times(&self) -> f64 {
        self.exact / self.printed
    }

    /// Returns whether the ratio of the exact to the printed value matches
    /// [`claimed`](Self::claimed).
    #[must_use]
    pub fn holds(&self) -> bool {
        (self.times() - self.claimed).abs() <= 0.005
    }
}

/// The number of rounds to compute. Truncating here affects no printed digit, even for 1,000 nodes.
const ROUNDS: u32 = 200;

/// Computes all comparisons.
///
/// # Errors
/// Never for these cluster sizes.
pub fn figures() -> Result<Vec<Figure>, Refused> {
    let mut all = Vec::new();
    for (nodes, fanout, half, most) in [
        (100, 1, 1.51, 1.23),
        (100, 2, 1.82, 1.49),
        (100, 3, 2.49, 1.71),
        (1000, 1, 1.45, 1.31),
        (1000, 2, 2.00, 1.57),
        (1000, 3, 2.17, 1.83),
    ] {
        all.push(rounds_until_half(nodes, fanout, half)?);
        all.push(rounds_until_99_percent(nodes, fanout, most)?);
    }
    all.push(still_uninfected(100, 1, 5, 1.83)?);
    for (fanout, uninfected, times) in [(1, 9, 1.11), (2, 9, 1.11), (2, 5, 0.72), (2, 1, 0.50)] {
        all.push(fewer_after_a_round(10, fanout, uninfected, times)?);
    }
    for (round, times) in [(1, 1.0), (7, 43.89), (30, 100.0)] {
        all.push(received_in_round(100, 1, round, times)?);
    }
    Ok(all)
}

fn rounds_until_half(nodes: u32, fanout: u32, claimed: f64) -> Result<Figure, Refused> {
    let about = format!("rounds until half of {nodes} know, fanout {fanout}");
    let exact = rounds_until(nodes, fanout, nodes.div_ceil(2))?;
    Ok(Figure { about, printed: half_life(nodes, fanout), exact, claimed })
}

fn rounds_until_99_percent(nodes: u32, fanout: u32, claimed: f64) -> Result<Figure, Refused> {
    let about = format!("rounds until 99 % of {nodes} know, fanout {fanout}");
    let exact = rounds_until(nodes, fanout, (nodes * 99).div_ceil(100))?;
    Ok(Figure { about, printed: until_99_percent(nodes, fanout), exact, claimed })
}

fn still_uninfected(nodes: u32, fanout: u32, rounds: u32, claimed: f64) -> Result<Figure, Refused> {
    let about = format!("share of {nodes} that do not know after {rounds} rounds, fanout {fanout}");
    let exact = 1.0 - mean_after(nodes, fanout, rounds)? / f64::from(nodes);
    Ok(Figure { about, printed: uninfected(nodes, fanout, rounds), exact, claimed })
}

fn fewer_after_a_round(
    nodes: u32,
    fanout: u32,
    uninfected: u32,
    claimed: f64,
) -> Result<Figure, Refused> {
    let about = format!(
        "nodes informed in a round, of {uninfected} uninformed among {nodes}, fanout {fanout}"
    );
    let infected = nodes - uninfected;
    let after = chain(nodes, fanout)?.transitions(infected as usize);
    let exact = after.map_or(0.0, |after| after.mean() - f64::from(infected));
    Ok(Figure { about, printed: decrease(nodes, fanout, uninfected), exact, claimed })
}

/// Compares the expected number of messages that a node receives in `round`. The exact value is
/// `fanout` times the share of informed nodes.
fn received_in_round(nodes: u32, fanout: u32, round: u32, claimed: f64) -> Result<Figure, Refused> {
    let about = format!("messages that one of {nodes} receives in round {round}, fanout {fanout}");
    let informed = mean_after(nodes, fanout, round - 1)?;
    let exact = f64::from(fanout) * informed / f64::from(nodes);
    Ok(Figure { about, printed: load(nodes, fanout), exact, claimed })
}

fn chain(nodes: u32, fanout: u32) -> Result<Lockstep<f64>, Refused> {
    let targets = Targets::fixed(fanout as usize)?;
    Lockstep::new(Mode::Push, &Group { size: nodes, crashed: 0, targets, loss: 0.0 })
}

fn rounds_until(nodes: u32, fanout: u32, informed: u32) -> Result<f64, Refused> {
    Ok(chain(nodes, fanout)?.expected_rounds(informed as usize, ROUNDS).at_least)
}

/// The expected number of informed nodes after `rounds` rounds.
fn mean_after(nodes: u32, fanout: u32, rounds: u32) -> Result<f64, Refused> {
    let after = chain(nodes, fanout)?.rounds().nth(rounds as usize);
    Ok(after.map_or(0.0, |after| after.mean()))
}
