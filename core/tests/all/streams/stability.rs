//! Message stability, as other nodes see it.

use rumormill_contract::bytes::Bytes;
use rumormill_contract::{Effect, Event, Neighborhood, Node};
use rumormill_protocols::protocols::streams::{
    Content, Head, Message, Notice, PART_OVERHEAD, Part, Request, Settings, Streams, Timer,
};

use crate::common::{Machine, armed, notices, sent, sorted, source};

type Member = Machine<u32, Streams<u32>>;
type Effects = Vec<Effect<'static, u32, Streams<u32>>>;

/// Marks a poll or a report.
const STATUS: u64 = 1 << 62;

/// The origin of the stream that node 0 receives.
const ORIGIN: u32 = 5;

const CACHE: u32 = 128;
const PATIENCE: u8 = 4;

/// Settings with which an origin polls after 8 segments, and has at most 63 unstable ones.
fn settings() -> Settings {
    Settings {
        margin: i16::MAX,
        patience: PATIENCE,
        max_message: PART_OVERHEAD + 8,
        max_payload: 16,
        store: 3 * CACHE,
        subscribers: 2,
        young: 0,
        ..super::settings()
    }
}

fn member(view: impl IntoIterator<Item = u32>, settings: Settings) -> Member {
    let mut node = Machine::new(0, view, Streams::new(settings).reporting().with_stability(CACHE));
    node.start();
    node
}

fn act(node: &mut Member, event: Event<u32, Streams<u32>>) -> Effects {
    node.act(event, &mut source(1))
}

fn tick(node: &mut Member) -> Effects {
    act(node, Event::Timer(Timer::Tick))
}

fn period(node: &mut Member) -> Effects {
    act(node, Event::Timer(Timer::Period))
}

fn streams(node: &Member) -> &Streams<u32> {
    &node.node.protocol
}

/// Sends up to `count` messages of one segment, or of two. Returns how many were taken.
fn send(node: &mut Member, count: usize, segments: usize) -> usize {
    let message = Bytes::from(vec![0; 8 * segments - 1]);
    let mut take = |_: &usize| {
        let has_room = streams(node).has_room(message.len());
        has_room && !act(node, Event::Request(Request::Broadcast(message.clone()))).is_empty()
    };
    (0..count).take_while(&mut take).count()
}

fn status(origin: u32, next: u64, stable: u64) -> Message<u32> {
    Message::Want { origin, next: STATUS + next, credit: 0, lost: (next - stable) as u16 }
}

fn report(node: &mut Member, from: u32, next: u64) -> Effects {
    node.receive(from, status(0, next, next))
}

fn want(origin: u32, next: u64) -> Message<u32> {
    Message::Want { origin, next, credit: 0, lost: 0 }
}

fn heads(origin: u32, oldest: u64, next: u64) -> Message<u32> {
    Message::Heads { heads: vec![Head { origin, age: 0, oldest, next }], answer: true }
}

/// The polls or reports among these effects: their destinations, `next` and `stable`.
fn statuses(effects: &Effects) -> Vec<(Vec<u32>, u64, u64)> {
    let status = |(to, message): (Vec<u32>, _)| match message {
        Message::Want { next, lost, .. } if (STATUS..u64::MAX).contains(&next) => {
            Some((sorted(to), next - STATUS, next - STATUS - u64::from(lost)))
        }
        _ => None,
    };
    sent(effects).into_iter().filter_map(status).collect()
}

/// An origin that has polled its members 1 and 2. Member 1 has all segments.
fn origin(segments: usize) -> Member {
    let mut node = member([1, 2], settings());
    assert_eq!(send(&mut node, segments, 1), segments);
    node.receive(1, want(0, segments as u64));
    tick(&mut node);
    node
}

fn unstable(node: &Member) -> u64 {
    streams(node).streams()[0].needed()
}

fn segment(origin: u32, number: u64, sequence: u64, content: Content) -> Message<u32> {
    Message::Part { origin, number, silence: 0, part: Part { sequence, key: None, content } }
}

fn message(origin: u32, number: u64) -> Message<u32> {
    segment(origin, number, number, Content::Messages(Bytes::from_static(b"\x01\0x")))
}

