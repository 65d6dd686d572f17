//! The paused clock advances whenever the runtime is idle.

use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
use tokio::time::Instant;

use super::*;
use crate::agent::service::Result;
use crate::agent::service::slots::Slots;
use crate::cluster::{Cluster, MemoryNetwork};

const TOKEN: &str = "0123456789abcdef";

/// The buffer of a connection in bytes.
const BUFFER: usize = 1 << 10;

async fn node() -> Result<Cluster> {
    let cluster = Cluster::builder().network(&MemoryNetwork::new(1)).join().await?;
    cluster.map().synchronized().await?;
    Ok(cluster)
}

async fn connect(cluster: &Cluster) -> Result<DuplexStream> {
    let (guard, (client, stream)) = (Guard::new(true, &[]), duplex(BUFFER));
    guard.set_token(Some(TOKEN.parse()?));
    let (slot, service) = (Slots::new(Duration::ZERO).acquire().await, Service::new(cluster));
    tokio::spawn(async move { serve(stream, &slot, &guard, &service).await });
    Ok(client)
}

/// Sends the head of a request with a body of this length.
async fn begin(cluster: &Cluster, request: &str, length: usize) -> Result<DuplexStream> {
    let mut client = connect(cluster).await?;
    let headers = format!("Authorization: Bearer {TOKEN}\r\nContent-Length: {length}");
    client.write_all(format!("{request} HTTP/1.0\r\n{headers}\r\n\r\n").as_bytes()).await?;
    Ok(client)
}

async fn rest(mut client: DuplexStream) -> Result<String> {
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
    let (cluster, value) = (node().await?, "x".repeat(8 * BUFFER));
    cluster.map().put("a", value.clone()).await?;
    for (pause, is_whole) in [(IDLE_TIMEOUT * 3 / 4, true), (IDLE_TIMEOUT * 5 / 4, false)] {
        let (mut client, mut response) = (begin(&cluster, "GET /kv/a", 0).await?, Vec::new());
        while (&mut client).take(BUFFER as u64).read_to_end(&mut response).await? > 0 {
            sleep(pause).await;
        }
        assert_eq!(response.ends_with(value.as_bytes()), is_whole);
    }
    Ok(())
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
    for request in ["GET /watch", "GET /subscribe/a"] {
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
async fn a_probe_may_close_its_writing_half() -> Result<()> {
    let cluster = node().await?;
    let mut client = begin(&cluster, "GET /live", 0).await?;
    client.shutdown().await?;
    assert!(rest(client).await?.ends_with("\r\n\r\nlive\n"));
    Ok(())
}
