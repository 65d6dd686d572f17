//! Atomic writing of output files.

use std::fs::{self, File};
use std::io::{self, BufWriter, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use anyhow::{Context, Result};
use tempfile::{Builder, NamedTempFile, PersistError};

/// Writes a whole file, as [`NewFile`] does.
pub(crate) fn write(path: &Path, content: impl AsRef<[u8]>) -> Result<()> {
    NewFile::create(path)?.keep_with(content.as_ref())
}

/// Like [`write()`], but only the owner can read the file, whatever the permissions of the previous
/// one.
pub(crate) fn write_secret(path: &Path, content: &[u8]) -> Result<()> {
    NewFile::with_mode(path, SECRET)?.keep_with(content)
}

/// The permissions of new files on Unix, before the umask.
const PUBLIC: u32 = 0o666;
const SECRET: u32 = 0o600;

/// Checks that a file could be written at `path`, without leaving a file or a directory behind.
pub(crate) fn check(path: &Path) -> Result<()> {
    let exists = |folder: &Path| folder.as_os_str().is_empty() || folder.exists();
    // Avoid creating directories. For example, if `path` is `a/b/c` and only `a` exists, test
    // whether a file could be created at `a/b`.
    let first = path.ancestors().find(|path| path.parent().is_none_or(exists));
    let created = Content::create(first.unwrap_or(path), SECRET);
    created.map(drop).with_context(|| cannot_write(path))
}

/// The paths of all temporary files created so far. A path stays in this list after its file has
/// been completed and renamed.
static TEMPORARY: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

/// Removes all incomplete files after an interrupt, and then calls `end`. The lock is held while
/// `end` runs, so that no thread can create another file.
pub(super) fn remove_incomplete(end: impl FnOnce()) {
    let mut temporary = TEMPORARY.lock().unwrap_or_else(PoisonError::into_inner);
    for path in temporary.drain(..) {
        // This fails harmlessly for a completed file, which has been renamed.
        let _complete = fs::remove_file(path);
    }
    end();
}

/// A file that is written atomically.
///
/// The data goes to a temporary file. `keep` then renames it over any previous file, whose
/// permissions it inherits. If the disk fills up or the process is killed before that, the previous
/// file stays intact. Temporary names are unique, so several processes may write to one directory.
pub(crate) struct NewFile {
    path: PathBuf,
    content: BufWriter<Content>,
}

enum Content {
    /// A temporary file beside the target, which it replaces at the end.
    Temporary { file: NamedTempFile, target: PathBuf },
    /// A pipe or a device. It cannot be replaced.
    Device(File),
}

impl NewFile {
    /// Creates the file, and its directory if necessary.
    pub(crate) fn create(path: &Path) -> Result<Self> {
        Self::with_mode(path, PUBLIC)
    }

    fn with_mode(path: &Path, mode: u32) -> Result<Self> {
        let content = Content::create(path, mode).with_context(|| cannot_write(path))?;
        Ok(Self { path: path.to_owned(), content: BufWriter::new(content) })
    }

    fn keep_with(mut self, content: &[u8]) -> Result<()> {
        self.write_all(content).with_context(|| cannot_write(&self.path))?;
        self.keep()
    }

    /// Completes the file and moves it to its path. Without this call, it is removed.
    pub(crate) fn keep(self) -> Result<()> {
        let Self { path, content } = self;
        let content = content.into_inner().map_err(io::IntoInnerError::into_error);
        content.and_then(Content::keep).with_context(|| cannot_write(&path))
    }
}

impl Write for NewFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.content.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.content.flush()
    }
}

