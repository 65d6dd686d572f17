//! The output of the command: text, JSON and diagnostics.

pub(crate) mod file;
pub(crate) mod progress;
pub(crate) mod stderr;
mod stdout;

use std::env;
use std::fmt::Display;
use std::io::{self, Write};
use std::path::is_separator;
use std::process;
use std::sync::{Mutex, MutexGuard, PoisonError};

use anyhow::{Context, Error, Result};
use serde::Serialize;
use tracing::Level;

use super::logs;
use super::numbers::counted;
use super::signals::exit_interrupted;

pub(crate) use rumormill_contract::util::text::printable;
#[cfg(unix)]
pub(crate) use stdout::ATOMIC;
pub(crate) use stdout::{
    DRAIN_TIMEOUT, ReadPosition, begin_shutdown, enqueue_unbounded as print, print_then,
    read_position, writable,
};

/// Prints a subcommand's text to standard output. With `--json`, standard output is reserved for
/// the JSON document, and text goes to standard error.
#[derive(Clone, Copy)]
pub(crate) struct Output {
    pub(crate) json: bool,
}

/// Whether the JSON document has been queued for output.
static DOCUMENTED: Mutex<bool> = Mutex::new(false);

/// The JSON that is printed if the process is interrupted before its result is ready.
const INTERRUPTED: &str = "{\"interrupted\": true}\n";

/// The default end of the message "interrupted; ...".
pub(crate) const UNREPORTED: &str = "anything not reported above was not checked";

const UNWRITABLE: &str = "cannot write to the standard output";

impl Output {
    /// Prints a line.
    pub(crate) fn say(self, line: impl Display) {
        if self.json {
            return log_info(line);
        }
        stdout::enqueue(format!("{line}\n"));
    }

    /// Like [`say`](Self::say), but asynchronous. It can be cancelled while it waits for the reader.
    pub(crate) async fn say_async(self, line: impl Display) {
        if self.json {
            return log_info(line);
        }
        stdout::enqueue_async(format!("{line}\n")).await;
    }

    /// Prints the failures, or a success message. Returns `true` if nothing has failed.
    pub(crate) fn conclude(self, failures: &[String]) -> bool {
        if failures.is_empty() {
            self.say("\n✓ Everything works as it should.");
        } else {
            self.say("\n✗ This does not work as it should:");
            failures.iter().for_each(|failure| self.say(format_args!("  {failure}")));
        }
        failures.is_empty()
    }

    /// Prints the document if `--json` was given.
    pub(crate) fn document<T: Serialize>(self, document: &T) -> Result<()> {
        self.encoded_document(|| Ok(serde_json::to_string_pretty(document)?))
    }

    /// Like [`document`](Self::document), with another encoding.
    pub(crate) fn encoded_document(self, encode: impl FnOnce() -> Result<String>) -> Result<()> {
        if self.json {
            let text = encode()?;
            let mut documented = documented();
            stdout::enqueue(text + "\n");
            *documented = true;
        }
        Ok(())
    }

    /// Exits now with code 0: for commands that run until they are stopped.
    pub(crate) fn exit_early(self) {
        self.interrupt(UNREPORTED, || process::exit(0));
    }

    /// Prints "interrupted; {rest}", and exits as if killed by the signal. `rest` tells the user
    /// about the unfinished work, for example "run it again to resume".
    pub(crate) fn exit_interrupted(self, rest: &str) {
        self.interrupt(rest, || exit_interrupted());
    }

    /// Reports the interruption, and calls `end` to exit. With `--json`, also prints the
    /// `INTERRUPTED` document.
    ///
    /// If the command has already printed its JSON result, this does nothing. The command is then
    /// about to exit normally.
    fn interrupt(self, rest: &str, end: impl FnOnce()) {
        // Held until the process exits, so that no other document follows.
        let documented = documented();
        if *documented {
            return;
        }
        if self.json {
            stdout::enqueue(INTERRUPTED.into());
        }
        progress::end();
        log_info(format_args!("interrupted; {rest}"));
        // The process exits, whether its output is read or not.
        let _written = stdout::finish();
        stderr::flush_stderr();
        file::remove_incomplete(end);
    }
}

