//! Draws the chart of `rumormill demo`: how many nodes have the message after each gossip period,
//! beside what theory predicts.

use rumormill_protocols::analysis::logistic::Logistic;
use serde::Serialize;

use crate::command::support::output::Output;

const WIDTH: usize = 40;

/// A row of the chart.
#[derive(Serialize)]
pub(super) struct Point {
    /// Periods since the broadcast.
    periods: f64,
    /// The number of informed nodes.
    informed: usize,
    /// The share of the nodes that are informed.
    measured: f64,
    /// The share that theory predicts.
    predicted: f64,
}

/// A chart that grows row by row.
pub(super) struct Chart {
    output: Output,
    theory: Logistic,
    nodes: u32,
    points: Vec<Point>,
}

impl Chart {
    pub(super) fn new(output: Output, theory: Logistic, nodes: u32) -> Self {
        output.say(format_args!(
            "   period   {:<WIDTH$}   measured   expected",
            "nodes that have it (█), and expected (│)"
        ));
        Self { output, theory, nodes, points: Vec::new() }
    }

    pub(super) fn draw(&mut self, periods: u32, informed: usize) {
        let periods = f64::from(periods);
        let nodes = f64::from(self.nodes);
        let measured = informed as f64 / nodes;
        let predicted = self.theory.informed(periods);
        self.output.say(format_args!(
            "   {periods:>6}   {}   {informed:>8}   {:>8.0}",
            bar(measured, predicted),
            predicted * nodes,
        ));
        self.points.push(Point { periods, informed, measured, predicted });
    }

    pub(super) fn into_points(self) -> Vec<Point> {
        self.points
    }
}

fn bar(measured: f64, predicted: f64) -> String {
    let column = |share: f64| (share * WIDTH as f64).round() as usize;
    let filled = column(measured);
    let marked = column(predicted).min(WIDTH - 1);
    let cell = |place| match place {
        place if place == marked => '│',
        place if place < filled => '█',
        _ => '·',
    };
    (0..WIDTH).map(cell).collect()
}
