//! What nodes write to each other about their keys.
//!
//! A letter is a frame with a magic of its own, so that no machine gets it. It travels only within an encrypted session.
//! Behind the header follow its kind, its number, and:
//!
//! | kind | what follows |
//! |---|---|
//! | 0, Show | |
//! | 1, Install | a key (32) |
//! | 2, Activate; 3, Retire; 4, Send | the name of a key (4) |
//! | 5, Keys | the lists of accepted and of stored keys, the latest key as a list, and a number of neighbours |
//! | 6, Key | a key (32) |
//!
//! The last two answer the others, and have their number.

use rumormill_core::wire::{Malformed, Reader, Wire, Writer};

use super::MemberKeys;
use crate::{Key, KeyId, MAX_KEYS};

#[derive(Clone, Debug)]
pub(crate) enum Letter {
    Order(u64, Order),
    Answer(u64, Answer),
}

/// What a member shall do before it answers.
#[derive(Clone, Debug)]
pub(crate) enum Order {
    /// Nothing.
    Show,
    /// Accept this key, too.
    Install(Key),
    /// Encrypt with this key.
    Activate(KeyId),
    /// Refuse this key.
    Retire(KeyId),
    /// Answer with this key itself, if it is the next one of a rotation.
    Send(KeyId),
}

#[derive(Clone, Debug)]
pub(crate) enum Answer {
    Keys(MemberKeys),
    Key(Key),
}

impl Wire for Letter {
    fn encode(&self, frame: &mut Writer<'_>) {
        let (kind, number) = match self {
            Self::Order(number, Order::Show) => (0, number),
            Self::Order(number, Order::Install(_)) => (1, number),
            Self::Order(number, Order::Activate(_)) => (2, number),
            Self::Order(number, Order::Retire(_)) => (3, number),
            Self::Order(number, Order::Send(_)) => (4, number),
            Self::Answer(number, Answer::Keys(_)) => (5, number),
            Self::Answer(number, Answer::Key(_)) => (6, number),
        };
        frame.byte(kind);
        frame.number(*number);
        match self {
            Self::Order(_, Order::Show) => {}
            Self::Order(_, Order::Install(key)) | Self::Answer(_, Answer::Key(key)) => {
                frame.value(key.as_bytes());
            }
            Self::Order(_, Order::Activate(id) | Order::Retire(id) | Order::Send(id)) => {
                frame.value(&<[u8; 4]>::from(*id));
            }
            Self::Answer(_, Answer::Keys(keys)) => {
                for list in [&keys.accepted[..], &keys.stored, keys.latest.as_slice()] {
                    frame.list(list, |frame, id| frame.value(&<[u8; 4]>::from(*id)));
                }
                frame.number(keys.outdated as u64);
            }
        }
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        let (kind, number) = (frame.byte()?, frame.number()?);
        Ok(match kind {
            0 => Self::Order(number, Order::Show),
            1 => Self::Order(number, Order::Install(key(frame)?)),
            2 => Self::Order(number, Order::Activate(id(frame)?)),
            3 => Self::Order(number, Order::Retire(id(frame)?)),
            4 => Self::Order(number, Order::Send(id(frame)?)),
            5 => Self::Answer(
                number,
                Answer::Keys(MemberKeys {
                    accepted: frame.list(MAX_KEYS, id)?,
                    stored: frame.list(MAX_KEYS, id)?,
                    latest: frame.list(1, id)?.pop(),
                    outdated: usize::try_from(frame.number()?).unwrap_or(usize::MAX),
                }),
            ),
            6 => Self::Answer(number, Answer::Key(key(frame)?)),
            tag => return Err(Malformed::UnknownKind { tag }),
        })
    }
}

fn key(frame: &mut Reader<'_>) -> Result<Key, Malformed> {
    Ok(Key::from_bytes(frame.value()?))
}

fn id(frame: &mut Reader<'_>) -> Result<KeyId, Malformed> {
    Ok(frame.value::<[u8; 4]>()?.into())
}

/// Reads the letter in a frame, and writes it again: for the fuzzer.
#[cfg(fuzzing)]
#[must_use]
pub fn rewrite(frame: &bytes::Bytes) -> Option<Vec<u8>> {
    let (header, letter) = wire::decode_frame::<Letter>(&wire::Label::default(), frame).ok()?;
    let mut written = Vec::new();
    wire::encode_frame(&header, &letter, &mut written);
    Some(written)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use proptest::prelude::*;
    use rumormill_core::Epoch;
    use rumormill_core::wire::{Header, Label, decode_frame, encode_frame};

    use super::*;

    fn written(letter: &Letter) -> Vec<u8> {
        let header = Header { label: Label::default(), from: Epoch(1), to: Epoch(2) };
        let mut frame = Vec::new();
        encode_frame(&header, letter, &mut frame);
        frame
    }

    #[test]
    fn a_letter_survives_and_no_machine_takes_it_for_a_message() {
        let (key, id) = (Key::generate(), KeyId::from([1, 2, 3, 4]));
        let keys = MemberKeys {
            accepted: vec![id; MAX_KEYS],
            stored: vec![id, key.id()],
            latest: Some(key.id()),
            outdated: 300,
        };
        let orders = [
            Order::Show,
            Order::Install(key.clone()),
            Order::Activate(id),
            Order::Retire(id),
            Order::Send(id),
        ];
        let answers = [Answer::Keys(keys), Answer::Key(key)].map(|it| Letter::Answer(7, it));
        for letter in orders.map(|it| Letter::Order(u64::MAX, it)).iter().chain(&answers) {
            let frame = written(letter);
            let (_, read) =
                decode_frame::<Letter>(&Label::default(), &frame.clone().into()).expect("a letter");
            assert_eq!(written(&read), frame);
        }
    }

    proptest! {
        #[test]
        fn any_bytes_are_a_letter_or_are_refused(body in prop::collection::vec(any::<u8>(), 0..200)) {
            let mut frame = written(&Letter::Order(0, Order::Show));
            frame.truncate(frame.len() - 2);
            frame.extend(body);
            let frame = Bytes::from(frame);
            if let Ok((_, Letter::Answer(_, Answer::Keys(keys)))) =
                decode_frame::<Letter>(&Label::default(), &frame)
            {
                prop_assert!(keys.accepted.len() <= MAX_KEYS && keys.stored.len() <= MAX_KEYS);
            }
        }
    }
}
