//! The handover with its default settings: windows, limits, timers and bytes.

use std::collections::VecDeque;

use proptest::prelude::*;
use rumormill_core::bytes::Bytes;
use rumormill_core::unstable::handover::{
    Answer, Chunk, Handover, MAX_STATE, Message, Notice, Origin, Pass, Position, Request, Settings,
    Timer, View,
};
use rumormill_core::wire::{Reader, Wire, encode_message};
use rumormill_core::{Event, Ticks};

use crate::common::{Machine, NoDraw, armed, disarmed, notices, sent};

type Node = Machine<u32, Handover<u32>>;

const MIB: usize = 1 << 20;

fn view(others: &[u32], owners: &[u32]) -> View<u32> {
    View { others: others.into(), owners: owners.into(), may_create: true, ..View::default() }
}

fn node(me: u32, others: &[u32], owners: &[u32]) -> Node {
    let mut node = Machine::new(me, [], Handover::new(Settings::default()));
    node.ask(Request::View(view(others, owners)));
    node
}

/// Node 0, with all shards.
fn holder(owners: &[u32]) -> Node {
    let mut node = node(0, &[], &vec![0; owners.len()]);
    node.ask(Request::View(view(&[1, 2], owners)));
    node
}

fn encoded(message: &Message) -> Bytes {
    let mut bytes = Vec::new();
    encode_message(message, &mut bytes);
    bytes.into()
}

#[test]
fn states_from_nothing_to_the_limit_arrive_whole_through_the_window() {
    for length in [0, 1, 64 << 10, (64 << 10) + 1, MIB, MAX_STATE] {
        let state = Bytes::from(Vec::from_iter(0..251).repeat(length / 251 + 1)).slice(..length);
        let (mut from, mut to, mut started) = (holder(&[1]), node(1, &[0], &[1]), Vec::new());
        from.receive(1, Message::Want(vec![0]));
        let mut link = VecDeque::from(sent(&from.ask(Request::Released(0, state.clone()))));
        while let Some((_, chunk)) = link.pop_front() {
            assert!(link.len() < 16);
            let effects = to.receive(0, chunk);
            started.extend(notices(&effects));
            link.extend(sent(&effects).into_iter().flat_map(|it| sent(&from.receive(1, it.1))));
        }
        assert!(started == [Notice::Start(0, Origin::Received(state))], "{length}");
        assert_eq!(disarmed(&Vec::from_iter(from.effects.iter())), [Timer::Repeat]);
    }
}

#[test]
fn a_larger_state_stays_and_is_tried_again() {
    let (mut node, state) = (holder(&[1]), Bytes::from(vec![0; MAX_STATE + 1]));
    node.receive(1, Message::Want(vec![0]));
    let effects = node.ask(Request::Released(0, state.clone()));
    let error = Notice::TooLarge { shard: 0, bytes: state.len() as u64 };
    assert!(notices(&effects) == [error, Notice::Start(0, Origin::Kept(state))]);
    assert_eq!(armed(&effects), [(Timer::Retry, Ticks(60_000))]);
    assert_eq!(node.receive(1, Message::Want(vec![0])), []);
    let effects = node.act(Event::Timer(Timer::Retry), &mut NoDraw);
    assert_eq!(sent(&effects), [(vec![1], Message::Offer(vec![0]))]);
}

#[test]
fn a_silent_receiver_stops_few_shards_gets_no_chunk_twice_and_delays_no_other() {
    let mut node = holder(&[vec![1; 100], vec![2]].concat());
    assert_eq!(notices(&node.receive(1, Message::Want((0..100).collect()))).len(), 16);
    let release = |shard| node.ask(Request::Released(shard, vec![0; 2 * MIB].into()));
    let effects = Vec::from_iter((0..16).flat_map(release));
    assert_eq!((sent(&effects).len(), notices(&effects).len()), (16, 0));

    assert_eq!(notices(&node.receive(2, Message::Want(vec![100]))), [Notice::Release(100)]);
    let poll = Message::Poll(Position { shard: 0, number: 1, offset: MIB as u32 });
    for delay in [200, 400, 800, 800] {
        let effects = node.act(Event::Timer(Timer::Repeat), &mut NoDraw);
        assert_eq!(sent(&effects), [(vec![1], poll.clone())]);
        assert_eq!(armed(&effects), [(Timer::Repeat, Ticks(delay))]);
    }
    assert_eq!(sent(&node.ask(Request::Released(100, "a".into()))).len(), 1);
}

#[test]
fn a_second_state_waits_while_its_shard_is_released() {
    let (mut node, start) = (holder(&[1]), Position { shard: 0, number: 1, offset: 0 });
    let give = Message::Give(Chunk { start, is_last: true, bytes: "b".into() });
    node.receive(1, Message::Want(vec![0]));
    assert_eq!(node.receive(2, give.clone()), []);
    node.ask(Request::Released(0, "a".into()));
    assert_eq!(notices(&node.receive(2, give)), [Notice::Start(0, Origin::Received("b".into()))]);

    node.ask(Request::View(view(&[1, 2], &[2])));
    assert_eq!(notices(&node.receive(2, Message::Want(vec![0]))), [Notice::Release(0)]);
    assert_eq!(notices(&node.ask(Request::View(view(&[2], &[2])))), []);
    let effects = node.ask(Request::Released(0, "b".into()));
    assert_eq!(notices(&effects), [Notice::Start(0, Origin::Returned("a".into()))]);
}

#[test]
fn the_bytes_of_each_message_are_fixed() {
    let (at, pass) = (Position { shard: 1, number: 2, offset: 3 }, Pass { version: 4, number: 5 });
    let chunk = Chunk { start: at, is_last: true, bytes: "a".into() };
    let messages: [(_, &[u8]); _] = [
        (Message::Offer(vec![1, 128]), &[0, 2, 1, 128, 1]),
        (Message::Want(vec![1]), &[1, 1, 1]),
        (Message::Give(chunk), &[2, 1, 2, 3, 1, b'a']),
        (Message::Got(at), &[3, 1, 2, 3]),
        (Message::Poll(at), &[4, 1, 2, 3]),
        (Message::Lack(at), &[5, 1, 2, 3]),
        (Message::Check { pass, fingerprint: 6 }, &[6, 4, 5, 6]),
        (Message::Checked(pass, Answer { version: 6, shards: vec![7] }), &[7, 4, 5, 6, 1, 7]),
    ];
    for (mut message, bytes) in messages {
        assert_eq!(Message::decode(&mut Reader::new(&bytes.into())).as_ref(), Ok(&message));
        let payload = message.take_payload();
        assert_eq!([encoded(&message), payload].concat(), bytes);
    }
}

proptest! {
    #[test]
    fn any_bytes_are_refused_or_read_back_and_are_handled(
        frames in prop::collection::vec((0..9_u8, prop::collection::vec(0..4_u8, 0..7)), 0..40),
    ) {
        let mut node = holder(&[1, 1, 0]);
        node.receive(1, Message::Want(vec![0]));
        node.ask(Request::Released(0, "ab".into()));
        for (tag, fields) in frames {
            let bytes = Bytes::from_iter([tag].into_iter().chain(fields));
            if let Ok(message) = Message::decode(&mut Reader::new(&bytes)) {
                prop_assert!(bytes.starts_with(&encoded(&message)));
                node.receive(1, message);
                prop_assert!(node.node.protocol.held().iter().all(|shard| *shard < 3));
            }
        }
    }
}
