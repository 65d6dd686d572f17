//! Moves datagrams over an open connection, and notices when it stalls.
//!
//! Each end first sends a *preface* with its role and address. A *heartbeat* is an empty datagram.
//!
//! ```text
//! the accepting end:
//!     shortly after any bytes have arrived: send a heartbeat
//!     after a long silence: close
//! the dialling end:
//!     after queueing a datagram: close unless some bytes arrive within the timeout
//!     when it has been idle for a while: send a heartbeat
//! ```
//!
//! TCP's own timeouts are not enough: they take minutes, and cannot detect a failure behind a
//! proxy.

use std::future::{pending, poll_fn};
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, split};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::buffers::Buffer;
use super::format::{self, MAGIC, Preface, Role};
use super::outbox::Outbox;
use super::reader::Progress;
use super::security::Secured;
use super::{Batch, Context, writer};

/// The delay between receiving data and sending a heartbeat, so that one heartbeat covers several
/// datagrams.
const HEARTBEAT_DELAY: Duration = Duration::from_millis(250);

/// The interval between heartbeats on an idle connection. It is below one minute, a common idle
/// timeout of load balancers.
const KEEPALIVE: Duration = Duration::from_secs(45);

/// The silence after which an accepted connection is closed.
const SILENCE: Duration = Duration::from_secs(120);

/// How long a peer has to answer. This allows three TCP retransmissions, and is shorter than the
/// failure detector's suspicion timeout.
pub(super) fn timeout_for(probe_interval: Duration) -> Duration {
    3 * probe_interval.clamp(Duration::from_secs(1), Duration::from_secs(10))
}

pub(super) struct Connection<'a> {
    context: &'a Context,
    outbox: &'a Outbox,
    /// Notified when bytes have arrived.
    received: &'a Notify,
}

impl<'a> Connection<'a> {
    pub(super) fn new(context: &'a Context, outbox: &'a Outbox, progress: &'a Progress) -> Self {
        Self { context, outbox, received: &progress.received }
    }

    /// Runs an outgoing connection until the peer closes it. Datagrams are sent without waiting for
    /// the peer's preface. When the preface arrives, `on_answer` gets the peer's address. It
    /// returns a guard, which is dropped when the connection ends.
    pub(super) async fn run_dialled<T>(
        &self,
        Secured { mut stream, revoked }: Secured,
        on_answer: impl FnOnce(SocketAddr) -> T,
    ) -> io::Result<()> {
        // Forget the bytes received during the TLS handshake, so that they do not count as the
        // peer's answer to our preface.
        reset(self.received);
        write_preface(&mut stream, Role::Dialler, self.context.advertised).await?;
        let (mut reader, writer) = split(stream);
        let receiving = async {
            let peer = read_preface(&mut reader, Role::Listener).await?;
            let _open = on_answer(peer);
            self.receive(reader, peer).await
        };
        tokio::select! {
            result = receiving => result,
            error = self.send(writer) => Err(error),
            error = self.expect_heartbeats() => Err(error),
            error = revoked => Err(error),
        }
    }

    /// Runs an incoming connection until the peer closes it. The caller has exchanged the prefaces.
    pub(super) async fn run_accepted(
        &self,
        Secured { stream, revoked }: Secured,
        peer: SocketAddr,
    ) -> io::Result<()> {
        let (reader, writer) = split(stream);
        tokio::select! {
            result = self.receive(reader, peer) => result,
            error = self.send(writer) => Err(error),
            error = self.send_heartbeats() => Err(error),
            error = revoked => Err(error),
        }
    }

    async fn send(&self, stream: impl AsyncWrite + Unpin) -> io::Error {
        let Err(error) = writer::run(self.outbox, stream).await else { return pending().await };
        // Give the reader time for the peer's last bytes, which may say why it has closed.
        sleep(HEARTBEAT_DELAY).await;
        error
    }

    async fn receive(
        &self,
        mut reader: impl AsyncRead + Unpin,
        source: SocketAddr,
    ) -> io::Result<()> {
        let mut partial = None;
        loop {
            let (mut bytes, is_open) = self.read(&mut reader, partial).await;
            partial = match format::datagrams(&bytes, 0).last() {
                None => Some(bytes),
                Some(last) => {
                    let rest = bytes.split_rest(last.end);
                    if format::datagrams(&bytes, 0).any(|it| !it.is_empty()) {
                        let batch = Batch { source, bytes };
                        let _the_node_may_have_stopped = self.context.inbox.send(batch).await;
                    }
                    rest
                }
            };
            if !is_open? {
                return Ok(());
            }
        }
    }

