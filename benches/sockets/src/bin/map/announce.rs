//! Each node overwrites one key with 100 bytes each second, as if it announced its load.

use std::process;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context, Result};
use rumormill::cluster::Cluster;
use sockets::counters::{Traffic, processor_time};
use tokio::time::{Instant, sleep_until};

use crate::compare::run;
use crate::entry;
use crate::replica::{self, Chitchat, Replica, Timing};

const SECOND: Duration = Duration::from_secs(1);
const INTERVAL: Duration = Duration::from_millis(500);

/// The seconds before the measurement, of the measurement, and for its last announcements to arrive.
const WARM_UP: usize = 15;
const WINDOW: usize = 30;
const DRAIN: usize = 10;

/// A value begins with the number of its announcement, in this many digits.
const DIGITS: usize = 8;

pub fn print(size: usize) -> Result<()> {
    println!(
        "| {size} nodes | datagrams | kB | processor, ms | median delay, ms | p99 delay, ms |"
    );
    println!("|---|---|---|---|---|---|");
    for linger in [0, 100, 500].map(Duration::from_millis) {
        let figures =
            run::<Cluster, _>(measure::<Cluster>(size, Timing { interval: INTERVAL, linger }))?;
        println!("| rumormill, linger {linger:?} | {figures} |");
    }
    println!("| chitchat | {} |", run::<Chitchat, _>(measure::<Chitchat>(size, INTERVAL.into()))?);
    Ok(())
}

/// Returns the cells of a row. The costs are for each node and second.
async fn measure<R: Replica>(size: usize, timing: Timing) -> Result<String> {
    let nodes = replica::cluster::<R>(size, timing).await?;
    let ledger = Arc::new(Mutex::new(Ledger::new(size)));
    for (receiver, node) in nodes.iter().enumerate() {
        let ledger = Arc::clone(&ledger);
        node.watch(move |_, value| ledger.lock().expect("no panic").arrive(receiver, value)).await;
    }
    announce(&nodes, &ledger, WARM_UP).await?;
    let (before, worked) = (Traffic::until_now()?, processor_time(process::id())?);
    announce(&nodes, &ledger, WINDOW).await?;
    let (after, worked) = (Traffic::until_now()?, processor_time(process::id())? - worked);
    announce(&nodes, &ledger, DRAIN).await?;

    let node_seconds = (size * WINDOW) as f64;
    let datagrams = (after.packets - before.packets) as f64 / node_seconds;
    let kilobytes = (after.bytes - before.bytes) as f64 / node_seconds / 1e3;
    let work = 1e3 * worked.as_secs_f64() / node_seconds;
    let delays = ledger.lock().expect("no panic").percentiles([50, 99]);
    let [median, p99] =
        delays.context("an announcement has not arrived")?.map(|it| 1e3 * it.as_secs_f64());
    Ok(format!("{datagrams:.1} | {kilobytes:.1} | {work:.2} | {median:.0} | {p99:.0}"))
}

/// Lets the nodes announce in turn, for this many seconds.
async fn announce(nodes: &[impl Replica], ledger: &Mutex<Ledger>, seconds: usize) -> Result<()> {
    let mut due = Instant::now();
    for (origin, node) in nodes.iter().enumerate().cycle().take(seconds * nodes.len()) {
        let number = ledger.lock().expect("no panic").begin();
        let value = format!("{number:0DIGITS$}{}", &entry::value(number)[DIGITS..]);
        node.set(format!("load/{origin}"), value).await?;
        due += SECOND / nodes.len() as u32;
        sleep_until(due).await;
    }
    Ok(())
}

/// Records the delays of the announcements. Announcement `n` comes from node `n % size`.
struct Ledger {
    size: usize,
    begun: Vec<Instant>,
    /// For each receiver and origin, the first announcement that has not arrived.
    awaited: Vec<Vec<usize>>,
    delays: Vec<Duration>,
}

impl Ledger {
    fn new(size: usize) -> Self {
        let awaited = vec![Vec::from_iter(0..size); size];
        Self { size, begun: Vec::new(), awaited, delays: Vec::new() }
    }

    fn begin(&mut self) -> usize {
        self.begun.push(Instant::now());
        self.begun.len() - 1
    }

    /// An announcement also delivers the earlier ones that it replaces.
    fn arrive(&mut self, receiver: usize, value: &[u8]) {
        let latest: usize = String::from_utf8_lossy(&value[..DIGITS]).parse().expect("a number");
        let origin = latest % self.size;
        let window = WARM_UP * self.size..(WARM_UP + WINDOW) * self.size;
        let awaited = &mut self.awaited[receiver][origin];
        while origin != receiver && *awaited <= latest {
            if window.contains(awaited) {
                self.delays.push(self.begun[*awaited].elapsed());
            }
            *awaited += self.size;
        }
    }

    /// `None` unless each node has each announcement of the window.
    fn percentiles(&mut self, percents: [usize; 2]) -> Option<[Duration; 2]> {
        let count = WINDOW * self.size * (self.size - 1);
        self.delays.sort_unstable();
        let is_complete = count > 0 && self.delays.len() == count;
        is_complete.then(|| percents.map(|it| self.delays[(count * it).div_ceil(100) - 1]))
    }
}
