//! The rules of streams, as other nodes and the driver see them: in messages, notices and timers.

use std::hash::{BuildHasher, RandomState};

use rumormill_contract::bytes::Bytes;
use rumormill_contract::{Effect, Event, Protocol};
use rumormill_protocols::protocols::renyi_erdos::Fanout;
use rumormill_protocols::protocols::streams::{
    Content, Head, Message, Notice, PART_OVERHEAD, Part, Request, Settings, Streams, Timer,
};

use super::small;
use crate::common::{Machine, WidePeer, armed, encoded_length, notices, sent, sorted, source};

type Node = Machine<u32, Streams<u32>>;
type Effects = Vec<Effect<'static, u32, Streams<u32>>>;

/// The origin of the stream that node 0 receives.
const ORIGIN: u32 = 5;

/// The first segment goes to all neighbours, without a draw.
fn settings() -> Settings {
    Settings { margin: i16::MAX, ..super::settings() }
}

/// Node 0, whose only neighbour is node 1.
fn node(settings: Settings) -> Node {
    let mut node = Machine::new(0, [1], Streams::new(settings));
    node.start();
    node
}

/// A node that has received this number of segments from node 1.
fn receiver(segments: u64, settings: Settings) -> Node {
    let mut node = node(settings);
    (0..segments).for_each(|number| drop(node.receive(1, segment(number))));
    node
}

/// Segments of 100 bytes, and messages of up to ten fragments.
fn medium() -> Settings {
    Settings { max_message: PART_OVERHEAD + 100, max_payload: 1000, store: 100, ..settings() }
}

fn fire(node: &mut Node, timer: Timer) -> Effects {
    node.act(Event::Timer(timer), &mut source(1))
}

fn request(length: usize) -> Request {
    Request::Broadcast(Bytes::from(vec![0; length]))
}

fn part(origin: u32, number: u64, sequence: u64, content: Content) -> Message<u32> {
    Message::Part { origin, number, silence: 0, part: Part { sequence, key: None, content } }
}

fn one_message() -> Content {
    Content::Messages(Bytes::from_static(b"\x01\0x"))
}

/// A segment of a stream that has one message in each segment.
fn segment(number: u64) -> Message<u32> {
    part(ORIGIN, number, number, one_message())
}

fn fragment(index: u32, count: u32, size: usize) -> Content {
    Content::Piece { index, count, bytes: Bytes::from(vec![0; size]) }
}

fn want(origin: u32, next: u64, credit: u16, lost: u16) -> Message<u32> {
    Message::Want { origin, next, credit, lost }
}

fn head(origin: u32, oldest: u64, next: u64) -> Head<u32> {
    Head { origin, age: 0, oldest, next }
}

/// A digest that is not answered.
fn digest(oldest: u64, next: u64) -> Message<u32> {
    Message::Heads { heads: vec![head(ORIGIN, oldest, next)], answer: true }
}

/// The `Want` among these effects: its destination, `next`, `credit` and `lost`.
fn wanted(effects: &Effects) -> Option<(u32, u64, u16, u16)> {
    sent(effects).into_iter().find_map(|(to, message)| match message {
        Message::Want { next, credit, lost, .. } => Some((to[0], next, credit, lost)),
        _ => None,
    })
}

/// The entries of the digests that are sent.
fn announced(effects: &Effects) -> Vec<Head<u32>> {
    let heads =
        |(_, message)| if let Message::Heads { heads, .. } = message { heads } else { vec![] };
    sent(effects).into_iter().flat_map(heads).collect()
}

/// The numbers of the segments that are sent.
fn segments(effects: &Effects) -> Vec<u64> {
    let number = |(_, message)| match message {
        Message::Part { number, .. } => Some(number),
        _ => None,
    };
    sent(effects).into_iter().filter_map(number).collect()
}

/// The lengths of the messages that are delivered.
fn delivered(effects: &Effects) -> Vec<usize> {
    let length = |notice| match notice {
        Notice::Delivered(rumor) => Some(rumor.payload.len()),
        _ => None,
    };
    notices(effects).into_iter().filter_map(length).collect()
}