fn receive(node: &mut Member, origin: u32, numbers: std::ops::Range<u64>) {
    numbers.for_each(|number| drop(node.receive(1, message(origin, number))));
}

/// A node that has received three segments of the origin from node 1.
fn receiver(view: &[u32]) -> Member {
    let mut node = member(view.iter().copied(), settings());
    receive(&mut node, ORIGIN, 0..3);
    node
}

fn oldest(node: &Member, origin: u32) -> u64 {
    streams(node).stream(origin).expect("it is known").oldest()
}

#[test]
fn a_few_messages_cause_no_poll() {
    let mut node = member([1, 2], settings());
    send(&mut node, 7, 1);
    assert_eq!(statuses(&[tick(&mut node), period(&mut node)].concat()), []);
    send(&mut node, 1, 1);
    assert_eq!(statuses(&tick(&mut node)), [(vec![1, 2], 8, 0)]);
}

#[test]
fn the_more_origins_there_are_the_sooner_each_polls() {
    let mut node = member([1], settings());
    (10..17).for_each(|origin| receive(&mut node, origin, 0..1));
    send(&mut node, 5, 1);
    assert_eq!(statuses(&tick(&mut node)), []);
    send(&mut node, 1, 1);
    assert_eq!(statuses(&tick(&mut node)), [(vec![1], 6, 0)]);
}

#[test]
fn an_origin_without_room_polls_at_once_and_then_waits_for_the_reports() {
    let mut node = member([1], Settings { store: 5, ..settings() });
    send(&mut node, 2, 1);
    assert_eq!(statuses(&tick(&mut node)), [(vec![1], 2, 0)]);
    node.receive(1, want(0, 2));
    assert_eq!(send(&mut node, 1, 1), 0);
    report(&mut node, 1, 2);
    assert_eq!(statuses(&tick(&mut node)), []);
    assert_eq!(send(&mut node, 1, 1), 1);
}

#[test]
fn the_slowest_member_sets_the_pace() {
    let mut node = origin(64);
    assert_eq!(send(&mut node, 99, 1), 0);
    report(&mut node, 1, 64);
    report(&mut node, 2, 10);
    // Reports do not count if they are old, lie beyond the stream, or come from an unknown peer.
    for (from, next) in [(2, 5), (2, 65), (9, 0)] {
        report(&mut node, from, next);
    }
    tick(&mut node);
    assert_eq!((unstable(&node), send(&mut node, 99, 1)), (54, 10));
}

#[test]
fn only_whole_messages_are_released() {
    let mut node = member([1], settings());
    send(&mut node, 5, 2);
    node.receive(1, want(0, 10));
    tick(&mut node);
    report(&mut node, 1, 5);
    tick(&mut node);
    assert_eq!(unstable(&node), 6);
}

#[test]
fn members_that_lag_are_polled_less_and_less_often() {
    let mut node = origin(8);
    report(&mut node, 1, 8);
    let ticks: Vec<_> = (1..=10).map(|_| tick(&mut node)).collect();
    let polled = (1..).zip(&ticks).filter(|(_, effects)| statuses(effects) == [(vec![2], 8, 0)]);
    assert_eq!(polled.map(|(tick, _)| tick).collect::<Vec<_>>(), [1, 2, 4, 8]);
    assert_eq!((armed(&ticks[8]).len(), armed(&ticks[9]).len()), (1, 0));
    assert_eq!(statuses(&tick(&mut node)), []);
    assert_eq!(armed(&report(&mut node, 2, 8)).len(), 1);
    assert_eq!((armed(&tick(&mut node)).len(), unstable(&node)), (0, 1));
}

#[test]
fn many_members_are_polled_over_several_ticks() {
    let mut node = member(1..=300, Settings { margin: 0, ..settings() });
    send(&mut node, 8, 1);
    let (first, _, _) = statuses(&tick(&mut node)).remove(0);
    first.iter().for_each(|member| drop(report(&mut node, *member, 8)));
    let (second, _, _) = statuses(&tick(&mut node)).remove(0);
    assert_eq!((first.len(), sorted([first, second].concat())), (256, (1..=300).collect()));
}

