//! What a running node shows to its operators, and does for them.
//!
//! [`Monitor`] is the side of the servers: the local socket and HTTP. [`Duties`] is the side of `rumormill run`.

pub(super) mod feed;
pub(super) mod keys;
#[cfg(unix)]
pub(super) mod protocol;
pub(super) mod request;
#[cfg(unix)]
pub(super) mod server;
#[cfg(unix)]
pub(super) mod socket;
pub(super) mod status;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use rumormill::node::KeyRing;
use serde::{Deserialize, Serialize};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::{sleep, timeout};

use super::proof::Proof;
use super::run::{Identity, Seed};
use super::wish::Wish;
use feed::Feed;
use keys::{Keys, Rotation};
use request::Rotate;
use status::Status;

/// How many duties of each kind may wait for the node. Further clients wait with theirs.
const WAITING: usize = 16;

/// How many clients may wait with a message at the same time. The servers have more places, which remain for questions.
const SENDERS: usize = 48;

/// Tells a client that the node takes its message. If that fails, the client has withdrawn the message.
type Turn = oneshot::Sender<()>;

/// Access to a running node. Clones share it.
#[derive(Clone)]
pub(super) struct Monitor {
    questions: mpsc::Sender<oneshot::Sender<Status>>,
    orders: mpsc::Sender<Order>,
    broadcasts: mpsc::Sender<(Broadcast, Turn)>,
    senders: Arc<Semaphore>,
    /// What happens in the node.
    pub(super) feed: Feed,
    /// The clients that were not served to the end.
    pub(super) unserved: Arc<Unserved>,
}

/// What the node has to answer and to do.
pub(super) struct Duties {
    questions: mpsc::Receiver<oneshot::Sender<Status>>,
    orders: mpsc::Receiver<Order>,
    broadcasts: mpsc::Receiver<(Broadcast, Turn)>,
}

/// One of the duties.
pub(super) enum Duty {
    /// Report the status.
    Report(oneshot::Sender<Status>),
    /// Carry out an order.
    Order(Order),
    /// Send a message to the group.
    Broadcast(Broadcast),
}

/// The message of a client.
pub(super) enum Broadcast {
    /// The client waits until the node has accepted it.
    Plain(Bytes, oneshot::Sender<Sent>),
    /// The client waits for the proof of how far it has spread.
    Proven(Bytes, Wish, Prover),
}

/// What changes the node or its group.
pub(super) enum Order {
    /// Have this name, these tags and this value from now on.
    Describe(Identity),
    /// Join through these nodes from now on.
    Join(Vec<Seed>),
    /// Ask all members for their keys.
    Keys(oneshot::Sender<anyhow::Result<Keys>>),
    /// Take the next step to another key, with all members.
    Rotate(Rotate, oneshot::Sender<anyhow::Result<Rotation>>),
    /// Have these keys from now on.
    ReplaceKeys(KeyRing, oneshot::Sender<anyhow::Result<bool>>),
}

/// Gets the outcome of a message, or the reason why it is not sent.
pub(super) type Prover = oneshot::Sender<Result<Proof, Unsent>>;

/// Why the message of a client is not sent.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unsent {
    /// The node does not know all members yet.
    #[error(
        "it does not reach its cluster, so it does not know the members; see `rumormill status`"
    )]
    Joining,
    #[error("the group has no room for the message, so it was not sent; try again later")]
    NoRoom,
    #[error("{SENDERS} other messages wait, so this one was not sent; try again later")]
    TooMany,
    #[error("{0}")]
    Refused(String),
}

/// A message that the node has accepted. It knows of no other node that has the message.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Sent {
    /// The node: its address, `#` and its epoch.
    pub(super) origin: String,
    /// The number of the message.
    pub(super) sequence: u64,
    /// The number of neighbours. Without any, the message is kept until there is one.
    pub(super) neighbors: usize,
}

/// The numbers of clients that were not served to the end.
#[derive(Default, Debug)]
pub(super) struct Unserved {
    /// Clients that read or wrote too slowly.
    slow: AtomicU64,
    /// Clients or requests that were refused.
    refused: AtomicU64,
}

/// The node has ended.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("the node is ending")]
pub(super) struct Ended;

