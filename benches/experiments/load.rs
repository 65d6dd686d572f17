//! One node sends 2,000 messages of 1 kB to all, in simulated time: the same figures on every machine.
//!
//! An argument selects the rows whose name contains it. The rows with 1,000 nodes take minutes and
//! gigabytes, and run only if the argument contains `large`.

use rumormill_testbed::load::{Service, Transfer, zoned};

fn main() {
    let filter = std::env::args().skip(1).find(|it| !it.starts_with('-')).unwrap_or_default();
    let (prefix, size) = if filter.contains("large") { ("large ", 1000) } else { ("", 100) };
    for service in [Service::Broadcast, Service::Map, Service::Topic] {
        let name = format!("{prefix}{service:?}, {size} nodes").to_lowercase();
        if name.contains(&filter) {
            println!("{name}: {}", Transfer::new(service, size, zoned, 1).run(2000));
        }
    }
}
