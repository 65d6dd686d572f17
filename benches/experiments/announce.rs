//! The traffic and the delay while every member announces 100 bytes a second, in simulated time.
//!
//! The arguments are the sizes of the clusters. Each row covers 30 s, in three zones.

use std::env;
use std::time::Duration;

use rumormill_testbed::announcing::{Announcers, Service};

const WINDOW: Duration = Duration::from_secs(30);

/// The service, the linger in milliseconds, and the seconds between two announcements of a member.
const ROWS: [(Service, u64, u64); 6] = [
    (Service::Map, 0, 1),
    (Service::Map, 100, 1),
    (Service::Broadcast, 0, 1),
    (Service::Broadcast, 100, 1),
    (Service::Topic, 0, 1),
    (Service::Tag, 0, 5),
];

fn main() {
    let sizes = Vec::from_iter(env::args().filter_map(|it| it.parse().ok()));
    let sizes = if sizes.is_empty() { vec![25, 100] } else { sizes };
    println!("Datagrams and kB are for each node and second.");
    println!(
        "The bytes between zones are relative to one copy of the payload for each other zone.\n"
    );
    println!(
        "| nodes | service | linger | pace | datagrams | kB | between zones | median delay | longest |"
    );
    println!("|---|---|---|---|---|---|---|---|---|");
    for size in sizes {
        for (service, linger, pace) in ROWS {
            let (linger, pace) = (Duration::from_millis(linger), Duration::from_secs(pace));
            let mut announcers = Announcers::local(service, size, linger, 1);
            announcers.pace = pace;
            announcers.run_for(3 * pace);
            let figures = announcers.measure(WINDOW);
            println!(
                "| {size} | {service:?} | {linger:?} | {pace:?} | {:.0} | {:.1} | {:.1} | {} ms | {} ms |",
                figures.datagrams,
                figures.bytes / 1000.0,
                figures.crossings,
                figures.delay(0.5).as_millis(),
                figures.delay(1.0).as_millis(),
            );
        }
    }
}
