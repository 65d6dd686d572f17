//! Single steps of the life cycle, for the rules that its suites do not reach.

use rumormill_contract::{Effect, Event, SocketPeer, Ticks};
use rumormill_protocols::protocols::lifecycle::{
    Lifecycle, List, Listed, Message, Notice, Recall, Request, Role, Settings, Stage, Status,
    Timer, Trust, Work,
};

use crate::common::{Machine, NoDraw, armed, notices, peer_at, sent};

type Node = Machine<SocketPeer, Lifecycle<SocketPeer>>;
type Effects = Vec<Effect<'static, SocketPeer, Lifecycle<SocketPeer>>>;

const ACCEPTED: Notice<SocketPeer> = Notice::Accepted { as_complete: false };

fn settings(role: Role) -> Settings {
    Settings {
        role,
        name: "a".into(),
        expected_size: None,
        started: 2,
        startup: Ticks(60),
        founding: Some(30),
        seed_retry: Ticks(40),
        search: Ticks(50),
        retention: Ticks(72_000),
        retry: Ticks(1),
        attempts: 20,
        flush_delay: Ticks(1),
        flush_retry: Ticks(1),
        flush_attempts: 4,
        linger: Ticks(4),
    }
}

fn contact(index: u8) -> SocketPeer {
    peer_at(index, 0)
}

/// Starts node 0 with the nodes at these indices as its seeds and its remembered members.
fn started(role: Role, seeds: &[u8], remembered: &[u8]) -> Node {
    let mut node = Node::with_capacity(peer_at(0, 2), [], 8, Lifecycle::new(settings(role)));
    let seeds = seeds.iter().copied().map(contact).collect();
    let remembered = remembered.iter().map(|it| (peer_at(*it, 1), format!("node {it}"))).collect();
    node.ask(Request::Start { seeds, remembered, unlisted: [].into() });
    node
}

fn fire(node: &mut Node, timer: Timer) -> Effects {
    node.act(Event::Timer(timer), &mut NoDraw)
}

fn review(node: &mut Node) -> Effects {
    node.ask(Request::Review { departed: [].into(), members: Vec::new() })
}

fn page(node: &mut Node, is_complete: bool) -> Effects {
    node.ask(Request::Page { from: peer_at(1, 1), is_last: true, is_complete })
}

fn recall(node: &mut Node, name: &str, is_remembered: bool) -> Effects {
    node.ask(Request::Recall(peer_at(9, 1), Recall { name: Some(name.into()), is_remembered }))
}

fn status(stage: Stage) -> Message<SocketPeer> {
    Message::Status(Status { stage, digest: 1, expected_size: Some(3), started: 1 })
}

/// The node finds member 1, which stays silent until it is skipped.
fn found_cluster(node: &mut Node) {
    node.node.neighborhood.add(peer_at(1, 2)).expect("a new member");
    node.ask(Request::Observe(List { is_complete: true, ..List::default() }));
    for _ in 0..settings(Role::Member).attempts {
        let attempt = node.ask(Request::Continue(Work::default()));
        assert_eq!(sent(&attempt), [(vec![peer_at(1, 2)], Message::Announce)]);
        fire(node, Timer::Attempt);
    }
    assert_eq!(notices(&node.ask(Request::Continue(Work::default()))), [Notice::Joined]);
}

#[test]
fn a_slowed_list_has_its_lost_seeds_retried_once_in_a_pause() {
    let mut node = started(Role::Member, &[1, 2], &[]);
    node.node.neighborhood.add(peer_at(1, 1)).expect("a new member");
    assert_eq!(review(&mut node), [], "the list tries them itself");

    node.ask(Request::Observe(List { is_slowed: true, ..List::default() }));
    let retry = review(&mut node);
    assert_eq!(sent(&retry), [(vec![contact(2)], Message::Fetch)]);
    assert_eq!(armed(&retry), [(Timer::SeedRetry, Ticks(40))]);
    assert_eq!(review(&mut node), []);
    fire(&mut node, Timer::SeedRetry);
    assert_eq!(review(&mut node), retry);
}

#[test]
fn resolved_seeds_are_tried_at_once_and_only_new_ones_prolong_the_start() {
    let mut node = started(Role::Member, &[], &[]);
    node.ask(Request::Observe(List { is_complete: true, ..List::default() }));
    node.ask(Request::ExpectSeeds);
    assert!(!node.node.protocol.seeds.is_founder());

    for (index, is_new) in [(1, true), (1, false), (2, true)] {
        fire(&mut node, Timer::Startup);
        let effects = node.ask(Request::Seeds(vec![contact(index)]));
        assert_eq!(notices(&effects), [Notice::Contacts(vec![contact(index)])]);
        let fetch = is_new.then(|| (vec![contact(index)], Message::Fetch));
        assert_eq!(sent(&effects), Vec::from_iter(fetch));
        assert_eq!(node.node.protocol.seeds.has_just_started(), is_new);
    }
}

