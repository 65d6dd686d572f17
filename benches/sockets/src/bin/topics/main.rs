//! Topics and broadcast beside Zenoh and NATS. The README has the method.

mod broadcast;
mod calls;
mod options;
mod rumormill;

use anyhow::{Context, Result};
use pubsub::{Call, Contestant, Load};
use sockets::{median, median_round};

use self::options::{Measurement, Options};

static OURS: &[&Contestant] = &[
    &rumormill::PLAIN,
    &broadcast::BROADCAST,
    &rumormill::ENCRYPTED,
    &rumormill::OVER_TCP,
    &rumormill::OVER_TLS,
];
static PEERS: &[&Contestant] = &[
    #[cfg(feature = "zenoh")]
    &pubsub::zenoh::ZENOH,
    #[cfg(feature = "zenoh")]
    &pubsub::zenoh::ZENOH_TLS,
    #[cfg(feature = "nats")]
    &pubsub::nats::NATS,
];

/// The number of concurrent callers in the table of calls.
const MANY: usize = 64;

fn main() -> Result<()> {
    let options = Options::parse()?;
    options.measurements.iter().try_for_each(|measurement| match measurement {
        Measurement::Throughput => throughput(&options),
        Measurement::RoundTrip => round_trip(&options),
        Measurement::Requests => requests(&options),
        Measurement::Calls => options.nodes.iter().try_for_each(|nodes| calls(&options, *nodes)),
    })
}

fn throughput(options: &Options) -> Result<()> {
    let names = names(options);
    print_header(&format!(
        "load | messages/s: {names} | ours / best | broadcast / ours | processor µs a message: {names} | p99 in ms: {names} | lost"
    ));
    for load in options.grid() {
        let rounds = Rounds::run(options, |it| (it.throughput)(load))?;
        let rates = rounds.typical(|it| it.rate, f64::max);
        println!(
            "| {} | {} | {} | {} | {} | {} | {} |",
            describe(load),
            rates.medians(|it| *it, 0),
            cell(rates.ours_to_best(f64::max)),
            cell(rates.broadcast_to_topic()),
            rounds.medians(|it| it.processor_time.as_secs_f64() * 1e6, 2),
            rounds.medians(|it| it.latency.as_secs_f64() * 1e3, 1),
            rounds.totals(|it| it.lost),
        );
    }
    Ok(())
}

fn describe(Load { nodes, size, topics, rate, all_publish, patterns_differ, .. }: Load) -> String {
    let publishers = if all_publish { nodes } else { 1 };
    let topics = topics.map_or("new".into(), |it| it.to_string());
    let each = if patterns_differ { " for each subscriber" } else { "" };
    let rate = rate.map_or(String::new(), |it| format!(", {it}/s"));
    format!("{publishers} of {nodes}, {size} B{rate}, topics: {topics}{each}")
}

fn requests(options: &Options) -> Result<()> {
    print_header(&format!("nodes | callers | requests/s: {} | ours / best", names(options)));
    for &nodes in &options.nodes {
        for &callers in &options.callers {
            let rounds =
                Rounds::run(options, |it| (it.requests)(nodes, callers, options.duration))?;
            let rates = rounds.typical(|it| *it, f64::max);
            let ratio = cell(rates.ours_to_best(f64::max));
            println!("| {nodes} | {callers} | {} | {ratio} |", rates.medians(|it| *it, 0));
        }
    }
    Ok(())
}

fn calls(options: &Options, nodes: usize) -> Result<()> {
    let names = names(options);
    print_header(&format!(
        "call, {nodes} nodes | µs for one: {names} | best / ours | calls/s, {MANY} at once: {names} | ours / best"
    ));
    for (call, name) in Call::ALL {
        let rates = |callers| {
            let rounds =
                Rounds::run(options, |it| (it.calls)(call, nodes, callers, options.duration));
            rounds.map(|it| it.typical(|rate| rate.unwrap_or(f64::NAN), f64::max))
        };
        let one = rates(1)?;
        let many = rates(MANY)?;
        println!(
            "| {name} | {} | {} | {} | {} |",
            one.medians(|rate| 1e6 / rate, 0),
            cell(one.ours_to_best(f64::max)),
            many.medians(|rate| *rate, 0),
            cell(many.ours_to_best(f64::max)),
        );
    }
    Ok(())
}

