//! Scans a directory for the `Files` search catalogue. The path of each file becomes a *title*, a string that
//! other nodes can find by a search.

use std::ffi::OsStr;
use std::fs::{self, DirEntry, ReadDir};
use std::path::Path;

use super::{Limits, Memory};

/// Returns the paths of the files below the directory as sorted titles, with `/` between their parts. It stops
/// early if `is_cancelled` returns true.
///
/// The scan is depth-first, so it keeps at most one folder open per level.
pub(super) fn scan(directory: &Path, limits: Limits, is_cancelled: impl Fn() -> bool) -> Memory {
    let mut scan = Scan { limits, open: Vec::new(), titles: Memory::default() };
    scan.enter(directory, String::new());
    while let Some(folder) = scan.open.last_mut()
        && !is_cancelled()
    {
        match folder.entries.next() {
            Some(Ok(entry)) => {
                let below = folder.name.clone();
                scan.visit(&entry, below);
            }
            Some(Err(_)) => {
                scan.titles.left_out.unreadable += 1;
                scan.open.pop();
            }
            None => {
                scan.open.pop();
            }
        }
    }
    scan.titles.sort();
    scan.titles
}

struct Scan {
    limits: Limits,
    /// The folders that are being read, each one inside the one before it.
    open: Vec<Folder>,
    titles: Memory,
}

struct Folder {
    /// The folder's path below the scanned directory, with a trailing slash. Empty for that
    /// directory itself.
    name: String,
    entries: ReadDir,
}

impl Scan {
    fn enter(&mut self, folder: &Path, name: String) {
        match fs::read_dir(folder) {
            Ok(entries) => self.open.push(Folder { name, entries }),
            Err(_) => self.titles.left_out.unreadable += 1,
        }
    }

    fn visit(&mut self, entry: &DirEntry, mut path: String) {
        let left_out = &mut self.titles.left_out;
        let Ok(kind) = entry.file_type() else {
            left_out.unreadable += 1;
            return;
        };
        if kind.is_symlink() {
            left_out.links += 1;
            return;
        }
        if !kind.is_dir() && !kind.is_file() {
            left_out.special += 1;
            return;
        }
        let name = entry.file_name();
        let Some(name) = OsStr::to_str(&name) else {
            left_out.not_text += 1;
            return;
        };
        path.push_str(name);
        if kind.is_file() {
            self.titles.add_within(self.limits.files, path.as_bytes());
        } else if self.open.len() > self.limits.depth {
            left_out.too_deep += 1;
        } else {
            path.push('/');
            self.enter(&entry.path(), path);
        }
    }
}
