//! The wire format: versioned frames, in which every length has a limit.
//!
//! A frame is one datagram:
//!
//! | bytes | what |
//! |---|---|
//! | 2 | the magic `"rm"` |
//! | 1 | the version, [`VERSION`] |
//! | 1 + n | the cluster's label: its length, then its bytes |
//! | varint | the sender's epoch |
//! | varint | the epoch of the addressee; 0 for a contact |
//! | rest | the message, in its own [`Wire`] encoding |
//!
//! An *epoch* distinguishes the successive processes at one address. A *contact* is a peer whose
//! address is known, but whose epoch is not.
//!
//! Small values are encoded with postcard. Payloads are length-prefixed raw bytes. Encoding copies
//! a payload once. Decoding copies nothing, and returns slices of the datagram's buffer. A payload
//! therefore keeps its whole datagram in memory.
//!
//! Payloads bypass serde, which would copy each into a buffer of its own. They are written where
//! they occur in the message. Collecting them at the end of the frame would force every protocol
//! layer to maintain an index of them.
//!
//! Every length is compared with the limit of its field and with the rest of the datagram before
//! anything is allocated. A frame has no checksum or authentication of its own: the label only
//! separates clusters that share a network by accident. With a key, a
//! session encrypts and authenticates each frame.

use alloc::string::String;
use alloc::vec::Vec;

use arrayvec::{ArrayString, ArrayVec};
use bytes::Bytes;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{Epoch, Never};

/// The first bytes of every frame.
pub const MAGIC: [u8; 2] = *b"rm";

/// The version of the format. A frame of another version is refused.
pub const VERSION: u8 = 3;

/// The maximum length of a label, in bytes.
pub const MAX_LABEL: usize = 32;

/// The maximum size of a frame header, in bytes: the magic (2), the version (1), the label's length
/// (1), the label, and two epochs as varints (10 each).
pub const MAX_OVERHEAD: usize = 2 + 1 + 1 + MAX_LABEL + 10 + 10;

/// The largest datagram that a node sends or accepts unless it is configured otherwise, in bytes.
///
/// This is the size that QUIC uses (RFC 9000, section 14), because every IPv6 path carries it
/// without fragmentation.
pub const DEFAULT_MAX_DATAGRAM: usize = 1200;

/// The name of a cluster. Nodes with different labels ignore each other's frames.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Label(ArrayString<MAX_LABEL>);

/// A label of more than [`MAX_LABEL`] bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the label has {length} bytes; choose one of at most {MAX_LABEL}")]
pub struct LabelTooLong {
    /// The length in bytes.
    pub length: usize,
}

impl Label {
    /// A label with this text.
    ///
    /// # Errors
    /// If it is longer than [`MAX_LABEL`] bytes.
    pub fn new(text: &str) -> Result<Self, LabelTooLong> {
        ArrayString::from(text).map(Self).map_err(|_| LabelTooLong { length: text.len() })
    }

    /// The label as a string.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// The header of a frame.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Header {
    /// The cluster's name.
    pub label: Label,
    /// The sender's epoch.
    pub from: Epoch,
    /// The epoch of the addressee; [`Epoch::UNKNOWN`] for any.
    pub to: Epoch,
}

/// Why a datagram is not a frame for this node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Malformed {
    /// The datagram does not begin with [`MAGIC`].
    #[error("it lacks the magic number of a rumormill frame")]
    Foreign,
    /// The frame has another version of the format.
    #[error("it has wire format version {version}, not {VERSION}")]
    Version {
        /// The version of the frame.
        version: u8,
    },
    /// The frame belongs to another cluster.
    #[error("it has the label of another cluster")]
    Label,
    /// The frame is truncated, or contains an invalid value.
    #[error("it is truncated or malformed")]
    Garbled,
    /// A length exceeds the limit of its field.
    #[error("it announces a length of {claimed}; at most {limit} is allowed")]
    TooLong {
        /// The announced length.
        claimed: u64,
        /// The limit.
        limit: u64,
    },
    /// The frame contains a message of an unknown kind.
    #[error("it contains a message of unknown kind {tag}")]
    UnknownKind {
        /// The tag of the kind.
        tag: u8,
    },
    /// The frame has trailing bytes after its message.
    #[error("it has trailing bytes")]
    Trailing,
}

