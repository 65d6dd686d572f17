//! Tests of `Transport`: delivery between two nodes, batching, and the limits of its queues.

use alloc::vec;
use alloc::vec::Vec;

use rumormill_protocols::protocols::queries::{self, Answer, QueryId};

use super::testing::{exchange, peer, transport};
use super::*;

const MS: Duration = Duration::from_millis(1);

pub(super) fn answer(bytes: usize) -> Frame {
    Frame::Queries(queries::Message::Answer {
        id: QueryId::default(),
        answer: Answer::Value(vec![7; bytes].into()),
    })
}

fn send(one: &mut Transport, bytes: usize) {
    one.send_bulk(Duration::ZERO, &[peer(2)], Class::Plain, Bulk::new(&answer(bytes)));
}

/// The frames that reach the second transport within a second.
pub(super) fn deliver(one: &mut Transport, two: &mut Transport) -> Vec<Frame> {
    let mut arrived = Vec::new();
    for tick in 0..1000 {
        let [_, frames] = exchange(tick * MS, [(1, &mut *one), (2, &mut *two)]);
        arrived.extend(frames);
    }
    arrived
}

#[test]
fn a_bulk_frame_opens_the_path_and_arrives_whole() {
    let (mut one, mut two) = (transport(1), transport(2));
    send(&mut one, 100_000);
    assert!(!one.paths.is_open(peer(2)));
    assert_eq!(deliver(&mut one, &mut two), [answer(100_000)]);
    assert!(one.paths.is_open(peer(2)) && two.paths.is_open(peer(1)));
    assert_eq!((one.paths.dropped, two.paths.dropped, two.garbled), (0, 0, 0));
}

#[test]
fn frames_beyond_the_queue_of_a_path_are_counted() {
    let (mut one, mut two) = (transport(1), transport(2));
    (0..7).for_each(|_| send(&mut one, 1 << 20));
    assert_eq!((deliver(&mut one, &mut two).len(), one.paths.dropped), (4, 3));
}

#[test]
fn a_full_lane_delays_neither_the_services_nor_another_lane() {
    let (mut one, mut two, lanes) = (transport(1), transport(2), Vec::from_iter(Lane::all()));
    let mut is_queued = |lane: usize, bytes| {
        one.send_in_lane(Duration::ZERO, peer(2), lanes[lane], &Bulk::new(&answer(bytes)))
    };
    assert_eq!([1 << 20; 3].map(|bytes| is_queued(0, bytes)), [true, true, false]);
    assert!(is_queued(lanes.len() - 1, 50_000));
    send(&mut one, 10_000);
    assert!(deliver(&mut one, &mut two) == [10_000, 50_000, 1 << 20, 1 << 20].map(answer));
}

#[test]
fn a_writer_waits_for_two_backlogged_paths_or_one_beyond_its_allowance() {
    // Only the paths to the peers 2 and 3 are open. The path to peer 4 counts as stalled.
    let is_congested = |to: &[SocketPeer], frames: usize| {
        let mut one = transport(1);
        (2..4).for_each(|it| one.paths.open(Duration::ZERO, peer(it)));
        for _ in 0..frames {
            one.send_bulk(Duration::ZERO, to, Class::Paced, Bulk::new(&answer(64 << 10)));
        }
        one.paths.is_congested(3, &Vec::from_iter(one.paths.behind()))
    };
    assert_eq!([1, 2].map(|frames| is_congested(&[peer(2), peer(3)], frames)), [false, true]);
    assert_eq!([31, 32].map(|frames| is_congested(&[peer(2)], frames)), [false, true]);
    assert!(!is_congested(&[peer(4)], 32));
}

#[test]
fn backlogged_paths_leave_a_reserve_for_repair_answers_to_others() {
    let (mut one, bulk) = (transport(1), Bulk::new(&answer(128 << 10)));
    let (slow, healthy) = (peer(2), peer(1000));
    for backlogged in 1..=256 {
        one.send_bulk(Duration::ZERO, &[peer(1 + backlogged)], Class::Repair, bulk.clone());
        assert_eq!(one.paths.has_capacity_for_reply(slow), backlogged < 64);
        assert_eq!(one.paths.has_capacity_for_reply(healthy), backlogged < 256);
    }
    assert_eq!(deliver(&mut one, &mut transport(2)).len(), 1);
    assert!(one.paths.has_capacity_for_reply(slow), "its backlog has drained");
}

#[test]
fn full_broadcast_queues_leave_every_path_a_short_queue() {
    let (mut paths, message) = (transport(1).paths, streams::Message::Stop { origin: peer(1) });
    for (port, capacity) in (2..10).map(|port| (port, 8192)).chain([(10, 16), (11, 16)]) {
        paths.open(Duration::ZERO, peer(port));
        for _ in 0..=capacity {
            assert!(paths.push(Duration::ZERO, peer(port), message.clone()).is_ok());
        }
        assert_eq!(core::mem::take(&mut paths.discarded), 1, "peer {port}");
    }
}

#[test]
fn a_full_reordering_buffer_accepts_only_data_in_order() {
    let (mut sender, mut packets) = (transport(1), Vec::new());
    sender.paths.open(Duration::ZERO, peer(2));
    send(&mut sender, 5000);
    sender.paths.flush_path(Duration::ZERO, peer(2), |packet| {
        let mut bytes = Vec::new();
        rumormill_contract::wire::encode_message(packet, &mut bytes);
        packets.push(Bytes::from(bytes));
    });

    let mut paths = transport(2).paths;
    let mut receive = |from: u16, number: usize| {
        let packet = Packet::decode(&mut Reader::new(&packets[number])).expect("a valid packet");
        let mut delivered = 0;
        paths.on_packet(Duration::ZERO, peer(from), packet, |_| delivered += 1);
        delivered
    };
    // Each of these peers loses its first packet. Their second packets exceed 4 MiB together.
    assert!((3..5000).all(|from| receive(from, 1) == 0));
    assert_eq!([1, 0, 1].map(|number| receive(1, number)), [0, 1, 1], "nothing is buffered");
    assert_eq!(receive(3, 0), 2, "what was buffered earlier is kept");
}

