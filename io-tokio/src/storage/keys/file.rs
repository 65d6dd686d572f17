//! Reads and writes key files, which must be private to their owner.

use std::fs::{File, Metadata};
use std::io::{self, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};

use tempfile::Builder;
use zeroize::Zeroizing;

use super::{KeyError, KeyRing, NotSecret, check_secrecy};
use crate::text::decode_text;

/// The maximum size of a key file, in bytes.
const LARGEST: usize = 1 << 16;

/// The error of reading a key file.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum KeyFileError {
    /// The file cannot be read.
    #[error("cannot read the keys in {}", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The path does not exist, and is itself a key. The error does not contain the key.
    #[error(
        "a key was given instead of a path; put it into a file that only you can read, and give the path of that file"
    )]
    KeyAsPath,
    /// Other users may read or write the file.
    #[error(transparent)]
    NotSecret(#[from] NotSecret),
    /// The file does not contain a valid key ring.
    #[error("cannot use the keys in {}", path.display())]
    Unusable {
        /// The file.
        path: PathBuf,
        /// What is wrong with the keys.
        source: KeyError,
    },
}

/// Reads a [text file](decode_text) with one key in each line. A file that is [not
/// secret](check_secrecy) is refused.
///
/// # Errors
/// When the file cannot be read, is not secret, or does not contain a valid key ring.
pub fn read_key_file(path: &Path) -> Result<KeyRing, KeyFileError> {
    let unreadable = |source| KeyFileError::Unreadable { path: path.into(), source };
    let unusable = |source| KeyFileError::Unusable { path: path.into(), source };
    if !path.exists() && path.to_string_lossy().parse::<KeyRing>().is_ok() {
        return Err(KeyFileError::KeyAsPath);
    }
    let file = File::open(path).map_err(unreadable)?;
    check_secrecy(path, &file.metadata().map_err(unreadable)?)?;
    contents(file).map_err(unreadable)?.parse().map_err(unusable)
}

/// Atomically replaces the keys in a file. The file's comment lines are kept, and placed before
/// the keys.
///
/// The new file belongs to the user of this process. If the old file had the same owner, its
/// permissions are kept. Otherwise only the new owner can read the file.
///
/// # Errors
/// When the file cannot be read or replaced.
pub fn write_key_file(path: &Path, keys: &KeyRing) -> io::Result<()> {
    // A symbolic link remains, and its target is replaced.
    let path = path.canonicalize()?;
    let before = File::open(&path)?;
    let metadata = before.metadata()?;
    let before = contents(before)?;
    let mut text = Zeroizing::new(String::with_capacity(2 * LARGEST));
    let is_comment = |line: &&str| line.trim_start().starts_with('#');
    let comments = before.lines().filter(is_comment);
    comments.for_each(|line| text.extend([line, "\n"]));
    text.push_str(&keys.to_text());
    if text.len() > LARGEST {
        return Err(io::Error::other("the key file would exceed 64 KiB; shorten its comments"));
    }
    let folder = path.parent().unwrap_or(Path::new("."));
    // A temporary file is readable only by its owner.
    let mut file = Builder::new().prefix(".rumormill-").suffix(".part").tempfile_in(folder)?;
    file.write_all(text.as_bytes())?;
    if is_of_same_user(&metadata, &file.as_file().metadata()?) {
        file.as_file().set_permissions(metadata.permissions())?;
    }
    file.as_file().sync_all()?;
    file.persist(&path)?;
    // Sync the directory, so that the rename survives a host crash. Only Unix can open a
    // directory for this.
    if cfg!(unix) { File::open(folder)?.sync_all() } else { Ok(()) }
}

/// The text of a file, up to the limit.
fn contents(file: File) -> io::Result<Zeroizing<String>> {
    // Allocate the full size up front, since a reallocation would leave a copy of the keys in
    // memory.
    let mut bytes = Zeroizing::new(Vec::with_capacity(LARGEST + 1));
    file.take(LARGEST as u64).read_to_end(&mut bytes)?;
    decode_text(&bytes).map_err(|error| {
        let advice = "with each key in hexadecimal or base64, as `rumormill keygen` writes it";
        io::Error::new(ErrorKind::InvalidData, format!("{error}, {advice}"))
    })
}

