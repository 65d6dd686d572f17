//! Datagrams cannot fill the log of a node.

use std::cell::RefCell;
use std::fmt::Debug;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Once;
use std::time::Duration;

use rumormill_contract::wire::{DEFAULT_MAX_DATAGRAM, VERSION};
use rumormill_protocols::driver::Refusals;
use rumormill_tokio::cluster::{Cluster, MemoryNetwork};
use rumormill_tokio::driver::spawn;
use tokio::time::advance;
use tracing::callsite::rebuild_interest_cache;
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::set_global_default;
use tracing::{Event, Level, Metadata, Subscriber};

use crate::support::{
    LOOPBACK, Settings, acquainted, config, lonely_gossip, ring, soon, start, with_key,
};

thread_local! {
    /// What the driver has logged on this thread, with the levels. All that a node of a single-threaded runtime logs is
    /// logged on the thread of its test.
    static MESSAGES: RefCell<Vec<(Level, String)>> = const { RefCell::new(Vec::new()) };
}

/// A log subscriber that writes to [`MESSAGES`]. It is global, since tracing may skip a thread's
/// own subscriber if another thread logs the same message first.
pub(crate) struct Log;

impl Log {
    pub(crate) fn begin() {
        static BEGUN: Once = Once::new();
        BEGUN.call_once(|| {
            set_global_default(Self).expect("no other test has a subscriber");
            rebuild_interest_cache();
        });
        MESSAGES.take();
    }

    pub(crate) fn has_warned_of(text: &str) -> bool {
        MESSAGES
            .with_borrow(|all| all.iter().any(|(at, it)| *at == Level::WARN && it.contains(text)))
    }

    fn count(level: Level) -> usize {
        MESSAGES.with_borrow(|messages| messages.iter().filter(|(at, _)| *at == level).count())
    }
}

impl Subscriber for Log {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        matches!(metadata.target(), "rumormill_tokio::driver" | "rumormill_tokio::warnings")
    }

    fn event(&self, event: &Event<'_>) {
        let mut text = Text::default();
        event.record(&mut text);
        MESSAGES.with_borrow_mut(|messages| messages.push((*event.metadata().level(), text.0)));
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}
    fn record_follows_from(&self, _: &Id, _: &Id) {}
    fn enter(&self, _: &Id) {}
    fn exit(&self, _: &Id) {}
}

/// The text of an event.
#[derive(Default)]
struct Text(String);

impl Visit for Text {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        if field.name() == "message" {
            self.0 = format!("{value:?}");
        }
    }
}

#[tokio::test]
async fn bad_datagrams_are_logged_at_the_debug_level_only() {
    Log::begin();
    let node = spawn(config(), lonely_gossip).await.expect("it starts");
    let socket = UdpSocket::bind(LOOPBACK).expect("a free port");
    for sent in 1..=100 {
        socket.send_to(b"nonsense", node.peer().address()).expect("the loopback takes it");
        soon(node.counters_once(|count| count.incoming.refused.foreign == sent)).await;
    }
    soon(node.shutdown()).await.expect("it ends by itself");
    assert_eq!(Log::count(Level::DEBUG), 100);
    assert_eq!(Log::count(Level::INFO), 2, "it started, and stopped");
    assert_eq!(MESSAGES.with_borrow(Vec::len), 102);
}

/// Sends three datagrams that are refused for the same reason, and two more after a minute.
async fn causes_a_warning_once_a_minute(
    settings: impl Into<Settings>,
    datagram: &[u8],
    refused: impl Fn(&Refusals) -> u64,
    expected: impl Fn(SocketAddr) -> String,
) {
    Log::begin();
    let settings = settings.into();
    let has_key = settings.1.is_some();
    let node = start(settings, lonely_gossip).await;
    let socket = match has_key {
        true => UdpSocket::bind(LOOPBACK).expect("a free port"),
        false => acquainted(node.peer()).await,
    };
    let send = async |count| {
        for _ in 0..count {
            let before = refused(&node.counters().incoming.refused);
            socket.send_to(datagram, node.peer().address()).expect("the loopback takes it");
            node.counters_once(|count| refused(&count.incoming.refused) > before).await;
        }
    };
    send(3).await;
    assert_eq!(Log::count(Level::WARN), 1);
    let source = socket.local_addr().expect("it is bound");
    assert!(MESSAGES.with_borrow(|messages| messages.contains(&(Level::WARN, expected(source)))));
    advance(Duration::from_secs(60)).await;
    send(2).await;
    assert_eq!(Log::count(Level::WARN), 2);
}

