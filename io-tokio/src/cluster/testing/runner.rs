//! Runs one seed of a fault test, and reports how it has failed.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use super::nodes::{Nodes, Start, Stop};
use super::schedule::Schedule;
use super::{Error, FaultKind};
use crate::cluster::{ClusterBuilder, MemoryNetwork};
use crate::net::memory::LONGEST_TIME;
use crate::runtime::catch_panic;

/// One run of an application under random faults; see the [module documentation](super).
///
/// `N` is the application's handle of a node: a [`Cluster`](crate::Cluster), or any value that holds one.
#[must_use = "a test does nothing unless it is run"]
pub struct FaultTest<N> {
    seed: u64,
    start: Start<N>,
    stop: Option<Stop<N>>,
    size: usize,
    kinds: Vec<FaultKind>,
    time_limit: Duration,
}

/// The running nodes of a [`FaultTest`].
pub struct TestCluster<N> {
    nodes: Arc<Nodes<N>>,
    schedule: Arc<Schedule>,
}

/// A failed [`FaultTest`]. Its `Debug` output is its message, so a test can return it.
#[derive(Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct TestFailure {
    /// The seed that repeats the run.
    pub seed: u64,
    /// The message of the error or the panic.
    pub cause: String,
    /// One line for each injected fault. Times count from when all nodes had started.
    pub schedule: Vec<String>,
}

impl<N: Clone + Send + 'static> FaultTest<N> {
    /// A test whose nodes are started, and restarted after a crash, by the function `start`.
    ///
    /// `start` receives a builder and the node's index. The builder is already configured with the
    /// network, an address, the seed nodes and the name `node-INDEX`. Data directories are [in
    /// memory](MemoryNetwork::simulate_disks), and each node needs its own path. If `start` fails
    /// while faults are being injected, it is called again a second later. If `start` panics, the
    /// test fails.
    pub fn new<F>(
        seed: u64,
        start: impl Fn(ClusterBuilder, usize) -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = Result<N, Error>> + Send + 'static,
    {
        Self {
            seed,
            start: Box::new(move |builder, index| Box::pin(start(builder, index))),
            stop: None,
            size: 3,
            kinds: FaultKind::ALL.into(),
            time_limit: Duration::from_secs(3600),
        }
    }

    /// Stops nodes by the application's own shutdown, as on `SIGTERM`. This applies to the faults
    /// [`Restart`](FaultKind::Restart), [`Replace`](FaultKind::Replace) and [`Scale`](FaultKind::Scale), which by
    /// default call [`leave`](crate::Cluster::leave).
    ///
    /// The node's process exits when `stop` returns. If the node has not left by then, the other members see a crash.
    /// If `stop` panics, the test fails.
    pub fn on_stop<F>(self, stop: impl Fn(N) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = ()> + Send + 'static,
    {
        Self { stop: Some(Box::new(move |node| Box::pin(stop(node)))), ..self }
    }

    /// Sets the number of nodes, which must be at least 1. Default: 3.
    pub fn nodes(self, size: usize) -> Self {
        Self { size, ..self }
    }

    /// Allows only these kinds of faults. Each seed uses about half of them. Default:
    /// [`FaultKind::ALL`].
    pub fn faults(self, kinds: impl IntoIterator<Item = FaultKind>) -> Self {
        Self { kinds: kinds.into_iter().collect(), ..self }
    }

    /// Fails the test if it has not ended after this simulated time. Default: one hour.
    pub fn time_limit(self, time_limit: Duration) -> Self {
        Self { time_limit, ..self }
    }

    /// Starts the nodes, and runs `test` on them. For a reproducible run, await this on a new
    /// single-threaded runtime with paused time.
    ///
    /// # Errors
    /// If a node cannot start, `test` returns an error, the time limit passes, or `test` or a
    /// [spawned](crate::Cluster::spawn) task panics.
    pub async fn run<T>(
        self,
        test: impl AsyncFnOnce(&TestCluster<N>) -> Result<T, Error>,
    ) -> Result<T, TestFailure> {
        let Self { seed, start, stop, size, mut kinds, time_limit } = self;
        if size == 0 {
            let cause = "the test has no nodes; pass at least 1 to `FaultTest::nodes`".into();
            return Err(TestFailure { seed, cause, schedule: Vec::new() });
        }
        let network = MemoryNetwork::new(seed);
        network.simulate_disks();
        let mut cluster = None;
        let running = async {
            let nodes = Arc::new(Nodes::new(network.clone(), size, start, stop));
            start_all(&nodes).await?;
            kinds.retain(|kind| kind.applies(size, network.has_directories()));
            let schedule = Arc::new(Schedule::new(seed, size, &kinds));
            test(cluster.insert(TestCluster { nodes, schedule })).await
        };
        let result = match timeout(time_limit, catch_panic(running)).await {
            Ok(Ok(result)) => result.map_err(|error| error.to_string()),
            Ok(Err(panic)) => Err(panic),
            Err(_) => {
                Err(format!("the test has not ended within its time limit of {time_limit:?}"))
            }
        };
        // Report a background failure in preference to the test's error, which it may have caused.
        network.first_failure().map_or(result, Err).map_err(|cause| {
            let schedule = cluster.map(|it| it.schedule.log()).unwrap_or_default();
            TestFailure { seed, cause, schedule }
        })
    }
}

/// Starts the nodes concurrently, since each waits for the others as its seeds.
async fn start_all<N: Clone + Send + 'static>(nodes: &Arc<Nodes<N>>) -> Result<(), Error> {
    let mut starting = JoinSet::new();
    for index in nodes.slots() {
        let nodes = Arc::clone(nodes);
        starting.spawn(async move { nodes.start(index, None).await });
    }
    while let Some(started) = starting.join_next().await {
        started??;
    }
    Ok(())
}

