//! Single steps of streams, and forged messages.

use proptest::prelude::*;
use rumormill_contract::bytes::Bytes;
use rumormill_contract::rumor::{PayloadTooLong, Rumor};
use rumormill_contract::{Effect, Event, Ticks};
use rumormill_protocols::protocols::streams::{
    ANY, Content, Head, Message, NotSent, Notice, Part, Request, Settings, Streams, Timer,
};

use super::small;
use crate::common::{Machine, NoDraw, armed, notices, rumor_of, sent, source};
use crate::counting::allocations;

type Process = Machine<u32, Streams<u32>>;
type Effects = Vec<Effect<'static, u32, Streams<u32>>>;

/// Node 0, which knows node 1 alone, and so never draws.
fn process(settings: Settings) -> Process {
    let mut process = Machine::new(0, [1], Streams::new(settings));
    assert_eq!(armed(&process.start()), [(Timer::Period, Ticks(200))]);
    process
}

fn broadcast(process: &mut Process, message: &'static str) -> Effects {
    process.ask(Request::Broadcast(Bytes::from_static(message.as_bytes())))
}

fn fire(process: &mut Process, timer: Timer) -> Effects {
    process.act(Event::Timer(timer), &mut NoDraw)
}

/// Segment `number` of a stream. It has one message, whose payload is that number.
fn part(origin: u32, number: u64) -> Message<u32> {
    let block = Bytes::from(vec![1, 0, number as u8]);
    Message::Part {
        origin,
        number,
        silence: 0,
        part: Part { sequence: number, key: None, content: Content::Messages(block) },
    }
}

fn delivered(origin: u32, number: u64) -> Notice<u32> {
    Notice::Delivered(rumor_of(origin, number, 1))
}

fn want(origin: u32, next: u64, credit: u16, lost: u16) -> Message<u32> {
    Message::Want { origin, next, credit, lost }
}

fn heads(head: (u32, u64, u64), answer: bool) -> Message<u32> {
    let (origin, oldest, next) = head;
    Message::Heads { heads: vec![Head { origin, age: 0, oldest, next }], answer }
}

/// The numbers of the segments that are sent, with their destinations.
fn parts_sent(effects: &Effects) -> Vec<(Vec<u32>, u64)> {
    let number = |(to, message)| match message {
        Message::Part { number, .. } => Some((to, number)),
        _ => None,
    };
    sent(effects).into_iter().filter_map(number).collect()
}

#[test]
fn a_message_of_a_long_stream_does_not_keep_its_datagram_alive() {
    let mut process = process(Settings { store: 1000, ..small() });
    (0..500).for_each(|number| drop(process.receive(1, part(2, number))));
    let datagram = Bytes::from(vec![1, 0, 7]);
    let part = Part { sequence: 500, key: None, content: Content::Messages(datagram.clone()) };
    let effects = process.receive(1, Message::Part { origin: 2, number: 500, silence: 0, part });
    assert!(matches!(notices(&effects)[..], [Notice::Delivered(_)]));
    assert!(datagram.is_unique());
}

#[test]
fn the_first_message_is_sent_at_once_and_further_ones_share_a_part() {
    let mut process = process(small());
    let effects = broadcast(&mut process, "a");
    assert_eq!(parts_sent(&effects), [(vec![1], 0)]);
    assert_eq!(armed(&effects), [(Timer::Tick, Ticks(10))]);
    process.receive(1, want(0, 1, 4, 0));
    assert!(broadcast(&mut process, "b").is_empty());
    assert!(broadcast(&mut process, "c").is_empty());
    let effects = fire(&mut process, Timer::Tick);
    let content = Content::Messages(Bytes::from_static(b"\x01\0b\x01\0c"));
    let part = Part { sequence: 1, key: None, content };
    assert_eq!(
        sent(&effects),
        [(vec![1], Message::Part { origin: 0, number: 1, silence: 0, part })]
    );
    let payloads = notices(&effects).into_iter().map(|notice| match notice {
        Notice::Delivered(Rumor { id, payload }) => (id.sequence, payload),
        other => panic!("{other:?}"),
    });
    assert_eq!(payloads.collect::<Vec<_>>(), [(1, "b".into()), (2, "c".into())]);
    assert_eq!(armed(&effects), [(Timer::Tick, Ticks(10))]);
    assert!(fire(&mut process, Timer::Tick).is_empty(), "the timer is armed only if needed");
}

