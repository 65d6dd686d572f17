//! Commits to one file of the data directory, and rewrites the file if it is removed, replaced or
//! damaged. Everything here blocks.
//!
//! The file is checked around each commit, every second, and when the node stops. The check
//! compares the inode, the length, the header and the time of modification. If only the time
//! differs, all checksums are verified. A file that fails the check, or on which redb fails or
//! panics, is replaced atomically, which needs space for a second file. A removed directory or lock
//! file is created and locked again. If another node has taken the directory meanwhile, this node
//! refuses writes until the directory is free.
//!
//! Each new attempt after a failure reads or writes the whole file. The pause between attempts
//! therefore doubles from 1 to 30 seconds, and is 30 seconds on a full disk. On Unix, the pause
//! ends within a second when space is freed.
//!
//! Damage that leaves no trace in the metadata, such as a bad sector, may go unnoticed until the
//! next start, which refuses the file. So may another program's write that coincides with a commit.
//! With `panic = "abort"`, a panic of redb ends the process.

use std::fs::{File, TryLockError};
use std::io;
use std::iter;
use std::path::PathBuf;

use rumormill_core::cluster::map::Commit;
use tokio::time::Instant;

use super::directory::Entry;
use super::file::{Fault, RecordFile, Records};
use super::identity::{FileInfo, Identity};
use super::location::Location;
use super::private;
use super::retry::{Retry, Space};
use crate::log::WARNINGS;

const ADVICE: &str = "check the disk and its free space";

pub(super) enum Outcome {
    Stored,
    /// The file must be [written anew](Disk::rewrite).
    Lost,
}

/// Why a running node cannot store its records.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum Failure {
    #[error("another node has taken the data directory {}; stop one of the two", .0.display())]
    Taken(PathBuf),
    #[error("{} {loss}, and cannot be written anew: {cause}; {ADVICE}", path.display())]
    Rewrite { path: PathBuf, loss: Loss, cause: String },
    #[error("{0}; {ADVICE}")]
    Io(String),
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Self::Io(error.to_string())
    }
}

/// What has happened to the file.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum Loss {
    #[error("was removed")]
    Removed,
    #[error("was replaced")]
    Replaced,
    #[error("was overwritten or truncated")]
    Overwritten,
    #[error("is damaged ({0})")]
    Damaged(String),
}

impl Loss {
    fn advice(&self) -> &'static str {
        match self {
            Self::Removed | Self::Replaced => "",
            Self::Overwritten => "; if no other program has written to it, check the disk",
            Self::Damaged(_) => "; check the disk",
        }
    }
}

enum State {
    Open(RecordFile, Identity),
    /// The file was removed, replaced or damaged. Holds the cause and the file's last known
    /// metadata. The file has been closed, so that the system can free its space.
    Lost(Loss, Option<FileInfo>),
}

pub(super) struct Disk {
    state: State,
    /// The latest failure and its backoff. Commits return this error until the next attempt is due.
    failure: Option<(Failure, Retry)>,
    /// Declared last, so that the directory is unlocked only after the file is closed.
    entry: Entry,
}