impl Content {
    fn create(path: &Path, mode: u32) -> io::Result<Self> {
        let (target, exists) = target(path)?;
        if exists && !target.is_file() {
            return File::options().write(true).open(&target).map(Self::Device);
        }
        let folder = target.parent().filter(|folder| !folder.as_os_str().is_empty());
        let folder = folder.unwrap_or(Path::new("."));
        fs::create_dir_all(folder)?;
        let mut builder = Builder::new();
        builder.prefix(".rumormill-").suffix(".part");
        #[cfg(unix)]
        builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(mode));
        let mut temporary = TEMPORARY.lock().unwrap_or_else(PoisonError::into_inner);
        let file = builder.tempfile_in(folder)?;
        if exists && mode != SECRET {
            file.as_file().set_permissions(fs::metadata(&target)?.permissions())?;
        }
        temporary.push(file.path().to_owned());
        Ok(Self::Temporary { file, target })
    }

    fn keep(self) -> io::Result<()> {
        let Self::Temporary { file, target } = self else { return Ok(()) };
        // NFS may report a full disk only now, and a crash after the rename must not leave an empty file.
        file.as_file().sync_all()?;
        match file.persist(&target) {
            // Renaming fails if the target is bind-mounted, as is common in containers.
            // Overwrite its contents instead.
            Err(PersistError { file, error }) if error.kind() == ErrorKind::ResourceBusy => {
                let mut target = File::create(target)?;
                target.set_permissions(file.as_file().metadata()?.permissions())?;
                io::copy(&mut file.reopen()?, &mut target)?;
                target.sync_all()
            }
            kept => Ok(kept.map(drop)?),
        }
    }
}

impl Write for Content {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Temporary { file, .. } => file.write(bytes),
            Self::Device(file) => file.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::Temporary { file, .. } => file.flush(),
            Self::Device(file) => file.flush(),
        }
    }
}

fn cannot_write(path: &Path) -> String {
    format!("cannot write {}", path.display())
}

/// Returns the path of the file to replace, and whether it exists. Symbolic links are resolved, so
/// that the link's target is replaced instead of the link.
fn target(path: &Path) -> io::Result<(PathBuf, bool)> {
    match fs::canonicalize(path) {
        Ok(target) => Ok((target, true)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok((path.to_owned(), false)),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_complete_file_replaces_another() -> Result<()> {
        let folder = tempfile::tempdir()?;
        let path = folder.path().join("new/trace");
        write(&path, "first")?;
        let mut unfinished = NewFile::create(&path)?;
        unfinished.write_all(b"sec")?;
        unfinished.flush()?;
        drop(unfinished);
        assert_eq!(fs::read(&path)?, b"first");
        write(&path, "second")?;
        assert_eq!(fs::read(&path)?, b"second");
        assert_eq!(fs::read_dir(folder.path().join("new"))?.count(), 1);
        Ok(())
    }

    /// Linux accepts writes to `/dev/null`, and refuses to sync it.
    #[cfg(target_os = "linux")]
    #[test]
    fn a_file_that_cannot_be_synced_replaces_no_other() -> Result<()> {
        let folder = tempfile::tempdir()?;
        let target = folder.path().join("trace");
        write(&target, "first")?;
        let path = NamedTempFile::new_in(&folder)?.into_temp_path();
        let file = NamedTempFile::from_parts(File::create("/dev/null")?, path);
        assert!(Content::Temporary { file, target: target.clone() }.keep().is_err());
        assert_eq!(fs::read(&target)?, b"first");
        Ok(())
    }

    #[test]
    fn a_check_leaves_nothing_behind() -> Result<()> {
        let folder = tempfile::tempdir()?;
        let file = folder.path().join("file");
        check(&folder.path().join("new/folder/trace"))?;
        check(&file)?;
        assert_eq!(fs::read_dir(&folder)?.count(), 0);
        fs::write(&file, "a text")?;
        check(&file)?;
        assert_eq!(fs::read(&file)?, b"a text");
        for wrong in [folder.path(), &file.join("trace"), &file.join("folder/trace")] {
            assert!(check(wrong).is_err(), "{}", wrong.display());
        }
        Ok(())
    }

    #[cfg(unix)]
    #[test]
    fn links_permissions_and_devices_remain() -> Result<()> {
        use std::os::unix::fs::PermissionsExt;
        let folder = tempfile::tempdir()?;
        let (file, link) = (folder.path().join("file"), folder.path().join("link"));
        fs::write(&file, "old")?;
        fs::set_permissions(&file, fs::Permissions::from_mode(0o600))?;
        std::os::unix::fs::symlink(&file, &link)?;
        write(&link, "new")?;
        assert!(link.is_symlink());
        assert_eq!(fs::read(&file)?, b"new");
        assert_eq!(fs::metadata(&file)?.permissions().mode() & 0o777, 0o600);
        write(Path::new("/dev/null"), "gone")?;
        assert!(!Path::new("/dev/null").is_file());
        Ok(())
    }
}