#[test]
fn a_full_part_is_sent_before_the_tick() {
    let mut process = process(small());
    broadcast(&mut process, "a");
    process.receive(1, want(0, 1, 4, 0));
    assert!(broadcast(&mut process, "bcd").is_empty());
    assert_eq!(parts_sent(&broadcast(&mut process, "efg")), [(vec![1], 1)]);
}

#[test]
fn a_message_that_is_too_long_is_refused_before_anything_is_sent() {
    let mut process = process(small());
    let effects = broadcast(&mut process, "0123456789abcdefg");
    let too_long = PayloadTooLong { length: 17, limit: 16 };
    assert_eq!(effects, [Effect::Notify(Notice::NotSent(NotSent::TooLong(too_long)))]);
    let effects = broadcast(&mut process, "0123456789abcdef");
    let whole = notices(&effects);
    assert!(matches!(&whole[..], [Notice::Delivered(rumor)] if rumor.payload.len() == 16));
}

/// The store is full of segments that no other node has, so the origin keeps them and refuses more.
#[test]
fn the_origin_has_room_again_when_another_process_has_its_messages() {
    let mut process = process(small());
    let accepted = (0..20).take_while(|_| {
        process.node.protocol.has_room(16) && {
            !notices(&broadcast(&mut process, "0123456789abcdef")).is_empty()
        }
    });
    let accepted = accepted.count() as u64;
    assert_eq!(accepted, 2, "half of the store");
    let refused = notices(&broadcast(&mut process, "0123456789abcdef"));
    assert_eq!(refused, [Notice::NotSent(NotSent::NoRoom)]);
    for _ in 0..10 {
        fire(&mut process, Timer::Period);
    }
    assert!(!process.node.protocol.has_room(16), "they are kept for any time");
    let effects = process.receive(1, want(0, 0, 4, u16::MAX));
    assert_eq!(parts_sent(&effects), [(vec![1], 0), (vec![1], 1), (vec![1], 2), (vec![1], 3)]);
    process.receive(1, want(0, 4, 4, 0));
    assert!(process.node.protocol.has_room(16));
}

#[test]
fn parts_are_delivered_in_order_and_a_missing_one_is_asked_for_once() {
    let mut process = process(small());
    let effects = process.receive(1, part(5, 0));
    assert_eq!(notices(&effects), [delivered(5, 0)]);
    assert!(sent(&effects).contains(&(vec![1], want(5, 1, 4, 0))), "a subscription");
    assert_eq!(sent(&process.receive(1, part(5, 0))), [(vec![1], want(5, 1, 4, 0))], "a duplicate");
    assert_eq!(sent(&process.receive(1, part(5, 2))), [(vec![1], want(5, 1, 2, 1))]);
    assert!(process.receive(1, part(5, 4)).is_empty(), "part 1 has been asked for");
    let effects = process.receive(1, part(5, 1));
    assert_eq!(notices(&effects), [delivered(5, 1), delivered(5, 2)]);
    assert!(sent(&effects).contains(&(vec![1], want(5, 3, 2, 1))), "the next gap");
    let effects = process.receive(1, part(5, 3));
    assert_eq!(notices(&effects), [delivered(5, 3), delivered(5, 4)]);
}

/// A child that lacks only segment 1 gets just that one. A child that also lacks the later ones
/// gets all.
#[test]
fn lost_parts_are_sent_again_and_no_others() {
    let mut process = process(small());
    process.receive(1, part(5, 0));
    process.receive(2, want(5, 1, 4, 0));
    (1..4).for_each(|number| drop(process.receive(1, part(5, number))));
    assert_eq!(parts_sent(&process.receive(2, want(5, 1, 4, 1))), [(vec![2], 1)]);
    let all = [(vec![2], 1), (vec![2], 2), (vec![2], 3)];
    assert_eq!(parts_sent(&process.receive(2, want(5, 1, 4, u16::MAX))), all);
}

