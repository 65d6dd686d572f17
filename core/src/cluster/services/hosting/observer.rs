//! Lets the stress test watch the steps of a hosted protocol, to check them and to print them.
//!
//! A *hosted protocol* is a protocol of the application that runs inside a node. A *step* is one
//! run of a handler, and a *notice* is the protocol's output to the application.

use alloc::sync::Arc;
use core::panic::RefUnwindSafe;
use core::time::Duration;

use rumormill_contract::{Change, Event, Protocol, SocketPeer};

/// A callback that receives the observations of every step.
pub type Observer<X> = Arc<dyn Fn(Observation<'_, X>) + Send + Sync + RefUnwindSafe>;

/// One observation of a step. Within a step, observations are reported in the order of these
/// variants. If the handler panics, the input is the last observation.
pub enum Observation<'a, X: Protocol<SocketPeer>> {
    /// A step begins at this time of the node's clock, on this node, in this state.
    Begin(Duration, SocketPeer, &'a X),
    /// The input is an event.
    Event(&'a Event<SocketPeer, X>),
    /// The input is a change of the neighbours.
    Change(Change<SocketPeer>),
    /// The handler has sent a message to these peers.
    Sent(&'a [SocketPeer], &'a X::Message),
    /// The handler has emitted a notice.
    Notice(&'a X::Notice),
    /// The step ends in this state.
    End(&'a X),
}

pub(super) fn report<X: Protocol<SocketPeer>>(
    observer: &Option<Observer<X>>,
    observation: Observation<'_, X>,
) {
    if let Some(observer) = observer {
        observer(observation);
    }
}
