//! Monitoring: named gauges on each member, and their count, sum, mean, minimum and maximum over the cluster.
//!
//! Setting a gauge sends nothing. When a member requests statistics, the others read their gauges,
//! and the values are aggregated as the replies travel back.
//!
//! ```
//! # use rumormill_tokio as rumormill;
//! use rumormill::cluster::{Cluster, MemoryNetwork};
//!
//! # #[tokio::main(flavor = "current_thread", start_paused = true)]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let network = MemoryNetwork::new(7);
//! # let cluster = Cluster::builder().network(&network).join().await?;
//! # let other = Cluster::builder().network(&network).tag("zone", "a").seed(cluster.address()).join().await?;
//! cluster.gauge("queue_depth").set(17.0)?;
//! other.gauge("queue_depth").set(3.0)?;
//!
//! let stats = cluster.stats("queue_depth").by("zone").await?;
//! assert_eq!((stats.total.covered, stats.total.mean()), (2, Some(10.0)));
//! assert_eq!(stats.groups[&Some("a".into())].sum, 3.0);
//! # Ok(())
//! # }
//! ```

use std::collections::BTreeMap;
use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_core::Stream;
pub use rumormill_core::cluster::gauges::*;
use tokio::time::Instant;

use super::lines::Line;
use super::shared::TIMEOUT;
use super::waiters::BoxFuture;
use super::{Cluster, Recipients, ServiceError};

/// A handle to a gauge of this node; see [`Cluster::gauge`].
///
/// The gauge is created when it is first set, and remains after the handle is dropped. The handle
/// does not keep the node running.
#[derive(Clone, Debug)]
#[must_use]
pub struct Gauge {
    cluster: Cluster,
    name: String,
}

/// A request for statistics; see [`Cluster::stats`]. Await it for the result.
#[derive(Clone, Debug)]
#[must_use = "nothing is collected unless this is awaited"]
pub struct PendingStats {
    cluster: Cluster,
    name: String,
    of: Recipients,
    by: Option<String>,
    timeout: Duration,
}

/// Statistics at an interval, as a [`Stream`]; see [`PendingStats::watch`]. It ends when the node has stopped, and does not
/// keep it running.
#[must_use = "a watch does nothing unless it is read"]
pub struct StatsWatch {
    request: PendingStats,
    interval: Duration,
    /// When the latest collection began.
    began: Option<Instant>,
    collecting: Option<BoxFuture<Result<Stats, ServiceError>>>,
}

impl Cluster {
    /// The gauge of this node with this name, such as `queue_depth` or `disk.free`.
    ///
    /// The name follows the rules for a topic's name. A node has at most 1,024 gauges.
    pub fn gauge(&self, name: impl Into<String>) -> Gauge {
        Gauge { cluster: self.weak_clone(), name: name.into() }
    }

    /// The gauges of this node.
    #[must_use]
    pub fn gauges(&self) -> BTreeMap<String, f64> {
        self.shared.lock().endpoint.gauges().map(|(name, value)| (name.into(), value)).collect()
    }

    /// Aggregates a gauge. By default it asks [all](Recipients::all) members, and waits for ten seconds.
    ///
    /// Each member reads its gauge when the request arrives, so the values are no snapshot of one
    /// moment. The request travels down a tree. If a member in that tree has just crashed, another
    /// member takes its place after a little more than one probe interval, and the result lacks
    /// only the crashed member's value.
    ///
    /// A node has at most 1,024 such requests in progress, and a reserve of 1,024 for the requests
    /// of other members.
    pub fn stats(&self, name: impl Into<String>) -> PendingStats {
        let cluster = self.clone();
        let name = name.into();
        PendingStats { cluster, name, of: Recipients::all(), by: None, timeout: TIMEOUT }
    }
}

impl Gauge {
    /// Sets the gauge. The value is rounded to nine decimal places.
    ///
    /// # Errors
    /// If the name is invalid, the value is not a finite number from -1e20 to 1e20, or the node has too many gauges.
    pub fn set(&self, value: f64) -> Result<(), ServiceError> {
        self.cluster.shared.lock().endpoint.set_gauge(&self.name, value)
    }

