//! The parsers of topics, queries and gauges, and their machines under arbitrary messages.

use std::fmt::Debug;

use proptest::prelude::*;
use rumormill_contract::bytes::Bytes;
use rumormill_contract::rand::SeedableRng;
use rumormill_contract::rand::rngs::Xoshiro256PlusPlus;
use rumormill_contract::subject::{InvalidSubject, Pattern, Subject};
use rumormill_contract::wire::{Header, Label, Wire, decode_frame, encode_frame, encode_header};
use rumormill_contract::{
    Effect, Effects, Epoch, Event, FromRng, Neighborhood, Node, Protocol, Ticks,
};
use rumormill_protocols::protocols::gauges::{self, Gauges, Value};
use rumormill_protocols::protocols::queries::{self, Queries};
use rumormill_protocols::protocols::topics::{self, Topics};

#[test]
fn an_invalid_name_is_refused_with_its_cause() {
    use InvalidSubject::*;
    for (text, error) in [
        ("", Empty),
        (&"é".repeat(128), TooLong(256)),
        ("a..b", EmptyToken),
        ("a.", EmptyToken),
        ("a b", Character(' ')),
        ("a\u{9b}", Character('\u{9b}')),
        ("a.b*", PartialWildcard),
        (">.a", TokenAfterTail),
    ] {
        assert_eq!(Pattern::new(text), Err(error), "{text}");
    }
    assert_eq!([Subject::new("a.*"), Subject::new("a>")], [Err(Wildcard), Err(Wildcard)]);
    assert!(!Pattern::new("a.>").unwrap().matches(&Subject::new("a").unwrap()));
}

/// Bytes that are often a message: small numbers, the greatest number, and names.
fn frames() -> impl Strategy<Value = Vec<Vec<u8>>> {
    let field = prop_oneof![
        8 => (0..3_u8).prop_map(|byte| vec![byte]),
        1 => Just([&[0xff; 9][..], &[1]].concat()),
        2 => Just(b"\x01a".to_vec()),
    ];
    let frame = (0..13_u8, prop::collection::vec(field, 0..10));
    prop::collection::vec(
        frame.prop_map(|(kind, fields)| [vec![kind], fields.concat()].concat()),
        3000,
    )
}

/// Asserts that each frame is refused or survives a round trip, and that neither the decoded
/// messages nor the timers make the machine panic.
fn feed<X: Protocol<u32, Message: Wire + Debug>>(
    machine: X,
    requests: Vec<X::Request>,
    frames: &[Vec<u8>],
) {
    let header = Header { label: Label::default(), from: Epoch(1), to: Epoch(2) };
    let messages = frames.iter().filter_map(|frame| {
        let (mut bytes, mut again) = (Vec::new(), Vec::new());
        encode_header(&header, &mut bytes);
        bytes.extend(frame);
        let (_, message) = decode_frame::<X::Message>(&header.label, &bytes.into()).ok()?;
        encode_frame(&header, &message, &mut again);
        assert_eq!(decode_frame(&header.label, &again.into()), Ok((header, message.clone())));
        Some(Event::Message { from: 1, message })
    });
    let messages = Vec::from_iter(messages);
    assert!(messages.len() > 20, "the frames test too little");

    let (mut node, mut effects) = (Node::new(Neighborhood::of(0, 0..3), machine), Effects::new());
    let (random, mut timers) = (&mut FromRng(Xoshiro256PlusPlus::seed_from_u64(0)), Vec::new());
    node.handle(Event::Start, random, &mut effects);
    for (index, message) in messages.into_iter().enumerate() {
        let request =
            (index % 3 == 0).then(|| Event::Request(requests[index / 3 % requests.len()].clone()));
        let timer = timers.pop_if(|_| index % 7 == 0).map(Event::Timer);
        for event in request.into_iter().chain([message]).chain(timer) {
            node.handle(event, random, &mut effects);
            timers.extend(effects.drain().filter_map(|effect| match effect {
                Effect::Arm { timer, .. } => Some(timer),
                _ => None,
            }));
        }
    }
}

fn name() -> Subject {
    Subject::new("a").expect("it is valid")
}

proptest! {
    #[test]
    fn a_subject_is_a_pattern_that_matches_only_itself(text in r"[ab.*> é\n]{0,6}", other in r"[ab](\.[ab])?") {
        if let Ok(subject) = Subject::new(&text) {
            let pattern = Pattern::new(&text)?;
            prop_assert!(pattern.matches(&subject) && subject.to_string() == text);
            prop_assert_eq!(pattern.matches(&other.parse()?), other == text);
        }
    }

    #[test]
    fn a_value_keeps_whole_numbers_and_nine_decimal_places(whole: i64, billionths in -(1_i64 << 50)..1 << 50) {
        for number in [whole as f64, billionths as f64 / 1e9] {
            prop_assert_eq!(Value::new(number).map(Value::to_f64), Some(number));
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn no_message_makes_a_machine_panic(frames in frames()) {
        let (payload, timeout) = (Bytes::from_static(b"x"), Ticks(3));
        let publish = topics::Request::Publish { topic: name(), payload: payload.clone(), ticket: Some(0) };
        let relays = topics::Request::Relays(1, Default::default());
        let requests = vec![topics::Request::Subscribe("a".parse()?), topics::Request::Learn, publish, relays];
        feed(Topics::new(topics::Settings::every(Ticks(1))), requests, &frames);

        let ask = queries::Request::Ask { name: name(), payload, members: vec![1, 2], failed: vec![], timeout };
        let machine = Queries::new(queries::Settings::every(Ticks(1), Ticks(1)));
        feed(machine, vec![queries::Request::Handle(name()), ask], &frames);

        let collect = gauges::Request::Collect { name: name(), members: vec![(1, 0), (2, 0)], timeout };
        feed(Gauges::new(gauges::Settings::every(Ticks(1))), vec![collect], &frames);
    }
}
