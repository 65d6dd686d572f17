//! Single steps of a node to which the origin assigns a parent.

use rumormill_contract::Event;
use rumormill_contract::bytes::Bytes;
use rumormill_protocols::protocols::streams::{Content, Head, Message, Part, Streams, Timer};

use crate::common::{Machine, sent, source};

type Member = Machine<u32, Streams<u32>>;

const ORIGIN: u32 = 1;
const RELAY: u32 = 2;

/// A member that has received the first segment from the origin.
fn member() -> Member {
    let streams = Streams::new(super::settings()).with_stability(128).steady(false);
    let mut node = Machine::new(0, [ORIGIN, RELAY], streams);
    node.start();
    let content = Content::Messages(Bytes::from_static(b"\x01\0x"));
    let part = Part { sequence: 0, key: None, content };
    let first = Message::Part { origin: ORIGIN, number: 0, silence: 0, part };
    node.act(Event::Message { from: ORIGIN, message: first }, &mut source(1));
    node
}

fn fire(node: &mut Member, timer: Timer) -> Vec<(Vec<u32>, Message<u32>)> {
    sent(&node.act(Event::Timer(timer), &mut source(1)))
}

fn digest(next: u64) -> Message<u32> {
    Message::Heads { heads: vec![Head { origin: ORIGIN, age: 0, oldest: 0, next }], answer: true }
}

fn want(lost: u16) -> (Vec<u32>, Message<u32>) {
    (vec![RELAY], Message::Want { origin: ORIGIN, next: 1, credit: 21, lost })
}

#[test]
fn a_member_moves_once_and_only_to_another_member() {
    let mut node = member();
    let mut assign = |parent| sent(&node.receive(ORIGIN, Message::assignment(parent)));
    assert_eq!([assign(0), assign(9)], [[], []]);
    let stop = (vec![ORIGIN], Message::Stop { origin: ORIGIN });
    assert_eq!(assign(RELAY), [stop, want(u16::MAX)]);
    assert_eq!(assign(RELAY), []);
}

#[test]
fn a_parent_that_is_behind_is_asked_again_until_the_stall_timeout() {
    let mut node = member();
    node.receive(ORIGIN, Message::assignment(RELAY));
    for _ in 0..super::settings().patience {
        node.receive(RELAY, digest(0));
        assert_eq!(fire(&mut node, Timer::Tick), [want(0)]);
        fire(&mut node, Timer::Period);
    }
    assert!(node.receive(RELAY, digest(0)).is_empty());
}
