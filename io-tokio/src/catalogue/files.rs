//! A search catalogue that lets other nodes find the names of the files below a directory.

use std::fs;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::{JoinError, spawn_blocking};
use tokio::time::sleep;

use super::scan::scan;
use super::{Catalogue, Found, LeftOut, MAX_TITLES, Memory, QueryError};

/// A searchable catalogue of the file paths below a directory, such as `jazz/Blue Train.flac`.
/// Queries are matched as [`Words`](super::Words), and results are sorted bytewise.
///
/// A separate thread scans the directory when it is opened, and then periodically ([`Limits::rescan`]). It
/// reads file names only, and does not follow symbolic links.
#[derive(Clone, Debug)]
pub struct Files {
    scanned: watch::Receiver<Memory>,
}

/// The limits of a scan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// The maximum number of files.
    pub files: usize,
    /// The maximum depth of nested directories below the directory.
    pub depth: usize,
    /// The interval between the end of a scan and the start of the next.
    pub rescan: Duration,
}

impl Default for Limits {
    /// [`MAX_TITLES`] files, 16 nested directories, and a pause of a minute.
    fn default() -> Self {
        Self { files: MAX_TITLES, depth: 16, rescan: Duration::from_secs(60) }
    }
}

/// Why a directory cannot be opened.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum OpenError {
    /// The directory cannot be read.
    #[error("cannot read the directory {}", directory.display())]
    Unreadable {
        /// The directory.
        directory: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The runtime has stopped the scan.
    #[error("the scan of the directory was stopped with the runtime")]
    Aborted(#[from] JoinError),
}

impl Files {
    /// Scans the directory. Await it within a tokio runtime that has its time driver enabled. The runtime scans
    /// the directory again until the catalogue is dropped.
    ///
    /// # Errors
    /// When the directory cannot be read.
    pub async fn open(directory: impl Into<PathBuf>, limits: Limits) -> Result<Self, OpenError> {
        let directory = directory.into();
        let (publish, scanned) = watch::channel(Memory::default());
        let (directory, publish) = spawn_blocking(move || match fs::read_dir(&directory) {
            Ok(_) => Ok(scan_once(directory, limits, publish)),
            Err(source) => Err(OpenError::Unreadable { directory, source }),
        })
        .await??;
        tokio::spawn(scan_again(directory, limits, publish));
        Ok(Self { scanned })
    }

    /// How many files the last scan found.
    #[must_use]
    pub fn titles(&self) -> usize {
        self.scanned.borrow().titles()
    }

    /// The entries that the last scan skipped.
    #[must_use]
    pub fn left_out(&self) -> LeftOut {
        self.scanned.borrow().left_out()
    }

    /// Waits until the directory has been scanned again.
    pub async fn rescanned(&mut self) {
        // The channel closes only when the runtime shuts down.
        let _ended = self.scanned.changed().await;
    }
}

impl Catalogue for Files {
    fn find(&self, query: &[u8]) -> Result<Found, QueryError> {
        self.scanned.borrow().find(query)
    }
}

/// Scans the directory and publishes the result. Returns the directory and the channel for the next scan.
fn scan_once(
    directory: PathBuf,
    limits: Limits,
    publish: watch::Sender<Memory>,
) -> (PathBuf, watch::Sender<Memory>) {
    let titles = scan(&directory, limits, || publish.is_closed());
    let files = titles.titles();
    let left_out = titles.left_out();
    tracing::debug!(directory = %directory.display(), files, ?left_out, "scanned");
    publish.send_replace(titles);
    (directory, publish)
}

/// Scans periodically until the catalogue is dropped.
async fn scan_again(mut directory: PathBuf, limits: Limits, mut publish: watch::Sender<Memory>) {
    loop {
        tokio::select! {
            () = publish.closed() => return,
            () = sleep(limits.rescan) => {}
        }
        let scanning = spawn_blocking(move || scan_once(directory, limits, publish));
        // The scan's task fails only when the runtime shuts down.
        let Ok(returned) = scanning.await else { return };
        (directory, publish) = returned;
    }
}
