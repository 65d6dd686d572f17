//! The handover with its default settings: windows, limits, timers and bytes.

use std::collections::VecDeque;

use proptest::prelude::*;
use rumormill_contract::bytes::Bytes;
use rumormill_contract::wire::{Reader, Wire, encode_message};
use rumormill_contract::{Event, Ticks};
use rumormill_protocols::protocols::handover::{
    Answer, Chunk, Envelope, Handover, Leg, MAX_STATE, Message, Notice, Origin, Pass, Position,
    Request, Settings, Timer, View,
};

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

fn encoded(message: &Envelope<u32>) -> Bytes {
    let mut bytes = Vec::new();
    encode_message(message, &mut bytes);
    bytes.into()
}

#[test]
fn states_from_nothing_to_the_limit_arrive_whole_through_the_window() {
    for length in [0, 1, 64 << 10, (64 << 10) + 1, MIB, MAX_STATE] {
        let state = Bytes::from(Vec::from_iter(0..251).repeat(length / 251 + 1)).slice(..length);
        let (mut from, mut to, mut started) = (holder(&[1]), node(1, &[0], &[1]), Vec::new());
        from.receive(1, Message::Want(vec![0]).into());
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
    node.receive(1, Message::Want(vec![0]).into());
    let effects = node.ask(Request::Released(0, state.clone()));
    let error = Notice::TooLarge { shard: 0, bytes: state.len() as u64 };
    assert!(notices(&effects) == [error, Notice::Start(0, Origin::Kept(state))]);
    assert_eq!(armed(&effects), [(Timer::Retry, Ticks(60_000))]);
    assert_eq!(node.receive(1, Message::Want(vec![0]).into()), []);
    let effects = node.act(Event::Timer(Timer::Retry), &mut NoDraw);
    assert_eq!(sent(&effects), [(vec![1], Message::Offer(vec![0]).into())]);
}

#[test]
fn a_silent_receiver_stops_few_shards_gets_no_chunk_twice_and_delays_no_other() {
    let mut node = holder(&[vec![1; 100], vec![2]].concat());
    assert_eq!(notices(&node.receive(1, Message::Want((0..100).collect()).into())).len(), 1);
    for _ in 1..16 {
        assert_eq!(notices(&node.act(Event::Timer(Timer::Stagger), &mut NoDraw)).len(), 1);
    }
    assert_eq!(armed(&Vec::from_iter(node.effects.iter())), []);
    let release = |shard| node.ask(Request::Released(shard, vec![0; 2 * MIB].into()));
    let effects = Vec::from_iter((0..16).flat_map(release));
    assert_eq!((sent(&effects).len(), notices(&effects).len()), (16, 0));

    assert_eq!(notices(&node.receive(2, Message::Want(vec![100]).into())), [Notice::Release(100)]);
    let poll = Message::Poll(Position { shard: 0, number: 1, offset: MIB as u32 });
    for delay in [200, 400, 800, 800] {
        let effects = node.act(Event::Timer(Timer::Repeat), &mut NoDraw);
        assert_eq!(sent(&effects), [(vec![1], poll.clone().into())]);
        assert_eq!(armed(&effects), [(Timer::Repeat, Ticks(delay))]);
    }
    assert_eq!(sent(&node.ask(Request::Released(100, "a".into()))).len(), 1);
}

#[test]
fn a_second_state_waits_while_its_shard_is_released() {
    let (mut node, start) = (holder(&[1]), Position { shard: 0, number: 1, offset: 0 });
    let give = Message::Give(Chunk { start, is_last: true, bytes: "b".into() });
    node.receive(1, Message::Want(vec![0]).into());
    assert_eq!(node.receive(2, give.clone().into()), []);
    node.ask(Request::Released(0, "a".into()));
    assert_eq!(
        notices(&node.receive(2, give.into())),
        [Notice::Start(0, Origin::Received("b".into()))]
    );

    node.ask(Request::View(view(&[1, 2], &[2])));
    assert_eq!(notices(&node.receive(2, Message::Want(vec![0]).into())), [Notice::Release(0)]);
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
    let legs: [(_, &[u8]); _] =
        [(Leg::Direct, &[]), (Leg::To(3), &[8, 3]), (Leg::From(3), &[9, 3])];
    for (message, bytes) in messages {
        for (leg, prefix) in legs {
            let bytes = Bytes::from([prefix, bytes].concat());
            let mut envelope = Envelope { leg, message: message.clone() };
            assert_eq!(Envelope::decode(&mut Reader::new(&bytes)).as_ref(), Ok(&envelope));
            let payload = envelope.message.take_payload();
            assert_eq!([encoded(&envelope), payload].concat(), bytes);
        }
    }
}

#[test]
fn a_silent_receiver_of_a_large_state_delays_another_for_five_staggers() {
    let mut node = holder(&[1, 2]);
    node.receive(1, Message::Want(vec![0]).into());
    node.ask(Request::Released(0, vec![0; 2 * MIB].into()));
    assert_eq!(notices(&node.receive(2, Message::Want(vec![1]).into())), []);
    let stagger = |()| notices(&node.act(Event::Timer(Timer::Stagger), &mut NoDraw)).len();
    assert_eq!([(); 5].map(stagger), [0, 0, 0, 0, 1]);
}

#[test]
fn as_many_shards_stop_at_once_as_fit_into_the_window() {
    for (length, expected) in [(0, 16), (MIB / 4, 4), (4 * MIB, 1)] {
        let (mut node, state) = (holder(&[1; 100]), Bytes::from(vec![0; length]));
        node.receive(1, Message::Want((0..100).collect()).into());
        for shard in 0..20 {
            node.ask(Request::Released(shard, state.clone()));
            let end = Position { shard, number: u64::from(shard) + 1, offset: length as u32 + 1 };
            node.receive(1, Message::Got(end).into());
        }
        assert_eq!((0..100).filter(|it| node.node.protocol.is_releasing(*it)).count(), expected);
    }
}

proptest! {
    #[test]
    fn any_bytes_are_refused_or_read_back_and_are_handled(
        frames in prop::collection::vec((0..11_u8, prop::collection::vec(0..4_u8, 0..7)), 0..40),
    ) {
        let mut node = holder(&[1, 1, 0]);
        node.receive(1, Message::Want(vec![0]).into());
        node.ask(Request::Released(0, "ab".into()));
        for (tag, fields) in frames {
            let bytes = Bytes::from_iter([tag].into_iter().chain(fields));
            if let Ok(message) = Envelope::decode(&mut Reader::new(&bytes)) {
                prop_assert!(bytes.starts_with(&encoded(&message)));
                node.receive(1, message);
                prop_assert!(node.node.protocol.held().iter().all(|shard| *shard < 3));
            }
        }
    }
}
