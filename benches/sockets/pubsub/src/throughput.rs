//! Nodes publish, at full speed or in a burst every millisecond, and the others count.
//!
//! A publisher reads the clock and the counters only between bursts.

use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{array, fs, process};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use tokio::task::JoinSet;
use tokio::time::{interval, sleep};

use crate::counter::PAYLOADS;
use crate::{Counter, Group, Load, Publisher, SETTLING};

const WARM_UP: Duration = Duration::from_millis(200);

#[derive(Clone, Copy)]
pub struct Throughput {
    /// The messages that a subscriber receives in a second.
    pub rate: f64,
    /// The 99th percentile of the time from the start of a burst until a subscriber has all of it.
    pub latency: Duration,
    /// The processor time of all nodes and the server to deliver one message to every subscriber.
    pub processor_time: Duration,
    /// The number of lost messages, summed over the subscribers.
    pub lost: u64,
}

/// The messages of one node.
struct Stream<P: Publisher> {
    load: Load,
    /// For each pattern, its topics.
    publishers: Vec<Vec<P>>,
    payloads: [P::Payload; PAYLOADS as usize],
    subscribers: Vec<Arc<Counter>>,
    burst: u64,
    /// When each burst began.
    departures: Vec<Instant>,
}

impl<P: Publisher> Stream<P> {
    async fn open(group: &impl Group<Publisher = P>, from: usize, load: Load) -> Result<Self> {
        let longest = (250_000 / load.size).next_power_of_two().min(1024);
        let burst = load.rate.map_or(longest, |rate| rate / 1000) as u64;
        let patterns = if load.patterns_differ { load.nodes - 1 } else { 1 };
        let prefix = |index: usize| format!("p{from}s{}", index % patterns);
        let (mut publishers, mut subscribers) = (Vec::new(), Vec::new());
        for (index, node) in (0..load.nodes).filter(|node| *node != from).enumerate() {
            let counter = Arc::new(Counter::new(load.size, burst));
            let last = if load.topics == Some(1) { "0" } else { "*" };
            group
                .count(from, node, &format!("{}.{last}", prefix(index)), Arc::clone(&counter))
                .await?;
            subscribers.push(counter);
        }
        for prefix in (0..patterns).map(prefix) {
            let mut topics = Vec::new();
            for number in 0..load.topics.unwrap_or(1) {
                let topic = load.topics.map_or(prefix.clone(), |_| format!("{prefix}.{number}"));
                topics.push(group.publisher(from, &topic).await?);
            }
            publishers.push(topics);
        }
        let payloads = array::from_fn(|number| Bytes::from(vec![number as u8; load.size]).into());
        Ok(Self { load, publishers, payloads, subscribers, burst, departures: Vec::new() })
    }

    fn sent(&self) -> u64 {
        self.burst * self.departures.len() as u64
    }

    /// Publishes for a while, and waits for the last arrival.
    async fn publish(mut self, duration: Duration) -> Result<Self> {
        let (start, mut ticks) = (Instant::now(), interval(Duration::from_millis(1)));
        loop {
            if self.load.rate.is_some() {
                ticks.tick().await;
            }
            self.publish_burst().await?;
            let is_over = start.elapsed() >= duration;
            let ahead = if is_over { 0 } else { P::window(self.load.size) };
            let (due, mut is_complete) = (self.sent().saturating_sub(ahead), true);
            for subscriber in &self.subscribers {
                is_complete = is_complete && subscriber.reach(due).await;
            }
            if is_over || !is_complete {
                return Ok(self);
            }
        }
    }

    async fn publish_burst(&mut self) -> Result<()> {
        self.departures.push(Instant::now());
        for number in self.sent() - self.burst..self.sent() {
            for topics in &mut self.publishers {
                let payload = self.payloads[(number % PAYLOADS) as usize].clone();
                match self.load.topics {
                    Some(count) => topics[number as usize % count].publish(payload).await?,
                    None => topics[0].publish_below(number, payload).await?,
                }
            }
        }
        Ok(())
    }

    /// The departure and the arrival of each burst at each subscriber.
    fn trips(&self) -> impl Iterator<Item = (Instant, Instant)> {
        self.subscribers.iter().flat_map(|it| self.departures.iter().copied().zip(it.arrivals()))
    }
}

async fn publish<P: Publisher>(
    streams: Vec<Stream<P>>,
    duration: Duration,
) -> Result<Vec<Stream<P>>> {
    let tasks = JoinSet::from_iter(streams.into_iter().map(|it| it.publish(duration)));
    tasks.join_all().await.into_iter().collect()
}

fn sum<P: Publisher>(streams: &[Stream<P>], figure: fn(&Counter) -> u64) -> u64 {
    streams.iter().flat_map(|it| &it.subscribers).map(|it| figure(it)).sum()
}

pub(crate) async fn measure<G: Group>(load: Load) -> Result<Throughput> {
    let (group, mut streams) = (G::start(load.nodes).await?, Vec::new());
    let others = load.nodes - 1;
    let (publishers, subscribers) =
        if load.all_publish { (load.nodes, load.nodes) } else { (1, others) };
    for node in 0..publishers {
        streams.push(Stream::open(&group, node, load).await?);
    }
    sleep(SETTLING).await;
    let worked = || -> Result<Duration> {
        group.server().into_iter().chain([process::id()]).map(processor_time).sum()
    };
    let streams = publish(streams, WARM_UP).await?;
    let (warm, worked_before, start) =
        (sum(&streams, Counter::received), worked()?, Instant::now());
    let streams = publish(streams, load.duration).await?;
    let (received, worked) = (sum(&streams, Counter::received), worked()? - worked_before);

    let sent = streams.iter().map(Stream::sent).sum::<u64>() * others as u64;
    let lost = sent.checked_sub(received).context("duplicates arrived")?;
    let unexpected = sum(&streams, Counter::unexpected);
    ensure!(lost > 0 || unexpected == 0, "{unexpected} messages were out of order or damaged");
    let trips = Vec::from_iter(streams.iter().flat_map(Stream::trips).filter(|it| it.0 >= start));
    let end = trips.iter().map(|it| it.1).max().context("nothing arrived")?;
    let mut latencies = Vec::from_iter(trips.iter().map(|it| it.1 - it.0));
    latencies.sort_unstable();
    drop(streams);
    group.close().await?;
    let deliveries = (received - warm) as f64;
    Ok(Throughput {
        rate: deliveries / subscribers as f64 / (end - start).as_secs_f64(),
        latency: latencies[latencies.len() * 99 / 100],
        processor_time: worked.div_f64(deliveries / others as f64),
        lost,
    })
}

/// The user and system time of a process in steps of 10 ms, including the threads that have ended.
fn processor_time(process: u32) -> Result<Duration> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat"))?;
    let (_, fields) = stat.rsplit_once(") ").context("the stat of a process lacks its name")?;
    let times = fields.split(' ').skip(11).take(2);
    times.map(|ticks| Ok(Duration::from_millis(10 * ticks.parse::<u64>()?))).sum()
}
