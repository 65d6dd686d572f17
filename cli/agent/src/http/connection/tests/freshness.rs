//! Tests that a node that is cut off from its cluster marks its HTTP answers as stale, or refuses
//! to answer if the client prefers that.

use rumormill_core::cluster::config::layers::MachineSettings;
use rumormill_tokio::cluster::Config;

use super::participants::pair;
use super::*;

/// Longer than it takes to detect a partition of two nodes, or to recover from it.
const OUTAGE: Duration = Duration::from_secs(40);

#[tokio::test(start_paused = true)]
async fn every_read_is_marked_or_refused_while_the_node_is_cut_off() -> Result<()> {
    let network = MemoryNetwork::new(1);
    let [a, b] = pair(&network).await?;
    a.set_metadata("a".into(), [("placement.work".into(), "1".into())].into(), 0.0)?;
    a.map().put("k", "v").await?;
    let server = Server::new(&a)?;
    network.partition([a.address()], [b.address()]);
    for is_stale in [true, false] {
        sleep(OUTAGE).await;
        for (request, status, mark) in [
            ("GET /members?", 200, None),
            ("GET /kv/k?", 200, None),
            ("GET /kv/missing?", 404, Some("may be stale")),
            ("GET /kv?", 200, Some(r#"],"stale":{"cause":"isolated""#)),
            ("GET /kv?limit=0", 200, Some(r#""synchronized":false"#)),
            ("GET /owners/k?", 200, Some(r#""stale":{"#)),
            ("GET /stats/k?all&within_ms=100", 200, Some(r#""stale":{"#)),
            ("POST /query/k?all&within_ms=100", 200, Some(r#""stale":{"#)),
        ] {
            let response = rest(server.begin(request, 0).await?).await?;
            assert!(response.starts_with(&format!("HTTP/1.0 {status}")), "{response}");
            for mark in mark.into_iter().chain(["rumormill-stale: isolated"]) {
                assert_eq!(response.contains(mark), is_stale, "{request}: {response}");
            }
            let (refusal, _) = server.call(&format!("{request}&refuse_stale"), "").await?;
            assert_eq!(refusal, if is_stale { 503 } else { status }, "{request}");
        }
        for request in
            ["GET /status", "GET /kv?limit=0", "POST /publish/k", "DELETE /kv?prefix=z&local"]
        {
            assert_eq!(
                server.document(request, "").await?["stale"].is_object(),
                is_stale,
                "{request}"
            );
        }
        for request in ["GET /status", "GET /export", "GET /members?refuse_stale"] {
            let response = rest(server.begin(request, 0).await?).await?;
            assert_eq!(response.contains("rumormill-stale: isolated"), is_stale, "{response}");
        }
        for request in ["HEAD /watch?refuse_stale", "GET /export?refuse_stale"] {
            assert_eq!(server.call(request, "").await?.0, if is_stale { 503 } else { 200 });
        }
        assert_eq!(
            server.call("GET /metrics", "").await?.1.contains("rumormill_stale 1"),
            is_stale
        );
        network.heal();
    }
    assert_eq!(server.call("GET /export?refuse_stale&allow_stale", "").await?.0, 400);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn only_a_watch_that_asks_gets_events_about_an_outage() -> Result<()> {
    let network = MemoryNetwork::new(1);
    let [a, b] = pair(&network).await?;
    b.map().put("service", "up").ephemeral().await?;
    settle().await;
    let (server, mut watches) = (Server::new(&a)?, Vec::new());
    for (parameter, expected) in [
        ("", "put end_of_snapshot delete put end"),
        ("freshness", "start_of_snapshot put end_of_snapshot fresh stale delete put fresh end"),
        ("refuse_stale", "put end_of_snapshot stale"),
    ] {
        let client = server.begin(&format!("GET /watch?{parameter}"), 0).await?;
        watches.push((tokio::spawn(rest(client)), expected));
    }
    let members = tokio::spawn(rest(server.begin("GET /events", 0).await?));
    network.partition([a.address()], [b.address()]);
    sleep(OUTAGE).await;
    network.heal();
    sleep(OUTAGE).await;
    a.abort().await;
    for (watch, expected) in watches {
        let response = watch.await??;
        let kinds = response.split(r#"{"event":""#).skip(1).filter_map(|it| it.split('"').next());
        // Each change of the cause is another `stale` event.
        let mut is_first = true;
        let kinds = kinds.filter(|kind| *kind != "stale" || mem::take(&mut is_first));
        assert_eq!(Vec::from_iter(kinds).join(" "), expected);
    }
    assert!(members.await??.contains(r#""change":"failed","cause":"silence","stale":{"#));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_list_that_is_read_into_an_outage_ends_with_the_mark() -> Result<()> {
    let network = MemoryNetwork::new(1);
    let [a, b] = pair(&network).await?;
    for key in 0..8 {
        a.map().put(key.to_string(), "x".repeat(64 * BUFFER)).await?;
    }
    let client = begin(&a, "GET /kv", 0).await?;
    network.partition([a.address()], [b.address()]);
    sleep(OUTAGE).await;
    let response = rest(client).await?;
    assert!(!response.contains("rumormill-stale") && response.contains(r#"],"stale":{"#));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_request_that_runs_before_the_resumed_node_reports_the_pause() -> Result<()> {
    let network = MemoryNetwork::new(1);
    let [a, _b] = pair(&network).await?;
    sleep(OUTAGE).await;
    let server = Server::new(&a)?;
    network.pause(a.address())?;
    sleep(OUTAGE).await;
    assert_eq!(server.document("GET /kv?limit=0", "").await?["stale"]["cause"], "paused");
    let (status, reason) = server.call("GET /ready", "").await?;
    assert!(status == 503 && reason.contains("paused"), "{reason}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn statistics_are_refused_if_the_node_turns_stale_while_they_wait() -> Result<()> {
    let network = MemoryNetwork::new(1);
    let [a, b] = pair(&network).await?;
    network.partition([a.address()], [b.address()]);
    for _ in 0..Config::default().gauges().collections {
        tokio::spawn(a.stats("k").into_future());
    }
    let waiting = begin(&a, "GET /stats/k?all&within_ms=60000&refuse_stale", 0).await?;
    sleep(Duration::from_millis(100)).await;
    assert_eq!(a.freshness(), Ok(()));
    network.pause(a.address())?;
    sleep(OUTAGE).await;
    network.resume(a.address())?;
    let response = rest(waiting).await?;
    assert!(response.starts_with("HTTP/1.0 503") && response.contains("stale"), "{response}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_batch_of_publications_stays_marked_if_the_node_recovers_before_its_end() -> Result<()> {
    let network = MemoryNetwork::new(1);
    let [a, b] = pair(&network).await?;
    let _subscription = b.subscribe("k").await?;
    network.partition([a.address()], [b.address()]);
    sleep(OUTAGE).await;
    network.heal();

    // The confirmed messages wait for the majority, and then take a round trip each.
    network.set_latency(Duration::from_millis(100), Duration::ZERO);
    let mut messages = vec![json!({"text": "", "wanted": {"share": 1, "within_ms": 60_000}}); 100];
    messages[0] = json!({"text": "sent while stale"});
    let batch = serde_json::from_value(json!({"topic": "k", "messages": messages}))?;
    let published = Service::new(&a).publish(batch).await?;
    assert_eq!(a.freshness(), Ok(()));
    assert!(published.stale.is_some());
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_cut_off_reports_no_write_as_done_unless_it_is_local() -> Result<()> {
    let network = MemoryNetwork::new(1);
    let [a, b] = pair(&network).await?;
    let server = Server::new(&a)?;
    network.partition([a.address()], [b.address()]);
    sleep(OUTAGE).await;
    for request in ["PUT /kv/k?", "DELETE /kv/k?", "DELETE /kv?prefix=k&", "POST /import?"] {
        let (status, reason) = server.call(request, "k=v").await?;
        assert!(status == 504 && reason.contains("was made on this node"), "{request}: {reason}");
        assert!(reason.contains("; the parameter local accepts this risk"), "{request}: {reason}");
        assert_eq!(server.call(&format!("{request}local"), "k=v").await?.0, 200, "{request}");
        assert_eq!(server.call(&format!("{request}local&all"), "k=v").await?.0, 400, "{request}");
    }
    assert_eq!(server.call("PUT /kv/k?ephemeral", "v").await?.0, 200);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_that_has_never_joined_invents_no_answer_and_writes_nothing() -> Result<()> {
    let stray = Cluster::builder().network(&MemoryNetwork::new(1)).seed("127.0.0.1:9");
    let stray = stray.start().await?;
    let server = Server::new(&stray)?;
    for (request, status) in [
        ("GET /kv/k?", 404),
        ("GET /kv?", 200),
        ("HEAD /watch?", 200),
        ("DELETE /kv?prefix=k&local&", 200),
    ] {
        assert_eq!(server.call(request, "").await?.0, 503, "{request}");
        assert_eq!(server.call(&format!("{request}allow_stale"), "").await?.0, status, "{request}");
    }
    for request in ["PUT /kv/k", "DELETE /kv/k", "POST /import"] {
        let (status, reason) = server.call(request, "a=1\nb=2").await?;
        assert!(status == 503 && reason.contains("has not joined"), "{request}: {reason}");
        assert!(reason.contains("use the parameter local"), "{request}: {reason}");
    }
    assert_eq!(stray.map().status().writes, 0);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_founder_answers_at_once_only_on_loopback() -> Result<()> {
    for (address, status) in [("127.0.0.1:7101", 404), ("10.0.0.1:7101", 503)] {
        let founder = Cluster::builder().network(&MemoryNetwork::new(1)).bind(address);
        let founder = founder.start().await?;
        let server = Server::new(&founder)?;
        assert_eq!(server.call("GET /kv/k", "").await?.0, status);
        founder.ready().await?;
        assert_eq!(server.call("GET /kv/k", "").await?.0, 404);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_stored_replica_answers_before_its_node_has_joined_again() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let node = Cluster::builder().network(&MemoryNetwork::new(1)).data_dir(directory.path());
    let first = node.clone().expected_size(1).join().await?;
    first.map().put("k", "v").await?;
    first.leave().await?;
    let second = node.seed("127.0.0.1:9").start().await?;
    assert_eq!(Server::new(&second)?.call("GET /kv/k", "").await?, (200, "v".into()));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_export_of_an_empty_map_fails_unless_that_is_allowed() -> Result<()> {
    let [a, _b] = pair(&MemoryNetwork::new(1)).await?;
    let server = Server::new(&a)?;
    for (parameter, status) in [("", 409), ("allow_empty", 200), ("prefix=a", 200)] {
        assert_eq!(server.call(&format!("GET /export?{parameter}"), "").await?.0, status);
    }
    Ok(())
}
