//! How the message spreads among the demo's nodes, beside what theory predicts.

use std::f64::consts::E;

use anyhow::Result;
use rumormill_protocols::analysis::logistic::Logistic;
use serde::Serialize;
use tokio::time::Instant;

use super::Arguments;
use super::chart::{Chart, Point};
use super::load::Load;
use super::spread::{Spread, spread};
use crate::command::support::numbers::{counted, rounded};
use crate::command::support::output::{Output, printable};

/// The theory that predicts the curve.
const LAW: &str = "the logistic law for unsynchronised periods: each node has a phase of its own";

/// How the message spread.
#[derive(Serialize)]
pub(super) struct Outbreak {
    message: String,
    pub(super) nodes: u32,
    fanout: u8,
    loss: f64,
    period_ms: u32,
    seed: u64,
    law: &'static str,
    informed: usize,
    delivered_exactly_once: bool,
    /// The number of periods until half of the nodes had the message. `None` if that never
    /// happened.
    half_after: Option<f64>,
    /// After how many periods half of the nodes are informed according to the logistic law.
    half_predicted_after: f64,
    /// The number of periods until all nodes had the message. `None` if that never happened.
    all_after: Option<f64>,
    curve: Vec<Point>,
    load: Load,
}

/// Runs the nodes until one period after all have the message. Returns the results and the nodes'
/// traces.
pub(super) async fn watch(
    output: Output,
    arguments: &Arguments,
) -> Result<(Outbreak, Vec<Vec<u8>>)> {
    let theory = arguments.theory();
    introduce(output, arguments);
    let mut chart = Chart::new(output, theory, arguments.nodes);
    let drawn = |periods, informed| chart.draw(periods, informed);
    let spread = spread(arguments, drawn).await?;
    let outbreak = Outbreak::of(arguments, &theory, &spread, chart.into_points());
    outbreak.say(output, &theory);
    let traces = spread.nodes.into_iter().filter_map(|node| node.trace).collect();
    Ok((outbreak, traces))
}

fn introduce(output: Output, arguments: &Arguments) {
    let Arguments { nodes, message, fanout, loss, period_ms, .. } = arguments;
    let others = counted((*fanout).into(), "other", "others");
    output.say(format_args!(
        "   {nodes} nodes exchange UDP datagrams on this host. The first node broadcasts:\n   \
         \"{}\"\n   \
         Every {period_ms} ms, each node that has the message sends it to {others}.\n   \
         {loss} % of the datagrams are dropped on purpose.\n",
        printable(message)
    ));
}

/// Estimates by how many periods a single run typically deviates from the prediction. The deviation
/// arises at the start, while the number of informed nodes is small and grows exponentially. The
/// deviation roughly equals the time in which that number grows by a factor of e.
fn scatter(theory: &Logistic) -> f64 {
    theory.periods_until(E / (1.0 + E)) - theory.periods_until(0.5)
}

impl Outbreak {
    fn of(arguments: &Arguments, theory: &Logistic, spread: &Spread, curve: Vec<Point>) -> Self {
        let Spread { start, deliveries, nodes } = spread;
        let period = arguments.period().as_secs_f64();
        let periods = |end: Instant| end.duration_since(*start).as_secs_f64() / period;
        let size = arguments.nodes as usize;
        Self {
            message: arguments.message.clone(),
            nodes: arguments.nodes,
            fanout: arguments.fanout,
            loss: f64::from(arguments.loss) / 100.0,
            period_ms: arguments.period_ms,
            seed: arguments.seed,
            law: LAW,
            informed: deliveries.informed(),
            delivered_exactly_once: deliveries.exactly_once(),
            half_after: deliveries.by(size.div_ceil(2)).map(periods),
            half_predicted_after: theory.periods_until(0.5),
            all_after: deliveries.by(size).map(periods),
            curve,
            load: Load::of(nodes),
        }
    }

    fn say(&self, output: Output, theory: &Logistic) {
        let Self { half_after, all_after, half_predicted_after, nodes, .. } = self;
        if let (Some(half), Some(all)) = (half_after, all_after) {
            output.say(format_args!(
                "\n   All {nodes} nodes had it after {} periods, and half of them after {}. Theory\n   \
                 predicts {} for the half, as an average. A single run differs by about {}.\n",
                rounded(*all, 2),
                rounded(*half, 2),
                rounded(*half_predicted_after, 2),
                rounded(scatter(theory), 1),
            ));
        }
        self.load.say(output);
    }

    /// What went wrong.
    pub(super) fn failures(&self) -> Vec<String> {
        let mut failures = Vec::new();
        let uninformed = self.nodes as usize - self.informed;
        if uninformed > 0 {
            failures.push(format!("{uninformed} of {} nodes did not get the message", self.nodes));
        }
        if !self.delivered_exactly_once {
            failures.push("a node delivered the message twice, or delivered another one".into());
        }
        if self.load.should_have_lost(self.loss) {
            failures.push("no datagram was dropped, although some should have been".into());
        }
        failures
    }
}
