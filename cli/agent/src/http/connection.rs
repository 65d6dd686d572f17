//! Serves one HTTP connection, and enforces its timeouts.
//!
//! The server limits its clients with *slots*, and each connection holds one. A connection that has
//! not sent a request yet may be *evicted* (closed) to free its slot.
//!
//! Evicting a connection between two requests could cut off the second. A connection therefore
//! stays open after a response only if it gets a reserved keep-alive slot, which is safe from
//! eviction. Otherwise the response has `Connection: close`.
//!
//! A client is disconnected if the head of its first request takes longer than the idle timeout, or
//! if an upload stalls for that long. Time spent waiting for the node does not count.
//!
//! A download may stall for much longer, unless slots are scarce. The reason is that a slow but
//! steady reader can look idle for minutes: TCP reports no progress until the reader has emptied
//! much of its receive buffer.
//!
//! End of input is ambiguous: the client may have gone, or may have closed only its writing half.
//! An event stream ends at that point. Any other request is still answered, and writing the
//! response fails if the client has gone.

mod phase;

use std::convert::Infallible;
use std::future::pending;
use std::io::{self, IoSlice};
use std::mem;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use hyper::body::{Body, Incoming};
use hyper::header::{CONNECTION, HeaderValue, RETRY_AFTER};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{StatusCode, Version};
use hyper_util::rt::TokioIo;
use phase::{Phase, Tracked, advance};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf, copy, sink};
use tokio::sync::watch;
use tokio::time::{Instant, Sleep, sleep, timeout};

use super::client::Client;
use super::dispatch::respond;
use super::exchange::Upload;
use super::guard::{Grant, Guard};
use super::problem;
use super::response::{Response, text};
use crate::service::slots::Slot;
use crate::service::{IDLE_TIMEOUT, Service, count_refused, count_slow};

/// The maximum size of a request head in bytes, and the maximum number of headers.
const LONGEST_HEAD: usize = 16 << 10;
const MOST_HEADERS: usize = 64;

/// How long the server keeps reading and discarding input after its response. Closing a socket with
/// unread data resets the connection, and the client might then lose the response (RFC 9112, 9.6).
pub(super) const LINGER: Duration = Duration::from_secs(1);

/// How long the server keeps working on a request after the client has closed its writing half. The
/// client may be gone, so there must be a limit. The limit is longer than any operation's default
/// timeout.
const HALF_CLOSED_TIMEOUT: Duration = Duration::from_secs(30);

/// How long a write may block before the client is disconnected. A write can block until the client
/// has emptied much of its receive buffer. Even at 8 kB/s, this time is enough to read 4.8 MB.
const STALL_TIMEOUT: Duration = Duration::from_secs(600);

/// How long a connection is kept alive without a request. This is nginx's default. It differs from
/// the usual polling intervals, so a connection is unlikely to close just as the next poll arrives.
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(75);

/// The state of a connection, shared by its socket, its request handler and its timeouts.
#[derive(Default)]
struct Progress {
    phase: watch::Sender<Phase>,
    /// Set once the response is an endless event stream. The `Grant` signals when the client's
    /// token is replaced, which ends the stream.
    endless: watch::Sender<Option<Grant>>,
    input_ended: watch::Sender<bool>,
}

/// A socket whose writes time out.
struct Socket<'a, S> {
    stream: &'a mut S,
    progress: &'a Progress,
    client: SocketAddr,
    slot: &'a Slot,
    /// When the pending write first blocked, and the timer of the next stall check.
    stall: Option<(Instant, Pin<Box<Sleep>>)>,
}

pub(super) async fn serve(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    client: &Client,
    slot: &Slot,
    guard: &Guard,
    service: &Service,
) {
    let progress = &Progress::default();
    let routes = service_fn(|request: hyper::Request<Incoming>| {
        progress.phase.send_replace(Phase::Busy);
        let version = request.version();
        let has_body = !request.body().is_end_stream();
        let wants_problem = problem::is_accepted(request.headers());
        let request = request.map(|body| Upload::new(body, progress.input_ended.subscribe()));
        async move {
            let mut response = tokio::select! {
                biased;
                response = respond(request, client, slot, guard, service) => response,
                response = progress.give_up() => response,
            };
            if wants_problem {
                problem::convert(&mut response);
            }
            if response.status() == StatusCode::SERVICE_UNAVAILABLE {
                response.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("1"));
            }
            *response.version_mut() = version;
            progress.begin_response(&mut response, has_body, slot);
            Ok::<_, Infallible>(
                response.map(|body| Tracked { body, phase: progress.phase.clone() }),
            )
        }
    });
    let mut server = http1::Builder::new();
    server.header_read_timeout(None).max_buf_size(LONGEST_HEAD).max_headers(MOST_HEADERS);
    let client = client.address;
    let socket = TokioIo::new(Socket { stream: &mut stream, progress, client, slot, stall: None });
    let ended = tokio::select! {
        biased;
        () = progress.revoked() => {
            return tracing::info!("closed the stream of the HTTP client {client}, since its token was replaced");
        }
        ended = server.serve_connection(socket, routes) => ended,
        () = progress.unused(slot, service) => return,
    };
    match ended {
        Ok(()) => {}
        Err(error) if error.is_parse() => count_refused(),
        Err(_broken) => return,
    }
    if slot.linger() {
        let _closed = timeout(LINGER, copy(&mut stream, &mut sink())).await;
    }
}

