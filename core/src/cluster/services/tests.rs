//! Tests each service in isolation. Two instances of the service talk over in-memory transports,
//! without an `Endpoint`.

use alloc::string::ToString;
use alloc::vec::Vec;
use core::iter;

use bytes::Bytes;
use rumormill_contract::reach::Outcome;
use rumormill_contract::rumor::{Id, Rumor};
use rumormill_protocols::protocols::search::{Failure, Mode};
use rumormill_protocols::protocols::topics::Deliveries;
use rumormill_protocols::protocols::{lifecycle, streams};

use super::broadcast::History;
use super::keys::RotationError;
use super::map::{Change, Snapshot, Write};
use super::queries::{Answer, Ask};
use super::*;
use crate::cluster::testing::{Fixture, Pair, peer};
use crate::cluster::{Event, Recipients, Request, Requirement, SendError, ServiceError, Warning};

const SECOND: Duration = Duration::from_secs(1);

fn broadcast(view: &NodeView) -> Broadcast {
    Broadcast::new(view, Default::default(), History::new(view, None, 0), 0)
}

fn delivered(sequence: u64, bytes: usize) -> streams::Notice<SocketPeer> {
    streams::Notice::Delivered(Rumor {
        id: Id { origin: peer(2), sequence },
        payload: alloc::vec![0; bytes].into(),
    })
}

#[test]
fn broadcast_numbers_its_messages_without_reading_the_metrics() {
    let mut pair = Pair::new(broadcast);
    for sequence in 0..3 {
        pair.0[0].0.metrics.sent = 99;
        assert_eq!(pair.at(1, |it, cx| it.broadcast(cx, &Bytes::new())), Ok(sequence));
    }
    pair.0[0].0.request(lifecycle::Request::Close);
    assert_eq!(pair.at(1, |it, cx| it.broadcast(cx, &Bytes::new())), Err(SendError::Closed));
}

#[test]
fn broadcast_delivers_once_and_pauses_the_senders_until_the_events_are_read() {
    let mut pair = Pair::new(broadcast);
    let adjust = |it: &mut Broadcast, cx: &mut Cx<'_>| it.backpressure.adjust(cx.view, cx.events);
    [0, 0, 1]
        .into_iter()
        .for_each(|number| pair.at(1, |it, cx| it.on_notice(cx, delivered(number, 1 << 19))));
    assert_eq!([pair.at(1, adjust), pair.at(1, adjust)], [Some(Request::accept(false)), None]);
    assert_eq!(pair.events(1).len(), 2);
    assert_eq!(pair.at(1, adjust), Some(Request::accept(true)));
}

#[test]
fn a_message_is_confirmed_as_processed_only_when_the_application_says_so() {
    let (mut pair, requirement) =
        (Pair::new(broadcast), Requirement { processed: true, ..Requirement::default() });
    let receive = |it: &mut Broadcast, cx: &mut Cx<'_>, from, frame| {
        if let Frame::Extension(Extension::Processing(message)) = frame {
            it.on_processing(cx, from, message);
        }
    };
    assert_eq!(
        pair.at(1, |it, cx| it.begin_send(cx, "a".into(), &requirement)),
        Ok(Request::broadcast("a".into()))
    );
    let progress = pair.at(1, |it, cx| it.finish_send(cx, b"a", &requirement)).expect("it is sent");
    pair.run(receive);
    assert_eq!((progress.reach.have, progress.reach.of, pair.events(1)), (1, 2, Vec::new()));
    pair.at(2, |it, cx| it.acknowledge(cx, peer(1), 0..=0));
    pair.run(receive);
    assert!(matches!(
        pair.events(1)[..],
        [Event::Acknowledged { .. }, Event::Outcome { outcome: Outcome::Met(_), .. }]
    ));
}

fn maps(is_durable: bool) -> Pair<MapService> {
    let new = |view: &NodeView| {
        MapService::new(
            &view.config,
            view.id().address().port().into(),
            is_durable.then(Snapshot::default),
            0,
        )
    };
    let mut pair = Pair::new(new);
    (1..=2).for_each(|node| pair.at(node, MapService::start));
    pair
}