    /// Adds to the gauge atomically. A gauge without a value counts as 0.
    ///
    /// # Errors
    /// As for [`set`](Self::set).
    pub fn add(&self, amount: f64) -> Result<(), ServiceError> {
        let endpoint = &mut self.cluster.shared.lock().endpoint;
        endpoint.set_gauge(&self.name, endpoint.gauge(&self.name).unwrap_or_default() + amount)
    }

    /// The gauge's current value.
    #[must_use]
    pub fn get(&self) -> Option<f64> {
        self.cluster.shared.lock().endpoint.gauge(&self.name)
    }

    /// Removes the gauge's value, so that statistics no longer count this node.
    pub fn remove(&self) {
        self.cluster.shared.lock().endpoint.remove_gauge(&self.name);
    }
}

impl PendingStats {
    /// Asks only these members.
    pub fn of(self, recipients: impl Into<Recipients>) -> Self {
        Self { of: recipients.into(), ..self }
    }

    /// Groups the members by their values of the tag with this key.
    ///
    /// The tags are those that this node knows. A member's configured zone counts as a tag named
    /// `zone`, unless the member sets that tag itself.
    pub fn by(self, key: impl Into<String>) -> Self {
        Self { by: Some(key.into()), ..self }
    }

    /// Sets the timeout. Members whose values have not arrived by then are reported as silent.
    /// Default: ten seconds.
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// Collects at once, and then at this interval. A collection begins only while the stream is polled, so a slow reader gets
    /// no stale results. An error does not end the stream.
    pub fn watch(self, interval: Duration) -> StatsWatch {
        let request = Self { cluster: self.cluster.weak_clone(), ..self };
        StatsWatch { request, interval, began: None, collecting: None }
    }

    /// Waits until the members are asked, and returns the future of the result. The agent uses this
    /// to count the failed members at the time of asking. Each call makes a new request.
    #[doc(hidden)]
    pub async fn start(
        &self,
    ) -> Result<impl Future<Output = Result<Stats, ServiceError>>, ServiceError> {
        let Self { cluster: Cluster { shared, .. }, name, of, by, timeout } = self;
        let line = Some(Line::Stats(of.clone()));
        let starting =
            shared.retry_within(line, *timeout, ServiceError::is_transient, |state, now, left| {
                let id = state.endpoint.collect_stats(now, name, of, by.as_deref(), left)?;
                Ok(state.waiters.collections.add(id))
            });
        let stats = starting.await?;
        Ok(async { stats.await.or(Err(ServiceError::Closed)) })
    }
}

impl IntoFuture for PendingStats {
    type Output = Result<Stats, ServiceError>;
    type IntoFuture = BoxFuture<Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let stats = self.start().await?;
            stats.await
        })
    }
}

impl StatsWatch {
    /// Waits for the next result. Cancel safe.
    pub async fn next(&mut self) -> Option<Result<Stats, ServiceError>> {
        poll_fn(|context| Pin::new(&mut *self).poll_next(context)).await
    }
}

impl Stream for StatsWatch {
    type Item = Result<Stats, ServiceError>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let Self { request, interval, began, collecting } = self.get_mut();
        let next = collecting.get_or_insert_with(|| {
            let pause =
                began.map_or(Duration::ZERO, |began| interval.saturating_sub(began.elapsed()));
            *began = Instant::now().checked_add(pause);
            let request = request.clone();
            Box::pin(async move {
                tokio::select! {
                    () = request.cluster.shared.runtime.sleep(pause) => {}
                    () = request.cluster.closed() => {}
                }
                request.await
            })
        });
        let result = ready!(next.as_mut().poll(context));
        *collecting = None;
        Poll::Ready(Some(result).filter(|it| !matches!(it, Err(ServiceError::Closed))))
    }
}

impl fmt::Debug for StatsWatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StatsWatch").field("request", &self.request).finish_non_exhaustive()
    }
}
