//! Plots the probability that a goal, such as "every node delivers the message", is reached by the
//! end of each gossip round.

use maud::{Markup, PreEscaped, html};
use rumormill_engine::exact::Extremes;
use rumormill_engine::plot::{Axis, DataPoint, Plot, Series, Shape};
use rumormill_suites::{ByRound, Goal};

/// Draws a band from the minimum to the maximum probability over all schedulers, and a line for the
/// uniformly random scheduler. Draws nothing if there are fewer than two rounds, or if a
/// probability is unknown.
pub(super) fn by_round(goal: &Goal) -> Markup {
    let spots: Option<Vec<_>> = goal.by_round.iter().map(spot).collect();
    html! {
        @if let Some(spots) = spots.filter(|spots| spots.len() > 1) {
            figure.chart { (PreEscaped(plot(spots).svg())) }
        }
    }
}

fn spot(by: &ByRound) -> Option<DataPoint> {
    let Extremes { least, uniform, greatest, .. } = &by.probability;
    let (low, high) = (least.approximately()?, greatest.approximately()?);
    Some(DataPoint { x: by.round as f64, middle: uniform.approximately()?, low, high })
}

fn plot(spots: Vec<DataPoint>) -> Plot {
    let makes_no_difference = spots.iter().all(|spot| spot.low == spot.high);
    Plot {
        title: "Probability by the end of each round".into(),
        subtitle: match makes_no_difference {
            true => "for every scheduler".into(),
            false => "uniform, between least and greatest".into(),
        },
        x: Axis::linear("round", ""),
        y: Axis::linear("probability", "").including([0.0, 1.0]),
        series: vec![Series { name: "probability".into(), shape: Shape::Curve(spots) }],
    }
}
