//! An in-memory network for tests, with simulated links, processes, clocks and disks.
//!
//! All of its state is behind one lock. This file has the calls by which a test changes that state.

mod directory;
mod link;
mod process;
mod socket;
mod split;

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use rumormill_contract::Epoch;
use tokio::time::Instant;

pub(crate) use self::directory::MemoryDirectory;
pub use self::link::Link;
use self::link::Shaper;
pub use self::process::NotRunning;
pub(crate) use self::process::Process;
use self::process::{Control, Status};
use self::socket::Inbox;
pub(crate) use self::socket::MemorySocket;
use self::split::Split;
use crate::system::lock;

/// The system time at which every network begins: 1 January 2026.
const BEGINNING: Duration = Duration::from_secs(1_767_225_600);

/// The cap on all configured durations, so that adding one to an `Instant` cannot overflow.
pub(crate) const LONGEST_TIME: Duration = Duration::from_secs(365 * 24 * 3600);

/// A simulated network for tests, with faults of links, processes, clocks and disks. Clones share it.
/// [`FaultTest`](crate::cluster::testing::FaultTest) injects these faults at random.
///
/// Its nodes run the same code as on sockets, with handshakes and encryption. They take their time from tokio and their
/// randomness from the network. So with [paused time](https://docs.rs/tokio/latest/tokio/time/fn.pause.html), minutes
/// pass in milliseconds, and the same seed gives the same run.
///
/// The settings of a node's link, clock and disk belong to its address. They can be made before the
/// node starts, and outlast a restart.
///
/// ```
/// # use rumormill_tokio as rumormill;
/// use rumormill::cluster::{Cluster, MemoryNetwork};
///
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let network = MemoryNetwork::new(7);
/// let a = Cluster::builder().network(&network).join().await?;
/// let b = Cluster::builder().network(&network).seed(a.address()).join().await?;
///
/// network.partition([a.address()], [b.address()]);
/// assert!(!a.send("anyone?").await?.is_met());
/// network.heal();
/// assert!(a.send("again").await?.is_met());
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct MemoryNetwork(Arc<Mutex<State>>);

#[derive(Debug)]
struct State {
    random: Xoshiro256PlusPlus,
    start: Instant,
    last_epoch: u64,
    last_port: u16,
    latency: RangeInclusive<Duration>,
    loss: f64,
    /// How many blocks and partitions separate each source from each destination.
    blocked: BTreeMap<(SocketAddr, SocketAddr), u64>,
    /// The random partitions of a fault test, by the node whose fault each is.
    splits: BTreeMap<SocketAddr, Split>,
    /// The links between pairs, by source and destination.
    paths: BTreeMap<(SocketAddr, SocketAddr), Shaper>,
    names: BTreeMap<String, Vec<SocketAddr>>,
    hosts: BTreeMap<SocketAddr, Host>,
    inboxes: BTreeMap<SocketAddr, Inbox>,
    /// Whether data directories are in `directories` instead of the file system.
    simulates_disks: bool,
    directories: BTreeMap<PathBuf, MemoryDirectory>,
    /// The application's first failure in the background: a panic, or a node that cannot start.
    first_failure: Option<String>,
    sent: u64,
    dropped: u64,
}

/// The simulated machine at an address. It outlives the nodes that run on it.
#[derive(Debug, Default)]
struct Host {
    settings: HostSettings,
    uplink: Shaper,
    downlink: Shaper,
    bytes_sent: u64,
}

/// What a test has set for an address. The default is a healthy machine.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct HostSettings {
    pub(crate) link: Link,
    /// The milliseconds by which the system clock is ahead.
    pub(crate) clock_offset: i64,
    pub(crate) disk_latency: Duration,
    pub(crate) is_disk_failing: bool,
    /// Whether half of the commits reach the disk at once, even if they then fail or never finish.
    pub(crate) has_uncertain_commits: bool,
}

