//! Which members a confirmation has to count, from the history of the run alone.
//!
//! The manual promises that a member is counted from the moment it is ready, if it could reach the
//! others while it joined; otherwise once the network has been calm for a while. It is counted until
//! it leaves, is replaced or is forgotten. A restarted node without seeds has to count the others if
//! they can reach it, and so do seeds that restart together while enough members survive. A
//! node of an overlay has to count no member.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::process::Pid;

pub(super) type Pids = BTreeSet<Pid>;

#[derive(Default)]
pub(super) struct Audiences {
    /// How long the network must be calm until all lists are complete.
    settling: Duration,
    is_overlay: bool,
    /// When the latest fault ends, or the latest process started whose member list may be
    /// incomplete.
    disturbed_until: Duration,
    /// When the latest fault of the network or pause ends.
    faulty_until: Duration,
    /// For each running process, the members that it has to count.
    of: BTreeMap<Pid, Pids>,
    /// The running members that all others have to count.
    established: Pids,
    /// The members that are joining. The first kind is established as soon as it is ready.
    joining: Pids,
    unsettled: Pids,
    /// The seeds among the first kind. After a fault they may found a cluster of their own.
    joining_seeds: Pids,
    /// A restarted founder whose list may lack the others; and so may the lists copied from it.
    pub(super) is_split: bool,
    founder: Option<Pid>,
}

impl Audiences {
    pub(super) fn new(settling: Duration, is_overlay: bool) -> Self {
        Self { settling, is_overlay, ..Self::default() }
    }

    pub(super) fn of(&self, process: Pid) -> Pids {
        self.of.get(&process).filter(|_| !self.is_overlay).cloned().unwrap_or_default()
    }

    pub(super) fn is_established(&self, member: Pid) -> bool {
        self.established.contains(&member)
    }

    /// Whether enough of this many nodes run to find restarted seeds in time. A lone survivor takes itself for slow.
    pub(super) fn has_survivors(&self, nodes: usize) -> bool {
        self.established.len() >= nodes.div_ceil(4).max(2)
    }

    /// Whether no recent fault can explain a wrong member list.
    pub(super) fn is_calm(&self, now: Duration) -> bool {
        self.faulty_until.is_zero() || now >= self.faulty_until + self.settling
    }

    /// The network has a fault, or a process is paused, until this time.
    pub(super) fn disturb(&mut self, until: Duration) {
        self.faulty_until = self.faulty_until.max(until);
        self.disturbed_until = self.disturbed_until.max(until);
        self.interrupt_joins();
    }

    /// A member starts that joins through a seed.
    pub(super) fn start_member(&mut self, now: Duration, process: Pid, is_seed: bool) {
        self.excuse_founder();
        self.start_client(process);
        self.joining_seeds.extend(is_seed.then_some(process));
        if self.is_calm(now) && self.unsettled.is_empty() && !self.is_split {
            self.joining.insert(process);
        } else {
            self.unsettle(now, process);
        }
    }

    pub(super) fn start_client(&mut self, process: Pid) {
        let audience = match self.founder {
            Some(founder) => self.of(founder),
            None if self.is_split => Pids::new(),
            None => self.established.clone(),
        };
        self.of.insert(process, audience);
    }

    /// A process starts that may take itself, or some other seeds, for the whole cluster.
    pub(super) fn start_founder(&mut self, now: Duration, process: Pid, is_alone: bool) {
        self.excuse_founder();
        let is_found =
            is_alone && self.is_calm(now) && self.joining.is_empty() && self.unsettled.is_empty();
        self.unsettled.append(&mut self.joining);
        self.of.retain(|process, _| self.established.contains(process));
        self.of.insert(process, if is_found { self.established.clone() } else { Pids::new() });
        (self.is_split, self.founder) = (true, is_found.then_some(process));
        self.unsettle(now, process);
    }

    pub(super) fn ready(&mut self, member: Pid, members: impl Iterator<Item = Pid>) {
        self.joining_seeds.remove(&member);
        if self.joining.remove(&member) {
            self.establish(member, members);
        }
    }

    /// Establishes the members that are ready, if all have had the time to find each other.
    pub(super) fn settle(&mut self, now: Duration, members: &[Pid]) {
        if now >= self.disturbed_until + self.settling && !self.unsettled.is_empty() {
            (self.is_split, self.founder) = (false, None);
            self.unsettled.clear();
            for &member in members {
                self.establish(member, members.iter().copied());
            }
        }
    }

    /// A member is not ready, so that the lists may not be complete for a while.
    pub(super) fn postpone(&mut self, now: Duration) {
        self.disturbed_until = self.disturbed_until.max(now);
    }

    /// A member crashes or begins to leave. Those that join may have depended on it.
    pub(super) fn stop(&mut self, now: Duration, process: Pid) {
        self.established.remove(&process);
        self.joining.remove(&process);
        self.postpone(now);
        self.interrupt_joins();
    }

    /// A member leaves, is replaced or is forgotten.
    pub(super) fn release(&mut self, member: Pid) {
        self.established.remove(&member);
        self.excuse(member, |_| true);
    }

    /// Some processes no longer have to count a member.
    pub(super) fn excuse(&mut self, member: Pid, is_excused: impl Fn(Pid) -> bool) {
        let excused = self.of.iter_mut().filter(|(process, _)| is_excused(**process));
        excused.for_each(|(_, audience)| _ = audience.remove(&member));
    }

    pub(super) fn unsettle(&mut self, now: Duration, member: Pid) {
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

    /// The members that are not established may found a cluster of their own.
    pub(super) fn split(&mut self) {
        self.is_split = true;
        self.of.retain(|process, _| self.established.contains(process));
    }

    fn excuse_founder(&mut self) {
        if self.founder.take().is_some() {
            self.of.retain(|process, _| self.established.contains(process));
        }
    }
}