/// Segments in flight are still accepted. Meanwhile, the node looks for no other parent.
#[test]
fn a_process_with_a_slow_application_grants_no_credit_until_it_accepts_messages_again() {
    let mut process = process(small());
    process.receive(1, part(5, 0));
    assert!(process.ask(Request::Accept(false)).is_empty());
    assert_eq!(notices(&process.receive(1, part(5, 1))), [delivered(5, 1)]);
    let effects = process.receive(1, part(5, 2));
    assert_eq!(sent(&effects), [(vec![1], want(5, 3, 0, 0))]);
    process.receive(1, heads((5, 0, 9), true));
    let grants = |effects: &Effects| {
        sent(effects)
            .iter()
            .any(|(_, message)| matches!(message, Message::Want { credit: 1.., .. }))
    };
    assert!(!grants(&fire(&mut process, Timer::Period)));
    let effects = process.ask(Request::Accept(true));
    assert!(matches!(sent(&effects)[..], [(_, Message::Want { next: 3, credit: 1.., .. })]));
}

/// The node's child keeps its store full. Each `Want` of the node would renew its subscription at
/// its parent.
#[test]
fn a_process_without_room_asks_its_source_to_wait_for_a_limited_time() {
    let mut process = process(Settings { patience: 4, ..small() });
    process.receive(1, part(5, 0));
    process.receive(2, want(5, 0, 0, 0));
    (1..8).for_each(|number| drop(process.receive(1, part(5, number))));
    let asks = [(); 6].map(|()| {
        process.receive(2, want(5, 0, 0, 0));
        sent(&fire(&mut process, Timer::Period)).contains(&(vec![1], want(5, 8, 0, 0)))
    });
    assert_eq!(asks, [true, true, true, false, false, false]);
}

#[test]
fn a_process_that_is_not_the_source_is_stopped_and_its_parts_are_used() {
    let mut process = process(small());
    process.receive(1, part(5, 0));
    assert!(process.receive(2, part(5, 0)).is_empty(), "the first part is flooded");
    let effects = process.receive(2, part(5, 1));
    assert_eq!(sent(&effects)[0], (vec![2], Message::Stop { origin: 5 }));
    assert_eq!(notices(&effects), [delivered(5, 1)]);
    process.receive(3, want(5, 2, 4, 0));
    process.receive(3, Message::Stop { origin: 5 });
    assert!(parts_sent(&process.receive(1, part(5, 2))).is_empty());
}

#[test]
fn subscribers_at_the_same_position_share_a_message_and_a_silent_one_is_removed() {
    let mut process = process(small());
    process.receive(1, part(5, 0));
    for peer in [2, 3, 4] {
        process.receive(peer, want(5, 1, 4, 0));
    }
    assert_eq!(parts_sent(&process.receive(1, part(5, 1))), [(vec![2, 3], 1)], "two at most");
    process.receive(2, want(5, 2, 4, 0));
    fire(&mut process, Timer::Period);
    let subscribers = |process: &Process| process.node.protocol.streams()[1].subscribers.len();
    assert_eq!(subscribers(&process), 2);
    fire(&mut process, Timer::Period);
    assert_eq!(subscribers(&process), 1);
}

#[test]
fn a_silent_subscriber_is_removed_after_any_patience() {
    for patience in 0..=u8::MAX {
        let mut process = process(Settings { patience, ..small() });
        process.receive(1, part(5, 0));
        process.receive(2, want(5, 0, 4, 0));
        let waited = (0..1000).take_while(|_| {
            fire(&mut process, Timer::Period);
            !process.node.protocol.streams()[1].subscribers.is_empty()
        });
        assert_eq!(waited.count(), usize::from(patience));
    }
}

/// Node 1 has segments 3 and 4. The origin is asked for the earlier ones in each period, before
/// they are skipped.
#[test]
fn missing_messages_are_reported_once_when_no_process_has_them() {
    let mut process = process(small());
    process.receive(1, part(5, 0));
    for asked in [(vec![5], want(5, 1, 4, u16::MAX)), (vec![1], want(5, ANY, 4, u16::MAX))] {
        process.receive(1, heads((5, 3, 5), true));
        assert!(sent(&fire(&mut process, Timer::Period)).contains(&asked));
    }
    assert!(process.receive(1, heads((5, 3, 5), true)).is_empty());
    let missed = Notice::Missed { origin: 5, first: 1, last: 2 };
    assert_eq!(notices(&process.receive(1, part(5, 3))), [missed, delivered(5, 3)]);
    assert_eq!(notices(&process.receive(1, part(5, 4))), [delivered(5, 4)]);
}

