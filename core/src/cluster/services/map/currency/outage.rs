//! Tells the currency protocol when the node is cut off, and when it is connected again.

use rumormill_contract::{Event, SocketPeer};
use rumormill_protocols::protocols::currency::Request;

use super::CurrencyDriver;
use crate::cluster::lifecycle::{LifecycleView, Severity};

impl CurrencyDriver {
    /// Reports the state of an outage. Call this after each change, and once per probe interval.
    pub(crate) fn report_outage(&mut self, lifecycle: LifecycleView<'_>) {
        let request = match lifecycle.outage() {
            Some(it) => {
                Request::CutOff { is_certain: it == Severity::Certain, side: lifecycle.side() }
            }
            None if !self.machine().has_outage() => return,
            None => Request::Reconnected { awaits_members: lifecycle.check_outage().is_err() },
        };
        self.protocol.observe(lifecycle.view, Event::Request(request));
        self.has_changed = true;
    }

    /// Reports an outage that the return of `member` has revealed. The node is stale while it repairs
    /// its member list, and must not turn fresh afterwards without the member's writes.
    pub(crate) fn on_returned(&mut self, lifecycle: LifecycleView<'_>, member: SocketPeer) {
        if !self.machine().has_outage() {
            // Suspects count as on this side, since the other side now spreads its suspicions.
            let side = lifecycle.view.neighbors().filter(|id| *id != member).collect();
            let request = Request::CutOff { is_certain: false, side };
            self.protocol.observe(lifecycle.view, Event::Request(request));
            self.report_outage(lifecycle);
        }
    }
}