/// A message that can be sent over a network.
///
/// Integers, `String`, and vectors of such messages implement it. For a type of your own, use
/// [`wire_by_serde!`](crate::wire_by_serde!).
#[diagnostic::on_unimplemented(
    note = "add `rumormill::wire_by_serde!(Message);` for the type of your messages"
)]
pub trait Wire: Sized {
    /// Appends the message to a frame.
    fn encode(&self, frame: &mut Writer<'_>);

    /// Reads the message back.
    ///
    /// # Errors
    /// If the bytes are not such a message, or exceed the limit of a field.
    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed>;
}

/// Implements [`Wire`] using postcard. A list is limited only by the size of the message. To give it a
/// limit of its own, or to decode a payload without a copy, use [`Writer::list`] and [`Writer::payload`] instead.
///
/// **Postcard does not describe its data, so it cannot carry the serde attributes `flatten`, `tag`, `untagged`
/// and `skip_serializing_if`.** A node drops a message that it cannot encode or decode, and warns.
#[macro_export]
macro_rules! wire_by_serde {
    (<$P:ident> $Message:ty) => {
        $crate::wire_by_serde!(@impl [$P: $crate::Peer] $Message);
    };
    (@impl [$($bounds:tt)*] $Message:ty) => {
        impl<$($bounds)*> $crate::wire::Wire for $Message {
            fn encode(&self, frame: &mut $crate::wire::Writer<'_>) {
                frame.value(self);
            }

            fn decode(
                frame: &mut $crate::wire::Reader<'_>,
            ) -> ::core::result::Result<Self, $crate::wire::Malformed> {
                frame.value()
            }
        }
    };
    ($Message:ty) => {
        $crate::wire_by_serde!(@impl [] $Message);
    };
}

macro_rules! wire_for_each {
    ($($Message:ty),*) => { $(wire_by_serde!($Message);)* };
}

wire_for_each!(u8, u16, u32, u64, u128, usize, i8, i16, i32, i64, i128, isize, String);

/// A length-prefixed list. Each item must take at least one byte.
impl<T: Wire> Wire for Vec<T> {
    fn encode(&self, frame: &mut Writer<'_>) {
        frame.list(self, |frame, item| item.encode(frame));
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        // The vector grows with the items that are really there, whatever length is announced.
        (0..frame.length(usize::MAX)?).map(|_| T::decode(frame)).collect()
    }
}

impl Wire for Never {
    fn encode(&self, _: &mut Writer<'_>) {
        match *self {}
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        Err(Malformed::UnknownKind { tag: frame.byte()? })
    }
}

/// Appends a frame to `out`.
pub fn encode_frame<M: Wire>(header: &Header, message: &M, out: &mut Vec<u8>) {
    encode_header(header, out);
    encode_message(message, out);
}

/// Appends the header of a frame to `out`. It contains the epoch of the addressee, so each
/// addressee of a message needs its own.
pub fn encode_header(header: &Header, out: &mut Vec<u8>) {
    encode_sender(&header.label, header.from, out);
    encode_addressee(header.to, out);
}

/// Appends the first part of a header to `out`. It is the same in all frames of a process.
pub fn encode_sender(label: &Label, from: Epoch, out: &mut Vec<u8>) {
    let mut frame = Writer::new(out);
    frame.out.extend_from_slice(&MAGIC);
    frame.byte(VERSION);
    frame.byte(label.as_str().len() as u8);
    frame.out.extend_from_slice(label.as_str().as_bytes());
    frame.number(from.0);
}

/// Appends the rest of a header to `out`: the epoch of the addressee.
pub fn encode_addressee(to: Epoch, out: &mut Vec<u8>) {
    Writer::new(out).number(to.0);
}

/// Appends the message of a frame to `out`. It is the same for all addressees.
pub fn encode_message<M: Wire>(message: &M, out: &mut Vec<u8>) {
    let mut frame = Writer::new(out);
    message.encode(&mut frame);
    debug_assert!(!frame.has_failed, "postcard cannot carry the message; see `wire_by_serde!`");
}

/// Encodes a message of the application. `None` if postcard has refused a value in it.
pub fn try_encode<M: Wire>(message: &M) -> Option<Vec<u8>> {
    let mut encoded = Vec::new();
    let mut frame = Writer::new(&mut encoded);
    message.encode(&mut frame);
    (!frame.has_failed).then_some(encoded)
}

/// Reads a frame of the cluster `label`. Payloads share the buffer of `datagram`.
///
/// # Errors
/// If the datagram is not such a frame, from the first to the last byte.
#[inline]
pub fn decode_frame<M: Wire>(label: &Label, datagram: &Bytes) -> Result<(Header, M), Malformed> {
    let (header, mut frame) = decode_header(label, datagram)?;
    let message = M::decode(&mut frame)?;
    if frame.remaining() > 0 {
        return Err(Malformed::Trailing);
    }
    Ok((header, message))
}

/// Reads the header of a frame, and returns a reader of the rest.
#[inline]
pub fn decode_header<'a>(
    label: &Label,
    datagram: &'a Bytes,
) -> Result<(Header, Reader<'a>), Malformed> {
    let mut frame = Reader::new(datagram);
    let magic = frame.take(MAGIC.len()).map_err(|_| Malformed::Foreign)?;
    if magic != MAGIC {
        return Err(Malformed::Foreign);
    }
    let version = frame.byte()?;
    if version != VERSION {
        return Err(Malformed::Version { version });
    }
    let length = frame.byte()? as usize;
    if frame.take(length)? != label.as_str().as_bytes() {
        return Err(Malformed::Label);
    }
    let header = Header { label: *label, from: Epoch(frame.number()?), to: Epoch(frame.number()?) };
    Ok((header, frame))
}

