//! Adds writes to the replicated map, and faults of disks and clocks, to a stress scenario.

use std::time::Duration;

use rumormill_core::cluster::map::MAX_VALUE;

use super::{BYTES, Generator, MESSAGES};
use crate::stress::scenario::{Action, Fault, Replacement, Writes};

/// The number of keys that all nodes write to, so that their writes conflict.
const HOT_KEYS: usize = 3;

/// The first key that only one node writes, before it exits.
const JOB_KEYS: u32 = 1_000_000;

/// The key of the job that is cut off.
const CUT_OFF_KEY: u32 = JOB_KEYS - 1;

/// The kinds of activity to choose from. Each adds a few steps at the given time.
const KINDS: &[fn(&mut Generator, Duration)] = &[
    Generator::conflict,
    Generator::bulk,
    Generator::power_cut,
    Generator::replace_disk,
    Generator::restart,
    Generator::partition,
    |draw, at| draw.step(at, |_| Action::Register),
    |draw, at| draw.step(at, |it| Action::FailDisk(it.length())),
    |draw, at| draw.step(at, |it| Action::SetClock(it.one_of(&[-3600, -5, 5, 3600, 300_000_000]))),
];

impl Generator {
    /// Adds writes and faults within about the first `span` milliseconds.
    pub(super) fn use_map(&mut self, span: usize) {
        self.scenario.disk = (!self.one_in(3)).then(|| self.time(1..=300));
        self.scenario.has_small_node = self.one_in(6);
        if !self.one_in(3) {
            let tombstones = self.one_of(&[0, 400, 1 << 20]);
            let (retention, batch) = (self.time(500..=20_000), self.one_of(&[1, 1000, 1 << 18]));
            let limits = &mut self.scenario.config.limits;
            limits.tombstones = tombstones;
            limits.retention = retention;
            limits.batch = batch;
        }
        self.add_some_of(KINDS, span);
        // Add writes close in time to the other steps, where they are most likely to expose bugs.
        for _ in 0..self.number(2..=20) {
            let at = self.time_near_a_step();
            self.step(at, |it| Action::Write(it.hot_write()));
        }
    }

    /// Nodes exit right after a write, close in time to the other steps, and start again.
    pub(super) fn short_jobs(&mut self) {
        for job in 0..self.number(1..=3) {
            let at = self.time_near_a_step();
            let node = self.node();
            self.push(at, node, Action::WriteAndExit { key: JOB_KEYS + job as u32 });
            let restart = at + self.time(1000..=25_000);
            self.start(restart, node);
        }
    }

    /// A node is cut off just before its last write. Without a disk, the write fails unless the partition heals in time.
    pub(super) fn cut_off_job(&mut self) {
        let (at, node) = (self.time_near_a_step(), self.node());
        let cut = Fault::Partition { others: Vec::new(), is_one_way: self.one_in(4) };
        let length = self.time(8000..=40_000);
        self.push(at, node, Action::Network(cut, length));
        let written_at = at + self.time(1..=2000);
        self.push(written_at, node, Action::WriteAndExit { key: CUT_OFF_KEY });
        self.start(at + 2 * length, node);
    }

    fn hot_write(&mut self) -> Writes {
        let confirmation =
            self.confirmed_message().confirmation.filter(|_| self.one_in(3)).map(|mut it| {
                it.processed = self.one_in(2) && (self.scenario.disk.is_some() || self.one_in(4));
                it
            });
        let most =
            if self.one_in(50) { MAX_VALUE.min(BYTES / 4 / self.scenario.nodes) } else { 2000 };
        let bytes = (!self.one_in(3)).then(|| self.log_uniform(4..=most));
        Writes { key: self.number(1..=HOT_KEYS) as u32, count: 1, bytes, confirmation }
    }

    fn conflict(&mut self, at: Duration) {
        for _ in 0..self.number(2..=5) {
            self.step(at, |it| Action::Write(it.hot_write()));
        }
    }

    /// Writes many keys, and later deletes or replaces some of them.
    fn bulk(&mut self, mut at: Duration) {
        let most = (MESSAGES / 2 / self.scenario.nodes).max(2);
        for turn in 0..self.number(1..=3) {
            let (key, count) = (self.number(1..=most) as u32, self.number(1..=most) as u32);
            let bytes = (turn == 0 || self.one_in(2)).then(|| self.one_of(&[4, 100, 1000]));
            self.step(at, |_| Action::Write(Writes { key, count, bytes, confirmation: None }));
            at += self.time(1..=10_000);
        }
    }

    /// All nodes crash at once, soon after a write.
    fn power_cut(&mut self, at: Duration) {
        self.step(at, |it| Action::Write(it.hot_write()));
        let at = at + self.time(1..=1000);
        for node in 0..self.scenario.nodes {
            self.push(at, node, Action::Crash);
            let at = at + self.time(10..=10_000);
            self.start(at, node);
        }
    }

    fn replace_disk(&mut self, at: Duration) {
        let (node, other, earlier) = (self.node(), self.node(), at.saturating_sub(self.length()));
        let replacement = self.one_of(&[
            Replacement::Empty,
            Replacement::Backup,
            Replacement::Clone { other },
            Replacement::Damaged,
        ]);
        self.push(earlier, node, Action::BackUp);
        self.push(at, node, Action::Crash);
        self.push(at, node, Action::ReplaceDisk(replacement));
        let at = at + self.length();
        self.start(at, node);
    }
}