#[cfg(unix)]
fn is_of_same_user(one: &Metadata, other: &Metadata) -> bool {
    use std::os::unix::fs::MetadataExt;
    one.uid() == other.uid()
}

/// On other systems, the permissions do not depend on the owner.
#[cfg(not(unix))]
fn is_of_same_user(_: &Metadata, _: &Metadata) -> bool {
    true
}

#[cfg(all(test, unix))]
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::{PermissionsExt, chown, symlink};

    use super::*;
    use crate::Key;

    #[test]
    fn a_file_is_replaced_with_its_permissions_its_comments_and_its_links() -> io::Result<()> {
        let folder = tempfile::tempdir()?;
        let file = folder.path().join("group.key");
        let link = folder.path().join("link");
        let old = Key::generate();
        let next = Key::generate();
        fs::write(&file, format!("{}\n\n # of the weather group\n", *old.to_text()))?;
        fs::set_permissions(&file, Permissions::from_mode(0o400))?;
        symlink(&file, &link)?;
        let mut ring = read_key_file(&link).expect("a ring");
        ring.install(&next).expect("there is room");
        write_key_file(&link, &ring)?;
        let text = format!(" # of the weather group\n{}\n{}\n", *old.to_text(), *next.to_text());
        assert_eq!(fs::read_to_string(&file)?, text);
        assert_eq!(fs::metadata(&file)?.permissions().mode() & 0o777, 0o400);
        assert!(link.is_symlink() && fs::read_dir(&folder)?.count() == 2);
        assert_eq!(read_key_file(&file).expect("a ring").ids(), ring.ids());
        assert!(write_key_file(&folder.path().join("none"), &ring).is_err());
        Ok(())
    }

    #[test]
    #[ignore = "needs root: cargo test -p rumormill-tokio --lib a_replaced_file_of_another_user -- --ignored"]
    fn a_replaced_file_of_another_user_is_secret() -> io::Result<()> {
        let file = tempfile::NamedTempFile::new()?;
        let ring = KeyRing::new(Key::generate());
        fs::write(&file, &*ring.keys()[0].to_text())?;
        chown(&file, Some(65534), None).expect("changing the owner of a file needs root");
        fs::set_permissions(&file, Permissions::from_mode(0o640))?;
        assert_eq!(read_key_file(file.path()).expect("the group may read it").ids(), ring.ids());
        write_key_file(file.path(), &ring)?;
        assert_eq!(fs::metadata(&file)?.permissions().mode() & 0o777, 0o600);
        assert_eq!(read_key_file(file.path()).expect("a ring").ids(), ring.ids());
        Ok(())
    }

    #[test]
    fn a_file_in_base64_is_rewritten_with_the_same_key() -> io::Result<()> {
        let file = tempfile::NamedTempFile::new()?;
        fs::write(&file, format!("# of serf\n{}+/s=\n", "+/v7".repeat(10)))?;
        let mut ring = read_key_file(file.path()).expect("a ring");
        let next = Key::generate();
        ring.install(&next).expect("there is room");
        write_key_file(file.path(), &ring)?;
        let text = format!("# of serf\n{}\n{}\n", "fb".repeat(32), *next.to_text());
        assert_eq!(fs::read_to_string(&file)?, text);
        Ok(())
    }

    #[test]
    fn a_file_may_have_a_byte_order_mark_and_another_encoding_is_named() -> io::Result<()> {
        let file = tempfile::NamedTempFile::new()?;
        let ring = KeyRing::new(Key::generate());
        let text = format!("\u{feff}# Schlüssel\r\n{}\r\n", *ring.keys()[0].to_text());
        let utf16: Vec<_> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [text.as_bytes(), &utf16] {
            fs::write(&file, bytes)?;
            assert_eq!(read_key_file(file.path()).expect("a ring").ids(), ring.ids());
        }
        write_key_file(file.path(), &ring)?;
        assert!(fs::read_to_string(&file)?.starts_with("# Schlüssel\n"));
        fs::write(&file, &utf16[2..])?;
        let error = read_key_file(file.path()).expect_err("it has no mark");
        let cause = std::error::Error::source(&error).expect("a cause").to_string();
        assert!(cause.contains("save the file as UTF-8"), "{cause}");
        Ok(())
    }
}
