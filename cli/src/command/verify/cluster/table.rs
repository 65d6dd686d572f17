//! Prints the health of the cluster for `rumormill cluster`, with one row per *period*, the
//! interval at which nodes probe and gossip.

use super::health::{Health, Summary};
use crate::command::support::output::Output;

/// How much a table shows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Detail {
    /// The overlay's connectivity, view sizes, links to crashed nodes, and in-degrees.
    Full,
    /// How many nodes have a complete member list.
    List,
}

pub(super) struct Table {
    output: Output,
    detail: Detail,
    rows: Vec<Health>,
}

impl Table {
    pub(super) fn new(output: Output, detail: Detail) -> Self {
        output.say(match detail {
            Detail::List => "   period   nodes with a correct list   members on a list",
            Detail::Full => {
                "                            neighbours              views that contain a node\n   \
                 period   connected   least  mean  most  crashed   least  mean  most   \
                 nodes in 0, 1, 2 … views"
            }
        });
        Self { output, detail, rows: Vec::new() }
    }

    pub(super) fn draw(&mut self, period: u32, health: Health) {
        let connected = format!("{} of {}", health.connected, health.alive);
        let Health { views, in_degrees, in_degree_counts, dead_links, .. } = &health;
        match self.detail {
            Detail::List => self.output.say(format_args!(
                "   {period:>6}   {:>25}   {:>17.1}",
                format!("{} of {}", health.complete, health.alive),
                1.0 + views.mean + *dead_links as f64 / health.alive.max(1) as f64
            )),
            Detail::Full => self.output.say(format_args!(
                "   {period:>6}   {connected:>9}   {}  {dead_links:>7}   {}   {}",
                range(views),
                range(in_degrees),
                histogram(in_degree_counts),
            )),
        }
        self.rows.push(health);
    }

    pub(super) fn into_rows(self) -> Vec<Health> {
        self.rows
    }
}

fn range(Summary { min, mean, max }: &Summary) -> String {
    format!("{min:>5} {mean:>5.1} {max:>5}")
}

/// Draws a histogram with one bar per in-degree, starting at 0. The last bar also includes all
/// higher in-degrees.
fn histogram(counts: &[u64]) -> String {
    const WIDTH: usize = 40;
    const HEIGHTS: [char; 9] = [' ', '▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
    let (shown, rest) = counts.split_at(counts.len().min(WIDTH));
    let mut columns = shown.to_vec();
    if let Some(last) = columns.last_mut() {
        *last += rest.iter().sum::<u64>();
    }
    let most = columns.iter().max().copied().unwrap_or(0).max(1);
    let height = |count: u64| HEIGHTS[(count * (HEIGHTS.len() as u64 - 1)).div_ceil(most) as usize];
    format!("│{}│", columns.into_iter().map(height).collect::<String>())
}
