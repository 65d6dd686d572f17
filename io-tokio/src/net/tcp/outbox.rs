//! The send queues of a connection. Urgent datagrams, such as probes, overtake bulk data.
//!
//! A full queue drops new datagrams, like a router. The node treats this as packet loss: it slows
//! down and retransmits.

use std::collections::VecDeque;
use std::mem;
use std::sync::{Arc, Mutex};

use tokio::sync::Notify;

use super::buffers::{Buffer, Pool};
use super::format::{self, HEADER};
use crate::system::lock;

/// The capacity of the urgent queue in bytes; enough for a complete member list.
const URGENT: usize = 128 << 10;

/// The capacity of the bulk queue, in buffers (1 MiB in total).
///
/// An urgent datagram can overtake the whole queue. The queue must therefore hold fewer 1,200-byte
/// datagrams than the receiver's replay window, or they would be rejected as too old.
const BULK: usize = 16;

/// The capacity of the bulk queue while buffers are scarce. Each connection gets this much, however
/// many peers have stalled.
const MIN_BULK: usize = 2;

#[derive(Default)]
pub(super) struct Outbox {
    queues: Mutex<Queues>,
    changed: Notify,
    /// Notified before each datagram is queued or refused.
    pub(super) used: Notify,
}

#[derive(Default)]
struct Queues {
    urgent: Vec<u8>,
    bulk: VecDeque<Buffer>,
    is_closed: bool,
}

impl Outbox {
    /// Returns whether the datagram was queued.
    pub(super) fn push_urgent(&self, datagram: &[u8]) -> bool {
        self.push(datagram, |queues| Some(&mut queues.urgent).filter(|it| it.len() < URGENT))
    }

    /// Returns whether the datagram was queued. A full queue refuses even a short datagram that
    /// would fit. If only long datagrams were dropped, the node would wrongly conclude that the
    /// path has a small MTU.
    pub(super) fn push_bulk(&self, datagram: &[u8], pool: &Arc<Pool>) -> bool {
        self.push(datagram, |Queues { bulk, .. }| {
            if bulk.len() >= if pool.is_scarce() { MIN_BULK } else { BULK } {
                return None;
            }
            if bulk.back().is_none_or(|last| last.free() < HEADER + datagram.len()) {
                bulk.push_back(pool.take());
            }
            bulk.back_mut().map(|last| &mut **last)
        })
    }

    fn push(
        &self,
        datagram: &[u8],
        choose: impl FnOnce(&mut Queues) -> Option<&mut Vec<u8>>,
    ) -> bool {
        self.used.notify_one();
        let queued = choose(&mut lock(&self.queues)).map(|bytes| format::append(bytes, datagram));
        queued.inspect(|()| self.changed.notify_one()).is_some()
    }

    /// Waits for a datagram. Returns `false` if none will come.
    pub(super) async fn has_more(&self) -> bool {
        loop {
            match &*lock(&self.queues) {
                it if !it.urgent.is_empty() || !it.bulk.is_empty() => return true,
                it if it.is_closed => return false,
                _ => {}
            }
            self.changed.notified().await;
        }
    }

    /// Removes all urgent datagrams.
    pub(super) fn take_urgent(&self) -> Vec<u8> {
        mem::take(&mut lock(&self.queues).urgent)
    }

    /// Removes the oldest buffer of bulk data.
    pub(super) fn pop_bulk(&self) -> Option<Buffer> {
        lock(&self.queues).bulk.pop_front()
    }

    /// Drops all datagrams, and returns their number.
    pub(super) fn clear(&self) -> usize {
        let Queues { urgent, bulk, .. } = &mut *lock(&self.queues);
        let count = |bytes: &[u8]| format::datagrams(bytes, 0).filter(|it| !it.is_empty()).count();
        count(&mem::take(urgent)) + bulk.drain(..).map(|it| count(&it)).sum::<usize>()
    }

    pub(super) fn close(&self) {
        lock(&self.queues).is_closed = true;
        self.changed.notify_one();
    }
}
