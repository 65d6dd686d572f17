//! One HTTP connection. It is kept alive if a slot for that is free. Otherwise the response says that it is the last, so no
//! request is lost to an eviction.
//!
//! A client is too slow if its first head takes longer than the idle timeout, or if its body makes no progress for so long. The
//! time that the node takes does not count.
//!
//! A reader gets much longer, unless slots are scarce. TCP shows its progress only when it has emptied a good part of its
//! receive buffer, so a slow and steady one can look idle for minutes.
//!
//! The end of the input does not tell whether the client has gone, or has closed only its writing half. It ends an endless
//! stream. Any other request is answered, and a write then fails if the client has gone.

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
use hyper::header::{CONNECTION, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{StatusCode, Version};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf, copy, sink};
use tokio::sync::watch;
use tokio::time::{Instant, Sleep, sleep, timeout};

use super::dispatch::respond;
use super::exchange::Upload;
use super::guard::{Grant, Guard};
use super::problem;
use super::response::{Response, text};
use crate::agent::service::slots::Slot;
use crate::agent::service::{IDLE_TIMEOUT, Service, count_refused, count_slow};
use phase::{Phase, Tracked, advance};

/// The maximum size of a request head in bytes, and the maximum number of headers.
const LONGEST_HEAD: usize = 16 << 10;
const MOST_HEADERS: usize = 64;

/// How long the rest of a request is discarded after the response. To close with unread data would reset the connection,
/// and the client might lose the response (RFC 9112, 9.6).
pub(super) const LINGER: Duration = Duration::from_secs(1);

/// How long a request may wait for its response to begin after the end of the input. It bounds what a client that has gone
/// holds, and exceeds the default timeouts of all operations.
const HALF_CLOSED_TIMEOUT: Duration = Duration::from_secs(30);

/// How long a response may make no progress. Our choice: a reader of 8 kB a second takes 4.8 MB meanwhile.
const STALL_TIMEOUT: Duration = Duration::from_secs(600);

/// How long a connection is kept alive without a request. As in nginx: no usual interval of polling coincides with it.
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(75);

/// How far a connection has come.
#[derive(Default)]
struct Progress {
    phase: watch::Sender<Phase>,
    /// The grant of an endless stream that has begun.
    endless: watch::Sender<Option<Grant>>,
    input_ended: watch::Sender<bool>,
}

/// A socket whose writes time out.
struct Socket<'a, S> {
    stream: &'a mut S,
    progress: &'a Progress,
    client: SocketAddr,
    slot: &'a Slot,
    /// Since when a write waits for the client, and when to look at that again.
    stall: Option<(Instant, Pin<Box<Sleep>>)>,
}

pub(super) async fn serve(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    client: SocketAddr,
    slot: &Slot,
    guard: &Guard,
    service: &Service,
) {
    let progress = &Progress::default();
    let routes = service_fn(|request: hyper::Request<Incoming>| {
        progress.phase.send_replace(Phase::Busy);
        let (version, has_body) = (request.version(), !request.body().is_end_stream());
        let wants_problem = problem::is_accepted(request.headers());
        let request = request.map(|body| Upload::new(body, progress.input_ended.subscribe()));
        async move {
            let mut response = tokio::select! {
                biased;
                response = respond(request, slot, guard, service) => response,
                response = progress.give_up() => response,
            };
            if wants_problem {
                problem::convert(&mut response);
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
    /// Decides whether another request may follow. The body of one that has failed may be unread.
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

    /// Returns when the connection may wait no longer for a request.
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

    /// Returns when an endless stream has lost its permission.
    async fn revoked(&self) {
        let _never_closed = self.endless.subscribe().wait_for(Option::is_some).await.is_ok();
        let mut grant = self.endless.borrow().clone().unwrap_or_default();
        grant.revoked().await;
    }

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

impl<S> Socket<'_, S> {
    /// Ready when the client has stalled for too long.
    fn poll_timeout(&mut self, context: &mut Context<'_>) -> Poll<io::Error> {
        let (seconds, client) = (ready!(self.poll_stall(context)).as_secs(), self.client);
        tracing::warn!(
            "disconnected the HTTP client {client}, which has taken no data for {seconds} s; it misses the rest of its response"
        );
        count_slow();
        Poll::Ready(io::ErrorKind::TimedOut.into())
    }

    /// Ready with the duration of a stall when it is too long.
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
    /// The server drops a request when it sees the end of the input, so that is hidden from it during a finite one.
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
            // The server may now see the end of the input.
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
