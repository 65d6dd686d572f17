//! Tests of the routes that an application uses: messages, leases, queries, tags and gauges.

use rumormill_tokio::cluster::MAX_MESSAGE;
use rumormill_tokio::cluster::queries::Answer;
use tokio::io::{AsyncBufReadExt, BufReader};

use super::*;

/// Server-sent events.
pub(super) struct Stream(BufReader<DuplexStream>);

impl Stream {
    pub(super) async fn open(server: &Server, request: &str, first: &str) -> Result<Self> {
        let mut stream = Self(BufReader::new(server.begin(request, 0).await?));
        stream.until(first).await.map(|_| stream)
    }

    /// The next event with this text.
    pub(super) async fn until(&mut self, text: &str) -> Result<Value> {
        let (mut lines, begun) = ((&mut self.0).lines(), Instant::now());
        while let Some(line) = lines.next_line().await?.filter(|_| begun.elapsed() < STALL_TIMEOUT)
        {
            if let Some(event) = line.strip_prefix("data: ").filter(|it| it.contains(text)) {
                return Ok(serde_json::from_str(event)?);
            }
        }
        Err(format!("no event has {text}").into())
    }

    /// The request that answers the next query with this text.
    pub(super) async fn reply_to(&mut self, text: &str) -> Result<String> {
        Ok(format!("POST /reply/{}", self.until(text).await?["id"].as_str().ok_or("no id")?))
    }
}

pub(super) async fn pair(network: &MemoryNetwork) -> Result<[Cluster; 2]> {
    let first = Cluster::builder().network(network).join().await?;
    let second = Cluster::builder().network(network).seed(first.address()).join().await?;
    sleep(IDLE_TIMEOUT).await;
    Ok([first, second])
}

/// The answer of a node to its own query `a`.
pub(super) async fn answer(cluster: &Cluster) -> Result<Answer> {
    Ok(cluster.query("a", "").await?.all().await.remove(0).answer)
}

