//! A socket that the application supplies.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use rumormill_core::cluster::Warning;
use rumormill_protocols::driver::{MAX_DATAGRAM, SendFailure, Transmit};
use tokio::time::{Instant, sleep_until};

use super::udp;
use crate::system::lock;

/// After this many wake-ups in a row without a datagram, the node rests before each further attempt.
const FRUITLESS: u32 = 16;

/// This many reads in a row that yield an empty datagram or an unreachable peer are an error. A single one is
/// harmless, but a stream that has ended or was reset reads like that for ever.
const EMPTY: u32 = 256;

const REST: Duration = Duration::from_millis(20);

const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// Carries the datagrams of a node, in place of its own UDP socket; see
/// [`ClusterBuilder::socket`](crate::cluster::ClusterBuilder::socket).
///
/// A datagram may be lost, duplicated or reordered, but must arrive whole. It has at most
/// [`max_datagram`](crate::cluster::Config::max_datagram) bytes, and 32 more with encryption. No method may
/// block.
///
/// The node survives any error of its socket. It counts the error in its metrics, and reports
/// [`Warning::SocketFailed`] once a minute. It keeps trying the socket, at most 50 times a second. So a closed
/// socket is like a partition: the node stops being ready, and rejoins if the socket recovers. A panic in the
/// socket stops the node.
///
/// From `try_send` and `try_receive`, these errors mean that one peer is unreachable, and cause no warning:
/// `HostUnreachable`, `NetworkUnreachable`, `ConnectionRefused`, `ConnectionReset` and `NotFound`.
///
/// The errors are counted as `incoming.failures` and `outgoing.failures`. With a closed socket, the
/// node is stale within about 4 s, and stops being ready within about 16 s.
///
/// # Further rules
///
/// - An address is only a name that the socket can deliver to. Each node needs its own, with a port
///   other than 0.
/// - Over a stream, send the length of each datagram first. When the stream ends, return an error,
///   not a length of 0.
/// - If you add a header, leave room for it, and add it on all nodes of the cluster.
/// - If `readable` takes a datagram from a channel, store it in the socket for `try_receive`.
/// - Keep the queue of outgoing datagrams short, since the probes of the failure detector wait in
///   it, too.
/// - The node does not size the socket's buffers. For its own UDP socket, it asks for 4 MiB in each
///   direction.
/// - In a simulator such as turmoil, DNS, the system clock and entropy stay real. So give each node
///   IP addresses as its seeds, and an address to advertise.
pub trait DatagramSocket: Send + 'static {
    /// The address at which the socket receives. Other nodes send to it, unless the node
    /// [advertises](crate::cluster::ClusterBuilder::advertise) another.
    fn local_address(&self) -> SocketAddr;

    /// Waits until [`try_receive`](Self::try_receive) may have a datagram. It may also end without one.
    ///
    /// The node often drops this future before it completes, and that must lose no datagram.
    fn readable(&mut self) -> impl Future<Output = io::Result<()>> + Send;

    /// Copies the next datagram into `buffer`, and returns its length and its source. The node sends its
    /// replies to that source.
    ///
    /// # Errors
    /// [`WouldBlock`](ErrorKind::WouldBlock) if no datagram is waiting.
    fn try_receive(&mut self, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr)>;

    /// Sends a datagram, or queues it.
    ///
    /// # Errors
    /// [`WouldBlock`](ErrorKind::WouldBlock) if the socket has no room. The node then counts the datagram as lost,
    /// without a warning, and its congestion control slows down.
    fn try_send(&mut self, datagram: &[u8], to: SocketAddr) -> io::Result<()>;
}

/// [`DatagramSocket`] as a trait object.
trait AnySocket: Send {
    fn readable(&mut self) -> Pin<Box<dyn Future<Output = io::Result<()>> + Send + '_>>;
    fn try_receive(&mut self, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr)>;
    fn try_send(&mut self, datagram: &[u8], to: SocketAddr) -> io::Result<()>;
}

impl<S: DatagramSocket> AnySocket for S {
    fn readable(&mut self) -> Pin<Box<dyn Future<Output = io::Result<()>> + Send + '_>> {
        Box::pin(DatagramSocket::readable(self))
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr)> {
        DatagramSocket::try_receive(self, buffer)
    }

    fn try_send(&mut self, datagram: &[u8], to: SocketAddr) -> io::Result<()> {
        DatagramSocket::try_send(self, datagram, to)
    }
}

/// What a builder shares with the node that uses its socket.
struct Slot {
    /// `None` while a node uses the socket.
    socket: Option<Box<dyn AnySocket>>,
    latest_failure: Option<String>,
}

/// A builder's socket. The clones of the builder share it, and lend it to one node at a time.
#[derive(Clone)]
pub(crate) struct Supplied {
    address: SocketAddr,
    slot: Arc<Mutex<Slot>>,
}

