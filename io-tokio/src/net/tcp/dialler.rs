//! The outgoing connections. A connection is opened on demand, when a datagram is queued for its
//! address.
//!
//! A connection may stall because a tunnel silently drops large packets (an MTU black hole, RFC
//! 2923). After a stall, all further connections to that address therefore use small segments. If
//! the stall had another cause, this costs only a few more packet headers.

use std::collections::HashMap;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep_until, timeout};

use super::connection::{Connection, timed_out};
use super::one_way::{Failures, expect_incoming};
use super::outbox::Outbox;
use super::sockets::{self, Segments};
use super::{Context, MEMBERS};

/// The least time between two attempts to connect to an address.
const REDIAL: Duration = Duration::from_millis(200);

/// How long a stopping node waits for its last datagrams to be sent.
const LINGER: Duration = Duration::from_millis(500);

#[derive(Default)]
pub(super) struct Dialler {
    slots: HashMap<SocketAddr, Slot>,
    tasks: JoinSet<()>,
    /// A logical clock for LRU eviction, which advances with each datagram.
    clock: u64,
}

struct Slot {
    link: Arc<Link>,
    task: AbortHandle,
    used_at: u64,
}

/// The state for one destination, which survives reconnects.
#[derive(Default)]
struct Link {
    outbox: Outbox,
    is_connected: AtomicBool,
    /// Whether the node that last answered advertises another address than the dialled one.
    is_virtual: AtomicBool,
}

impl Dialler {
    pub(super) fn outbox(&mut self, context: &Arc<Context>, to: SocketAddr) -> &Outbox {
        if self.slots.len() >= MEMBERS && !self.slots.contains_key(&to) {
            self.evict(context);
        }
        let slot = self.slots.entry(to).or_insert_with(|| {
            let link = Arc::<Link>::default();
            let task = self.tasks.spawn(Arc::clone(&link).run(Arc::clone(context), to));
            Slot { link, task, used_at: 0 }
        });
        self.clock += 1;
        slot.used_at = self.clock;
        &slot.link.outbox
    }

    /// Closes the connection to `to` if that is a virtual address. The next datagram then opens a new
    /// connection, which a load balancer can lead to another node.
    pub(super) fn rebalance(&mut self, to: SocketAddr) {
        while self.tasks.try_join_next().is_some() {}
        if let Some(slot) = self.slots.get(&to).filter(|it| it.link.is_virtual.load(Relaxed)) {
            slot.link.outbox.close();
            self.slots.remove(&to);
        }
    }

    /// Frees the least recently used slot. Unconnected slots are evicted first, so that unreachable
    /// addresses cannot displace live members.
    fn evict(&mut self, context: &Context) {
        while self.tasks.try_join_next().is_some() {}
        let oldest = self.slots.iter().min_by_key(|(_, it)| (it.is_connected(), it.used_at));
        let Some((&to, slot)) = oldest else { return };
        if slot.is_connected() {
            context.monitor.reject(to, "connections to members", MEMBERS);
        }
        slot.task.abort();
        context.monitor.count_dropped(slot.link.outbox.clear());
        self.slots.remove(&to);
    }

    /// Waits briefly until the peers have read all that is queued.
    pub(super) async fn close(&mut self) {
        self.slots.values().for_each(|it| it.link.outbox.close());
        let _stalled =
            timeout(LINGER, async { while self.tasks.join_next().await.is_some() {} }).await;
        self.tasks.shutdown().await;
    }
}

impl Slot {
    fn is_connected(&self) -> bool {
        self.link.is_connected.load(Relaxed)
    }
}

impl Link {
    async fn run(self: Arc<Self>, context: Arc<Context>, to: SocketAddr) {
        let mut earliest = None;
        let mut segments = Segments::Full;
        let mut failures = Failures::default();
        while self.outbox.has_more().await {
            if let Some(earliest) = earliest {
                sleep_until(earliest).await;
            }
            earliest = Some(Instant::now() + REDIAL);
            let result = Box::pin(self.connect(&context, to, &mut segments)).await;
            if let Err(error) = &result {
                context.monitor.fail_outgoing(to, error);
            }
            if self.is_connected.swap(false, Relaxed) {
                failures = Failures::default();
                continue;
            }
            context.monitor.count_dropped(self.outbox.clear());
            let heard_at = context.members.get(to).and_then(|it| it.progress.latest());
            if let Err(error) = &result
                && failures.record(heard_at)
            {
                context.monitor.warn_of_peer_port(to, error);
            }
        }
    }

    /// Opens a connection, and runs it to its end. Reduces `segments` if the connection stalls.
    async fn connect(
        &self,
        context: &Context,
        to: SocketAddr,
        segments: &mut Segments,
    ) -> io::Result<()> {
        let stream = timeout(context.timeout, sockets::connect(context.bound, to, *segments))
            .await
            .map_err(timed_out)??;
        let result = tokio::select! {
            result = self.serve(context, to, stream) => result,
            never = expect_incoming(context, to, || self.is_connected.load(Relaxed)) => match never {},
        };
        if result.as_ref().is_err_and(|it| it.kind() == ErrorKind::TimedOut) {
            *segments = Segments::Small;
        }
        result
    }

    async fn serve(&self, context: &Context, to: SocketAddr, stream: TcpStream) -> io::Result<()> {
        let progress = Arc::default();
        let stream = sockets::prepare(context, stream, &progress)?;
        let stream = timeout(context.handshake_timeout(), context.security.connect(stream))
            .await
            .map_err(timed_out)??;
        let on_answer = |advertised: SocketAddr| {
            self.is_virtual.store(advertised != to, Relaxed);
            self.is_connected.store(true, Relaxed);
            context.monitor.open_outgoing()
        };
        Connection::new(context, &self.outbox, &progress).run_dialled(stream, on_answer).await
    }
}
