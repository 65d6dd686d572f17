//! The methods of `Endpoint` for [hosted protocols](crate::cluster::hosting).
//!
//! A *hosted protocol* is a protocol of the application that runs inside the node. A *step* is one
//! run of one of its handlers, and a *notice* is its output to the application.

use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use rumormill_contract::subject::Subject;
use rumormill_contract::{CallId, Callable, Protocol, SocketPeer};

use super::Endpoint;
use crate::cluster::hosting::{ProtocolCommit, ProtocolError, ProtocolStatus};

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
    /// [`poll_answered`](Self::poll_answered) reports when the call has ended, at the latest after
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

    /// Like `protocol_call`, but takes functions in place of the `Callable` trait. Shared with the
    /// stress test; not part of the public API.
    #[doc(hidden)]
    pub fn protocol_call_with<X: Protocol<SocketPeer>>(
        &mut self,
        now: Duration,
        name: &str,
        request: &dyn Fn(CallId) -> X::Request,
        call_of: fn(&X::Notice) -> Option<CallId>,
        timeout: Duration,
    ) -> Result<CallId, ProtocolError> {
        let (services, cx) = &mut self.at(now);
        services
            .hosting
            .enter(cx, name, |runner, cx| runner.call::<X>(cx, request, call_of, timeout))
    }

    /// A [call](Self::protocol_call) that has ended, and the name of its protocol.
    pub fn poll_answered(&mut self) -> Option<(Subject, CallId)> {
        self.services.hosting.poll_answered()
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

    /// Like `take_answer`, but returns the whole notice that ended the call. Shared with the stress
    /// test; not part of the public API.
    #[doc(hidden)]
    pub fn take_answer_notice<X: Protocol<SocketPeer>>(
        &mut self,
        name: &str,
        call: CallId,
    ) -> Option<Result<X::Notice, ProtocolError>> {
        self.services.hosting.take_answer::<X>(name, call).transpose()
    }

    /// Drops the result of a [call](Self::protocol_call), now or when it arrives. The call may
    /// still take effect.
    pub fn abandon_call(&mut self, name: &str, call: CallId) {
        self.services.hosting.abandon(name, call);
    }

    /// Returns the next states of [durable
    /// protocols](crate::cluster::EndpointBuilder::durable_protocol) to store. Replace each record
    /// atomically, flush the records to disk, and call
    /// [`protocol_commit_finished`](Self::protocol_commit_finished). The node keeps running
    /// meanwhile, but yields no further commit.
    ///
    /// If you do not use [`poll`](Self::poll), call this method after each batch of input and
    /// before polling other output. A durable protocol's output is held back until its state is
    /// stored. If the state has not changed, there is nothing to store, and this method releases
    /// the output at once.
    pub fn poll_protocol_commit(&mut self) -> Option<ProtocolCommit> {
        if !self.services.hosting.needs_commit() || self.is_closed() {
            return None;
        }
        let (services, cx) = &mut self.parts();
        services.hosting.poll_commit(cx)
    }

    /// Reports the result of the latest [commit](Self::poll_protocol_commit). An error may also be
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

    /// The name of a hosted protocol for which [`poll_notice`](Self::poll_notice) has something new.
    pub fn poll_notified(&mut self) -> Option<Subject> {
        self.services.hosting.poll_notified()
    }

    /// The members and the traffic of each hosted protocol.
    #[must_use]
    pub fn protocols(&self) -> Vec<ProtocolStatus> {
        self.services.hosting.status(&self.view)
    }

    /// Returns the records of all durable protocols, so that the caller can rewrite a lost storage
    /// file. Not part of the public API.
    #[doc(hidden)]
    #[must_use]
    pub fn protocol_image(&self) -> ProtocolCommit {
        self.services.hosting.storage.image()
    }

    /// The number of steps that a durable protocol has taken; not part of the public API.
    #[doc(hidden)]
    pub fn durable_steps(&self, name: &str) -> Result<u64, ProtocolError> {
        Ok(self.services.hosting.runner(name)?.steps())
    }

    /// Whether the protocol's first `steps` steps are stored; not part of the public API.
    #[doc(hidden)]
    pub fn has_stored_steps(&self, name: &str, steps: u64) -> Result<bool, ProtocolError> {
        self.services.hosting.runner(name)?.has_stored(steps)
    }

    /// Whether the hosted protocols are still waiting to start. Shared with the tokio adapter; not
    /// part of the public API.
    #[doc(hidden)]
    #[must_use]
    pub fn are_protocols_starting(&self) -> bool {
        self.services.hosting.is_starting()
    }

    /// Whether the hosted protocols have started, and none waits for its first commit; not part of
    /// the public API.
    #[doc(hidden)]
    #[must_use]
    pub fn are_protocols_established(&self) -> bool {
        !self.are_protocols_starting() && !self.services.hosting.awaits_first_commit()
    }
}
