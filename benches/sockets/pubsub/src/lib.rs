//! The harness and the peers of the benchmark `topics`.
//!
//! This crate does not depend on rumormill, so a change there does not compile the peers' generic code again.

mod calls;
mod certificates;
mod counter;
#[cfg(feature = "nats")]
pub mod nats;
mod requests;
mod round_trip;
mod throughput;
#[cfg(feature = "zenoh")]
pub mod zenoh;

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use bytes::Bytes;
use tokio::runtime::Runtime;

pub use self::calls::{Call, Operation};
pub use self::certificates::Certificates;
pub use self::counter::Counter;
pub use self::round_trip::Laps;
pub use self::throughput::Throughput;

/// The time for subscriptions to reach the publisher.
const SETTLING: Duration = Duration::from_millis(200);

/// The nodes of one implementation, on loopback. Topics are tokens with dots between them, and `*` matches one token.
#[expect(async_fn_in_trait, reason = "only publishers and callers are spawned")]
pub trait Group: Sized {
    type Publisher: Publisher;
    type Caller: Caller;

    async fn start(nodes: usize) -> Result<Self>;

    async fn publisher(&self, node: usize, topic: &str) -> Result<Self::Publisher>;

    /// Makes a node count the messages of a topic, to which only the node `from` publishes.
    async fn count(
        &self,
        from: usize,
        node: usize,
        topic: &str,
        counter: Arc<Counter>,
    ) -> Result<()>;

    /// Makes a node publish the messages of one topic to another, while [`Laps::record`] says so.
    async fn echo(&self, node: usize, from: &str, to: &str, laps: Arc<Laps>) -> Result<()>;

    /// Makes the first node answer each request with its payload.
    async fn respond(&self) -> Result<()>;

    /// Lets the second node send requests to the first.
    async fn caller(&self) -> Result<Self::Caller>;

    /// Makes the nodes serve a call of the first node. `None` if the implementation has no such call.
    async fn serve(&self, _call: Call) -> Result<Option<Operation>> {
        Ok(None)
    }

    /// The process of a server, whose processor time counts too.
    fn server(&self) -> Option<u32> {
        None
    }

    /// Stops what does not end with the runtime.
    async fn close(self) -> Result<()> {
        Ok(())
    }
}

pub trait Publisher: Send + 'static {
    type Payload: From<Bytes> + Clone + Send;

    fn publish(&self, payload: Self::Payload) -> impl Future<Output = Result<()>> + Send;

    /// Publishes to a new topic: this one, with the number as a further token.
    fn publish_below(
        &self,
        number: u64,
        payload: Self::Payload,
    ) -> impl Future<Output = Result<()>> + Send;

    /// How many messages of this size a publisher without backpressure may be ahead of its slowest subscriber.
    fn window(_size: usize) -> u64 {
        u64::MAX
    }
}

pub trait Caller: Send + 'static {
    /// Returns the length of the reply.
    fn call(&self, payload: Bytes) -> impl Future<Output = Result<usize>> + Send;
}

/// A cell of the grid. Each node subscribes to the publishers other than itself.
#[derive(Clone, Copy, Default)]
pub struct Load {
    pub nodes: usize,
    /// The size of a payload, in bytes.
    pub size: usize,
    /// The number of topics that messages cycle through; `None` for a new topic each time.
    pub topics: Option<usize>,
    /// The messages a second from a publisher to a subscriber, a multiple of 1,000. `None` is full speed.
    pub rate: Option<usize>,
    /// Whether all nodes publish, or only the first.
    pub all_publish: bool,
    /// Whether each subscriber has topics of its own, so that the audience changes with every message.
    pub patterns_differ: bool,
    pub duration: Duration,
}

/// The measurements of one implementation. Each starts a new runtime and a new group.
pub struct Contestant {
    pub name: &'static str,
    pub throughput: fn(Load) -> Result<Throughput>,
    /// The median of the round trips within this time.
    pub round_trip: fn(Duration) -> Result<Duration>,
    /// Measures requests per second, given the numbers of nodes and of concurrent callers.
    pub requests: fn(usize, usize, Duration) -> Result<f64>,
    /// Likewise for any call. `None` if the implementation has no such call.
    pub calls: fn(Call, usize, usize, Duration) -> Result<Option<f64>>,
}

impl Contestant {
    /// Store the result in a `static`: the code of a `const` is generated in the crate that uses
    /// it.
    pub const fn new<G: Group>(name: &'static str) -> Self {
        Self {
            name,
            throughput: |load| Runtime::new()?.block_on(throughput::measure::<G>(load)),
            round_trip: |duration| Runtime::new()?.block_on(round_trip::measure::<G>(duration)),
            requests: |nodes, callers, duration| {
                Runtime::new()?.block_on(requests::measure::<G>(nodes, callers, duration))
            },
            calls: |call, nodes, callers, duration| {
                Runtime::new()?.block_on(calls::measure::<G>(call, nodes, callers, duration))
            },
        }
    }
}

/// An address on loopback with a TCP port that is free now.
#[cfg(any(feature = "nats", feature = "zenoh"))]
fn free_address() -> Result<std::net::SocketAddr> {
    Ok(std::net::TcpListener::bind("127.0.0.1:0")?.local_addr()?)
}