/// The origin is asked before anything is skipped. Then the node with the older segments is asked.
#[test]
fn a_process_without_messages_goes_on_as_soon_as_the_origin_lacks_the_first() {
    for (oldest, asked) in [(2, 5), (3, 1), (4, 1)] {
        let mut process = process(small());
        let effects = process.receive(1, heads((5, 3, 6), true));
        assert_eq!(sent(&effects), [(vec![5], want(5, 0, 4, u16::MAX))]);
        assert!(process.receive(1, heads((5, 3, 6), true)).is_empty(), "it is not the origin");
        let effects = process.receive(5, heads((5, oldest, 6), true));
        assert_eq!(sent(&effects).last(), Some(&(vec![asked], want(5, ANY, 4, u16::MAX))));
        let first = oldest.min(3);
        assert!(process.receive(asked, heads((5, first, 6), true)).is_empty());
        let missed = Notice::Missed { origin: 5, first: 0, last: first - 1 };
        assert_eq!(notices(&process.receive(asked, part(5, first))), [missed, delivered(5, first)]);
    }
}

/// Node 1 claims segments that do not exist. The origin denies that in each period.
#[test]
fn the_origin_refutes_a_forged_claim() {
    let mut process = process(small());
    process.receive(5, part(5, 0));
    for _ in 0..10 {
        process.receive(1, heads((5, 7, 9), true));
        fire(&mut process, Timer::Period);
        process.receive(5, heads((5, 0, 1), true));
    }
    assert_eq!(notices(&process.receive(5, part(5, 1))), [delivered(5, 1)]);
}

#[test]
fn a_part_that_is_no_longer_stored_is_answered_by_what_is() {
    let mut process = process(small());
    for number in 0..10 {
        process.receive(1, part(5, number));
    }
    let effects = process.receive(2, want(5, 1, 4, u16::MAX));
    let answer = (vec![2], heads((5, 2, 10), true));
    assert_eq!(sent(&effects), std::slice::from_ref(&answer));
    let effects = process.receive(2, want(5, ANY, 1, u16::MAX));
    assert_eq!(sent(&effects), [answer, (vec![2], part(5, 2))]);
}

/// A stream without received segments is evicted for a new one. A stream with messages is kept.
#[test]
fn there_is_a_limit_on_streams() {
    let mut process = process(small());
    process.receive(1, part(5, 0));
    process.receive(1, heads((6, 0, 4), true));
    assert_eq!(notices(&process.receive(1, part(7, 0))), [Notice::TurnedAway(7)]);
    fire(&mut process, Timer::Period);
    assert_eq!(notices(&process.receive(1, part(7, 0))), [delivered(7, 0)]);
    fire(&mut process, Timer::Period);
    assert_eq!(notices(&process.receive(1, part(8, 0))), [Notice::TurnedAway(8)]);

    let mut process = self::process(Settings { forget_after: Some(2), ..small() });
    process.receive(1, part(5, 0));
    process.receive(1, part(6, 0));
    fire(&mut process, Timer::Period);
    assert_eq!(notices(&process.receive(1, part(7, 0))), [Notice::TurnedAway(7)]);
    fire(&mut process, Timer::Period);
    assert_eq!(notices(&process.receive(1, part(7, 0))), [delivered(7, 0)]);
}

/// A neighbour may send again, and its earlier messages would then be delivered once more.
#[test]
fn the_stream_of_a_neighbor_is_the_last_to_be_forgotten() {
    for origins in [[1, 5], [5, 1]] {
        let mut process = process(Settings { forget_after: Some(1), ..small() });
        for origin in origins {
            process.receive(1, part(origin, 0));
        }
        fire(&mut process, Timer::Period);
        assert_eq!(notices(&process.receive(1, part(7, 0))), [delivered(7, 0)]);
        assert_eq!(notices(&process.receive(1, part(1, 0))), []);
    }
}