#[tokio::test(start_paused = true)]
async fn a_datagram_that_is_too_long_causes_a_warning_once_a_minute() {
    let long = [&[b'r', b'm', VERSION][..], &[0; DEFAULT_MAX_DATAGRAM]].concat();
    causes_a_warning_once_a_minute(config(), &long, |refused| refused.oversized, |source| {
        format!(
            "dropped a datagram from {source} that is longer than 1200 bytes; set the same max-datagram on all nodes of \
             the cluster"
        )
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_datagram_of_another_release_causes_a_warning_once_a_minute() {
    causes_a_warning_once_a_minute(config(), b"rm\xff\0", |refused| refused.version, |source| {
        format!(
            "dropped a datagram from {source} with wire format version 255, not {VERSION}; run the same release on all nodes of \
             the cluster"
        )
    })
    .await;
    let unknown = [&[b'r', b'm', VERSION][..], b"\x05tests\x01\0\xff"].concat();
    causes_a_warning_once_a_minute(config(), &unknown, |refused| refused.unknown_kind, |source| {
        format!(
            "dropped a datagram from {source} with a message of an unknown kind; run the same release of the same \
             program on all nodes of the cluster"
        )
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_datagram_with_another_key_or_label_causes_a_warning_once_a_minute() {
    let hello = |id: [u8; 4]| [&[b'r', b's', VERSION, 1][..], &id, &[0; 64]].concat();
    causes_a_warning_once_a_minute(config(), &hello([1; 4]), |refused| refused.encrypted, |source| {
        format!(
            "dropped an encrypted datagram from {source}, since this node has no key; start it with the key of the cluster"
        )
    })
    .await;
    let other_label = hello([0; 4]);
    causes_a_warning_once_a_minute(config(), &other_label, |refused| refused.label, |source| {
        format!(
            "dropped a datagram from {source} with another label; give all nodes of the cluster the same label"
        )
    })
    .await;
    let plain = [b'r', b'm', VERSION, 0, 1, 0, 0xff];
    causes_a_warning_once_a_minute(with_key(1), &plain, |refused| refused.not_encrypted, |source| {
        format!(
            "dropped a datagram from {source} that is not encrypted; give all nodes of the cluster the same key"
        )
    })
    .await;
    let other = hello([0xab, 0, 0, 1]);
    causes_a_warning_once_a_minute(with_key(1), &other, |refused| refused.unknown_key, |source| {
        format!(
            "dropped a datagram from {source} that uses an unknown key (ab000001); give all nodes of the cluster the \
             same key"
        )
    })
    .await;
    let id = ring(1).keys()[0].id().to_string();
    let id = u32::from_str_radix(&id, 16).expect("digits").to_be_bytes();
    causes_a_warning_once_a_minute(with_key(1), &hello(id), |refused| refused.forged, |source| {
        format!(
            "dropped a datagram from {source} that failed authentication, probably because of another label; give \
             all nodes of the cluster the same label. If they have it, the datagram was damaged, or cut short by an \
             event loop of your own, which needs a receive buffer of 64 KiB"
        )
    })
    .await;
}

/// Datagrams of other releases, and one that is encrypted.
#[tokio::test(start_paused = true)]
async fn each_mistake_of_each_sender_causes_a_warning_but_a_flood_causes_few() {
    Log::begin();
    let node = start(config(), lonely_gossip).await;
    let send = async |datagram: &[u8]| {
        let before = node.counters().incoming.datagrams;
        let socket = UdpSocket::bind(LOOPBACK).expect("a free port");
        socket.send_to(datagram, node.peer().address()).expect("the loopback takes it");
        node.counters_once(|count| count.incoming.datagrams > before).await;
        socket.local_addr().expect("it is bound")
    };
    let is_named = |source: SocketAddr| {
        let source = source.to_string();
        MESSAGES.with_borrow(|all| {
            all.iter().any(|(level, text)| *level == Level::WARN && text.contains(&source))
        })
    };
    let (first, second) = (send(b"rm\xff\0").await, send(b"rm\xff\0").await);
    assert!(is_named(first) && is_named(second));
    for _ in 0..100 {
        send(b"rm\xff\0").await;
    }
    assert_eq!(Log::count(Level::WARN), 4);
    assert!(is_named(send(&[b'r', b's', VERSION, 0]).await), "it is another mistake");
    advance(Duration::from_secs(60)).await;
    assert!(is_named(send(b"rm\xff\0").await));
}

#[tokio::test(start_paused = true)]
async fn the_advice_for_a_refused_write_is_logged_once_a_minute() {
    Log::begin();
    let node = Cluster::builder().network(&MemoryNetwork::new(1)).join().await.expect("it starts");
    for minute in 1..=2 {
        for _ in 0..100 {
            node.map().put("", "1").await.expect_err("the key is empty");
        }
        assert_eq!(Log::count(Level::WARN), minute);
        tokio::time::sleep(Duration::from_secs(61)).await;
    }
    assert!(Log::has_warned_of("the key is empty; give at least one character"));
}