/// Encodes the fields of a message.
pub struct Writer<'a> {
    out: &'a mut Vec<u8>,
    /// Whether postcard has refused a value, of which only the beginning was written.
    has_failed: bool,
}

impl<'a> Writer<'a> {
    #[doc(hidden)]
    pub fn new(out: &'a mut Vec<u8>) -> Self {
        Self { out, has_failed: false }
    }

    /// One byte, such as the tag of a kind.
    #[inline]
    pub fn byte(&mut self, byte: u8) {
        self.out.push(byte);
    }

    /// A varint.
    #[inline]
    pub fn number(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.byte(number as u8 | 0x80);
            number >>= 7;
        }
        self.byte(number as u8);
    }

    /// A value of bounded length, as postcard writes it.
    pub fn value<T: Serialize + ?Sized>(&mut self, value: &T) {
        self.has_failed |= postcard::serialize_with_flavor(value, Appender(self.out)).is_err();
    }

    /// A length-prefixed list.
    pub fn list<T>(&mut self, list: &[T], mut write: impl FnMut(&mut Self, &T)) {
        self.number(list.len() as u64);
        for item in list {
            write(self, item);
        }
    }

    /// A length-prefixed payload.
    pub fn payload(&mut self, payload: &Bytes) {
        self.bytes(payload);
    }

    /// A length-prefixed [payload](Self::payload) from a slice.
    pub fn bytes(&mut self, payload: &[u8]) {
        self.number(payload.len() as u64);
        self.tail(payload);
    }

    /// A payload without a length. It must end the frame.
    pub fn tail(&mut self, payload: &[u8]) {
        self.out.extend_from_slice(payload);
    }
}

/// Decodes the fields of a message.
pub struct Reader<'a> {
    datagram: &'a Bytes,
    at: usize,
}

impl<'a> Reader<'a> {
    #[doc(hidden)]
    pub fn new(datagram: &'a Bytes) -> Self {
        Self { datagram, at: 0 }
    }

    /// How many bytes are left.
    #[must_use]
    pub fn remaining(&self) -> usize {
        self.datagram.len() - self.at
    }

    /// Consumes the next byte if it equals `byte`, and returns whether it did.
    pub fn take_if(&mut self, byte: u8) -> bool {
        let is_it = self.datagram.get(self.at) == Some(&byte);
        self.at += usize::from(is_it);
        is_it
    }

    /// One byte.
    ///
    /// # Errors
    /// If none is left.
    #[inline]
    pub fn byte(&mut self) -> Result<u8, Malformed> {
        Ok(self.take(1)?[0])
    }

    /// A varint.
    ///
    /// # Errors
    /// If the input is truncated or invalid.
    #[inline]
    pub fn number(&mut self) -> Result<u64, Malformed> {
        // Decode varints of up to nine bytes directly, which is faster than postcard. They hold at
        // most 63 bits, so they need no overflow check.
        let mut number = 0;
        for (index, byte) in self.datagram[self.at..].iter().take(9).enumerate() {
            number |= u64::from(byte & 0x7f) << (7 * index);
            if *byte < 0x80 {
                self.at += index + 1;
                return Ok(number);
            }
        }
        self.value()
    }

    /// A value of bounded length, as postcard writes it.
    ///
    /// # Errors
    /// If the input is truncated or invalid.
    pub fn value<T: DeserializeOwned>(&mut self) -> Result<T, Malformed> {
        let rest = &self.datagram[self.at..];
        let (value, after) = postcard::take_from_bytes(rest).map_err(|_| Malformed::Garbled)?;
        self.at = self.datagram.len() - after.len();
        Ok(value)
    }

