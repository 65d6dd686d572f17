//! Tests the sender and the receiver of a *path*, the reliable channel to one peer, over a
//! simulated link that delays and drops packets. A *chunk* is the data in one packet.

mod bottleneck;
mod congestion;
mod cubic;

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use proptest::prelude::*;
use rumormill_contract::wire::{Reader, Wire, encode_message};
use rumormill_protocols::protocols::streams::{Content, Part};

use super::*;

const LIMIT: usize = 500;

fn segment(origin: u16, number: u64, length: usize) -> Message {
    let origin = SocketPeer::contact(([192, 0, 2, 1], origin).into());
    let part =
        Part { sequence: number, key: None, content: Content::Messages(vec![7; length].into()) };
    Message::Part { origin, number, silence: 0, part }
}

fn encoded(packet: &Packet) -> Bytes {
    let mut bytes = Vec::new();
    encode_message(packet, &mut bytes);
    bytes.into()
}

/// A simulated link: the sender and the receiver of a path, and the packets in flight, ordered by
/// arrival time.
struct Link {
    now: Duration,
    sender: Sender,
    receiver: Receiver,
    scratch: Scratch,
    packets: BTreeMap<(Duration, usize), Bytes>,
    /// The number of packets sent so far. `chunks` counts only the packets that carried data.
    sent: usize,
    chunks: usize,
    /// The delay of each packet in milliseconds, in sending order, or `None` if the packet is lost.
    /// Packets beyond the end of this list take one millisecond.
    fates: Vec<Option<u64>>,
    received: Vec<Message>,
    incoming: Incoming,
    frames: Vec<Bytes>,
}

impl Link {
    fn new(fates: Vec<Option<u64>>) -> Self {
        Self {
            now: Duration::ZERO,
            sender: Sender::new(0, Rtt::default(), LIMIT),
            receiver: Receiver::default(),
            scratch: Scratch::default(),
            packets: BTreeMap::new(),
            sent: 0,
            chunks: 0,
            fates,
            received: Vec::new(),
            incoming: Incoming::default(),
            frames: Vec::new(),
        }
    }

    fn send(&mut self, packet: &Packet) {
        let bytes = encoded(packet);
        assert!(bytes.len() < LIMIT);
        if let Some(delay) = self.fates.get(self.sent).copied().unwrap_or(Some(1)) {
            self.packets.insert((self.now + Duration::from_millis(delay), self.sent), bytes);
        }
        self.sent += 1;
        self.chunks += usize::from(packet.data.is_some());
    }

    fn arrive(&mut self, Packet { ack, serial, data, .. }: Packet) {
        ack.and_then(|ack| self.sender.on_ack(self.now, &ack));
        let Some(serial) = serial else { return };
        self.receiver.on_packet(self.now, serial, data, true, |mut messages| {
            while let Some(&tag) = messages.first() {
                if tag == FRAGMENT {
                    let fragment = Fragment::split_from(&mut messages).expect("it is whole");
                    self.frames.extend(self.incoming.join(fragment, true));
                } else {
                    let reader = &mut Reader::new(&messages);
                    self.received.push(Message::decode(reader).expect("it is whole"));
                    messages = messages.slice(messages.len() - reader.remaining()..);
                }
            }
        });
    }

    /// Runs until nothing is left to do. Returns false if the sender has given up.
    fn run(&mut self) -> bool {
        self.sender.is_open = true;
        loop {
            self.sender.handle_timeout(self.now);
            while let Some(packet) = self.sender.poll(self.now, LIMIT, &mut self.scratch) {
                self.send(&packet);
            }
            if self.receiver.ack_deadline().is_some_and(|at| at <= self.now) {
                let ack = self.receiver.take_ack(self.now);
                self.send(&Packet { ack, ..Packet::default() });
            }
            let arrival = self.packets.keys().next().map(|(at, _)| *at);
            let next = [arrival, self.sender.deadline(), self.receiver.ack_deadline()];
            let Some(next) = next.into_iter().flatten().min() else { return self.sender.is_open };
            self.now = self.now.max(next);
            if arrival == Some(next) {
                let (_, bytes) = self.packets.pop_first().expect("it is there");
                self.arrive(Packet::decode(&mut Reader::new(&bytes)).expect("it is valid"));
            }
        }
    }
}