impl Monitor {
    /// Both sides of a node.
    pub(super) fn new() -> (Self, Duties) {
        let (questions, asked) = mpsc::channel(WAITING);
        let (orders, ordered) = mpsc::channel(WAITING);
        let (broadcasts, to_broadcast) = mpsc::channel(WAITING);
        let (feed, unserved) = (Feed::default(), Arc::default());
        let duties = Duties { questions: asked, orders: ordered, broadcasts: to_broadcast };
        let senders = Arc::new(Semaphore::new(SENDERS));
        (Self { questions, orders, broadcasts, senders, feed, unserved }, duties)
    }

    /// The present status.
    pub(super) async fn status(&self) -> Result<Status, Ended> {
        let (answer, answered) = oneshot::channel();
        self.questions.send(answer).await.map_err(|_| Ended)?;
        answered.await.map_err(|_| Ended)
    }

    /// Broadcasts a message. Waits for at most so long while the group is slower.
    pub(super) async fn send(&self, message: Bytes, patience: Duration) -> anyhow::Result<Sent> {
        let _place = self.senders.try_acquire().map_err(|_| Unsent::TooMany)?;
        let (answer, answered) = oneshot::channel();
        self.hand_in(Broadcast::Plain(message, answer), patience).await?;
        Ok(answered.await.map_err(|_| Ended)?)
    }

    /// Broadcasts a message, and waits for the outcome. A node that is joining gets some of the time for it.
    #[cfg(unix)]
    pub(super) async fn prove(&self, message: Bytes, mut wish: Wish) -> anyhow::Result<Proof> {
        const STEP: u64 = 50;
        let _place = self.senders.try_acquire().map_err(|_| Unsent::TooMany)?;
        loop {
            let (answer, answered) = oneshot::channel();
            let broadcast = Broadcast::Proven(message.clone(), wish.clone(), answer);
            self.hand_in(broadcast, wish.wanted().within.max(Duration::from_secs(1))).await?;
            match answered.await.map_err(|_| Ended)? {
                Err(Unsent::Joining) if wish.within_ms > STEP => {
                    wish.within_ms -= STEP;
                    sleep(Duration::from_millis(STEP)).await;
                }
                proven => return Ok(proven?),
            }
        }
    }

    /// Waits until the node takes a message. If this fails, or is cancelled before, the message is never sent.
    async fn hand_in(&self, broadcast: Broadcast, patience: Duration) -> anyhow::Result<()> {
        let (turn, mut taken) = oneshot::channel();
        let waiting = async {
            self.broadcasts.send((broadcast, turn)).await.map_err(|_| Ended)?;
            (&mut taken).await.map_err(|_| Ended)
        };
        if let Ok(result) = timeout(patience, waiting).await {
            return Ok(result?);
        }
        // The node may have taken it at the last moment.
        taken.close();
        Ok(taken.try_recv().map_err(|_| Unsent::NoRoom)?)
    }

    pub(super) async fn order(&self, order: Order) -> Result<(), Ended> {
        self.orders.send(order).await.map_err(|_| Ended)
    }
}

impl Duties {
    /// The next duty. Only messages wait while the node `is_busy`: new seeds or keys may be what it needs.
    pub(super) async fn next(&mut self, is_busy: bool) -> Duty {
        loop {
            tokio::select! {
                Some(answer) = self.questions.recv() => return Duty::Report(answer),
                Some(order) = self.orders.recv() => return Duty::Order(order),
                Some((message, turn)) = self.broadcasts.recv(), if !is_busy => {
                    if turn.send(()).is_ok() {
                        return Duty::Broadcast(message);
                    }
                }
                else => std::future::pending().await,
            }
        }
    }
}

impl Unserved {
    pub(super) fn count_slow(&self) {
        self.slow.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn count_refused(&self) {
        self.refused.fetch_add(1, Ordering::Relaxed);
    }

    /// The numbers of slow and of refused clients.
    pub(super) fn counts(&self) -> (u64, u64) {
        (self.slow.load(Ordering::Relaxed), self.refused.load(Ordering::Relaxed))
    }
}

/// Milliseconds since 1970.
pub(super) fn now() -> u64 {
    let since = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}
