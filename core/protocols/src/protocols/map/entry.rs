//! A map entry: one version of a key. Its *stamp* is a timestamp that orders versions, and its
//! *dot* is the unique id of the write that created it.
//!
//! An entry without a value is a *tombstone*, which marks its key as deleted. An entry with an
//! *owner* is ephemeral: its lifetime is bound to that cluster member.
//!
//! An entry has the same encoding in memory, on the wire and on disk (sizes in bytes):
//!
//! ```text
//! 2 + n   the length of the key, and the key
//! 1       flags: 1 it has a value, 2 it replaces a dot, 4 it has an owner
//! 8       the stamp
//! 24      the dot: writer and counter
//! 24      with flag 2: the dot that it replaces
//! 26      with flag 4: the owner's IPv6 address, port and epoch
//! rest    the value
//! ```
//!
//! Numbers are big-endian.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::net::{IpAddr, Ipv6Addr};

use bytes::Bytes;
use rumormill_contract::{Epoch, SocketPeer};
use serde::{Deserialize, Serialize};

use crate::protocols::map::LAST;
use crate::protocols::map::tree::{Item, fingerprint};

/// The longest key, in bytes.
pub const MAX_KEY: usize = 1024;

/// The longest value, in bytes.
pub const MAX_VALUE: usize = 1 << 20;

/// The longest encoding of an entry.
pub(super) const MAX_ENTRY: usize = 2 + MAX_KEY + HEADER + DOT + OWNER + MAX_VALUE;

/// The bytes charged for an entry in addition to its key and value. This approximates its header,
/// allocation and index slot. It is a constant so that all nodes and platforms agree on when the
/// map is full.
const OVERHEAD: usize = 160;

const HAS_VALUE: u8 = 1;
const REPLACES: u8 = 2;
const HAS_OWNER: u8 = 4;

pub(super) const DOT: usize = 24;
const HEADER: usize = 1 + 8 + DOT;
const OWNER: usize = 26;

/// Identifies a write.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Dot {
    /// The random identifier of the writing node, which is new at every start.
    pub writer: u128,
    /// The number of earlier writes by this writer.
    pub counter: u64,
}

impl Dot {
    /// Encodes the dot so that byte order equals dot order.
    pub(super) fn to_bytes(self) -> [u8; DOT] {
        let mut bytes = [0; DOT];
        bytes[..16].copy_from_slice(&self.writer.to_be_bytes());
        bytes[16..].copy_from_slice(&self.counter.to_be_bytes());
        bytes
    }

    pub(super) fn read(bytes: &[u8]) -> Self {
        let writer = array(bytes);
        let counter = array(&bytes[16..]);
        Self { writer: u128::from_be_bytes(writer), counter: u64::from_be_bytes(counter) }
    }
}

/// A put or a delete.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Write {
    /// The key.
    pub key: String,
    /// The new value; `None` deletes the key.
    pub value: Option<Bytes>,
    /// The owner of an ephemeral value, or `None` for a permanent one. This protocol only
    /// replicates the field; it does not remove the value when the owner is gone.
    pub owner: Option<SocketPeer>,
    /// The time on the writer's clock. It orders concurrent writes.
    pub time: u64,
}

impl Write {
    /// A write without an owner.
    #[must_use]
    pub fn new(key: impl Into<String>, value: Option<Bytes>, time: u64) -> Self {
        Self { key: key.into(), value, owner: None, time }
    }

    pub(super) fn validate(&self) -> Result<(), InvalidEntry> {
        Entry::validate(&self.key, self.value.as_deref().unwrap_or_default())
    }

    pub(super) fn size(&self) -> u64 {
        Entry::size_of(self.key.len(), self.value.as_ref().map_or(0, Bytes::len))
    }
}