    /// Waits for data, and appends all available bytes to `partial`, or to a new buffer. The flag
    /// is `false` at the end of the stream. If `partial` is `None`, no buffer is held while
    /// waiting.
    async fn read(
        &self,
        reader: &mut (impl AsyncRead + Unpin),
        mut partial: Option<Buffer>,
    ) -> (Buffer, io::Result<bool>) {
        let reading = poll_fn(|cx| {
            let mut bytes = partial.take().unwrap_or_else(|| self.context.pool.take());
            let before = bytes.len();
            while bytes.free() > 0 {
                let polled = pin!(reader.read_buf(&mut *bytes)).poll(cx);
                match polled {
                    Poll::Ready(Ok(1..)) => {}
                    Poll::Ready(end) => return Poll::Ready((bytes, end.map(|_| false))),
                    Poll::Pending => break,
                }
            }
            if bytes.len() > before {
                return Poll::Ready((bytes, Ok(true)));
            }
            partial = (before > 0).then_some(bytes);
            Poll::Pending
        });
        reading.await
    }

    async fn send_heartbeats(&self) -> io::Error {
        while timeout(SILENCE, self.received.notified()).await.is_ok() {
            sleep(HEARTBEAT_DELAY).await;
            reset(self.received);
            self.outbox.push_urgent(&[]);
        }
        ErrorKind::TimedOut.into()
    }

    /// Waits until an outgoing datagram is queued. Meanwhile, it discards the notifications about
    /// received bytes. Those bytes would otherwise be mistaken for the answer to that datagram.
    async fn next_use(&self) {
        loop {
            tokio::select! {
                biased;
                () = self.outbox.used.notified() => return,
                () = self.received.notified() => {}
            }
        }
    }

    async fn expect_heartbeats(&self) -> io::Error {
        // With TLS 1.3, allow more time for the first answer: the peer is still verifying our
        // certificate after our side of the handshake has ended.
        let mut limit = match self.context.security.is_encrypted() {
            true => self.context.handshake_timeout(),
            false => self.context.timeout,
        };
        while timeout(limit, self.received.notified()).await.is_ok() {
            limit = self.context.timeout;
            reset(self.received);
            reset(&self.outbox.used);
            if timeout(KEEPALIVE, self.next_use()).await.is_err() {
                self.outbox.push_urgent(&[]);
            }
        }
        ErrorKind::TimedOut.into()
    }
}

/// Forgets a notification that nobody has waited for.
fn reset(notify: &Notify) {
    pin!(notify.notified()).enable();
}

pub(super) fn timed_out(_: tokio::time::error::Elapsed) -> io::Error {
    ErrorKind::TimedOut.into()
}

pub(super) async fn write_preface(
    stream: &mut (impl AsyncWrite + Unpin),
    role: Role,
    address: SocketAddr,
) -> io::Result<()> {
    stream.write_all(&Preface { role, address }.encode()).await?;
    stream.flush().await
}

/// Returns the address that the peer claims.
pub(super) async fn read_preface(
    stream: &mut (impl AsyncRead + Unpin),
    expected: Role,
) -> io::Result<SocketAddr> {
    let mut magic = [0; MAGIC.len()];
    let mut rest = [0; Preface::LENGTH];
    stream.read_exact(&mut magic).await?;
    if magic != MAGIC {
        return Err(foreign());
    }
    stream.read_exact(&mut rest).await?;
    let Preface { role, address } = Preface::decode(rest).ok_or_else(foreign)?;
    // A wrong role means a TCP self-connection, which can happen when dialling an unused local
    // port. Treat it as refused.
    if role == expected { Ok(address) } else { Err(ErrorKind::ConnectionRefused.into()) }
}

fn foreign() -> io::Error {
    let advice =
        "the peer speaks another protocol; check the address, and that all nodes or none use TLS";
    io::Error::new(ErrorKind::InvalidData, advice)
}
