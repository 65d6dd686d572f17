//! The ground truth about messages, against which the nodes' reports are checked.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use rumormill_core::SocketPeer;
use rumormill_core::cluster::Outcome;

use super::audience::Pids;
use super::coverage::Counter;
use super::process::{Pid, Process, State};
use super::scenario::{Confirmation, Quorum};
use super::violation::{Verdict, ensure};
use super::world::World;

/// The messages of one process.
#[derive(Default)]
pub(super) struct Ledger {
    pub(super) messages: Vec<Message>,
    /// For each receiver, the first message that it has neither delivered nor reported.
    pub(super) next: BTreeMap<Pid, u64>,
    /// The confirmed messages without an outcome.
    pub(super) open: usize,
    /// The members that a flush has to wait for.
    pub(super) audience: Pids,
    /// The same for its writes.
    pub(super) readers: Pids,
    /// For each member, the first message that was sent when this process was ready, and had to count it.
    pub(super) first_owed: BTreeMap<Pid, u64>,
    /// When the process stopped.
    pub(super) ended: Option<Duration>,
}

pub(super) struct Message {
    pub(super) sent: Duration,
    pub(super) payload: Bytes,
    pub(super) claim: Option<Claim>,
    /// The receivers that have it; for a claim of processing, those that have processed it. Without a
    /// claim, they are kept only in an overlay.
    pub(super) holders: Pids,
    pub(super) is_met: bool,
}

/// What `Met` means for a message or a write.
#[derive(Clone)]
pub(super) struct Claim {
    pub(super) confirmation: Confirmation,
    /// The members that the sender has to count, and those of them that it has to take for live.
    pub(super) known: Pids,
    pub(super) live: Pids,
}

