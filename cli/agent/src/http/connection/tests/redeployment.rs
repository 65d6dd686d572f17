//! Tests of HTTP clients during a redeployment: a new client replaces an old one, a client's host
//! vanishes, or a reply reaches the wrong node.

use rumormill_tokio::cluster::queries::Answer;

use super::participants::{Stream, answer, pair};
use super::*;

/// Checks that a new query `a` reaches this stream, and that its reply arrives.
async fn assert_answers(server: &Server, stream: &mut Stream) -> Result<()> {
    let replies = server.service.cluster.query("a", "fresh").await?;
    server.document(&stream.reply_to("fresh").await?, "b").await?;
    assert_eq!(replies.all().await[0].answer, Answer::Value("b".into()));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_new_responder_takes_over_while_the_old_one_finishes() -> Result<()> {
    let cluster = node().await?;
    let server = Server::new(&cluster)?;
    let mut old = Stream::open(&server, "GET /respond/a?take_over", "responding").await?;
    let open = cluster.query("a", "early").await?;
    let reply = old.reply_to("early").await?;
    let (status, reason) = server.call("GET /respond/a", "").await?;
    assert!(status == 409 && reason.contains("take_over"), "{reason}");

    let mut new = Stream::open(&server, "GET /respond/a?take_over", "responding").await?;
    assert_answers(&server, &mut new).await?;
    assert!(timeout(LINGER, old.until("event")).await.is_err());
    server.document(&reply, "late").await?;
    assert_eq!(open.all().await[0].answer, Answer::Value("late".into()));
    assert_eq!(
        timeout(LINGER, old.until("event")).await??,
        json!({"event": "end", "replaced": true})
    );

    drop(old);
    settle().await;
    assert_answers(&server, &mut new).await?;
    drop(new);
    settle().await;
    assert_eq!(answer(&cluster).await?, Answer::NoHandler);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_unreachable_responder_keeps_its_name_only_until_another_asks_for_it() -> Result<()> {
    let cluster = node().await?;
    let mut server = Server::new(&cluster)?;
    let mut old = Stream::open(&server, "GET /respond/a", "responding").await?;
    let host = mem::replace(&mut server.client, Client::new(CLIENT)).is_reachable;
    host.send(false)?;
    assert!(matches!(answer(&cluster).await?, Answer::Error(it) if it.contains("unreachable")));
    host.send(true)?;
    assert_answers(&server, &mut old).await?;
    assert_eq!(server.call("GET /respond/a", "").await?.0, 409);

    host.send(false)?;
    let mut new = Stream::open(&server, "GET /respond/a", "responding").await?;
    assert_eq!(old.until("event").await?["replaced"], true);
    assert_eq!(server.call("GET /respond/a", "").await?.0, 409);
    assert_answers(&server, &mut new).await
}

#[tokio::test(start_paused = true)]
async fn an_unreachable_subscriber_confirms_nothing_and_misses_nothing() -> Result<()> {
    let [a, b] = pair(&MemoryNetwork::new(1)).await?;
    let (server, publisher) = (Server::new(&a)?, Server::new(&b)?);
    let mut messages = Stream::open(&server, "GET /subscribe/*", "subscribed").await?;
    let _other_subscriber = a.subscribe("b").await?;
    // The stream is stuck behind these messages, as it is when its host has vanished.
    for _ in 0..8 {
        b.publish("a", "x".repeat(LONGEST_HEAD)).await?;
    }
    let cases = [(false, "a", 504), (false, "b", 200), (true, "a", 200)];
    for (is_reachable, topic, status) in cases {
        server.client.is_reachable.send(is_reachable)?;
        settle().await;
        assert_eq!(publisher.call(&format!("POST /publish/{topic}?all"), "order").await?.0, status);
    }
    for (_, topic, _) in cases {
        assert_eq!(messages.until("order").await?["topic"], topic);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_reply_to_the_wrong_node_names_the_right_one() -> Result<()> {
    let [a, b] = pair(&MemoryNetwork::new(1)).await?;
    let (right, wrong) = (Server::new(&a)?, Server::new(&b)?);
    let mut queries = Stream::open(&right, "GET /respond/a", "responding").await?;
    let mut others = Stream::open(&wrong, "GET /respond/a", "responding").await?;
    let _replies = a.query("a", "ping").await?;
    let (reply, _also_open) = (queries.reply_to("ping").await?, others.reply_to("ping").await?);
    let (status, reason) = wrong.call(&reply, "b").await?;
    assert!(
        status == 404 && reason.contains(&format!("another node, {}", a.address())),
        "{reason}"
    );
    right.document(&reply, "b").await?;
    for (request, cause) in
        [(&reply[..], "is answered"), ("POST /reply/7-1", "restart"), ("POST /reply/x", "no such")]
    {
        assert!(right.call(request, "b").await?.1.contains(cause), "{request}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_subscription_is_refused_before_the_join_but_outwaits_a_silent_member() -> Result<()> {
    let network = MemoryNetwork::new(1);
    let [a, b] = pair(&network).await?;
    network.partition([a.address()], [b.address()]);
    Stream::open(&Server::new(&a)?, "GET /subscribe/a", "subscribed").await?;

    let unjoined = Cluster::builder().network(&network).seed("192.0.2.9:1").start().await?;
    let client = begin(&unjoined, "GET /subscribe/a", 0).await?;
    let response = timeout(IDLE_TIMEOUT * 2, rest(client)).await??;
    for part in ["HTTP/1.0 503", "retry-after: 1\r\n", "does not reach its cluster"] {
        assert!(response.contains(part), "{response}");
    }
    assert_eq!(unjoined.metrics().subscriptions, 0);
    Ok(())
}