/// Waits until all output is written, and returns `true`. After a shutdown signal, gives up after
/// [`DRAIN_TIMEOUT`], and returns `false`. A broken pipe is not an error.
pub(crate) fn finish() -> Result<bool> {
    stdout::finish().or_else(|error| unless_closed(error).map(|()| true))
}

/// Warns how much standard output is lost if the process exits now.
pub(crate) fn warn_of_unwritten() {
    let lines = counted(stdout::unwritten(), "line", "lines");
    log_warn(format_args!("not printed: the last {lines}; the standard output is read too slowly"));
}

/// Returns when the standard output can no longer be written, with the reason.
pub(crate) async fn stdout_failure() -> Error {
    Error::new(stdout::failure().await).context(UNWRITABLE)
}

/// Runs `printing` until it completes, or until the reader, such as `head`, closes the pipe.
pub(crate) async fn while_read(printing: impl Future<Output = Result<()>>) -> Result<()> {
    tokio::select! {
        printed = printing => printed,
        error = stdout::failure() => unless_closed(error),
    }
}

/// Writes raw bytes to standard output. This bypasses the queue, so it must not be mixed with other
/// output.
pub(crate) fn print_bytes(bytes: &[u8]) -> Result<()> {
    let mut out = io::stdout().lock();
    out.write_all(bytes).and_then(|()| out.flush()).or_else(unless_closed)
}

/// Turns a write error of standard output into the command's error, but ignores a broken pipe.
pub(crate) fn unless_closed(error: io::Error) -> Result<()> {
    if error.kind() == io::ErrorKind::BrokenPipe { Ok(()) } else { Err(error).context(UNWRITABLE) }
}

fn documented() -> MutexGuard<'static, bool> {
    DOCUMENTED.lock().unwrap_or_else(PoisonError::into_inner)
}

/// ✓ for what holds, ✗ for what does not.
pub(crate) fn mark(holds: bool) -> &'static str {
    if holds { "✓" } else { "✗" }
}

/// Prints a diagnostic to standard error, through the log if `--log-format` is set.
pub(crate) fn log_info(line: impl Display) {
    if !logs::take(&line, Level::INFO) {
        print_stderr(line);
    }
}

/// Like [`log_info`], for a warning.
pub(crate) fn log_warn(line: impl Display) {
    if !logs::take(&line, Level::WARN) {
        print_stderr(line);
    }
}

/// Like [`log_info`], for the error with which the command fails. Each line is reported as an error of its own.
pub(crate) fn log_error(reason: impl Display) {
    for error in reason.to_string().lines() {
        if !logs::take(&error, Level::ERROR) {
            print_stderr(format_args!("error: {error}"));
        }
    }
}

fn print_stderr(line: impl Display) {
    progress::clear();
    // Standard error may be closed.
    let _gone = stderr::StderrWriter.write_all(format!("{line}\n").as_bytes());
}

/// Builds a command line that the user can copy from a hint. The program is named as it was
/// invoked, for example `target/debug/rumormill`.
pub(crate) fn command_line(arguments: &str) -> String {
    let program = env::args().next().unwrap_or_else(|| "rumormill".into());
    format!("{} {arguments}", quoted(&program))
}

/// Quotes an argument for a shell.
pub(crate) fn quoted(argument: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || is_separator(c) || "-_.=:,+".contains(c);
    match !argument.is_empty() && argument.chars().all(is_plain) {
        true => argument.into(),
        false => format!("'{}'", argument.replace('\'', r"'\''")),
    }
}

/// Truncates a text that can be pages long.
pub(crate) fn shorten(text: &str) -> String {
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
