//! Tests how the HTTP server treats other clients while one client has many requests in progress.

use super::participants::pair;
use super::*;
use crate::service::slots::QUEUE_TIMEOUT;

async fn flood(server: &Server, request: &str, count: usize) -> Result<Vec<DuplexStream>> {
    let mut clients = Vec::new();
    for _ in 0..count {
        let mut client = server.begin(request, 1).await?;
        client.write_all(b"x").await?;
        clients.push(client);
    }
    Ok(clients)
}

#[tokio::test(start_paused = true)]
async fn waiting_requests_hold_up_no_other_lane() -> Result<()> {
    for stuck in ["POST /messages?all", "PUT /kv/a?all", "POST /publish/a?all", "POST /query/a"] {
        let network = MemoryNetwork::new(1);
        let [a, b] = pair(&network).await?;
        let _subscriptions = (b.subscribe("a").await?, a.subscribe("b").await?);
        a.publish("a", "the subscriptions are known").await?;
        a.respond("b", |_| async { Ok("") })?;
        let slots = Slots::with_connections(IDLE_TIMEOUT, 200);
        let server = Server { slots, ..Server::new(&a)? };
        network.partition([a.address()], [b.address()]);
        let _waiting = flood(&server, stuck, 200).await?;
        settle().await;
        let (status, reason) = server.call(stuck, "x").await?;
        assert!(status == 503 && reason.contains("too many requests"), "{stuck}: {reason}");
        for request in [
            "PUT /kv/b?ttl_ms=5000",
            "PUT /kv/b?at_least=1",
            "GET /kv/b",
            "POST /messages",
            "POST /publish/b?all",
            &format!("POST /query/b?member={}", a.address()),
        ] {
            let begun = Instant::now();
            server.document(request, if request.starts_with("GET") { "" } else { "1" }).await?;
            assert!(begun.elapsed() < QUEUE_TIMEOUT / 8, "{request} waits behind {stuck}");
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_write_that_need_not_wait_needs_no_slot() -> Result<()> {
    let cluster = node().await?;
    let slots = Slots::with_connections(IDLE_TIMEOUT, 0);
    let server = Server { slots, ..Server::new(&cluster)? };
    for request in ["PUT /kv/a?ttl_ms=5000", "POST /messages", "POST /publish/a", "PUT /gauges/a"] {
        server.document(request, "1").await?;
    }
    for request in ["PUT /kv/a?all", "PUT /kv/a?within_ms=9", "PUT /kv/a?%61ll", "POST /import"] {
        assert_eq!(server.call(request, "a=2").await?.0, 503, "{request}");
    }
    let without_its_body = server.begin("PUT /kv/a", 1).await?;
    assert!(rest(without_its_body).await?.starts_with("HTTP/1.0 503"));
    assert_eq!(cluster.map().get("a"), Some("1".into()));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_burst_of_writes_is_queued() -> Result<()> {
    let [a, b] = pair(&MemoryNetwork::new(1)).await?;
    let slots = Slots::with_connections(IDLE_TIMEOUT, 1000);
    let (server, _subscription) = (Server { slots, ..Server::new(&a)? }, b.subscribe("a").await?);
    for request in ["PUT /kv/a", "PUT /kv/a?all", "POST /messages?all", "POST /publish/a?all"] {
        for client in flood(&server, request, 3 * LANE).await? {
            let response = rest(client).await?;
            assert!(response.starts_with("HTTP/1.0 200"), "{request}: {response}");
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_request_that_has_queued_in_vain_is_told_to_retry() -> Result<()> {
    let cluster = node().await?;
    cluster.respond("a", |_| pending::<Result<&str>>())?;
    let server = Server::new(&cluster)?;
    let _waiting = flood(&server, "POST /query/a", LANE).await?;
    settle().await;
    let begun = Instant::now();
    let response = rest(server.begin("POST /query/a", 0).await?).await?;
    for part in ["HTTP/1.0 503", "retry-after: 1\r\n", "128 queries"] {
        assert!(response.contains(part), "{response}");
    }
    assert_eq!((begun.elapsed(), cluster.metrics().queries_sent), (QUEUE_TIMEOUT, LANE as u64));
    Ok(())
}
