//! The updates that batches carry, and their wire format.

use alloc::vec::Vec;

use bytes::Bytes;
use rumormill_contract::SocketPeer;
use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use rumormill_protocols::protocols::{map, streams};

/// A message that its sender would otherwise have sent to all members.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Update {
    /// A write to the map, with its writer.
    Write(SocketPeer, map::Message<SocketPeer>),
    /// A segment of the sender's broadcasts, or a poll about such segments.
    Stream(streams::Message<SocketPeer>),
}

const WRITE: u8 = 0;
const STREAM: u8 = 1;

impl Update {
    /// The id of the write, if this update is one.
    pub(super) fn dot(&self) -> Option<map::Dot> {
        let Self::Write(_, map::Message::Writes { entries, .. }) = self else { return None };
        entries.last().map(map::Entry::dot)
    }

    pub(super) fn encoded(&self) -> Bytes {
        let mut bytes = Vec::new();
        let frame = &mut Writer::new(&mut bytes);
        match self {
            Self::Write(writer, message) => {
                frame.value(&(WRITE, writer));
                message.encode(frame);
            }
            Self::Stream(message) => {
                frame.byte(STREAM);
                message.encode(frame);
            }
        }
        bytes.into()
    }

    /// Decodes a copy of `bytes`. The services store payloads, and a slice would keep its whole batch in
    /// memory.
    pub(super) fn decoded(bytes: &[u8]) -> Result<Self, Malformed> {
        let copy = Bytes::copy_from_slice(bytes);
        let frame = &mut Reader::new(&copy);
        let update = match frame.byte()? {
            WRITE => Self::Write(frame.value()?, Wire::decode(frame)?),
            STREAM => Self::Stream(Wire::decode(frame)?),
            tag => return Err(Malformed::UnknownKind { tag }),
        };
        match &update {
            Self::Write(_, map::Message::Writes { .. })
            | Self::Stream(streams::Message::Part { .. }) => Ok(update),
            Self::Stream(message) if message.polled_origin().is_some() => Ok(update),
            _ => Err(Malformed::Garbled),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rumormill_protocols::protocols::streams::{Content, Part};

    use super::*;
    use crate::cluster::testing::peer;

    proptest! {
        #[test]
        fn a_damaged_update_is_refused_or_reads_back(
            is_write: bool,
            place: prop::sample::Index,
            damage in 0..8_u8,
        ) {
            let write = map::Write::new("a", Some("b".into()), 1);
            let entry = map::Entry::new(&write, 1, map::Dot { writer: 1, counter: 0 }, None);
            let writes = map::Message::Writes { entries: [entry].into(), relay: Vec::new() };
            let part = Part { sequence: 0, key: None, content: Content::Messages("a".into()) };
            let segment = streams::Message::Part { origin: peer(1), number: 0, silence: 0, part };
            let update = if is_write { Update::Write(peer(1), writes) } else { Update::Stream(segment) };
            let mut bytes = update.encoded().to_vec();
            prop_assert_eq!(Update::decoded(&bytes), Ok(update));
            *place.get_mut(&mut bytes) ^= damage;
            if let Ok(update) = Update::decoded(&bytes) {
                prop_assert_eq!(Update::decoded(&update.encoded()), Ok(update));
            }
        }
    }
}
