//! The stress test's oracle for broadcasts. It records every message, and checks what the nodes
//! report about it.
//!
//! A receiver either delivers a message, or reports it as missed (a *gap*). A message is
//! *confirmed* if its sender has asked for acknowledgements. Its `Claim` records that request, and
//! its *outcome* says whether enough members have acknowledged it. In an *overlay*, nodes have no
//! full member list, and messages are not confirmed.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use rumormill_contract::SocketPeer;
use rumormill_core::cluster::Outcome;

use super::confirmation::Claim;
use crate::stress::coverage::Counter;
use crate::stress::scenario::{Burst, Confirmation};
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Pids, Process, State};
use crate::stress::violation::{Verdict, ensure};

#[derive(Default)]
pub(crate) struct BroadcastOracle {
    /// The ledger of each process, indexed by `Pid`.
    ledgers: Vec<Ledger>,
}

/// The messages that one process has sent.
#[derive(Default)]
struct Ledger {
    /// The messages, indexed by sequence number.
    messages: Vec<Message>,
    /// For each receiver, the next sequence number to expect. It advances when the receiver
    /// delivers a message or reports a gap.
    next: BTreeMap<Pid, u64>,
    /// The number of confirmed messages that have no outcome yet.
    open: usize,
    /// The members that the sender has to wait for when it leaves.
    audience: Pids,
    /// For each member, the first sequence number that the member must not miss. That is the first
    /// message for which the sender had finished joining and the member was in `audience`.
    first_owed: BTreeMap<Pid, u64>,
}

struct Message {
    sent: Duration,
    payload: Bytes,
    claim: Option<Claim>,
    /// The receivers that have the message. They are recorded only for confirmed messages, and for
    /// messages in an overlay.
    ///
    /// If the sender asked for confirmation of processing, a receiver is added only once its
    /// application has processed the message.
    holders: Pids,
    is_met: bool,
}

impl BroadcastOracle {
    pub(super) fn on_spawn(&mut self) {
        self.ledgers.push(Ledger::default());
    }

    /// The number of messages that a process has sent.
    pub(crate) fn sent_by(&self, pid: Pid) -> usize {
        self.ledgers[pid].messages.len()
    }

    /// Whether the receiver has delivered a message, or has reported it as missed.
    pub(crate) fn has_passed(&self, receiver: Pid, sender: Pid, sequence: u64) -> bool {
        self.ledgers[sender].next.get(&receiver).is_some_and(|next| *next > sequence)
    }

    /// Whether a process has unsent messages, or waits for an outcome.
    pub(crate) fn is_sending(&self, cluster: &Cluster<'_>, pid: Pid) -> bool {
        !cluster.processes[pid].outbox.is_empty() || self.ledgers[pid].open > 0
    }

    pub(crate) fn on_send(
        &mut self,
        cluster: &Cluster<'_>,
        pid: Pid,
        payload: Bytes,
        confirmation: Option<Confirmation>,
    ) {
        let known = cluster.audiences.of(pid);
        let claim = confirmation.map(|confirmation| Claim::new(cluster, pid, confirmation));
        let ledger = &mut self.ledgers[pid];
        ledger.open += usize::from(claim.is_some());
        ledger.audience = if cluster.audiences.is_split { Default::default() } else { known };
        for member in ledger.audience.iter().filter(|_| cluster.processes[pid].was_ready) {
            ledger.first_owed.entry(*member).or_insert(ledger.messages.len() as u64);
        }
        ledger.messages.push(Message {
            sent: cluster.now,
            payload,
            claim,
            holders: Default::default(),
            is_met: false,
        });
    }

    /// Records that the application of `pid` has processed a message.
    pub(crate) fn on_processed(&mut self, pid: Pid, sender: Pid, sequence: u64) {
        let message = &mut self.ledgers[sender].messages[sequence as usize];
        message.holders.extend(message.claim.is_some().then_some(pid));
    }

    pub(crate) fn check_delivery(
        &mut self,
        cluster: &Cluster<'_>,
        receiver: Pid,
        sender: Pid,
        sequence: u64,
        payload: &Bytes,
    ) -> Verdict {
        self.check_order(cluster, receiver, sender, sequence, sequence)?;
        let [name, from] = [receiver, sender].map(|it| &cluster.processes[it].name);
        let Ledger { messages, .. } = &mut self.ledgers[sender];
        let message = &mut messages[sequence as usize];
        ensure!(
            message.payload == payload,
            Delivery,
            "{name} delivers a wrong payload for message {sequence} of {from}"
        );
        let is_overlay = cluster.scenario.config.overlay.is_some();
        if message.claim.as_ref().map_or(is_overlay, |claim| !claim.confirmation.processed) {
            message.holders.insert(receiver);
        }
        // A message must not reach a node that started long after the sender stopped. Nodes gossip
        // a message for half of `forget_after`, and this check allows twice that time. Faults can
        // delay the expiry, so their total duration (`excused`) is added.
        let config = &cluster.scenario.config;
        let expiry = config.gossip_interval * config.limits.forget_after.into() + cluster.excused;
        let ended = cluster.processes[sender].stopped_at;
        let age = cluster.processes[receiver]
            .clock
            .started
            .saturating_sub(ended.unwrap_or(Duration::MAX));
        ensure!(
            age <= expiry,
            Limits,
            "{name} gets message {sequence} of {from}, which had stopped {age:.1?} before its start"
        );
        cluster.coverage.count(Counter::Delivered);
        cluster.coverage.add(Counter::Longest, u64::from(payload.len() == 1 << 20));
        Ok(())
    }