fn write_at_first(pair: &mut Pair<MapService>, write: &Write) {
    let written =
        pair.at(1, |it, cx| it.write(cx, write, &mut CollectingService::new(&cx.view.config, 0)));
    written.expect("it is valid");
}

fn to_map(map: &mut MapService, cx: &mut Cx<'_>, from: SocketPeer, frame: Frame) {
    match frame {
        Frame::Map(message) => map.on_message(cx, from, message),
        Frame::Extension(Extension::Receipt(receipt)) => map.on_receipt(cx, from, receipt),
        _ => {}
    }
}

#[test]
fn a_stored_write_is_confirmed_only_after_the_commits() {
    let (mut pair, write) = (maps(true), Write::put("a", "1").stored());
    let requirement = Requirement { trust_member_list: true, ..Requirement::default() };
    pair.at(1, |it, cx| it.write_confirmed(cx, &write, &requirement)).expect("it is valid");
    for node in 1..=2 {
        pair.run(to_map);
        assert_eq!(pair.events(1), []);
        assert!(pair.at(node, |it, cx| it.poll_commit(cx.lifecycle)).is_some());
        pair.at(node, |it, cx| it.commit_finished(cx, Ok(())));
    }
    pair.run(to_map);
    assert!(matches!(pair.events(1)[..], [Event::WriteOutcome { outcome: Outcome::Met(_), .. }]));
}

#[test]
fn an_ephemeral_entry_is_hidden_when_its_owner_fails() {
    let mut pair = maps(false);
    let watch = pair.at(2, |it, _| it.watches.add(super::map::Keys::Prefix("".into())));
    write_at_first(&mut pair, &Write::put("a", "1").ephemeral());
    pair.run(to_map);
    let changes = |it: &mut MapService, _: &mut Cx<'_>| {
        Vec::from_iter(iter::from_fn(|| it.poll_watch(watch)))
    };
    assert!(matches!(pair.at(2, changes)[..], [Change::Put(_), Change::EndOfSnapshot]));
    let failure = pair.0[1].0.fail(1);
    pair.at(2, |it, cx| it.on_member(cx, &failure));
    assert_eq!(pair.at(2, changes), [Change::Delete("a".into())]);
}

#[test]
fn a_flush_of_the_map_warns_unless_the_writes_were_acknowledged() {
    for is_connected in [true, false] {
        let mut pair = maps(false);
        write_at_first(&mut pair, &Write::put("a", "1"));
        pair.at(1, Service::flush);
        is_connected.then(|| pair.run(to_map));
        pair.at(1, |it, cx| it.close(cx, true));
        let warning =
            (!is_connected).then_some(Event::Warning(Warning::UnconfirmedWrites { have: 0 }));
        assert_eq!(pair.events(1), Vec::from_iter(warning));
    }
}

#[test]
fn a_publication_waits_for_the_subscriptions_and_is_confirmed_by_the_subscriber() {
    let mut pair = Pair::new(|view| TopicsService::new(&view.config));
    let receive = |it: &mut TopicsService, cx: &mut Cx<'_>, from, frame| {
        if let Frame::Topics(message) = frame {
            it.on_message(cx, from, message);
        }
    };
    let id =
        pair.at(2, |it, cx| it.subscribe(cx, "a.*", topics::Overflow::Wait)).expect("it is valid");
    let first = pair.at(1, |it, cx| it.publish(cx, "a.b", "early".into(), topics::Overflow::Wait));
    assert_eq!(first, Err(ServiceError::UnknownSubscriptions(peer(2).address())));
    pair.run(receive);
    pair.at(1, |it, cx| {
        it.publish_confirmed(cx, "a.b", "x".into(), &Requirement::default(), topics::Overflow::Wait)
    })
    .expect("it knows them");
    pair.run(receive);
    assert!(matches!(
        pair.events(1)[..],
        [Event::PublicationOutcome { outcome: Outcome::Met(_), .. }]
    ));
    let delivery = pair.at(2, |it, cx| Deliveries::pop(&mut it.read(cx, id, false)));
    assert!(matches!(delivery, Some(topics::Delivery::Message { payload, .. }) if payload == "x"));
}