fn is_flushed(node: &Node) -> bool {
    node.node.protocol.is_flushed(&node.node.neighborhood)
}

/// A segment has eight bytes, and a message takes two more than its length.
#[test]
fn messages_share_a_segment_whenever_they_fit() {
    for (first, second) in (0..=6).flat_map(|first| (0..=6).map(move |second| (first, second))) {
        let mut node = node(Settings { store: 100, ..small() });
        node.ask(request(1));
        node.receive(1, want(0, 1, 4, 0));
        let mut effects = node.ask(request(first));
        effects.extend(node.ask(request(second)));
        effects.extend(fire(&mut node, Timer::Tick));
        let expected = if first + second + 4 <= 8 { 1 } else { 2 };
        assert_eq!(segments(&effects).len(), expected, "{first} and {second} bytes");
        assert_eq!(delivered(&effects), [first, second]);
    }
}

#[test]
fn no_message_exceeds_max_message_unless_that_is_too_small_for_one_byte() {
    assert_eq!(Settings { max_message: 0, ..small() }.part(), 3);
    for length in 0..=16 {
        let mut node = node(small());
        node.receive(1, want(0, 0, 4, 0));
        let mut sizes = Vec::new();
        for (_, message) in sent(&node.ask(request(length))) {
            let Message::Part { part, .. } = message else { panic!("{message:?}") };
            assert_eq!(matches!(part.content, Content::Piece { .. }), length > 6, "a fragment");
            sizes.push(part.bytes().len());
        }
        assert!(!sizes.is_empty() && sizes.iter().all(|size| *size <= 8), "{length}: {sizes:?}");
    }
}

#[test]
fn an_origin_fills_half_of_its_store_with_what_no_other_node_has() {
    for store in 4..12 {
        let mut node = node(Settings { store, ..small() });
        for _ in 0..store / 2 {
            assert!(node.node.has_room(&request(8)));
            assert_eq!(delivered(&node.ask(request(8))), [8]);
        }
        assert!(!node.node.has_room(&request(8)), "a store of {store}");
        assert!(node.node.has_room(&request(17)), "what is too long is rejected at once");
    }
}

#[test]
fn an_origin_reports_each_message_that_it_accepts() {
    let mut node: Node = Machine::new(0, [1], Streams::new(small()).reporting());
    node.start();
    for next in 1..=2 {
        let report = Notice::Has { origin: 0, first: 0, next, key: None };
        assert_eq!(notices(&node.ask(request(1)))[0], report);
    }
}

#[test]
fn the_first_segment_is_flooded_with_the_fanout_for_the_cluster() {
    let fanout = Fanout::reaching(12, 0);
    let receivers = (0..30).map(|seed| {
        let mut node: Node =
            Machine::new(0, 1..12, Streams::new(Settings { margin: 0, ..small() }));
        node.start();
        assert_eq!(node.node.protocol.fanout(), fanout);
        sent(&node.act(Event::Request(request(1)), &mut source(seed)))[0].0.len()
    });
    let mut receivers = sorted(receivers);
    receivers.dedup();
    assert_eq!(receivers, [fanout.whole(), fanout.whole() + 1]);
}

#[test]
fn a_node_is_flushed_when_another_one_and_each_subscribed_neighbour_have_its_messages() {
    let mut node = node(small());
    assert!(is_flushed(&node));
    node.ask(request(1));
    assert!(!is_flushed(&node));
    for (subscriber, next) in [(1, 0), (2, 1)] {
        node.receive(subscriber, want(0, next, 4, 0));
        assert!(!is_flushed(&node), "its neighbour lacks the message");
    }
    node.receive(1, want(0, 1, 4, 0));
    assert!(is_flushed(&node));
    node.ask(request(1));
    assert!(!is_flushed(&node), "the message waits for the tick");
    fire(&mut node, Timer::Tick);
    node.receive(1, want(0, 2, 4, 0));
    assert!(is_flushed(&node), "node 2 is no neighbour");
}

