//! Tests that a result counts the failed members that were left out, even if the node has learned
//! of their failure only while the request was waiting to be sent. Also tests that the metrics count the
//! confirmations that fail for such a member.

use super::participants::pair;
use super::*;

/// Longer than it takes to detect a crash.
const DETECTION: Duration = Duration::from_secs(40);

/// The response of a node that gets this request before it has joined a cluster with one failed
/// member.
async fn response_of_joining_node(request: &str) -> Result<String> {
    let network = MemoryNetwork::new(1);
    let [seed, subscriber] = pair(&network).await?;
    let _subscription = subscriber.subscribe("k").await?;
    let node = Cluster::builder().network(&network).seed(seed.address());
    node.clone().join().await?.abort().await;
    sleep(DETECTION).await;

    let address = "127.0.0.1:7109".parse()?;
    network.block(address, seed.address());
    let joining = node.bind(address).start().await?;
    let mut client = begin(&joining, &format!("{request}?within_ms=60000"), 1).await?;
    client.write_all(b"v").await?;
    sleep(Duration::from_secs(1)).await;
    assert_eq!(joining.members().len(), 1);
    network.heal();
    rest(client).await
}

#[tokio::test(start_paused = true)]
async fn failed_members_are_counted_when_the_request_is_sent() -> Result<()> {
    let requests =
        ["POST /messages", "POST /publish/k", "PUT /kv/k", "POST /query/k", "GET /stats/k"];
    for request in requests {
        let response = response_of_joining_node(request).await?;
        assert!(response.starts_with("HTTP/1.0 200"), "{request}: {response}");
        assert!(response.contains(r#""failed":1"#), "{request}: {response}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_metrics_count_missed_and_refused_confirmations() -> Result<()> {
    let [node, crashed] = pair(&MemoryNetwork::new(1)).await?;
    crashed.abort().await;
    sleep(DETECTION).await;
    let server = Server::new(&node)?;
    for (request, status) in
        [("POST /messages?all", 504), ("PUT /kv/k?share=1", 503), ("POST /import?share=1", 503)]
    {
        let request = format!("{request}&within_ms=100");
        assert_eq!(server.call(&request, "a=1\nb=2").await?.0, status, "{request}");
    }
    let (_, metrics) = server.call("GET /metrics", "").await?;
    for (outcome, count) in [("met", 0), ("missed", 1), ("open", 0), ("refused", 2)] {
        let sample = format!("rumormill_confirmations_total{{outcome=\"{outcome}\"}} {count}\n");
        assert!(metrics.contains(&sample), "{sample} is not in {metrics}");
    }
    Ok(())
}
