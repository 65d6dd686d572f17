//! Tests of the HTTP server over in-memory pipes. The paused clock advances whenever the runtime is
//! idle.

mod description;
mod failed;
mod forgetting;
mod freshness;
mod keep_alive;
mod overload;
mod participants;
mod redeployment;

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use rumormill_tokio::cluster::{Cluster, MemoryNetwork};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufWriter, DuplexStream, duplex};
use tokio::time::Instant;

use super::*;
use crate::Tokens;
use crate::service::Result;
use crate::service::slots::Slots;

const TOKEN: &str = "0123456789abcdef";

const CLIENT: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 1);

/// The buffer of a connection in bytes.
const BUFFER: usize = 1 << 10;

/// How many requests of one *lane* the server runs at once. A lane is a group of requests that wait
/// for the same thing, such as the queries of one name.
const LANE: usize = 132;

async fn node() -> Result<Cluster> {
    let cluster = Cluster::builder().network(&MemoryNetwork::new(1)).join().await?;
    cluster.map().synchronized().await?;
    Ok(cluster)
}

fn only(token: &str) -> Result<Tokens> {
    Ok(Tokens { full: Some(token.parse()?), read: None })
}

struct Server {
    guard: Arc<Guard>,
    slots: Slots,
    service: Service,
    /// The client of the next connections.
    client: Client,
}

impl Server {
    fn new(cluster: &Cluster) -> Result<Self> {
        let guard = Arc::new(Guard::new(&[]));
        guard.set_tokens(only(TOKEN)?);
        let slots = Slots::with_connections(Duration::ZERO, 1000);
        Ok(Self { guard, slots, service: Service::new(cluster), client: Client::new(CLIENT) })
    }

    async fn connect(&self) -> DuplexStream {
        let (slot, (client, stream)) = (self.slots.acquire().await, duplex(BUFFER));
        let (guard, service) = (Arc::clone(&self.guard), self.service.clone());
        let from = self.client.clone();
        tokio::spawn(async move { serve(stream, &from, &slot, &guard, &service).await });
        client
    }

    /// Sends the head of a request with a body of this length.
    async fn begin(&self, request: &str, length: usize) -> Result<DuplexStream> {
        let mut client = self.connect().await;
        let headers = format!("Authorization: Bearer {TOKEN}\r\nContent-Length: {length}");
        client.write_all(format!("{request} HTTP/1.0\r\n{headers}\r\n\r\n").as_bytes()).await?;
        Ok(client)
    }

    /// The status and the body of the response to a request.
    async fn call(&self, request: &str, body: &str) -> Result<(u16, String)> {
        let mut client = self.begin(request, body.len()).await?;
        client.write_all(body.as_bytes()).await?;
        let response = timeout(STALL_TIMEOUT, rest(client)).await??;
        let (head, body) = response.split_once("\r\n\r\n").ok_or("no head")?;
        Ok((head[9..12].parse()?, body.into()))
    }

    /// The response to a request that must succeed.
    async fn document(&self, request: &str, body: &str) -> Result<Value> {
        let (status, body) = self.call(request, body).await?;
        assert_eq!(status, 200, "{request}: {body}");
        Ok(serde_json::from_str(&body)?)
    }
}

async fn connect(cluster: &Cluster) -> Result<DuplexStream> {
    Ok(Server::new(cluster)?.connect().await)
}

async fn begin(cluster: &Cluster, request: &str, length: usize) -> Result<DuplexStream> {
    Server::new(cluster)?.begin(request, length).await
}

/// Sends a whole request, and closes the writing half.
async fn half_closed(cluster: &Cluster, request: &str, body: &str) -> Result<DuplexStream> {
    let mut client = begin(cluster, request, body.len()).await?;
    client.write_all(body.as_bytes()).await?;
    client.shutdown().await?;
    Ok(client)
}

async fn rest(mut client: impl AsyncRead + Unpin) -> Result<String> {
    let mut response = String::new();
    client.read_to_string(&mut response).await?;
    Ok(response)
}

