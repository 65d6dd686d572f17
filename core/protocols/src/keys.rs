//! The secret keys of a cluster.

mod changes;
mod erasure;
mod mac;

use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

use base16ct::{lower, mixed};
use base64ct::{Base64, Encoding};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

pub use changes::KeyRefused;
pub use erasure::erasing_stack;
pub(crate) use mac::Mac;

/// The maximum number of keys in a [`KeyRing`].
pub const MAX_KEYS: usize = 16;

/// The shared secret key of a cluster: 32 bytes, written as 64 hexadecimal digits. Base64 is read, too.
///
/// It is zeroed on drop, and `Debug` prints only its [`KeyId`].
#[derive(Clone)]
pub struct Key(pub(crate) Zeroizing<[u8; 32]>);

/// The fingerprint of a key: the first bytes of a keyed hash, which reveal nothing about the key.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct KeyId(pub(crate) [u8; 4]);

/// The keys of a node, at least one and at most [`MAX_KEYS`]. The first one is active: the node encrypts with it. It
/// accepts datagrams that are encrypted with any of them.
#[derive(Clone, Debug)]
pub struct KeyRing(Vec<Key>);

/// The error of parsing a [`KeyRing`]. It never quotes the input.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum KeyError {
    /// There is no key.
    #[error("there is no key; `rumormill keygen` creates one")]
    Missing,
    /// A line is not a key.
    #[error(
        "line {line} is not a key of 64 hexadecimal digits, or of 32 bytes in base64 (those of older serf, with 16 or 24 \
         bytes, are too short); `rumormill keygen` creates one"
    )]
    Malformed {
        /// The number of the line, from 1.
        line: usize,
    },
    /// A key occurs twice.
    #[error("the key {id} is listed twice; remove the duplicate")]
    Twice {
        /// The key.
        id: KeyId,
    },
    /// There are too many keys.
    #[error("there are more than {MAX_KEYS} keys; remove those that are out of use")]
    TooMany,
}

impl Key {
    /// Creates a key from random numbers of the operating system.
    ///
    /// This is the only function of the crate that uses the operating system, so it needs the
    /// feature `os-rng`. In the crate `rumormill`, the feature `node` enables it. On other targets,
    /// use [`Key::from_bytes`].
    ///
    /// # Panics
    /// If the operating system provides no random numbers.
    #[cfg(feature = "os-rng")]
    #[must_use]
    pub fn generate() -> Self {
        let mut key = Self::from_bytes([0; 32]);
        getrandom::fill(&mut key.0[..]).expect("the operating system provides random numbers");
        key
    }

    /// Creates a key from the output of a cryptographically secure generator.
    #[must_use]
    pub fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(Zeroizing::new(bytes))
    }

    /// The secret bytes.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }

    /// The key as text. Treat it as a secret, too.
    #[must_use]
    pub fn to_text(&self) -> Zeroizing<String> {
        let mut digits = Zeroizing::new([0; 64]);
        let text = lower::encode_str(&self.0[..], &mut digits[..]);
        Zeroizing::new(text.expect("two digits for each byte").into())
    }

    /// The fingerprint of the key.
    #[must_use]
    pub fn id(&self) -> KeyId {
        let hash = self.root().sign(&[b"id"]);
        KeyId(*hash.first_chunk().expect("a hash is longer"))
    }

    /// Decodes hexadecimal digits or base64, in a time that does not depend on the key.
    fn decode(text: &str) -> Option<Self> {
        let mut bytes = Zeroizing::new([0; 32]);
        let read = match text.len() {
            64 => mixed::decode(text, &mut bytes[..]).ok()?.len(),
            _ => Base64::decode(text, &mut bytes[..]).ok()?.len(),
        };
        (read == bytes.len()).then(|| Self(bytes))
    }

    /// The key from which all others are derived.
    pub(crate) fn root(&self) -> Mac {
        Mac::new(&self.0[..])
    }
}

impl From<[u8; 4]> for KeyId {
    fn from(bytes: [u8; 4]) -> Self {
        Self(bytes)
    }
}

impl From<KeyId> for [u8; 4] {
    fn from(id: KeyId) -> Self {
        id.0
    }
}

impl From<Key> for KeyRing {
    fn from(key: Key) -> Self {
        Self::new(key)
    }
}

impl KeyRing {
    /// A ring with a single key.
    #[must_use]
    pub fn new(key: Key) -> Self {
        Self(vec![key])
    }

    /// The empty ring of an unencrypted node.
    pub(crate) fn none() -> Self {
        Self(Vec::new())
    }

    /// The keys; the first one is active.
    #[must_use]
    pub fn keys(&self) -> &[Key] {
        &self.0
    }

    /// The keys as text, one in each line, as [`FromStr`] reads them. Treat it as a secret, too.
    #[must_use]
    pub fn to_text(&self) -> Zeroizing<String> {
        // Reserve 64 digits and a newline per key. A reallocation would leave a copy of the keys in
        // freed memory.
        let mut text = Zeroizing::new(String::with_capacity(65 * self.0.len()));
        self.0.iter().for_each(|key| text.extend([&key.to_text()[..], "\n"]));
        text
    }
}

