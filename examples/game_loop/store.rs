//! Keeps the map's records in one file, which each commit rewrites within its frame. For a large
//! map, use a transactional key-value store on a thread of its own.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

use rumormill::cluster::map::{Commit, Snapshot};
use serde::de::DeserializeOwned;

use crate::Result;

pub(crate) struct Store {
    file: PathBuf,
    records: BTreeMap<Vec<u8>, Vec<u8>>,
}

impl Store {
    pub(crate) fn open(file: PathBuf) -> Result<Self> {
        Ok(Self { records: read_or_default(&file)?, file })
    }

    pub(crate) fn snapshot(&self) -> Result<Snapshot> {
        Ok(Snapshot::load(&self.records)?)
    }

    pub(crate) fn commit(&mut self, commit: &Commit) -> Result {
        if commit.replaces_all() {
            self.records.clear();
        }
        for (key, value) in commit.records() {
            match value {
                Some(value) => self.records.insert(key.to_vec(), value.to_vec()),
                None => self.records.remove(key),
            };
        }
        Ok(replace_file(&self.file, &postcard::to_allocvec(&self.records)?)?)
    }
}

pub(crate) fn read_or_default<T: DeserializeOwned + Default>(path: &Path) -> Result<T> {
    match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(T::default()),
        bytes => Ok(postcard::from_bytes(&bytes?)?),
    }
}

/// Replaces a file atomically and durably. Only its owner can read the new file.
pub(crate) fn replace_file(path: &Path, contents: &[u8]) -> io::Result<()> {
    let directory = path.parent().expect("the file is in the node's directory");
    let mut file = tempfile::NamedTempFile::new_in(directory)?;
    file.write_all(contents)?;
    file.as_file().sync_all()?;
    file.persist(path)?;
    if cfg!(unix) {
        File::open(directory)?.sync_all()?;
    }
    Ok(())
}