#[test]
fn a_large_release_is_announced() {
    for (segments, polls) in [(16, vec![]), (17, vec![(vec![1, 2], 17, 17)])] {
        let mut node = origin(segments);
        [1, 2].into_iter().for_each(|member| drop(report(&mut node, member, segments as u64)));
        assert_eq!(statuses(&tick(&mut node)), polls);
        assert_eq!(statuses(&tick(&mut node)), []);
    }
}

#[test]
fn a_member_without_progress_is_invited_and_all_are_reminded_to_hold() {
    let mut node = origin(8);
    report(&mut node, 1, 8);
    for count in 1..=2 * PATIENCE {
        let effects = period(&mut node);
        let polled = if count % PATIENCE == 0 { vec![1, 2] } else { vec![2] };
        assert_eq!(statuses(&effects), [(polled, 8, 0)], "{count}");
        assert_eq!(sent(&effects).contains(&(vec![2], heads(0, 0, 8))), count >= 2, "{count}");
        report(&mut node, 2, 0);
    }
    assert_eq!(unstable(&node), 8);
}

#[test]
fn a_silent_member_is_left_behind_until_it_reports_again() {
    let mut node = origin(8);
    report(&mut node, 1, 8);
    // A digest from early 0.1.0 counts only if it shows progress.
    period(&mut node);
    node.receive(2, heads(0, 0, 2));
    for _ in 0..=PATIENCE {
        assert!(unstable(&node) >= 6);
        node.receive(2, heads(0, 0, 2));
        period(&mut node);
    }
    assert_eq!(unstable(&node), 1);

    send(&mut node, 8, 1);
    node.receive(1, want(0, 16));
    assert_eq!(statuses(&tick(&mut node)), [(vec![1, 2], 16, 8)]);
    report(&mut node, 1, 16);
    report(&mut node, 2, 2);
    tick(&mut node);
    assert_eq!(unstable(&node), 8);
}

#[test]
fn busy_origins_share_the_store_and_any_can_send_a_few_messages() {
    for (held, own) in [(0, 64), (300, 42), (380, 8)] {
        let mut node = receiver(&[1]);
        node.receive(ORIGIN, status(ORIGIN, 3, if held > 0 { 0 } else { 3 }));
        receive(&mut node, ORIGIN, 3..held);
        assert_eq!(send(&mut node, 99, 1), own, "{held}");
    }
}

#[test]
fn a_lagging_member_takes_the_slot_of_a_complete_subscriber_at_the_origin() {
    let mut node = origin(8);
    let subscribers =
        |node: &Member| sorted(streams(node).streams()[0].subscribers.iter().map(|it| it.peer));
    for (from, next, expected) in
        [(2, 3, [1, 2]), (2, 4, [1, 2]), (3, 8, [1, 2]), (3, 7, [2, 3]), (4, 0, [2, 3])]
    {
        node.receive(from, want(0, next));
        assert_eq!(subscribers(&node), expected);
    }
}

#[test]
fn a_member_reports_when_polled_and_when_it_has_caught_up() {
    let mut node = receiver(&[1, ORIGIN]);
    assert_eq!(statuses(&node.receive(1, status(ORIGIN, 5, 0))), [], "only the origin polls");
    assert_eq!(statuses(&node.receive(ORIGIN, status(ORIGIN, 3, 3))), [], "all is stable");
    assert_eq!(statuses(&node.receive(1, message(ORIGIN, 3))), []);
    assert_eq!(statuses(&node.receive(ORIGIN, status(ORIGIN, 6, 3))), [(vec![ORIGIN], 4, 4)]);
    let reports = [4, 5, 6].map(|number| statuses(&node.receive(1, message(ORIGIN, number))));
    assert_eq!(reports, [vec![], vec![(vec![ORIGIN], 6, 6)], vec![]]);
}

fn answers(node: &mut Member) -> bool {
    !statuses(&node.receive(ORIGIN, status(ORIGIN, 9, 0))).is_empty()
}

