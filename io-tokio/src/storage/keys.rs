//! Key files for [`rumormill_protocols::keys`].

mod file;
mod secrecy;
mod store;

pub use file::{KeyFileError, read_key_file, write_key_file};
pub use rumormill_protocols::keys::{Key, KeyError, KeyId, KeyRing, MAX_KEYS, NotAnId};
pub use secrecy::{NotSecret, check_secrecy};
pub(crate) use store::KeyFile;
