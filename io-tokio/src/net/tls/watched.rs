//! Reloads certificates when their files change.
//!
//! A thread polls the files' metadata. Polling also works on network file systems, and where
//! Kubernetes swaps a link to a directory. The files are read only after two polls agree, since a
//! certificate and its key are not replaced at the same instant.

use std::fs::{self, Metadata};
use std::panic::RefUnwindSafe;
use std::path::Path;
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, SystemTime};
use std::{fmt, mem, thread};

use tokio::sync::watch;

use super::{TARGET, TlsError};
use crate::log::WARNINGS;
use crate::system::lock;

const INTERVAL: Duration = Duration::from_millis(500);

/// A configuration that refers to a set of files, and can load them.
pub(super) trait Files: Clone + PartialEq + fmt::Debug + Send + Sync + 'static {
    type Loaded: Send + Sync;

    fn paths(&self) -> Vec<&Path>;
    fn load(&self, in_use: Option<&Self::Loaded>) -> Result<Self::Loaded, TlsError>;

    /// The fallback if [`load`](Self::load) fails: applies those files that are still usable.
    /// `None` keeps the current version unchanged.
    fn load_partly(&self, _in_use: &Self::Loaded) -> Option<Self::Loaded> {
        None
    }

    /// Completes a replacement that was loaded independently of the version in use. Carries over
    /// whatever a reload would keep, such as a revocation list that the new files lack. With
    /// `None`, the replacement is used unchanged.
    fn merge(&self, _new: &Self::Loaded, _in_use: &Self::Loaded) -> Option<Self::Loaded> {
        None
    }
}

pub(super) struct Watched<F: Files>(watch::Sender<Arc<Version<F>>>);

/// The files as they were loaded at one time.
pub(super) struct Version<F: Files> {
    pub(super) loaded: F::Loaded,
    files: F,
    stamps: Vec<Option<Stamp>>,
    /// Why the latest attempt to reload the files has failed.
    error: Mutex<Option<String>>,
}

/// Metadata that reveals a change of a file: its length, its mtime, and on Unix its inode and
/// ctime.
type Stamp = (u64, Option<SystemTime>, (u64, i64, i64));

impl<F: Files> Watched<F> {
    /// Loads the files, and starts the polling thread. The thread ends after the result is dropped.
    pub(super) fn start(files: F, in_use: Option<&F::Loaded>) -> Result<Arc<Self>, TlsError> {
        let watched = Arc::new(Self(watch::Sender::new(Version::read(files, in_use)?)));
        let weak = Arc::downgrade(&watched);
        let thread = thread::Builder::new().name("rumormill-tls".into());
        thread.spawn(move || Self::follow(&weak)).map_err(TlsError::Thread)?;
        Ok(watched)
    }

    pub(super) fn current(&self) -> Arc<Version<F>> {
        Arc::clone(&self.0.borrow())
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<Arc<Version<F>>> {
        self.0.subscribe()
    }

    /// Switches to the current version of `other`. Returns whether the settings or the files
    /// changed.
    pub(super) fn replace(&self, other: &Self) -> bool {
        let new = other.current();
        let new = new.merge(&self.current()).unwrap_or(new);
        let old = self.0.send_replace(Arc::clone(&new));
        old.files != new.files || old.stamps != new.stamps
    }

    /// Loads the files again. No lock is held while they are read, so this retries if another
    /// thread has installed a version meanwhile.
    pub(super) fn reload(&self) -> Result<(), TlsError> {
        loop {
            let old = self.current();
            let (new, result) = match Version::read(old.files.clone(), Some(&old.loaded)) {
                Ok(new) => (new, Ok(())),
                Err(error) => {
                    *lock(&old.error) = Some(error.to_string());
                    let Some(new) = old.read_partly() else { return Err(error) };
                    (new, Err(error))
                }
            };
            let swap = |it: &mut _| Arc::ptr_eq(it, &old).then(|| *it = new).is_some();
            if self.0.send_if_modified(swap) {
                return result;
            }
        }
    }

    /// The polling loop. Invalid files are reported once, but are tried at every poll, since a
    /// certificate can become valid with time.
    fn follow(this: &Weak<Self>) {
        let mut seen = Vec::new();
        let mut reported = Vec::new();
        loop {
            thread::sleep(INTERVAL);
            let Some(this) = this.upgrade() else { return };
            let current = this.current();
            let has_settled = mem::replace(&mut seen, stamps(&current.files)) == seen;
            if !has_settled || seen == current.stamps && current.error().is_none() {
                continue;
            }
            match this.reload() {
                Ok(()) => {
                    tracing::info!(target: TARGET, files = ?current.files.paths(), "reloaded the certificates");
                    reported.clear();
                }
                Err(error) if reported != seen => {
                    tracing::warn!(target: WARNINGS, "the earlier certificates stay in use: {error}");
                    reported.clone_from(&seen);
                }
                Err(_reported) => {}
            }
        }
    }
}

impl<F: Files> Version<F> {
    fn read(files: F, in_use: Option<&F::Loaded>) -> Result<Arc<Self>, TlsError> {
        // Take the stamps first, so that the next poll notices a change during the load.
        let stamps = stamps(&files);
        let loaded = files.load(in_use)?;
        Ok(Arc::new(Self { loaded, files, stamps, error: Mutex::default() }))
    }

    fn read_partly(&self) -> Option<Arc<Self>> {
        let stamps = Some(stamps(&self.files)).filter(|it| *it != self.stamps)?;
        let loaded = self.files.load_partly(&self.loaded)?;
        let files = self.files.clone();
        Some(Arc::new(Self { loaded, files, stamps, error: self.error().into() }))
    }

    fn merge(&self, in_use: &Self) -> Option<Arc<Self>> {
        let loaded = self.files.merge(&self.loaded, &in_use.loaded)?;
        let files = self.files.clone();
        let stamps = self.stamps.clone();
        Some(Arc::new(Self { loaded, files, stamps, error: self.error().into() }))
    }

    pub(super) fn error(&self) -> Option<String> {
        lock(&self.error).clone()
    }
}

/// A version is replaced as a whole, so a panic cannot leave it half changed.
impl<F: Files> RefUnwindSafe for Watched<F> {}

impl<F: Files> fmt::Debug for Watched<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.current().files.fmt(f)
    }
}

fn stamps(files: &impl Files) -> Vec<Option<Stamp>> {
    let stamp = |metadata: Metadata| (metadata.len(), metadata.modified().ok(), inode(&metadata));
    files.paths().into_iter().map(|path| fs::metadata(path).ok().map(stamp)).collect()
}

#[cfg(unix)]
fn inode(metadata: &Metadata) -> (u64, i64, i64) {
    use std::os::unix::fs::MetadataExt;
    (metadata.ino(), metadata.ctime(), metadata.ctime_nsec())
}

#[cfg(not(unix))]
fn inode(_: &Metadata) -> (u64, i64, i64) {
    (0, 0, 0)
}