#[test]
fn a_member_reports_only_while_its_application_reads() {
    let mut node = receiver(&[1, ORIGIN]);
    act(&mut node, Event::Request(Request::Accept(false)));
    assert!(!answers(&mut node));
    for _ in 0..2 * PATIENCE {
        act(&mut node, Event::Request(Request::Accept(false)));
        period(&mut node);
        assert!(answers(&mut node));
    }
    period(&mut node);
    assert!(!answers(&mut node));
}

#[test]
fn a_member_that_cannot_receive_does_not_hold_up_the_origin() {
    let mut node = receiver(&[1, ORIGIN]);
    node.receive(1, segment(ORIGIN, 3, 3, Content::Messages(vec![0; 99].into())));
    assert!(!answers(&mut node), "the segment is too long");
    receive(&mut node, ORIGIN, 3..4);
    for _ in 0..PATIENCE {
        assert!(answers(&mut node));
        period(&mut node);
    }
    assert!(!answers(&mut node), "nothing arrives");
    send(&mut node, 1, 1);
    assert!(!answers(&mut node));
    receive(&mut node, 6, 0..1);
    assert!(answers(&mut node), "it is busy with another origin");
}

#[test]
fn unstable_segments_are_held_beyond_the_cache_for_a_limited_time() {
    let mut node = receiver(&[1, ORIGIN]);
    node.receive(ORIGIN, status(ORIGIN, 3, 2));
    receive(&mut node, ORIGIN, 3..300);
    assert_eq!(oldest(&node, ORIGIN), 0);
    (1..4 * PATIENCE).for_each(|_| drop(period(&mut node)));
    receive(&mut node, ORIGIN, 300..500);
    assert_eq!(oldest(&node, ORIGIN), 500 - 384, "the store is the limit");
    period(&mut node);
    receive(&mut node, ORIGIN, 500..900);
    assert_eq!(oldest(&node, ORIGIN), 900 - 129);
}

#[test]
fn stable_segments_are_evicted_first_and_from_the_largest_streams() {
    let mut node = receiver(&[1, ORIGIN]);
    node.receive(ORIGIN, status(ORIGIN, 3, 0));
    receive(&mut node, ORIGIN, 3..200);
    (10..40).for_each(|idle| receive(&mut node, idle, 0..2));
    receive(&mut node, 6, 0..200);
    receive(&mut node, 7, 0..200);
    assert_eq!([ORIGIN, 10, 39].map(|origin| oldest(&node, origin)), [0; 3]);
    let [earlier, later] = [6, 7].map(|origin| 200 - oldest(&node, origin));
    assert!(earlier + later == 100 && earlier > later && 4 * later > earlier, "{earlier}, {later}");
}

#[test]
fn a_member_behind_the_stable_segments_goes_on_at_once() {
    for (stable, skips) in [(3, false), (4, true)] {
        let mut node = member([1, ORIGIN], settings());
        (0..3).for_each(|number| drop(node.receive(ORIGIN, message(ORIGIN, number))));
        (0..2).for_each(|_| drop(period(&mut node)));
        node.receive(ORIGIN, status(ORIGIN, 9, stable));
        let answer = sent(&node.receive(ORIGIN, heads(ORIGIN, 4, 9)));
        assert_eq!(matches!(answer[..], [(_, Message::Want { next: u64::MAX, .. })]), skips);
    }
}

#[test]
fn a_trickle_is_taken_for_a_lost_window() {
    for (segments, asks) in [(0, true), (1, true), (2, false)] {
        let mut node = receiver(&[1, ORIGIN]);
        let asks_again = |node: &mut Member| {
            sent(&period(node)).iter().any(|it| matches!(it.1, Message::Want { lost: 1.., .. }))
        };
        node.receive(ORIGIN, status(ORIGIN, 9, 0));
        assert!(!asks_again(&mut node));
        receive(&mut node, ORIGIN, 3..3 + segments);
        assert_eq!(asks_again(&mut node), asks, "{segments}");
    }
}

#[test]
fn a_slow_source_is_kept_and_a_silent_one_is_not() {
    let mut node = receiver(&[1]);
    let leaves = |node: &mut Member| {
        node.receive(2, heads(ORIGIN, 0, 9));
        sent(&period(node)).contains(&(vec![1], Message::Stop { origin: ORIGIN }))
    };
    assert_eq!([(); 2].map(|()| leaves(&mut node)), [false, true]);
}

