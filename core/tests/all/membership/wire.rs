//! The wire format of the membership.

use proptest::prelude::*;
use rumormill_contract::bytes::Bytes;
use rumormill_contract::wire::{
    DEFAULT_MAX_DATAGRAM, Header, Label, MAX_OVERHEAD, Malformed, decode_frame, encode_frame,
    encode_message,
};
use rumormill_contract::{Epoch, SocketPeer};
use rumormill_protocols::protocols::membership::{
    BadProfile, Kind, MAX_CONFIRMATIONS, MAX_PROFILE, MAX_RECORDS, Message, Profile, Record,
    Settings, State, Versioned,
};

use crate::common::{WidePeer, encoded_length, longest_peer};
use crate::counting::allocations;

fn framed(message: &Message<SocketPeer>) -> Vec<u8> {
    let header = Header { label: Label::default(), from: Epoch(1), to: Epoch(2) };
    let mut frame = Vec::new();
    encode_frame(&header, message, &mut frame);
    frame
}

fn decoded(frame: Vec<u8>) -> Result<Message<SocketPeer>, Malformed> {
    decode_frame(&Label::default(), &Bytes::from(frame)).map(|(_, message)| message)
}

fn records() -> impl Strategy<Value = Record<SocketPeer>> {
    let states = prop_oneof![
        Just(State::Alive),
        (0..=MAX_CONFIRMATIONS).prop_map(|confirmations| State::Suspected { confirmations }),
        Just(State::Failed),
        Just(State::Left),
    ];
    let profiles = proptest::option::of(("[a-z]{0,9}", any::<u32>()));
    (any::<u16>(), any::<u32>(), states, profiles).prop_map(|(port, incarnation, state, it)| {
        let profile = it.map(|(name, version)| {
            let profile = Profile::new(&name, [("zone", &name[..])]).expect("a profile");
            Versioned { version, profile }
        });
        Record { profile, ..Record::new(longest_peer(port), incarnation, state) }
    })
}

fn messages() -> impl Strategy<Value = Message<SocketPeer>> {
    let kinds =
        (0..9_u8, any::<u16>(), any::<u32>(), any::<u32>()).prop_map(|(kind, number, at, next)| {
            let peer = longest_peer(number);
            match kind {
                0 => Kind::News,
                1 => Kind::Ping { number, prober: None },
                2 => Kind::Ping { number, prober: Some(peer) },
                3 => Kind::Ack { number, prober: None },
                4 => Kind::Ack { number, prober: Some(peer) },
                5 => Kind::Relay { number, to: peer },
                6 => Kind::Nack { number },
                7 => Kind::Ask { at },
                _ => Kind::Piece { at, next },
            }
        });
    let records = proptest::collection::vec(records(), 0..10);
    (kinds, any::<u32>(), records).prop_map(|(kind, digest, records)| Message {
        kind,
        digest,
        records,
    })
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

    /// A record takes 64 bytes in memory, and its profile a copy of the text.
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
        let most = 64 * datagram.len().min(MAX_RECORDS) + 4 * datagram.len();
        prop_assert!(bytes <= most, "{} bytes", bytes);
    }

    #[test]
    fn the_text_of_a_profile_is_checked(bytes in proptest::collection::vec(any::<char>(), 0..60)) {
        let text: String = bytes.into_iter().collect();
        if let Ok(profile) = Profile::try_from(text.clone()) {
            let again = Profile::new(profile.name(), profile.tags());
            prop_assert_eq!(again, Ok(profile));
        }
        let profile = Profile::new("", [("key", &text[..])]);
        prop_assert_eq!(profile.is_ok(), text.len() <= MAX_PROFILE - 5 && !text.contains('\n'));
    }
}

#[test]
fn unusable_profiles_are_refused() {
    let longest = "x".repeat(MAX_PROFILE);
    assert!(Profile::new(&longest, []).is_ok());
    let too_long = BadProfile::TooLong { length: MAX_PROFILE + 2 };
    assert_eq!(Profile::new(&longest, [("", "")]), Err(BadProfile::Unreadable));
    assert_eq!(Profile::new(&format!("{longest}xx"), []), Err(too_long));
    assert_eq!(Profile::new("a\nb=c", []), Err(BadProfile::Unreadable));
    assert_eq!(Profile::new("a", [("b=", "c")]), Err(BadProfile::Unreadable));
    assert_eq!(Profile::new("a", [("b", "c"), ("b", "d")]), Err(BadProfile::Repeated));
}

/// With records of all lengths, a message takes at most `max_message`.
#[test]
fn the_longest_message_fits_into_a_datagram() {
    let settings = Settings::default();
    for length in [0, 1, 50, MAX_PROFILE] {
        let profile = Profile::new(&"x".repeat(length), []).expect("a profile");
        let profile = Some(Versioned { version: u32::MAX, profile });
        let state = State::Suspected { confirmations: MAX_CONFIRMATIONS };
        let record = Record { profile, ..Record::new(longest_peer(1), u32::MAX, state) };
        let count = (settings.room() / record.length()).min(MAX_RECORDS);
        let kind = Kind::Ping { number: u16::MAX, prober: Some(longest_peer(2)) };
        let message = Message { kind, digest: u32::MAX, records: vec![record; count] };
        let mut encoded = Vec::new();
        encode_message(&message, &mut encoded);
        assert!(encoded.len() <= settings.max_message as usize, "{} bytes", encoded.len());
        assert!(encoded.len() + MAX_OVERHEAD <= DEFAULT_MAX_DATAGRAM);
    }
}

#[test]
fn a_profile_has_its_name_and_its_tags() {
    let profile = Profile::new("web", [("zone", "b"), ("role", "a")]).expect("a profile");
    assert_eq!(["role", "zone", "web"].map(|key| profile.tag(key)), [Some("a"), Some("b"), None]);
    assert_eq!((profile.name(), profile.length()), ("web", 3 + 2 * (4 + 1 + 2)));
    assert!(format!("{profile:?}").contains("role=a"));
    let bytes = postcard::to_allocvec(&profile).expect("it is encoded");
    assert_eq!(postcard::from_bytes::<Profile>(&bytes).expect("it is decoded"), profile);
}

#[test]
fn only_a_suspicion_has_confirmations() {
    let frame = |state| {
        let records = vec![Record::new(longest_peer(1), 1, state)];
        framed(&Message { kind: Kind::News, digest: 0, records })
    };
    let [none, one] = [0, 1].map(|confirmations| frame(State::Suspected { confirmations }));
    for state in [State::Alive, State::Failed, State::Left] {
        let confirmed = frame(state).into_iter().zip(none.iter().zip(&one));
        let confirmed = confirmed.map(|(byte, (none, one))| byte | (none ^ one)).collect();
        assert_eq!(decoded(confirmed), Err(Malformed::Garbled));
    }
}

/// With inexact limits, a message would be too long, or would waste its capacity.
#[test]
fn the_size_limits_are_tight_for_the_longest_peers() {
    let peer = WidePeer::default();
    let profile = Profile::new(&"x".repeat(MAX_PROFILE), []).expect("a profile");
    for profile in [None, Some(Versioned { version: u32::MAX, profile })] {
        let record = Record { profile, ..Record::new(peer, u32::MAX, State::Alive) };
        assert_eq!(encoded_length(&record), record.length());
    }
    let kind = Kind::Ping { number: u16::MAX, prober: Some(peer) };
    let empty = encoded_length(&Message { kind, digest: u32::MAX, records: Vec::new() });
    let settings = Settings::default();
    let spare = settings.max_message as usize - settings.room() - empty;
    assert!(spare <= 1, "{spare} bytes");
}
