//! The wire format of streams.

use proptest::prelude::*;
use rumormill_contract::bytes::Bytes;
use rumormill_contract::wire::{
    DEFAULT_MAX_DATAGRAM, Header, Label, MAX_OVERHEAD, Malformed, decode_frame, encode_frame,
    encode_message,
};
use rumormill_contract::{Epoch, SocketPeer};
use rumormill_protocols::protocols::streams::{
    Content, Head, MAX_HEADS, Message, PART_OVERHEAD, Part, Settings,
};

use super::settings;
use crate::common::longest_peer;
use crate::counting::allocations;

fn header() -> Header {
    Header { label: Label::default(), from: Epoch(1), to: Epoch(2) }
}

fn framed(message: &Message<SocketPeer>) -> Vec<u8> {
    let mut frame = Vec::new();
    encode_frame(&header(), message, &mut frame);
    frame
}

fn decoded(frame: Vec<u8>) -> Result<Message<SocketPeer>, Malformed> {
    decode_frame(&Label::default(), &Bytes::from(frame)).map(|(_, message)| message)
}

/// Every kind of message.
fn messages() -> impl Strategy<Value = Message<SocketPeer>> {
    let numbers = (any::<u64>(), any::<u64>(), any::<u32>(), any::<u32>());
    let bytes = proptest::collection::vec(any::<u8>(), 0..100).prop_map(Bytes::from);
    (0..5, any::<u16>(), numbers, bytes, 0..=MAX_HEADS).prop_map(
        |(kind, port, (number, sequence, index, count), bytes, heads)| {
            let origin = longest_peer(port);
            let again = index % 2 == 0;
            let key = again.then_some(sequence);
            let head = Head { origin, age: port as u8, oldest: number, next: sequence };
            let part = |content| Message::Part {
                origin,
                number,
                silence: port,
                part: Part { sequence, key, content },
            };
            match kind {
                0 => part(Content::Messages(bytes)),
                1 => part(Content::Piece { index, count, bytes }),
                2 => Message::Want { origin, next: number, credit: port, lost: index as u16 },
                3 => Message::Stop { origin },
                _ => Message::Heads { heads: vec![head; heads], answer: again },
            }
        },
    )
}

proptest! {
    #[test]
    fn a_message_is_decoded_as_it_was_encoded(message in messages()) {
        prop_assert_eq!(decoded(framed(&message)), Ok(message));
    }

    #[test]
    fn a_message_that_is_cut_short_or_continued_is_refused(message in messages(), cut in 1..40_usize) {
        let mut frame = framed(&message);
        frame.push(0);
        prop_assert_eq!(decoded(frame.clone()), Err(Malformed::Trailing));
        frame.truncate(frame.len().saturating_sub(1 + cut));
        prop_assert!(decoded(frame).is_err());
    }

    /// An entry of a list takes 48 bytes in memory. Nothing else is allocated.
    #[test]
    fn decoding_allocates_in_proportion(
        message in messages(),
        cut in 0..100_usize,
        tail in proptest::collection::vec(any::<u8>(), 0..100),
    ) {
        let mut frame = framed(&message);
        frame.truncate(frame.len().saturating_sub(cut));
        frame.extend(tail);
        let datagram = Bytes::from(frame);
        let _part = datagram.clone();
        let (_, bytes, _) = allocations(|| {
            decode_frame::<Message<SocketPeer>>(&Label::default(), &datagram).map(|_| ())
        });
        prop_assert!(bytes <= 48 * datagram.len().min(MAX_HEADS), "{} bytes", bytes);
    }
}

#[test]
fn a_list_beyond_its_limit_is_refused_before_anything_is_allocated() {
    let mut frame = framed(&Message::Heads { heads: Vec::new(), answer: false });
    frame.pop();
    frame.push(MAX_HEADS as u8 + 1);
    frame.extend([0; 2000]);
    let datagram = Bytes::from(frame);
    let (calls, _, result) = allocations(|| {
        decode_frame::<Message<SocketPeer>>(&Label::default(), &datagram).map(|_| ())
    });
    let (claimed, limit) = (MAX_HEADS as u64 + 1, MAX_HEADS as u64);
    assert_eq!((calls, result), (0, Err(Malformed::TooLong { claimed, limit })));
}

/// The longest messages fit into `max_message`, and with it into a datagram of the default size.
#[test]
fn the_longest_messages_fit_into_a_datagram() {
    let settings = Settings { max_message: 1100, ..settings() };
    let bytes = Bytes::from(vec![0; settings.part()]);
    let origin = longest_peer(1);
    let content = Content::Piece { index: u32::MAX, count: u32::MAX, bytes };
    let part = Part { sequence: u64::MAX, key: Some(u64::MAX), content };
    let head = Head { origin, age: 255, oldest: u64::MAX, next: u64::MAX };
    let heads = vec![head; settings.heads()];
    assert_eq!((settings.part() as u32, heads.len()), (1100 - PART_OVERHEAD, MAX_HEADS));
    for message in [
        Message::Part { origin, number: u64::MAX, silence: u16::MAX, part },
        Message::Heads { heads, answer: true },
    ] {
        let mut encoded = Vec::new();
        encode_message(&message, &mut encoded);
        assert!(encoded.len() <= 1100, "{} bytes", encoded.len());
        assert!(encoded.len() + MAX_OVERHEAD <= DEFAULT_MAX_DATAGRAM);
    }
}