/// The socket while a node uses it.
pub(crate) struct Custom {
    address: SocketAddr,
    /// `None` only while this is dropped.
    socket: Option<Box<dyn AnySocket>>,
    lender: Weak<Mutex<Slot>>,
    buffer: Box<[u8]>,
    /// The wake-ups since the latest datagram.
    fruitless: u32,
    rests_until: Instant,
    warning: Option<Warning>,
    warned_at: Option<Instant>,
    /// An error of `readable`, which `try_receive` passes on so that it is counted.
    error: Option<io::Error>,
    has_failed: bool,
}

impl Supplied {
    pub(crate) fn new(socket: impl DatagramSocket) -> Self {
        let address = socket.local_address();
        let slot = Slot { socket: Some(Box::new(socket)), latest_failure: None };
        Self { address, slot: Arc::new(Mutex::new(slot)) }
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// The latest error of which the socket's latest node has warned.
    pub(crate) fn latest_failure(&self) -> Option<String> {
        lock(&self.slot).latest_failure.clone()
    }

    /// Returns `None` while another node uses the socket.
    pub(crate) fn lend(&self) -> Option<Custom> {
        let mut slot = lock(&self.slot);
        let socket = slot.socket.take()?;
        slot.latest_failure = None;
        Some(Custom {
            address: self.address,
            socket: Some(socket),
            lender: Arc::downgrade(&self.slot),
            buffer: vec![0; MAX_DATAGRAM].into(),
            fruitless: 0,
            rests_until: Instant::now(),
            warning: None,
            warned_at: None,
            error: None,
            has_failed: false,
        })
    }
}

impl Custom {
    pub(super) fn address(&self) -> SocketAddr {
        self.address
    }

    pub(super) async fn readable(&mut self) {
        let Some(socket) = &mut self.socket else { return };
        if self.fruitless >= FRUITLESS {
            sleep_until(self.rests_until).await;
        }
        self.error = socket.readable().await.err();
        self.has_failed = false;
        self.fruitless = self.fruitless.saturating_add(1);
        self.rests_until = Instant::now() + REST;
    }

    pub(super) fn try_receive(&mut self) -> io::Result<(SocketAddr, &mut [u8])> {
        let result = self.read();
        match &result {
            Ok(_) => self.fruitless = 0,
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Err(error) => {
                self.has_failed = true;
                self.warn(error);
            }
        }
        result.map(|(length, source)| (source, &mut self.buffer[..length]))
    }

    pub(super) fn try_send(&mut self, transmit: &Transmit<'_>) -> Result<(), SendFailure> {
        let Some(socket) = &mut self.socket else { return Err(SendFailure::OTHER) };
        let Err(error) = socket.try_send(transmit.contents, transmit.destination) else {
            return Ok(());
        };
        // The failure detector reports a single member that is out of reach.
        if failure(&error) == SendFailure::OTHER {
            self.warn(&error);
        }
        Err(failure(&error))
    }

    pub(super) fn poll_warning(&mut self) -> Option<Warning> {
        self.warning.take()
    }

    /// After an error, the socket counts as empty until it is readable again. Otherwise the node would keep reading a
    /// socket that has failed.
    fn read(&mut self) -> io::Result<(usize, SocketAddr)> {
        if let Some(error) = self.error.take() {
            return Err(error);
        }
        let socket =
            self.socket.as_mut().filter(|_| !self.has_failed).ok_or(ErrorKind::WouldBlock)?;
        let mut unreachable = None;
        for _ in 0..EMPTY {
            match socket.try_receive(&mut self.buffer) {
                Ok((0, _)) => {}
                Ok((length, _)) if length > self.buffer.len() => {
                    return Err(io::Error::other(
                        "`try_receive` has returned a length beyond its buffer",
                    ));
                }
                // Windows reports an earlier datagram to a closed port at the next receive.
                Err(error) if failure(&error) == SendFailure::UNREACHABLE => {
                    unreachable = Some(error);
                }
                result => return result,
            }
        }
        Err(unreachable.unwrap_or_else(|| {
            io::Error::other(
                "`try_receive` keeps returning empty datagrams; its stream may have ended",
            )
        }))
    }

    fn warn(&mut self, error: &io::Error) {
        if self.warned_at.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
            self.warned_at = Some(Instant::now());
            self.warning = Some(Warning::SocketFailed(error.to_string()));
            let failure = format!("the supplied socket has failed: {error}");
            self.lender.upgrade().inspect(|slot| lock(slot).latest_failure = Some(failure));
        }
    }
}

/// Unlike UDP, a Unix socket or a tunnel knows at once that a peer has crashed or has removed its socket file.
fn failure(error: &io::Error) -> SendFailure {
    use ErrorKind::{ConnectionRefused, ConnectionReset, NotFound};
    match error.kind() {
        ConnectionRefused | ConnectionReset | NotFound => SendFailure::UNREACHABLE,
        _ => udp::failure(error),
    }
}

/// A builder that still exists can start another node on the socket.
impl Drop for Custom {
    fn drop(&mut self) {
        self.lender.upgrade().inspect(|slot| lock(slot).socket = self.socket.take());
    }
}
