//! Checks the permissions of files that contain secrets.

use std::fs::Metadata;
use std::path::{Path, PathBuf};

/// Why a file is not safe for a secret.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum NotSecret {
    /// The path names a directory or a device.
    #[error("{} is not a file", path.display())]
    NoFile {
        /// The path.
        path: PathBuf,
    },
    /// Other users may read or write the file.
    #[error(
        "{path} is not secret: other users of this host have access to it (mode {mode:03o}); run \
         `chmod {safe:03o} {argument}`, or replace the secret if it may have been read. On a read-only mount, set the \
         mount's file mode to {read_only:04o}, and its group to the node's group (in Kubernetes: defaultMode and fsGroup)",
        path = path.display(),
        argument = shell_argument(path),
        read_only = safe & 0o444
    )]
    Exposed {
        /// The file.
        path: PathBuf,
        /// Its permissions.
        mode: u32,
        /// The permissions that would be safe.
        safe: u32,
    },
}

/// The path, in quotes if a shell would split or expand it.
fn shell_argument(path: &Path) -> String {
    let text = path.to_string_lossy();
    let is_plain = text.chars().all(|c| c.is_alphanumeric() || "/-_.".contains(c));
    if is_plain { text.into() } else { format!("'{}'", text.replace('\'', r"'\''")) }
}

/// Checks that other users cannot access a file that contains a secret.
///
/// On Unix, group read permission is allowed if the process's user does not own the file, because
/// systemd and Kubernetes provide secrets that way.
///
/// Such files belong to root, so that exception would not help a process that runs as root. A root
/// process therefore also accepts its own file if the mode is 0440.
///
/// # Errors
/// If the file is exposed, or is neither a regular file nor a pipe.
pub fn check_secrecy(path: &Path, metadata: &Metadata) -> Result<(), NotSecret> {
    if !metadata.is_file() && !is_pipe(metadata) {
        return Err(NotSecret::NoFile { path: path.into() });
    }
    match exposure(metadata) {
        Some((mode, safe)) => Err(NotSecret::Exposed { path: path.into(), mode, safe }),
        None => Ok(()),
    }
}

#[cfg(unix)]
fn is_pipe(metadata: &Metadata) -> bool {
    std::os::unix::fs::FileTypeExt::is_fifo(&metadata.file_type())
}

#[cfg(not(unix))]
fn is_pipe(_: &Metadata) -> bool {
    false
}

/// If the file is exposed: its mode, and a safe mode.
#[cfg(unix)]
fn exposure(metadata: &Metadata) -> Option<(u32, u32)> {
    use std::os::unix::fs::MetadataExt;
    exposure_of(metadata.mode() & 0o777, metadata.uid(), nix::unistd::geteuid().as_raw())
}

/// Non-Unix systems have no mode bits to check.
#[cfg(not(unix))]
fn exposure(_: &Metadata) -> Option<(u32, u32)> {
    None
}

#[cfg(unix)]
fn exposure_of(mode: u32, owner: u32, user: u32) -> Option<(u32, u32)> {
    let is_provided = owner != user || owner == nix::unistd::ROOT.as_raw() && mode == 0o440;
    let safe = if is_provided { 0o640 } else { 0o600 };
    (mode & 0o077 & !safe != 0).then_some((mode, safe))
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn the_mode_that_is_advised_for_a_mount_is_accepted() {
        for (owner, user, advised) in [(0, 1000, 0o440), (1000, 1000, 0o400), (0, 0, 0o400)] {
            let (mode, safe) = exposure_of(0o644, owner, user).expect("everybody can read it");
            let error = NotSecret::Exposed { path: "my key".into(), mode, safe }.to_string();
            assert!(error.contains(&format!("mode to 0{advised:o}, and its group")), "{error}");
            assert!(error.contains("0 'my key'`"), "{error}");
            assert_eq!(exposure_of(advised, owner, user), None);
        }
    }

    #[test]
    fn the_group_may_read_only_what_the_system_provides() {
        for (mode, own, foreign, as_root) in [
            (0o400, true, true, true),
            (0o600, true, true, true),
            (0o440, false, true, true),
            (0o640, false, true, false),
            (0o460, false, false, false),
            (0o444, false, false, false),
            (0o602, false, false, false),
        ] {
            let is_secret = [(1000, 1000), (0, 1000), (0, 0)]
                .map(|(owner, user)| exposure_of(mode, owner, user).is_none());
            assert_eq!(is_secret, [own, foreign, as_root], "{mode:o}");
        }
    }
}