fn round_trip(options: &Options) -> Result<()> {
    print_header(&format!("round trip in µs: {} | ours / best", names(options)));
    let rounds =
        Rounds::run(options, |it| Ok((it.round_trip)(options.duration)?.as_secs_f64() * 1e6))?;
    let times = rounds.typical(|it| *it, f64::min);
    println!("| {} | {} |", times.medians(|it| *it, 1), cell(times.ours_to_best(f64::min)));
    Ok(())
}

fn names(options: &Options) -> String {
    options.contestants.iter().map(|it| it.name).collect::<Vec<_>>().join(" | ")
}

fn print_header(columns: &str) {
    println!("\n| {columns} |\n|{}", "---|".repeat(columns.split('|').count()));
}

/// The name of each contestant, and its result in each round. A figure that a contestant lacks is NaN.
struct Rounds<T>(Vec<(&'static str, Vec<T>)>);

impl<T> Rounds<T> {
    fn run(options: &Options, measure: impl Fn(&Contestant) -> Result<T>) -> Result<Self> {
        let mut all: Vec<_> = options.contestants.iter().map(|it| (it.name, Vec::new())).collect();
        for _ in 0..options.rounds {
            for (contestant, (name, results)) in options.contestants.iter().zip(&mut all) {
                results.push(measure(contestant).context(*name)?);
            }
        }
        Ok(Self(all))
    }

    fn medians(&self, figure: fn(&T) -> f64, decimals: usize) -> String {
        let medians = self.0.iter().map(|(_, results)| median(results.iter().map(figure)));
        let text = |it: f64| if it.is_nan() { "-".into() } else { format!("{it:.decimals$}") };
        medians.map(text).collect::<Vec<_>>().join(" | ")
    }

    /// Keeps only the round in which our figure has its median ratio to the best peer's. If several of [`OURS`]
    /// have run, the first one counts.
    fn typical(&self, figure: fn(&T) -> f64, best: fn(f64, f64) -> f64) -> Rounds<f64> {
        let rounds = self.0.first().map_or(0, |(_, results)| results.len());
        let only = |round: usize| {
            Rounds(self.0.iter().map(|(name, it)| (*name, vec![figure(&it[round])])).collect())
        };
        median_round((0..rounds).map(only), |it| it.ours_to_best(best).unwrap_or(it.0[0].1[0]))
    }

    /// Names the contestants whose total is not zero.
    fn totals(&self, figure: fn(&T) -> u64) -> String {
        let named = self.0.iter().filter_map(|(name, results)| {
            let total: u64 = results.iter().map(figure).sum();
            (total > 0).then(|| format!("{name}: {total}"))
        });
        named.reduce(|all, next| format!("{all}, {next}")).unwrap_or("0".into())
    }
}

/// The ratios within a single round.
impl Rounds<f64> {
    fn figure_of(&self, contestant: &Contestant) -> Option<f64> {
        let (_, figures) = self.0.iter().find(|(name, _)| *name == contestant.name)?;
        Some(figures[0]).filter(|it| !it.is_nan())
    }

    fn ours_to_best(&self, best: fn(f64, f64) -> f64) -> Option<f64> {
        let ours = OURS.iter().find_map(|it| self.figure_of(it))?;
        Some(ours / PEERS.iter().filter_map(|it| self.figure_of(it)).reduce(best)?)
    }

    fn broadcast_to_topic(&self) -> Option<f64> {
        Some(self.figure_of(&broadcast::BROADCAST)? / self.figure_of(&rumormill::PLAIN)?)
    }
}

fn cell(ratio: Option<f64>) -> String {
    ratio.map_or("-".into(), |it| format!("{it:.2}"))
}
