//! The format of a stored map: records for any transactional key-value store.
//!
//! | key | value |
//! |---|---|
//! | `e`, then the map's key | the [entry](Entry) |
//! | `s`, then an [interval](Interval::encode) of seen write ids | empty |
//! | `m` | the members that the node remembers; see below |
//! | `h` | the header: [`FORMAT`], the cluster's label, the floor, a checksum, and `c` or `p` for a complete or [partial](Snapshot::is_partial) replica |
//!
//! The *floor* is a timestamp that every new write must exceed.
//!
//! The `m` record begins with the identities and names of the other members. An identity is an
//! address and an *epoch*, the start time of the process. A member that has left is stored with
//! epoch 0. Since 0.1.3, two fields follow: the remembered members that were not on the member
//! list, and the node's own epoch and name. Since 0.1.5, the node's own address follows.
//!
//! The `m` and `h` values are encoded with postcard. The checksum covers the entries, the intervals
//! and the floor, so a store that has lost part of a commit is refused. Releases up to 0.1.2
//! neither write nor read the `c` or `p` marker.

use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use rumormill_protocols::protocols::map::{Entry, Interval, Replica};
use serde::de::DeserializeOwned;

use crate::cluster::lifecycle::StoredMembers;
use crate::cluster::services::map::Item;

/// The version of the format of a stored map.
pub const FORMAT: u32 = 1;

const ENTRY: u8 = b'e';
const HEADER: u8 = b'h';
const MEMBERS: u8 = b'm';
const SEEN: u8 = b's';

const COMPLETE: u8 = b'c';
const PARTIAL: u8 = b'p';

/// A key of the store, and its value; `None` removes it.
pub(crate) type Record = (Vec<u8>, Option<Bytes>);

/// The label, the floor, the checksum, and whether the replica is complete.
type Header = (String, u64, u128, bool);

/// What a node has stored; see [`EndpointBuilder::storage`](crate::cluster::EndpointBuilder::storage).
/// The default value is the empty state of a new node.
#[derive(Clone, Default)]
pub struct Snapshot {
    pub(crate) replica: Replica,
    pub(crate) members: StoredMembers,
    /// The cluster's label. `None` if nothing was stored, or the map has just been adopted.
    pub(crate) label: Option<String>,
    pub(crate) is_complete: bool,
}

/// Why the records of a store were refused.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LoadError {
    /// The records were written in this format version, which this release cannot read.
    #[error("it has format {0}, and this release reads format {FORMAT}")]
    Format(u32),
    /// A record cannot be decoded.
    #[error("a record is malformed")]
    Malformed,
    /// Records are missing or altered.
    #[error("its checksum is wrong")]
    Checksum,
}

impl Snapshot {
    /// Reads all keys and values of a store, in any order, and verifies them.
    ///
    /// # Errors
    /// If the records are damaged, or a [commit](crate::cluster::map::Commit) was stored only in part. In that
    /// case, start the node with an empty store. It then copies the map from the other members.
    pub fn load<K: AsRef<[u8]>, V: AsRef<[u8]>>(
        records: impl IntoIterator<Item = (K, V)>,
    ) -> Result<Self, LoadError> {
        let mut entries = Vec::new();
        let mut seen = Vec::new();
        let mut members = StoredMembers::default();
        let mut header = None;
        let mut is_empty = true;
        let mut is_valid = true;
        for (key, value) in records {
            let value = value.as_ref();
            let read = match key.as_ref() {
                [ENTRY, key @ ..] => Entry::decode(value)
                    .ok()
                    .filter(|it| it.key() == key)
                    .map(|it| entries.push(it)),
                [SEEN, interval @ ..] => Interval::decode(interval).map(|it| seen.push(it)),
                [MEMBERS] => read_members(value).ok().map(|it| members = it),
                [HEADER] => {
                    header = Some(read_header(value)?);
                    Some(())
                }
                _ => None,
            };
            is_empty = false;
            is_valid = is_valid && read.is_some();
        }
        let (label, floor, stored, is_complete) = match header {
            _ if is_empty => return Ok(Self::default()),
            _ if !is_valid => return Err(LoadError::Malformed),
            header => header.ok_or(LoadError::Checksum)?,
        };
        let replica = Replica::restore(entries, seen, floor);
        if checksum(&replica) != stored {
            return Err(LoadError::Checksum);
        }
        Ok(Self { replica, members, label: Some(label), is_complete })
    }

