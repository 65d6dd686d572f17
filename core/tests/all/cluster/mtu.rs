//! Path MTU discovery, on a link that silently drops datagrams above its MTU.

use rumormill_contract::wire::{Header, Label, VERSION, decode_frame, encode_frame};
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::topics::{Delivery, SubscriptionId};
use rumormill_protocols::protocols::path::Packet;

use super::*;

/// The bytes of the IPv6 and UDP headers.
const HEADERS: usize = 48;

/// The longest encrypted datagram without discovery.
const BASE: usize = 1232;

/// Node 0 publishes numbered messages to node 1.
struct Stream {
    network: Network,
    subscription: SubscriptionId,
    mtu: usize,
    published: usize,
    received: usize,
}

#[derive(Debug, Default)]
struct Observed {
    /// The longest datagram with data that fitted the MTU.
    longest: usize,
    probes: usize,
    dropped_bundles: usize,
    /// The longest time for which nothing was delivered, although messages were outstanding.
    stall: Duration,
}

fn discovering(change: impl FnOnce(&mut Config)) -> EndpointBuilder {
    let mut config = Config::default();
    config.mtu_discovery = Some(true);
    change(&mut config);
    Endpoint::builder().config(config)
}

fn payload(number: usize, length: usize) -> Bytes {
    let mut bytes = format!("{number:07}").repeat(length / 7 + 1);
    bytes.truncate(length);
    bytes.into()
}

impl Stream {
    fn new(mtu: usize, delay: Duration) -> Self {
        Self::between([discovering(|_| {}), discovering(|_| {})], mtu, delay)
    }

    fn between(builders: [EndpointBuilder; 2], mtu: usize, delay: Duration) -> Self {
        let mut network = Network::new(0);
        network.conditions.delay = delay;
        for (index, builder) in builders.into_iter().enumerate() {
            let builder = builder.seeds((index > 0).then(|| address(0)));
            let id = SocketPeer::new(address(index), Epoch(1 << 40));
            let endpoint = builder.start(id, &[index as u8; 32], network.now);
            network.endpoints.push(endpoint.expect("valid settings"));
        }
        let subscription = network.endpoints[1].subscribe(network.now, "a").expect("it is valid");
        let mut stream = Self { network, subscription, mtu, published: 0, received: 0 };
        stream.publish(0, 0, 5000 * MS);
        stream
    }

    /// Offers `count` messages of `length` bytes every 10 ms for some time. Then waits until all
    /// accepted messages have arrived, unchanged and in order.
    fn publish(&mut self, count: usize, length: usize, time: Duration) -> Observed {
        let (end, mut progressed, mut observed) =
            (self.network.now + time, self.network.now, Observed::default());
        while self.network.now < end || self.received < self.published {
            let is_due = self.network.now < end && self.network.now.as_millis().is_multiple_of(10);
            for _ in 0..if is_due { count } else { 0 } {
                let result = self.network.endpoints[0].publish(
                    self.network.now,
                    "a",
                    payload(self.published, length),
                );
                self.published += usize::from(result.is_ok());
            }
            self.pass_a_millisecond(&mut observed);
            while let Some(delivery) =
                self.network.endpoints[1].poll_subscription(self.network.now, self.subscription)
            {
                let expected = payload(self.received, length);
                assert!(
                    matches!(delivery, Delivery::Message { payload, .. } if payload == expected)
                );
                (self.received, progressed) = (self.received + 1, self.network.now);
            }
            if self.received == self.published {
                progressed = self.network.now;
            }
            observed.stall = observed.stall.max(self.network.now - progressed);
            assert!(observed.stall < 2000 * MS, "{observed:?}");
        }
        for metrics in self.network.endpoints.iter().map(Endpoint::metrics) {
            assert_eq!(
                (metrics.dropped_frames, metrics.counters.incoming.refused.oversized),
                (0, 0)
            );
        }
        observed
    }

    fn saturate(&mut self) -> Observed {
        self.publish(20, 5000, 400 * MS + 20 * self.network.conditions.delay)
    }

    fn pass_a_millisecond(&mut self, observed: &mut Observed) {
        self.network.step_with(MS, |datagram| {
            let (length, is_data) = (datagram.contents.len(), datagram.is_paced);
            assert!(datagram.dont_fragment || length <= BASE);
            observed.probes += usize::from(datagram.dont_fragment && !is_data);
            if length + HEADERS > self.mtu {
                observed.dropped_bundles += usize::from(is_data);
                return false;
            }
            observed.longest = observed.longest.max(if is_data { length } else { 0 });
            true
        });
    }
}