/// Why a key and a value cannot be in the map.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidEntry {
    /// The key is empty.
    #[error("the key is empty; give at least one character")]
    EmptyKey,
    /// The key is too long. Contains its length in bytes.
    #[error("the key has {0} bytes; at most {MAX_KEY} are allowed")]
    KeyTooLong(usize),
    /// The key contains a control character.
    #[error("the key has a control character, such as a tab or a line break; remove it")]
    ControlCharacter,
    /// The value is too long. Contains its length in bytes.
    #[error("the value has {0} bytes; at most {MAX_VALUE} are allowed")]
    ValueTooLong(usize),
    /// The bytes are not the encoding of an entry.
    #[error("the entry is truncated or malformed")]
    Malformed,
}

/// One version of a key: a value or a tombstone. Cheap to clone.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "Vec<u8>", into = "Vec<u8>")]
pub struct Entry {
    bytes: Arc<[u8]>,
    fingerprint: u128,
}

impl Entry {
    /// Encodes a write, which must be valid.
    pub fn new(write: &Write, stamp: u64, dot: Dot, replaces: Option<Dot>) -> Self {
        let Write { key, value, owner, .. } = write;
        let flag = |flag, is_set| if is_set { flag } else { 0 };
        let mut bytes = Vec::with_capacity(write.size() as usize);
        bytes.extend((key.len() as u16).to_be_bytes());
        bytes.extend(key.as_bytes());
        bytes.push(
            flag(HAS_VALUE, value.is_some())
                | flag(REPLACES, replaces.is_some())
                | flag(HAS_OWNER, owner.is_some()),
        );
        bytes.extend(stamp.to_be_bytes());
        [dot].iter().chain(&replaces).for_each(|dot| bytes.extend(dot.to_bytes()));
        if let Some(owner) = owner {
            bytes.extend(match owner.address().ip() {
                IpAddr::V4(ip) => ip.to_ipv6_mapped().octets(),
                IpAddr::V6(ip) => ip.octets(),
            });
            bytes.extend(owner.address().port().to_be_bytes());
            bytes.extend(owner.epoch().0.to_be_bytes());
        }
        bytes.extend(value.as_deref().unwrap_or_default());
        Self { fingerprint: fingerprint(&bytes), bytes: bytes.into() }
    }

    /// Reads the [encoding](Self::encoded) of an entry.
    ///
    /// # Errors
    /// If the bytes are malformed, or the entry exceeds a limit.
    pub fn decode(bytes: &[u8]) -> Result<Self, InvalidEntry> {
        let (length, rest) = bytes.split_first_chunk().ok_or(InvalidEntry::Malformed)?;
        let split = rest.split_at_checked(u16::from_be_bytes(*length).into());
        let (key, rest) = split.ok_or(InvalidEntry::Malformed)?;
        let flags = *rest.first().filter(|flags| **flags < 8).ok_or(InvalidEntry::Malformed)?;
        let value = rest.get(value_offset(flags)..).ok_or(InvalidEntry::Malformed)?;
        Self::validate(str::from_utf8(key).map_err(|_| InvalidEntry::Malformed)?, value)?;

        let entry = Self { fingerprint: fingerprint(bytes), bytes: bytes.into() };
        let mut dots = [entry.dot()].into_iter().chain(entry.replaces());
        let is_valid = entry.stamp() < LAST
            && dots.all(|dot| dot.counter < LAST)
            && (!entry.is_tombstone() || value.is_empty() && flags & HAS_OWNER == 0);
        if is_valid { Ok(entry) } else { Err(InvalidEntry::Malformed) }
    }

    /// Checks a key and a value against the limits.
    ///
    /// # Errors
    /// The first limit that they exceed.
    pub fn validate(key: &str, value: &[u8]) -> Result<(), InvalidEntry> {
        if key.is_empty() {
            Err(InvalidEntry::EmptyKey)
        } else if key.len() > MAX_KEY {
            Err(InvalidEntry::KeyTooLong(key.len()))
        } else if key.contains(char::is_control) {
            Err(InvalidEntry::ControlCharacter)
        } else if value.len() > MAX_VALUE {
            Err(InvalidEntry::ValueTooLong(value.len()))
        } else {
            Ok(())
        }
    }

