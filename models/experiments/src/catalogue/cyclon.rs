//! The catalogue entries for the experiments on CYCLON, a peer sampling protocol.
//!
//! Each entry declares the parameters that `rumormill simulate` accepts, and builds the experiment
//! from their values.

use rumormill_engine::experiments::Parameter;
use rumormill_protocols::protocols::cyclon::{MAX_LENGTH, Mode};

use super::{BuiltinExperiment, CRASH, Settings, VIEW, in_millionths, latency, nodes, switch};
use crate::{Cyclon, Start, Turns};

/// The number of latency units in a period: [`Turns::Unsynchronised`] takes its latency in
/// thousandths of a period.
const LATENCIES: u32 = 1000;

pub(super) fn all() -> Vec<BuiltinExperiment> {
    vec![
        cyclon("cyclon", "CYCLON shuffles views in sequential exchanges", vec![], |_| {
            Turns::Sequential
        }),
        cyclon(
            "cyclon-lockstep",
            "as `cyclon`, but all exchanges of a cycle begin at once",
            vec![],
            |_| Turns::Lockstep,
        ),
        cyclon(
            "cyclon-clocks",
            "as `cyclon`, but in periods that are not synchronised",
            vec![latency(LATENCIES)],
            |settings| {
                let parts = f64::from(LATENCIES);
                let latency = (settings.number("latency") * parts).round() as u32;
                Turns::Unsynchronised { latency }
            },
        ),
    ]
}

fn cyclon(
    name: &'static str,
    about: &'static str,
    further: Vec<Parameter>,
    turns: fn(&Settings<'_>) -> Turns,
) -> BuiltinExperiment {
    let mut parameters = vec![
        nodes(1_000_000),
        VIEW,
        Parameter::whole(
            "length",
            "the maximum number of entries in a message",
            8,
            (1, MAX_LENGTH as u32),
        ),
        switch("simple", "the partner: the oldest neighbour (0) or a random one (1)", 0),
        Parameter::whole(
            "start",
            "the views at the start: random (0), a star (1) or a ring (2)",
            0,
            (0, 2),
        ),
        Parameter::whole(
            "cycles",
            "the number of cycles until the views are measured",
            50,
            (0, 10_000),
        ),
        CRASH,
    ];
    parameters.extend(further);
    BuiltinExperiment::new(name, about, parameters, move |settings| {
        Ok(Box::new(Cyclon {
            nodes: settings.whole("nodes"),
            view: settings.whole("view"),
            length: settings.whole("length") as u8,
            mode: if settings.whole("simple") == 1 { Mode::Simple } else { Mode::Enhanced },
            start: match settings.whole("start") {
                0 => Start::Random,
                1 => Start::Star,
                _ => Start::Ring,
            },
            turns: turns(settings),
            cycles: settings.whole("cycles"),
            crash: in_millionths(settings.number("crash")),
        }))
    })
}
