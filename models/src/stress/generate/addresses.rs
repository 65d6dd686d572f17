//! Adds to a stress scenario a restart in which nodes get each other's addresses, as containers do.

use std::time::Duration;

use rumormill_core::cluster::RotateOptions;

use super::Generator;
use crate::stress::scenario::Action;

/// The number of probe intervals that nodes usually need to join and to store their member lists.
const JOINING: u32 = 12;

impl Generator {
    /// Appends the restart after all other steps. Some or all nodes stop, swap their addresses, and
    /// start again. One of them may stay down. The running nodes then send messages and rotate the
    /// encryption key.
    pub(super) fn permute_addresses(&mut self) {
        let (joining, nodes) =
            (self.scenario.config.probe_interval() * JOINING, self.scenario.nodes);
        // Turn off chained joining, in which node `i` joins through the address of node `i - 1`.
        // After the addresses are swapped, that chain could form a cycle.
        self.scenario.is_encrypted = true;
        self.scenario.is_chained = false;
        if self.one_in(2) {
            self.scenario.disk.get_or_insert(Duration::from_millis(5));
        }
        let mut at = self.scenario.steps.iter().map(|step| step.at).max().unwrap_or_default();
        (0..nodes).for_each(|node| self.push(at, node, Action::Start { moves: false }));
        at += joining;

        let (stop_all, end) = (self.one_in(2), self.one_of(&[Action::Crash, Action::Leave]));
        let stopped = Vec::from_iter((0..nodes).filter(|_| stop_all || !self.one_in(4)));
        for node in &stopped {
            at += self.time(1..=1000);
            self.push(at, *node, end.clone());
        }
        at += self.time(500..=20_000);
        for node in &stopped {
            let other = self.one_of(&stopped);
            self.push(at, *node, Action::SwapAddresses { other });
        }
        let late = self.number(0..=nodes);
        for node in stopped.into_iter().filter(|node| *node != late) {
            let at = at + self.time(1..=3000);
            self.push(at, node, Action::Start { moves: false });
        }
        at += joining;
        (0..3).for_each(|_| self.step(at, |it| Action::Send(it.confirmed_message())));
        self.step(at, |_| Action::RotateKey);
        self.step(at + RotateOptions::default().timeout, |it| Action::Send(it.confirmed_message()));
    }
}
