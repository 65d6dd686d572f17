//! Starts, crashes and restarts the nodes of a fault test, as a service manager would.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::Error;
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

pub(super) struct Nodes<N> {
    pub(super) network: MemoryNetwork,
    start: Start<N>,
    addresses: Mutex<Vec<SocketAddr>>,
    /// What `start` has returned for each node. `None` while the node is down or starting.
    handles: Mutex<Vec<Option<N>>>,
    /// The next unused IPv4 address.
    next_ip: AtomicU32,
}

impl<N: Clone> Nodes<N> {
    /// Gives each node an address, and starts none.
    pub(super) fn new(network: MemoryNetwork, count: usize, start: Start<N>) -> Self {
        let nodes = Self {
            network,
            start,
            addresses: Mutex::default(),
            handles: Mutex::new(vec![None; count]),
            next_ip: Ipv4Addr::new(10, 0, 0, 1).to_bits().into(),
        };
        lock(&nodes.addresses).resize_with(count, || nodes.new_address());
        nodes.network.set_name(SEED, nodes.addresses());
        nodes
    }

    pub(super) fn addresses(&self) -> Vec<SocketAddr> {
        lock(&self.addresses).clone()
    }

    pub(super) fn address(&self, index: usize) -> SocketAddr {
        lock(&self.addresses)[index]
    }

    pub(super) fn new_address(&self) -> SocketAddr {
        (Ipv4Addr::from_bits(self.next_ip.fetch_add(1, Relaxed)), 7101).into()
    }

    pub(super) fn running(&self) -> Vec<N> {
        lock(&self.handles).iter().flatten().cloned().collect()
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
            let may_fail = Some(Instant::now()) <= healed_at;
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
        let builder = self.builder(address).name(format!("node-{index}"));
        let handle = (self.start)(builder, index).await?;
        if !self.network.is_running(address) {
            // Reject a node at another address: faults would miss it, and the test would pass
            // without testing anything.
            let advice = "start the given builder, and keep its network and its address";
            return Err(format!("no node runs at {address}; {advice}").into());
        }
        lock(&self.handles)[index] = Some(handle);
        Ok(())
    }

    pub(super) async fn crash(&self, index: usize) {
        // Dropped only after the crash, or the node would begin to leave.
        let _handle = lock(&self.handles)[index].take();
        let _stopped_already = self.network.crash(self.address(index)).await;
    }

    /// Gives a crashed node a new address for its next start.
    pub(super) fn relocate(&self, index: usize) {
        lock(&self.addresses)[index] = self.new_address();
        // Released seeds must keep their runs, in which a moved node escapes the current partitions.
        self.network.exempt_from_splits(self.address(index));
        self.network.set_name(SEED, self.addresses());
    }
}