impl<N: Clone + Send + 'static> TestCluster<N> {
    /// The handles of the nodes, in the order of their indices. A node that a random fault has
    /// stopped is left out until it has restarted. A node that the test itself has crashed stays listed.
    #[must_use]
    pub fn nodes(&self) -> Vec<N> {
        self.nodes.running()
    }

    /// A builder for a further node that gets no faults of its own, such as the test's client.
    /// During a [partition](FaultKind::Partition), that node reaches only one side.
    pub fn builder(&self) -> ClusterBuilder {
        self.nodes.builder(self.nodes.new_address())
    }

    /// The network, for its counters and for faults of your own.
    #[must_use]
    pub fn network(&self) -> &MemoryNetwork {
        &self.nodes.network
    }

    /// Injects random faults in the background, from now on for `duration`.
    ///
    /// The returned future completes when all faults are healed and all crashed nodes have
    /// restarted. It yields the number of faults of each kind. The members may need some more
    /// seconds to find each other again.
    ///
    /// # Errors
    /// If a node cannot restart after the faults, or if no fault was injected. A node that cannot
    /// restart fails the test even if this future is not awaited.
    pub fn inject_faults(
        &self,
        duration: Duration,
    ) -> impl Future<Output = Result<BTreeMap<FaultKind, u32>, Error>> + Send + use<N> {
        let end = Instant::now() + duration.min(LONGEST_TIME);
        let tasks = Vec::from_iter((0..self.nodes.slots().len()).map(|slot| {
            let nodes = Arc::clone(&self.nodes);
            let schedule = Arc::clone(&self.schedule);
            tokio::spawn(async move { schedule.run(&nodes, slot, end).await })
        }));
        async move {
            let mut counts = BTreeMap::new();
            for task in tasks {
                for kind in task.await?? {
                    *counts.entry(kind).or_default() += 1;
                }
            }
            if counts.is_empty() {
                let advice = "allow more time or other kinds; disk faults need a data directory";
                return Err(format!("no fault was injected; {advice}").into());
            }
            Ok(counts)
        }
    }
}

impl<N> fmt::Debug for FaultTest<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FaultTest").field("seed", &self.seed).finish_non_exhaustive()
    }
}

impl<N> fmt::Debug for TestCluster<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TestCluster")
            .field("schedule", &self.schedule.log())
            .finish_non_exhaustive()
    }
}

impl fmt::Display for TestFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "seed {} has failed: {}", self.seed, self.cause)?;
        self.schedule.iter().try_for_each(|fault| write!(f, "\n{fault}"))
    }
}

impl fmt::Debug for TestFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl std::error::Error for TestFailure {}
