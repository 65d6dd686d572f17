//! Packs broadcast messages into datagram-sized *segments*, and reads them back. Short messages
//! share a segment, and a long message is split into fragments.
//!
//! A *batch* is a sequence of length-prefixed messages. A *delivered batch* is one that is handed
//! to the layer above. It has the same format, but may instead hold one reassembled message of any
//! length.
//!
//! This module is internal. Its public path is kept for compatibility.
#![doc(hidden)]

use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// The size of the little-endian length prefix of each message in [`Content::Messages`].
pub const LENGTH: usize = 2;

/// A segment of a stream. It fits into one datagram, and holds several short messages or a fragment
/// of a long one.
#[doc(alias = "segment")]
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Part {
    /// The sequence number of its first message.
    pub sequence: u64,
    /// The token of an acknowledgement request, if one of the messages was sent with
    /// [`Request::Ask`](super::Request::Ask).
    pub key: Option<u64>,
    /// The messages, or the fragment.
    pub content: Content,
}

/// The content of a segment.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Content {
    /// A batch of whole messages, each prefixed with its length.
    Messages(Bytes),
    /// A fragment of a message that does not fit into one segment.
    #[doc(alias = "fragment")]
    Piece {
        /// The index of the fragment in the message, from 0.
        index: u32,
        /// How many fragments the message has.
        count: u32,
        /// The bytes of the fragment.
        bytes: Bytes,
    },
}

impl Part {
    /// The bytes of its content.
    #[must_use]
    pub fn bytes(&self) -> &Bytes {
        match &self.content {
            Content::Messages(bytes) | Content::Piece { bytes, .. } => bytes,
        }
    }

    /// Copies the segment's content, so that it no longer keeps the whole receive buffer alive.
    pub(crate) fn detach(&mut self) {
        let (Content::Messages(bytes) | Content::Piece { bytes, .. }) = &mut self.content;
        *bytes = Bytes::copy_from_slice(bytes);
    }
}

/// Iterates over the messages in a batch. Stops at the first length that overruns it.
pub fn messages(block: &Bytes) -> impl Iterator<Item = Bytes> {
    let mut at = 0;
    core::iter::from_fn(move || {
        let (length, rest) = block[at..].split_first_chunk::<LENGTH>()?;
        let length = usize::from(u16::from_le_bytes(*length));
        if length > rest.len() {
            return None;
        }
        at += LENGTH + length;
        Some(block.slice(at - length..at))
    })
}

/// Appends a message to a batch.
pub fn append(block: &mut Vec<u8>, message: &Bytes) {
    block.extend_from_slice(&(message.len() as u16).to_le_bytes());
    block.extend_from_slice(message);
}

/// In a delivered batch, this length prefix means that the message fills the rest of the buffer. It
/// cannot be mistaken for a real length, because no segment holds 65,535 bytes.
const REST: [u8; LENGTH] = [u8::MAX; LENGTH];

/// Wraps a single message of any length as a delivered batch.
pub(super) fn batch_of(message: &[u8]) -> Bytes {
    [&REST, message].concat().into()
}

/// Removes the first message from a delivered batch.
pub(crate) fn take_first(batch: &mut Bytes) -> Option<Bytes> {
    let message =
        if batch.starts_with(&REST) { batch.slice(LENGTH..) } else { messages(batch).next()? };
    *batch = batch.slice(LENGTH + message.len()..);
    Some(message)
}

/// Splits a message into fragments of at most `size` bytes.
pub fn pieces(message: &Bytes, size: usize) -> impl Iterator<Item = Content> {
    let count = message.len().div_ceil(size) as u32;
    (0..count).map(move |index| {
        let start = index as usize * size;
        let bytes = message.slice(start..message.len().min(start + size));
        Content::Piece { index, count, bytes }
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_batch_reads_back(short: Vec<Vec<u8>>, long in 0..70_000_usize) {
            let (mut block, long) = (Vec::new(), alloc::vec![u8::MAX; long]);
            short.iter().for_each(|message| append(&mut block, &message.clone().into()));
            let read = |mut batch| Vec::from_iter(core::iter::from_fn(|| take_first(&mut batch)));
            prop_assert_eq!(read(block.into()), short);
            prop_assert_eq!(read(batch_of(&long)), [long]);
        }
    }
}