#[tokio::test(start_paused = true)]
async fn a_broadcast_is_confirmed_only_on_request() -> Result<()> {
    let network = MemoryNetwork::new(1);
    let [a, b] = pair(&network).await?;
    let server = Server::new(&a)?;
    let met = server.document("POST /messages?all=True", "1").await?;
    assert_eq!(["have", "sequence", "neighbors"].map(|it| &met[it]), [2, 0, 1]);
    for invalid in ["share=2", "stored", "all=maybe", "all&all", "doubt=7", "at-least=9", "%ff"] {
        assert_eq!(server.call(&format!("POST /messages?{invalid}"), "no").await?.0, 400);
    }
    assert_eq!(server.call("POST /messages?processed", "2").await?.0, 504);
    network.partition([a.address()], [b.address()]);
    let (status, open) = server.call("POST /messages?all&within_ms=500", "3").await?;
    assert!(status == 504 && open.contains(r#""have":1,"of":2"#), "{open}");
    let sent = server.document("POST /messages", "4").await?;
    assert_eq!(sent, json!({"origin": met["origin"], "sequence": 3, "neighbors": 1}));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_stream_has_the_broadcasts_and_the_changes_of_members() -> Result<()> {
    let [a, b] = pair(&MemoryNetwork::new(1)).await?;
    let server = Server::new(&a)?;
    let mut events = Stream::open(&server, "GET /events", "listening").await?;
    b.broadcast("hello").await?;
    assert_eq!(events.until("hello").await?["origin"], b.id().to_string());
    b.leave().await?;
    assert_eq!(events.until("left").await?["change"], "left");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_slow_reader_of_events_is_told_of_its_loss() -> Result<()> {
    let [a, b] = pair(&MemoryNetwork::new(1)).await?;
    let server = Server::new(&a)?;
    let mut events = Stream::open(&server, "GET /events", "listening").await?;
    // The short messages fill the buffers of the connection.
    for length in [[LONGEST_HEAD; 4].as_slice(), &[MAX_MESSAGE; 17]].concat() {
        assert_eq!(b.send(vec![b'x'; length]).await?.reach().have, 2);
    }
    assert_eq!(events.until("too slowly").await?["event"], "error");
    assert_eq!(rest(events.0).await?, "\n");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_key_lasts_while_it_is_renewed() -> Result<()> {
    let [a, b] = pair(&MemoryNetwork::new(1)).await?;
    let server = Server::new(&a)?;
    assert_eq!(server.call("PUT /kv/a?ttl_ms=0", "up").await?.0, 400);
    for _ in 0..3 {
        server.document("PUT /kv/a?ttl_ms=1500", "up").await?;
        settle().await;
        assert_eq!((b.map().get("a"), a.map().status().writes), (Some("up".into()), 1));
    }
    settle().await;
    assert_eq!(b.map().get("a"), None);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_client_answers_each_query_once_and_in_time() -> Result<()> {
    let cluster = node().await?;
    let server = Server::new(&cluster)?;
    let mut queries = Stream::open(&server, "GET /respond/a", "responding").await?;
    for (flag, expected) in [("", Answer::Value("b".into())), ("?error", Answer::Error("b".into()))]
    {
        let replies = cluster.query("a", "ping").await?;
        let reply = queries.reply_to("ping").await? + flag;
        server.document(&reply, "b").await?;
        assert_eq!(server.call(&reply, "again").await?.0, 404);
        assert_eq!(replies.all().await[0].answer, expected);
    }
    assert_eq!(answer(&cluster).await?, Answer::Silent);
    settle().await;
    assert_eq!(server.call(&queries.reply_to("query").await?, "late").await?.0, 404);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn queries_that_take_all_slots_are_still_answered() -> Result<()> {
    let cluster = node().await?;
    let (server, mut askers) = (Server::new(&cluster)?, Vec::new());
    let mut queries = Stream::open(&server, "GET /respond/a", "responding").await?;
    for _ in 0..LANE {
        askers.push(server.begin("POST /query/a", 0).await?);
    }
    settle().await;
    assert_eq!(server.call("POST /query/a", "").await?.0, 503);
    server.document(&queries.reply_to("query").await?, "b").await.map(drop)
}

#[tokio::test(start_paused = true)]
async fn open_queries_fail_at_once_with_their_client_or_its_token() -> Result<()> {
    let cluster = node().await?;
    for is_revoked in [false, true] {
        let (server, mut open) = (Server::new(&cluster)?, Vec::new());
        let queries = Stream::open(&server, "GET /respond/a", "responding").await?;
        // Send more data than the connection can buffer.
        for _ in 0..8 {
            open.push(cluster.query("a", vec![b'x'; LONGEST_HEAD]).await?);
        }
        settle().await;
        if is_revoked {
            _ = server.guard.set_tokens(Tokens::default())
        } else {
            drop(queries)
        }
        for replies in open {
            let replies = timeout(Duration::from_millis(10), replies.all()).await?;
            assert!(matches!(&replies[0].answer, Answer::Error(it) if it.contains("disconnected")));
        }
        assert_eq!(answer(&cluster).await?, Answer::NoHandler);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_client_neither_displaces_nor_removes_another_handler() -> Result<()> {
    let cluster = node().await?;
    let server = Server::new(&cluster)?;
    let mut queries = Stream::open(&server, "GET /respond/a", "responding").await?;
    assert_eq!(server.call("GET /respond/a", "").await?.0, 409);
    cluster.respond("a", |_| async { Ok("own") })?;
    queries.until("end").await?;
    drop(queries);
    assert_eq!(server.call("GET /respond/a", "").await?.0, 409);
    assert_eq!(server.call("GET /respond/a?take_over", "").await?.0, 409);
    assert_eq!(answer(&cluster).await?, Answer::Value("own".into()));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn changes_and_handlers_need_the_token() -> Result<()> {
    let cluster = node().await?;
    let server = Server::new(&cluster)?;
    server.guard.set_tokens(only("fedcba9876543210")?);
    for request in [
        "GET /respond/a",
        "POST /reply/1",
        "DELETE /kv?everything",
        "PUT /tags/a",
        "DELETE /gauges/a",
    ] {
        assert_eq!(server.call(request, "").await?.0, 401, "{request}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn tags_and_gauges_are_set_listed_and_deleted() -> Result<()> {
    let cluster = node().await?;
    let server = Server::new(&cluster)?;
    for (path, all) in [("tags", json!({"a": "1.5"})), ("gauges", json!({"a": 1.5}))] {
        assert_eq!(server.document(&format!("PUT /{path}/a"), "1.5").await?, all);
        for (name, value) in [("", "1"), ("b", "x\n"), ("b?unknown", "1"), ("b=.", "1")] {
            assert_eq!(server.call(&format!("PUT /{path}/{name}"), value).await?.0, 400, "{name}");
        }
        assert_eq!(server.document(&format!("GET /{path}"), "").await?, all);
        assert_eq!(server.document(&format!("DELETE /{path}/a"), "").await?, json!({}));
    }
    assert_eq!(server.call("PUT /gauges/a", "NaN").await?.0, 400);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_prefix_is_listed_in_pages_and_deleted() -> Result<()> {
    let cluster = node().await?;
    let server = Server::new(&cluster)?;
    server.document("POST /import", "a=0\nk1=1\nk2=2\nk3=3\nk4=4\nz=5").await?;
    for (parameters, expected) in [
        ("limit=2", json!([["k1", "k2"], true, "k2"])),
        ("limit=2&after=k2", json!([["k3", "k4"], false, null])),
        ("limit=0&after=k2", json!([[], true, "k2"])),
        ("limit=1&after=a&preview", json!([["k1"], true, "k1"])),
        ("after=k30", json!([["k4"], null, null])),
    ] {
        let page = server.document(&format!("GET /kv?prefix=k&{parameters}"), "").await?;
        let keys =
            Vec::from_iter(page["items"].as_array().ok_or("no items")?.iter().map(|it| &it["key"]));
        assert_eq!(json!([keys, page["more"], page["next"]]), expected, "{parameters}");
    }
    for invalid in ["", "prefix=", "all", "prefix=k&everything", "prefix=k&limit=1"] {
        assert_eq!(server.call(&format!("DELETE /kv?{invalid}"), "").await?.0, 400, "{invalid}");
    }
    assert_eq!(server.document("DELETE /kv?prefix=k&all", "").await?["writes"], 4);
    assert_eq!(server.document("DELETE /kv?everything", "").await?["writes"], 2);
    Ok(())
}