/// Segments are received, delivered and forwarded to a child, while old ones are dropped.
#[test]
fn a_relay_allocates_nothing_in_the_steady_state() {
    let mut process = process(small());
    process.receive(1, part(5, 0));
    let relay = |process: &mut Process, number| {
        let (from, message) = (1, part(5, number));
        let _datagram = message.clone();
        let received = Event::Message { from, message };
        let acknowledged = Event::Message { from: 2, message: want(5, number + 1, 4, 0) };
        let mut sent = 0;
        let (calls, ..) = allocations(|| {
            for event in [received, acknowledged] {
                process.node.handle(event, &mut NoDraw, &mut process.effects);
                let effects = process.effects.drain();
                sent += effects.filter(|effect| matches!(effect, Effect::Send { .. })).count();
            }
        });
        (calls, sent)
    };
    for number in 1..100 {
        relay(&mut process, number);
    }
    let (calls, sent): (Vec<_>, Vec<_>) =
        (100..1000).map(|number| relay(&mut process, number)).unzip();
    assert_eq!(calls.iter().sum::<usize>(), 0);
    assert!(sent.iter().sum::<usize>() >= 900);
}

#[test]
fn the_last_places_are_for_neighbours_and_are_freed_first() {
    let mut process = process(Settings { for_neighbors: 1, forget_after: Some(1), ..small() });
    let hear = |process: &mut Process, origin| notices(&process.receive(1, part(origin, 0)));
    assert_eq!(hear(&mut process, 5), [delivered(5, 0)]);
    assert_eq!(hear(&mut process, 6), [Notice::TurnedAway(6)]);
    assert_eq!(hear(&mut process, 1), [delivered(1, 0)]);
    fire(&mut process, Timer::Period);
    assert_eq!(hear(&mut process, 6), [delivered(6, 0)]);
    assert_eq!(process.node.protocol.streams().len(), 2);
}

/// Each origin fills as much of the store as it gets, and then makes way for the next.
#[test]
fn origins_that_have_stopped_do_not_keep_their_room() {
    let mut process = process(Settings { store: 1000, streams: 21, ..small() });
    for origin in 5..25 {
        for number in 0..1000 {
            process.receive(1, part(origin, number));
        }
    }
    fire(&mut process, Timer::Period);
    let parts = process.node.protocol.streams().iter().map(|stream| stream.parts());
    assert_eq!(parts.clone().map(|parts| parts.len()).sum::<usize>(), 1000);
    let room: usize = parts.map(|parts| parts.capacity()).sum();
    assert!(room <= 1500, "{room}");
}

/// Covers a message of two fragments, and the message after it.
#[test]
fn a_key_comes_with_a_message_and_is_reported_when_it_is_complete() {
    let mut origin = process(small());
    let ask = Request::Ask { message: Bytes::from_static(b"two parts"), key: 7 };
    let keys = sent(&origin.ask(ask)).into_iter().map(|(_, message)| match message {
        Message::Part { part, .. } => part.key,
        other => panic!("{other:?}"),
    });
    assert_eq!(keys.collect::<Vec<_>>(), [Some(7)], "the others follow when they are wanted");

    let mut process: Process = Machine::new(0, [1], Streams::new(small()).reporting());
    process.start();
    let mut has = |number, sequence, key, content| {
        let part = Part { sequence, key, content };
        let message = Message::Part { origin: 1, number, silence: 0, part };
        let notices = notices(&process.receive(1, message));
        notices.into_iter().find(|notice| matches!(notice, Notice::Has { .. }))
    };
    let piece = |index| Content::Piece { index, count: 2, bytes: Bytes::from_static(b"piece") };
    let expected = |next, key| Some(Notice::Has { origin: 1, first: 0, next, key });
    assert_eq!(has(0, 0, Some(7), piece(0)), None);
    assert_eq!(has(1, 0, None, piece(1)), expected(1, Some(7)));
    let next = Content::Messages(Bytes::from_static(b"\x01\0x"));
    assert_eq!(has(2, 1, None, next), expected(2, None));
}

