//! Broadcast with many senders and over slow links, in simulated time: the same figures on every machine.
//!
//! An argument selects the rows whose name contains it. The row `large` takes minutes, and runs only if named.

use std::time::Duration;

use rumormill_core::cluster::network::Bottleneck;
use rumormill_testbed::Testbed;
use rumormill_testbed::workloads::{finish, local, saturate, send};

const INTERVAL: Duration = Duration::from_secs(5);

fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// All members send every 5 s. The fault comes when the trees have formed.
fn latency(size: usize, fault: impl FnOnce(&mut Testbed)) -> String {
    let mut testbed = local(size, 1);
    send(&mut testbed, 0..size, 1, 64, INTERVAL);
    testbed.run_for(ms(100));
    testbed.reset();
    fault(&mut testbed);
    send(&mut testbed, 0..size, 3, 64, INTERVAL);
    finish(&mut testbed);
    let record = &mut testbed.record;
    let [median, p99, slowest] = [0.5, 0.99, 1.0].map(|share| record.latency(share));
    let cost = testbed.network.traffic.datagrams as f64 / record.delivered as f64;
    format!(
        "median {median:.0?}, p99 {p99:.0?}, slowest {slowest:.0?}; {} missed; {cost:.1} datagrams for each delivery",
        record.missed
    )
}

fn link(senders: usize, megabits: f64, round_trip: Duration, queue: Duration) -> String {
    let (testbed, rates) = saturate(senders, Bottleneck::new(megabits * 1e6, queue), round_trip);
    let [sum, least, most] = [|a, b| a + b, f64::min, f64::max].map(|join: fn(f64, f64) -> f64| {
        rates.iter().copied().reduce(join).unwrap_or_default() / 1e6
    });
    let dropped =
        100.0 * testbed.network.traffic.dropped as f64 / testbed.network.traffic.offered as f64;
    format!(
        "{sum:.2} Mbit/s, {least:.2} to {most:.2} for each sender; {dropped:.1} % of the packets dropped"
    )
}

fn transfer(delay: Duration, jitter: Duration, loss: f64) -> String {
    let mut testbed = local(10, 1);
    (
        testbed.network.conditions.delay,
        testbed.network.conditions.jitter,
        testbed.network.conditions.loss,
    ) = (delay, jitter, loss);
    send(&mut testbed, 0..1, 1, 1 << 20, Duration::ZERO);
    finish(&mut testbed);
    format!("{:.2?}", testbed.record.latency(1.0))
}

fn main() {
    let rows: [(&str, &dyn Fn() -> String); 14] = [
        ("300 members", &|| latency(300, |_| ())),
        ("300 members, three leave", &|| latency(300, |it| (1..4).for_each(|node| it.leave(node)))),
        ("300 members, one crashes", &|| latency(300, |it| it.crash(1))),
        ("300 members, 1 % loss", &|| latency(300, |it| it.network.conditions.loss = 0.01)),
        ("large: 1,000 members, one crashes", &|| latency(1000, |it| it.crash(1))),
        ("link of 5 Mbit/s, round trip 200 ms, queue 1 s", &|| link(1, 5.0, ms(200), ms(1000))),
        ("link of 5 Mbit/s, round trip 200 ms, queue 100 ms", &|| link(1, 5.0, ms(200), ms(100))),
        ("link of 10 Mbit/s, 8 senders, round trip 20 ms, queue 50 ms", &|| {
            link(8, 10.0, ms(20), ms(50))
        }),
        ("link of 10 Mbit/s, 8 senders, round trip 2 ms, queue 50 ms", &|| {
            link(8, 10.0, ms(2), ms(50))
        }),
        ("link of 10 Mbit/s, 8 senders, round trip 20 ms, queue 20 ms", &|| {
            link(8, 10.0, ms(20), ms(20))
        }),
        ("1 MiB to 9 members, delay 20 ms", &|| transfer(ms(20), ms(0), 0.0)),
        ("1 MiB to 9 members, delay 20 to 22 ms", &|| transfer(ms(20), ms(2), 0.0)),
        ("1 MiB to 9 members, delay 1 ms, 1 % loss", &|| transfer(ms(1), ms(0), 0.01)),
        ("1 MiB to 9 members, delay 1 ms, 5 % loss", &|| transfer(ms(1), ms(0), 0.05)),
    ];
    let filter = std::env::args().skip(1).find(|argument| !argument.starts_with('-'));
    for (name, measure) in rows {
        if filter.as_ref().map_or(!name.starts_with("large"), |filter| name.contains(filter)) {
            println!("{name}: {}", measure());
        }
    }
}
