//! Tells the currency protocol whose entries arrive, and which of these writers are *busy*, which means
//! that they write a lot. This runs for each entry, so it reports only what is new.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;

use rumormill_protocols::protocols::currency::Request;
use rumormill_protocols::protocols::map::Entry;

use super::CurrencyDriver;
use crate::cluster::context::Cx;
use crate::cluster::services::map::writing::polling::is_busy;
use crate::cluster::view::NodeView;

#[derive(Default)]
pub(crate) struct Arrivals {
    /// The bytes that have arrived from each writer in the current period of the map.
    volumes: BTreeMap<u128, u64>,
    /// The writers that have become busy since the latest report.
    busy: Vec<u128>,
    /// The writer of the last entry since the latest report.
    latest: Option<u128>,
}

impl Arrivals {
    pub(crate) fn on_entry(&mut self, view: &NodeView, entry: &Entry) {
        let writer = entry.dot().writer;
        self.latest = Some(writer);
        let volume = self.volumes.entry(writer).or_default();
        let was_busy = is_busy(view, *volume);
        *volume += entry.size();
        if !was_busy && is_busy(view, *volume) {
            self.busy.push(writer);
        }
    }

    pub(crate) fn on_period(&mut self) {
        self.volumes.clear();
    }
}

impl CurrencyDriver {
    pub(super) fn report_arrivals(&mut self, cx: &mut Cx<'_>) {
        let latest = self.arrivals.latest.take();
        if let Some(writer) = latest.filter(|it| !self.machine().is_recent_writer(*it)) {
            self.request(cx, Request::Arrived(writer));
        }
        for writer in mem::take(&mut self.arrivals.busy) {
            self.request(cx, Request::Busy(writer));
        }
    }
}
