//! A simulated data directory for nodes on a `MemoryNetwork`. It holds the records of finished
//! commits.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use rumormill_core::cluster::map::Commit;

use crate::system::lock;

type Records = BTreeMap<Vec<u8>, Vec<u8>>;

/// The files of a directory, by name. Clones share the files. The network always keeps one clone,
/// so any further clone means that a node is using the directory.
#[derive(Clone, Debug, Default)]
pub(crate) struct MemoryDirectory(Arc<Mutex<BTreeMap<&'static str, Records>>>);

impl MemoryDirectory {
    /// Returns a clone for a node, or `None` if another node uses the directory.
    pub(super) fn try_lock(&self) -> Option<Self> {
        (Arc::strong_count(&self.0) == 1).then(|| self.clone())
    }

    pub(crate) fn read(&self, file: &str) -> Records {
        lock(&self.0).get(file).cloned().unwrap_or_default()
    }

    pub(crate) fn write(&self, file: &'static str, commit: &Commit) {
        let mut files = lock(&self.0);
        let records = files.entry(file).or_default();
        if commit.replaces_all() {
            records.clear();
        }
        for (key, value) in commit.records() {
            match value {
                Some(value) => records.insert(key.into(), value.into()),
                None => records.remove(key),
            };
        }
    }
}