#[test]
fn a_driver_learns_what_is_retransmitted() {
    assert_eq!([segment(0), digest(0, 1)].each_ref().map(Streams::is_reliable), [true, false]);
}

#[test]
fn the_segments_of_another_origin_may_be_a_quarter_larger() {
    for (size, limit) in [(125, None), (126, Some("max_message")), (200, Some("max_message"))] {
        let (mut node, message) = (node(medium()), part(ORIGIN, 0, 0, fragment(0, 1, size)));
        assert_eq!(node.node.protocol.exceeded_limit(&message), limit);
        let is_rejected = notices(&node.receive(1, message)) == [Notice::TurnedAway(ORIGIN)];
        assert_eq!(is_rejected, limit.is_some(), "{size} bytes");
    }
}

#[test]
fn a_message_that_is_too_long_or_has_too_many_fragments_is_reported_as_missed() {
    for (count, size, limit) in [
        (10, 100, None),
        (13, 76, None),
        (11, 100, Some("max_payload")),
        (9, 125, Some("max_payload")),
        (14, 70, Some("max_message")),
        (15, 60, Some("max_message")),
    ] {
        let mut node = node(medium());
        let message = |index: u32| part(ORIGIN, index.into(), 0, fragment(index, count, size));
        assert_eq!(node.node.protocol.exceeded_limit(&message(0)), limit, "{count} of {size}");
        let effects: Effects = (0..count).flat_map(|it| node.receive(1, message(it))).collect();
        match limit {
            None => assert_eq!(delivered(&effects), [count as usize * size]),
            Some(_) => {
                let missed = Notice::Missed { origin: ORIGIN, first: 0, last: 0 };
                assert_eq!(notices(&effects), [missed], "{count} of {size}");
            }
        }
    }
}

#[test]
fn fragments_that_do_not_belong_together_are_not_joined() {
    for (sequence, index) in [(0, 2), (1, 1)] {
        let mut node = node(medium());
        node.receive(1, part(ORIGIN, 0, 0, fragment(0, 2, 100)));
        let effects = node.receive(1, part(ORIGIN, 1, sequence, fragment(index, 2, 100)));
        assert_eq!(
            notices(&effects),
            [Notice::Missed { origin: ORIGIN, first: 0, last: sequence }]
        );
    }
}

/// The message reserves ten slots, and the longest one would need ten more.
#[test]
fn a_stalled_message_is_requested_again_from_its_start_if_it_blocks_the_store() {
    for (store, next) in [(15, 3), (19, 3), (20, 5), (30, 5)] {
        let mut node = receiver(3, Settings { store, patience: 2, ..medium() });
        let message = |index: u32| part(ORIGIN, 3 + u64::from(index), 3, fragment(index, 10, 100));
        (0..2).for_each(|index| drop(node.receive(1, message(index))));
        let has = [(); 2].map(|()| announced(&fire(&mut node, Timer::Period))[0].next);
        assert_eq!(has, [5, next], "a store of {store}");
        let effects = (0..10).flat_map(|index| node.receive(1, message(index))).collect();
        assert_eq!(delivered(&effects), [1000]);
    }
}

#[test]
fn impossible_segments_and_digests_are_ignored() {
    let mut node = node(small());
    let own = Message::Heads { heads: vec![head(0, 0, 3)], answer: true };
    for message in [
        part(0, 0, 0, one_message()),
        part(ORIGIN, u64::MAX, 0, one_message()),
        part(ORIGIN, 0, u64::MAX, one_message()),
        own,
        digest(0, u64::MAX),
        digest(4, 3),
    ] {
        assert_eq!(node.receive(1, message.clone()), [], "{message:?}");
    }
}

#[test]
fn segments_after_a_gap_are_kept_within_the_credit() {
    let mut node = receiver(1, small());
    let effects = [5, 4, 3, 2, 1].into_iter().flat_map(|it| node.receive(1, segment(it))).collect();
    assert_eq!(delivered(&effects).len(), 4);
}

