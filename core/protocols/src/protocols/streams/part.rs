//! Packs broadcast messages into datagram-sized *segments*, and reads them back. Short messages
//! share a segment, and a long message is split into fragments.
//!
//! A *batch* is a sequence of length-prefixed messages. A *delivered batch* is one that is handed
//! to the layer above. It has the same format, but may instead hold one reassembled message of any
//! length.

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

    /// Moves the segment's content to the buffer that `copy` makes of it. The segment then no
    /// longer keeps its former buffer alive.
    pub fn detach(&mut self, copy: impl FnOnce(&[u8]) -> Bytes) {
        let (Content::Messages(bytes) | Content::Piece { bytes, .. }) = &mut self.content;
        *bytes = copy(bytes);
    }
}

/// Iterates over the messages in a batch. Stops at the first length that overruns it.
pub fn messages(block: &Bytes) -> impl Iterator<Item = Bytes> {
    let mut end = 0;
    slices(block).map(move |message| {
        end += LENGTH + message.len();
        block.slice(end - message.len()..end)
    })
}

/// Like [`messages`], but only borrows each message.
pub fn slices(mut block: &[u8]) -> impl Iterator<Item = &[u8]> {
    core::iter::from_fn(move || {
        let (length, rest) = block.split_first_chunk::<LENGTH>()?;
        let (message, later) = rest.split_at_checked(u16::from_le_bytes(*length).into())?;
        block = later;
        Some(message)
    })
}

/// Appends a message to a batch.
pub fn append(block: &mut Vec<u8>, message: &Bytes) {
    block.extend_from_slice(&(message.len() as u16).to_le_bytes());
    block.extend_from_slice(message);
}

/// In a delivered batch, this length prefix means that the message fills the rest of the buffer. It
/// cannot be mistaken for a real length, because no segment holds 65,535 bytes.
pub const REST: [u8; LENGTH] = [u8::MAX; LENGTH];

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
        fn a_batch_reads_back(short: Vec<Vec<u8>>) {
            let mut block = Vec::new();
            short.iter().for_each(|message| append(&mut block, &message.clone().into()));
            prop_assert_eq!(Vec::from_iter(messages(&block.into())), short);
        }
    }
}
