//! Writes changes of a node's keys to its key file, in a background task.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rumormill_protocols::protocols::key_rotation::Change;
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use super::{KeyId, KeyRing, read_key_file, write_key_file};
use crate::log::WARNINGS;

/// The time between two updates, so that a faulty member cannot keep the disk busy.
const PAUSE: Duration = Duration::from_millis(5);

/// The task that updates a key file. It ends when this is dropped.
#[derive(Debug)]
pub(crate) struct KeyFile {
    /// The channel needs no bound, since the protocol limits the pending updates.
    updates: mpsc::UnboundedSender<(Option<Change>, KeyRing)>,
}

impl KeyFile {
    /// After each update, `report` gets the keys that are in the file.
    pub(crate) fn spawn<F: Future<Output = ()> + Send>(
        path: PathBuf,
        report: impl Fn(Vec<KeyId>) -> F + Send + 'static,
    ) -> Self {
        let (updates, mut queue) = mpsc::unbounded_channel();
        tokio::spawn(async move {
            while let Some((change, ring)) = queue.recv().await {
                let path = path.clone();
                // The blocking task fails only when the runtime shuts down.
                let stored = spawn_blocking(move || store(&path, change, &ring)).await;
                report(stored.unwrap_or_default()).await;
                sleep(PAUSE).await;
            }
        });
        Self { updates }
    }

    /// Queues an update. `ring` holds the keys of the node after the change. If `change` is `None`,
    /// the task only reports the keys that are in the file.
    pub(crate) fn update(&self, change: Option<Change>, ring: KeyRing) {
        let _runtime_has_stopped = self.updates.send((change, ring));
    }
}

/// Applies a change of the node's keys to the file. Returns the keys that the file then holds.
fn store(file: &Path, change: Option<Change>, ring: &KeyRing) -> Vec<KeyId> {
    let path = file.display();
    let stored = match read_key_file(file) {
        Ok(stored) => stored,
        Err(error) => {
            let cause = error.source().map(|cause| format!(": {cause}")).unwrap_or_default();
            tracing::warn!(target: WARNINGS, "a restart would fail: {error}{cause}");
            return Vec::new();
        }
    };
    let mut updated = stored.clone();
    // Ignore errors, such as retiring a key that is not in the file.
    let _unknown = match change {
        Some(Change::Install(id)) => ring.key(id).map_or(Ok(()), |key| updated.install(key)),
        Some(Change::Activate(id)) if ring.ids().first() == Some(&id) => {
            updated.install(&ring.keys()[0]).and_then(|()| updated.activate(id))
        }
        Some(Change::Retire(id)) if ring.key(id).is_none() => updated.retire(id),
        _ => Ok(()),
    };
    if updated.ids() == stored.ids() {
        return stored.ids();
    }
    match write_key_file(file, &updated) {
        Ok(()) => updated.ids(),
        Err(error) => {
            tracing::warn!(
                target: WARNINGS,
                "cannot store the keys in {path}: {error}; a restart would undo their change"
            );
            stored.ids()
        }
    }
}

#[cfg(all(test, unix))]
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use crate::Key;

    #[test]
    fn a_file_follows_the_keys_of_the_node_and_keeps_others() -> std::io::Result<()> {
        let folder = tempfile::tempdir()?;
        let file = folder.path().join("group.key");
        let [old, next, added] = [1, 2, 3].map(|_| Key::generate());
        let ids = [&old, &next, &added].map(Key::id);
        // The key `added` was put into the file by hand after the node started.
        fs::write(&file, format!("{}\n{}\n", *old.to_text(), *added.to_text()))?;
        fs::set_permissions(&file, Permissions::from_mode(0o600))?;
        let mut ring = KeyRing::new(old);
        let refused = store(&file, Some(Change::Install(ids[1])), &ring);
        assert_eq!(refused, [ids[0], ids[2]]);
        ring.install(&next).expect("there is room");
        // Simulate that installing the key was never stored, as on a full disk.
        assert_eq!(store(&file, Some(Change::Activate(ids[1])), &ring), [ids[0], ids[2]]);
        ring.activate(ids[1]).expect("it is installed");
        assert_eq!(store(&file, Some(Change::Activate(ids[1])), &ring), [ids[1], ids[0], ids[2]]);
        assert_eq!(store(&file, Some(Change::Retire(ids[0])), &ring), [ids[1], ids[0], ids[2]]);
        ring.retire(ids[0]).expect("it is not active");
        assert_eq!(store(&file, Some(Change::Retire(ids[0])), &ring), [ids[1], ids[2]]);
        assert_eq!(read_key_file(&file).expect("a ring").ids(), [ids[1], ids[2]]);
        fs::remove_file(&file)?;
        assert_eq!(store(&file, None, &ring), []);
        Ok(())
    }
}
