//! Checks the outcome of a confirmed message or write against the members that really have it.
//!
//! A *confirmed* operation waits until a quorum of members has acknowledged it. Its outcome is
//! `Met` if the sender believes that the quorum was reached. The *holders* are the members that
//! really have the message or write.

use rumormill_contract::SocketPeer;
use rumormill_core::cluster::Outcome;

use crate::stress::scenario::{Confirmation, Quorum};
use crate::stress::sim::cluster::Cluster;
use crate::stress::sim::process::{Pid, Pids};
use crate::stress::violation::{Verdict, ensure};

/// What the outcome `Met` promises for one message or write, fixed at the time of sending.
pub(super) struct Claim {
    pub(super) confirmation: Confirmation,
    /// The members that the sender must know of, and must therefore include in its quorum.
    pub(super) known: Pids,
    /// The known members that the sender has no reason to regard as failed.
    live: Pids,
}

impl Claim {
    pub(super) fn new(cluster: &Cluster<'_>, pid: Pid, confirmation: Confirmation) -> Self {
        let (mut known, is_calm) =
            (cluster.audiences.of(pid), cluster.audiences.is_calm(cluster.now));
        known.extend(cluster.missed_by(pid));
        let is_live = |it: &Pid| is_calm && cluster.audiences.is_established(*it);
        Claim { confirmation, live: known.iter().copied().filter(is_live).collect(), known }
    }

    /// Checks an outcome against the true `holders`. `what` names the message or the write.
    pub(super) fn check(
        &self,
        cluster: &Cluster<'_>,
        sender: Pid,
        what: &str,
        holders: &Pids,
        outcome: &Outcome<SocketPeer>,
    ) -> Verdict {
        let Self { confirmation, known, live } = self;
        let (name, reach, count) =
            (&cluster.processes[sender].name, outcome.reach(), holders.len() as u32);
        ensure!(
            reach.have <= count,
            Acknowledgement,
            "{name} reports \"{reach}\" for {what}, but {count} do"
        );
        if !matches!(outcome, Outcome::Met(_)) {
            return Ok(());
        }
        let expected = cluster.scenario.config.expected_size.unwrap_or(0);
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
        if let Some(member) = lacking.map(|it| &cluster.processes[*it].name) {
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
}
