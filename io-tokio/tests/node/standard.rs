//! The standard stack under `spawn` loses no message silently.

use std::time::Duration;

use bytes::Bytes;
use rumormill_core::protocols::membership::{self, Membership, Profile};
use rumormill_core::protocols::reach::{self, RecipientSet, Refusal};
use rumormill_core::protocols::search::{self, Search};
use rumormill_core::protocols::streams;
use rumormill_core::reach::{Outcome, Uncertainty, Wanted};
use rumormill_core::stacks::delivery::{self, Delivery};
use rumormill_core::stacks::provider::Provider;
use rumormill_core::stacks::standard::{Notice, Request, Standard};
use rumormill_core::{Neighborhood, Node, Peer, SocketPeer, Ticks};
use rumormill_tokio::{Bound, Config, Handle, Notices, SendError};
use tokio::time::sleep;

use crate::logs::Log;
use crate::support::{config, soon, start};

type Machine = Standard<SocketPeer>;

const PERIOD: Ticks = Ticks(100);
const LONG: Duration = Duration::from_secs(50);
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

async fn node(streams: streams::Settings, seed: Option<SocketPeer>) -> Handle<Machine> {
    member(membership::Settings::local_network(), streams, seed).await
}

async fn member(
    settings: membership::Settings,
    streams: streams::Settings,
    seed: Option<SocketPeer>,
) -> Handle<Machine> {
    let list = Membership::new(settings, Profile::default(), seed.map(|seed| seed.to_contact()));
    let delivery = Delivery::new(streams, reach::Settings::asking_every(PERIOD));
    let search = Search::new(search::Settings::over(8, PERIOD));
    let machine = Standard::new(Provider::List(list), delivery, search);
    let config = Config { seed: seed.is_some().into(), ..config() };
    start(config, |me| Node::new(Neighborhood::new(me, 8), machine)).await
}

/// Two nodes that know each other.
async fn pair(first: streams::Settings, second: streams::Settings) -> [Handle<Machine>; 2] {
    let first = node(first, None).await;
    let second = node(second, Some(first.peer())).await;
    for node in [&first, &second] {
        until(async || node.look(|node| node.neighborhood.peers().len()).await == Ok(1)).await;
    }
    [first, second]
}

async fn until(condition: impl AsyncFn() -> bool) {
    soon(async {
        while !condition().await {
            sleep(Duration::from_millis(5)).await;
        }
    })
    .await;
}

fn numbered(number: u64, length: usize) -> Bytes {
    number.to_le_bytes().into_iter().cycle().take(length).collect()
}

async fn broadcast(node: &Handle<Machine>, count: u64, length: usize) {
    let message = numbered(count, length);
    for _ in 0..count {
        soon(node.request(Request::broadcast(message.clone()))).await.expect("it runs");
    }
}

async fn confirmed(
    node: &Handle<Machine>,
    within: Duration,
) -> Result<Outcome<SocketPeer>, SendError> {
    let requirement = Wanted { share: 1.0, doubt: 0.0, within };
    let sent = soon(node.send("last".into(), RecipientSet::Members, requirement)).await?;
    Ok(soon(sent.outcome()).await)
}

async fn assert_confirmed_by(node: &Handle<Machine>, members: u32) {
    let outcome = confirmed(node, LONG).await;
    assert!(matches!(&outcome, Ok(Outcome::Met(reach)) if reach.have == members), "{outcome:?}");
}

