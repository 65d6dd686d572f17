//! Tracks the phase of a connection's current request.
//!
//! Hyper does not report when it has sent a response. That moment is inferred from two steps: hyper
//! drops the body, and then flushes the socket.

use std::pin::Pin;
use std::task::{Context, Poll};

use hyper::body::{Body, Frame, SizeHint};
use tokio::sync::watch;

#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum Phase {
    /// The head of the first request is not complete yet.
    #[default]
    New,
    /// A request is being handled, or the connection's final response is being sent.
    Busy,
    /// A response is being sent, and another request may follow.
    Sending,
    /// The rest of the response is in hyper's write buffer.
    Flushing,
    /// The connection is kept alive, and waits for the head of the next request.
    Idle,
}

/// A response body that ends [`Phase::Sending`] when it is dropped.
pub(super) struct Tracked<B> {
    pub(super) body: B,
    pub(super) phase: watch::Sender<Phase>,
}

/// Moves from the phase `from` to `to`. Returns `false` in any other phase, as when a pipelined
/// request has already begun.
pub(super) fn advance(phase: &watch::Sender<Phase>, from: Phase, to: Phase) -> bool {
    phase.send_if_modified(|phase| (*phase == from).then(|| *phase = to).is_some())
}

impl<B: Body + Unpin> Body for Tracked<B> {
    type Data = B::Data;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<B::Data>, B::Error>>> {
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl<B> Drop for Tracked<B> {
    fn drop(&mut self) {
        advance(&self.phase, Phase::Sending, Phase::Flushing);
    }
}
