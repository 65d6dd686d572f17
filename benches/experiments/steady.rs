//! Throughput stability beside degraded members, in simulated time: the same figures on every machine.
//!
//! An argument selects the rows whose name contains it. The argument `plot` draws
//! `docs/steady.svg` instead.

use std::{env, fs, io};

use rumormill_core::cluster::Config;
use rumormill_engine::plot::{Axis, DataPoint, Plot, Series, Shape};
use rumormill_testbed::load::Service;
use rumormill_testbed::steady::{Case, Fault};

const PLOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/steady.svg");

/// The size of the cluster in the plot. It is large enough for relays.
const PLOTTED: usize = 12;

fn main() -> io::Result<()> {
    let filter = env::args().skip(1).find(|it| !it.starts_with('-')).unwrap_or_default();
    if filter == "plot" {
        return fs::write(PLOT, plot().svg());
    }
    for case in cases().into_iter().filter(|it| it.to_string().contains(&filter)) {
        println!("{case}: {}", case.run(Config::default()));
    }
    Ok(())
}

fn cases() -> Vec<Case> {
    let mut cases = Vec::new();
    for service in [Service::Map, Service::Broadcast, Service::Topic] {
        for nodes in [8, 24, 64] {
            cases.extend(Fault::ALL.map(|fault| Case::new(service, nodes, fault)));
        }
        let usual = Case::new(service, 24, Fault::Slow);
        cases.push(Case { rate: 1000, length: 210, ..usual });
        cases.push(Case { rate: 1, length: 1_000_000, seconds: 60, ..usual });
        cases.push(Case { rate: 300, seconds: 30, ..usual });
    }
    cases.retain(|it| it.service != Service::Map || it.fault != Fault::Reader);
    cases
}

fn plot() -> Plot {
    Plot {
        title: "Throughput beside degraded members".into(),
        subtitle: format!(
            "One of {PLOTTED} nodes offers 210 kB/s for two minutes; a degraded member has 256 kbit/s"
        ),
        x: Axis::linear("degraded members", "% of the cluster"),
        y: Axis::linear("rate at the healthy members", "%").including([0.0, 100.0]),
        series: vec![
            series("topic that skips", Service::Topic, true),
            series("broadcast that skips", Service::Broadcast, true),
            series("map", Service::Map, false),
            series("topic that waits", Service::Topic, false),
            series("broadcast that waits", Service::Broadcast, false),
        ],
    }
}

fn series(name: &str, service: Service, skips: bool) -> Series {
    let point = |degraded| {
        let case =
            Case { skips, degraded, seconds: 120, ..Case::new(service, PLOTTED, Fault::Slow) };
        let figures = case.run(Config::default());
        println!("{name}: {case}: {figures}");
        let rate = 100.0 * figures.share;
        DataPoint {
            x: 100.0 * degraded as f64 / PLOTTED as f64,
            middle: rate,
            low: rate,
            high: rate,
        }
    };
    Series { name: name.into(), shape: Shape::Marks([0, 1, 3, 5, 6, 9].map(point).into()) }
}
