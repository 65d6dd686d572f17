//! Counts the members that have a write of this node, or have stored it.
//!
//! ```text
//! after confirmed writes, and then in every gossip interval
//!   send(ASK, writer, the latest of them) to the silent recipients; on a retry also through others
//! function Ack(q, have, stored)
//!   count q for each pending write below `have`; or below `stored`, if it must be stored
//! ```

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use super::WriteId;
use crate::SocketPeer;
use crate::cluster::confirm::Audience;
use crate::cluster::countdown::Countdown;
use crate::cluster::{Capability, Endpoint, Event, Requirement, SendError, Warning};
use crate::reach::Millionths;
use crate::transport::frame::{Receipt, WritesAck, WritesAsk};

#[derive(Default)]
pub(super) struct Confirmations {
    /// In the order of their writes.
    pending: Vec<Pending>,
    /// When the earliest of them needs attention; possibly earlier.
    deadline: Option<Duration>,
}

struct Pending {
    /// `None` for the flush of a node that leaves.
    id: Option<WriteId>,
    /// The number of this node's writes that a recipient must have.
    writes: u64,
    is_stored: bool,
    countdown: Countdown,
    next_ask: Duration,
}

impl Confirmations {
    pub(super) fn len(&self) -> usize {
        self.pending.len()
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        self.deadline
    }
}

impl Endpoint {
    /// A number of members does not depend on the member list, so a partial view can confirm it.
    pub(super) fn write_audience(&self, requirement: &Requirement) -> Result<Audience, SendError> {
        let members = self.members();
        if requirement.at_least.is_none() {
            crate::cluster::confirm::check_list(self.standing(), requirement, &members)?;
        }
        let audience = Audience::of(self.standing(), requirement, &members)?;
        if audience.members.is_empty() { Err(SendError::NoRecipients) } else { Ok(audience) }
    }

    pub(super) fn confirm_write(
        &mut self,
        id: WriteId,
        audience: Audience,
        is_stored: bool,
        timeout: Duration,
    ) {
        self.await_writes(Some(id), audience, is_stored, timeout);
        self.count_own_replica();
    }

    /// Makes a node that leaves wait until the members with a map have its writes. In an overlay, one
    /// neighbour is enough.
    pub(in crate::cluster) fn flush_writes(&mut self, timeout: Duration) {
        let mut members: Vec<_> = self.view.neighbors().collect();
        if members.iter().any(|member| self.transport.paths.is_open(*member)) {
            members.retain(|member| self.transport.paths.is_open(*member));
        }
        if self.has_written() && !members.is_empty() {
            let share =
                if self.view.config.overlay.is_some() { Millionths(1) } else { Millionths::ONE };
            self.await_writes(None, Audience { members, share, excluded: 0 }, false, timeout);
        }
    }

    /// Whether this node may be the only one that has a write: one of its own, or one that another
    /// node is copying.
    pub(in crate::cluster) fn is_needed_for_map(&self) -> bool {
        self.map.confirmations.len() > 0
            || self.has_written() && self.standing().is_unjoined()
            || self.view.now < self.map.serves_until
    }

    pub(in crate::cluster) fn has_written(&self) -> bool {
        self.map.machine.next_dot().counter > 0
    }

    /// A node that is cut off, or has not joined, has had no member to ask.
    pub(in crate::cluster) fn end_flush_of_writes(&mut self) {
        let is_unasked = self.map.confirmations.pending.iter().all(|it| it.id.is_some());
        if self.has_written()
            && is_unasked
            && (self.standing().is_unjoined() || self.standing().is_isolated(&self.members()))
        {
            self.events.warn(Warning::UnconfirmedWrites { have: 0 });
        }
        self.end_pending_writes();
    }

    /// The node is about to stop.
    pub(in crate::cluster) fn end_pending_writes(&mut self) {
        let Confirmations { pending, .. } = core::mem::take(&mut self.map.confirmations);
        pending.into_iter().for_each(|pending| self.end_confirmation(pending));
    }