/// Parses one key per line, in hexadecimal digits or base64. Blank lines and lines that begin with `#` are ignored.
impl FromStr for KeyRing {
    type Err = KeyError;

    fn from_str(text: &str) -> Result<Self, KeyError> {
        let mut keys = Vec::<Key>::new();
        for (line, digits) in (1..).zip(text.lines().map(str::trim)) {
            if digits.is_empty() || digits.starts_with('#') {
                continue;
            }
            let key = Key::decode(digits).ok_or(KeyError::Malformed { line })?;
            if keys.iter().any(|other| other.id() == key.id()) {
                return Err(KeyError::Twice { id: key.id() });
            }
            if keys.len() == MAX_KEYS {
                return Err(KeyError::TooMany);
            }
            keys.push(key);
        }
        if keys.is_empty() { Err(KeyError::Missing) } else { Ok(Self(keys)) }
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Key({})", self.id())
    }
}

impl fmt::Display for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:08x}", u32::from_be_bytes(self.0))
    }
}

impl fmt::Debug for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Reads the eight digits that `Display` writes.
impl FromStr for KeyId {
    type Err = NotAnId;

    fn from_str(text: &str) -> Result<Self, NotAnId> {
        let mut id = [0; 4];
        let read = mixed::decode(text, &mut id).map(<[u8]>::len);
        if read == Ok(id.len()) { Ok(Self(id)) } else { Err(NotAnId) }
    }
}

impl TryFrom<String> for KeyId {
    type Error = NotAnId;

    fn try_from(text: String) -> Result<Self, NotAnId> {
        text.parse()
    }
}

impl From<KeyId> for String {
    fn from(id: KeyId) -> Self {
        id.to_string()
    }
}

/// The error of parsing a [`KeyId`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("a key id must be 8 hexadecimal digits")]
pub struct NotAnId;

#[cfg(test)]
mod tests {
    use alloc::format;

    use super::*;

    #[test]
    fn a_key_survives_its_text_and_has_another_name_than_others() {
        let (key, other) = (Key::from_bytes([1; 32]), Key::from_bytes([2; 32]));
        let text = format!("# the active key\n\n  {} \r\n{}\n", *key.to_text(), *other.to_text());
        let ring: KeyRing = text.parse().expect("two keys");
        let ids: Vec<_> = ring.keys().iter().map(Key::id).collect();
        assert_eq!(ids, [key.id(), other.id()]);
        assert_ne!(key.id(), other.id());
        assert_eq!(key.id().to_string().parse(), Ok(key.id()));
        assert_eq!("0123456".parse::<KeyId>(), Err(NotAnId));
    }

    #[test]
    fn a_key_in_base64_has_32_bytes() {
        let (base64, digits) = ("+/v7".repeat(10) + "+/s=", "fb".repeat(32));
        let ring: KeyRing = base64.parse().expect("a key");
        assert_eq!(*ring.keys()[0].to_text(), digits);
        let both = format!("{base64}\n{digits}").parse::<KeyRing>();
        assert!(matches!(both, Err(KeyError::Twice { .. })));
        // These base64 texts decode to 16, 24, 31, 33 and 48 bytes, whereas a key has 32.
        for (groups, end) in [(5, "+w=="), (8, ""), (10, "+w=="), (11, ""), (16, "")] {
            let error = ("+/v7".repeat(groups) + end).parse::<KeyRing>().expect_err("no key");
            assert_eq!(error, KeyError::Malformed { line: 1 });
        }
    }

    #[test]
    fn neither_debug_nor_an_error_nor_the_name_contains_the_key() {
        let ring = KeyRing::new(Key::from_bytes(core::array::from_fn(|at| 7 * at as u8)));
        let text = ring.keys()[0].to_text();
        let shown = format!("{ring:?} {:?}", ring.keys()[0].id());
        let wrong = format!("{}0", *text).parse::<KeyRing>().expect_err("65 digits");
        for shown in [shown, format!("{wrong} {wrong:?}")] {
            assert!((0..=text.len() - 8).all(|at| !shown.contains(&text[at..at + 8])), "{shown}");
        }
    }

    #[test]
    fn a_text_that_is_not_a_ring_is_refused_with_its_line() {
        let key = |byte: u8| format!("{byte:02x}").repeat(32);
        let refused = |text: &str| text.parse::<KeyRing>().expect_err(text);
        assert_eq!(refused("\n# none\n"), KeyError::Missing);
        assert_eq!(refused(&format!("{}\nsecret", key(1))), KeyError::Malformed { line: 2 });
        assert_eq!(refused(&key(1)[2..]), KeyError::Malformed { line: 1 });
        let twice = refused(&format!("{}\n{}", key(0xab), key(0xab).to_uppercase()));
        assert!(matches!(twice, KeyError::Twice { .. }));
        let many: Vec<_> = (0..=MAX_KEYS as u8).map(key).collect();
        assert_eq!(refused(&many.join("\n")), KeyError::TooMany);
    }
}
