//! What a service may touch.

use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::events::{Events, Subject};
use super::lifecycle::Standing;
use super::view::View;
use super::{Capability, Metrics, Warning};
use crate::SocketPeer;
use crate::transport::Transport;
use crate::transport::frame::{Extension, Frame, Receipt};
use crate::transport::path::{Bulk, Class};

pub(crate) struct Cx<'a> {
    pub(super) now: Duration,
    pub(super) view: &'a View,
    pub(super) standing: Standing<'a>,
    pub(super) transport: &'a mut Transport,
    pub(super) events: &'a mut Events,
    /// They are written, and never read.
    pub(super) metrics: &'a mut Metrics,
}

impl Cx<'_> {
    pub(super) fn send(&mut self, to: &[SocketPeer], frame: Frame) {
        self.transport.send(self.now, to, frame);
    }

    /// Sends a short frame on the paths. `payload` was taken from its end.
    pub(super) fn send_bulk(
        &mut self,
        to: &[SocketPeer],
        class: Class,
        frame: &Frame,
        payload: Bytes,
    ) {
        let bulk = self.transport.paths.encode(frame, payload);
        self.transport.send_bulk(self.now, to, class, bulk);
    }

    /// A receipt follows the writes on their path, and is retransmitted as they are.
    pub(super) fn send_receipt(&mut self, to: &[SocketPeer], receipt: Receipt) {
        let bulk = Bulk::new(&Frame::Extension(Extension::Receipt(receipt)));
        self.transport.send_bulk(self.now, to, Class::Plain, bulk);
    }

    /// Reports data that the memory limit has kept out.
    pub(super) fn report_excess(&mut self, from: SocketPeer) {
        self.metrics.refuse("it does not fit into the memory limit");
        self.events.warn_about(
            self.now,
            Subject::DoesNotFit,
            Warning::DoesNotFit(self.view.describe(from)),
        );
    }

    /// Returns those of these members that lack a capability, and names one in a warning.
    pub(super) fn report_lacking(
        &mut self,
        members: impl IntoIterator<Item = SocketPeer>,
        capability: Capability,
    ) -> Vec<SocketPeer> {
        let lacking =
            Vec::from_iter(members.into_iter().filter(|id| self.view.lacks(*id, capability)));
        if let Some(&id) = lacking.first() {
            self.events.warn_about(
                self.now,
                Subject::Capability(capability),
                Warning::Unsupported(self.view.describe(id), capability),
            );
        }
        lacking
    }
}
