//! SWIM's failure detector: a node pings one member per probe interval, and probes it indirectly if
//! no ack arrives.
//!
//! In an indirect probe, `k` other members (*relays*) ping the target `m` on this node's behalf.
//! Each relay confirms the request with a NACK. `waiting` holds the members that have not been
//! probed in the current round, and `patience` is the lifetime of a probe in periods.
//!
//! ```text
//! waiting ← {}
//! every period
//!   if the probe that began `patience` periods ago has no ack then suspect its target
//!   if the probe that expires next period has no ack then m ← its target       ▷ A final retry
//!   else
//!     if waiting = {} then waiting ← all members
//!     m ← Random(waiting); waiting ← waiting \ {m}
//!   send(PING) to m
//! after a timeout without an ack from m
//!   send(RELAY, m) to k random members         ▷ Each sends PING to m, and NACK to this node
//! ```
//!
//! Drawing from `waiting` is equivalent to SWIM's round-robin over a shuffled list. So in a cluster
//! of n, a member is pinged again after at most 2n - 1 periods. A new member is added to `waiting`.
//!
//! - **Late acks count.** SWIM suspects a member at the end of the period. Here several probes
//!   overlap, and each lasts `patience` periods. A member that replies late is therefore not
//!   suspected, and causes no gossip.
//! - **A final retry** precedes a suspicion. On a lossy network most suspicions are false, and each
//!   causes more traffic than a ping.
//! - **Relays are stateless.** A relayed ping and its ack both name the node that started the
//!   probe, so the relay knows where to forward the ack. A relay also needs no timer, because it
//!   sends its NACK at once. (In the Lifeguard paper, it waits until shortly before the timeout.)

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use rumormill_contract::{Context, Peer, Protocol, as_set};
use serde::{Deserialize, Serialize};

/// The state of the failure detector.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Probing<P: Peer> {
    /// The members that were not probed in this round.
    #[serde(serialize_with = "as_set")]
    waiting: Vec<P>,
    /// The probes of the last periods, one per period, the latest at the end.
    probes: VecDeque<Probe<P>>,
    /// The sequence number of the next probe.
    next: u16,
}

/// A probe of a member.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Probe<P: Peer> {
    /// The member.
    pub peer: P,
    /// The sequence number of the probe.
    pub number: u16,
    /// Whether the probe was acknowledged.
    pub is_answered: bool,
    /// Whether the probe timeout has expired.
    pub is_late: bool,
    /// The number of relays that were asked for an indirect probe.
    pub asked: u8,
    /// The number of NACKs from the relays.
    pub confirmed: u8,
}

impl<P: Peer> Probing<P> {
    /// Creates the state with no probes.
    #[must_use]
    pub fn new() -> Self {
        Self { waiting: Vec::new(), probes: VecDeque::new(), next: 0 }
    }

    /// Adds a new member to the current round.
    pub fn join(&mut self, peer: P) {
        self.waiting.push(peer);
    }

    /// Cancels the outstanding probes of a member that has proved to be alive, or is gone.
    pub fn excuse(&mut self, peer: &P) {
        for probe in self.probes.iter_mut().filter(|probe| probe.peer == *peer) {
            probe.is_answered = true;
        }
    }

    /// Removes a member, and cancels its probes.
    pub fn remove(&mut self, peer: &P) {
        self.excuse(peer);
        if let Some(index) = self.waiting.iter().position(|waiting| waiting == peer) {
            self.waiting.swap_remove(index);
        }
    }

    /// Starts the next probe, or returns `None` if there is no member to probe. Sequence numbers
    /// wrap at `numbers`, and a probe lasts `lifetime` periods.
    pub fn begin<X: Protocol<P>>(
        &mut self,
        context: &mut Context<'_, P, X>,
        numbers: u16,
        lifetime: u8,
    ) -> Option<Probe<P>> {
        let peer = match self.silent(lifetime) {
            Some(silent) => silent,
            None => self.draw(context)?,
        };
        let number = self.next;
        self.next = if number.saturating_add(1) < numbers { number + 1 } else { 0 };
        let probe =
            Probe { peer, number, is_answered: false, is_late: false, asked: 0, confirmed: 0 };
        self.probes.push_back(probe);
        Some(probe)
    }

    /// The member that will be suspected after this period if it does not answer.
    fn silent(&self, lifetime: u8) -> Option<P> {
        let oldest = self.probes.front().filter(|probe| !probe.is_answered)?;
        (self.probes.len() + 1 >= lifetime.into()).then_some(oldest.peer)
    }

    /// Draws a member that has not been probed in this round.
    fn draw<X: Protocol<P>>(&mut self, context: &mut Context<'_, P, X>) -> Option<P> {
        if self.waiting.is_empty() {
            self.waiting.extend_from_slice(context.neighborhood().peers());
        }
        if self.waiting.is_empty() {
            return None;
        }
        let index = context.random(self.waiting.len() as u32) as usize;
        Some(self.waiting.swap_remove(index))
    }

    /// Ends the oldest probe once it has lasted `lifetime` periods. Returns that probe if it was
    /// never acknowledged, and then also cancels the later probes of the same member.
    pub fn end_oldest(&mut self, lifetime: u8) -> Option<Probe<P>> {
        if self.probes.len() < usize::from(lifetime.max(1)) {
            return None;
        }
        let silent = self.probes.pop_front().filter(|probe| !probe.is_answered)?;
        self.excuse(&silent.peer);
        Some(silent)
    }

    /// Handles the timeout of the latest probe. Returns the probe if it has no ack.
    pub fn time_out(&mut self) -> Option<&mut Probe<P>> {
        let latest = self.probes.back_mut().filter(|probe| !probe.is_answered)?;
        latest.is_late = true;
        Some(latest)
    }

    /// Handles an ack, which also covers earlier probes of the same member. Returns the probe,
    /// unless it has ended or was already acknowledged.
    pub fn answer(&mut self, number: u16) -> Option<Probe<P>> {
        let is_it = |probe: &Probe<P>| probe.number == number && !probe.is_answered;
        let index = self.probes.iter().rposition(is_it)?;
        let probe = self.probes[index];
        for earlier in self.probes.iter_mut().take(index + 1) {
            earlier.is_answered |= earlier.peer == probe.peer;
        }
        Some(probe)
    }

    /// Whether an outage seems to affect more members than just a probe's target. That is the case
    /// if a probe from an earlier period has no ack, and at least half of its relays sent no NACK.
    pub(super) fn lacks_relays(&self) -> bool {
        let mut failed = self.probes.iter().rev().skip(1).filter(|probe| !probe.is_answered);
        failed.any(|probe| probe.asked > 0 && probe.confirmed <= probe.asked / 2)
    }

    /// Handles a relay's NACK for the probe with this number.
    pub fn confirm(&mut self, number: u16) {
        if let Some(probe) = self.probes.iter_mut().rfind(|probe| probe.number == number) {
            probe.confirmed = probe.asked.min(probe.confirmed.saturating_add(1));
        }
    }
}

impl<P: Peer> Default for Probing<P> {
    fn default() -> Self {
        Self::new()
    }
}