proptest! {
    #[test]
    fn messages_arrive_once_and_in_order_unless_the_path_is_given_up(
        lengths in prop::collection::vec(0..900_usize, 1..80),
        fates in prop::collection::vec(prop::option::weighted(0.8, 1..30_u64), 0..300),
    ) {
        let messages: Vec<_> = (0..).zip(lengths).map(|(number, length)| segment(1, number, length)).collect();
        let mut link = Link::new(fates);
        messages.iter().for_each(|message| link.sender.push(message.clone()));
        let is_open = link.run();
        prop_assert!(messages.starts_with(&link.received));
        prop_assert!(!is_open || link.received.len() == messages.len());
    }

    /// The frames are sent in two halves. The sender may give up during the first half, so the
    /// second half also tests its recovery.
    #[test]
    fn bulk_frames_arrive_whole_or_not_at_all(
        lengths in prop::collection::vec(1..3000_usize, 2..20),
        fates in prop::collection::vec(prop::option::weighted(0.5, 1..30_u64), 0..300),
    ) {
        let frames: Vec<Bytes> = (0..).zip(lengths).map(|(byte, length)| vec![byte; length].into()).collect();
        let (mut link, mut is_open) = (Link::new(fates), true);
        for half in frames.chunks(frames.len().div_ceil(2)) {
            half.iter().for_each(|it| link.sender.bulk.push(Bulk::of(it.slice(..it.len() / 3), it.slice(it.len() / 3..)).in_class(Class::Paced)));
            link.sender.push(segment(1, 0, 300));
            is_open &= link.run();
        }
        let mut sent = frames.iter();
        prop_assert!(link.frames.iter().all(|frame| sent.any(|it| it == frame)));
        prop_assert!(!is_open || link.frames.len() == frames.len() && link.received.len() == 2);
        prop_assert_eq!(link.sender.bulk.paced_bytes(), 0);
    }

    #[test]
    fn any_packet_is_refused_or_reads_back_and_harms_no_path(
        packets in prop::collection::vec((0..9_u8, prop::collection::vec(0..4_u8, 0..14)), 1..20),
    ) {
        let mut link = Link::new(Vec::new());
        (0..4).for_each(|number| link.sender.push(segment(1, number, 400)));
        while link.sender.poll(link.now, LIMIT, &mut link.scratch).is_some() {}
        for (flags, fields) in packets {
            let bytes = Bytes::from([vec![flags], fields].concat());
            let Ok(packet) = Packet::decode(&mut Reader::new(&bytes)) else { continue };
            prop_assert!(bytes.starts_with(&encoded(&packet)));
            packet.ack.and_then(|ack| link.sender.on_ack(link.now, &ack));
            link.receiver.on_packet(link.now, 0, packet.data, true, drop);
        }
        link.receiver = Receiver::default();
        link.run();
        link.sender.push(segment(1, 9, 1));
        link.run();
        prop_assert_eq!(link.received.last(), Some(&segment(1, 9, 1)));
    }
}

#[test]
fn acknowledgements_of_the_machine_come_first_and_origins_take_turns() {
    let mut link = Link::new(Vec::new());
    let stop = Message::Stop { origin: SocketPeer::contact(([192, 0, 2, 1], 9).into()) };
    for (origin, number) in [(1, 0), (1, 1), (1, 2), (1, 1), (2, 0), (2, 1), (3, 0)] {
        link.sender.push(segment(origin, number, 10));
    }
    link.sender.push(stop.clone());
    link.sender.cancel(SocketPeer::contact(([192, 0, 2, 1], 3).into()), 1);
    link.run();
    let turns = [(1, 0), (2, 0), (1, 1), (2, 1), (1, 2)]
        .map(|(origin, number)| segment(origin, number, 10));
    assert_eq!(link.received, [&[stop], &turns[..]].concat());
    assert_eq!(link.sent, 2, "they share a chunk");
}