    /// The number of bytes that an entry counts against the map's capacity, given the lengths of
    /// its key and value.
    #[must_use]
    pub fn size_of(key: usize, value: usize) -> u64 {
        (OVERHEAD + key + value) as u64
    }

    /// The entry's encoding.
    #[must_use]
    pub fn encoded(&self) -> &Arc<[u8]> {
        &self.bytes
    }

    /// The key, which is UTF-8.
    #[must_use]
    pub fn key(&self) -> &[u8] {
        &self.bytes[2..][..u16::from_be_bytes(array(&self.bytes)).into()]
    }

    /// The value, or `None` for a tombstone.
    #[must_use]
    pub fn value(&self) -> Option<&[u8]> {
        (!self.is_tombstone()).then(|| &self.header()[value_offset(self.flags())..])
    }

    /// Whether the entry marks its key as deleted.
    #[must_use]
    pub fn is_tombstone(&self) -> bool {
        self.flags() & HAS_VALUE == 0
    }

    /// The entry's stamp. Of two entries, the greater stamp wins, and the greater dot breaks a tie.
    #[must_use]
    pub fn stamp(&self) -> u64 {
        u64::from_be_bytes(array(&self.header()[1..]))
    }

    /// The identifier of the write that created this entry.
    #[must_use]
    pub fn dot(&self) -> Dot {
        Dot::read(&self.header()[HEADER - DOT..])
    }

    /// The dot of the entry that this write overwrote on the writing node, or `None` if that node
    /// had no entry for the key.
    #[must_use]
    pub fn replaces(&self) -> Option<Dot> {
        (self.flags() & REPLACES != 0).then(|| Dot::read(&self.header()[HEADER..]))
    }

    /// The member to whose lifetime the entry is bound.
    #[must_use]
    pub fn owner(&self) -> Option<SocketPeer> {
        (self.flags() & HAS_OWNER != 0).then(|| {
            let owner = &self.header()[value_offset(self.flags()) - OWNER..];
            let ip = Ipv6Addr::from_octets(array(owner));
            let port = array(&owner[16..]);
            let epoch = array(&owner[18..]);
            SocketPeer::new((ip, u16::from_be_bytes(port)).into(), Epoch(u64::from_be_bytes(epoch)))
        })
    }

    /// The bytes that this entry counts towards the map's capacity.
    pub fn size(&self) -> u64 {
        Self::size_of(self.key().len(), self.value().map_or(0, <[u8]>::len))
    }

    /// The encoded bytes after the key, starting with the flags.
    fn header(&self) -> &[u8] {
        &self.bytes[2 + self.key().len()..]
    }

    fn flags(&self) -> u8 {
        self.header()[0]
    }
}

/// The distance from the flags to the value, in bytes.
fn value_offset(flags: u8) -> usize {
    let length = |flag, length| if flags & flag == 0 { 0 } else { length };
    HEADER + length(REPLACES, DOT) + length(HAS_OWNER, OWNER)
}

fn array<const N: usize>(bytes: &[u8]) -> [u8; N] {
    *bytes.first_chunk().expect("the length was checked")
}

impl Item for Entry {
    fn key(&self) -> &[u8] {
        self.key()
    }

    fn fingerprint(&self) -> u128 {
        self.fingerprint
    }
}

impl TryFrom<Vec<u8>> for Entry {
    type Error = InvalidEntry;

    fn try_from(bytes: Vec<u8>) -> Result<Self, InvalidEntry> {
        Self::decode(&bytes)
    }
}

impl From<Entry> for Vec<u8> {
    fn from(entry: Entry) -> Self {
        entry.bytes.to_vec()
    }
}

/// Formats the entry as `key = "value" @stamp (writer:counter)`.
impl fmt::Debug for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.key().escape_ascii())?;
        match self.value() {
            Some(value) => write!(f, " = \"{}\"", value.escape_ascii())?,
            None => write!(f, " deleted")?,
        }
        let Dot { writer, counter } = self.dot();
        write!(f, " @{} ({writer:x}:{counter})", self.stamp())
    }
}
