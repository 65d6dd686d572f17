//! Where a connection is between its requests. The server does not tell when it has sent a response, so that is inferred:
//! it drops the body, and then flushes the socket.

use std::pin::Pin;
use std::task::{Context, Poll};

use hyper::body::{Body, Frame, SizeHint};
use tokio::sync::watch;

#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum Phase {
    /// Before the end of the first head.
    #[default]
    New,
    /// A request is handled, or the last response is sent.
    Busy,
    /// A response is sent, which another request may follow.
    Sending,
    /// The rest of that response is in the server's buffer.
    Flushing,
    /// Before the end of a later head.
    Idle,
}

/// The body of a response, which ends [`Phase::Sending`].
pub(super) struct Tracked<B> {
    pub(super) body: B,
    pub(super) phase: watch::Sender<Phase>,
}

/// Returns whether the phase was `from`. A pipelined request may have begun instead.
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
