//! Atomically replaces a file of the data directory.
//!
//! The new file is written under a temporary name, as a *draft*, and then renamed. Its location is
//! either in the data directory, or at the target of a symbolic link there.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::{io, iter};

use super::private;

/// The maximum length of a chain of symbolic links; the same limit as in Linux.
const MAX_LINKS: usize = 40;

pub(super) struct Location {
    file: PathBuf,
    /// The temporary name under which a new file is written. The file is renamed only once it is
    /// complete, so an empty file under the final name always means damage.
    draft: PathBuf,
}

impl Location {
    pub(super) fn in_data_directory(file: PathBuf) -> Self {
        Self { draft: file.with_extension("new"), file }
    }

    /// The location at the target of a symbolic link. The temporary name appends `.new` instead of
    /// replacing the extension, so that it cannot collide with those of other nodes in the same
    /// directory.
    pub(super) fn at_target(file: PathBuf) -> Self {
        Self { draft: with_suffix(&file, ".new"), file }
    }

    pub(super) fn file(&self) -> &Path {
        &self.file
    }

    pub(super) fn directory(&self) -> &Path {
        self.file.parent().unwrap_or(&self.file)
    }

    pub(super) fn create_draft(&self) -> io::Result<File> {
        self.remove_draft();
        private::open(File::options().read(true).write(true).create_new(true), &self.draft)
    }

    pub(super) fn remove_draft(&self) {
        // Usually there is no draft. If one cannot be removed, `create_draft` reports the error.
        let _ = fs::remove_file(&self.draft);
    }

    /// Keeps the current file under an unused name, and returns that name.
    pub(super) fn set_aside(&self) -> io::Result<PathBuf> {
        let mut names = (1_u64..).map(|it| with_suffix(&self.file, &format!(".found-{it}")));
        let aside = names.find(|it| it.symlink_metadata().is_err()).expect("they do not end");
        // Prefer a hard link to a rename. If the node crashed right after a rename, it would find
        // no file and start with an empty map.
        fs::hard_link(&self.file, &aside).or_else(|_| fs::rename(&self.file, &aside))?;
        Ok(aside)
    }

    /// Renames the draft to the file, and syncs the directory and its parent.
    pub(super) fn install_draft(&self) -> io::Result<()> {
        fs::rename(&self.draft, &self.file)?;
        if cfg!(unix) {
            for changed in self.directory().canonicalize()?.ancestors().take(2) {
                // Skip a directory that cannot be opened, such as a parent without read permission.
                // This node can open every directory that it has created itself.
                File::open(changed).map_or(Ok(()), |it| it.sync_all())?;
            }
        }
        Ok(())
    }
}

/// Where a symbolic link leads, even if nothing is there. `None` if it is no link.
pub(super) fn target(link: &Path) -> Option<PathBuf> {
    let follow = |link: &Path| Some(link.parent()?.join(link.read_link().ok()?));
    iter::successors(follow(link), |it| follow(it)).take(MAX_LINKS).last()
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut path = path.as_os_str().to_owned();
    path.push(suffix);
    path.into()
}
