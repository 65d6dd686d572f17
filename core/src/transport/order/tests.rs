//! Tests in which order the frames on a backlogged path arrive.

use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use rumormill_protocols::protocols::queries::{self, QueryId};
use rumormill_protocols::protocols::topics::Message;

use crate::transport::Transport;
use crate::transport::frame::Frame;
use crate::transport::path::{Bulk, Class, Lane};
use crate::transport::testing::{peer, transport};
use crate::transport::tests::{answer, deliver};

const ASK: Frame = Frame::Topics(Message::Ask { version: 0, known: 0, sent: 0 });
const LOST: Frame = Frame::Topics(Message::Lost { first: 0, gaps: Vec::new() });

fn table(version: u64) -> Frame {
    Frame::Topics(Message::Table { version, entries: Vec::new() })
}

/// Stands for the bulk data of any service.
fn long() -> Frame {
    answer(1 << 20)
}

/// A transport that has queued this many long frames, and has begun to send the first.
fn backlogged(frames: usize) -> Transport {
    let mut one = transport(1);
    one.paths.open(Duration::ZERO, peer(2));
    for _ in 0..frames {
        one.send_bulk(Duration::ZERO, &[peer(2)], Class::Plain, Bulk::new(&long()));
    }
    one.flush(Duration::ZERO, |_, _| {});
    one
}

fn send(one: &mut Transport, frame: &Frame) {
    let bulk = one.paths.encode(frame, Bytes::new());
    match bulk.is_urgent() {
        true => one.send_urgent(Duration::ZERO, &[peer(2)], &bulk),
        false => one.send_bulk(Duration::ZERO, &[peer(2)], Class::Plain, bulk),
    }
}

fn arrivals(mut one: Transport) -> Vec<Frame> {
    deliver(&mut one, &mut transport(2))
}

#[test]
fn urgent_frames_overtake_a_full_queue_in_order() {
    let mut one = backlogged(4);
    send(&mut one, &table(1));
    send(&mut one, &table(2));
    assert!(arrivals(one) == [table(1), table(2), long(), long(), long(), long()]);
}

#[test]
fn an_urgent_frame_interrupts_no_hosted_protocol() {
    for busy in [15, 16] {
        let mut one = backlogged(1);
        for lane in Lane::all().take(busy) {
            one.send_in_lane(Duration::ZERO, peer(2), lane, &Bulk::new(&answer(5000)));
        }
        send(&mut one, &table(1));
        let arrived = arrivals(one);
        assert_eq!(arrived.len(), busy + 2);
        assert_eq!(arrived[0] == table(1), busy == 15);
    }
}

#[test]
fn an_urgent_frame_keeps_its_place_in_its_sequence() {
    let mut one = backlogged(1);
    for frame in [ASK, LOST, ASK, table(1)] {
        send(&mut one, &frame);
    }
    assert!(arrivals(one) == [ASK, table(1), long(), LOST, ASK]);
}

#[test]
fn many_queries_keep_their_order_and_do_not_starve_bulk_data() {
    let mut one = backlogged(1);
    let mut sent = vec![answer(1024); 100];
    sent.push(Frame::Queries(queries::Message::Done { id: QueryId::default() }));
    sent.iter().for_each(|frame| send(&mut one, frame));
    sent.insert(64, long());
    assert!(arrivals(one) == sent);
}

#[test]
fn urgent_frames_beyond_their_reserve_are_counted() {
    let mut one = backlogged(4);
    let frame = Bulk::new(&answer(64 << 10)).urgent();
    (0..3).for_each(|_| one.send_urgent(Duration::ZERO, &[peer(2)], &frame));
    assert_eq!(one.paths.dropped, 1);
}
