//! An application with a durable protocol that answers calls, and with sharded state.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;

use rumormill::agent::protocol::placement::Serving;
use rumormill::agent::protocol::status::{self, Certificate, Member};
use rumormill::agent::{serve_control_socket_in, serve_http};
use rumormill::bytes::Bytes;
use rumormill::cluster::placement::{Call, Options, Shard, ShardState};
use rumormill::cluster::queries::HandlerError;
use rumormill::cluster::tls::Tls;
use rumormill::{CallId, Callable, Cluster, Context, Durable, Encoded, Never, Peer, Protocol};
use serde::{Deserialize, Serialize};
use serde_json::{Value, from_value, json};

use super::pki::{NAME, Pki};
use super::{Result, data_with_certificates};
use crate::command::has_every_field;
use crate::early_0_1_0::agent::{has_every_metric, start};
use crate::process::LIMIT;

/// Adds up the numbers of the calls to this node, and answers each call with the sum.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(crate) struct Total<const FORMAT: u32 = 1>(pub(crate) u64);

impl<P: Peer, const FORMAT: u32> Protocol<P> for Total<FORMAT> {
    type Message = Never;
    type Timer = Never;
    type Request = (CallId, u64);
    type Notice = (CallId, u64);
    const IS_DURABLE: bool = true;

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, (call, number): (CallId, u64)) {
        self.0 += number;
        context.notify((call, self.0));
    }

    fn on_message(&mut self, _: &mut Context<'_, P, Self>, _: P, _: Never) {}
}

impl<P: Peer, const FORMAT: u32> Callable<P> for Total<FORMAT> {
    type Operation = u64;
    type Answer = u64;

    fn request(call: CallId, number: u64) -> (CallId, u64) {
        (call, number)
    }

    fn answer(notice: &(CallId, u64)) -> Option<(CallId, u64)> {
        Some(*notice)
    }
}

impl<P: Peer, const FORMAT: u32> Durable<P> for Total<FORMAT> {
    type Stored = u64;
    const FORMAT: u32 = FORMAT;

    fn stored(&self) -> u64 {
        self.0
    }

    fn recover(&mut self, stored: u64) {
        self.0 = stored;
    }

    /// Format 2 counts in tenths.
    fn migrate(earlier: Encoded<'_>) -> Option<u64> {
        earlier.decode::<u64>(1).map(|total| total * 10)
    }
}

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

/// With the release, this test wrote the stored `protocols.redb`, `map.redb` and `hosted.trace`.
/// It also checks the fields and metrics that 0.1.4 added for such an application.
#[tokio::test(flavor = "multi_thread")]
async fn the_status_and_the_metrics_show_storage_shards_and_connections() -> Result {
    let folder = data_with_certificates("released-application")?;
    let tls = Tls::load(Pki(folder.clone()).config("a", NAME))?;
    let node = Cluster::builder().name("a").tls(tls).data_dir(folder.join("data"));
    let node = node.durable_protocol("total", 1, Total::<1>(0)).record("an application");
    let node = node.join().await?;
    node.map().put("flags/dark-mode", "on").await?;
    assert_eq!(node.protocol::<Total>("total")?.call(300).timeout(LIMIT).await?, 300);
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
    let (mut stream, mut metrics) = (TcpStream::connect(server.address())?, String::new());
    stream.write_all(b"GET /metrics HTTP/1.0\r\nHost: localhost\r\n\r\n")?;
    stream.read_to_string(&mut metrics)?;
    has_every_metric(&metrics, include_str!("metrics.txt"));
    has_every_metric(&metrics, include_str!("../v0_1_4/metrics.txt"));

    fs::write(folder.join("hosted.trace"), node.take_trace().ok_or("the node records")?)?;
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
    Ok(())
}
