//! Identifies files independently of their paths, to reveal that a path now names another file.

use std::fs::{self, File, Metadata};
use std::io::{self, ErrorKind};
use std::path::Path;

/// The device and inode of a file. On Windows, these are the volume's serial number and the file index.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Identity(u64, u64);

/// The identity and the metadata of a file.
pub(super) struct FileInfo {
    pub(super) identity: Identity,
    pub(super) metadata: Metadata,
}

impl FileInfo {
    /// Describes the file at `path`, if there is one.
    pub(super) fn find(path: &Path) -> io::Result<Option<Self>> {
        match Self::at(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            found => found.map(Some),
        }
    }
}

#[cfg(unix)]
impl FileInfo {
    pub(super) fn of(file: &File) -> io::Result<Self> {
        file.metadata().map(Self::new)
    }

    fn at(path: &Path) -> io::Result<Self> {
        fs::metadata(path).map(Self::new)
    }

    fn new(metadata: Metadata) -> Self {
        use std::os::unix::fs::MetadataExt;
        Self { identity: Identity(metadata.dev(), metadata.ino()), metadata }
    }
}

/// Rust opens files with `FILE_SHARE_DELETE`, so an open file can be replaced on Windows, too. Only a
/// handle reveals the file's identity there.
#[cfg(windows)]
impl FileInfo {
    pub(super) fn of(file: &File) -> io::Result<Self> {
        let information = winapi_util::file::information(file)?;
        let identity = Identity(information.volume_serial_number(), information.file_index());
        Ok(Self { identity, metadata: file.metadata()? })
    }

    fn at(path: &Path) -> io::Result<Self> {
        use std::os::windows::fs::OpenOptionsExt;
        // A handle without access rights cannot conflict with the sharing mode of another program.
        Self::of(&fs::OpenOptions::new().access_mode(0).open(path)?)
    }
}