#[test]
fn bulk_data_uses_the_largest_size_that_fits() {
    let node = discovering(|it| it.label = "x".repeat(32));
    let node = node.keys("01".repeat(32).parse().expect("a key"));
    for (mtu, size) in
        [(65_536, 8800), (9000, 8800), (8896, 8300), (8500, 8300), (3900, 3700), (1500, 1200)]
    {
        let observed = Stream::between([node.clone(), node.clone()], mtu, MS).saturate();
        assert!(observed.longest.abs_diff(size) < 100, "{mtu}: {observed:?}");
        assert!(
            observed.dropped_bundles == 0 && (1..=4).contains(&observed.probes),
            "{mtu}: {observed:?}"
        );
    }
}

#[test]
fn only_a_path_with_bulk_data_probes() {
    let mut stream = Stream::new(1500, MS);
    assert_eq!(stream.publish(1, 500, 3000 * MS).probes, 0);
    assert!(stream.saturate().probes > 0);
    assert_eq!(stream.publish(0, 0, 20_000 * MS).probes, 0);
    assert_eq!(stream.publish(1, 500, 3000 * MS).probes, 0);
}

#[test]
fn both_ends_must_take_part() {
    let willing = discovering(|_| {});
    let limited = discovering(|it| it.memory_limit = Some(100 << 20));
    let narrow = discovering(|it| it.max_datagram = 1100);
    for pair in [
        [&willing, &Endpoint::builder()],
        [&Endpoint::builder(), &willing],
        [&willing, &limited],
        [&limited, &willing],
        [&narrow, &narrow],
    ] {
        let observed = Stream::between(pair.map(Clone::clone), 9000, MS).saturate();
        assert!(observed.probes == 0 && (1000..BASE).contains(&observed.longest), "{observed:?}");
    }
}

/// The lightest load never fills the congestion window, and never lets the probe timer expire.
#[test]
fn a_path_that_shrinks_loses_nothing_and_stalls_for_a_few_round_trips() {
    for (delay, mtu) in [(MS, 1280), (MS, 4000), (20 * MS, 1500), (100 * MS, 1500)] {
        for (count, length) in [(1, 2000 + mtu), (100, 1000), (1, 100_000)] {
            let mut stream = Stream::new(9000, delay);
            assert!(stream.saturate().longest > 8000);
            stream.mtu = mtu;
            let observed = stream.publish(count, length, 1000 * MS);
            println!("{delay:?}, {mtu}, {count} × {length}: {observed:?}");
            assert!(observed.dropped_bundles > 0 && observed.stall < 60 * MS + 10 * delay);
            assert_eq!(stream.publish(count, length, 100 * MS).dropped_bundles, 0);
        }
    }
}

#[test]
fn a_path_that_grows_again_is_rediscovered() {
    let mut stream = Stream::new(9000, MS);
    stream.saturate();
    stream.mtu = 1500;
    assert!(stream.saturate().dropped_bundles > 0);
    stream.mtu = 9000;
    assert!((0..30).any(|_| stream.saturate().longest > 8700));
}

/// Decodes a packet, and checks that it is encoded as the same bytes.
fn decodes(packet: &[u8]) -> bool {
    let frame = Bytes::from([&[b'r', b'm', VERSION, 0, 1, 0], packet].concat());
    decode_frame(&Label::default(), &frame).is_ok_and(|(header, packet): (Header, Packet)| {
        let mut again = Vec::new();
        encode_frame(&header, &packet, &mut again);
        assert_eq!(again, frame);
        true
    })
}

proptest! {
    #[test]
    fn a_probe_needs_all_its_padding_and_an_answer_has_none(kind in 0..3_u8, size in 0..4_u8, padding in 0..4_u8) {
        let packet = [vec![8, kind, 5, size], vec![0; padding.into()]].concat();
        prop_assert_eq!(decodes(&packet), [(0, size), (1, 0)].contains(&(kind, padding)));
    }

    #[test]
    fn a_bundle_has_at_most_eight_chunks(flags: u8, length in 0..20_u8) {
        let packet = [vec![6, 0, 0, 0, flags, length], vec![7; length.into()]].concat();
        prop_assert_eq!(decodes(&packet), flags < 32);
    }
}