#[test]
fn a_path_goes_on_after_either_end_has_forgotten_it() {
    let mut link = Link::new([vec![Some(1); 2], vec![None; 9]].concat());
    let send = |link: &mut Link, number| {
        link.sender.push(segment(1, number, 10));
        (link.run(), link.received.pop())
    };
    assert_eq!(send(&mut link, 0), (true, Some(segment(1, 0, 10))));
    assert_eq!(send(&mut link, 1), (false, None));
    assert_eq!(send(&mut link, 2), (true, Some(segment(1, 2, 10))));
    link.receiver = Receiver::default();
    assert_eq!(send(&mut link, 3), (true, Some(segment(1, 3, 10))));
    // A new sender starts with a chunk number that the receiver has already seen, so its first
    // chunk is lost. The acknowledgement tells the sender at which number to continue.
    link.sender = Sender::new(0, Rtt::default(), LIMIT);
    assert_eq!(send(&mut link, 4), (true, None));
    assert_eq!(send(&mut link, 5), (true, Some(segment(1, 5, 10))));
}

#[test]
fn both_ends_count_what_they_drop() {
    // Only the first parts of a frame and of a message arrive. All later packets are lost until the
    // sender gives up.
    let mut link = Link::new([vec![Some(1); 2], vec![None; 30]].concat());
    let frame = |length| Bulk::of(vec![1; length].into(), Bytes::new());
    link.sender.bulk.push(frame(600));
    link.sender.push(segment(1, 0, 600));
    assert!(!link.run());
    assert_eq!(link.sender.take_dropped(), 4, "no chunk was acknowledged");

    link.sender.bulk.push(frame(1));
    link.sender.push(segment(1, 1, 1));
    link.sender.clear();
    assert_eq!(link.sender.take_dropped(), 2);

    link.fates.clear();
    link.sender.bulk.push(frame(2));
    assert!(link.run());
    assert_eq!(link.frames, [[1, 1].as_slice()]);
    let mut take =
        || [link.sender.take_dropped(), link.receiver.take_dropped(), link.incoming.take_dropped()];
    assert_eq!([take(), take()], [[0, 1, 1], [0; 3]]);
}

#[test]
fn the_delay_of_an_acknowledgement_takes_no_sample_below_the_minimum() {
    let (mut link, ms) = (Link::new(Vec::new()), Duration::from_millis);
    let samples =
        [(22, 12), (25, 12), (15, 12), (11, 12), (8, 1), (9, 5)].map(|(elapsed, delay)| {
            link.sender.push(segment(1, 0, 1));
            let packet = link.sender.poll(link.now, LIMIT, &mut link.scratch)?;
            link.arrive(packet);
            let ack = link.receiver.take_ack(link.now + ms(delay))?;
            link.now += ms(elapsed);
            link.sender.on_ack(link.now, &ack)
        });
    assert_eq!(samples, [10, 13, 10, 11, 8, 8].map(ms).map(Some));
}

#[test]
fn reordering_causes_no_retransmission() {
    let mut link = Link::new((0..2000).map(|number| Some(20 + number * 7 % 3)).collect());
    (0..500).for_each(|number| link.sender.push(segment(1, number, 400)));
    link.run();
    assert_eq!(link.received.len(), 500);
    assert_eq!(link.chunks, 500);
}

/// A full queue drops a burst of chunks together. Because of pacing, the sender declares them lost
/// one by one. It must not mistake these repeated losses for an MTU black hole.
#[test]
fn the_loss_of_a_burst_is_no_black_hole() {
    let (mut link, step) = (Link::new(Vec::new()), Duration::from_millis(1));
    link.sender = Sender::new(0, Rtt::default(), 3 * LIMIT);
    (0..20).for_each(|number| link.sender.push(segment(1, number, 400)));
    for round in 0..2 {
        let mut dropped = 0;
        while link.sender.poll(link.now, LIMIT, &mut link.scratch).is_some() {
            link.now += step;
            dropped += 1;
        }
        assert_eq!(dropped, 20);
        link.sender.push(segment(2, round, 1));
        let small = link.sender.poll(link.now, LIMIT, &mut link.scratch).expect("it fits");
        link.arrive(small);
        let ack = link.receiver.take_ack(link.now);
        link.now += 40 * step;
        link.arrive(Packet { ack, ..Packet::default() });
        for _ in 0..100 {
            link.now += step;
            link.sender.handle_timeout(link.now);
            assert_eq!(link.sender.reduce(link.now), None);
        }
    }
    link.run();
    assert_eq!(link.received.len(), 22);
}