    /// Checks that `first..=last` are the next sequence numbers that the receiver expects from this
    /// sender. This applies both to deliveries and to gap reports.
    fn check_order(
        &mut self,
        cluster: &Cluster<'_>,
        receiver: Pid,
        sender: Pid,
        first: u64,
        last: u64,
    ) -> Verdict {
        let [name, from] = [receiver, sender].map(|it| &cluster.processes[it].name);
        let history = self.history_of(cluster, receiver, sender);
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

    /// The number of the sender's messages that the receiver may skip, because they were sent
    /// before it joined.
    fn history_of(&self, cluster: &Cluster<'_>, receiver: Pid, sender: Pid) -> u64 {
        let Process { joined, endpoint, .. } = &cluster.processes[receiver];
        let is_history = |it: &Message| joined.is_none_or(|joined| it.sent <= joined);
        let skips = endpoint.config().skip_history && !endpoint.config().client;
        if skips { self.ledgers[sender].messages.partition_point(is_history) as u64 } else { 0 }
    }

    /// Checks a report that the messages `first..=last` were missed. A gap needs a cause, such as a
    /// fault after message `last` was sent, or a receiver that cannot track any more senders.
    pub(crate) fn check_miss(
        &mut self,
        cluster: &Cluster<'_>,
        receiver: Pid,
        sender: Pid,
        first: u64,
        last: u64,
    ) -> Verdict {
        self.check_order(cluster, receiver, sender, first, last)?;
        let (member, origin) = (&cluster.processes[receiver], &cluster.processes[sender]);
        let ledger = &self.ledgers[sender];
        let sent = || ledger.messages[last as usize].sent;
        let (unread, stall_timeout) = (member.unread_until, cluster.scenario.config.stall_timeout);
        let is_outrun = ledger.next.iter().any(|(other, next)| *other != receiver && *next > last);
        let is_skipped = origin.endpoint.config().skip_lagging && is_outrun;
        let is_owed = origin.is_running_member()
            && ledger.first_owed.get(&receiver).is_some_and(|first| *first <= last)
            && !cluster.had_outage_since(sent())
            && (unread.is_zero() || unread + stall_timeout <= sent())
            && !is_skipped
            && !cluster.may_lock_out
            && member.endpoint.metrics().rejected_segments == 0;
        ensure!(!is_owed, Stability, "{} misses message {last} of {}", member.name, origin.name);
        cluster.coverage.add(Counter::Missed, last - first + 1);
        Ok(())
    }

    pub(crate) fn check_acknowledgement(
        &self,
        cluster: &Cluster<'_>,
        sender: Pid,
        sequence: u64,
        by: Pid,
    ) -> Verdict {
        let [name, member] = [sender, by].map(|it| &cluster.processes[it].name);
        let has_it = self.ledgers[sender].messages[sequence as usize].holders.contains(&by);
        ensure!(
            has_it,
            Acknowledgement,
            "{name} counts {member} for message {sequence}, which it does not have"
        );
        Ok(())
    }

    pub(crate) fn check_outcome(
        &mut self,
        cluster: &Cluster<'_>,
        sender: Pid,
        sequence: u64,
        outcome: &Outcome<SocketPeer>,
    ) -> Verdict {
        let ledger = &mut self.ledgers[sender];
        let Message { claim, holders, is_met, .. } = &mut ledger.messages[sequence as usize];
        ledger.open -= 1;
        holders.extend((!cluster.processes[sender].is_client()).then_some(sender));
        *is_met = matches!(outcome, Outcome::Met(_));
        let claim = claim.as_ref().expect("only a confirmed message has an outcome");
        claim.check(cluster, sender, &format!("message {sequence}"), holders, outcome)?;
        match outcome {
            Outcome::Open(_) => cluster.coverage.count(Counter::Open),
            Outcome::Missed(_) => cluster.coverage.count(Counter::NotMet),
            Outcome::Met(_) => {
                cluster.coverage.count(Counter::Met);
                cluster.coverage.add(
                    Counter::MetAudience,
                    u64::from(claim.known.iter().any(|it| *it != sender)),
                );
                cluster
                    .coverage
                    .add(Counter::MetProcessed, u64::from(claim.confirmation.processed));
            }
        }
        Ok(())
    }

    /// Checks a sender that has left the cluster. If it reported no error, the members must have
    /// delivered each of its messages, or reported it as missed.
    pub(crate) fn check_departure(&self, cluster: &Cluster<'_>, sender: Pid) -> Verdict {
        let (process, ledger) = (&cluster.processes[sender], &self.ledgers[sender]);
        let Some(latest) = ledger.messages.last() else { return Ok(()) };
        if process.endpoint.unflushed().is_some_and(|it| it.messages.is_some()) {
            cluster.coverage.count(Counter::Unflushed);
            return Ok(());
        }
        cluster.coverage.count(Counter::Flushed);
        let is_offered = cluster.now - latest.sent
            < cluster.scenario.config.gossip_interval
                * (cluster.scenario.config.limits.forget_after / 4).into();
        let members =
            ledger.audience.iter().filter(|_| is_offered && cluster.audiences.is_calm(cluster.now));
        for &member in
            members.filter(|it| **it != sender && cluster.processes[**it].state == State::Running)
        {
            let next =
                ledger.next.get(&member).map_or(self.history_of(cluster, member, sender), |it| *it);
            let sent = ledger.messages.len() as u64;
            let [name, member] = [sender, member].map(|it| &cluster.processes[it].name);
            ensure!(
                next == sent,
                Flush,
                "{name} has left without an error, but {member} knows of {next} of its {sent} messages"
            );
        }
        Ok(())
    }

    /// Whether the sender has got a message through to all members.
    ///
    /// With full member lists, this must be the sender's last message, and its confirmation must
    /// have succeeded. An overlay has no confirmations, so there any message sent at or after
    /// `since` will do.
    pub(crate) fn has_reached_all(
        &self,
        cluster: &Cluster<'_>,
        sender: Pid,
        since: Duration,
    ) -> bool {
        let (messages, nodes) = (&self.ledgers[sender].messages, cluster.scenario.nodes);
        if cluster.scenario.config.overlay.is_some() {
            messages.iter().any(|it| it.sent >= since && it.holders.len() == nodes - 1)
        } else {
            messages.last().is_some_and(|last| last.is_met && last.holders.len() == nodes)
        }
    }

    pub(super) fn obstacle(&self, cluster: &Cluster<'_>, pid: Pid) -> Option<String> {
        let process = &cluster.processes[pid];
        (self.is_sending(cluster, pid) || !process.is_running_member())
            .then(|| format!("{} is still sending", process.name))
    }
}

/// Checks that backpressure does not block a sender for too long. The time limit is long enough for
/// each member to stall the sender once.
///
/// The check is skipped after a recent fault, or if no member is reading. It is also skipped while
/// a slow reader is still making progress.
pub(crate) fn check_wait(
    cluster: &Cluster<'_>,
    pid: Pid,
    waited: Duration,
    burst: Burst,
) -> Verdict {
    let config = &cluster.scenario.config;
    let limit = cluster.settling + config.stall_timeout * 2 * cluster.scenario.nodes as u32;
    let since = cluster.now - waited;
    if waited > limit
        && burst.confirmation.is_none()
        && cluster.audiences.is_calm(since)
        && cluster.last_churn < since
    {
        let is_reader = |it: &Pid| {
            *it != pid
                && cluster.processes[*it].is_running_member()
                && cluster.processes[*it].reads_at < since
        };
        let has_reader = cluster.audiences.of(pid).iter().any(is_reader);
        let sets_the_pace = |it: Pid| {
            let Process { time_per_message, reads_at, .. } = cluster.processes[it];
            !time_per_message.is_zero() && reads_at >= since
        };
        ensure!(
            !has_reader || cluster.members().any(sets_the_pace),
            Progress,
            "{} has been blocked for {waited:.1?}, although a member reads",
            cluster.processes[pid].name
        );
    }
    Ok(())
}

/// Checks a sender's warning that the network drops its large datagrams (an MTU black hole).
///
/// Every simulated link carries `max_datagram` bytes, so the warning is acceptable only during or
/// soon after an outage. A false warning is harmful, because the sender then drops its data in
/// flight.
pub(crate) fn check_black_hole(cluster: &Cluster<'_>, sender: Pid) -> Verdict {
    let name = &cluster.processes[sender].name;
    ensure!(
        cluster.had_outage_since(cluster.now),
        Stability,
        "{name} gives up large datagrams on a path that carries them"
    );
    Ok(())
}