#[test]
fn credit_is_renewed_when_half_is_used_and_grows_by_a_quarter() {
    let mut node = node(Settings { credit: 50, ..settings() });
    let grants = (0..70).filter_map(|number| wanted(&node.receive(1, segment(number))));
    let grants: Vec<_> = grants.map(|(_, next, credit, _)| (next, credit)).collect();
    assert_eq!(grants, [(1, 21), (12, 27), (26, 34), (43, 43), (65, 50)]);
    assert_eq!(wanted(&fire(&mut node, Timer::Tick)), Some((1, 70, 50, 0)), "the rest");
    assert_eq!(fire(&mut node, Timer::Tick), []);
}

/// The node keeps the other half of the store for its own stream.
#[test]
fn credit_is_a_share_of_the_store_without_what_is_reserved() {
    for (count, credit) in [(1, 15), (5, 13)] {
        let mut node = node(Settings { store: 31, ..medium() });
        let effects = node.receive(1, part(ORIGIN, 0, 0, fragment(0, count, 100)));
        assert_eq!(wanted(&effects), Some((1, 1, credit, 0)));
    }
}

#[test]
fn a_gap_is_reported_again_with_backoff_for_a_limited_time() {
    let mut node = receiver(1, settings());
    node.receive(1, segment(2));
    let ticks = [(); 8].map(|()| fire(&mut node, Timer::Tick));
    let repeated = (1..).zip(&ticks).filter(|(_, effects)| wanted(effects).is_some());
    assert_eq!(repeated.map(|(tick, _)| tick).collect::<Vec<_>>(), [1, 3, 7]);
    assert_eq!(ticks.iter().position(|effects| armed(effects).is_empty()), Some(7));
}

/// A node whose child, node 2, has subscribed but grants no credit.
fn blocked(segments: u64) -> Node {
    let mut node = receiver(1, small());
    node.receive(2, want(ORIGIN, 0, 0, 0));
    (1..segments).for_each(|number| drop(node.receive(1, segment(number))));
    node
}

#[test]
fn a_segment_that_finds_the_store_full_is_requested_again_when_there_is_capacity() {
    let mut node = blocked(8);
    assert_eq!(wanted(&node.receive(1, segment(8))), Some((1, 8, 0, 0)));
    assert_eq!(wanted(&node.receive(2, want(ORIGIN, 1, 0, 0))), Some((1, 8, 1, u16::MAX)));
}

#[test]
fn segments_after_a_gap_do_not_displace_what_a_subscriber_lacks() {
    let mut node = blocked(6);
    [7, 8, 6].into_iter().for_each(|number| drop(node.receive(1, segment(number))));
    assert_eq!(segments(&node.receive(2, want(ORIGIN, 0, 1, 0))), [0]);
}

#[test]
fn a_subscriber_gets_a_digest_only_if_it_asks_for_what_the_node_lacks() {
    for (next, lost, is_lacking) in [(0, 1, false), (2, 0, false), (2, 1, true), (3, 0, true)] {
        let effects = receiver(2, small()).receive(2, want(ORIGIN, next, 4, lost));
        assert_eq!(announced(&effects).len(), usize::from(is_lacking), "{next}, {lost}");
    }
}

#[test]
fn the_first_unacknowledged_segment_is_retransmitted_in_each_period() {
    for (next, credit, repeated) in [(1, 4, vec![1]), (1, 0, vec![]), (3, 4, vec![])] {
        let mut node = receiver(3, settings());
        node.receive(2, want(ORIGIN, next, credit, 0));
        assert_eq!(segments(&fire(&mut node, Timer::Period)), repeated);
    }
}

#[test]
fn an_outdated_acknowledgement_is_ignored_unless_it_reports_a_loss() {
    let mut node = receiver(3, settings());
    node.receive(2, want(ORIGIN, 2, 4, 0));
    assert_eq!(node.receive(2, want(ORIGIN, 1, 0, 0)), []);
    assert_eq!(segments(&node.receive(1, segment(3))), [3]);
    assert_eq!(segments(&node.receive(2, want(ORIGIN, 1, 4, 1))), [1]);
}

