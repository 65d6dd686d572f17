//! Leaves the cluster gracefully. The node first *flushes*: it waits until the members have
//! received what it has sent. Only then does it announce its departure.
//!
//! ```text
//! finish joining, if this node sent messages or wrote to the map before it had joined
//! flush, until done or timed out:
//!   wait until this node's delayed acknowledgements have been sent
//!   wait until each message that requires confirmation has an outcome
//!   poll the live members until each has acknowledged all messages of this node
//!   wait until the other services, such as the map, have finished their work
//! announce the departure, until the members have acknowledged it
//! wait for the handshakes that are needed to send the announcement
//! ```
//!
//! The flush waits for every live member. One acknowledgement would not be enough, because that
//! member might leave before passing the messages on. The flush does not time out while a
//! subscriber is still lagging, or shards are moving.

use alloc::collections::{BTreeMap, BTreeSet};
use core::mem;

use rumormill_contract::{Context, Peer, Ticks};
use serde::{Deserialize, Serialize};

use crate::protocols::lifecycle::{
    Flush, Lifecycle, Message, Notice, Settings, Timer, Work, is_alone,
};

/// The progress of leaving.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Leaving<P: Peer> {
    phase: Phase,
    /// What the node had sent when it began to leave.
    pub flush: Flush,
    /// The members that joined after this node sent its latest message. A flush does not wait for
    /// them.
    newcomers: BTreeSet<P>,
    /// The members for which the flush waits. Each maps to the sequence number of the first message
    /// of this node that the member may lack.
    pub lagging: BTreeMap<P, u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
enum Phase {
    #[default]
    Running,
    Flushing(Flushing),
    Announcing,
    Closed,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Flushing {
    /// Whether acknowledgement requests are due.
    is_due: bool,
    /// Whether the first round of acknowledgement requests has come due. The flush has then lasted
    /// its minimum time, `flush_delay`.
    has_asked: bool,
    /// The remaining rounds of acknowledgement requests before silent members are reported as
    /// overdue.
    attempts: u8,
    has_timed_out: bool,
}

impl<P: Peer> Default for Leaving<P> {
    fn default() -> Self {
        let (phase, flush, newcomers, lagging) = Default::default();
        Self { phase, flush, newcomers, lagging }
    }
}

impl<P: Peer> Leaving<P> {
    /// Whether the node is leaving, or has stopped.
    #[must_use]
    pub fn has_begun(&self) -> bool {
        self.phase != Phase::Running
    }

    /// Whether the flush is under way.
    #[must_use]
    pub fn is_flushing(&self) -> bool {
        matches!(self.phase, Phase::Flushing(_))
    }

    /// Whether the flush is under way, and has lasted its minimum time.
    pub fn may_end(&self) -> bool {
        matches!(self.phase, Phase::Flushing(it) if it.is_due || it.has_asked || it.has_timed_out)
    }

    /// Whether the flush is under way, although its timeout has passed.
    pub fn has_timed_out(&self) -> bool {
        matches!(self.phase, Phase::Flushing(it) if it.has_timed_out)
    }

    /// Whether the node is waiting for its departure announcement to be sent.
    #[must_use]
    pub fn is_announcing(&self) -> bool {
        self.phase == Phase::Announcing
    }

    /// Whether the node has stopped.
    #[must_use]
    pub fn is_closed(&self) -> bool {
        self.phase == Phase::Closed
    }

    /// Whether a member has joined since the latest message.
    #[must_use]
    pub fn has_newcomers(&self) -> bool {
        !self.newcomers.is_empty()
    }

    /// The members whose acknowledgements are overdue, each with the first message that it may
    /// lack. Empty until the flush has used up its `flush_attempts`.
    pub fn overdue(&self) -> impl Iterator<Item = (P, u64)> {
        let is_late = matches!(self.phase, Phase::Flushing(Flushing { attempts: 0, .. }));
        self.lagging.iter().filter(move |_| is_late).map(|(member, next)| (*member, *next))
    }