    /// Detaches the map from its cluster, if that cluster has the label `source`. The first commit
    /// then replaces the stored label and the stored members together.
    pub(crate) fn adopt_from(mut self, source: Option<&str>) -> Self {
        if self.label.take_if(|label| Some(label.as_str()) == source).is_some() {
            self.members = StoredMembers::default();
        }
        self
    }

    /// Whether the replica may lack keys. A replica is partial when it is new or becomes
    /// [full](crate::cluster::map::MapStatus::full), and stays partial until it has been
    /// [synchronized](crate::cluster::map::MapStatus::synchronized). Releases up to 0.1.2 do not record this.
    #[must_use]
    pub fn is_partial(&self) -> bool {
        !self.is_complete
    }

    /// The stored keys with their values, in byte order of the keys. Ephemeral entries have an
    /// [owner](Item::owner).
    pub fn items(&self) -> impl Iterator<Item = Item> {
        self.replica.entries(&[]).filter(|entry| !entry.is_tombstone()).cloned().map(Item)
    }
}

impl core::fmt::Debug for Snapshot {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("Snapshot").field("keys", &self.replica.values()).finish_non_exhaustive()
    }
}

fn read_header(bytes: &[u8]) -> Result<Header, LoadError> {
    match postcard::take_from_bytes(bytes) {
        Ok((FORMAT, rest)) => match postcard::take_from_bytes(rest) {
            Ok(((label, floor, sum), [] | [COMPLETE, ..])) => Ok((label, floor, sum, true)),
            Ok(((label, floor, sum), [PARTIAL, ..])) => Ok((label, floor, sum, false)),
            _ => Err(LoadError::Malformed),
        },
        Ok((format, _)) => Err(LoadError::Format(format)),
        Err(_) => Err(LoadError::Malformed),
    }
}

pub(crate) fn checksum(replica: &Replica) -> u128 {
    replica.fingerprint().wrapping_add(replica.floor().into())
}

pub(crate) fn header(label: &str, replica: &Replica, is_complete: bool) -> Record {
    let mark = if is_complete { COMPLETE } else { PARTIAL };
    encoded(HEADER, &(FORMAT, label, replica.floor(), checksum(replica), mark))
}

pub(crate) fn members(StoredMembers { others, unlisted, own, address }: &StoredMembers) -> Record {
    encoded(MEMBERS, &(others, unlisted, own, address))
}

fn read_members(bytes: &[u8]) -> postcard::Result<StoredMembers> {
    let (others, rest) = postcard::take_from_bytes(bytes)?;
    let ((unlisted, own), rest) = take_appended(rest)?;
    let (address, _) = take_appended(rest)?;
    Ok(StoredMembers { others, unlisted, own, address })
}

/// Reads fields that earlier releases did not write.
fn take_appended<T: Default + DeserializeOwned>(bytes: &[u8]) -> postcard::Result<(T, &[u8])> {
    if bytes.is_empty() { Ok((T::default(), bytes)) } else { postcard::take_from_bytes(bytes) }
}

pub(crate) fn entry(key: &[u8], entry: Option<&Entry>) -> Record {
    ([&[ENTRY], key].concat(), entry.map(|entry| Bytes::from_owner(entry.encoded().clone())))
}

pub(crate) fn interval(interval: &Interval, is_present: bool) -> Record {
    ([&[SEEN], &interval.encode()[..]].concat(), is_present.then(Bytes::new))
}

fn encoded(key: u8, value: &impl serde::Serialize) -> Record {
    let value = postcard::to_allocvec(value).expect("its length is known");
    ([key].into(), Some(value.into()))
}
