//! The wire format of key rotation.
//!
//! Key rotation frames have their own magic bytes, so they never reach another protocol. They are
//! sent only in encrypted sessions. The header is followed by the kind, a sequence number, and
//! these fields (sizes in bytes):
//!
//! | kind | what follows |
//! |---|---|
//! | 0, List | |
//! | 1, Install | a key (32) |
//! | 2, Activate; 3, Retire; 4, Fetch | the id of a key (4) |
//! | 5, Keys | key id lists (accepted, stored, latest); the number of neighbours on an old key |
//! | 6, Key | a key (32) |
//!
//! `Keys` and `Key` are replies, and carry the sequence number of the command that they answer. The
//! three lists in `Keys` are the keys that the member accepts, the keys that it has in storage, and
//! the key (if any) that it installed most recently.

use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};

use crate::keys::{Key, KeyId, KeyRing, MAX_KEYS};
use crate::protocols::key_rotation::{Change, Command, MemberKeys, Message, Reply};

/// The first bytes of a frame of key rotation.
pub(in crate::driver) const KEY_MAGIC: [u8; 2] = *b"rk";

/// A message, together with the secret key if it hands one over.
#[derive(Debug)]
pub(in crate::driver) struct KeyFrame {
    pub(super) message: Message,
    pub(super) key: Option<Key>,
}

impl KeyFrame {
    /// Returns `None` if the message hands over a key that is no longer in the ring.
    pub(super) fn new(message: Message, ring: &KeyRing) -> Option<Self> {
        let key = match message {
            Message::Command(_, Command::Change(Change::Install(id)))
            | Message::Reply(_, Reply::Key(id)) => Some(ring.key(id)?.clone()),
            _ => None,
        };
        Some(Self { message, key })
    }
}

impl Wire for KeyFrame {
    fn encode(&self, frame: &mut Writer<'_>) {
        let (kind, number, id) = match self.message {
            Message::Command(number, Command::List) => (0, number, None),
            Message::Command(number, Command::Change(Change::Install(_))) => (1, number, None),
            Message::Command(number, Command::Change(Change::Activate(id))) => {
                (2, number, Some(id))
            }
            Message::Command(number, Command::Change(Change::Retire(id))) => (3, number, Some(id)),
            Message::Command(number, Command::Fetch(id)) => (4, number, Some(id)),
            Message::Reply(number, Reply::Keys(_)) => (5, number, None),
            Message::Reply(number, Reply::Key(_)) => (6, number, None),
        };
        frame.byte(kind);
        frame.number(number);
        if let Some(id) = id {
            frame.value(&id.0);
        } else if let Some(key) = &self.key {
            frame.value(key.as_bytes());
        } else if let Message::Reply(_, Reply::Keys(keys)) = &self.message {
            for list in [&keys.accepted[..], &keys.stored, keys.latest.as_slice()] {
                frame.list(list, |frame, id| frame.value(&id.0));
            }
            frame.number(keys.outdated as u64);
        }
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        let kind = frame.byte()?;
        let number = frame.number()?;
        let mut key = None;
        let mut attach = |bytes| key.insert(Key::from_bytes(bytes)).id();
        let change = |change| Message::Command(number, Command::Change(change));
        let message = match kind {
            0 => Message::Command(number, Command::List),
            1 => change(Change::Install(attach(frame.value()?))),
            2 => change(Change::Activate(id(frame)?)),
            3 => change(Change::Retire(id(frame)?)),
            4 => Message::Command(number, Command::Fetch(id(frame)?)),
            5 => Message::Reply(number, Reply::Keys(member_keys(frame)?)),
            6 => Message::Reply(number, Reply::Key(attach(frame.value()?))),
            tag => return Err(Malformed::UnknownKind { tag }),
        };
        Ok(Self { message, key })
    }
}

fn member_keys(frame: &mut Reader<'_>) -> Result<MemberKeys, Malformed> {
    Ok(MemberKeys {
        accepted: frame.list(MAX_KEYS, id)?,
        stored: frame.list(MAX_KEYS, id)?,
        latest: frame.list(1, id)?.pop(),
        outdated: usize::try_from(frame.number()?).unwrap_or(usize::MAX),
    })
}

fn id(frame: &mut Reader<'_>) -> Result<KeyId, Malformed> {
    Ok(KeyId(frame.value()?))
}

/// Decodes a frame and encodes it again, for the fuzzer.
#[cfg(any(fuzzing, test))]
#[must_use]
pub fn rewrite_key_frame(frame: &bytes::Bytes) -> Option<alloc::vec::Vec<u8>> {
    use rumormill_contract::wire::{Label, decode_frame, encode_frame};

    let (header, frame) = decode_frame::<KeyFrame>(&Label::default(), frame).ok()?;
    let mut written = alloc::vec::Vec::new();
    encode_frame(&header, &frame, &mut written);
    Some(written)
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;
    use alloc::{format, vec};

    use bytes::Bytes;
    use proptest::prelude::*;
    use rumormill_contract::wire::{Label, VERSION, decode_frame, encode_message};

    use super::*;

    fn framed(kind: u8, rest: &[u8]) -> Bytes {
        [&[b'r', b'm', VERSION, 0, 1, 0, kind, 7], rest].concat().into()
    }

    #[test]
    fn messages_have_their_released_bytes_and_debug_shows_no_key() {
        let ring = KeyRing::new(Key::from_bytes([171; 32]));
        let (own, id) = (ring.ids()[0], KeyId([1, 2, 3, 4]));
        let keys = MemberKeys { accepted: vec![id], stored: vec![], latest: Some(id), outdated: 9 };
        let change = |change| Message::Command(7, Command::Change(change));
        let messages: [(_, &[u8]); 7] = [
            (Message::Command(7, Command::List), &[]),
            (change(Change::Install(own)), &[171; 32]),
            (change(Change::Activate(id)), &id.0),
            (change(Change::Retire(id)), &id.0),
            (Message::Command(7, Command::Fetch(id)), &id.0),
            (Message::Reply(7, Reply::Keys(keys)), &[1, 1, 2, 3, 4, 0, 1, 1, 2, 3, 4, 9]),
            (Message::Reply(7, Reply::Key(own)), &[171; 32]),
        ];
        for (kind, (message, rest)) in (0..).zip(messages) {
            let mut written = Vec::new();
            encode_message(&KeyFrame::new(message.clone(), &ring).unwrap(), &mut written);
            assert_eq!(written, [&[kind, 7], rest].concat());
            let (_, read) =
                decode_frame::<KeyFrame>(&Label::default(), &framed(kind, rest)).unwrap();
            assert_eq!(read.message, message);
            assert!(
                ["171, 171", "abab"].iter().all(|secret| !format!("{read:?}").contains(secret))
            );
        }
        assert!(KeyFrame::new(change(Change::Install(id)), &ring).is_none());
    }

    proptest! {
        #[test]
        fn any_bytes_are_refused_or_survive(kind in 0..8_u8, rest in prop::collection::vec(any::<u8>(), 0..40)) {
            if let Some(written) = rewrite_key_frame(&framed(kind, &rest)) {
                prop_assert_eq!(rewrite_key_frame(&written.clone().into()), Some(written));
            }
        }
    }
}
