//! What people read, and what programs read.

pub(super) mod aside;
pub(super) mod file;
pub(super) mod progress;
mod standard;

use std::env;
use std::fmt::Display;
use std::io::{self, Write};
use std::process;
use std::sync::{Mutex, MutexGuard, PoisonError};

use anyhow::{Context, Error, Result};
use serde::Serialize;
use tracing::Level;

use super::logs;
use super::numbers::counted;
use super::signals::end_interrupted;

pub(super) use rumormill::agent::protocol::text::printable;
pub(super) use standard::{PATIENCE, hand_over_at_once as print, hurry, print_then, writable};

/// Where a subcommand prints its text: to the standard output, or, if that is kept for one JSON document,
/// to the standard error.
#[derive(Clone, Copy)]
pub(super) struct Output {
    pub(super) json: bool,
}

/// Whether the one JSON document is handed over.
static DOCUMENTED: Mutex<bool> = Mutex::new(false);

/// The document of a process that is interrupted before its own document is complete.
const INTERRUPTED: &str = "{\"interrupted\": true}\n";

/// The rest of the work of most commands that are interrupted.
pub(super) const UNREPORTED: &str = "anything not reported above was not checked";

const UNWRITABLE: &str = "cannot write to the standard output";

impl Output {
    /// Prints a line.
    pub(super) fn say(self, line: impl Display) {
        if self.json {
            return say_aside(line);
        }
        standard::hand_over(format!("{line}\n"));
    }

    /// As [`say`](Self::say), within a task. The task can be cancelled while it waits for the reader.
    pub(super) async fn say_in_turn(self, line: impl Display) {
        if self.json {
            return say_aside(line);
        }
        standard::hand_over_in_turn(format!("{line}\n")).await;
    }

    /// Prints the failures, or that there are none. Returns whether there are none.
    pub(super) fn conclude(self, failures: &[String]) -> bool {
        if failures.is_empty() {
            self.say("\n✓ Everything works as it should.");
        } else {
            self.say("\n✗ This does not work as it should:");
            failures.iter().for_each(|failure| self.say(format_args!("  {failure}")));
        }
        failures.is_empty()
    }

    /// Prints the document, if one is wanted.
    pub(super) fn document<T: Serialize>(self, document: &T) -> Result<()> {
        if self.json {
            let text = serde_json::to_string_pretty(document)?;
            let mut documented = documented();
            standard::hand_over(text + "\n");
            *documented = true;
        }
        Ok(())
    }

    /// Ends the process now, with exit code 0: for commands that have no other end.
    pub(super) fn end_early(self) {
        self.break_off(UNREPORTED, || process::exit(0));
    }

    /// Ends the process now, as interrupted, and says this of the rest of its work.
    pub(super) fn end_interrupted(self, rest: &str) {
        self.break_off(rest, || end_interrupted());
    }

    /// Prints that the process is interrupted, with a document if one is wanted, and ends it. A process that has
    /// printed its document is complete, and ends by itself with its own exit code.
    fn break_off(self, rest: &str, end: impl FnOnce()) {
        // Held until the process ends, so that no other document follows.
        let documented = documented();
        if *documented {
            return;
        }
        if self.json {
            standard::hand_over(INTERRUPTED.into());
        }
        progress::end();
        say_aside(format_args!("interrupted; {rest}"));
        // The process ends, whether its output is read or not.
        let _written = standard::finish();
        aside::finish_aside();
        file::remove_incomplete();
        end();
    }
}

/// Waits until everything is written. Once the process is asked to end, it waits for [`PATIENCE`] at the most.
/// Returns whether everything is written. A reader that has gone away is no error.
pub(super) fn finish() -> Result<bool> {
    match standard::finish() {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(true),
        written => written.context(UNWRITABLE),
    }
}

/// Says how much of the standard output is lost if the process ends now.
pub(super) fn warn_of_unwritten() {
    let lines = counted(standard::unwritten(), "line", "lines");
    warn_aside(format_args!(
        "not printed: the last {lines}; the standard output is read too slowly"
    ));
}

/// Returns when the standard output can no longer be written, with the reason.
pub(super) async fn nothing_is_printed() -> Error {
    Error::new(standard::failure().await).context(UNWRITABLE)
}

fn documented() -> MutexGuard<'static, bool> {
    DOCUMENTED.lock().unwrap_or_else(PoisonError::into_inner)
}

/// ✓ for what holds, ✗ for what does not.
pub(super) fn mark(holds: bool) -> &'static str {
    if holds { "✓" } else { "✗" }
}

/// Prints a line to the standard error, or to the log if that includes all.
pub(super) fn say_aside(line: impl Display) {
    if !logs::take(&line, Level::INFO) {
        print_aside(line);
    }
}

/// As [`say_aside`], for what an operator should know.
pub(super) fn warn_aside(line: impl Display) {
    if !logs::take(&line, Level::WARN) {
        print_aside(line);
    }
}

/// As [`say_aside`], for the reason why the command fails. Each line of it is an error of its own.
pub(crate) fn fail_aside(reason: impl Display) {
    for error in reason.to_string().lines() {
        if !logs::take(&error, Level::ERROR) {
            print_aside(format_args!("error: {error}"));
        }
    }
}

fn print_aside(line: impl Display) {
    progress::clear();
    // A closed standard error has no reader.
    let _gone = aside::Aside.write_all(format!("{line}\n").as_bytes());
}

/// A command line for hints, which a user can copy: this program as it was called, and these arguments. After
/// `cargo run` the program is `target/debug/rumormill`.
pub(super) fn command_line(arguments: &str) -> String {
    let program = env::args().next().unwrap_or_else(|| "rumormill".into());
    format!("{} {arguments}", quoted(&program))
}

/// An argument as a shell reads it.
pub(super) fn quoted(argument: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "-_./=:,+".contains(c);
    match !argument.is_empty() && argument.chars().all(is_plain) {
        true => argument.into(),
        false => format!("'{}'", argument.replace('\'', r"'\''")),
    }
}

/// The beginning of a text that can be pages long.
pub(super) fn shorten(text: &str) -> String {
    const ENOUGH: usize = 400;
    match text.char_indices().nth(ENOUGH) {
        None => printable(text),
        Some((end, _)) => printable(&text[..end]) + " … (the rest is in the output of --json)",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shell_reads_a_quoted_argument_as_one() {
        let arguments = ["target/debug/rumormill", "a folder", "it's", ""];
        let quoted = arguments.map(quoted);
        assert_eq!(quoted, ["target/debug/rumormill", "'a folder'", r"'it'\''s'", "''"]);
    }
}
