//! Tracks which members each process must know of. These members are its *audience*. When the
//! process waits for a message to be acknowledged, it must *count* them, that is, include them
//! among the recipients. The audience is derived from the history of the run, never from a node's
//! own member list.
//!
//! A member is *ready* once it reports that it has joined, and *established* once all others must
//! count it. A *seed* is a node through which others join. A *founder* is a seed that may start a
//! new cluster because it does not know of the existing one.
//!
//! The rules restate the guarantees in the manual:
//!
//! - If a member could reach the others while joining, it must be counted as soon as it is ready.
//!   If not, it must be counted once the network has been *calm* (free of faults) for a while.
//! - A member must be counted until it leaves, is replaced or is forgotten.
//! - A node with an empty seed list cannot contact anyone after a restart. It must still count the
//!   other members, provided that they can reach it.
//! - If all seeds restart together, the surviving members have to find them. The seeds must count
//!   those members, provided that enough have survived.
//! - In an overlay, each node knows only a few neighbours, so all audiences are empty.

use std::collections::BTreeMap;
use std::time::Duration;

use super::process::{Pid, Pids};

#[derive(Default)]
pub(crate) struct Audiences {
    /// How long the network must be calm until all lists are complete.
    settling: Duration,
    is_overlay: bool,
    /// The end of the latest disturbance: a fault, or a start or stop that may leave member lists
    /// incomplete.
    disturbed_until: Duration,
    /// When the latest network fault or pause ends.
    faulty_until: Duration,
    /// For each running process, the members that it has to count.
    of: BTreeMap<Pid, Pids>,
    /// The running members that all others have to count.
    established: Pids,
    /// The members that are joining undisturbed. Each is established as soon as it is ready.
    joining: Pids,
    /// The members whose join was disturbed. They are established only after a calm period.
    unsettled: Pids,
    /// The seeds that are not ready yet. After a fault, they may found a cluster of their own.
    joining_seeds: Pids,
    /// Whether a second cluster may have been founded. Its nodes would not know the established
    /// members.
    pub(crate) is_split: bool,
    /// The cluster's only seed, just after its restart. It is set only if the established members
    /// are certain to find that seed.
    founder: Option<Pid>,
}

impl Audiences {
    pub(crate) fn new(settling: Duration, is_overlay: bool) -> Self {
        Self { settling, is_overlay, ..Self::default() }
    }

    pub(crate) fn of(&self, process: Pid) -> Pids {
        self.of.get(&process).filter(|_| !self.is_overlay).cloned().unwrap_or_default()
    }

    pub(crate) fn is_established(&self, member: Pid) -> bool {
        self.established.contains(&member)
    }

    /// Whether enough members are still running to find restarted seeds in time. `nodes` is the
    /// cluster size.
    ///
    /// A single survivor is not enough. A node that gets no answers at all suspects its own
    /// network, and therefore probes less often.
    pub(crate) fn has_survivors(&self, nodes: usize) -> bool {
        self.established.len() >= nodes.div_ceil(4).max(2)
    }

    /// Whether no recent fault can explain a wrong member list.
    pub(crate) fn is_calm(&self, now: Duration) -> bool {
        self.faulty_until.is_zero() || now >= self.faulty_until + self.settling
    }

    /// Records a network fault or a pause that lasts until this time.
    pub(crate) fn disturb(&mut self, until: Duration) {
        self.faulty_until = self.faulty_until.max(until);
        self.disturbed_until = self.disturbed_until.max(until);
        self.interrupt_joins();
    }

    /// Records the start of a member that joins through a seed.
    pub(crate) fn start_member(&mut self, now: Duration, process: Pid, is_seed: bool) {
        self.excuse_founder();
        self.start_client(process);
        self.joining_seeds.extend(is_seed.then_some(process));
        if self.is_calm(now) && self.unsettled.is_empty() && !self.is_split {
            self.joining.insert(process);
        } else {
            self.unsettle(now, process);
        }
    }

    pub(crate) fn start_client(&mut self, process: Pid) {
        let audience = match self.founder {
            Some(founder) => self.of(founder),
            None if self.is_split => Pids::new(),
            None => self.established.clone(),
        };
        self.of.insert(process, audience);
    }

    /// Records the start of a founder. It may form a new cluster, alone or with other seeds.
    /// `is_alone` means that it is the only seed.
    pub(crate) fn start_founder(&mut self, now: Duration, process: Pid, is_alone: bool) {
        self.excuse_founder();
        let is_found =
            is_alone && self.is_calm(now) && self.joining.is_empty() && self.unsettled.is_empty();
        self.unsettled.append(&mut self.joining);
        self.of.retain(|process, _| self.established.contains(process));
        self.of.insert(process, if is_found { self.established.clone() } else { Pids::new() });
        self.is_split = true;
        self.founder = is_found.then_some(process);
        self.unsettle(now, process);
    }

    pub(crate) fn ready(&mut self, member: Pid, members: impl Iterator<Item = Pid>) {
        self.joining_seeds.remove(&member);
        if self.joining.remove(&member) {
            self.establish(member, members);
        }
    }

    /// Establishes all `members`, once the network has been calm for long enough that they must
    /// have found each other.
    pub(crate) fn settle(&mut self, now: Duration, members: &[Pid]) {
        if now >= self.disturbed_until + self.settling && !self.unsettled.is_empty() {
            self.is_split = false;
            self.founder = None;
            self.unsettled.clear();
            for &member in members {
                self.establish(member, members.iter().copied());
            }
        }
    }

    /// Restarts the calm period after which the unsettled members are established.
    pub(crate) fn postpone(&mut self, now: Duration) {
        self.disturbed_until = self.disturbed_until.max(now);
    }

    /// Records that a member crashes or begins to leave. This disturbs all joins in progress, since
    /// a joining node may have depended on that member.
    pub(crate) fn stop(&mut self, now: Duration, process: Pid) {
        self.established.remove(&process);
        self.joining.remove(&process);
        self.postpone(now);
        self.interrupt_joins();
    }

    /// Removes a member from all audiences, because it leaves, is replaced or is forgotten.
    pub(crate) fn release(&mut self, member: Pid) {
        self.established.remove(&member);
        self.excuse(member, |_| true);
    }

    /// Removes a member from the audiences of some processes.
    pub(crate) fn excuse(&mut self, member: Pid, is_excused: impl Fn(Pid) -> bool) {
        let excused = self.of.iter_mut().filter(|(process, _)| is_excused(**process));
        excused.for_each(|(_, audience)| _ = audience.remove(&member));
    }

    pub(crate) fn unsettle(&mut self, now: Duration, member: Pid) {
        self.unsettled.insert(member);
        self.postpone(now);
    }

    fn establish(&mut self, member: Pid, members: impl Iterator<Item = Pid>) {
        self.established.insert(member);
        members.for_each(|other| _ = self.of.entry(other).or_default().insert(member));
    }

    fn interrupt_joins(&mut self) {
        self.unsettled.append(&mut self.joining);
        self.excuse_founder();
        if !std::mem::take(&mut self.joining_seeds).is_empty() {
            self.split();
        }
    }

    /// Records that a second cluster may form. Any process that is not established may end up in
    /// it, so its audience is cleared.
    pub(crate) fn split(&mut self) {
        self.is_split = true;
        self.of.retain(|process, _| self.established.contains(process));
    }

    fn excuse_founder(&mut self) {
        if self.founder.take().is_some() {
            self.of.retain(|process, _| self.established.contains(process));
        }
    }
}
