//! The standard stack over a list of members.

use rumormill_contract::bytes::Bytes;
use rumormill_contract::wire::{Header, Label, decode_frame, encode_frame};
use rumormill_contract::{Epoch, Event, Peer, SocketPeer, Ticks};
use rumormill_protocols::protocols::membership::{self, Kind, Membership, Profile, Record, State};
use rumormill_protocols::protocols::renyi_erdos::Fanout;
use rumormill_protocols::protocols::search::{self, Search};
use rumormill_protocols::protocols::streams;
use rumormill_protocols::stacks::delivery::{self, Delivery};
use rumormill_protocols::stacks::provider::{self, Provider};
use rumormill_protocols::stacks::standard::{Message, Notice, Request, Standard, Timer};
use rumormill_protocols::stacks::{overlay, partial_view};

use crate::common::{Machine, notices, peer_at, sent, source};

/// With this margin, the fanout among four nodes is 3, so nothing is drawn.
const MARGIN: i16 = 103;

fn member() -> Machine<u32, Standard<u32>> {
    joining(0, 1)
}

fn joining<P: Peer>(me: P, contact: P) -> Machine<P, Standard<P>> {
    let list = Membership::new(crate::membership::small(), Profile::default(), [contact]);
    let streams = streams::Settings { margin: MARGIN, ..crate::streams::small() };
    let delivery = Delivery::new(streams, crate::reach::settings());
    let search = Search::new(search::Settings::over(20, Ticks(100)));
    let mut machine =
        Machine::with_capacity(me, [], 10, Standard::new(Provider::List(list), delivery, search));
    machine.start();
    machine
}

/// Node 1 introduces itself and two others.
fn introduction() -> Message<u32> {
    news(1..4)
}

/// A membership update which says that these members are alive.
fn news<P: Peer>(members: impl IntoIterator<Item = P>) -> Message<P> {
    let records = members.into_iter().map(|peer| Record::new(peer, 1, State::Alive)).collect();
    let list = membership::Message { kind: Kind::News, digest: 0, records };
    Message::Neighbors(provider::Message::List(list))
}

/// A message of a node that has an overlay.
fn ping<P: Peer>() -> Message<P> {
    let ping = rumormill_protocols::protocols::neighbor_management::Message::Ping;
    let ping = partial_view::Message::Overlay(overlay::Message::Neighbors(ping));
    Message::Neighbors(provider::Message::Overlay(ping.into()))
}

#[test]
fn members_are_neighbours_and_broadcast_learns_their_number() {
    let mut machine = member();
    let effects = machine.receive(1, introduction());
    let joined = |peer| Notice::Neighbors(provider::Notice::List(membership::Notice::Joined(peer)));
    assert_eq!(notices(&effects), [1, 2, 3].map(joined));
    assert_eq!(machine.neighbors(), [1, 2, 3]);
    let streams = &machine.node.protocol.delivery.streams;
    assert_eq!(streams.fanout(), Fanout::reaching(4, MARGIN));
    let effects = machine.ask(Request::broadcast(Bytes::from_static(b"a")));
    let is_part = |message: &Message<u32>| {
        use rumormill_protocols::stacks::delivery::Message::Streams;
        matches!(message, Message::Delivery(Streams(streams::Message::Part { .. })))
    };
    assert!(sent(&effects).iter().any(|(_, message)| is_part(message)), "{effects:?}");
}

#[test]
fn a_process_with_another_provider_is_reported() {
    let mut machine = member();
    let report = [Notice::Neighbors(provider::Notice::OtherProvider(5))];
    let answer = Message::Neighbors(provider::Message::OtherProvider);
    let effects = machine.receive(5, ping());
    assert_eq!(notices(&effects), report);
    assert_eq!(sent(&effects), [(vec![5], answer.clone())]);
    let effects = machine.receive(5, answer);
    assert_eq!((notices(&effects), sent(&effects)), (report.into(), vec![]));
    assert!(machine.neighbors().is_empty(), "{:?}", machine.neighbors());
}

/// A node whose peer has restarted. The broadcast layer sees the new incarnation before the
/// membership does.
fn restarted() -> (Machine<SocketPeer, Standard<SocketPeer>>, [SocketPeer; 2]) {
    let [me, first, second] = [peer_at(1, 5), peer_at(2, 5), peer_at(2, 6)];
    let mut machine = joining(me, first.to_contact());
    machine.receive(first, news([first]));
    let heads = streams::Message::Heads { heads: Vec::new(), answer: false };
    machine.receive(second, Message::Delivery(delivery::Message::Streams(heads)));
    assert_eq!(machine.neighbors(), [second]);
    (machine, [first, second])
}

#[test]
fn a_restarted_member_is_not_taken_for_failed() {
    let (mut machine, [_, second]) = restarted();
    let period = provider::Timer::List(membership::Timer::Period);
    let effects = machine.act(Event::Timer(Timer::Neighbors(period)), &mut source(1));
    let sent = sent(&effects);
    let records = sent.iter().filter_map(|(to, message)| match message {
        Message::Neighbors(provider::Message::List(list)) if to[..] == [second] => {
            Some(&list.records)
        }
        _ => None,
    });
    let doubts: Vec<_> = records.flatten().filter(|record| record.peer == second).collect();
    // The new incarnation only has to introduce itself, and has nothing to refute.
    assert_eq!(doubts, [&Record::new(second, 0, State::Failed)]);
}

#[test]
fn a_member_that_restarts_with_another_provider_has_left() {
    let (mut machine, [first, second]) = restarted();
    let effects = machine.receive(second, ping());
    let left = provider::Notice::List(membership::Notice::Left(first));
    let other = provider::Notice::OtherProvider(second);
    assert_eq!(notices(&effects), [left, other].map(Notice::Neighbors));
    assert!(machine.neighbors().is_empty(), "{:?}", machine.neighbors());
}

#[test]
fn messages_of_both_providers_survive_the_wire() {
    let header = Header { label: Label::default(), from: Epoch(1), to: Epoch(2) };
    let answer = Message::Neighbors(provider::Message::OtherProvider);
    for message in [introduction(), ping(), answer] {
        let mut frame = Vec::new();
        encode_frame(&header, &message, &mut frame);
        let decoded = decode_frame::<Message<u32>>(&header.label, &Bytes::from(frame));
        assert_eq!(decoded, Ok((header, message)));
    }
}

/// A node moves each broadcast segment many times, as a message of the whole stack.
#[test]
fn no_layer_makes_the_messages_large() {
    assert!(size_of::<Message<SocketPeer>>() <= 128);
}