impl Disk {
    pub(super) fn open<T>(
        mut entry: Entry,
        load: impl FnOnce(Records<'_>) -> T,
    ) -> Result<(Self, T), redb::Error> {
        let mut file = open_or_create(&mut entry)?;
        let loaded = file.read(load)?;
        Ok((Self { state: State::open(file)?, failure: None, entry }, loaded))
    }

    /// Stores a commit, or only checks the file if there is none. `size` is the size of all live
    /// records. With `is_last`, the node is stopping, and the backoff after a failure is ignored.
    pub(super) fn commit(
        &mut self,
        commit: Option<&Commit>,
        size: u64,
        is_last: bool,
    ) -> Result<Outcome, Failure> {
        self.check_names()?;
        if let Some((failure, retry)) = &self.failure
            && !is_last
            && !retry.is_due(Instant::now(), self.space())
        {
            return Err(failure.clone());
        }
        if let State::Open(file, _) = &mut self.state {
            match file.commit(commit, size, is_last) {
                Ok(()) => self.check_names()?,
                Err(Fault::Full(error)) => return Err(self.pause_after(error.into())),
                Err(Fault::Overwritten) => self.lose(Loss::Overwritten),
                Err(Fault::Damaged(error)) => self.lose(Loss::Damaged(error.to_string())),
            }
        }
        if let State::Lost(..) = self.state {
            return Ok(Outcome::Lost);
        }
        self.failure = None;
        Ok(Outcome::Stored)
    }

    /// Replaces a lost file, atomically.
    pub(super) fn rewrite(&mut self, image: &Commit) -> Result<(), Failure> {
        let State::Lost(loss, former) = &self.state else { return Ok(()) };
        let location = self.entry.location();
        let loss = loss.clone();
        let path = location.file().to_owned();
        match replace(&mut self.entry, &location, image, &loss, former.as_ref()) {
            Ok(state) => {
                self.state = state;
                self.failure = None;
            }
            Err(error) => {
                location.remove_draft();
                let cause = error.to_string();
                return Err(self.pause_after(Failure::Rewrite { path, loss, cause }));
            }
        }
        let path = path.display();
        let advice = loss.advice();
        tracing::warn!(target: WARNINGS, "{path} {loss}; the node has written it anew from memory{advice}");
        Ok(())
    }

    /// Checks that the paths of the lock and the file still lead to the open files. A commit to an
    /// unlinked file would be gone after a restart.
    fn check_names(&mut self) -> Result<(), Failure> {
        self.entry.directory.keep_locked().map_err(|error| match error {
            TryLockError::WouldBlock => Failure::Taken(self.entry.directory.path().into()),
            TryLockError::Error(error) => error.into(),
        })?;
        let State::Open(_, identity) = self.state else { return Ok(()) };
        match self.entry.find_file()? {
            Some(found) if found.identity == identity => {}
            Some(_) => self.lose(Loss::Replaced),
            None => self.lose(Loss::Removed),
        }
        Ok(())
    }

    fn lose(&mut self, loss: Loss) {
        if let State::Open(file, _) = &mut self.state {
            file.abandon();
            self.state = State::Lost(loss, file.info().ok());
            self.failure = None;
        }
    }

    fn pause_after(&mut self, failure: Failure) -> Failure {
        let previous = self.failure.as_ref().map(|(_, retry)| retry);
        let retry = Retry::after(previous, Instant::now(), self.space());
        self.failure = Some((failure.clone(), retry));
        failure
    }

    fn space(&self) -> Option<Space> {
        Space::at(self.entry.location().directory())
    }
}

impl State {
    fn open(file: RecordFile) -> io::Result<Self> {
        let identity = file.info()?.identity;
        Ok(Self::Open(file, identity))
    }
}

fn open_or_create(entry: &mut Entry) -> Result<RecordFile, redb::Error> {
    if entry.find_file()?.is_some() {
        let file = private::open(File::options().read(true).write(true), &entry.file())?;
        return RecordFile::open(file);
    }
    let location = entry.location();
    let file = RecordFile::create(location.create_draft()?, iter::empty())?;
    entry.install_draft(&location)?;
    Ok(file)
}

/// Writes `image` to a new file, and installs it. A file that is already at the path is kept under
/// another name, unless it is the node's own damaged file.
fn replace(
    entry: &mut Entry,
    location: &Location,
    image: &Commit,
    loss: &Loss,
    former: Option<&FileInfo>,
) -> Result<State, redb::Error> {
    let file = RecordFile::create(location.create_draft()?, image.records())?;

    let version =
        |file: &FileInfo| (file.identity, file.metadata.len(), file.metadata.modified().ok());
    let worthless = former.filter(|_| matches!(loss, Loss::Damaged(_))).map(version);
    if entry.find_file()?.is_some_and(|found| Some(version(&found)) != worthless) {
        let aside = location.set_aside()?;
        tracing::warn!(
            target: WARNINGS,
            "what the node has found in the place of its file is now {}; to restore a backup, stop the node first",
            aside.display()
        );
    }
    entry.install_draft(location)?;
    Ok(State::open(file)?)
}
