//! Validates rumor mongering among 1,000 nodes against the tables of Demers et al., "Epidemic
//! Algorithms for Replicated Database Maintenance" (1987), and against an independent program. The
//! *residue* is the share of nodes that never get the rumor, and the *traffic* is the number of
//! messages per node. The parameter k controls how soon a node stops spreading.
//!
//! A node that knows the rumor keeps contacting random peers, until it stops. With a *counter*, it
//! stops after k contacts. With a *coin*, it stops with probability 1/k after each contact. With
//! *feedback*, these rules apply only to contacts whose peer already knew the rumor. For a *blind*
//! node, they apply to every contact.
//!
//! Ids such as A8 refer to the project's list of reference values.
//!
//! We assume that a node resets its counter whenever it informs a new peer. Without this reset,
//! table 1 cannot be reproduced. The mean delays of tables 1 and 2 are left out, since no
//! interpretation of the paper reproduces them.
//!
//! The tolerances are:
//! - 0.06 for published traffic and 0.4 for published delays, or half a unit of the last digit if
//!   that is more.
//! - 15 % for the residues of table 2 with k = 4 and 5, which are sensitive to a few runs that end
//!   early.
//! - For the residues of table 3, the independent program states an error, which we use as the
//!   tolerance. Its other values are assumed to be means of 4000 runs.
//! - 3 % for the paper's two laws about push. The first says that the residue is `e^-traffic`. The
//!   second says that a blind node with a coin sends k times on average.

use rumormill_engine::experiments::Point;

use super::{Row, Trial};

/// The assumed number of runs behind the independent program's values.
const REFERENCE_RUNS: u64 = 4000;

type Digits = &'static str;

pub(super) fn trials() -> Vec<Trial> {
    [push_feedback_counter(), push_blind_coin(), pull_feedback_counter(), others()].concat()
}

fn trial(variant: &[(&str, f64)], k: u32, rows: Vec<Row>) -> Trial {
    let point = Point::default().with("nodes", 1000.0).with("k", k.into());
    let point = variant.iter().fold(point, |point, &(name, value)| point.with(name, value));
    Trial { experiment: "mongering", point, runs: 2000, quick: None, rows }
}

/// Creates rows for published values. A tolerance of `None` means half a unit of the last digit.
fn published(id: Digits, figures: [(Digits, Digits, Option<Digits>); 3]) -> Vec<Row> {
    let row = |(figure, digits, tolerance): (_, _, Option<Digits>)| {
        let row = Row::published(id, figure, digits);
        tolerance.map_or(row, |tolerance| row.give_or_take(tolerance))
    };
    figures.map(row).into()
}

fn computed(id: Digits, figures: [(Digits, Digits); 3]) -> Vec<Row> {
    figures.map(|(figure, digits)| Row::measured(id, figure, digits, REFERENCE_RUNS)).into()
}

/// The law that the residue is `e^-traffic`.
const RESIDUE_LAW: Row = Row::law("A11", "ratio", "1.00", "0.03");

/// A8: push with feedback and a counter, the paper's table 1.
fn push_feedback_counter() -> Vec<Trial> {
    let known = [
        (1, ["0.18", "1.7", "16.8"], ["0.1747", "1.744", "16.80"]),
        (2, ["0.037", "3.3", "16.9"], ["0.0369", "3.299", "16.94"]),
        (3, ["0.011", "4.5", "17.4"], ["0.0107", "4.533", "17.27"]),
        (4, ["0.0036", "5.6", "17.5"], ["0.00358", "5.636", "17.54"]),
        (5, ["0.0012", "6.7", "17.7"], ["0.00125", "6.683", "17.73"]),
    ];
    let known = known.map(|(k, [residue, traffic, last], by_others)| {
        let figures = [
            ("residue", residue, None),
            ("traffic", traffic, Some("0.06")),
            ("last", last, Some("0.4")),
        ];
        let rows = [published("A8", figures), computed("A8", named(by_others)), vec![RESIDUE_LAW]];
        let trial = trial(&[], k, rows.concat());
        if k == 2 { Trial { quick: Some(200), ..trial } } else { trial }
    });
    known.into()
}

fn named(digits: [Digits; 3]) -> [(Digits, Digits); 3] {
    let [residue, traffic, last] = digits;
    [("residue", residue), ("traffic", traffic), ("last", last)]
}