#[test]
fn each_member_has_one_reply_to_a_query() {
    let mut pair = Pair::new(|view| QueriesService::new(&view.config));
    let receive = |it: &mut QueriesService, cx: &mut Cx<'_>, from, frame| {
        if let Frame::Queries(message) = frame {
            it.on_message(cx, from, message);
        }
    };
    pair.at(2, |it, cx| it.add_handler(cx, "a")).expect("it is valid");
    let ask = pair.at(1, |_, cx| Ask::query(cx, "a", Bytes::new(), &Recipients::all(), SECOND));
    let id = pair.at(1, |it, cx| it.open(cx, ask?)).expect("it is valid");
    pair.run(receive);
    let query = pair.at(2, |it, _| it.received.pop_front()).expect("it has arrived");
    pair.at(2, |it, cx| it.answer(cx, query.id, Err("no".to_string())));
    pair.run(receive);
    let replies = pair.at(1, |it, cx| {
        Vec::from_iter(iter::from_fn(|| it.poll_reply(cx, id)).map(|it| it.answer))
    });
    assert_eq!(replies, [Answer::NoHandler, Answer::Error("no".into())]);
}

#[test]
fn statistics_cover_the_gauges_of_all_members() {
    let mut pair = Pair::new(|view| GaugesService::new(&view.config));
    (1..=2).for_each(|node| {
        pair.at(node, |it, cx| it.set(cx, "a", node as f64)).expect("it is valid")
    });
    pair.at(1, |it, cx| it.collect(cx, "a", &Recipients::all(), None, SECOND))
        .expect("it is valid");
    pair.run(|it, cx, from, frame| {
        if let Frame::Gauges(message) = frame {
            it.on_message(cx, from, message);
        }
    });
    let [Event::Stats { stats, .. }] = &pair.events(1)[..] else { panic!("not one result") };
    assert_eq!((stats.total.covered, stats.total.sum), (2, 3.0));
}

#[test]
fn a_receipt_is_relayed_only_from_or_to_a_member() {
    use crate::cluster::testing::exchange;
    use crate::transport::frame::Receipt;
    let (mut one, mut two) = (Fixture::started(1, &[3]), Fixture::started(2, &[]));
    let (mut broadcast, mut map) =
        (broadcast(&one.view), MapService::new(&one.view.config, 1, None, 0));
    let receipt = Receipt::Answer { processed: false, key: 0, first: 0, next: 1 };
    for from in [3, 4] {
        relay::receive(
            &mut one.cx(),
            &mut broadcast,
            &mut map,
            peer(from),
            Extension::Relay { to: peer(2), receipt },
        );
    }
    let [_, arrived] = exchange(Duration::ZERO, [(1, &mut one.transport), (2, &mut two.transport)]);
    assert_eq!(arrived, [Frame::Extension(Extension::Relayed { from: peer(3), receipt })]);
}

#[test]
fn searches_have_different_tags_until_the_node_leaves() {
    let (mut one, mut searches) = (Fixture::joined(1, &[2]), Searches::default());
    let mut start = |one: &mut Fixture| {
        searches.start(&mut one.cx(), "a".into(), Mode::Flood { ttl: 1, degree: 1 }).map(|it| it.0)
    };
    assert_ne!(start(&mut one), start(&mut one));
    one.request(lifecycle::Request::Close);
    assert_eq!(start(&mut one), Err(Failure::NoNeighbor));
}

#[test]
fn the_size_of_a_member_list_is_exact_and_keys_need_a_key() {
    let mut one = Fixture::joined(1, &[2, 3]);
    assert!(Estimator::default().size(&one.view).is_some_and(|it| (it.low, it.high) == (3, 3)));
    assert_eq!(KeyJobs::default().list(&mut one.cx()), Err(RotationError::Unencrypted));
}
