//! Implements `ProtocolHandle::call`, which passes an operation to an application-defined protocol
//! on this node, and waits for the answer.

use std::future::poll_fn;
use std::task::{Poll, Waker};
use std::time::Duration;

use rumormill_contract::{CallId, Callable, SocketPeer};

use super::{ProtocolError, ProtocolHandle};
use crate::cluster::shared::{TIMEOUT, countdown};
use crate::cluster::waiters::BoxFuture;

/// A [call](ProtocolHandle::call) that is made when it is awaited.
#[derive(Debug)]
#[must_use = "a call is made only when it is awaited"]
pub struct ProtocolCall<X: Callable<SocketPeer>> {
    protocol: ProtocolHandle<X>,
    operation: X::Operation,
    timeout: Duration,
}

/// A call in progress, which is abandoned when this is dropped.
struct Open<X> {
    protocol: ProtocolHandle<X>,
    call: CallId,
}

impl<X: Callable<SocketPeer>> ProtocolHandle<X> {
    /// Calls the protocol on this node, and waits for its answer. Calls queue in FIFO order until
    /// the protocol has started and has [capacity](rumormill_contract::Protocol::has_room). A dropped
    /// call may still take effect.
    ///
    /// # Errors
    /// If the timeout passes, or the protocol stops. Repeating the call is safe unless
    /// [`ProtocolError::may_have_run`].
    pub fn call(&self, operation: X::Operation) -> ProtocolCall<X> {
        ProtocolCall { protocol: self.clone(), operation, timeout: TIMEOUT }
    }
}

impl<X: Callable<SocketPeer>> ProtocolCall<X> {
    /// Limits the whole wait. Default: ten seconds.
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    async fn begin(&self) -> Result<CallId, ProtocolError> {
        let ProtocolHandle { cluster, name, turn, .. } = &self.protocol;
        let shared = &cluster.shared;
        let time_left = countdown(self.timeout);
        let _turn = shared
            .runtime
            .timeout(self.timeout, turn.lock())
            .await
            .or(Err(ProtocolError::Blocked))?;
        let retrying = shared.retry_within(
            None,
            time_left(),
            ProtocolError::is_transient,
            |state, now, left| state.endpoint.protocol_call::<X>(now, name, &self.operation, left),
        );
        retrying.await
    }
}

impl<X: Callable<SocketPeer>> IntoFuture for ProtocolCall<X> {
    type Output = Result<X::Answer, ProtocolError>;
    type IntoFuture = BoxFuture<Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let call = self.begin().await?;
            let open = Open { protocol: self.protocol, call };
            poll_fn(|context| open.poll(context.waker())).await
        })
    }
}

impl<X: Callable<SocketPeer>> Open<X> {
    fn poll(&self, waker: &Waker) -> Poll<Result<X::Answer, ProtocolError>> {
        let mut state = self.protocol.cluster.shared.lock();
        let name = &self.protocol.name;
        match state.endpoint.take_answer::<X>(name, self.call) {
            Some(result) => Poll::Ready(result),
            None => state.waiters.answers.wait((name.clone(), self.call), waker),
        }
    }
}

impl<X> Drop for Open<X> {
    fn drop(&mut self) {
        let name = &self.protocol.name;
        // Abandoning this call may free capacity for a waiting call. Use `update`, so that the
        // node's event loop runs and wakes that call.
        self.protocol.cluster.shared.update(|state, _| {
            state.endpoint.abandon_call(name, self.call);
            state.waiters.answers.remove((name.clone(), self.call))
        });
    }
}
