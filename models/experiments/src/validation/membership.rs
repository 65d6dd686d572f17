//! Validates failure detection by SWIM, without Lifeguard's extensions. Ids such as A21 refer to
//! the project's list of reference values.

use rumormill_engine::experiments::Point;

use super::{Row, Trial};

pub(super) fn trials() -> Vec<Trial> {
    [vec![first_probe()], false_alarms().into(), copies().into()].concat()
}

fn trial(nodes: u32, runs: u64, row: Row) -> Trial {
    let point = Point::default().with("nodes", nodes.into());
    Trial { experiment: "probes", point, runs, quick: None, rows: vec![row] }
}

/// A21: the time until a crashed member is first probed. The reference formula assumes that probe
/// targets are drawn with replacement. We draw without replacement, which shortens the time by up
/// to 0.014 periods.
fn first_probe() -> Trial {
    trial(40, 1000, Row::law("A21", "first", "1.570", "0.014"))
}

/// A22: the rate of false suspicions when 5 % of the messages are lost.
fn false_alarms() -> [Trial; 2] {
    [(1.0, "0.0181", "0.0018"), (3.0, "0.00062", "0.00006")].map(|(helpers, share, tolerance)| {
        let trial = trial(100, 200, Row::law("A22", "alarms", share, tolerance));
        Trial { point: trial.point.with("helpers", helpers).with("loss", 0.05), ..trial }
    })
}

/// A23: how often a node sends each membership update.
fn copies() -> [Trial; 3] {
    [(8, "9"), (20, "12"), (54, "15")].map(|(nodes, copies)| {
        let trial = trial(nodes, 2, Row::steady("A23", "copies", copies, "0"));
        Trial { quick: Some(2), ..trial }
    })
}
