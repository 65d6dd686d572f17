//! Wrappers for the receiving half of a TCP socket, below the TLS layer. `Observed` records when
//! bytes arrive, so that a stalled connection can be detected. `ReadAhead` buffers reads.

use std::io;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncReadExt, ReadBuf};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::buffers::{Buffer, Pool};
use crate::system::lock;

/// Records the arrival of bytes on a connection. A part of a TLS record counts, too, since a whole
/// record can take seconds on a slow link.
#[derive(Default)]
pub(super) struct Progress {
    /// Notified when bytes have arrived.
    pub(super) received: Notify,
    latest: Mutex<Option<Instant>>,
}

impl Progress {
    pub(super) fn record(&self) {
        *lock(&self.latest) = Some(Instant::now());
        self.received.notify_one();
    }

    /// When bytes last arrived.
    pub(super) fn latest(&self) -> Option<Instant> {
        *lock(&self.latest)
    }
}

/// A reader that records its [`Progress`].
pub(super) struct Observed<R> {
    reader: R,
    progress: Arc<Progress>,
}

impl<R> Observed<R> {
    pub(super) fn new(reader: R, progress: &Arc<Progress>) -> Self {
        Self { reader, progress: Arc::clone(progress) }
    }
}

impl<R: AsyncRead + Unpin> AsyncRead for Observed<R> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        target: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = target.filled().len();
        ready!(Pin::new(&mut self.reader).poll_read(cx, target))?;
        if target.filled().len() > before {
            self.progress.record();
        }
        Poll::Ready(Ok(()))
    }
}

/// A buffered reader that borrows its buffer from the pool, and only while it has unread bytes.
/// Without buffering, rustls would make a system call for every 4 KiB.
pub(super) struct ReadAhead<R> {
    reader: R,
    pool: Arc<Pool>,
    /// The buffer, and the offset of its first unread byte.
    unread: Option<(Buffer, usize)>,
}

impl<R> ReadAhead<R> {
    pub(super) fn new(reader: R, pool: &Arc<Pool>) -> Self {
        Self { reader, pool: Arc::clone(pool), unread: None }
    }
}

impl<R: AsyncRead + Unpin> AsyncRead for ReadAhead<R> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        target: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let (mut bytes, start) = self.unread.take().unwrap_or_else(|| (self.pool.take(), 0));
        if bytes.is_empty() {
            ready!(pin!(self.reader.read_buf(&mut *bytes)).poll(cx))?;
        }
        let end = bytes.len().min(start + target.remaining());
        target.put_slice(&bytes[start..end]);
        self.unread = (end < bytes.len()).then_some((bytes, end));
        Poll::Ready(Ok(()))
    }
}
