//! The replicated map of an [`Endpoint`]: writes, reads, watches and storage.
//!
//! The node runs [`protocols::map`](crate::protocols::map) beside its machine, on the same view. This
//! module adds what depends on the member list, the clock or a disk.
//!
//! ```
//! use std::time::Duration;
//! use rumormill_core::cluster::Endpoint;
//! use rumormill_core::cluster::map::{Change, Write};
//! use rumormill_core::{Epoch, SocketPeer};
//!
//! let (id, now) = (SocketPeer::new("192.0.2.1:7101".parse()?, Epoch(1)), Duration::ZERO);
//! let mut node = Endpoint::builder().start(id, &[1; 32], now)?;
//! let watch = node.map_watch("flags/");
//! assert_eq!(node.poll_watch(watch), Some(Change::EndOfSnapshot));
//!
//! node.map_write(now, &Write::put("flags/dark-mode", "on"))?;
//! let item = node.map_get("flags/dark-mode").expect("a write is visible at once");
//! assert_eq!(item.value(), "on");
//! assert_eq!(node.poll_watch(watch), Some(Change::Put(item)));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod acknowledging;
mod confirming;
mod format;
mod owners;
mod reading;
mod starting;
mod storage;
mod watch;
mod writing;

use core::time::Duration;

pub use format::{FORMAT, LoadError, Snapshot};
pub use reading::{Item, MapStatus};
pub use storage::Commit;
pub use watch::{Change, WatchId};
pub use writing::{Write, WriteError, WriteId};

use self::acknowledging::Askers;
use self::confirming::Confirmations;
use self::owners::Owners;
use self::starting::Starting;
use self::storage::Storage;
use self::watch::Watches;
use super::hosting::{Host, Hosted, Parts};
use super::{Config, Endpoint, Warning};
use crate::protocols::lifecycle::synchronization;
use crate::protocols::map::{Comparison, Entry, Map, Message, Notice, Request};
pub use crate::protocols::map::{InvalidEntry, MAX_KEY, MAX_VALUE, Refusal};
use crate::transport::frame::Frame;
use crate::{Event, SocketPeer};

type Machine = Map<SocketPeer>;

/// The map's machine, and what the node keeps around it.
pub(super) struct Replication {
    machine: Machine,
    host: Host<Machine>,
    starting: Starting,
    owners: Owners,
    watches: Watches,
    confirmations: Confirmations,
    askers: Askers,
    storage: Option<Storage>,
    /// Until when another node may continue its pass. A node that leaves waits for that.
    serves_until: Duration,
    /// The counters of [`MapStatus`].
    changes: u64,
    repairs: u64,
    incomplete_repairs: u64,
    compared: Option<Duration>,
}

impl Replication {
    pub(super) fn new(config: &Config, writer: u128, snapshot: Option<Snapshot>) -> Self {
        let storage = snapshot.as_ref().map(Storage::new);
        let replica = snapshot.map(|snapshot| snapshot.replica).unwrap_or_default();
        Self {
            owners: Owners::of(&replica),
            machine: Map::new(config.map(), writer, replica),
            host: Host::new(writer as u64),
            starting: Starting::new(config, (writer >> 64) as u64),
            watches: Watches::default(),
            confirmations: Confirmations::default(),
            askers: Askers::default(),
            storage,
            serves_until: Duration::ZERO,
            changes: 0,
            repairs: 0,
            incomplete_repairs: 0,
            compared: None,
        }
    }

    pub(super) fn deadline(&self, now: Duration) -> Option<Duration> {
        let deadlines = [
            self.host.deadline(),
            self.starting.deadline(),
            self.confirmations.deadline(),
            self.askers.deadline(now),
            self.storage.as_ref().and_then(|storage| storage.deadline(now)),
        ];
        deadlines.into_iter().flatten().min()
    }
}

impl Hosted for Machine {
    fn parts(node: &mut Endpoint) -> Parts<'_, Self> {
        (
            &node.view.node.neighborhood,
            &mut node.transport,
            &mut node.map.machine,
            &mut node.map.host,
        )
    }

    fn frame(message: Message<SocketPeer>) -> Frame {
        Frame::Map(message)
    }

    fn on_notice(node: &mut Endpoint, notice: Self::Notice) -> Option<Self::Notice> {
        match notice {
            Notice::Changed { old, new } => node.on_entry_changed(old, new),
            Notice::Compared { with, result } => node.on_compared(with, result),
            // Each write is checked before.
            Notice::Refused(_) => {}
        }
        None
    }
}

impl Endpoint {
    /// A client has no replica.
    pub(super) fn start_map(&mut self) {
        if !self.view.config.client {
            self.step_map(Event::Start);
        }
    }

    pub(super) fn on_map_message(&mut self, from: SocketPeer, message: Message<SocketPeer>) {
        if self.view.config.client {
            return;
        }
        let message = match message {
            Message::Digest(digest) => {
                self.transport.paths.open(self.view.now, from);
                if digest.is_synchronized() {
                    self.map.starting.request(&self.view, synchronization::Request::Digest);
                }
                Some(message)
            }
            Message::Query(_) => {
                self.map.serves_until = self.view.now + self.view.config.gossip_interval;
                Some(message).filter(|_| self.transport.paths.has_capacity_for_reply())
            }
            Message::Answer(_) => self.defer_answer(from, message),
            Message::Writes { .. } => Some(message),
        };
        message.into_iter().for_each(|message| self.step_map(Event::Message { from, message }));
    }

    pub(super) fn handle_map_timeout(&mut self) {
        while let Some(timer) = self.map.host.host.pop_due(self.view.now) {
            self.step_map(timer);
        }
        self.resume_pass();
        self.continue_first_synchronization();
        self.continue_confirmations();
        self.acknowledge_writes();
    }

    fn request_map(&mut self, request: Request<SocketPeer>) {
        self.step_map(Event::Request(request));
    }

    fn step_map(&mut self, event: Event<SocketPeer, Machine>) {
        let was_full = self.map.machine.is_full();
        self.step(event);
        self.map.askers.note_progress();
        if self.map.machine.is_full() && !was_full {
            self.events.warn(Warning::MapFull);
        }
        self.restore_own_entries();
    }

    fn on_entry_changed(&mut self, old: Option<Entry>, new: Option<Entry>) {
        let Some(key) = old.as_ref().or(new.as_ref()).map(reading::key) else { return };
        let was_visible = old.as_ref().is_some_and(|old| self.map.owners.is_visible(old));
        self.track_owners(old.as_ref(), new.as_ref());
        let is_visible = new.as_ref().is_some_and(|new| self.map.owners.is_visible(new));
        self.map.changes += u64::from(was_visible || is_visible);
        self.map.watches.on_change(key, was_visible, is_visible);
        if let Some(storage) = &mut self.map.storage {
            storage.on_change(key, self.map.machine.replica());
        }
    }

    fn on_compared(&mut self, peer: SocketPeer, result: Comparison) {
        if result == Comparison::Incomplete {
            self.map.incomplete_repairs += 1;
        } else {
            self.map.repairs += u64::from(result == Comparison::Repaired);
            self.map.compared = Some(self.view.now);
            self.map.starting.request(&self.view, synchronization::Request::Agreed(peer));
        }
    }
}
