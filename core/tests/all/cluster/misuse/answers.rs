//! Outputs that demand an answer.

use std::iter;
use std::time::Duration;

use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::map::{Snapshot, Write};
use rumormill_core::cluster::placement::Options;
use rumormill_core::cluster::{
    Config, Endpoint, EndpointBuilder, Event, Output, Recipients, Warning,
};

use super::{MS, Nodes, joined};

/// The driver of a lone node. It puts all output aside until it is told to answer.
struct Driver {
    node: Endpoint,
    now: Duration,
    postponed: Vec<Output>,
}

impl Driver {
    fn new(builder: EndpointBuilder) -> Self {
        let mut config = Config::default();
        config.name = "a".into();
        config.expected_size = Some(1);
        let mut nodes = joined(0, &config);
        nodes.add(builder.config(config));
        Self { node: nodes.endpoints.remove(0), now: nodes.now, postponed: Vec::new() }
    }

    fn run(&mut self, seconds: u32) -> Vec<Warning> {
        let mut warnings = Vec::new();
        for _ in 0..10 * seconds {
            self.now += 100 * MS;
            self.node.handle_timeout(self.now);
            for output in iter::from_fn(|| self.node.poll(self.now)) {
                match output {
                    Output::Event(Event::Warning(warning)) => warnings.push(warning),
                    output => self.postponed.push(output),
                }
            }
        }
        warnings
    }

    fn answer(&mut self) {
        let Self { node, now, postponed } = self;
        for output in postponed.drain(..) {
            match output {
                Output::Commit(_) => node.commit_finished(*now, Ok(())),
                Output::Job(job) => node.finish_job(*now, job.id, Ok("".into())),
                Output::Query(query) => node.answer(*now, query.id, Ok("".into())),
                Output::Event(Event::StoreKeys { .. }) => {
                    node.keys_stored(*now, node.key_ring().expect("it has keys").ids());
                }
                _ => {}
            }
        }
    }
}

/// Checks that a missing answer causes one warning, which names `method`. A slow answer causes none,
/// even if the process is paused meanwhile.
fn check(method: &str, start: impl Fn() -> Driver) {
    let mut faulty = start();
    assert_eq!(faulty.run(9), []);
    let warnings = faulty.run(3);
    assert!(matches!(&warnings[..], [it] if it.to_string().contains(method)), "{warnings:?}");

    let mut slow = start();
    for _ in 0..3 {
        assert_eq!(slow.run(4), []);
        slow.now += 60_000 * MS;
        assert_eq!(slow.run(4), []);
        slow.answer();
    }
}

fn durable() -> Driver {
    Driver::new(Endpoint::builder().storage(Snapshot::default()))
}

fn asked(timeout: Duration) -> Driver {
    let mut driver = Driver::new(Endpoint::builder());
    driver.run(1);
    driver.node.add_handler("echo").expect("a valid name");
    driver.node.query(driver.now, "echo", "", &Recipients::all(), timeout).expect("capacity");
    driver
}

#[test]
fn a_commit_must_be_finished() {
    check("`commit_finished`", durable);
}

#[test]
fn a_commit_that_is_never_polled_is_overdue_until_it_is_stored() {
    let Driver { mut node, mut now, .. } = durable();
    node.map_write(now, &Write::put("key", "")).expect("capacity");
    for _ in 0..12 {
        now += 1000 * MS;
        node.handle_timeout(now);
    }
    node.poll_commit().expect("the map has changed");
    assert!(node.map_status().commit_overdue && node.map_status().durable);
    node.commit_finished(now, Ok(()));
    assert!(!node.map_status().commit_overdue);
}

#[test]
fn a_disk_that_is_always_busy_is_not_overdue() {
    let mut driver = durable();
    for key in ["a", "b", "c", "d"] {
        driver.node.map_write(driver.now, &Write::put(key, "")).expect("capacity");
        driver.answer();
        assert_eq!(driver.run(8), []);
    }
}

#[test]
fn a_job_must_be_finished() {
    check("`finish_job`", || {
        let mut driver = Driver::new(Endpoint::builder());
        let options = Options::default().shards(16);
        driver.node.serve_shards(driver.now, "rooms", options).expect("valid options");
        driver
    });
}

#[test]
fn a_query_must_be_answered() {
    check("`answer`", || asked(2000 * MS));
}

#[test]
fn a_query_may_take_its_whole_timeout() {
    let mut driver = asked(30_000 * MS);
    assert_eq!(driver.run(29), []);
    assert!(matches!(driver.run(4)[..], [Warning::QueryOverdue { .. }]));
}

#[test]
fn keys_must_be_stored() {
    use rumormill_core::cluster::{NextKey, RotateOptions};
    use rumormill_protocols::keys::{Key, KeyRing};

    check("`keys_stored`", || {
        let keys = KeyRing::new(Key::from_bytes([1; 32]));
        let mut driver = Driver::new(Endpoint::builder().keys(keys));
        driver.run(10);
        let next = NextKey::Given(Key::from_bytes([2; 32]));
        driver.node.rotate_key(driver.now, next, RotateOptions::default()).expect("it is ready");
        driver
    });
}
