//! Carries datagrams between the sockets of an in-memory network.
//!
//! A datagram passes through four stages: the sender's uplink, an optional link for this pair of
//! nodes, the network's common latency and loss, and the receiver's downlink.
//!
//! There is no background task. The first three stages are computed when the datagram is sent. The
//! downlink is applied only once the datagram has reached it, because it must queue datagrams from
//! all senders in order of arrival.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::Arc;

use rand::RngExt;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

use super::process::Control;
use super::{Link, MemoryNetwork, Process, State};
use crate::system::lock;

/// The maximum number of datagrams in flight to one node. Further ones are dropped, as by a full socket buffer.
const CAPACITY: usize = 1 << 14;

/// The maximum number of datagrams buffered for a paused node. A real node's 4 MiB socket buffer
/// holds somewhat more.
const PAUSED_CAPACITY: usize = 1 << 11;

/// The source address and content of each datagram, keyed by arrival time and sequence number.
type Datagrams = BTreeMap<(Instant, u64), (SocketAddr, Vec<u8>)>;

/// The network's end of a bound socket.
#[derive(Debug, Default)]
pub(super) struct Inbox {
    /// The datagrams that have yet to cross the receiver's downlink.
    upstream: Datagrams,
    /// The datagrams whose time of arrival at the socket is known.
    datagrams: Datagrams,
    changed: Arc<Notify>,
    /// Pauses or crashes the node that has bound the socket.
    pub(super) control: Arc<Control>,
}

/// A node's end of a bound socket. Dropping it frees the address.
pub(crate) struct MemorySocket {
    pub(crate) process: Process,
    changed: Arc<Notify>,
    received: Vec<u8>,
}

impl MemorySocket {
    pub(crate) fn bind(network: &MemoryNetwork, mut address: SocketAddr) -> io::Result<Self> {
        let State { inboxes, last_port, .. } = &mut *lock(&network.0);
        if address.port() == 0 {
            let mut ports = (*last_port..=u16::MAX).skip(1).chain(1..=*last_port);
            let free = ports.find(|&port| !inboxes.contains_key(&(address.ip(), port).into()));
            *last_port = free.ok_or(ErrorKind::AddrInUse)?;
            address.set_port(*last_port);
        }
        if inboxes.contains_key(&address) {
            return Err(ErrorKind::AddrInUse.into());
        }
        let Inbox { changed, control, .. } = inboxes.entry(address).or_default();
        let process = Process { address, network: network.clone(), control: Arc::clone(control) };
        Ok(Self { process, changed: Arc::clone(changed), received: Vec::new() })
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.process.address
    }

    pub(crate) fn send(&self, to: SocketAddr, datagram: &[u8]) {
        let state = &mut *lock(&self.process.network.0);
        state.sent += 1;
        if state.route(self.address(), to, datagram).is_none() {
            state.dropped += 1;
        }
    }

    /// Waits until a datagram may have arrived.
    pub(crate) async fn readable(&self) {
        loop {
            let next = self.inbox(|inbox| inbox.next_arrival());
            let changed = self.changed.notified();
            match next {
                None => changed.await,
                Some(arrival) => {
                    if arrival <= Instant::now() || timeout_at(arrival, changed).await.is_err() {
                        return;
                    }
                }
            }
        }
    }

    pub(crate) fn try_receive(&mut self) -> io::Result<(SocketAddr, &mut [u8])> {
        let arrived = self.inbox(|inbox| {
            let first = inbox.datagrams.first_entry()?;
            (first.key().0 <= Instant::now()).then(|| first.remove())
        });
        let (source, datagram) = arrived.ok_or(ErrorKind::WouldBlock)?;
        self.received = datagram;
        Ok((source, &mut self.received))
    }

    fn inbox<T>(&self, access: impl FnOnce(&mut Inbox) -> Option<T>) -> Option<T> {
        access(lock(&self.process.network.0).advance_downlink(self.address())?)
    }
}

impl Drop for MemorySocket {
    fn drop(&mut self) {
        lock(&self.process.network.0).inboxes.remove(&self.address());
        self.process.control.exited.open();
    }
}

impl Inbox {
    fn next_arrival(&self) -> Option<Instant> {
        let first = |queue: &Datagrams| queue.first_key_value().map(|((time, _), _)| *time);
        first(&self.upstream).into_iter().chain(first(&self.datagrams)).min()
    }

    fn is_full(&self) -> bool {
        let capacity = if self.control.is_paused() { PAUSED_CAPACITY } else { CAPACITY };
        self.upstream.len() + self.datagrams.len() >= capacity
    }
}

impl State {
    fn is_blocked(&self, from: SocketAddr, to: SocketAddr) -> bool {
        self.blocked.contains_key(&(from, to))
            || self.splits.values().any(|it| it.separates(from, to))
    }

    /// Puts a datagram into the receiver's inbox, or returns `None` if it is dropped on the way.
    ///
    /// Do not change the order in which random numbers are consumed: users' tests rely on a seed
    /// always producing the same run.
    fn route(&mut self, from: SocketAddr, to: SocketAddr, datagram: &[u8]) -> Option<()> {
        let sender = self.hosts.entry(from).or_default();
        sender.bytes_sent += datagram.len() as u64;
        let mut departure = sender.uplink.enqueue(Instant::now(), datagram.len())?;
        let mut delay = sender.uplink.link.draw_delay(&mut self.random)?;
        if let Some(path) = self.paths.get_mut(&(from, to)) {
            departure = path.enqueue(departure, datagram.len())?;
            delay += path.link.draw_delay(&mut self.random)?;
        }
        if self.random.random::<f64>() < self.loss || self.is_blocked(from, to) {
            return None;
        }
        let inbox = self.inboxes.get_mut(&to).filter(|it| !it.is_full())?;
        let arrival = departure + delay + self.random.random_range(self.latency.clone());
        let is_shaped = self.hosts.get(&to).is_some_and(|it| it.downlink.link != Link::default());
        let queue = if is_shaped { &mut inbox.upstream } else { &mut inbox.datagrams };
        queue.insert((arrival, self.sent), (from, datagram.into()));
        inbox.changed.notify_one();
        Some(())
    }

    /// Applies the downlink's rate, loss and delay to all datagrams that have reached it by now.
    /// Returns the node's inbox, or `None` if no socket is bound at this address.
    pub(super) fn advance_downlink(&mut self, node: SocketAddr) -> Option<&mut Inbox> {
        let inbox = self.inboxes.get_mut(&node)?;
        while let Some(first) = inbox.upstream.first_entry()
            && first.key().0 <= Instant::now()
        {
            let ((arrival, number), (source, datagram)) = first.remove_entry();
            let downlink = &mut self.hosts.entry(node).or_default().downlink;
            if let Some(departure) = downlink.enqueue(arrival, datagram.len())
                && let Some(delay) = downlink.link.draw_delay(&mut self.random)
            {
                inbox.datagrams.insert((departure + delay, number), (source, datagram));
            } else {
                self.dropped += 1;
            }
        }
        Some(inbox)
    }
}
