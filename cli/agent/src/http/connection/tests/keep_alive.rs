//! Tests of HTTP keep-alive: several requests on one connection.

use super::*;

const LAST: &str = "connection: close";

fn request(line: &str, headers: &str, body: &str) -> String {
    let common = format!("Host: localhost\r\nAuthorization: Bearer {TOKEN}");
    format!("{line} HTTP/1.1\r\n{common}\r\n{headers}Content-Length: {}\r\n\r\n{body}", body.len())
}

/// Sends a request, and reads until the server has no more to say.
async fn exchange(client: &mut DuplexStream, line: &str, body: &str) -> Result<String> {
    client.write_all(request(line, "", body).as_bytes()).await?;
    let mut response = Vec::new();
    let _still_open = timeout(Duration::from_millis(1), client.read_to_end(&mut response)).await;
    Ok(String::from_utf8(response)?)
}

#[tokio::test(start_paused = true)]
async fn a_connection_is_reused_until_it_has_been_idle_for_long() -> Result<()> {
    let (cluster, long) = (node().await?, "x".repeat(64 * BUFFER));
    cluster.map().put("a", long.clone()).await?;
    for (line, body, part) in [
        ("PUT /kv/b", "1", "writes"),
        ("GET /kv/a", "", &long),
        ("HEAD /kv", "", " 200 "),
        ("GET /kv", "", "]}"),
        ("GET /export?prefix=a", "", &long),
        ("GET /export?prefix=z", "", " 200 "),
        ("GET /kv/z", "", " 404 "),
        ("GET /watch?unknown", "", " 400 "),
    ] {
        let mut client = connect(&cluster).await?;
        for _ in 0..2 {
            let response = exchange(&mut client, line, body).await?;
            assert!(response.contains(part) && !response.contains(LAST), "{line}: {response}");
            sleep(KEEP_ALIVE_TIMEOUT * 3 / 4).await;
        }
        assert_eq!(timeout(KEEP_ALIVE_TIMEOUT / 2, rest(client)).await.or(Err(line))??, "");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn idle_connections_are_bounded_and_keep_out_no_request() -> Result<()> {
    let cluster = node().await?;
    let (server, mut kept) = (Server::new(&cluster)?, Vec::new());
    for line in [["GET /live"; 200], ["GET /kv"; 200]].concat() {
        let mut client = timeout(Duration::from_millis(1), server.connect()).await?;
        let response = exchange(&mut client, line, "").await?;
        assert!(response.starts_with("HTTP/1.1 200"), "{response}");
        kept.extend((!response.contains(LAST)).then_some(client));
    }
    assert!((1..=128).contains(&kept.len()), "{}", kept.len());
    kept.push(server.connect().await);
    for client in &mut kept {
        assert!(exchange(client, "GET /kv", "").await?.starts_with("HTTP/1.1 200"));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn pipelined_requests_are_answered_after_a_half_close_and_a_stall() -> Result<()> {
    let (cluster, long) = (node().await?, "x".repeat(8 * BUFFER));
    cluster.map().put("a", long.clone()).await?;
    let mut client = connect(&cluster).await?;
    for (line, body) in [("GET /export", ""), ("PUT /kv/b?all", "1"), ("GET /kv/a", "")] {
        client.write_all(request(line, "", body).as_bytes()).await?;
    }
    client.shutdown().await?;
    sleep(KEEP_ALIVE_TIMEOUT * 2).await;
    let responses = timeout(LINGER, rest(client)).await??;
    assert!(responses.matches("HTTP/1.1 200").count() == 3 && responses.ends_with(&long));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_kept_connection_outlasts_neither_the_token_nor_the_node() -> Result<()> {
    let cluster = node().await?;
    let server = Server::new(&cluster)?;
    let (mut writer, mut idle) = (server.connect().await, server.connect().await);
    for client in [&mut writer, &mut idle] {
        assert!(exchange(client, "PUT /kv/a", "1").await?.starts_with("HTTP/1.1 200"));
    }
    server.guard.set_tokens(Tokens::default());
    let response = exchange(&mut writer, "PUT /kv/a", "2").await?;
    assert!(response.starts_with("HTTP/1.1 403") && response.contains(LAST), "{response}");
    drop(cluster);
    assert_eq!(timeout(IDLE_TIMEOUT, rest(idle)).await??, "");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_error_is_a_problem_only_in_the_request_that_asks_for_it() -> Result<()> {
    let cluster = node().await?;
    let mut client = connect(&cluster).await?;
    for (line, kind) in
        [("GET /live", "problem+json"), ("PUT /live", "problem+json"), ("PUT /live", "json")]
    {
        client
            .write_all(request(line, &format!("Accept: application/{kind}\r\n"), "").as_bytes())
            .await?;
    }
    client.shutdown().await?;
    let responses = rest(client).await?;
    let responses =
        Vec::from_iter(responses.split("HTTP/1.1").filter_map(|it| it.split_once("\r\n\r\n")));
    let [(_, "live\n"), (head, problem), (_, "use GET, HEAD\n")] = responses[..] else {
        panic!("{responses:?}")
    };
    assert!(head.contains("problem+json") && !head.contains("text/") && head.contains("allow:"));
    assert_eq!(
        serde_json::from_str::<Value>(problem)?,
        json!({"type": "about:blank", "title": "Method Not Allowed", "status": 405, "detail": "use GET, HEAD"})
    );
    Ok(())
}