/// A9: blind push with a coin, the paper's table 2.
fn push_blind_coin() -> Vec<Trial> {
    let known = [
        (1, ["0.96", "0.04", "38"], None, ["0.960", "0.0400", "39.15"], "0.0012"),
        (2, ["0.20", "1.6", "33"], None, ["0.204", "1.592", "32.8"], "0.048"),
        (3, ["0.060", "2.8", "32"], None, ["0.0602", "2.820", "31.6"], "0.085"),
        (4, ["0.021", "3.9", "32"], Some("0.00315"), ["0.0199", "3.919", "32.1"], "0.118"),
        (5, ["0.008", "4.9", "32"], Some("0.0012"), ["0.0070", "4.966", "32.5"], "0.149"),
    ];
    let known = known.map(|(k, [residue, traffic, last], tolerance, by_others, three_percent)| {
        let least = if k == 1 { None } else { Some("0.06") };
        let figures =
            [("residue", residue, tolerance), ("traffic", traffic, least), ("last", last, None)];
        let by_others = computed("A9", named(by_others)).into_iter();
        let by_others = by_others.map(|row| match row.figure {
            // The reference is a range, from 38.7 to 39.6.
            "last" if k == 1 => row.give_or_take("0.45"),
            _ => row,
        });
        let laws = vec![RESIDUE_LAW, Row::law("A11", "surplus", "0.000", three_percent)];
        let rows = [published("A9", figures), by_others.collect(), laws];
        trial(&[("blind", 1.0), ("coin", 1.0)], k, rows.concat())
    });
    known.into()
}

/// A10: pull with feedback and a counter, the paper's table 3.
fn pull_feedback_counter() -> Vec<Trial> {
    let known = [
        (1, ["0.031", "2.7", "9.97", "17.6"], ("0.03155", "0.00006"), ["2.700", "10.14", "17.58"]),
        (
            2,
            ["0.00058", "4.5", "10.07", "15.4"],
            ("0.000576", "0.000008"),
            ["4.488", "10.06", "15.21"],
        ),
        (
            3,
            ["0.0000040", "6.1", "10.08", "14.0"],
            ("0.0000037", "0.0000006"),
            ["6.087", "10.05", "13.95"],
        ),
    ];
    let known = known.map(|(k, [residue, traffic, average, last], (theirs, error), by_others)| {
        let figures = [
            ("residue", residue, None),
            ("traffic", traffic, Some("0.06")),
            ("last", last, Some("0.4")),
        ];
        let figures_of_others = ["traffic", "average", "last"].into_iter().zip(by_others);
        let rows = [
            published("A10", figures),
            vec![Row::published("A10", "average", average).give_or_take("0.4")],
            vec![Row::measured("A10", "residue", theirs, REFERENCE_RUNS).give_or_take(error)],
            figures_of_others
                .map(|(figure, digits)| Row::measured("A10", figure, digits, REFERENCE_RUNS))
                .collect(),
        ];
        // With k = 3, nodes miss the rumor so rarely that measuring the residue needs this many
        // runs.
        Trial { runs: 10_000, ..trial(&[("pull", 1.0)], k, rows.concat()) }
    });
    known.into()
}

/// The other variants of push, without published figures.
fn others() -> Vec<Trial> {
    let feedback_coin = [
        (1, ["0.1746", "1.744", "16.8"]),
        (2, ["0.0497", "2.997", "21.3"]),
        (3, ["0.0164", "4.107", "24.3"]),
        (4, ["0.0057", "5.164", "25.6"]),
        (5, ["0.0021", "6.189", "26.3"]),
    ];
    let feedback_coin = feedback_coin.map(|(k, digits)| {
        let rows = [computed("2.3", named(digits)), vec![RESIDUE_LAW]].concat();
        trial(&[("coin", 1.0)], k, rows)
    });
    let blind_counter = [
        (1, ["0.959", "0.041", "40"]),
        (2, ["0.2025", "1.595", "24.5"]),
        (3, ["0.0595", "2.822", "20.5"]),
        (4, ["0.0198", "3.921", "19.3"]),
        (5, ["0.0070", "4.965", "18.9"]),
    ];
    let blind_counter = blind_counter.map(|(k, digits)| {
        let rows = [computed("2.3", named(digits)), vec![RESIDUE_LAW]].concat();
        trial(&[("blind", 1.0)], k, rows)
    });
    let without_reset = [
        (1, "0.1743", "1.745"),
        (2, "0.0479", "3.034"),
        (3, "0.0156", "4.151"),
        (4, "0.00554", "5.201"),
        (5, "0.00197", "6.222"),
    ];
    let without_reset = without_reset.map(|(k, residue, traffic)| {
        let figures = [("residue", residue), ("traffic", traffic)];
        let rows =
            figures.map(|(figure, digits)| Row::measured("2.3", figure, digits, REFERENCE_RUNS));
        trial(&[("reset", 0.0)], k, rows.into())
    });
    [feedback_coin, blind_counter, without_reset].concat()
}