/// Node 2 has all ten messages. Node 1 sends a `Want` in each period.
#[test]
fn an_origin_waits_for_a_subscriber_while_it_makes_progress_and_longer_if_it_has_no_capacity() {
    for (progress, credit, periods) in [(0, 4, 3), (0, 0, 5), (1, 4, 10)] {
        let mut node = node(Settings { patience: 2, store: 100, ..small() });
        (0..10).for_each(|_| drop(node.ask(request(8))));
        node.receive(2, want(0, 10, 4, 0));
        node.receive(1, want(0, 0, credit, 0));
        let waited = (1..20).find(|period| {
            fire(&mut node, Timer::Period);
            is_flushed(&node) || {
                node.receive(1, want(0, progress * period, credit, 0));
                is_flushed(&node)
            }
        });
        assert_eq!(waited, Some(periods), "{progress}, {credit}");
    }
}

#[test]
fn a_subscriber_that_has_everything_stays_for_any_time() {
    let mut node = receiver(1, small());
    node.receive(2, want(ORIGIN, 1, 4, 0));
    (0..10).for_each(|_| drop(fire(&mut node, Timer::Period)));
    assert_eq!(segments(&node.receive(1, segment(1))), [1]);
}

/// The parent is node 1, and segment 1 is the next.
#[test]
fn a_node_that_lags_turns_to_the_node_with_the_next_segment_or_to_the_origin() {
    let cases: [(&[_], _); 7] = [
        (&[(2, 0, 5)], Some(2)),
        (&[(2, 0, 5), (3, 3, 5)], Some(2)),
        (&[(3, 3, 5), (2, 0, 5)], Some(2)),
        (&[(1, 0, 5)], Some(ORIGIN)),
        (&[(2, 3, 5)], Some(ORIGIN)),
        (&[(2, 0, 1)], None),
        (&[(2, 5, 5)], None),
    ];
    for (digests, parent) in cases {
        let mut node = receiver(1, settings());
        for &(from, oldest, next) in digests {
            node.receive(from, digest(oldest, next));
        }
        let effects = fire(&mut node, Timer::Period);
        assert_eq!(wanted(&effects).map(|(to, ..)| to), parent, "{digests:?}");
        let stops = sent(&effects).contains(&(vec![1], Message::Stop { origin: ORIGIN }));
        assert_eq!(stops, parent.is_some());
    }
}

#[test]
fn a_node_that_accepts_nothing_keeps_its_parent() {
    let mut node = receiver(1, small());
    node.ask(Request::Accept(false));
    node.receive(2, digest(0, 5));
    assert_eq!(wanted(&fire(&mut node, Timer::Period)), None);
}

#[test]
fn a_young_node_begins_after_the_messages_of_a_stream_that_is_older_than_itself() {
    for (age, next, lost) in [(0, 0, u16::MAX), (8, 0, u16::MAX), (9, 3, 0), (50, 3, 0)] {
        let heads = vec![Head { age, ..head(ORIGIN, 0, 3) }];
        let effects = node(settings()).receive(1, Message::Heads { heads, answer: true });
        assert_eq!(wanted(&effects), Some((1, next, 16, lost)), "an age of {age}");
    }
}

#[test]
fn nothing_is_skipped_at_once_unless_the_origin_has_only_later_segments_and_none_came() {
    for (received, oldest, next) in [(0, 0, 3), (0, 3, 3), (1, 3, 5)] {
        let mut node = node(settings());
        assert!(wanted(&node.receive(ORIGIN, digest(0, 0))).is_some(), "it subscribes");
        (0..received).for_each(|number| drop(node.receive(ORIGIN, segment(number))));
        assert_eq!(node.receive(ORIGIN, digest(oldest, next)), [], "{oldest} to {next}");
    }
}

/// A node with two segments from each of these origins. Two streams fit into one of its digests.
fn with_streams(origins: std::ops::Range<u32>) -> Node {
    let mut node = node(Settings { max_message: 110, ..settings() });
    for (origin, number) in origins.flat_map(|origin| [(origin, 0), (origin, 1)]) {
        node.receive(1, part(origin, number, number, one_message()));
    }
    node
}