impl MemoryNetwork {
    /// A network without loss, with a latency of one millisecond.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self(Arc::new(Mutex::new(State {
            random: Xoshiro256PlusPlus::seed_from_u64(seed),
            start: Instant::now(),
            last_epoch: 0,
            last_port: 10_000,
            latency: Duration::from_millis(1)..=Duration::from_millis(1),
            loss: 0.0,
            blocked: BTreeMap::new(),
            splits: BTreeMap::new(),
            paths: BTreeMap::new(),
            names: BTreeMap::new(),
            hosts: BTreeMap::new(),
            inboxes: BTreeMap::new(),
            simulates_disks: false,
            directories: BTreeMap::new(),
            first_failure: None,
            sent: 0,
            dropped: 0,
        })))
    }

    /// Delays each datagram by `latency` and a uniformly random fraction of `jitter`. Jitter reorders datagrams.
    pub fn set_latency(&self, latency: Duration, jitter: Duration) {
        let [latency, jitter] = [latency, jitter].map(|time| time.min(LONGEST_TIME));
        lock(&self.0).latency = latency..=latency + jitter;
    }

    /// Drops each datagram with this probability, clamped to the range from 0 to 1. NaN counts as 0.
    pub fn set_loss(&self, probability: f64) {
        lock(&self.0).loss = probability;
    }

    /// Sets the link that connects a node to the network. It applies to each direction separately,
    /// and all of the node's peers share its rate. `Link::default()` restores a perfect link.
    pub fn set_link(&self, node: SocketAddr, link: Link) {
        self.configure(node, |host| host.link = link);
    }

    /// Sets a further link for the datagrams from one node to another, in that direction only.
    pub fn set_path(&self, from: SocketAddr, to: SocketAddr, link: Link) {
        lock(&self.0).paths.entry((from, to)).or_default().set(link);
    }

    /// Drops all further datagrams between the two sides, in both directions.
    pub fn partition(
        &self,
        one: impl IntoIterator<Item = SocketAddr>,
        other: impl IntoIterator<Item = SocketAddr>,
    ) {
        let other: Vec<_> = other.into_iter().collect();
        for a in one {
            for &b in &other {
                self.block(a, b);
                self.block(b, a);
            }
        }
    }

    /// Drops all further datagrams in one direction.
    pub fn block(&self, from: SocketAddr, to: SocketAddr) {
        *lock(&self.0).blocked.entry((from, to)).or_default() += 1;
    }

    /// Ends all partitions and blocks. Other faults stay.
    pub fn heal(&self) {
        let mut state = lock(&self.0);
        state.blocked.clear();
        state.splits.clear();
    }

    /// Suspends a node, as `SIGSTOP` would. Its timers, commits, handlers and
    /// [spawned](crate::Cluster::spawn) tasks stand still, and up to 2,048 datagrams wait for it.
    /// Other tasks can still use its handles, but the node sends nothing until it resumes.
    ///
    /// # Errors
    /// If no node runs at this address.
    pub fn pause(&self, node: SocketAddr) -> Result<(), NotRunning> {
        self.control(node).map(|it| it.set(Status::Paused))
    }

    /// Lets a [paused](Self::pause) node continue.
    ///
    /// # Errors
    /// If no node runs at this address.
    pub fn resume(&self, node: SocketAddr) -> Result<(), NotRunning> {
        self.control(node).map(|it| it.set(Status::Running))
    }

    /// Stops a node as a power failure would. It sends nothing more, and its handlers and
    /// [spawned](crate::Cluster::spawn) tasks are dropped. Unlike with
    /// [`abort`](crate::Cluster::abort), changes whose commit has not finished are lost.
    ///
    /// When this returns, a new node can take the address and the data directory.
    ///
    /// # Errors
    /// If no node runs at this address.
    pub async fn crash(&self, node: SocketAddr) -> Result<(), NotRunning> {
        let control = self.control(node)?;
        control.set(Status::Crashed);
        control.exited.opened().await;
        Ok(())
    }

    /// Sets a node's system clock ahead by `milliseconds`. A negative value sets it back. This
    /// changes the timestamps of the node's writes. It also changes the start time (*epoch*) that
    /// identifies the node after its next restart. Timers are not affected.
    pub fn set_clock_offset(&self, node: SocketAddr, milliseconds: i64) {
        self.configure(node, |host| host.clock_offset = milliseconds);
    }

    /// Simulates [data directories](crate::cluster::ClusterBuilder::data_dir) in memory, for all
    /// nodes that start after this call. A directory is identified by its path, so a node finds its
    /// data even after restarting at another address. `data` and `./data` are the same directory, but
    /// symbolic links and `..` are not resolved.
    pub fn simulate_disks(&self) {
        lock(&self.0).simulates_disks = true;
    }

    /// Makes each commit to a node's data directory take this long, including a commit in progress.
    /// With `Duration::MAX`, the disk hangs until the next call. Default: zero.
    pub fn set_disk_latency(&self, node: SocketAddr, latency: Duration) {
        self.configure(node, |host| host.disk_latency = latency);
    }

    /// Makes the commits to a node's data directory fail, or work again. A failed commit stores nothing.
    pub fn set_disk_failing(&self, node: SocketAddr, is_failing: bool) {
        self.configure(node, |host| host.is_disk_failing = is_failing);
    }

    /// Lets a seed such as `seed.example:7101` resolve to these addresses. No other name resolves.
    pub fn set_name(&self, seed: &str, addresses: impl IntoIterator<Item = SocketAddr>) {
        let addresses = addresses.into_iter().collect();
        lock(&self.0).names.insert(seed.into(), addresses);
    }

    /// The number of datagrams that nodes have sent.
    #[must_use]
    pub fn sent(&self) -> u64 {
        lock(&self.0).sent
    }

    /// The number of datagrams that were lost or blocked, met a full queue, or had no receiver.
    #[must_use]
    pub fn dropped(&self) -> u64 {
        lock(&self.0).dropped
    }

    /// The bytes of all datagrams from this address, without IP and UDP headers. Dropped datagrams count, too.
    #[must_use]
    pub fn bytes_sent(&self, node: SocketAddr) -> u64 {
        lock(&self.0).hosts.get(&node).map_or(0, |host| host.bytes_sent)
    }

    /// Makes a node leave, as `SIGTERM` would, and waits until it has stopped.
    pub(crate) async fn terminate(&self, node: SocketAddr) -> Result<(), NotRunning> {
        let control = self.control(node)?;
        control.termination.open();
        control.exited.opened().await;
        Ok(())
    }

    /// The process that runs at this address.
    pub(crate) fn process(&self, node: SocketAddr) -> Result<Process, NotRunning> {
        Ok(Process { address: node, network: self.clone(), control: self.control(node)? })
    }

    /// Undoes one call of `block`. Other blocks and partitions of the pair stay.
    pub(crate) fn unblock(&self, from: SocketAddr, to: SocketAddr) {
        let blocked = &mut lock(&self.0).blocked;
        if let Some(count @ 2..) = blocked.remove(&(from, to)) {
            blocked.insert((from, to), count - 1);
        }
    }

    pub(crate) fn settings(&self, node: SocketAddr) -> HostSettings {
        lock(&self.0).hosts.get(&node).map(|host| host.settings).unwrap_or_default()
    }

    pub(crate) fn configure(&self, node: SocketAddr, change: impl FnOnce(&mut HostSettings)) {
        let mut state = lock(&self.0);
        // Datagrams that have reached the link already must cross it with its former settings.
        if let Some(inbox) = state.advance_downlink(node) {
            inbox.control.changed.notify_waiters();
        }
        let Host { settings, uplink, downlink, .. } = state.hosts.entry(node).or_default();
        change(settings);
        settings.disk_latency = settings.disk_latency.min(LONGEST_TIME);
        uplink.set(settings.link);
        downlink.set(settings.link);
    }

    pub(crate) fn is_running(&self, node: SocketAddr) -> bool {
        self.control(node).is_ok()
    }

    fn control(&self, node: SocketAddr) -> Result<Arc<Control>, NotRunning> {
        lock(&self.0).inboxes.get(&node).map(|it| Arc::clone(&it.control)).ok_or(NotRunning(node))
    }

    /// Records a failure of the application, so that the test fails. Only the first is kept.
    pub(crate) fn report_failure(&self, cause: String) {
        lock(&self.0).first_failure.get_or_insert(cause);
    }

    pub(crate) fn first_failure(&self) -> Option<String> {
        lock(&self.0).first_failure.clone()
    }

    pub(crate) fn simulates_disks(&self) -> bool {
        lock(&self.0).simulates_disks
    }

    pub(crate) fn has_directories(&self) -> bool {
        !lock(&self.0).directories.is_empty()
    }

    /// Opens or creates a data directory. Returns `None` if another node uses it.
    pub(crate) fn lock_directory(&self, path: &Path) -> Option<MemoryDirectory> {
        // `data` and `./data` are the same directory.
        let path = std::path::absolute(path).unwrap_or_else(|_| path.into());
        lock(&self.0).directories.entry(path).or_default().try_lock()
    }

    pub(crate) fn resolve(&self, name: &str) -> io::Result<Vec<SocketAddr>> {
        let unknown = || io::Error::other("unknown name; see `MemoryNetwork::set_name`");
        lock(&self.0).names.get(name).cloned().ok_or_else(unknown)
    }

    /// The epoch and the secret random seed for a node that starts at this address. An epoch is a
    /// start time in milliseconds, which distinguishes successive nodes at one address.
    pub(crate) fn new_epoch(&self, node: SocketAddr) -> (Epoch, [u8; 32]) {
        let offset = self.settings(node).clock_offset;
        let mut state = lock(&self.0);
        let now = (BEGINNING + state.start.elapsed()).as_millis() as u64;
        state.last_epoch = now.max(state.last_epoch + 1);
        (Epoch(state.last_epoch.saturating_add_signed(offset).max(1)), state.random.random())
    }

    /// The time since 1970 by the clock at this address.
    pub(crate) fn system_time(&self, node: SocketAddr) -> Duration {
        let offset = self.settings(node).clock_offset;
        let amount = Duration::from_millis(offset.unsigned_abs());
        let now = BEGINNING + lock(&self.0).start.elapsed();
        if offset < 0 { now.saturating_sub(amount) } else { now + amount }
    }
}