async fn next_of_streams(notices: &mut Notices<Machine>) -> streams::Notice<SocketPeer> {
    loop {
        let notice = soon(notices.next()).await.expect("it runs");
        if let Notice::Delivery(delivery::Notice::Broadcast(notice)) = notice {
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
            broadcast(&sender, 1, length).await;
            assert!(delivered(&mut notices, sequence).await == numbered(1, length));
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
        broadcast(&sender, 1, 1 << 20).await;
        let notice = next_of_streams(&mut receiver.notices().expect("the first call")).await;
        assert!(!matches!(notice, streams::Notice::Delivered(_)));
        until(async || Log::has_warned_of(setting)).await;
    }
}

#[tokio::test]
async fn a_send_right_after_the_start_waits_for_the_join() {
    let seed = node(STREAMS, None).await;
    assert_confirmed_by(&seed, 1).await;
    assert_confirmed_by(&node(STREAMS, Some(seed.peer())).await, 2).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_whose_seed_is_silent_confirms_nothing_and_fails_to_flush() {
    let silent = Bound::bind(config()).await.expect("a free port");
    let node = node(STREAMS, Some(silent.peer())).await;
    assert_eq!(confirmed(&node, LONG).await, Err(SendError::Refused(Refusal::NoAudience)));
    broadcast(&node, 100, 20).await;
    node.request(Request::leave()).await.expect("it runs");
    let error = soon(node.shutdown()).await.expect_err("no node has the messages");
    assert!(error.to_string().contains("not acknowledged"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_cluster_of_one_has_nothing_to_flush() {
    let node = node(STREAMS, None).await;
    broadcast(&node, 100, 20).await;
    node.request(Request::leave()).await.expect("it runs");
    assert_eq!(node.shutdown().await.expect("it ends").counters.work.timers, 0);
}

#[tokio::test]
async fn messages_before_a_shutdown_arrive() {
    for (has_joined, leaves) in [(true, true), (true, false), (false, true)] {
        let [mut receiver, mut sender] = pair(STREAMS, STREAMS).await;
        let mut notices = receiver.notices().expect("the first call");
        let _other = if has_joined {
            None
        } else {
            Some(std::mem::replace(&mut sender, node(STREAMS, Some(receiver.peer())).await))
        };
        broadcast(&sender, 100, 20).await;
        if leaves {
            sender.request(Request::leave()).await.expect("it runs");
        }
        soon(sender.shutdown()).await.expect("all are acknowledged");
        for sequence in 0..100 {
            delivered(&mut notices, sequence).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_handler_that_takes_a_millisecond_gets_every_message() {
    let [sender, mut receiver] = pair(STREAMS, STREAMS).await;
    let mut notices = receiver.notices().expect("the first call");
    let send = async {
        broadcast(&sender, 10_000, 0).await;
        assert_confirmed_by(&sender, 2).await;
    };
    let handle = async {
        for sequence in 0..10_001 {
            delivered(&mut notices, sequence).await;
            sleep(Duration::from_millis(1)).await;
        }
    };
    tokio::join!(send, handle);
    assert_eq!((notices.missed(), receiver.counters().work.requests), (0, 0));
}

#[tokio::test]
async fn a_stalled_application_confirms_nothing_and_learns_exactly_what_it_has_missed() {
    let small = streams::Settings { store: 200, credit: 16, max_payload: 1000, ..STREAMS };
    let [sender, mut stalled] = pair(small.clone(), small.clone()).await;
    let mut notices = stalled.notices().expect("the first call");
    let _third = node(small, Some(sender.peer())).await;
    broadcast(&sender, 3000, 1000).await;
    let outcome = confirmed(&sender, Duration::from_millis(300)).await.expect("it is sent");
    assert!(outcome.reach().silent.contains(&stalled.peer()), "{outcome:?}");
    assert!(notices.waiting() < 1100);
    let (mut next, mut missed) = (0, 0);
    while next <= 3000 {
        match next_of_streams(&mut notices).await {
            streams::Notice::Delivered(rumor) if rumor.id.sequence == next => next += 1,
            streams::Notice::Missed { first, last, .. } if first == next => {
                (next, missed) = (last + 1, missed + last + 1 - first);
            }
            other => panic!("{other:?} instead of message {next}"),
        }
    }
    assert!(missed > 0 && notices.missed() == 0);
}

#[tokio::test]
async fn an_application_that_never_takes_its_notices_or_drops_them_blocks_nothing() {
    for takes_them in [false, true] {
        let [sender, mut receiver] = pair(STREAMS, STREAMS).await;
        let notices = takes_them.then(|| receiver.notices()).flatten();
        broadcast(&sender, 3000, 1000).await;
        if let Some(notices) = notices {
            until(async || notices.waiting() > config().notices).await;
        }
        assert_confirmed_by(&sender, 2).await;
    }
}

#[tokio::test]
async fn a_node_that_cannot_vouch_for_its_list_confirms_nothing() {
    let refusal = Err(SendError::Refused(Refusal::NoAudience));
    let slow = membership::Settings { period: Ticks(100_000), ..membership::Settings::one_host() };
    let restarted = member(slow, STREAMS, None).await;
    assert_eq!(confirmed(&restarted, Duration::from_millis(20)).await, refusal);
    assert_eq!(restarted.uncertainty(), Some(Uncertainty::JustStarted));

    let first = member(membership::Settings::one_host(), STREAMS, None).await;
    assert_confirmed_by(&first, 1).await;
    let second = member(membership::Settings::one_host(), STREAMS, Some(first.peer())).await;
    assert_confirmed_by(&second, 2).await;
    second.shutdown().await.expect("it stops");
    until(async || first.uncertainty().is_some()).await;
    assert_eq!(first.uncertainty(), Some(Uncertainty::NoMajority { live: 1, known: 2 }));
    assert_eq!(confirmed(&first, Duration::from_millis(20)).await, refusal);

    let requirement = Wanted { share: 1.0, doubt: 0.0, within: LONG };
    let sent =
        soon(first.send("named".into(), RecipientSet::These(vec![first.peer()]), requirement))
            .await;
    assert!(matches!(sent.expect("it needs no list").outcome().await, Outcome::Met(_)));
}
