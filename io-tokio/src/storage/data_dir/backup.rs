//! Reads a data directory without a node.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use rumormill_core::cluster::map::Snapshot;

use super::StoreError;
use super::contents::Contents;
use super::copy_on_write::CopyOnWrite;
use super::file::read_unchanged;

/// Reads the map in a data directory, or in a copy of its file `map.redb`, also after a crash. This blocks, needs only
/// read access, and changes nothing.
///
/// Use this to read a backup. Do not start a node on the backup for that purpose: the node would
/// rejoin its cluster, and delete every key that has been deleted since.
///
/// # Errors
/// If there is no map, if it is damaged, or if a node runs on it.
pub fn read_data_dir(path: impl AsRef<Path>) -> Result<Snapshot, StoreError> {
    let path = path.as_ref();
    let name = if path.is_dir() { path.join(Contents::Map.file()) } else { path.into() };
    let file = open(&name).and_then(CopyOnWrite::new);
    let file = file.map_err(|source| StoreError::Io { path: path.into(), source })?;
    let snapshot = read_unchanged(file).map_err(|error| StoreError::of_redb(error, path, &name))?;
    snapshot.map_err(|error| StoreError::of_records(error, &name))
}

/// Opens only a regular file. Opening a pipe would block until it has a writer.
pub(super) fn open(path: &Path) -> io::Result<File> {
    match fs::metadata(path)?.is_file() {
        true => File::open(path),
        false => Err(io::Error::other("it is not a regular file")),
    }
}
