//! Queued standard output. The *reader* is the program that consumes this output, for example
//! through a pipe. A background thread does the writing, so that a slow or stalled reader cannot
//! keep the process from handling a signal. Characters that a terminal would interpret are
//! [`escape`]d.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::pin::pin;
use std::sync::{Condvar, LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use std::{iter, thread};

use rumormill_agent::protocol::text::escape;
use tokio::sync::Notify;

use super::progress;

/// The capacity of the queue in texts. When it is full, [`enqueue`] blocks.
const CAPACITY: usize = 64;

/// `writable` waits while at least this many bytes are queued.
const MAX_BACKLOG: usize = 1 << 20;

/// The largest atomic write to a pipe (`PIPE_BUF`). macOS and the BSDs have the minimum that POSIX
/// requires.
pub(crate) const ATOMIC: usize = if cfg!(target_os = "linux") { 4096 } else { 512 };

/// How long the process waits for its output to be read after a shutdown signal. This is enough for
/// a reader that is not stalled, even on a busy host.
pub(crate) const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);

static STDOUT: LazyLock<Stdout> = LazyLock::new(|| {
    thread::spawn(|| STDOUT.write_loop());
    Stdout::default()
});

#[derive(Default)]
struct Stdout {
    queue: Mutex<Queue>,
    /// Wakes threads when the queue changes.
    changed: Condvar,
    /// Wakes async tasks when the writer thread takes a text, finishes it, or fails.
    written: Notify,
}

type Callback = Box<dyn FnOnce() + Send>;

#[derive(Default)]
struct Queue {
    /// The texts to write. While the first one is being written, an empty string holds its place.
    texts: VecDeque<String>,
    /// For each entry of `texts`, an optional callback to run once that text is written.
    callbacks: VecDeque<Option<Callback>>,
    /// The number of lines that are not written, or only in part.
    unwritten: usize,
    /// The number of completed writes.
    writes: u64,
    /// The first write error, after which nothing more is written.
    failure: Option<io::Error>,
    /// Whether shutdown has begun, so that the reader has only [`DRAIN_TIMEOUT`] left.
    is_shutting_down: bool,
}

/// Enqueues a text, blocking while the queue is full. After a write error, texts are dropped.
pub(super) fn enqueue(text: String) {
    progress::clear();
    let is_full = |queue: &mut Queue| queue.texts.len() >= CAPACITY;
    let queue = STDOUT.changed.wait_while(STDOUT.lock(), is_full);
    queue.unwrap_or_else(PoisonError::into_inner).push(text, None);
    STDOUT.changed.notify_all();
}

/// Like [`enqueue`], but ignores the capacity.
pub(crate) fn enqueue_unbounded(text: String) {
    STDOUT.lock().push(text, None);
    STDOUT.changed.notify_all();
}

/// Like [`enqueue_unbounded`]. The writing thread calls `written` when it has written the whole
/// text.
pub(crate) fn print_then(text: String, written: impl FnOnce() + Send + 'static) {
    STDOUT.lock().push(text, Some(Box::new(written)));
    STDOUT.changed.notify_all();
}

/// The number of lines that wait for the reader.
pub(super) fn unwritten() -> usize {
    STDOUT.lock().unwritten
}

/// A value that changes whenever the reader makes progress. It holds the number of completed
/// writes, and the number of unread bytes in the pipe, if known.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct ReadPosition(u64, Option<u64>);

pub(crate) fn read_position() -> ReadPosition {
    // A write to a full pipe completes only after the reader has consumed a whole page, which takes
    // a slow reader long. So also look at the pipe's fill level, which changes with every byte
    // read.
    let unread = unread_bytes();
    ReadPosition(STDOUT.lock().writes, unread)
}

#[cfg(all(unix, not(target_vendor = "apple")))]
fn unread_bytes() -> Option<u64> {
    rustix::io::ioctl_fionread(io::stdout()).ok()
}

/// On macOS, `FIONREAD` gives 0 for the writing end of a pipe. The size of that end is the pipe's
/// fill level (`pipe_stat` in XNU).
#[cfg(target_vendor = "apple")]
fn unread_bytes() -> Option<u64> {
    nix::sys::stat::fstat(io::stdout()).ok()?.st_size.try_into().ok()
}

#[cfg(not(unix))]
fn unread_bytes() -> Option<u64> {
    None
}

/// Like [`enqueue`], but asynchronous. It can be cancelled while it waits.
pub(super) async fn enqueue_async(text: String) {
    writable().await;
    enqueue(text);
}

/// Waits until the queue has capacity.
pub(crate) async fn writable() {
    STDOUT.until(|queue| queue.has_capacity().then_some(())).await;
}

/// Returns when a text cannot be written, with the reason.
pub(super) async fn failure() -> io::Error {
    STDOUT.until(|queue| queue.failure.as_ref().map(copied)).await
}

/// Marks the start of shutdown: from now on, [`finish`] waits at most [`DRAIN_TIMEOUT`].
pub(crate) fn begin_shutdown() {
    STDOUT.lock().is_shutting_down = true;
    STDOUT.changed.notify_all();
}