#[test]
fn only_a_certain_search_for_its_predecessor_makes_a_node_wait_again() {
    let mut node = started(Role::Member, &[], &[]);
    let prolonged = [(Timer::Startup, Ticks(60))];
    assert_eq!(armed(&node.ask(Request::Sought { is_certain: false })), prolonged);
    fire(&mut node, Timer::Startup);
    assert_eq!(node.ask(Request::Sought { is_certain: false }), []);
    assert!(!node.node.protocol.may_be_restarting());
    assert_eq!(armed(&node.ask(Request::Sought { is_certain: true })), prolonged);
    assert!(node.node.protocol.may_be_restarting());
}

#[test]
fn remembered_members_outlast_the_search_and_expire_after_the_retention() {
    let mut node = started(Role::Member, &[3], &[0, 1]);
    assert_eq!(node.node.protocol.remembered.at(&contact(0)), None, "its own earlier run");
    assert!(node.node.protocol.remembered.is_searching());

    fire(&mut node, Timer::Search);
    let remembered = &node.node.protocol.remembered;
    assert!(!remembered.is_searching() && remembered.at(&contact(1)).is_some());

    assert_eq!(notices(&fire(&mut node, Timer::Retention)), [Notice::Contacts(vec![contact(3)])]);
    assert!(node.node.protocol.remembered.is_empty());
}

#[test]
fn a_remembered_member_is_back_under_its_name_or_is_forgotten() {
    let mut node = started(Role::Member, &[], &[1, 2]);
    let members = vec![Listed { id: peer_at(7, 2), name: Some("node 1".into()), has_left: false }];
    let effects = node.ask(Request::Review { departed: [].into(), members });
    assert_eq!(notices(&effects), [Notice::Contacts(vec![contact(2)])]);
    node.ask(Request::Forget(peer_at(2, 1)));
    assert!(node.node.protocol.remembered.is_empty());
}

#[test]
fn a_founder_with_members_answers_an_unknown_peer_only_while_it_awaits_remembered_ones() {
    let mut node = started(Role::Member, &[], &[2]);
    found_cluster(&mut node);
    let refused = [Notice::OtherCluster(peer_at(9, 1))];
    assert_eq!(notices(&recall(&mut node, "a", true)), [ACCEPTED]);
    assert_eq!(notices(&recall(&mut node, "b", true)), refused);
    assert_eq!(notices(&recall(&mut node, "a", false)), refused);
    fire(&mut node, Timer::Retention);
    assert_eq!(notices(&recall(&mut node, "a", true)), refused);
}

#[test]
fn a_client_waits_for_a_seed_that_has_just_started() {
    let mut node = started(Role::Client(Trust::Joined), &[1], &[]);
    let inquiry = page(&mut node, true);
    assert_eq!(sent(&inquiry), [(vec![peer_at(1, 1)], Message::Announce)]);
    assert_eq!(notices(&inquiry), []);
    assert_eq!(node.receive(peer_at(1, 1), status(Stage::Founding)), []);
    assert_eq!(page(&mut node, true), inquiry);

    let joined = node.receive(peer_at(1, 1), status(Stage::Joined));
    assert_eq!(sent(&joined), [(vec![peer_at(1, 1)], Message::Fetch)]);
    assert_eq!(notices(&page(&mut node, true)), [ACCEPTED]);
    assert_eq!(node.node.protocol.joining.seed().and_then(|it| it.expected_size), Some(3));
}

#[test]
fn a_client_can_trust_complete_lists_or_all() {
    let mut node = started(Role::Client(Trust::Complete), &[1], &[]);
    assert_eq!(notices(&page(&mut node, false)), []);
    assert_eq!(notices(&page(&mut node, true)), [ACCEPTED]);

    let mut node = started(Role::Client(Trust::Any), &[1], &[]);
    assert_eq!(notices(&page(&mut node, false)), [Notice::Accepted { as_complete: true }]);
}

#[test]
fn a_neighbor_does_not_show_the_founder_of_an_overlay_that_it_has_no_former_members() {
    for (seeds, is_uncertain) in [(vec![], true), (vec![contact(1)], false)] {
        let machine = Lifecycle::new(settings(Role::Overlay));
        let mut node = Node::with_capacity(peer_at(0, 2), [peer_at(1, 1)], 8, machine);
        node.ask(Request::Start { seeds, remembered: Vec::new(), unlisted: [].into() });
        assert_eq!(notices(&node.ask(Request::Continue(Work::default()))), [Notice::Joined]);
        assert_eq!(node.node.protocol.may_be_restarting(), is_uncertain);
        fire(&mut node, Timer::Startup);
        assert!(!node.node.protocol.may_be_restarting());
    }
}