#[tokio::test(start_paused = true)]
async fn a_head_that_never_ends_is_cut_off() -> Result<()> {
    let cluster = node().await?;
    let slow_clients = || Service::new(&cluster).status().totals.slow_clients;
    let (mut client, before) = (connect(&cluster).await?, slow_clients());
    client.write_all(b"GET /live HTTP/1.1\r\n").await?;
    let mut lines = 0;
    while client.write_all(b"X: y\r\n").await.is_ok() {
        lines += 1;
        sleep(IDLE_TIMEOUT * 3 / 4).await;
    }
    assert!(lines == 2 && slow_clients() > before, "{lines}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_steady_upload_takes_any_time() -> Result<()> {
    let cluster = node().await?;
    for request in ["PUT /kv/a", "POST /import", "POST /messages", "POST /publish/a"] {
        let mut client = begin(&cluster, request, 8).await?;
        for byte in b"b=value\n" {
            sleep(IDLE_TIMEOUT * 3 / 4).await;
            client.write_u8(*byte).await?;
        }
        assert!(rest(client).await?.starts_with("HTTP/1.0 200"), "{request}");
    }
    assert_eq!(cluster.map().get("a"), Some("b=value\n".into()));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_upload_that_stops_gets_a_status_and_changes_nothing() -> Result<()> {
    let cluster = node().await?;
    for (is_closed, status) in [(false, "HTTP/1.0 408"), (true, "HTTP/1.0 400")] {
        let mut client = begin(&cluster, "PUT /kv/a", 8).await?;
        client.write_all(b"half").await?;
        if is_closed {
            client.shutdown().await?;
        }
        let response = rest(client).await?;
        assert!(response.starts_with(status), "{response}");
    }
    let claimed = begin(&cluster, "PUT /kv/a", usize::MAX / 2).await?;
    assert!(rest(claimed).await?.starts_with("HTTP/1.0 413"));
    assert_eq!(cluster.map().get("a"), None);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_download_is_cut_off_only_if_it_stops() -> Result<()> {
    let (cluster, value) = (node().await?, "x".repeat(2 * BUFFER));
    cluster.map().put("a", value.clone()).await?;
    for (pause, is_whole) in [(STALL_TIMEOUT * 3 / 4, true), (STALL_TIMEOUT * 5 / 4, false)] {
        let (mut client, mut response) = (begin(&cluster, "GET /kv/a", 0).await?, Vec::new());
        while (&mut client).take(BUFFER as u64).read_to_end(&mut response).await? > 0 {
            sleep(pause).await;
        }
        assert_eq!(response.ends_with(value.as_bytes()), is_whole);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_download_that_stops_in_a_buffer_as_that_of_tls_is_cut_off() -> Result<()> {
    let cluster = node().await?;
    cluster.map().put("a", "x".repeat(2 * BUFFER)).await?;
    let (server, (mut client, stream)) = (Server::new(&cluster)?, duplex(BUFFER));
    let headers = format!("Host: localhost\r\nAuthorization: Bearer {TOKEN}");
    client.write_all(format!("GET /kv/a HTTP/1.1\r\n{headers}\r\n\r\n").as_bytes()).await?;
    let (stream, slot) =
        (BufWriter::with_capacity(4 * BUFFER, stream), server.slots.acquire().await);
    let mut served =
        std::pin::pin!(serve(stream, &server.client, &slot, &server.guard, &server.service));
    assert!(timeout(STALL_TIMEOUT / 2, &mut served).await.is_err());
    Ok(timeout(STALL_TIMEOUT, served).await?)
}

#[tokio::test(start_paused = true)]
async fn a_client_that_waits_for_the_node_is_not_idle() -> Result<()> {
    let (cluster, start) = (node().await?, Instant::now());
    cluster.respond("slow", |_| async {
        sleep(IDLE_TIMEOUT * 3).await;
        Ok("late")
    })?;
    let response = rest(begin(&cluster, "POST /query/slow?within_ms=60000", 0).await?).await?;
    assert!(response.contains("late") && start.elapsed() > IDLE_TIMEOUT, "{response}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_quiet_stream_has_keep_alives_and_an_end() -> Result<()> {
    for request in ["GET /watch", "GET /subscribe/a", "GET /events", "GET /respond/a"] {
        let cluster = node().await?;
        let client = begin(&cluster, request, 0).await?;
        sleep(IDLE_TIMEOUT * 3).await;
        drop(cluster);
        let response = rest(client).await?;
        assert!(response.ends_with("\n\n:\n\ndata: {\"event\":\"end\"}\n\n"), "{response}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_finite_request_is_answered_after_a_half_close() -> Result<()> {
    let (cluster, long) = (node().await?, "x".repeat(8 * BUFFER));
    cluster.respond("slow", |_| async {
        sleep(HALF_CLOSED_TIMEOUT * 2).await;
        Ok("late")
    })?;
    for (request, body, status, part) in [
        ("GET /live", "", 200, "\r\n\r\nlive\n"),
        ("PUT /kv/a?all", &long[..], 200, r#""outcome":"met""#),
        ("GET /kv/a", "", 200, &long),
        ("POST /import", "b=1", 200, r#""writes":1"#),
        ("GET /export", "", 200, "{\"key\":\"b\",\"text\":\"1\"}\n"),
        ("GET /kv", "", 200, "]}\n"),
        ("DELETE /kv/a", "", 200, r#""writes":1"#),
        ("POST /messages", "a", 200, r#""sequence":0"#),
        ("POST /publish/a", "a", 200, r#""messages":1"#),
        ("GET /stats/a", "", 200, r#""total""#),
        ("POST /query/slow?within_ms=600000", "", 200, r#""answered":1"#),
        ("GET /watch?since=1", "", 400, "since"),
    ] {
        let response = rest(half_closed(&cluster, request, body).await?).await?;
        let has_status = response.starts_with(&format!("HTTP/1.0 {status}"));
        assert!(has_status && response.contains(part), "{request}: {response}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_chunked_body_counts_only_with_its_last_chunk() -> Result<()> {
    let cluster = node().await?;
    for (end, status, value) in [("", 400, None), ("0\r\n\r\n", 200, Some("on".into()))] {
        let mut client = connect(&cluster).await?;
        let head =
            format!("PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {TOKEN}");
        let request = format!("{head}\r\nTransfer-Encoding: chunked\r\n\r\n2\r\non\r\n{end}");
        client.write_all(request.as_bytes()).await?;
        client.shutdown().await?;
        let response = rest(client).await?;
        assert!(response.starts_with(&format!("HTTP/1.1 {status}")), "{response}");
        assert_eq!(cluster.map().get("a"), value);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_endless_stream_ends_with_its_input() -> Result<()> {
    let cluster = node().await?;
    for request in
        ["GET /watch", "GET /subscribe/a", "GET /updates", "GET /events", "GET /respond/a"]
    {
        timeout(IDLE_TIMEOUT, rest(half_closed(&cluster, request, "").await?)).await??;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn only_a_client_with_an_open_connection_waits_for_any_time() -> Result<()> {
    let (cluster, request) = (node().await?, "PUT /kv/a?at_least=2&within_ms=600000");
    let (open, closed) =
        (begin(&cluster, request, 0).await?, half_closed(&cluster, request, "").await?);
    let response = timeout(HALF_CLOSED_TIMEOUT * 2, rest(closed)).await??;
    assert!(response.starts_with("HTTP/1.0 500") && response.contains("cancelled"), "{response}");
    assert!(rest(open).await?.starts_with("HTTP/1.0 503"));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_abandoned_query_frees_its_slot() -> Result<()> {
    let cluster = node().await?;
    cluster.respond("never", |_| pending::<Result<&str>>())?;
    let (guard, (mut client, stream)) = (Guard::new(&[]), duplex(BUFFER));
    guard.set_tokens(only(TOKEN)?);
    let (slot, service) = (Slots::new(Duration::ZERO).acquire().await, Service::new(&cluster));
    let head =
        format!("POST /query/never?within_ms=600000 HTTP/1.0\r\nAuthorization: Bearer {TOKEN}");
    client.write_all(format!("{head}\r\n\r\n").as_bytes()).await?;
    let from = Client::new(CLIENT);
    let mut served = std::pin::pin!(serve(stream, &from, &slot, &guard, &service));
    assert!(timeout(IDLE_TIMEOUT, &mut served).await.is_err());
    drop(client);
    Ok(timeout(IDLE_TIMEOUT, served).await?)
}

/// Lets the servers do all that they can.
async fn settle() {
    sleep(Duration::from_secs(1)).await;
}

#[tokio::test(start_paused = true)]
async fn a_reader_that_looks_idle_for_a_minute_misses_nothing() -> Result<()> {
    for request in ["GET /subscribe/a", "GET /watch", "GET /export"] {
        let (cluster, long) = (node().await?, "x".repeat(8 * BUFFER));
        cluster.map().put("a", long.clone()).await?;
        let client = begin(&cluster, request, 0).await?;
        settle().await;
        cluster.publish("a", long.clone()).await?;
        sleep(IDLE_TIMEOUT * 6).await;
        drop(cluster);
        assert!(rest(client).await?.contains(&long), "{request}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn stalled_readers_give_way_when_slots_are_scarce() -> Result<()> {
    let (cluster, long) = (node().await?, "x".repeat(2 * BUFFER));
    cluster.map().put("a", long.clone()).await?;
    let (server, mut stalled) = (Server::new(&cluster)?, Vec::new());
    for _ in 0..LANE {
        stalled.push(server.begin("GET /kv/a", 0).await?);
    }
    settle().await;
    assert!(rest(server.begin("GET /kv/a", 0).await?).await?.starts_with("HTTP/1.0 503"));
    sleep(IDLE_TIMEOUT).await;
    assert!(rest(server.begin("GET /kv/a", 0).await?).await?.ends_with(&long));
    let mut cut = 0;
    for client in stalled {
        cut += u64::from(!rest(client).await?.ends_with(&long));
    }
    assert!(
        (32..=36).contains(&cut) && server.service.status().totals.slow_clients >= cut,
        "{cut}"
    );
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_answered_request_frees_its_slot_before_its_client_closes() -> Result<()> {
    let cluster = node().await?;
    let (server, mut open) = (Server::new(&cluster)?, Vec::new());
    for _ in 0..300 {
        let mut client = server.begin("GET /kv", 0).await?;
        assert!(rest(&mut client).await?.starts_with("HTTP/1.0 200"), "{}", open.len());
        open.push(client);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_stream_ends_with_the_token_that_it_has_needed() -> Result<()> {
    let (cluster, other) = (node().await?, "fedcba9876543210");
    for request in ["GET /watch", "GET /subscribe/a", "GET /updates", "GET /events"] {
        let with_reader = Tokens { read: Some(other.parse()?), ..only(TOKEN)? };
        for (tokens, ends) in [(only(other)?, true), (only(TOKEN)?, false), (with_reader, false)] {
            let server = Server::new(&cluster)?;
            let mut client = server.begin(request, 0).await?;
            client.read_u8().await?;
            server.guard.set_tokens(tokens);
            assert_eq!(timeout(IDLE_TIMEOUT, rest(client)).await.is_ok(), ends, "{request}");
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_new_token_stops_an_upload_but_not_the_answer_to_a_whole_request() -> Result<()> {
    let cluster = node().await?;
    cluster.respond("slow", |_| async {
        sleep(IDLE_TIMEOUT).await;
        Ok("late")
    })?;
    let server = Server::new(&cluster)?;
    let query = server.begin("POST /query/slow?within_ms=60000", 0).await?;
    let mut upload = server.begin("PUT /kv/a", 2).await?;
    settle().await;
    server.guard.set_tokens(Tokens::default());
    upload.write_all(b"on").await?;
    assert!(rest(upload).await?.starts_with("HTTP/1.0 403") && cluster.map().get("a").is_none());
    assert!(rest(query).await?.contains("late"));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_body_that_would_be_misread_is_refused() -> Result<()> {
    let cluster = node().await?;
    cluster.map().put("a", "kept").await?;
    for request in ["PUT /kv/a", "POST /import", "POST /messages", "POST /publish/a"] {
        for (version, header, status) in [
            ("1.0", "Accept: */*", 411),
            ("1.1", "Transfer-Encoding: gzip", 400),
            ("1.1", "Transfer-Encoding: gzip, chunked", 501),
            ("1.1", "Transfer-Encoding: gzip\r\nTransfer-Encoding: chunked", 501),
            ("1.1", "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked", 501),
        ] {
            let mut client = connect(&cluster).await?;
            let headers = format!("Host: localhost\r\nAuthorization: Bearer {TOKEN}\r\n{header}");
            let text =
                format!("{request} HTTP/{version}\r\n{headers}\r\n\r\n3\r\na=1\r\n0\r\n\r\n");
            client.write_all(text.as_bytes()).await?;
            let response = rest(client).await?;
            assert!(response.starts_with(&format!("HTTP/{version} {status}")), "{text}{response}");
        }
    }
    assert_eq!(cluster.map().get("a"), Some("kept".into()));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn events_pass_proxies_and_line_readers_intact() -> Result<()> {
    for request in ["GET /subscribe/a", "GET /watch"] {
        let (cluster, text) = (node().await?, "Grüße\r\n\u{85}\u{2028}\u{2029}");
        let client = begin(&cluster, request, 0).await?;
        settle().await;
        cluster.map().put("a", text).await?;
        cluster.publish("a", text).await?;
        settle().await;
        drop(cluster);
        let response = rest(client).await?;
        for part in [
            "text/event-stream; charset=utf-8",
            "x-accel-buffering: no",
            r"Grüße\r\n\u0085\u2028\u2029",
        ] {
            assert!(response.contains(part), "{response}");
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_export_states_its_length() -> Result<()> {
    let cluster = node().await?;
    cluster.map().put("a", "ü").await?;
    for (request, length, body) in [
        ("GET /export", 24, "{\"key\":\"a\",\"text\":\"ü\"}\n"),
        ("HEAD /export", 24, ""),
        ("GET /export?prefix=b", 0, ""),
    ] {
        let response = rest(begin(&cluster, request, 0).await?).await?;
        assert!(response.contains(&format!("content-length: {length}\r\n")), "{response}");
        assert!(response.ends_with(&format!("\r\n\r\n{body}")), "{response}");
    }
    Ok(())
}
