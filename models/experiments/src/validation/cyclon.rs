//! Validates the simulation of CYCLON against reference values. In CYCLON, each node has a *view*
//! of a few neighbours, and periodically swaps (*shuffles*) some entries with one of them. The
//! views form a graph, the *overlay*.
//!
//! The trials check the overlay's shape, how soon links to crashed nodes disappear, and how well
//! the overlay survives the removal of nodes. Ids such as A13 refer to the project's list of
//! reference values.
//!
//! Most reference values come from an independent program that runs one shuffle at a time. The
//! others come from Table 1 of the HyParView report (Leitão, Pereira and Rodrigues 2007).
//!
//! All describe overlays of at least 10,000 nodes, where results hardly vary between runs. We
//! therefore make only a few runs, and each must be within the tolerance. Some reference values
//! come without a tolerance. They get the same tolerance, in percent, as the others.
//!
//! Runs in lockstep or with unsynchronised clocks are not validated. Their in-degrees are
//! distributed differently, and there is no reference value for them.

use rumormill_engine::experiments::Point;

use super::{Row, Trial};

pub(super) fn trials() -> Vec<Trial> {
    [shape(), crash(), lengths(), convergence()].concat()
}

fn trial(nodes: u32, settings: &[(&str, f64)], runs: u64, rows: Vec<Row>) -> Trial {
    let point = Point::default().with("nodes", nodes.into());
    let point = settings.iter().fold(point, |point, &(name, value)| point.with(name, value));
    Trial { experiment: "cyclon", point, runs, quick: None, rows }
}

/// A13, A14 and A16: degrees, clustering, path lengths and connectivity after node removal. The
/// last trial uses basic shuffling, which ignores the age of entries when it picks a partner.
fn shape() -> Vec<Trial> {
    let of_paper = vec![
        Row::steady("A13", "clustering", "0.006836", "0.000205"),
        Row::steady("A13", "path", "2.60426", "0.01"),
    ];
    let enhanced = vec![
        Row::steady("A14", "deviation", "1.357", "0.1"),
        Row::steady("A14", "within-1", "0.742", "0.03"),
        Row::steady("A14", "within-2", "0.940", "0.03"),
        Row::steady("A14", "least", "14", "2"),
        Row::steady("A14", "greatest", "26", "2"),
        // The clustering coefficient is compared with two formulas, for `n` nodes with views of
        // size `c`. The reference formula, `2c / n`, assumes independent links. In CYCLON, however,
        // nearly all nodes have the same degree `2c`. That gives `(2c - 1)² / (2c n)`, which is 5 %
        // less.
        //
        // The published value in A13 shows the same effect: it is 0.0068, whereas `2c / n` is
        // 0.0070.
        Row::steady("A14", "clustering", "0.00040", "0.00002"),
        Row::steady("A14", "clustering", "0.00038", "0.000012"),
        Row::steady("A14", "path", "3.52", "0.01"),
        Row::steady("A14", "parts", "1", "0"),
        Row::steady("A16", "outside-70", "0", "0"),
        Row::steady("A16", "outside-80", "0.0001", "0.0004"),
        Row::steady("A16", "outside-90", "0.016", "0.008"),
        Row::steady("A16", "outside-95", "0.20", "0.10"),
    ];
    let simple = vec![
        Row::steady("3.2", "deviation", "3.15", "0.1"),
        Row::steady("3.2", "within-1", "0.365", "0.03"),
    ];
    vec![
        trial(10_000, &[("view", 35.0), ("length", 14.0), ("cycles", 50.0)], 4, of_paper),
        trial(100_000, &[("cycles", 40.0)], 2, enhanced),
        trial(100_000, &[("cycles", 40.0), ("simple", 1.0)], 2, simple),
    ]
}

/// A15: how fast links to dead nodes disappear after half of the nodes crash.
///
/// When a shuffle partner does not answer, the reference program removes the link at once. Our
/// protocol removes it one period later. To make the two comparable, we count such a link as
/// already removed.
fn crash() -> Vec<Trial> {
    let rows = vec![
        Row::steady("A15", "dead-10", "0.695", "0.03"),
        Row::steady("A15", "dead-20", "0.334", "0.03"),
        Row::steady("A15", "dead-30", "0.020", "0.02"),
        Row::steady("A15", "noticed", "40", "5"),
    ];
    vec![trial(100_000, &[("cycles", 40.0), ("crash", 0.5)], 2, rows)]
}

/// The spread of degrees for several shuffle lengths. Reference values for longer shuffles are left
/// out, since our messages hold at most fifteen entries.
fn lengths() -> Vec<Trial> {
    let known =
        [(3, "1.19", "0.810"), (5, "1.30", "0.769"), (8, "1.41", "0.721"), (10, "1.49", "0.699")];
    let known = known.map(|(length, deviation, share): (u32, _, _)| {
        let rows = vec![
            Row::steady("3.2", "deviation", deviation, "0.1"),
            Row::steady("3.2", "within-1", share, "0.03"),
        ];
        trial(20_000, &[("length", length.into()), ("cycles", 100.0)], 2, rows)
    });
    known.into()
}

/// Convergence from a ring in which each node knows the next twenty. The reference path length
/// after ten cycles, 12.3, is left out. It depends on how ties between equally old entries are
/// broken, which the publications do not define.
fn convergence() -> Vec<Trial> {
    let known = [(20, "3.05"), (30, "2.97")];
    let known = known.map(|(cycles, path): (u32, _)| {
        let rows = vec![Row::steady("3.2", "path", path, "0.01")];
        trial(20_000, &[("start", 2.0), ("cycles", cycles.into())], 2, rows)
    });
    known.into()
}