    /// A list of at most `limit` items. Each item must take at least one byte.
    ///
    /// # Errors
    /// If it is longer, or an item cannot be read.
    pub fn list<T>(
        &mut self,
        limit: usize,
        mut read: impl FnMut(&mut Self) -> Result<T, Malformed>,
    ) -> Result<Vec<T>, Malformed> {
        let length = self.length(limit)?;
        let mut list = Vec::with_capacity(length);
        for _ in 0..length {
            list.push(read(self)?);
        }
        Ok(list)
    }

    /// A list of at most `LIMIT` items, without allocation. Each item must take at least one byte.
    ///
    /// # Errors
    /// If it is longer, or an item cannot be read.
    pub fn short_list<T, const LIMIT: usize>(
        &mut self,
        mut read: impl FnMut(&mut Self) -> Result<T, Malformed>,
    ) -> Result<ArrayVec<T, LIMIT>, Malformed> {
        (0..self.length(LIMIT)?).map(|_| read(self)).collect()
    }

    /// A payload of at most `limit` bytes, which shares the buffer of the datagram.
    ///
    /// # Errors
    /// If it is longer, or the datagram ends before it.
    #[inline]
    pub fn payload(&mut self, limit: usize) -> Result<Bytes, Malformed> {
        let length = self.length(limit)?;
        self.at += length;
        Ok(self.datagram.slice(self.at - length..self.at))
    }

    /// The rest of the frame as a payload of at most `limit` bytes, which shares its buffer.
    ///
    /// # Errors
    /// If it is longer.
    pub fn tail(&mut self, limit: usize) -> Result<Bytes, Malformed> {
        if self.remaining() > limit {
            return Err(Malformed::TooLong {
                claimed: self.remaining() as u64,
                limit: limit as u64,
            });
        }
        Ok(self.datagram.slice(core::mem::replace(&mut self.at, self.datagram.len())..))
    }

    /// Reads a length prefix. Fails if the length exceeds `limit` or the rest of the datagram.
    #[inline]
    #[doc(hidden)]
    pub fn length(&mut self, limit: usize) -> Result<usize, Malformed> {
        let claimed = self.number()?;
        if claimed > limit as u64 {
            return Err(Malformed::TooLong { claimed, limit: limit as u64 });
        }
        let length = claimed as usize;
        if length > self.remaining() { Err(Malformed::Garbled) } else { Ok(length) }
    }

    #[inline]
    fn take(&mut self, length: usize) -> Result<&'a [u8], Malformed> {
        let taken = self.datagram.get(self.at..self.at + length).ok_or(Malformed::Garbled)?;
        self.at += length;
        Ok(taken)
    }
}

/// Lets postcard append to a buffer that is reused.
struct Appender<'a>(&'a mut Vec<u8>);

impl postcard::ser_flavors::Flavor for Appender<'_> {
    type Output = ();

    #[inline]
    fn try_extend(&mut self, data: &[u8]) -> postcard::Result<()> {
        self.0.extend_from_slice(data);
        Ok(())
    }

    #[inline]
    fn try_push(&mut self, byte: u8) -> postcard::Result<()> {
        self.0.push(byte);
        Ok(())
    }

    fn finalize(self) -> postcard::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn read_back<M: Wire>(message: &M) -> Result<M, Malformed> {
        let bytes = try_encode(message).expect("postcard carries it").into();
        M::decode(&mut Reader::new(&bytes))
    }

    proptest! {
        #[test]
        fn numbers_are_those_of_postcard(more in prop::collection::vec(0x80..=0xff_u8, 0..11), last: u8) {
            let (bytes, mut written) = (Bytes::from_iter(more.into_iter().chain([last])), Vec::new());
            let (mut ours, mut theirs) = (Reader::new(&bytes), Reader::new(&bytes));
            let number = ours.number();
            prop_assert_eq!((number, ours.remaining()), (theirs.value(), theirs.remaining()));
            let number = number.unwrap_or(u64::MAX);
            Writer::new(&mut written).number(number);
            prop_assert_eq!(written, postcard::to_allocvec(&number)?);
        }

        #[test]
        fn integers_strings_and_vectors_are_read_back(numbers: Vec<Vec<i64>>, texts: Vec<String>) {
            prop_assert_eq!(read_back(&numbers), Ok(numbers));
            prop_assert_eq!(read_back(&texts), Ok(texts));
        }

        #[test]
        fn a_vector_has_no_more_items_than_bytes(bytes: Vec<u8>) {
            let read = Vec::<u32>::decode(&mut Reader::new(&bytes.clone().into()));
            prop_assert!(read.unwrap_or_default().len() <= bytes.len());
        }
    }
}