#[test]
fn a_full_table_refuses_new_paths_until_idle_ones_expire() {
    let (mut one, newcomer, later) = (transport(1), peer(20_000), 30_000 * MS);
    (2..2 + 10_000).for_each(|it| one.paths.open(Duration::ZERO, peer(it)));
    one.send_bulk(Duration::ZERO, &[peer(2), newcomer], Class::Plain, Bulk::new(&answer(10)));
    assert_eq!(one.paths.dropped, 1);
    assert_eq!(deliver(&mut one, &mut transport(2)), [answer(10)]);

    one.review(later, |_| false);
    one.paths.open(later, newcomer);
    assert!(one.paths.is_open(newcomer));
}

#[test]
fn a_neighbour_gets_a_path_although_clients_fill_the_table() {
    let (mut one, member, client) = (transport(1), peer(2), peer(20_000));
    (3..3 + 10_000).for_each(|it| one.paths.open(Duration::ZERO, peer(it)));
    one.paths.exempt_from_capacity(&[member]);
    one.send_bulk(Duration::ZERO, &[member, client], Class::Plain, Bulk::new(&answer(10)));
    assert_eq!(one.paths.dropped, 1);
    assert_eq!(deliver(&mut one, &mut transport(2)), [answer(10)]);
}

#[test]
fn an_idle_path_is_not_reviewed_until_it_is_used_or_its_peer_is_gone() {
    let (mut one, minute) = (transport(1), 60_000 * MS);
    (2..5).for_each(|it| one.paths.open(Duration::ZERO, peer(it)));
    one.flush(Duration::ZERO, |_, _| {});
    one.review(minute, |_| true);

    one.paths.on_neighbors(|it| *it != peer(2));
    one.paths.open(minute, peer(3));
    one.flush(minute, |_, _| {});
    one.review(2 * minute, |_| false);
    assert_eq!([2, 3, 4].map(|it| one.paths.is_open(peer(it))), [false, false, true]);
}

#[test]
fn frames_for_a_peer_without_paths_are_counted() {
    let mut one = transport(1);
    (0..3).for_each(|_| send(&mut one, 10));
    one.flush(Duration::ZERO, |_, _| {});
    one.review(2000 * MS, |_| true);
    assert_eq!(one.paths.dropped, 3);
}

#[test]
fn frames_for_a_peer_that_stops_answering_are_counted() {
    let mut one = transport(1);
    one.paths.open(Duration::ZERO, peer(2));
    send(&mut one, 1 << 20);
    for now in (0..20_000).map(|tick| tick * MS) {
        one.paths.handle_timeout(now);
        one.flush(now, |_, _| {});
    }
    assert!(!one.paths.is_open(peer(2)) && one.paths.dropped > 0);

    assert_eq!(one.paths.stats(peer(2)).map(|it| it.retransmissions), Some(8));
    one.review(60_000 * MS, |_| false);
    assert_eq!(one.paths.stats(peer(2)), None);
    assert_eq!(one.paths.totals().retransmissions, 8, "the totals outlive the path");
}

#[test]
fn the_acknowledgement_of_a_probe_measures_the_round_trip() {
    let list = |kind| {
        let message = rumormill_protocols::protocols::membership::Message {
            kind,
            digest: 0,
            records: Vec::new(),
        };
        Frame::Machine(standard::Message::Neighbors(provider::Message::List(message)))
    };
    let mut one = transport(1);
    one.send(MS, &[peer(2)], list(Kind::Ping { number: 5, prober: None }));
    one.observe(3 * MS, peer(2), &list(Kind::Ack { number: 4, prober: None }));
    assert_eq!(one.paths.rtt(peer(2)), None);
    one.observe(8 * MS, peer(2), &list(Kind::Ack { number: 5, prober: None }));
    assert_eq!(one.paths.rtt(peer(2)), Some(7 * MS));
}

#[test]
fn a_garbled_message_is_counted_and_costs_only_the_rest_of_its_chunk() {
    let message = streams::Message::Stop { origin: peer(3) };
    let mut valid = Vec::new();
    rumormill_contract::wire::encode_message(&message, &mut valid);
    let mut one = transport(1);
    one.chunks.extend([[&valid[..], &[0xff], &valid].concat(), valid].map(Bytes::from));
    let frames = Vec::from_iter(core::iter::from_fn(|| one.poll_frame(MS, peer(2))));
    assert_eq!((frames, one.garbled), (vec![wrap(message); 2], 1));
}

#[test]
fn long_frames_leave_in_full_batches() {
    let (mut one, mut two) = (transport(1), transport(2));
    // Warm up the path. This opens the congestion window. It also advances the packet counters far
    // enough that their varints keep the same length during the test.
    (0..3).for_each(|_| send(&mut one, 1 << 20));
    deliver(&mut one, &mut two);
    (0..10).for_each(|_| send(&mut one, 30_000));
    let batches = Vec::from_iter(core::iter::from_fn(|| {
        one.flush_lazily(1000 * MS, |_, _| {});
        assert!(!one.should_transmit(), "the queue stays short");
        Some(one.datagrams.poll_transmit(64)?.datagrams().count())
    }));
    assert_eq!(batches[..batches.len() - 1], [53; 4]);
}