impl World<'_> {
    pub(super) fn judge_delivery(
        &mut self,
        receiver: Pid,
        sender: Pid,
        sequence: u64,
        payload: &Bytes,
    ) -> Verdict {
        self.judge_order(receiver, sender, sequence, sequence)?;
        let [name, from] = [receiver, sender].map(|it| &self.processes[it].name);
        let Ledger { messages, ended, .. } = &mut self.ledgers[sender];
        let message = &mut messages[sequence as usize];
        ensure!(
            message.payload == payload,
            Delivery,
            "{name} delivers a wrong payload for message {sequence} of {from}"
        );
        let is_overlay = self.scenario.config.overlay.is_some();
        if message.claim.as_ref().map_or(is_overlay, |claim| !claim.confirmation.processed) {
            message.holders.insert(receiver);
        }
        // Messages are offered for half of this time. Pauses and stalls delay their expiry.
        let config = &self.scenario.config;
        let expiry = config.gossip_interval * config.limits.forget_after.into() + self.excused;
        let age =
            self.processes[receiver].clock.started.saturating_sub(ended.unwrap_or(Duration::MAX));
        ensure!(
            age <= expiry,
            Limits,
            "{name} gets message {sequence} of {from}, which had stopped {age:.1?} before its start"
        );
        self.coverage.count(Counter::Delivered);
        self.coverage.add(Counter::Longest, u64::from(payload.len() == 1 << 20));
        Ok(())
    }

    /// The messages from `first` to `last` are delivered or reported.
    pub(super) fn judge_order(
        &mut self,
        receiver: Pid,
        sender: Pid,
        first: u64,
        last: u64,
    ) -> Verdict {
        let [name, from] = [receiver, sender].map(|it| &self.processes[it].name);
        let history = self.history_of(receiver, sender);
        let ledger = &mut self.ledgers[sender];
        let next = ledger.next.insert(receiver, last + 1).unwrap_or(0);
        ensure!(
            first == next || next == 0 && first <= history,
            Delivery,
            "{name} continues with message {first} of {from} instead of {next}"
        );
        ensure!(
            last < ledger.messages.len() as u64,
            Delivery,
            "{name} reports message {last} of {from}, which was never sent"
        );
        Ok(())
    }

    /// How many messages of the sender the receiver may skip: those before it had joined.
    fn history_of(&self, receiver: Pid, sender: Pid) -> u64 {
        let Process { joined, endpoint, .. } = &self.processes[receiver];
        let is_history = |it: &Message| joined.is_none_or(|joined| it.sent <= joined);
        let skips = endpoint.config().skip_history && !endpoint.config().client;
        if skips { self.ledgers[sender].messages.partition_point(is_history) as u64 } else { 0 }
    }

    /// The receiver reports messages up to `last` as missed. Only a fault since that one was sent, or a
    /// full table of origins, excuses this.
    pub(super) fn judge_miss(&self, receiver: Pid, sender: Pid, last: u64) -> Verdict {
        let (member, origin) = (&self.processes[receiver], &self.processes[sender]);
        let ledger = &self.ledgers[sender];
        let sent = || ledger.messages[last as usize].sent;
        let (unread, stall_timeout) = (member.unread_until, self.scenario.config.stall_timeout);
        let is_owed = origin.is_running_member()
            && ledger.first_owed.get(&receiver).is_some_and(|first| *first <= last)
            && !self.had_outage_since(sent())
            && (unread.is_zero() || unread + stall_timeout <= sent())
            && !self.may_lock_out
            && member.endpoint.metrics().rejected_segments == 0;
        ensure!(!is_owed, Stability, "{} misses message {last} of {}", member.name, origin.name);
        Ok(())
    }

    /// A sender drops what is in flight when it finds that a path loses large datagrams. None here does.
    pub(super) fn judge_black_hole(&self, sender: Pid) -> Verdict {
        let name = &self.processes[sender].name;
        ensure!(
            self.had_outage_since(self.now),
            Stability,
            "{name} gives up large datagrams on a path that carries them"
        );
        Ok(())
    }

    pub(super) fn judge_acknowledgement(&self, sender: Pid, sequence: u64, by: Pid) -> Verdict {
        let [name, member] = [sender, by].map(|it| &self.processes[it].name);
        let has_it = self.ledgers[sender].messages[sequence as usize].holders.contains(&by);
        ensure!(
            has_it,
            Acknowledgement,
            "{name} counts {member} for message {sequence}, which it does not have"
        );
        Ok(())
    }

    pub(super) fn judge_outcome(
        &mut self,
        sender: Pid,
        sequence: u64,
        outcome: &Outcome<SocketPeer>,
    ) -> Verdict {
        let ledger = &mut self.ledgers[sender];
        let Message { claim, holders, is_met, .. } = &mut ledger.messages[sequence as usize];
        ledger.open -= 1;
        holders.extend((!self.processes[sender].is_client()).then_some(sender));
        *is_met = matches!(outcome, Outcome::Met(_));
        let (claim, holders) =
            (claim.clone().expect("only a confirmed message has an outcome"), holders.clone());
        self.judge_claim(sender, &format!("message {sequence}"), (&claim, &holders), outcome)?;
        match outcome {
            Outcome::Open(_) => self.coverage.count(Counter::Open),
            Outcome::Missed(_) => self.coverage.count(Counter::NotMet),
            Outcome::Met(_) => {
                self.coverage.count(Counter::Met);
                self.coverage.add(
                    Counter::MetAudience,
                    u64::from(claim.known.iter().any(|it| *it != sender)),
                );
                self.coverage.add(Counter::MetProcessed, u64::from(claim.confirmation.processed));
            }
        }
        Ok(())
    }

    /// Compares an outcome with the members that really have a message or a write.
    pub(super) fn judge_claim(
        &self,
        sender: Pid,
        what: &str,
        (Claim { confirmation, known, live }, holders): (&Claim, &Pids),
        outcome: &Outcome<SocketPeer>,
    ) -> Verdict {
        let (name, reach, count) =
            (&self.processes[sender].name, outcome.reach(), holders.len() as u32);
        ensure!(
            reach.have <= count,
            Acknowledgement,
            "{name} reports \"{reach}\" for {what}, but {count} do"
        );
        if !matches!(outcome, Outcome::Met(_)) {
            return Ok(());
        }
        let expected = self.scenario.config.expected_size.unwrap_or(0);
        let size = expected.max(known.len() as u32);
        let share = |percent: u32, of: u32| (percent * of).div_ceil(100);
        let (needed, required) = match confirmation.by {
            Quorum::All { percent } => (share(percent, size), (percent == 100).then_some(known)),
            Quorum::Live { percent: percent @ 51.. } => {
                (size / 2 + 1, (percent == 100).then_some(live))
            }
            Quorum::Live { percent } => (share(percent, size / 2 + 1), None),
            Quorum::AtLeast(members) => (members, None),
        };
        let lacking = required.and_then(|members| members.difference(holders).next());
        if let Some(member) = lacking.map(|it| &self.processes[*it].name) {
            ensure!(
                false,
                Confirmation,
                "{name} reports Met, \"{reach}\", but {member} lacks {what}"
            );
        }
        ensure!(
            count >= needed,
            Confirmation,
            "{name} reports Met, \"{reach}\", but {needed} would have to have {what}"
        );
        Ok(())
    }

    pub(super) fn judge_departure(&mut self, sender: Pid) -> Verdict {
        self.judge_flushed_writes(sender)?;
        let (process, ledger) = (&self.processes[sender], &self.ledgers[sender]);
        let Some(latest) = ledger.messages.last() else { return Ok(()) };
        if process.endpoint.flushed().is_err() {
            self.coverage.count(Counter::Unflushed);
            return Ok(());
        }
        self.coverage.count(Counter::Flushed);
        let is_offered = self.now - latest.sent
            < self.scenario.config.gossip_interval
                * (self.scenario.config.limits.forget_after / 4).into();
        let members =
            ledger.audience.iter().filter(|_| is_offered && self.audiences.is_calm(self.now));
        for &member in
            members.filter(|it| **it != sender && self.processes[**it].state == State::Running)
        {
            let next = ledger.next.get(&member).map_or(self.history_of(member, sender), |it| *it);
            let sent = ledger.messages.len() as u64;
            let [name, member] = [sender, member].map(|it| &self.processes[it].name);
            ensure!(
                next == sent,
                Flush,
                "{name} has left without an error, but {member} knows of {next} of its {sent} messages"
            );
        }
        Ok(())
    }
}
