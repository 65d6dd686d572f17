//! The status and the metrics of an application that hosts protocols, serves shards, and uses TLS.

use std::fs;
use std::io::{Write, read_to_string};
use std::net::TcpStream;

use rumormill::agent::{serve_control_socket_in, serve_http};
use rumormill::bytes::Bytes;
use rumormill::cluster::placement::{Call, Options, Shard, ShardState};
use rumormill::cluster::queries::HandlerError;
use rumormill::cluster::tls::Tls;
use rumormill::cluster::{Cluster, MemoryNetwork};
use rumormill_agent::protocol::placement::{Serving, Share};
use rumormill_agent::protocol::status::{self, Certificate, Member};
use serde_json::{Value, from_value, json};

use super::lists::{has_every_field, missing_metrics};
use crate::pki::NAME;
use crate::process::{LIMIT, folder};
use crate::protocols::{Highest, Total};
use crate::support::{Result, certify, start};

/// Counts the calls to one shard.
struct Visits(u8);

impl ShardState for Visits {
    async fn call(&mut self, _: Call) -> Result<Bytes, HandlerError> {
        self.0 += 1;
        Ok(self.0.to_string().into())
    }

    async fn stop(&mut self) -> Result<Bytes, HandlerError> {
        Ok(vec![self.0].into())
    }

    async fn merge(&mut self, state: Bytes) -> Result<(), HandlerError> {
        self.0 = self.0.max(state[0]);
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_and_the_metrics_show_storage_shards_and_connections() -> Result {
    let folder = folder("released-application");
    let tls = Tls::load(certify(&folder).config("a", NAME))?;
    let node = Cluster::builder().name("a").tls(tls).data_dir(folder.join("data"));
    let node = node.durable_protocol("total", 1, Total::<1>(0)).protocol("highest", 1, Highest(0));
    let node = node.join().await?;
    node.map().put("flags/dark-mode", "on").await?;
    assert_eq!(node.protocol::<Total>("total")?.call(300).timeout(LIMIT).await?, 300);
    node.gauge("depth").set(17.0)?;
    let visits = node.placement("visits");
    visits.serve(
        Options::default().shards(4).min_members(1),
        async |_: Shard, state: Option<Bytes>| Ok(Visits(state.map_or(0, |it| it[0]))),
    )?;
    assert_eq!(visits.call("alice", "").timeout(LIMIT).await?, "1");

    serve_control_socket_in(&node, folder.join("sockets"))?;
    let status = start(&folder, "status --json").finish().json();
    has_every_field("application", &status);
    assert_fault_fields_keep_their_names(&status)?;
    let server = serve_http(&node, "127.0.0.1:0").await?;
    let mut stream = TcpStream::connect(server.address())?;
    stream.write_all(b"GET /metrics HTTP/1.0\r\nHost: localhost\r\n\r\n")?;
    let mut missing = missing_metrics(&read_to_string(stream)?);
    // A lone node has no replica with which to compare its map.
    missing.retain(|line| !line.contains("_map_comparison_age_"));
    assert!(missing.is_empty(), "{missing:#?}");
    Ok(node.leave().await?)
}

/// A node prints these fields only during a fault. So they are added to a real status, and passed
/// through the types of its parts, which are hidden and may move.
fn assert_fault_fields_keep_their_names(status: &Value) -> Result {
    macro_rules! keeps {
        ($type:ty, $part:literal, $($field:literal: $value:expr),+) => {$(
            let mut part = status.pointer($part).ok_or($part)?.clone();
            part[$field] = json!($value);
            assert_eq!(json!(from_value::<$type>(part)?)[$field], json!($value));
        )+};
    }
    keeps!(Member, "/members/0", "lagging": true, "skipped": true);
    keeps!(Certificate, "/certificates/cluster", "revoked": true, "reload_error": "expired");
    keeps!(status::Protocol, "/protocols/total", "store_error": "the disk is full");
    keeps!(Serving, "/placements/visits/serving", "obstacle": "too few members");
    keeps!(Share, "/placements/visits/shares/a", "damped": true);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hosted_protocol_shows_in_the_status_and_the_trace() -> Result {
    let network = MemoryNetwork::new(1);
    let folder = folder("released-hosting");
    let node = Cluster::builder().network(&network).protocol("highest", 1, Highest(0));
    let a = node.clone().record("a hosted protocol").join().await?;
    let node = node.seed(a.address());
    let (b, c) = (node.clone().join().await?, node.join().await?);
    b.protocol::<Highest>("highest")?.request(7).await?;
    for node in [&a, &c] {
        let highest = node.protocol::<Highest>("highest")?;
        assert_eq!((highest.notices().next().await, highest.read(|it| it.0)), (Some(Ok(7)), 7));
    }

    serve_control_socket_in(&a, folder.join("sockets"))?;
    has_every_field("protocols", &start(&folder, "status --json").finish().json()["protocols"]);

    fs::write(folder.join("hosted.trace"), a.take_trace().ok_or("it records")?)?;
    let replayed = start(&folder, "replay --json hosted.trace").finish().json();
    has_every_field("sections", &replayed[0]["sections"]);
    Ok(())
}
