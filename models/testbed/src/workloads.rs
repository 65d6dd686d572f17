//! Broadcast workloads that benchmarks and tests run on a [`Testbed`], a simulated cluster. All
//! nodes have the default `Config`.

use std::ops::Range;
use std::time::Duration;

use rumormill_contract::bytes::Bytes;
use rumormill_core::cluster::Config;
use rumormill_core::cluster::network::Bottleneck;

use crate::testbed::Testbed;

/// The delay of a local network.
pub const LOCAL: Duration = Duration::from_millis(1);

/// A message of this length.
#[must_use]
pub fn message(length: usize) -> Bytes {
    vec![7; length].into()
}

/// A cluster on a local network.
#[must_use]
pub fn local(size: usize, seed: u64) -> Testbed {
    Testbed::new(size, &Config::default(), LOCAL, seed)
}

/// Makes each sender broadcast `count` messages, one per `interval`. The senders are evenly
/// staggered within the interval.
pub fn send(
    testbed: &mut Testbed,
    senders: Range<usize>,
    count: usize,
    length: usize,
    interval: Duration,
) {
    let (payload, step) = (message(length), interval / senders.len() as u32);
    for _ in 0..count {
        for sender in senders.clone() {
            testbed.send(sender, payload.clone());
            testbed.run_for(step);
        }
    }
}

/// Runs until every message has been delivered or reported as missed.
///
/// # Panics
/// If that takes ten minutes.
pub fn finish(testbed: &mut Testbed) {
    assert!(
        testbed.run_until(Duration::from_secs(600), Testbed::is_complete),
        "messages are stuck"
    );
}

/// Saturates a bottleneck on the way to node 0. Returns the testbed after 30 s, and the bits per
/// second that node 0 has received from each sender.
#[must_use]
pub fn saturate(senders: usize, link: Bottleneck, round_trip: Duration) -> (Testbed, Vec<f64>) {
    const SECONDS: f64 = 30.0;
    let mut testbed = Testbed::new(senders + 1, &Config::default(), round_trip / 2, 1);
    testbed.set_bottleneck(link);
    let count = (link.rate * SECONDS / 8000.0) as usize;
    send(&mut testbed, 1..senders + 1, count, 1000, Duration::ZERO);
    testbed.run_for(Duration::from_secs_f64(SECONDS));
    let rate = |sender| testbed.received(0, sender).0 as f64 * 8000.0 / SECONDS;
    let rates = (1..=senders).map(rate).collect();
    (testbed, rates)
}
