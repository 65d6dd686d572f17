//! The context through which a service reads the node's state, sends frames and emits events.

use core::time::Duration;

use bytes::Bytes;
use rumormill_contract::SocketPeer;

use super::event::sink::{EventSink, WarningKey};
use super::lifecycle::LifecycleView;
use super::view::NodeView;
use super::{Metrics, Warning};
use crate::transport::Transport;
use crate::transport::frame::{Extension, Frame, Receipt};
use crate::transport::path::Class;

/// The parts of the endpoint that a service borrows for one call.
pub(crate) struct Cx<'a> {
    pub(super) now: Duration,
    pub(super) view: &'a NodeView,
    pub(super) lifecycle: LifecycleView<'a>,
    pub(super) transport: &'a mut Transport,
    pub(super) events: &'a mut EventSink,
    /// Services update the metrics, but never base a decision on them.
    pub(super) metrics: &'a mut Metrics,
}

impl Cx<'_> {
    pub(super) fn send(&mut self, to: &[SocketPeer], frame: Frame) {
        self.transport.send(self.now, to, frame);
    }

    /// Sends a frame over the reliable transport. `payload` is the end of the encoded frame, passed
    /// separately so that it need not be copied.
    pub(super) fn send_bulk(
        &mut self,
        to: &[SocketPeer],
        class: Class,
        frame: &Frame,
        payload: Bytes,
    ) {
        let bulk = self.transport.paths.encode(frame, payload);
        if bulk.is_urgent() {
            self.transport.send_urgent(self.now, to, &bulk);
        } else {
            self.transport.send_bulk(self.now, to, class, bulk);
        }
    }

    /// Sends a receipt (an acknowledgement, or a request for one) over the same reliable connection
    /// as the map's writes, so that it is retransmitted if it is lost.
    pub(super) fn send_receipt(&mut self, to: &[SocketPeer], receipt: Receipt) {
        let frame = Frame::Extension(Extension::Receipt(receipt));
        self.send_bulk(to, Class::Plain, &frame, Bytes::new());
    }

    /// Reports that data from `from` was dropped because of the memory limit.
    pub(super) fn report_excess(&mut self, from: SocketPeer) {
        self.metrics.refuse("it does not fit into the memory limit");
        self.events.warn_about(
            self.now,
            WarningKey::DoesNotFit,
            Warning::DoesNotFit(self.view.describe(from)),
        );
    }
}
