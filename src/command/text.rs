//! Reads text files supplied by the user: settings and lists.

use std::fs::File;
use std::io::{self, Read};
use std::mem;
use std::path::Path;

use anyhow::{Context, Result, bail};
use rumormill::node::decode_text;

/// Reads a [text file](decode_text) of at most `limit` bytes.
pub(super) fn read(path: &Path, limit: u64) -> Result<String> {
    let read = || {
        let bytes = read_bytes(path, limit)?;
        if bytes.len() as u64 > limit {
            bail!("it has more than {limit} bytes");
        }
        Ok(mem::take(&mut *decode_text(&bytes)?))
    };
    read().with_context(|| format!("cannot read {}", path.display()))
}

/// At most one byte more than the limit.
fn read_bytes(path: &Path, limit: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(limit.saturating_add(1)).read_to_end(&mut bytes)?;
    Ok(bytes)
}
