//! Passes lines to the node, as fast as the group accepts them.

use std::future;
use std::time::Duration;

use anyhow::Result;
use rumormill::bytes::Bytes;
use rumormill::node::{Handle, Stopped};
use rumormill::stacks::standard::Request;
use tokio::time::{Instant, sleep, sleep_until};

use crate::command::member::{Machine, copied, known};
use crate::command::numbers::counted;
use crate::command::output::say_aside;

/// How many lines may wait for the node.
const AHEAD: usize = 64;

/// How many bytes the waiting lines have about. A longer line waits alone.
const BYTES_AHEAD: usize = 1 << 20;

/// How often the lines are counted that no other node has, when the node is asked to end.
const STEP: Duration = Duration::from_millis(10);

/// The lines on their way to the node.
pub(super) struct Sending {
    /// The number of lines to broadcast, with the next one.
    lines: u64,
    /// The next line, while the node has no place for it.
    next: Option<Bytes>,
    pause: Duration,
    /// When to count the lines again that no other node has. `None` if there are none.
    due: Option<Instant>,
    /// Whether the user knows that lines are kept.
    is_said: bool,
}

impl Sending {
    /// No lines yet. `pause` is the time between two counts.
    pub(super) fn new(pause: Duration) -> Self {
        Self { lines: 0, next: None, pause, due: None, is_said: false }
    }

    /// Broadcasts a line when the node has a place for it. Until then, [`is_waiting`](Self::is_waiting). Returns the
    /// number of its message.
    pub(super) fn broadcast(&mut self, line: Bytes) -> u64 {
        self.next = Some(line);
        self.count_line();
        self.lines - 1
    }

    /// Counts a line. One that is sent with a proof is passed to the node by another way.
    pub(super) fn count_line(&mut self) {
        self.lines += 1;
        self.due.get_or_insert_with(|| Instant::now() + self.pause);
    }

    /// The number of lines so far.
    pub(super) fn lines(&self) -> u64 {
        self.lines
    }

    pub(super) fn is_waiting(&self) -> bool {
        self.next.is_some()
    }

    /// Waits until the node has a place for the next line.
    pub(super) async fn has_place(&self, node: &Handle<Machine>) {
        let length = self.next.as_ref().map_or(0, Bytes::len).max(1);
        let ahead = (BYTES_AHEAD / length).clamp(1, AHEAD);
        node.counters_once(|_| node.queued_requests() < ahead).await;
    }

    /// Passes the next line to the node.
    pub(super) async fn pass_on(&mut self, node: &Handle<Machine>) -> Result<(), Stopped> {
        let Some(line) = self.next.take() else { return Ok(()) };
        node.request(Request::broadcast(line)).await
    }

    /// Waits until the lines must be counted again that no other node has.
    pub(super) async fn is_due(&self) {
        match self.due {
            Some(due) => sleep_until(due).await,
            None => future::pending().await,
        }
    }

    /// Counts the lines that no other node has, and reports them once if there is no other node.
    pub(super) async fn count(&mut self, node: &Handle<Machine>) -> Result<(), Stopped> {
        let kept = self.kept(node.look(copied).await?);
        self.due = (kept > 0).then(|| Instant::now() + self.pause);
        if kept == 0 {
            self.is_said = false;
        } else if !self.is_said && known(node).await? == 0 {
            self.is_said = true;
            let lines = counted(kept as usize, "line is kept", "lines are kept");
            say_aside(format_args!("waiting for a peer; {lines}"));
        }
        Ok(())
    }

    /// Waits until another node has all lines, unless there is no other node.
    pub(super) async fn finish(&self, node: &Handle<Machine>) -> Result<(), Stopped> {
        while self.kept(node.look(copied).await?) > 0 && known(node).await? > 0 {
            sleep(STEP).await;
        }
        Ok(())
    }

    /// The number of lines that only this node has, if others have the first `copied`.
    pub(super) fn kept(&self, copied: u64) -> u64 {
        self.lines.saturating_sub(copied)
    }
}
