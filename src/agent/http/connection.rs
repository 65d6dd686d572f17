//! One HTTP connection, which serves one request.
//!
//! A client is too slow if its head takes longer than the idle timeout, or if its body or the response makes no progress
//! for so long. The time that the node takes does not count.
//!
//! The end of the input does not tell whether the client has gone, or has closed only its writing half. It ends an endless
//! stream. Any other request is answered, and a write then fails if the client has gone.

use std::convert::Infallible;
use std::future::pending;
use std::io::{self, IoSlice};
use std::mem;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use hyper::StatusCode;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf, copy, sink};
use tokio::sync::watch;
use tokio::time::{Sleep, sleep, timeout};

use super::exchange::Upload;
use super::guard::Guard;
use super::response::{Response, text};
use super::routes::{self, respond};
use crate::agent::service::slots::{Kind, Slot};
use crate::agent::service::{IDLE_TIMEOUT, Service, count_refused, count_slow};

/// The maximum size of a request head in bytes, and the maximum number of headers.
const LONGEST_HEAD: usize = 16 << 10;
const MOST_HEADERS: usize = 64;

/// How long the rest of a request is discarded after the response. To close with unread data would reset the connection,
/// and the client might lose the response (RFC 9112, 9.6).
const LINGER: Duration = Duration::from_secs(1);

/// How long a request may wait for its response to begin after the end of the input. It bounds what a client that has gone
/// holds, and exceeds the default timeouts of all operations.
const HALF_CLOSED_TIMEOUT: Duration = Duration::from_secs(30);

/// How far a connection has come.
#[derive(Default)]
struct Progress {
    has_head: AtomicBool,
    /// Whether the response to a request for an endless stream has begun.
    is_endless: AtomicBool,
    input_ended: watch::Sender<bool>,
}

/// A socket whose writes time out.
struct Socket<'a, S> {
    stream: &'a mut S,
    progress: &'a Progress,
    /// Runs while a write waits for the client.
    stall: Option<Pin<Box<Sleep>>>,
}

pub(super) async fn serve(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    slot: &Slot,
    guard: &Guard,
    service: &Service,
) {
    let progress = &Progress::default();
    let routes = service_fn(|request: hyper::Request<Incoming>| {
        progress.has_head.store(true, Relaxed);
        let is_stream = routes::kind(request.uri().path()) == Kind::Stream;
        let request = request.map(|body| Upload::new(body, progress.input_ended.subscribe()));
        async move {
            let response = tokio::select! {
                biased;
                response = respond(request, slot, guard, service) => response,
                response = progress.give_up() => response,
            };
            progress.is_endless.store(is_stream && response.status().is_success(), Relaxed);
            Ok::<_, Infallible>(response)
        }
    });
    let mut server = http1::Builder::new();
    server.keep_alive(false).max_buf_size(LONGEST_HEAD).max_headers(MOST_HEADERS);
    server.timer(TokioTimer::new()).header_read_timeout(IDLE_TIMEOUT);
    let socket = TokioIo::new(Socket { stream: &mut stream, progress, stall: None });
    let evicted = async {
        slot.evicted().await;
        if progress.has_head.load(Relaxed) {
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

impl Progress {
    /// Returns when the client may have been gone for too long.
    async fn give_up(&self) -> Response {
        let _never_closed = self.input_ended.subscribe().wait_for(|&ended| ended).await.is_ok();
        sleep(HALF_CLOSED_TIMEOUT).await;
        let reason = format!(
            "the request was cancelled {HALF_CLOSED_TIMEOUT:?} after the client closed its side, and may have taken \
             effect; keep the connection open to wait longer"
        );
        text(StatusCode::INTERNAL_SERVER_ERROR, &reason)
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Socket<'_, S> {
    /// The server drops a request when it sees the end of the input, so that is hidden from it during a finite one.
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut *self.stream).poll_read(context, buffer))?;
        let Progress { has_head, is_endless, input_ended } = self.progress;
        if buffer.filled().len() > before || !has_head.load(Relaxed) || is_endless.load(Relaxed) {
            return Poll::Ready(Ok(()));
        }
        input_ended.send_if_modified(|ended| !mem::replace(ended, true));
        Poll::Pending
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