/// Small numbers, and those at the ends of the range.
fn numbers() -> impl Strategy<Value = u64> {
    prop_oneof![8 => 0..12_u64, 1 => (u64::MAX - 3)..=u64::MAX, 1 => ((1_u64 << 62) - 2)..(1 << 62) + 2]
}

fn contents() -> impl Strategy<Value = Content> {
    let bytes = || proptest::collection::vec(0..4_u8, 0..12).prop_map(Bytes::from);
    let counts = || prop_oneof![0..4_u32, Just(u32::MAX)];
    let piece = |(index, count, bytes)| Content::Piece { index, count, bytes };
    prop_oneof![bytes().prop_map(Content::Messages), (counts(), counts(), bytes()).prop_map(piece)]
}

fn forged() -> impl Strategy<Value = Message<u32>> {
    let origins = || 0..6_u32;
    let part = (origins(), numbers(), any::<u16>(), numbers(), contents()).prop_map(
        |(origin, number, silence, sequence, content)| Message::Part {
            origin,
            number,
            silence,
            part: Part { sequence, key: None, content },
        },
    );
    let wanted = (origins(), numbers(), any::<u16>(), prop_oneof![Just(0), Just(1), any::<u16>()]);
    let head = (origins(), any::<u8>(), numbers(), numbers());
    let head = head.prop_map(|(origin, age, oldest, next)| Head { origin, age, oldest, next });
    prop_oneof![
        4 => part,
        3 => wanted.prop_map(|(origin, next, credit, lost)| want(origin, next, credit, lost)),
        1 => origins().prop_map(|origin| Message::Stop { origin }),
        2 => (proptest::collection::vec(head, 0..4), any::<bool>())
            .prop_map(|(heads, answer)| Message::Heads { heads, answer }),
    ]
}

#[derive(Clone, Debug)]
enum Step {
    Forged(u32, Message<u32>),
    Fire(Timer),
    Broadcast(usize),
}

fn steps() -> impl Strategy<Value = Step> {
    prop_oneof![
        8 => (1..6_u32, forged()).prop_map(|(from, message)| Step::Forged(from, message)),
        1 => prop_oneof![Just(Timer::Tick), Just(Timer::Period)].prop_map(Step::Fire),
        1 => (0..20_usize).prop_map(Step::Broadcast),
    ]
}

proptest! {
    /// Whatever arrives, no limit is exceeded, and messages are delivered once and in order.
    #[test]
    fn forged_messages_exceed_no_limit(steps in proptest::collection::vec(steps(), 0..200)) {
        let limits = small();
        let mut process = process(limits.clone());
        let (mut random, mut next) = (source(1), [0_u64; 6]);
        for step in steps {
            let event = match step {
                Step::Forged(from, message) => Event::Message { from, message },
                Step::Fire(timer) => Event::Timer(timer),
                Step::Broadcast(length) => {
                    Event::Request(Request::Broadcast(Bytes::from(vec![0; length])))
                }
            };
            let effects = process.act(event, &mut random);
            for notice in notices(&effects) {
                match notice {
                    Notice::Delivered(rumor) => {
                        let next = &mut next[rumor.id.origin as usize];
                        prop_assert!(rumor.id.sequence >= *next);
                        *next = rumor.id.sequence + 1;
                    }
                    Notice::Missed { origin, first, last } => {
                        prop_assert!(first >= next[origin as usize] && last >= first);
                        next[origin as usize] = last + 1;
                    }
                    Notice::Has { .. } | Notice::NotSent(_) | Notice::TurnedAway(_) => {}
                }
            }
            let streams = process.node.protocol.streams();
            let stored: usize = streams.iter().map(|stream| stream.stored()).sum();
            prop_assert!(stored <= limits.store as usize);
            prop_assert!(streams.len() <= usize::from(limits.streams));
            for stream in streams {
                prop_assert!(stream.subscribers.len() <= usize::from(limits.subscribers));
                // The node's own segments have 8 bytes, and those of others at most a quarter more.
                prop_assert!(stream.parts().iter().all(|part| part.bytes().len() <= 10));
            }
        }
    }
}
