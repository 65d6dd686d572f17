//! The command line.

use std::env;
use std::ops::RangeInclusive;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use pubsub::{Contestant, Load};

use crate::{OURS, PEERS};

const DEFAULTS: &str = "
  --measure throughput,round-trip,requests
  --nodes 5
  --sizes 64,1000,100000
  --topics 1,100,new
  --rates full
  --publishers one
  --patterns same
  --callers 1,64
  --rounds 3
  --seconds 1";

#[derive(Clone, Copy)]
pub enum Measurement {
    Throughput,
    RoundTrip,
    Requests,
    Calls,
}

#[derive(Default)]
pub struct Options {
    pub contestants: Vec<&'static Contestant>,
    pub measurements: Vec<Measurement>,
    pub nodes: Vec<usize>,
    sizes: Vec<usize>,
    topics: Vec<Option<usize>>,
    rates: Vec<Option<usize>>,
    all_publish: Vec<bool>,
    patterns_differ: Vec<bool>,
    pub callers: Vec<usize>,
    pub rounds: usize,
    pub duration: Duration,
}

impl Options {
    pub fn parse() -> Result<Self> {
        let mut options = Self { contestants: [OURS, PEERS].concat(), ..Self::default() };
        // Two contestants run only if named. Concurrent requests break Zenoh's link over TLS, and
        // broadcast has neither requests nor topics.
        options.contestants.retain(|it| !["zenoh-tls", "broadcast"].contains(&it.name));
        let mut arguments =
            DEFAULTS.split_whitespace().map(String::from).chain(env::args().skip(1));
        while let Some(flag) = arguments.next() {
            let value = arguments.next().unwrap_or_default();
            options
                .set(&flag, &value)
                .with_context(|| format!("invalid option: {flag} {value}"))?;
        }
        Ok(options)
    }

    /// The loads for every combination of the options.
    pub fn grid(&self) -> Vec<Load> {
        let grid = [Load { duration: self.duration, ..Load::default() }];
        let grid = vary(&grid, &self.nodes, |load, nodes| Load { nodes, ..load });
        let grid = vary(&grid, &self.all_publish, |load, all_publish| Load { all_publish, ..load });
        let grid =
            vary(&grid, &self.patterns_differ, |load, it| Load { patterns_differ: it, ..load });
        let grid = vary(&grid, &self.rates, |load, rate| Load { rate, ..load });
        let grid = vary(&grid, &self.sizes, |load, size| Load { size, ..load });
        vary(&grid, &self.topics, |load, topics| Load { topics, ..load })
    }

    fn set(&mut self, flag: &str, value: &str) -> Result<()> {
        match flag {
            "--contestants" => self.contestants = list(value, contestant)?,
            "--measure" => self.measurements = list(value, measurement)?,
            "--nodes" => self.nodes = list(value, |it| number(it, 2..=1000))?,
            "--sizes" => self.sizes = list(value, |it| number(it, 1..=1 << 20))?,
            "--topics" => self.topics = list(value, |it| number_or("new", it, 1..=100_000))?,
            "--rates" => self.rates = list(value, |it| number_or("full", it, 1000..=10_000_000))?,
            "--publishers" => self.all_publish = list(value, |it| is_second(["one", "all"], it))?,
            "--patterns" => {
                self.patterns_differ = list(value, |it| is_second(["same", "different"], it))?
            }
            "--callers" => self.callers = list(value, |it| number(it, 1..=1000))?,
            "--rounds" => self.rounds = number(value, 1..=1000)?,
            "--seconds" => self.duration = Duration::try_from_secs_f64(value.parse()?)?,
            _ => bail!("the options are --contestants and these, with their defaults:{DEFAULTS}"),
        }
        Ok(())
    }
}

fn vary<T: Copy>(grid: &[Load], values: &[T], set: fn(Load, T) -> Load) -> Vec<Load> {
    grid.iter().flat_map(|load| values.iter().map(|value| set(*load, *value))).collect()
}

fn list<T>(text: &str, item: impl Fn(&str) -> Result<T>) -> Result<Vec<T>> {
    text.split(',').map(item).collect()
}

fn number(text: &str, range: RangeInclusive<usize>) -> Result<usize> {
    let number = text.parse().ok().filter(|it| range.contains(it));
    number.with_context(|| format!("expected a number in {range:?}"))
}

fn number_or(word: &str, text: &str, range: RangeInclusive<usize>) -> Result<Option<usize>> {
    (text != word).then(|| number(text, range)).transpose()
}

fn is_second(words: [&str; 2], text: &str) -> Result<bool> {
    words
        .contains(&text)
        .then_some(text == words[1])
        .with_context(|| format!("expected {}", words.join(" or ")))
}

fn contestant(name: &str) -> Result<&'static Contestant> {
    let contestant = OURS.iter().chain(PEERS).copied().find(|it| it.name == name);
    contestant.context(
        "expected ours, broadcast, encrypted, tcp, tls, or with their features zenoh, zenoh-tls or nats",
    )
}

fn measurement(name: &str) -> Result<Measurement> {
    match name {
        "throughput" => Ok(Measurement::Throughput),
        "round-trip" => Ok(Measurement::RoundTrip),
        "requests" => Ok(Measurement::Requests),
        "calls" => Ok(Measurement::Calls),
        _ => bail!("expected throughput, round-trip, requests or calls"),
    }
}
