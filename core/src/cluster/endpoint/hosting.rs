//! The calls about [hosted protocols](crate::cluster::hosting).

use alloc::vec::Vec;
use core::time::Duration;

use super::Endpoint;
use crate::cluster::hosting::{ProtocolError, ProtocolStatus};
use crate::subject::Subject;
use crate::{Protocol, SocketPeer};

impl Endpoint {
    /// The state of a [hosted protocol](crate::cluster::hosting), even if it has stopped.
    ///
    /// # Errors
    /// If the node hosts none of this name and type.
    pub fn protocol<X: Protocol<SocketPeer>>(&self, name: &str) -> Result<&X, ProtocolError> {
        self.services.hosting.state(name)
    }

    /// Passes a request to a hosted protocol, which handles it within this call.
    ///
    /// # Errors
    /// If there is no such protocol, or it has stopped. [Transient](ProtocolError::is_transient) errors: it has
    /// not started, or has no capacity.
    pub fn protocol_request<X: Protocol<SocketPeer>>(
        &mut self,
        now: Duration,
        name: &str,
        request: &X::Request,
    ) -> Result<(), ProtocolError> {
        self.protocol::<X>(name)?;
        let (services, cx) = &mut self.at(now);
        services.hosting.request(cx, name, request)
    }

    /// The next notice of a hosted protocol.
    ///
    /// # Errors
    /// [`Lagged`](ProtocolError::Lagged) stands for notices that were dropped, and later ones follow it.
    /// [`Panicked`](ProtocolError::Panicked) follows the last notice. Also if there is no such protocol.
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

    /// Shared with the tokio adapter; not part of the public API.
    #[doc(hidden)]
    #[must_use]
    pub fn are_protocols_starting(&self) -> bool {
        self.services.hosting.is_starting()
    }
}
