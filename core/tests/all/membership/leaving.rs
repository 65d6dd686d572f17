//! A node that leaves, and how the others report it.

use rumormill_protocols::protocols::membership::{
    Cause, Kind, Message, Notice, Record, Request, State, Timer,
};

use super::node::{PING, about_to_fail, bare, fire, gossip, news, node, only_message, state};
use super::small;
use crate::common::{notices, sent};

#[test]
fn a_node_that_has_left_only_answers_pings_with_its_departure() {
    for failed in [0, 3] {
        let mut machine = node(2 + failed, &[], small());
        machine.receive(1, news((3..3 + failed).map(|peer| Record::new(peer, 1, State::Failed))));
        let effects = machine.ask(Request::Leave);
        assert_eq!(only_message(&effects).records, [Record::new(0, 1, State::Left)]);
        gossip(&mut machine);
        let reply = only_message(&machine.receive(1, bare(PING)));
        assert_eq!((reply.kind, reply.records[0].state), (Kind::News, State::Left));
        for message in [bare(Kind::Ask { at: 0 }), Message { digest: 7, ..news([]) }] {
            assert_eq!(sent(&machine.receive(1, message)), []);
        }
        assert_eq!(fire(&mut machine, Timer::Period), []);
    }
}

#[test]
fn a_member_is_reported_once_when_it_leaves_or_fails() {
    let (left, failed) = (Notice::Left(2), Notice::Failed { peer: 2, cause: Cause::Report });
    for (first, second, notice) in
        [(State::Left, State::Failed, left), (State::Failed, State::Left, failed)]
    {
        let mut machine = about_to_fail();
        assert_eq!(notices(&machine.receive(1, news([Record::new(2, 1, first)]))), [notice]);
        assert_eq!(notices(&machine.receive(1, news([Record::new(2, 2, second)]))), []);
        let reply = only_message(&machine.receive(1, bare(PING)));
        assert_eq!(reply.kind, Kind::Ack { number: 0, prober: None }, "this node goes on");
    }
}

#[test]
fn a_member_with_the_last_incarnation_can_leave() {
    let mut machine = node(2, &[], small());
    let last = |state| news([Record::new(2, u32::MAX, state)]);
    machine.receive(1, last(State::Left));
    assert_eq!(state(&machine, 2), Some(State::Alive), "only its own word counts");
    assert_eq!(notices(&machine.receive(2, last(State::Left))), [Notice::Left(2)]);
    machine.receive(2, last(State::Failed));
    assert_eq!(state(&machine, 2), Some(State::Left));
}
