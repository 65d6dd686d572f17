//! Validates three methods of size estimation: averaging, Sample & Collide, and random tours. Ids
//! such as A17 refer to the project's list of reference values.
//!
//! Averaging is compared with the convergence factors for large clusters of Jelasity, Montresor and
//! Babaoglu (2005), with tolerances for 100,000 nodes. Sample & Collide is compared with an ideal
//! sampler, whose relative error is `1/sqrt(collisions)`.

use rumormill_engine::experiments::Point;

use super::{Row, Trial};

pub(super) fn trials() -> Vec<Trial> {
    [averaging().into(), sampling(), vec![tours()]].concat()
}

/// A17: the factor by which a cycle of averaging reduces the variance, for three orders of
/// exchanges. The mean must not drift.
fn averaging() -> [Trial; 3] {
    let known = [(0.0, "0.303265", "0.005"), (1.0, "0.367879", "0.01"), (2.0, "0.25", "0.005")];
    known.map(|(order, factor, tolerance)| Trial {
        experiment: "averaging",
        point: Point::default().with("nodes", 100_000.0).with("order", order),
        runs: 2,
        quick: None,
        rows: vec![
            Row::steady("A17", "factor", factor, tolerance),
            Row::steady("A17", "drift", "0", "0"),
        ],
    })
}

/// A18: Sample & Collide. The mean estimate must be within 2 % of the true size. The standard
/// deviation may differ from theory by 10 %, and so the variance by 20 %.
fn sampling() -> Vec<Trial> {
    let known = [(100.0, "0.0100", "0.0020", "1.034"), (200.0, "0.0050", "0.0010", "1.050")];
    let known = known.map(|(collisions, square, tolerance, simple)| Trial {
        experiment: "sampling",
        point: Point::default().with("nodes", 20_000.0).with("collisions", collisions),
        runs: 400,
        quick: None,
        rows: vec![
            Row::law("A18", "likely", "1.000", "0.02"),
            Row::law("A18", "square", square, tolerance),
            Row::law("A18", "simple", simple, "0.02"),
        ],
    });
    known.into()
}

/// A19: random tours. The mean estimate and the mean tour length are divided by their theoretical
/// values, so both must be 1. The estimate's relative standard deviation must be 1.09 ± 10 %, which
/// is checked as a variance of 1.19 ± 20 %.
fn tours() -> Trial {
    Trial {
        experiment: "tours",
        point: Point::default().with("nodes", 20_000.0),
        runs: 2000,
        quick: None,
        rows: vec![
            Row::law("A19", "estimate", "1.000", "0.0005"),
            Row::law("A19", "length", "1.000", "0.0005"),
            Row::law("A19", "square", "1.19", "0.24"),
        ],
    }
}
