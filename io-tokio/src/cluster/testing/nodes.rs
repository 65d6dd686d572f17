//! Starts, stops and restarts the nodes of a fault test, as a service manager would.
//!
//! Each initial node has a *slot*, which has its own sequence of faults. A node that replaces another
//! gets a new index, and inherits the slot.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::{Error, NotRunning};
use crate::cluster::waiters::BoxFuture;
use crate::cluster::{Cluster, ClusterBuilder, MemoryNetwork};
use crate::runtime::catch_panic;
use crate::system::lock;

/// The seed of every node. It resolves to the current addresses of all nodes.
const SEED: &str = "cluster.test:7101";

/// The pause before a failed start is repeated.
const RESTART_DELAY: Duration = Duration::from_secs(1);

/// The application's function for starting a node. It gets a builder and the node's index.
pub(super) type Start<N> =
    Box<dyn Fn(ClusterBuilder, usize) -> BoxFuture<Result<N, Error>> + Send + Sync>;

/// The application's function for shutting a node down.
pub(super) type Stop<N> = Box<dyn Fn(N) -> BoxFuture<()> + Send + Sync>;

pub(super) struct Nodes<N> {
    pub(super) network: MemoryNetwork,
    start: Start<N>,
    stop: Option<Stop<N>>,
    /// All nodes that the test has had, by index.
    all: Mutex<Vec<Node<N>>>,
    /// The index of the node in each slot.
    slots: Mutex<Vec<usize>>,
    /// The next unused IPv4 address.
    next_ip: AtomicU32,
}

struct Node<N> {
    address: SocketAddr,
    /// What `start` has returned. `None` while the node is down, starting or leaving.
    handle: Option<N>,
    is_leaving: bool,
    /// Whether the node has left for good.
    is_retired: bool,
}

impl<N: Clone> Nodes<N> {
    /// Gives each node an address, and starts none.
    pub(super) fn new(
        network: MemoryNetwork,
        count: usize,
        start: Start<N>,
        stop: Option<Stop<N>>,
    ) -> Self {
        let nodes = Self {
            network,
            start,
            stop,
            all: Mutex::default(),
            slots: Mutex::default(),
            next_ip: Ipv4Addr::new(10, 0, 0, 1).to_bits().into(),
        };
        lock(&nodes.slots).resize_with(count, || nodes.add());
        nodes
    }

    /// Gives a further node an address, without starting it. Returns its index.
    pub(super) fn add(&self) -> usize {
        let address = self.new_address();
        let mut all = lock(&self.all);
        all.push(Node { address, handle: None, is_leaving: false, is_retired: false });
        self.publish(&all);
        all.len() - 1
    }

    fn publish(&self, all: &[Node<N>]) {
        self.network.set_name(SEED, all.iter().filter(|it| !it.is_retired).map(|it| it.address));
    }

    pub(super) fn slots(&self) -> Vec<usize> {
        lock(&self.slots).clone()
    }

    pub(super) fn pass_slot(&self, old: usize, new: usize) {
        lock(&self.slots).iter_mut().filter(|it| **it == old).for_each(|it| *it = new);
    }

    pub(super) fn address(&self, index: usize) -> SocketAddr {
        lock(&self.all)[index].address
    }

    pub(super) fn new_address(&self) -> SocketAddr {
        (Ipv4Addr::from_bits(self.next_ip.fetch_add(1, Relaxed)), 7101).into()
    }

    pub(super) fn running(&self) -> Vec<N> {
        lock(&self.all).iter().filter_map(|it| it.handle.clone()).collect()
    }

    pub(super) fn builder(&self, address: SocketAddr) -> ClusterBuilder {
        Cluster::builder().network(&self.network).bind(address).seed(SEED)
    }

    /// Starts a node. Injected faults can make a start fail, so failed attempts are retried until
    /// `healed_at`, when all faults have ended. With `None`, there is no retry. A panic is never
    /// retried. Giving up fails the test, even if the test ignores the returned error.
    pub(super) async fn start(
        &self,
        index: usize,
        healed_at: Option<Instant>,
    ) -> Result<(), Error> {
        let cause = loop {
            // A departure can outlast the faults, and nobody can join through a leaving node.
            let is_any_leaving = lock(&self.all).iter().any(|it| it.is_leaving);
            let may_fail = Some(Instant::now()) <= healed_at || is_any_leaving;
            match catch_panic(self.start_once(index)).await {
                Ok(Ok(())) => return Ok(()),
                Ok(Err(_)) if may_fail => self.crash(index).await,
                Ok(Err(error)) => break format!("node-{index} cannot start: {error}"),
                Err(panic) => break format!("node-{index} has panicked while starting: {panic}"),
            }
            sleep(RESTART_DELAY).await;
        };
        self.network.report_failure(cause.clone());
        Err(cause.into())
    }

    async fn start_once(&self, index: usize) -> Result<(), Error> {
        let address = self.address(index);
        let mut builder = self.builder(address).name(format!("node-{index}"));
        if self.slots().len() == 1 {
            // The node need not wait for members of an earlier run.
            builder = builder.expected_size(1);
        }
        let handle = (self.start)(builder, index).await?;
        if !self.network.is_running(address) {
            // Reject a node at another address: faults would miss it, and the test would pass
            // without testing anything.
            let advice = "start the given builder, and keep its network and its address";
            return Err(format!("no node runs at {address}; {advice}").into());
        }
        lock(&self.all)[index].handle = Some(handle);
        Ok(())
    }

    pub(super) async fn crash(&self, index: usize) {
        // Dropped only after the crash, or the node would begin to leave.
        let _handle = lock(&self.all)[index].handle.take();
        let _stopped_already = self.network.crash(self.address(index)).await;
    }

    pub(super) async fn leave(&self, index: usize) {
        // The application may need its handle until its shards have moved.
        let handle = lock(&self.all)[index].handle.take();
        lock(&self.all)[index].is_leaving = true;
        let address = self.address(index);
        let _stopped_already = match self.stop.as_ref().zip(handle.clone()) {
            Some((stop, node)) => self.shut_down(address, stop, node).await,
            None => self.network.terminate(address).await,
        };
        lock(&self.all)[index].is_leaving = false;
    }

    /// Runs the application's shutdown within the node's process, which then exits.
    async fn shut_down(
        &self,
        address: SocketAddr,
        stop: &Stop<N>,
        node: N,
    ) -> Result<(), NotRunning> {
        let process = self.network.process(address)?;
        let stopping = async {
            if let Err(panic) = catch_panic(async { stop(node).await }).await {
                process.report_panic(&panic);
            }
        };
        process.clone().run(stopping).await;
        self.network.crash(address).await
    }

    /// Lets a node leave for good.
    pub(super) async fn retire(&self, index: usize) {
        self.leave(index).await;
        let mut all = lock(&self.all);
        all[index].is_retired = true;
        self.publish(&all);
    }

    /// Gives a crashed node a new address for its next start.
    pub(super) fn relocate(&self, index: usize) {
        let mut all = lock(&self.all);
        let address = self.new_address();
        self.network.move_within_splits(all[index].address, address);
        all[index].address = address;
        self.publish(&all);
    }
}
