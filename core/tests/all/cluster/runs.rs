//! Datagrams that the socket has received together.

use std::iter;

use rumormill_core::cluster::endpoint::adapter::Adapter;
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::topics::Delivery;
use rumormill_protocols::keys::{Key, KeyRing};

use super::*;

const MESSAGES: usize = 400;

/// What the network does to a datagram.
#[derive(Clone, Copy, Debug)]
enum Fate {
    Arrives,
    IsLost,
    IsDuplicated,
    OvertakesPrevious,
}

/// What can be observed of a transfer.
#[derive(PartialEq, Default)]
struct Transcript {
    /// Everything that both nodes have sent.
    sent: Vec<Vec<u8>>,
    broadcasts: Vec<Bytes>,
    publications: Vec<Bytes>,
    /// The largest number of datagrams that have arrived together.
    longest_batch: usize,
}

type Receive = fn(&mut Endpoint, Duration, SocketAddr, &mut [Vec<u8>]);

fn singly(node: &mut Endpoint, now: Duration, source: SocketAddr, batch: &mut [Vec<u8>]) {
    batch.iter_mut().for_each(|datagram| node.handle_datagram(now, source, datagram));
}

fn together(node: &mut Endpoint, now: Duration, source: SocketAddr, batch: &mut [Vec<u8>]) {
    node.handle_datagrams(now, source, &mut batch.iter_mut().map(Vec::as_mut_slice), &mut drop);
}

fn payloads(length: usize) -> Vec<Bytes> {
    (0..MESSAGES).map(|number| vec![number as u8; length].into()).collect()
}

/// The first node broadcasts and then publishes to the second. `fates` applies to its first datagrams.
fn transfer(is_encrypted: bool, length: usize, fates: &[Fate], receive: Receive) -> Transcript {
    let mut builder = Endpoint::builder();
    if is_encrypted {
        builder = builder.keys(KeyRing::new(Key::from_bytes([7; 32])));
    }
    let mut nodes = joined(0, &Config::default());
    [builder.clone(), builder].into_iter().for_each(|builder| _ = nodes.add(builder));
    nodes.wait(3000 * MS);
    let subscription =
        nodes.endpoints[1].subscribe(nodes.now, "topic").expect("the pattern is valid");
    nodes.wait(7000 * MS);

    // A `Network` passes datagrams singly, so this loop carries the batches.
    let Network { endpoints: mut all, mut now, .. } = nodes;
    let mut fates = fates.iter();
    let mut transcript = Transcript::default();
    let mut unpublished = payloads(length).into_iter().peekable();
    for payload in payloads(length) {
        all[0].broadcast(now, payload).expect("the store has capacity");
    }
    for _ in 0..2000 {
        now += MS;
        while unpublished.next_if(|it| all[0].publish(now, "topic", it.clone()).is_ok()).is_some() {
        }
        for (from, to) in [(0, 1), (1, 0)] {
            all[from].handle_timeout(now);
            while let Some(transmit) = all[from].poll_transmit(64) {
                transcript.sent.push(transmit.contents.to_vec());
                let mut batch = Vec::new();
                for datagram in transmit.datagrams().map(<[u8]>::to_vec) {
                    let fate = if from == 0 { fates.next() } else { None };
                    match fate.unwrap_or(&Fate::Arrives) {
                        Fate::Arrives => batch.push(datagram),
                        Fate::IsLost => {}
                        Fate::IsDuplicated => batch.extend([datagram.clone(), datagram]),
                        Fate::OvertakesPrevious => {
                            batch.insert(batch.len().saturating_sub(1), datagram);
                        }
                    }
                }
                transcript.longest_batch = transcript.longest_batch.max(batch.len());
                receive(&mut all[to], now, address(from), &mut batch);
            }
        }
        for event in iter::from_fn(|| all[1].poll_event()) {
            if let Event::Message { payload, .. } = event {
                transcript.broadcasts.push(payload);
            }
        }
        for delivery in iter::from_fn(|| all[1].poll_subscription(now, subscription)) {
            if let Delivery::Message { payload, .. } = delivery {
                transcript.publications.push(payload);
            }
        }
    }
    transcript
}

#[test]
fn a_long_stream_is_received_with_fewer_allocations_than_segments() {
    const SEGMENTS: usize = 3000;
    let mut nodes = joined(2, &Config::default());
    nodes.wait(10_000 * MS);
    let Network { endpoints: mut all, mut now, .. } = nodes;
    for _ in 0..SEGMENTS {
        all[0].broadcast(now, vec![7; 1000]).expect("the store has capacity");
    }
    let mut allocated = [0; 2];
    let mut delivered = 0;
    for _ in 0..500 {
        now += MS;
        for (from, to) in [(0, 1), (1, 0)] {
            all[from].handle_timeout(now);
            while let Some(transmit) = all[from].poll_transmit(64) {
                let mut batch = Vec::from_iter(transmit.datagrams().map(<[u8]>::to_vec));
                let receive = || together(&mut all[to], now, address(from), &mut batch);
                allocated[to] += allocations(receive).0;
            }
        }
        let events = iter::from_fn(|| all[1].poll_event());
        delivered += events.filter(|it| matches!(it, Event::Message { .. })).count();
    }
    assert_eq!(delivered, SEGMENTS);
    assert!(allocated[1] < SEGMENTS, "{allocated:?}");
}

fn fate() -> impl Strategy<Value = Fate> {
    prop_oneof![
        60 => Just(Fate::Arrives),
        1 => Just(Fate::IsLost),
        1 => Just(Fate::IsDuplicated),
        1 => Just(Fate::OvertakesPrevious),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn datagrams_have_the_same_effect_together_as_singly(
        is_encrypted in any::<bool>(),
        length in 200..3000_usize,
        fates in prop::collection::vec(fate(), 0..600),
    ) {
        let transcript = transfer(is_encrypted, length, &fates, together);
        prop_assert!(transcript.longest_batch >= 4);
        prop_assert!(transcript.broadcasts == payloads(length));
        prop_assert!(transcript.publications == payloads(length));
        prop_assert!(transcript == transfer(is_encrypted, length, &fates, singly));
    }
}
