//! Tests of the routes that forget members.

use rumormill_tokio::cluster::MemberState;

use super::*;

/// Longer than it takes to detect a crash.
const DETECTION: Duration = Duration::from_secs(60);

/// The live nodes of a cluster with the names `a` to `e`, of which all but the first `live` have crashed.
async fn survivors(live: usize) -> Result<Vec<Cluster>> {
    let network = MemoryNetwork::new(1);
    let mut nodes = Vec::new();
    for name in ["a", "b", "c", "d", "e"] {
        let seed = nodes.first().map(Cluster::address);
        nodes.push(Cluster::builder().network(&network).name(name).seeds(seed).join().await?);
    }
    sleep(DETECTION).await;
    for node in nodes.split_off(live) {
        node.abort().await;
    }
    sleep(DETECTION).await;
    Ok(nodes)
}

fn failed(node: &Cluster) -> usize {
    node.members().iter().filter(|it| it.state() == MemberState::Failed).count()
}

#[tokio::test(start_paused = true)]
async fn only_a_failed_member_is_forgotten_and_then_on_all_nodes() -> Result<()> {
    let nodes = survivors(3).await?;
    let server = Server::new(&nodes[0])?;
    for (request, status) in [
        ("DELETE /members/b", 409),
        ("DELETE /members/nobody", 404),
        ("DELETE /members/", 404),
        ("DELETE /members/d?force", 400),
        ("DELETE /members", 400),
        ("DELETE /members?force", 400),
        ("GET /members/d", 405),
    ] {
        assert_eq!(server.call(request, "").await?.0, status, "{request}");
    }
    assert_eq!(failed(&nodes[0]), 2);

    assert_eq!(server.document("DELETE /members/d", "").await?[0]["name"], "d");
    assert_eq!(server.document("DELETE /members/d", "").await?, json!([]));
    assert_eq!(server.document("DELETE /members?failed", "").await?[0]["name"], "e");
    sleep(DETECTION).await;
    assert_eq!(failed(&nodes[2]), 0);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_minority_must_force_the_forgetting_of_all_failed_members() -> Result<()> {
    let nodes = survivors(2).await?;
    let server = Server::new(&nodes[0])?;
    let (status, reason) = server.call("DELETE /members?failed", "").await?;
    assert!(status == 409 && reason.contains("the parameter `force`"), "{status}: {reason}");
    assert_eq!(failed(&nodes[0]), 3);
    server.document("DELETE /members?failed&force", "").await?;
    assert_eq!(failed(&nodes[0]), 0);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn forgetting_needs_a_token_even_where_reading_does_not() -> Result<()> {
    let nodes = survivors(4).await?;
    let server = Server::new(&nodes[0])?;
    server.guard.set_tokens(Tokens::default());
    for (request, status) in
        [("DELETE /members/e", 403), ("DELETE /members?failed", 403), ("GET /members", 200)]
    {
        let mut client = server.connect().await;
        client.write_all(format!("{request} HTTP/1.0\r\n\r\n").as_bytes()).await?;
        let response = rest(client).await?;
        assert!(response.starts_with(&format!("HTTP/1.0 {status}")), "{request}: {response}");
    }
    assert_eq!(failed(&nodes[0]), 1);
    Ok(())
}