/// Waits until all output is written. Returns `false` if the wait timed out during shutdown.
///
/// # Errors
/// If a text cannot be written.
pub(super) fn finish() -> io::Result<bool> {
    let mut queue = STDOUT.lock();
    let mut shutdown_since = None;
    while !queue.texts.is_empty() {
        let mut longest = Duration::MAX;
        if queue.is_shutting_down {
            let since = shutdown_since.get_or_insert_with(Instant::now);
            longest = DRAIN_TIMEOUT.saturating_sub(since.elapsed());
        }
        if longest.is_zero() {
            return Ok(false);
        }
        queue = STDOUT.wait(queue, longest);
    }
    queue.failure.as_ref().map_or(Ok(true), |error| Err(copied(error)))
}

impl Stdout {
    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits for a change, but not longer than `longest`.
    fn wait<'a>(&self, queue: MutexGuard<'a, Queue>, longest: Duration) -> MutexGuard<'a, Queue> {
        self.changed.wait_timeout(queue, longest).unwrap_or_else(PoisonError::into_inner).0
    }

    /// Waits until `find` finds something in the queue.
    async fn until<T>(&self, find: impl Fn(&Queue) -> Option<T>) -> T {
        loop {
            let mut written = pin!(self.written.notified());
            // Register for notifications before checking the queue, so that no change is missed.
            written.as_mut().enable();
            if let Some(found) = find(&self.lock()) {
                return found;
            }
            written.await;
        }
    }

    /// The loop of the writing thread.
    fn write_loop(&self) {
        loop {
            let is_empty = |queue: &mut Queue| queue.texts.is_empty();
            let queue = self.changed.wait_while(self.lock(), is_empty);
            let text = queue.unwrap_or_else(PoisonError::into_inner).first();
            self.written.notify_waiters();
            let written = chunks(&escape(text)).try_for_each(|chunk| self.write(chunk));
            let callback = self.lock().callbacks.pop_front().flatten();
            callback.filter(|_| written.is_ok()).into_iter().for_each(|callback| callback());
            self.lock().close(written);
            self.changed.notify_all();
            self.written.notify_waiters();
        }
    }

    /// Writes a text. A long line takes several writes, so that a slow reader shows progress.
    fn write(&self, text: &str) -> io::Result<()> {
        let mut out = io::stdout().lock();
        for bytes in text.as_bytes().chunks(ATOMIC) {
            out.write_all(bytes).and_then(|()| out.flush())?;
            self.lock().writes += 1;
        }
        self.lock().unwritten -= lines(text);
        Ok(())
    }
}

impl Queue {
    fn has_capacity(&self) -> bool {
        self.texts.len() < CAPACITY
            && self.texts.iter().map(String::len).sum::<usize>() < MAX_BACKLOG
    }

    fn push(&mut self, text: String, written: Option<Callback>) {
        if self.failure.is_none() {
            self.unwritten += lines(&text);
            self.texts.push_back(text);
            self.callbacks.push_back(written);
        }
    }

    fn first(&mut self) -> String {
        self.texts.front_mut().map(std::mem::take).unwrap_or_default()
    }

    /// Removes the first text after its write has finished. If the write failed, discards the whole
    /// queue.
    fn close(&mut self, written: io::Result<()>) {
        self.texts.pop_front();
        if let Err(error) = written {
            self.failure = Some(error);
            self.texts.clear();
            self.callbacks.clear();
        }
    }
}

/// Splits a text at line ends into chunks of at most [`ATOMIC`] bytes. Such a chunk is written to a
/// pipe atomically, so a sudden exit leaves no partial line. A line longer than the limit forms its
/// own chunk, and lacks this guarantee.
fn chunks(mut text: &str) -> impl Iterator<Item = &str> {
    iter::from_fn(move || {
        let end = text[..text.floor_char_boundary(ATOMIC)].rfind('\n').or_else(|| text.find('\n'));
        let (chunk, rest) = text.split_at(end.map_or(text.len(), |end| end + 1));
        text = rest;
        Some(chunk).filter(|chunk| !chunk.is_empty())
    })
}

fn lines(text: &str) -> usize {
    text.matches('\n').count()
}

/// A copy of the error.
fn copied(error: &io::Error) -> io::Error {
    error.raw_os_error().map_or_else(|| error.kind().into(), io::Error::from_raw_os_error)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_text_is_cut_between_its_lines(lengths in prop::collection::vec(0..2000_usize, 0..9)) {
            let text = lengths.iter().map(|&it| "€".repeat(it)).collect::<Vec<_>>().join("\n");
            let chunks: Vec<_> = chunks(&text).collect();
            prop_assert!(chunks.concat() == text);
            prop_assert!(chunks.iter().rev().skip(1).all(|chunk| chunk.ends_with('\n')));
            prop_assert!(chunks.iter().all(|it| it.len() <= ATOMIC || it.lines().count() == 1));
        }
    }
}