#[test]
fn digests_name_all_streams_in_turn() {
    let mut node = with_streams(5..10);
    let digests = [(); 5].map(|()| announced(&fire(&mut node, Timer::Period)));
    let origins: Vec<_> = digests.concat().iter().map(|head| head.origin).collect();
    assert_eq!(origins, [5, 6, 7, 8, 9, 5, 6, 7, 8, 9]);
}

/// No counter grows for ever.
#[test]
fn an_idle_node_returns_to_the_same_state() {
    let mut node = with_streams(5..10);
    let [earlier, later] = [(); 2].map(|()| {
        (0..60).for_each(|_| drop(fire(&mut node, Timer::Period)));
        node.node.protocol.clone()
    });
    assert_eq!(earlier, later);
}

#[test]
fn a_digest_is_answered_with_recent_streams_and_those_of_which_the_sender_has_less() {
    let cases: [(&[_], &[u32]); 4] = [
        (&[(5, 2)], &[6, 7]),
        (&[(5, 1), (6, 2)], &[5, 7]),
        (&[(5, 2), (6, 3)], &[7]),
        (&[], &[5, 6]),
    ];
    for (listed, expected) in cases {
        let heads = listed.iter().map(|&(origin, next)| head(origin, 0, next)).collect();
        let effects = with_streams(5..8).receive(2, Message::Heads { heads, answer: false });
        let origins: Vec<_> = announced(&effects).iter().map(|head| head.origin).collect();
        assert_eq!((&origins[..], effects.len()), (expected, expected.len().min(1)), "{listed:?}");
    }
}

#[test]
fn a_stream_is_announced_for_half_of_the_time_after_which_it_may_be_forgotten() {
    let settings = Settings { forget_after: Some(10), ..settings() };
    let mut node = receiver(1, settings.clone());
    let counts = [(); 6].map(|()| announced(&fire(&mut node, Timer::Period)).len());
    assert_eq!(counts, [1, 1, 1, 1, 0, 0]);

    let mut node = self::node(settings);
    let heads = vec![Head { age: 50, ..head(ORIGIN, 0, 3) }];
    node.receive(1, Message::Heads { heads, answer: true });
    assert_eq!(announced(&fire(&mut node, Timer::Period)), [], "without a segment");
}

#[test]
fn the_limit_on_streams_holds_for_neighbours_too() {
    let mut node: Node =
        Machine::new(0, 1..=3, Streams::new(Settings { for_neighbors: 1, ..small() }));
    node.start();
    let is_rejected = [1, 2, 3].map(|origin| {
        let effects = node.receive(origin, part(origin, 0, 0, one_message()));
        notices(&effects) == [Notice::TurnedAway(origin)]
    });
    assert_eq!(is_rejected, [false, false, true]);
}

#[test]
fn nodes_that_store_different_messages_are_different_states() {
    let [one, other] = [1, 2].map(|size| {
        let mut node = node(small());
        node.receive(1, part(ORIGIN, 0, 0, fragment(0, 1, size)));
        node.node.protocol
    });
    let hasher = RandomState::new();
    assert!(one != other && hasher.hash_one(&one) != hasher.hash_one(&other));
    assert_ne!(format!("{one:?}"), format!("{other:?}"));
}

#[test]
fn segments_and_digests_of_the_longest_peers_fill_max_message() {
    let origin = WidePeer::default();
    let settings = Settings { max_message: 20_000, ..settings() };
    let content = fragment(u32::MAX, u32::MAX, settings.part());
    let part = Part { sequence: u64::MAX, key: Some(u64::MAX), content };
    let segment = Message::Part { origin, number: u64::MAX, silence: u16::MAX, part };
    assert_eq!(encoded_length(&segment), 20_000);

    let head = Head { origin, age: u8::MAX, oldest: u64::MAX, next: u64::MAX };
    let digest = |count| encoded_length(&Message::Heads { heads: vec![head; count], answer: true });
    for max_message in 100..300 {
        let count = Settings { max_message, ..settings.clone() }.heads();
        assert!((digest(count)..digest(count + 1)).contains(&(max_message as usize)));
    }
}
