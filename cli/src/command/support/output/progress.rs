//! A progress line on the terminal.

use std::io::{self, IsTerminal, Write};
use std::sync::{Mutex, MutexGuard, Once, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

/// The progress line appears only after a task has run for this long.
const SHORT: Duration = Duration::from_secs(2);

/// The refresh interval.
const PACE: Duration = Duration::from_millis(500);

/// How many characters of the line are shown. Terminals have 80 columns or more.
const WIDTH: usize = 79;

/// A long-running task. If standard error is a terminal, a line there shows the elapsed time and the progress. The line
/// is cleared when the task is done, and when something else is printed.
pub(crate) struct Progress {
    begun: Instant,
    updated: Option<Instant>,
    /// Whether standard error is a terminal, so that the line is shown at all.
    is_seen: bool,
}

/// The line, and what it shows.
struct Line {
    work: Option<Work>,
    is_shown: bool,
    /// The process is about to exit, and shows no more progress.
    is_over: bool,
}

struct Work {
    begun: Instant,
    state: String,
}

static LINE: Mutex<Line> = Mutex::new(Line { work: None, is_shown: false, is_over: false });

impl Progress {
    /// Starts a task. There is only one at a time.
    pub(crate) fn begin() -> Self {
        let begun = Instant::now();
        let is_seen = io::stderr().is_terminal();
        if is_seen {
            static TICKER: Once = Once::new();
            TICKER.call_once(|| {
                thread::spawn(tick);
            });
            line().work = Some(Work { begun, state: String::new() });
        }
        Self { begun, updated: None, is_seen }
    }

    /// Sets the progress text to the result of `describe`, which is given the elapsed time. The
    /// text need not include that time, since the line always starts with it. Updates are
    /// rate-limited, so frequent calls are cheap.
    pub(crate) fn show(&mut self, describe: impl FnOnce(Duration) -> String) {
        let is_due = self.updated.is_none_or(|updated| updated.elapsed() >= PACE);
        if self.is_seen && is_due {
            self.updated = Some(Instant::now());
            if let Some(work) = &mut line().work {
                work.state = describe(self.begun.elapsed());
            }
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        let mut line = line();
        line.work = None;
        line.clear();
    }
}

impl Line {
    fn show(&mut self) {
        let Some(Work { begun, state }) = &self.work else { return };
        if begun.elapsed() >= SHORT && !self.is_over {
            replace(&format!("  {} s  {}", begun.elapsed().as_secs(), state.trim_start()));
            self.is_shown = true;
        }
    }

    fn clear(&mut self) {
        if self.is_shown {
            replace("");
            self.is_shown = false;
        }
    }
}

fn line() -> MutexGuard<'static, Line> {
    LINE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The loop of the thread that shows the line.
fn tick() {
    loop {
        thread::sleep(PACE);
        line().show();
    }
}

/// Clears the line before something else is printed.
pub(super) fn clear() {
    line().clear();
}

/// Removes the line permanently.
pub(super) fn end() {
    let mut line = line();
    line.clear();
    line.is_over = true;
}

/// Writes the text over the current line of the terminal, and leaves the cursor at its beginning.
fn replace(text: &str) {
    // Ignore write errors, since the terminal may have been closed.
    let _gone = write!(io::stderr(), "\r{text:<WIDTH$.WIDTH$}\r");
}
