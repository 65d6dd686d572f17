//! The `Delivery` stack on the low-level driver: long messages, differing limits, and the flush.

use std::time::Duration;

use bytes::Bytes;
use rumormill_contract::{Neighborhood, Node, SocketPeer, Ticks};
use rumormill_protocols::protocols::{reach, streams};
use rumormill_protocols::stacks::delivery::{Delivery, Notice, Request};
use rumormill_tokio::driver::{Bound, Handle, Notices};
use tokio::time::{Instant, sleep};

use crate::logs::Log;
use crate::support::{config, soon};

type Machine = Delivery<SocketPeer>;

const PERIOD: Ticks = Ticks(100);
const STREAMS: streams::Settings = streams::Settings {
    margin: 128,
    tick: Ticks(10),
    period: PERIOD,
    patience: 8,
    max_message: 1140,
    max_payload: 1 << 20,
    store: 8192,
    credit: 1024,
    subscribers: 32,
    streams: 100,
    for_neighbors: 0,
    forget_after: None,
    young: 60,
};

async fn bind() -> Bound {
    Bound::bind(config()).await.expect("a free port")
}

fn start(bound: Bound, streams: streams::Settings, neighbor: SocketPeer) -> Handle<Machine> {
    let view = Neighborhood::of(bound.peer(), [neighbor]);
    let machine = Delivery::new(streams, reach::Settings::asking_every(PERIOD));
    bound.spawn(Node::new(view, machine)).expect("it starts")
}

/// Two nodes that know each other.
async fn pair(first: streams::Settings, second: streams::Settings) -> [Handle<Machine>; 2] {
    let (one, other) = (bind().await, bind().await);
    let peers = [one.peer(), other.peer()];
    [start(one, first, peers[1]), start(other, second, peers[0])]
}

fn message(length: usize) -> Bytes {
    (0..=u8::MAX).cycle().take(length).collect()
}

async fn broadcast(node: &Handle<Machine>, length: usize) {
    soon(node.request(Request::broadcast(message(length)))).await.expect("it runs");
}

async fn next_of_streams(notices: &mut Notices<Machine>) -> streams::Notice<SocketPeer> {
    loop {
        if let Notice::Broadcast(notice) = soon(notices.next()).await.expect("it runs") {
            return notice;
        }
    }
}

async fn delivered(notices: &mut Notices<Machine>, sequence: u64) -> Bytes {
    match next_of_streams(notices).await {
        streams::Notice::Delivered(rumor) if rumor.id.sequence == sequence => rumor.payload,
        other => panic!("{other:?} instead of message {sequence}"),
    }
}

#[tokio::test]
async fn nodes_with_similar_segment_sizes_exchange_messages_of_any_length() {
    for sizes in [[1100, 1140], [1140, 1100]] {
        let [first, second] = sizes.map(|max_message| streams::Settings { max_message, ..STREAMS });
        let [sender, mut receiver] = pair(first, second).await;
        let mut notices = receiver.notices().expect("the first call");
        for (sequence, length) in (0..).zip([1030, 5, 1 << 20, 5]) {
            broadcast(&sender, length).await;
            assert!(delivered(&mut notices, sequence).await == message(length));
        }
    }
}

#[tokio::test]
async fn a_message_that_is_rejected_causes_a_warning_that_names_the_setting() {
    let small = streams::Settings { max_message: 600, ..STREAMS };
    let short = streams::Settings { max_payload: 1_000_000, ..STREAMS };
    for (first, second, setting) in [
        (STREAMS, small.clone(), "max_message"),
        (small, STREAMS, "max_message"),
        (STREAMS, short, "max_payload"),
    ] {
        Log::begin();
        let [sender, mut receiver] = pair(first, second).await;
        broadcast(&sender, 1 << 20).await;
        let notice = next_of_streams(&mut receiver.notices().expect("the first call")).await;
        assert!(!matches!(notice, streams::Notice::Delivered(_)));
        soon(async {
            while !Log::has_warned_of(setting) {
                sleep(Duration::from_millis(5)).await;
            }
        })
        .await;
    }
}

#[tokio::test]
async fn messages_before_a_shutdown_arrive() {
    let [sender, mut receiver] = pair(STREAMS, STREAMS).await;
    let mut notices = receiver.notices().expect("the first call");
    for _ in 0..100 {
        broadcast(&sender, 20).await;
    }
    soon(sender.shutdown()).await.expect("it ends");
    for sequence in 0..100 {
        delivered(&mut notices, sequence).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_gives_up_on_a_silent_neighbour_with_a_warning() {
    Log::begin();
    let silent = bind().await;
    let node = start(bind().await, STREAMS, silent.peer());
    broadcast(&node, 20).await;
    let begun = Instant::now();
    soon(node.shutdown()).await.expect("it ends");
    assert_eq!(begun.elapsed().as_secs(), 5);
    assert!(Log::has_warned_of("they may be lost"));
}