    /// Whether joining may continue. A leaving node keeps joining only if it has messages or writes
    /// that must reach the cluster.
    #[must_use]
    pub fn allows_joining(&self) -> bool {
        !self.has_begun()
            || self.is_flushing() && (self.flush.messages > 0 || self.flush.has_written)
    }

    pub(super) fn add_newcomer(&mut self, member: P) {
        self.newcomers.insert(member);
    }

    pub(super) fn retain_newcomers(&mut self, keep: impl FnMut(&P) -> bool) {
        self.newcomers.retain(keep);
    }

    pub(super) fn begin(
        &mut self,
        context: &mut Context<'_, P, Lifecycle<P>>,
        settings: &Settings,
        flush: Flush,
        timeout: Ticks,
    ) {
        if !self.has_begun() {
            let flushing = Flushing { attempts: settings.flush_attempts, ..Flushing::default() };
            self.phase = Phase::Flushing(flushing);
            self.flush = flush;
            context.set_timer(settings.flush_delay, Timer::FlushRetry);
            context.set_timer(timeout, Timer::Timeout);
            self.await_members(context);
        }
    }

    /// Makes the flush wait for the members that are on the list now.
    pub(super) fn await_members(&mut self, context: &mut Context<'_, P, Lifecycle<P>>) {
        if !self.is_flushing() {
            return;
        }
        context.notify(Notice::Flush);
        if self.flush.is_offered {
            let members = context.neighborhood().peers().iter();
            self.lagging
                .extend(members.filter(|id| !self.newcomers.contains(id)).map(|id| (*id, 0)));
        }
    }

    pub(super) fn acknowledge(&mut self, member: P, next: u64) {
        if next >= self.flush.messages {
            self.lagging.remove(&member);
        } else {
            self.lagging.entry(member).and_modify(|known| *known = next.max(*known));
        }
    }

    pub(super) fn on_timer(&mut self, timer: Timer) {
        match (&mut self.phase, timer) {
            (Phase::Flushing(flushing), Timer::Timeout) => flushing.has_timed_out = true,
            (Phase::Flushing(flushing), _) => flushing.is_due = true,
            (Phase::Announcing, Timer::Timeout) => self.close(),
            _ => {}
        }
    }

    pub(super) fn advance(
        &mut self,
        context: &mut Context<'_, P, Lifecycle<P>>,
        settings: &Settings,
        work: Work,
    ) {
        if self.is_announcing() && work.is_announcing {
            context.set_timer(settings.linger, Timer::Timeout);
        }
        let Phase::Flushing(flushing) = &mut self.phase else { return };
        if mem::take(&mut flushing.is_due) {
            flushing.has_asked = true;
            flushing.attempts = flushing.attempts.saturating_sub(1);
            context.set_timer(settings.flush_retry, Timer::FlushRetry);
            self.lagging.retain(|id, _| context.neighborhood().contains(id));
            // Send no `Flush` while the application awaits the delivery confirmation of a message.
            // That confirmation has already asked the members for an acknowledgement. A member
            // remembers only one such request per sender, so `Flush` would overwrite it.
            for (&member, &next) in self.lagging.iter().filter(|_| !work.is_confirming) {
                context.send(Message::Flush { next }, &[member]);
            }
        }
        let is_idle = work.is_flushed && self.lagging.is_empty()
            || is_alone(context.neighborhood()) && !work.is_answering;
        if flushing.has_timed_out && !work.is_draining || flushing.has_asked && is_idle {
            self.phase = Phase::Announcing;
            context.cancel_timer(Timer::FlushRetry);
            context.set_timer(settings.linger, Timer::Timeout);
            context.notify(Notice::Leave);
        }
    }

    pub(super) fn close(&mut self) {
        self.phase = Phase::Closed;
    }
}
