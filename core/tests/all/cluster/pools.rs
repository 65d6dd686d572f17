//! What a node does when one of its pools is full.

use std::time::Duration;

use rumormill_contract::{Epoch, SocketPeer};
use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::map::{Snapshot, Write, WriteError};
use rumormill_core::cluster::{Config, Endpoint, Recipients, ServiceError};

use super::{MS, address};

const NOW: Duration = Duration::ZERO;

/// The only member of a cluster.
fn node(mut config: Config, storage: Option<Snapshot>) -> Endpoint {
    config.expected_size = Some(1);
    let mut builder = Endpoint::builder().config(config);
    if let Some(snapshot) = storage {
        builder = builder.storage(snapshot);
    }
    builder.start(SocketPeer::new(address(0), Epoch(1)), &[1; 32], NOW).expect("valid settings")
}

#[test]
fn unread_replies_block_all_queries_until_they_are_read() {
    let mut node = node(Config::default(), None);
    let ask = |node: &mut Endpoint, name| node.query(NOW, name, "", &Recipients::all(), 5000 * MS);
    let unread: Vec<_> = (0..3000).map_while(|_| ask(&mut node, "one").ok()).collect();
    assert_eq!(unread.len(), 2048 + 256);
    assert_eq!(ask(&mut node, "other"), Err(ServiceError::Blocked));
    assert!(node.poll_reply(NOW, unread[0]).is_some());
    assert!(ask(&mut node, "other").is_ok());
}

#[test]
fn handlers_and_gauges_beyond_their_limits_are_refused() {
    let mut node = node(Config::default(), None);
    let mut register = |name: &str| [node.add_handler(name), node.set_gauge(name, 1.0)];
    for number in 0..1024 {
        assert_eq!(register(&format!("n{number}")), [Ok(()), Ok(())]);
    }
    let [handler, gauge] = register("further").map(|it| it.expect_err("a refusal").to_string());
    assert!(handler.contains("at most 1024 handlers"), "{handler}");
    assert!(gauge.contains("at most 1024 gauges"), "{gauge}");
    assert_eq!(register("n0"), [Ok(()), Ok(())], "a known name needs no further slot");
}

#[test]
fn writes_wait_for_a_disk_that_is_behind_and_reads_go_on() {
    let mut node = node(Config::default(), Some(Snapshot::default()));
    for number in 0..32_768 {
        assert_eq!(node.map_write(NOW, &Write::put(format!("k{number}"), "")), Ok(()));
    }
    let further = Write::put("further", "");
    assert_eq!(node.map_write(NOW, &further), Err(WriteError::Blocked));
    assert!(node.map_get("k0").is_some());
    assert!(node.poll_commit().is_some());
    assert_eq!(node.map_write(NOW, &further), Ok(()));
}

#[test]
fn tombstones_beyond_their_limit_are_purged_at_once() {
    let mut config = Config::default();
    // A tombstone takes 160 bytes and its key, so six of them fit.
    config.limits.tombstones = 1000;
    let (mut node, mut most) = (node(config, None), 0);
    for key in 'a'..='z' {
        for write in [Write::put(key, ""), Write::delete(key)] {
            assert_eq!(node.map_write(NOW, &write), Ok(()));
        }
        most = node.map_status().tombstones.max(most);
    }
    assert_eq!((most, node.map_status().keys), (6, 0));
}
