//! Single steps of key rotation that its small checked worlds do not reach.

use rumormill_contract::{Event, Ticks};
use rumormill_protocols::keys::{KeyId, MAX_KEYS};
use rumormill_protocols::protocols::key_rotation::{
    Change, Command, KeyRotation, MAX_OPERATIONS, MemberKeys, Message, Notice, OperationId, Reply,
    Request, Storage, Task, Timer,
};

use crate::common::{Machine, NoDraw, notices, sent};

fn key(number: usize) -> KeyId {
    format!("{number:08x}").parse().unwrap()
}

/// Node 0 with the keys `0..keys`.
fn node(keys: usize, storage: Storage) -> Machine<u32, KeyRotation<u32>> {
    Machine::new(0, [], KeyRotation::new((0..keys).map(key).collect(), storage))
}

fn start(id: u64, task: Task, members: u32) -> Request<u32> {
    Request::Start { id: OperationId(id), task, members: (1..=members).collect(), delay: Ticks(0) }
}

/// The reply of a member that has stored the keys 0 and 1.
fn reply(number: u64, outdated: usize) -> Message {
    let keys = vec![key(0), key(1)];
    let keys = MemberKeys { accepted: keys.clone(), stored: keys, latest: None, outdated };
    Message::Reply(number, Reply::Keys(keys))
}

#[test]
fn a_key_is_retired_when_the_sessions_are_rekeyed_or_after_fifty_pauses() {
    for (pauses, outdated_at_last) in [(0, 0), (3, 0), (50, 1)] {
        let mut node = node(2, Storage::None);
        node.ask(start(0, Task::Advance(key(0)), 1));
        for number in 1..=pauses {
            assert_eq!(sent(&node.receive(1, reply(number, 1))), []);
            node.act(Event::Timer(Timer::Operation(OperationId(0))), &mut NoDraw);
        }
        let retire = Message::Command(pauses + 2, Command::Change(Change::Retire(key(1))));
        assert_eq!(
            sent(&node.receive(1, reply(pauses + 1, outdated_at_last))),
            [(vec![1], retire)]
        );
    }
}

#[test]
fn members_are_asked_in_batches_and_only_expected_replies_count() {
    let mut node = node(1, Storage::None);
    assert_eq!(sent(&node.ask(start(0, Task::Survey, 501))).len(), 500);
    let next: Vec<_> = (1..=501).flat_map(|member| node.receive(member, reply(1, 0))).collect();
    assert_eq!(
        (sent(&next), notices(&next)),
        (vec![(vec![501], Message::Command(2, Command::List))], vec![])
    );
    assert_eq!(node.receive(7, reply(2, 0)), []);
    let ended = notices(&node.receive(501, Message::Reply(2, Reply::Key(key(9)))));
    let [Notice::Finished(_, survey)] = &ended[..] else { panic!("{ended:?}") };
    assert_eq!(survey.last(key(0)), [501]);
}

#[test]
fn a_member_refuses_impossible_changes_and_keeps_keys_that_it_was_started_with_secret() {
    let mut node = node(MAX_KEYS, Storage::Application);
    let unchanged = [(vec![1], Message::Reply(1, Reply::Keys(node.node.protocol.keys().clone())))];
    let changes = [Change::Install(key(99)), Change::Activate(key(99)), Change::Retire(key(0))];
    for command in changes.map(Command::Change).into_iter().chain([Command::Fetch(key(1))]) {
        assert_eq!(sent(&node.receive(1, Message::Command(1, command))), unchanged);
    }
}

#[test]
fn operations_and_replies_that_wait_for_a_file_are_bounded() {
    let mut node = node(1, Storage::File);
    let commands = (0..100).map(|number| Message::Command(number / 2, Command::List));
    let effects: Vec<_> = commands.flat_map(|command| node.receive(1, command)).collect();
    assert_eq!((notices(&effects), sent(&effects)), (vec![Notice::Store(None); 16], vec![]));
    let replies: Vec<_> = (0..16).map(|_| sent(&node.ask(Request::Stored(vec![]))).len()).collect();
    assert_eq!(replies, [&[0; 15][..], &[16]].concat());

    let most = MAX_OPERATIONS as u64;
    let effects: Vec<_> = (0..=most).flat_map(|id| node.ask(start(id, Task::Survey, 1))).collect();
    assert_eq!(notices(&effects), [Notice::Rejected(OperationId(most))]);
    assert!(!node.node.has_room(&start(most, Task::Survey, 1)));
}
