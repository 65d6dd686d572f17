//! One HTTP connection, which serves one request.
//!
//! A client is too slow if its head takes longer than the idle timeout, or if its body or the response makes no progress
//! for so long. The time that the node takes does not count.

use std::convert::Infallible;
use std::future::pending;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::OnceLock;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf, copy, sink};
use tokio::time::{Sleep, sleep, timeout};

use super::guard::Guard;
use super::routes::{self, respond};
use crate::agent::service::slots::{Kind, Slot};
use crate::agent::service::{IDLE_TIMEOUT, Service, count_refused, count_slow};

/// The maximum size of a request head in bytes, and the maximum number of headers.
const LONGEST_HEAD: usize = 16 << 10;
const MOST_HEADERS: usize = 64;

/// How long the rest of a request is discarded after the response. To close with unread data would reset the connection,
/// and the client might lose the response (RFC 9112, 9.6).
const LINGER: Duration = Duration::from_secs(1);

/// A socket whose writes time out.
struct Socket<'a, S> {
    stream: &'a mut S,
    /// That of the request, once its head has arrived.
    kind: &'a OnceLock<Kind>,
    /// Runs while a write waits for the client.
    stall: Option<Pin<Box<Sleep>>>,
}

pub(super) async fn serve(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    slot: &Slot,
    guard: &Guard,
    service: &Service,
) {
    let kind = OnceLock::new();
    let routes = service_fn(|request: hyper::Request<Incoming>| {
        kind.get_or_init(|| routes::kind(request.uri().path()));
        async move { Ok::<_, Infallible>(respond(request, slot, guard, service).await) }
    });
    let mut server = http1::Builder::new();
    server.keep_alive(false).max_buf_size(LONGEST_HEAD).max_headers(MOST_HEADERS);
    server.timer(TokioTimer::new()).header_read_timeout(IDLE_TIMEOUT);
    let socket = TokioIo::new(Socket { stream: &mut stream, kind: &kind, stall: None });
    let evicted = async {
        slot.evicted().await;
        if kind.get().is_some() {
            pending().await
        }
    };
    let ended = tokio::select! {
        biased;
        ended = server.serve_connection(socket, routes) => ended,
        () = evicted => return count_slow(),
    };
    match ended {
        Ok(()) => {}
        Err(error) if error.is_parse() => count_refused(),
        Err(error) if error.is_timeout() => return count_slow(),
        Err(_broken) => return,
    }
    let mut nowhere = sink();
    tokio::select! {
        _closed = timeout(LINGER, copy(&mut stream, &mut nowhere)) => {}
        () = slot.evicted() => {}
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Socket<'_, S> {
    /// The end of the input cancels a request. Only an immediate one is still answered, for probes that use `nc`.
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut *self.stream).poll_read(context, buffer))?;
        match buffer.filled().len() == before && self.kind.get() == Some(&Kind::Immediate) {
            true => Poll::Pending,
            false => Poll::Ready(Ok(())),
        }
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Socket<'_, S> {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut *self.stream).poll_write_vectored(context, slices);
        if written.is_ready() {
            self.stall = None;
            return written;
        }
        let stall = self.stall.get_or_insert_with(|| Box::pin(sleep(IDLE_TIMEOUT)));
        ready!(stall.as_mut().poll(context));
        count_slow();
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests;
