//! The whole map as the records of [format 1](FORMAT), for a new file.
//!
//! An image may be newer than the commit that it stands in for. The next commit repeats the keys that have changed since.
//! It may leave an interval of the image behind, which is harmless: the set of seen dots only grows, so others cover it.

use rumormill_core::cluster::Endpoint;
use rumormill_core::cluster::map::FORMAT;
use rumormill_core::protocols::map::{Entry, Interval};

const ENTRY: &[u8] = b"e";
const HEADER: &[u8] = b"h";
const MEMBERS: &[u8] = b"m";
const SEEN: &[u8] = b"s";

/// The latest record of the members, which is the only one that the replica does not determine.
#[derive(Clone, Default)]
pub(super) struct Members(Option<Vec<u8>>);

impl Members {
    /// Takes any record that is read or written.
    pub(super) fn note(&mut self, key: &[u8], value: Option<&[u8]>) {
        if key == MEMBERS {
            self.0 = value.map(Vec::from);
        }
    }
}

/// It shares the values with the replica.
pub(super) struct Image {
    entries: Vec<Entry>,
    header: Vec<u8>,
    members: Members,
    seen: Vec<Interval>,
}

impl Image {
    pub(super) fn of(endpoint: &Endpoint, members: Members) -> Self {
        let replica = endpoint.map_machine().replica();
        let checksum = replica.fingerprint().wrapping_add(replica.floor().into());
        let header = (FORMAT, &endpoint.config().label, replica.floor(), checksum);
        Self {
            entries: replica.entries(&[]).cloned().collect(),
            header: postcard::to_allocvec(&header).expect("its length is known"),
            members,
            seen: replica.seen().intervals().copied().collect(),
        }
    }

    /// In the order of their keys.
    pub(super) fn records(&self) -> impl Iterator<Item = (Vec<u8>, &[u8])> {
        let entries = self.entries.iter().map(|it| ([ENTRY, it.key()].concat(), &it.encoded()[..]));
        entries
            .chain([(HEADER.into(), &self.header[..])])
            .chain(self.members.0.as_deref().map(|members| (MEMBERS.into(), members)))
            .chain(self.seen.iter().map(|it| ([SEEN, &it.encode()].concat(), &[][..])))
    }
}
