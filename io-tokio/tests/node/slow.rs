//! Datagrams wait for an application that is slow with its notices, but not for long. The clock advances only while
//! all tasks wait.

use std::net::UdpSocket;
use std::time::Duration;

use rumormill_contract::Ticks;
use rumormill_tokio::driver::{Config, Handle, Notices};
use tokio::time::{Instant, sleep};

use crate::parrot::{Notice, Parrot, Request, Word};
use crate::support::{acquainted, config, frame, parrot};

/// The capacity of the notice queue.
const CAPACITY: u64 = 8;

/// How many datagrams, with one notice each, the node reads before its queue is more than half
/// full.
const READ: u64 = CAPACITY / 2 + 1;

/// How long datagrams wait, and the resolution of the clock.
const WAIT: Duration = Duration::from_millis(100);
const RESOLUTION: Duration = Duration::from_millis(1);

async fn node() -> (Handle<Parrot>, Notices<Parrot>, UdpSocket) {
    let mut node = parrot(Config { notices: CAPACITY as usize, ..config() }, &[]).await;
    let notices = node.notices().expect("the first to take them");
    let socket = acquainted(node.peer()).await;
    (node, notices, socket)
}

/// Sends words that the node has not read when this function returns: the runtime has one thread.
fn send(socket: &UdpSocket, node: &Handle<Parrot>, words: u64) {
    for _ in 0..words {
        let word = frame(&Word("word".into()));
        socket.send_to(&word, node.peer().address()).expect("the loopback takes it");
    }
}

/// How many datagrams the node has read when it has read more than `before` and waits.
async fn read_after(node: &Handle<Parrot>, before: u64) -> u64 {
    node.counters_once(|count| count.incoming.datagrams > before).await.incoming.datagrams
}

#[tokio::test(start_paused = true)]
async fn nothing_is_missed_by_an_application_that_pauses_for_a_moment() {
    let (node, mut notices, socket) = node().await;
    send(&socket, &node, 5 * CAPACITY);
    assert_eq!(read_after(&node, 0).await, READ);
    for _ in 0..5 * CAPACITY {
        assert!(matches!(notices.next().await, Some(Notice::Heard(_, _))));
    }
    assert_eq!(notices.missed(), 0);
}

/// The application needs seconds for the backlog, but takes at least one notice in each [`WAIT`].
#[tokio::test(start_paused = true)]
async fn nothing_is_missed_by_an_application_that_is_slow_and_steady() {
    let (node, mut notices, socket) = node().await;
    send(&socket, &node, 5 * CAPACITY);
    for _ in 0..5 * CAPACITY {
        sleep(WAIT * 3 / 5).await;
        assert!(matches!(notices.next().await, Some(Notice::Heard(_, _))));
    }
    assert_eq!(notices.missed(), 0);
}

#[tokio::test(start_paused = true)]
async fn datagrams_do_not_wait_for_an_application_that_has_stopped() {
    let (node, mut notices, socket) = node().await;
    send(&socket, &node, 20);
    assert_eq!(read_after(&node, 0).await, READ);
    let start = Instant::now();
    assert_eq!(read_after(&node, READ).await, 20);
    let waited = start.elapsed();
    assert!(WAIT <= waited && waited <= WAIT + RESOLUTION, "{waited:?}");
    assert_eq!(notices.missed(), 20 - CAPACITY);

    send(&socket, &node, 1);
    assert_eq!(read_after(&node, 20).await, 21);
    assert_eq!(start.elapsed(), waited, "the application has taken nothing since");

    while notices.try_next().is_some() {}
    send(&socket, &node, 20);
    assert_eq!(read_after(&node, 21).await, 21 + READ);
}

#[tokio::test(start_paused = true)]
async fn timers_requests_and_questions_go_on_while_datagrams_wait() {
    let (node, _notices, socket) = node().await;
    send(&socket, &node, 20);
    assert_eq!(read_after(&node, 0).await, READ);
    node.request(Request::Remind(Ticks(50))).await.expect("it runs");
    node.look(|_| ()).await.expect("it runs");
    let counters = node.counters_once(|count| count.work.timers == 1).await;
    assert_eq!((counters.work.requests, counters.incoming.datagrams), (1, READ));
}
