//! Streams on topics over a grid of sizes, rates and shapes, in simulated time: the same figures on every machine.
//!
//! An argument selects the rows whose name contains it.

use std::time::Duration;

use rumormill_testbed::grid::{Patterns, Stream};
use rumormill_testbed::load::zoned;

/// The length of the messages, their rate, and their number.
const LOADS: [(usize, Option<u32>, usize); 9] = [
    (64, Some(1000), 2000),
    (100, Some(100), 200),
    (100, Some(1000), 2000),
    (200, Some(5000), 10_000),
    (1000, Some(1000), 2000),
    (100_000, Some(10), 20),
    (64, None, 10_000),
    (1000, None, 2000),
    (100_000, None, 50),
];

const SHAPES: [(Option<usize>, Patterns); 8] = [
    (Some(1), Patterns::Same),
    (Some(100), Patterns::Same),
    (None, Patterns::Same),
    (Some(100), Patterns::Names),
    (Some(100), Patterns::Halves),
    (Some(100), Patterns::Overlapping),
    (Some(100), Patterns::Direct),
    (Some(100), Patterns::Monitored),
];

fn main() {
    let filter = std::env::args().skip(1).find(|it| !it.starts_with('-')).unwrap_or_default();
    let row = |stream: Stream, pacing| {
        let name = format!("{stream}, pacing {pacing} ms");
        let config = |node| {
            let mut config = zoned(node);
            config.pacing_interval = Duration::from_millis(pacing);
            config
        };
        if name.contains(&filter) {
            println!("{name}: {}", stream.run(config));
        }
    };
    row(Stream::STEADY, 0);
    for (topics, patterns) in SHAPES {
        let shape = Stream { topics, patterns, ..Stream::STEADY };
        for (length, rate, count) in LOADS {
            row(Stream { length, rate, count, ..shape }, 10);
        }
        row(Stream { nodes: 24, publishers: 24, count: 1000, ..shape }, 10);
    }
}
