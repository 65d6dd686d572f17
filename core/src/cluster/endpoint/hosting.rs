//! The methods of `Endpoint` for [hosted protocols](crate::cluster::hosting).
//!
//! A *hosted protocol* is a protocol of the application that runs inside the node. A *step* is one
//! run of one of its handlers, and a *notice* is its output to the application.

use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use rumormill_contract::{CallId, Callable, Protocol, SocketPeer};

use super::Endpoint;
use super::adapter::Adapter;
use super::queues::Queues;
use crate::cluster::hosting::{ProtocolError, ProtocolStatus};

/// # Hosted protocols
impl Endpoint {
    /// The state of a [hosted protocol](crate::cluster::hosting), even if the protocol has stopped.
    /// The state may be ahead of what is stored.
    ///
    /// # Errors
    /// If the node hosts no protocol of this name and type.
    pub fn protocol<X: Protocol<SocketPeer>>(&self, name: &str) -> Result<&X, ProtocolError> {
        self.services.hosting.state(name)
    }

    /// Passes a request to a hosted protocol, which handles it within this call.
    ///
    /// # Errors
    /// If there is no such protocol, or it has stopped. The error is
    /// [transient](ProtocolError::is_transient) if the protocol has not started yet, or has no
    /// capacity for the request.
    pub fn protocol_request<X: Protocol<SocketPeer>>(
        &mut self,
        now: Duration,
        name: &str,
        request: &X::Request,
    ) -> Result<(), ProtocolError> {
        self.protocol::<X>(name)?;
        let (services, cx) = &mut self.at(now);
        services.hosting.enter(cx, name, |runner, cx| runner.request(cx, request))
    }

    /// Begins a call to a hosted protocol. [`poll`](Self::poll) or
    /// [`Output::Answer`](crate::cluster::Output::Answer) reports when the call has ended, at the latest after
    /// the timeout.
    ///
    /// The number of open calls is limited. A call counts until you [take its
    /// answer](Self::take_answer), or [abandon](Self::abandon_call) it.
    ///
    /// # Errors
    /// As for a [request](Self::protocol_request).
    pub fn protocol_call<X: Callable<SocketPeer>>(
        &mut self,
        now: Duration,
        name: &str,
        operation: &X::Operation,
        timeout: Duration,
    ) -> Result<CallId, ProtocolError> {
        let request = |call| X::request(call, operation.clone());
        self.protocol_call_with::<X>(now, name, &request, |it| Some(X::answer(it)?.0), timeout)
    }

    /// Takes the result of a [call](Self::protocol_call). `None` while the call is open.
    pub fn take_answer<X: Callable<SocketPeer>>(
        &mut self,
        name: &str,
        call: CallId,
    ) -> Option<Result<X::Answer, ProtocolError>> {
        let notice = self.take_answer_notice::<X>(name, call)?;
        Some(notice.map(|it| X::answer(&it).expect("it has ended this call").1))
    }

    /// Drops the result of a [call](Self::protocol_call), now or when it arrives. The call may
    /// still take effect.
    pub fn abandon_call(&mut self, name: &str, call: CallId) {
        self.services.hosting.abandon(name, call);
    }

    /// Reports the result of the latest [commit](crate::cluster::Output::ProtocolCommit). An error may also be
    /// reported between commits.
    ///
    /// After an error, the durable protocols pause and the node is not ready. The node retries
    /// every second with a commit of all records, until one succeeds.
    pub fn protocol_commit_finished(&mut self, now: Duration, result: Result<(), String>) {
        let (services, cx) = &mut self.at(now);
        services.hosting.commit_finished(cx, result);
    }

    /// The next notice of a hosted protocol.
    ///
    /// # Errors
    /// - [`Lagged`](ProtocolError::Lagged) if notices were dropped. Poll again for the later
    ///   notices.
    /// - [`Panicked`](ProtocolError::Panicked) or [`Unstorable`](ProtocolError::Unstorable) if the
    ///   protocol has stopped, and all its notices have been read.
    /// - `Unknown` or `OtherType` if the node hosts no protocol of this name and type.
    pub fn poll_notice<X: Protocol<SocketPeer>>(
        &mut self,
        name: &str,
    ) -> Result<Option<X::Notice>, ProtocolError> {
        self.services.hosting.poll_notice::<X>(name)
    }

    /// The members and the traffic of each hosted protocol.
    #[must_use]
    pub fn protocols(&self) -> Vec<ProtocolStatus> {
        self.services.hosting.status(&self.view)
    }
}