    fn await_writes(
        &mut self,
        id: Option<WriteId>,
        audience: Audience,
        is_stored: bool,
        timeout: Duration,
    ) {
        let lacking = self.report_lacking(audience.members.iter().copied(), Capability::Map);
        let mut countdown = Countdown::new(audience, self.view.now, timeout);
        lacking.into_iter().for_each(|member| countdown.give_up(member));
        self.map.confirmations.deadline = Some(self.view.now);
        self.map.confirmations.pending.push(Pending {
            id,
            writes: self.map.machine.next_dot().counter,
            is_stored,
            countdown,
            next_ask: self.view.now,
        });
    }

    pub(super) fn count_own_replica(&mut self) {
        self.on_writes_ack(self.id(), self.writes_ack(self.map.machine.next_dot().writer));
    }

    pub(in crate::cluster) fn on_writes_ack(&mut self, from: SocketPeer, ack: WritesAck) {
        if ack.writer != self.map.machine.next_dot().writer {
            return;
        }
        let Confirmations { pending, deadline } = &mut self.map.confirmations;
        for pending in pending {
            match if pending.is_stored { ack.stored } else { Some(ack.have) } {
                Some(writes) if writes >= pending.writes => pending.countdown.acknowledge(from),
                Some(_) => {}
                None => pending.countdown.give_up(from),
            }
            if pending.countdown.is_decided() {
                *deadline = Some(self.view.now);
            }
        }
    }

    pub(super) fn continue_confirmations(&mut self) {
        let now = self.view.now;
        if self.map.confirmations.deadline.is_none_or(|at| at > now) {
            return;
        }
        let mut pending = core::mem::take(&mut self.map.confirmations.pending);
        // A flush waits for no member that has gone.
        let is_over = |Pending { id, countdown: it, .. }: &mut Pending| {
            it.is_decided() || it.until <= now || id.is_none() && it.expected(&self.view) == 0
        };
        for ended in Vec::from_iter(pending.extract_if(.., is_over)) {
            self.end_confirmation(ended);
        }
        self.ask_for_writes(&mut pending);
        let deadline = pending.iter().map(|it| it.next_ask.min(it.countdown.until)).min();
        self.map.confirmations = Confirmations { pending, deadline };
    }

    /// A member remembers one request of each node, so a request covers all pending writes.
    fn ask_for_writes(&mut self, pending: &mut [Pending]) {
        let writer = self.map.machine.next_dot().writer;
        let latest = |is_stored| {
            pending.iter().rfind(|it| it.is_stored == is_stored).map_or(0, |it| it.writes)
        };
        let ask = WritesAsk { writer, have: latest(false), stored: latest(true), is_retry: false };
        let mut due = BTreeMap::new();
        for pending in pending.iter_mut().filter(|it| it.next_ask <= self.view.now) {
            let is_retry = pending.next_ask > pending.countdown.sent;
            pending.next_ask = self.view.now + self.view.config.gossip_interval;
            for member in pending.countdown.awaited() {
                *due.entry(member).or_insert(false) |= is_retry;
            }
        }
        due.remove(&self.id());
        let members =
            |is_retry| Vec::from_iter(due.iter().filter(|it| *it.1 == is_retry).map(|it| *it.0));
        let (new, overdue) = (members(false), members(true));
        self.send_receipt(&new, Receipt::WritesAsk(ask));
        let retry = Receipt::WritesAsk(WritesAsk { is_retry: true, ..ask });
        self.send_receipt(&overdue, retry);
        self.ask_through_others(overdue.into_iter().map(|member| (member, retry)).collect());
    }

    fn end_confirmation(&mut self, Pending { id, countdown, .. }: Pending) {
        let Some(write) = id else {
            let have = countdown.have();
            if have == 0 || have < countdown.needed && countdown.expected(&self.view) > 0 {
                self.events.warn(Warning::UnconfirmedWrites { have });
            }
            return;
        };
        let (outcome, elapsed) = (countdown.outcome(&self.view), self.view.now - countdown.sent);
        self.events.push(Event::WriteOutcome {
            write,
            outcome,
            elapsed,
            excluded: countdown.excluded,
        });
    }
}
