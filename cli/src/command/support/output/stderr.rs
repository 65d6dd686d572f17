//! Standard error. In a node, a background thread writes it, so that a stalled reader does not block the node.

use std::io::{self, Write};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Condvar, Mutex, MutexGuard, Once, PoisonError};
use std::{mem, thread};

use rumormill_agent::DROPPED_LOG_LINES;
use rumormill_agent::protocol::text::escape;

use super::{DRAIN_TIMEOUT, log_warn};
use crate::command::support::numbers::counted;

/// Lines are dropped once this many bytes are queued. This leaves room for the several thousand
/// lines that a node logs when a large cluster fails.
const MAX_BACKLOG: usize = 1 << 20;

static THREAD: Once = Once::new();
static QUEUE: Mutex<Queue> = Mutex::new(Queue { lines: Vec::new(), is_written: true });
static CHANGED: Condvar = Condvar::new();

struct Queue {
    lines: Vec<u8>,
    /// Whether no line is pending, here or in the writer thread.
    is_written: bool,
}

/// A writer to standard error that expects a whole line in each call, and [`escape`]s it.
pub(crate) struct StderrWriter;

impl Write for StderrWriter {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let escaped = escape(String::from_utf8_lossy(line).into());
        if !THREAD.is_completed() {
            return io::stderr().write_all(escaped.as_bytes()).map(|()| line.len());
        }
        let mut queue = queue();
        if queue.lines.len() < MAX_BACKLOG {
            queue.lines.extend_from_slice(escaped.as_bytes());
            queue.is_written = false;
            CHANGED.notify_all();
        } else {
            DROPPED_LOG_LINES.fetch_add(1, Relaxed);
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Makes all further writes non-blocking. The process must call [`flush_stderr`] before it exits.
pub(crate) fn make_nonblocking() {
    THREAD.call_once(|| drop(thread::spawn(write_loop)));
}

/// Waits until standard error is written, for at most [`DRAIN_TIMEOUT`].
pub(crate) fn flush_stderr() {
    drop(CHANGED.wait_timeout_while(queue(), DRAIN_TIMEOUT, |queue| !queue.is_written));
}

fn queue() -> MutexGuard<'static, Queue> {
    QUEUE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The loop of the writing thread.
fn write_loop() {
    let mut reported = 0;
    loop {
        let (lines, dropped) = next_lines();
        if dropped > reported {
            let lost = counted((dropped - reported) as usize, "line", "lines");
            log_warn(format_args!("not logged: {lost}; the standard error was read too slowly"));
            reported = dropped;
        }
        // Write line by line, so that other writers to the same pipe cannot interleave within a
        // line.
        for line in lines.split_inclusive(|&byte| byte == b'\n') {
            let _closed = io::stderr().write_all(line);
        }
    }
}

/// Waits for queued lines. Returns them, and the total number of lines dropped so far.
fn next_lines() -> (Vec<u8>, u64) {
    let mut queue = queue();
    queue.is_written = queue.lines.is_empty();
    CHANGED.notify_all();
    let queue = CHANGED.wait_while(queue, |queue| queue.lines.is_empty());
    let mut queue = queue.unwrap_or_else(PoisonError::into_inner);
    (mem::take(&mut queue.lines), DROPPED_LOG_LINES.load(Relaxed))
}
