//! Reads files supplied by the user: settings, lists and values.

use std::fs::File;
use std::io::{self, IsTerminal, Read};
use std::mem;
use std::path::Path;

use anyhow::{Context, Result, bail};
use rumormill::node::decode_text;

use super::output::log_info;

/// Reads a [text file](decode_text) of at most `limit` bytes.
pub(super) fn read(path: &Path, limit: u64) -> Result<String> {
    let read = || anyhow::Ok(mem::take(&mut *decode_text(&read_bytes(File::open(path)?, limit)?)?));
    read().with_context(|| format!("cannot read {}", path.display()))
}

/// Reads at most `limit` bytes from a file, or from the standard input if the path is `-` or absent.
pub(super) fn read_input(path: Option<&Path>, limit: u64) -> Result<Vec<u8>> {
    if let Some(path) = path.filter(|path| *path != "-") {
        let read = || read_bytes(File::open(path)?, limit);
        return read().with_context(|| format!("cannot read {}", path.display()));
    }
    if io::stdin().is_terminal() {
        log_info("reading the standard input; end it with Ctrl-D");
    }
    read_bytes(io::stdin(), limit).context("cannot read the standard input")
}

fn read_bytes(input: impl Read, limit: u64) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if input.take(limit.saturating_add(1)).read_to_end(&mut bytes)? as u64 > limit {
        bail!("it has more than {limit} bytes");
    }
    Ok(bytes)
}