#[test]
fn what_a_former_member_has_left_incomplete_is_reported() {
    let piece = Content::Piece { index: 0, count: 2, bytes: vec![0; 8].into() };
    let signs = [
        (1, segment(ORIGIN, 3, 3, piece), 3),
        (1, message(ORIGIN, 6), 6),
        (ORIGIN, status(ORIGIN, 4, 0), 3),
    ];
    for (from, sign, last) in signs {
        for (view, is_reported) in [(&[1][..], true), (&[1, ORIGIN], false)] {
            let mut node = receiver(view);
            node.receive(from, sign.clone());
            let reports: Vec<_> = (0..8 * PATIENCE).map(|_| notices(&period(&mut node))).collect();
            let expected = [
                Notice::Missed { origin: ORIGIN, first: 3, last },
                Notice::Has { origin: ORIGIN, first: last + 1, next: last + 1, key: None },
            ];
            assert_eq!(reports.concat().len(), if is_reported { 2 } else { 0 });
            assert_eq!(reports[3 * usize::from(PATIENCE) - 1] == expected, is_reported);
        }
    }
    let mut of_client = receiver(&[1]);
    for _ in 0..8 * PATIENCE {
        of_client.receive(ORIGIN, status(ORIGIN, 4, 0));
        assert_eq!(notices(&period(&mut of_client)), []);
    }
    let mut complete = receiver(&[1]);
    complete.receive(ORIGIN, status(ORIGIN, 3, 0));
    assert!((0..8 * PATIENCE).all(|_| notices(&period(&mut complete)).is_empty()));
}

#[test]
fn every_answer_has_the_recent_streams_however_many_there_are() {
    let mut node = member([1], Settings { max_message: 1100, streams: 200, ..settings() });
    (100..200).for_each(|origin| receive(&mut node, origin, 0..1));
    (0..PATIENCE).for_each(|_| drop(period(&mut node)));
    (150..180).for_each(|origin| receive(&mut node, origin, 1..2));
    let listed: Vec<_> =
        (100..120).map(|origin| Head { origin, age: 0, oldest: 0, next: 1 }).collect();
    let mut answer = |from, heads: &[_]| {
        let answers =
            sent(&node.receive(from, Message::Heads { heads: heads.to_vec(), answer: false }));
        let heads =
            |(_, message)| if let Message::Heads { heads, .. } = message { heads } else { vec![] };
        answers.into_iter().flat_map(heads).map(|head| head.origin).collect::<Vec<_>>()
    };
    assert_eq!(answer(1, &listed), (150..180).collect::<Vec<_>>());
    assert_eq!(answer(9, &[]), (150..170).collect::<Vec<_>>(), "a stranger gets one message");
}

#[test]
fn an_answer_has_the_streams_of_the_largest_cluster() {
    let large = Settings { max_message: 1100, streams: 7500, store: 10_000, ..settings() };
    let mut node = member([1], large);
    (10..5010).for_each(|origin| receive(&mut node, origin, 0..1));
    let answers = sent(&node.receive(1, Message::Heads { heads: Vec::new(), answer: false }));
    let length =
        |(_, message)| if let Message::Heads { heads, .. } = message { heads.len() } else { 0 };
    assert_eq!(answers.into_iter().map(length).sum::<usize>(), 5000);
}

#[test]
fn the_state_is_a_value() {
    let mut node = origin(8);
    (10..30).for_each(|origin| receive(&mut node, origin, 0..3));
    node.receive(10, status(10, 9, 1));
    let bytes = postcard::to_allocvec(&node.node).expect("it is plain data");
    let copy: Node<u32, Streams<u32>> = postcard::from_bytes(&bytes).expect("it reads back");
    assert_eq!(copy, node.node);
    assert_ne!(copy, Node::new(Neighborhood::of(0, [1, 2]), streams(&origin(8)).clone()));
    assert_eq!(copy.protocol.stream(29).map(|stream| stream.next), Some(3));
}
