//! Reads payloads and values from arguments or files, and prints them safely on a terminal.

use std::ffi::OsStr;
use std::io::{self, IsTerminal};
use std::path::Path;

use anyhow::Result;
use rumormill_agent::protocol::data;
use rumormill_agent::protocol::text::escape_line;
use serde::Serialize;

use crate::command::support::numbers::counted;
use crate::command::support::output::{Output, print_bytes, printable};
use crate::command::support::text::read_input;

/// Returns the bytes of the argument. If it is `-` or absent, reads at most `limit` bytes from the
/// file, or else from standard input.
pub(crate) fn read(argument: Option<&OsStr>, file: Option<&Path>, limit: usize) -> Result<Vec<u8>> {
    match argument {
        Some(argument) if argument != "-" => Ok(argument.as_encoded_bytes().into()),
        _ => read_input(file, limit as u64),
    }
}

/// Prints the exact bytes to a pipe or file, and a printable form to a terminal.
pub(crate) fn print_exact(bytes: &[u8]) -> Result<()> {
    if !io::stdout().is_terminal() {
        return print_bytes(bytes);
    }
    Output { json: false }.say(match data::text(bytes) {
        Some(text) => with_line_breaks(text),
        None => format!("{}; redirect the output to get them", binary(bytes)),
    });
    Ok(())
}

/// Makes text safe for a terminal. Keeps its line breaks, except for a trailing one.
pub(crate) fn with_line_breaks(text: &str) -> String {
    text.lines().map(printable).collect::<Vec<_>>().join("\n")
}

/// The placeholder that is printed for binary data.
pub(crate) fn binary(bytes: &[u8]) -> String {
    format!("({} of binary data)", counted(bytes.len(), "byte", "bytes"))
}

/// Encodes one line of JSON. Characters that a terminal would interpret are escaped.
pub(crate) fn json(document: &impl Serialize) -> Result<String> {
    Ok(escape_line(serde_json::to_string(document)?))
}