impl Progress {
    /// Decides whether to keep the connection alive. A failed upload closes it, because its body
    /// may be unread.
    fn begin_response(&self, response: &mut Response, had_body: bool, slot: &Slot) {
        let grant = response.extensions_mut().remove::<Grant>();
        let is_read = !had_body || response.status().is_success();
        if grant.is_none() && is_read && response.version() == Version::HTTP_11 && slot.keep_alive()
        {
            self.phase.send_replace(Phase::Sending);
        } else {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
            self.endless.send_replace(grant);
        }
    }

    /// Returns when the connection has waited too long for a request, or is evicted.
    async fn unused(&self, slot: &Slot, service: &Service) {
        let mut phases = self.phase.subscribe();
        loop {
            let phase = *phases.borrow_and_update();
            let limit = async {
                match phase {
                    Phase::New => {
                        _ = timeout(IDLE_TIMEOUT, slot.evicted()).await;
                        count_slow();
                    }
                    Phase::Idle => _ = timeout(KEEP_ALIVE_TIMEOUT, service.cluster.closed()).await,
                    Phase::Busy | Phase::Sending | Phase::Flushing => pending().await,
                }
            };
            tokio::select! {
                biased;
                _never_closed = phases.changed() => {}
                () = limit => return,
            }
        }
    }

    /// Returns when the token that authorised this connection's event stream is replaced.
    async fn revoked(&self) {
        let _never_closed = self.endless.subscribe().wait_for(Option::is_some).await.is_ok();
        let mut grant = self.endless.borrow().clone().unwrap_or_default();
        grant.revoked().await;
    }

    /// Returns an error response once the client's side has been closed for too long.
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

impl<S> Socket<'_, S> {
    /// Resolves to an error once the client has not read for too long.
    fn poll_timeout(&mut self, context: &mut Context<'_>) -> Poll<io::Error> {
        let seconds = ready!(self.poll_stall(context)).as_secs();
        let client = self.client;
        tracing::warn!(
            "disconnected the HTTP client {client}, which has taken no data for {seconds} s; it misses the rest of its response"
        );
        count_slow();
        Poll::Ready(io::ErrorKind::TimedOut.into())
    }

    /// Resolves once the pending write has been blocked for too long, and returns how long it was
    /// blocked.
    fn poll_stall(&mut self, context: &mut Context<'_>) -> Poll<Duration> {
        let (since, timer) =
            self.stall.get_or_insert_with(|| (Instant::now(), Box::pin(sleep(IDLE_TIMEOUT))));
        loop {
            ready!(timer.as_mut().poll(context));
            if since.elapsed() >= STALL_TIMEOUT || self.slot.is_scarce() {
                return Poll::Ready(since.elapsed());
            }
            timer.set(sleep(IDLE_TIMEOUT));
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Socket<'_, S> {
    /// Reads from the socket. hyper cancels the current request when it sees the end of the input.
    /// So while a request is in progress, this returns `Pending` instead. Event streams are the
    /// exception, since they should end there.
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut *self.stream).poll_read(context, buffer))?;
        let Progress { phase, endless, input_ended } = self.progress;
        let is_endless = endless.borrow().is_some();
        let awaits_head = matches!(*phase.borrow(), Phase::New | Phase::Idle);
        if buffer.filled().len() > before || awaits_head || is_endless {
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
        self.poll_timeout(context).map(Err)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        // TLS has a buffer, so this can stall like a write.
        if Pin::new(&mut *self.stream).poll_flush(context)?.is_pending() {
            return self.poll_timeout(context).map(Err);
        }
        if advance(&self.progress.phase, Phase::Flushing, Phase::Idle) {
            self.slot.release();
            // The response is complete, so `poll_read` no longer hides the end of the input. Wake
            // the task to read again.
            context.waker().wake_by_ref();
        }
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match Pin::new(&mut *self.stream).poll_shutdown(context) {
            Poll::Pending => self.poll_timeout(context).map(Err),
            ready => ready,
        }
    }
}

#[cfg(test)]
mod tests;
