//! Reads files supplied by the user: settings, lists and values.

use std::fs::File;
use std::io::{self, IsTerminal, Read};
use std::mem;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use rumormill_tokio::decode_text;

use super::output::log_info;

/// Reads a [text file](decode_text) of at most `limit` bytes.
pub(crate) fn read(path: &Path, limit: u64) -> Result<String> {
    let read = || anyhow::Ok(mem::take(&mut *decode_text(&read_bytes(File::open(path)?, limit)?)?));
    read().with_context(|| format!("cannot read {}", path.display()))
}

/// Reads at most `limit` bytes of an [input](open_input).
pub(crate) fn read_input(path: Option<&Path>, limit: u64) -> Result<Vec<u8>> {
    read_bytes(open_input(path)?, limit).with_context(|| match file(path) {
        Some(path) => format!("cannot read {}", path.display()),
        None => "cannot read the standard input".into(),
    })
}

/// Opens a file, or the standard input if the path is `-` or absent.
pub(crate) fn open_input(path: Option<&Path>) -> Result<Box<dyn Read>> {
    if let Some(path) = file(path) {
        let file = File::open(path).with_context(|| format!("cannot read {}", path.display()))?;
        ensure!(!path.is_dir(), "cannot read {}: it is a directory", path.display());
        return Ok(Box::new(file));
    }
    if io::stdin().is_terminal() {
        log_info("reading the standard input; end it with Ctrl-D");
    }
    Ok(Box::new(io::stdin()))
}

fn file(path: Option<&Path>) -> Option<&Path> {
    path.filter(|path| *path != "-")
}

fn read_bytes(input: impl Read, limit: u64) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if input.take(limit.saturating_add(1)).read_to_end(&mut bytes)? as u64 > limit {
        bail!("it has more than {limit} bytes");
    }
    Ok(bytes)
}
