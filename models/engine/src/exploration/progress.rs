//! Prints the progress of a long model-checking search, if standard error is a terminal.

use std::fmt;
use std::io::{self, IsTerminal, Write};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

/// The time before the first line, and between two lines.
const INTERVAL: Duration = Duration::from_secs(2);

/// Prints rate-limited progress lines, if it has an output.
pub struct ProgressPrinter<W> {
    out: Option<W>,
    start: Instant,
    next: Duration,
}

impl ProgressPrinter<io::Stderr> {
    /// Prints to standard error if that is a terminal, and otherwise nothing.
    pub fn on_terminal() -> Self {
        let error = io::stderr();
        Self::new(error.is_terminal().then_some(error))
    }

    /// Prints the line, unless the start or the previous line was less than `INTERVAL` ago.
    pub fn print(&mut self, line: &dyn fmt::Display) {
        self.print_after(self.start.elapsed(), line);
    }
}

impl<W: Write> ProgressPrinter<W> {
    fn new(out: Option<W>) -> Self {
        Self { out, start: Instant::now(), next: INTERVAL }
    }

    fn print_after(&mut self, elapsed: Duration, line: &dyn fmt::Display) {
        let Some(out) = self.out.as_mut().filter(|_| elapsed >= self.next) else { return };
        self.next = elapsed + INTERVAL;
        let _a_closed_terminal_is_no_failure = writeln!(out, "{} s: {line}", elapsed.as_secs());
    }
}

/// Does work that cannot report its own progress. Meanwhile, prints `activity` with the elapsed time.
pub fn while_printing<T>(activity: &str, work: impl FnOnce() -> T) -> T {
    let mut lines = ProgressPrinter::on_terminal();
    thread::scope(|scope| {
        let (_working, done) = mpsc::channel::<()>();
        scope.spawn(move || {
            while done.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
                lines.print(&activity);
            }
        });
        work()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn printed(out: Option<&mut Vec<u8>>) {
        let mut lines = ProgressPrinter::new(out);
        for second in [0, 1, 2, 3, 7, 8, 12] {
            lines.print_after(Duration::from_secs(second), &"some states");
        }
    }

    #[test]
    fn a_line_comes_after_the_first_seconds_and_then_now_and_then() {
        let mut out = Vec::new();
        printed(Some(&mut out));
        let text = String::from_utf8(out).expect("text");
        assert_eq!(text, "2 s: some states\n7 s: some states\n12 s: some states\n");
    }

    #[test]
    fn without_a_terminal_nothing_is_printed() {
        printed(None);
        assert!(ProgressPrinter::on_terminal().out.is_none() || io::stderr().is_terminal());
    }
}
