//! Leaving the cluster, and stopping a node.

use rumormill_tokio::cluster::queries::Answer;
use rumormill_tokio::cluster::{
    All, Event, LeaveError, MemberState, MemoryNetwork, NotReady, Outcome, Recipients, SendError,
    Unconfirmed,
};
use tokio::time::{Instant, sleep};

use crate::support::*;

#[track_caller]
fn lost_messages(left: std::result::Result<(), LeaveError>) -> Unconfirmed {
    let error = left.expect_err("a member lacks messages");
    error.at_risk().messages.clone().expect("the error lists them")
}

#[tokio::test(start_paused = true)]
async fn leaving_flushes_first() -> Result {
    for seed in 0..10 {
        let network = MemoryNetwork::new(seed);
        let [a, b, c] = cluster(&network).await?;
        network.set_loss(0.02 * seed as f64);
        for _ in 0..100 {
            c.broadcast(vec![0; 100]).await?;
        }
        c.leave().await?;
        for node in [&a, &b] {
            assert_eq!(arrivals(&mut node.events(), 100).await, [true; 100]);
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_error_names_the_unconfirmed_messages() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b] = cluster(&network).await?;
    a.broadcast("arrives").await?;
    until(|| a.metrics().unconfirmed == 0).await;
    network.partition([a.address()], [b.address()]);
    a.broadcast("lost").await?;
    a.broadcast("lost").await?;
    let error = lost_messages(a.leave().await);
    assert_eq!((error.first, error.last, b.metrics().delivered), (1, 2, 1));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_last_handle_leaves_in_the_background() -> Result {
    let [a, b] = cluster(&MemoryNetwork::new(1)).await?;
    let mut events = a.events();
    drop(b.clone());
    b.broadcast("bye").await?;
    drop(b);
    assert_eq!(message(&mut events).await.1, "bye");
    let left = events.next().await;
    assert!(matches!(left, Some(Event::Left(b)) if b.state() == MemberState::Left));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn nothing_waits_for_a_stopped_node_and_its_address_is_free() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, _b] = cluster(&network).await?;
    let (mut events, mut search) = (a.events(), a.search("x")?);
    let sent = a.send("x").start().await?;
    a.abort().await;
    assert!(matches!(sent.outcome().await, Outcome::Open(_)));
    assert!(matches!(events.next().await, Some(Event::Joined(_))));
    assert_eq!((events.next().await, search.next().await), (None, None));
    assert_eq!(a.broadcast("x").await, Err(SendError::Closed));
    assert_eq!(a.ready().await, Err(NotReady::Closed));
    assert!(node(&network).bind(a.address()).join().await?.id() > a.id());
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_copy_at_a_member_that_leaves_too_is_no_flush() -> Result {
    let [a, b, slow] = cluster(&MemoryNetwork::new(1)).await?;
    let _unread = slow.events();
    for sender in [&a, &b] {
        for _ in 0..3000 {
            sender.broadcast(vec![0; 1000]).await?;
        }
    }
    let errors = <[_; 2]>::from(tokio::join!(a.leave(), b.leave()));
    let errors = errors.map(lost_messages);
    assert_eq!(errors[0].first + errors[1].first, slow.metrics().delivered);
    for error in errors {
        assert!(error.last == 2999 && error.to_string().contains("(n2) has not confirmed"));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_flush_does_not_wait_for_a_member_that_joined_after_the_last_message() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b] = cluster(&network).await?;
    a.broadcast("early").await?;
    let late = node(&network).seed(b.address()).join().await?;
    until(|| a.members().len() == 3).await;
    network.partition([late.address()], [a.address()]);
    Ok(a.leave_within(secs(1)).await?)
}

#[tokio::test(start_paused = true)]
async fn a_copy_at_a_node_that_has_not_joined_is_no_flush() -> Result {
    let network = MemoryNetwork::new(1);
    let stranded = node(&network).seed("127.0.0.1:7101").start().await?;
    let sender = node(&network).seed(stranded.address()).start().await?;
    sender.broadcast("x").await?;
    until(|| stranded.metrics().delivered == 1).await;
    let error = lost_messages(sender.leave().await);
    assert_eq!((error.first, error.last), (0, 0));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_flush_finishes_the_join() -> Result {
    let network = MemoryNetwork::new(1);
    let stranded = node(&network).seed("127.0.0.1:7101").start().await?;
    let sender = node(&network).seed(stranded.address()).start().await?;
    sender.broadcast("x").await?;
    until(|| stranded.metrics().delivered == 1).await;
    let (left, founder) =
        tokio::join!(sender.leave(), node(&network).bind("127.0.0.1:7101").join());
    left?;
    assert_eq!(founder?.metrics().delivered, 1);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_last_member_is_a_cluster_of_one_that_looks_for_its_seeds() -> Result {
    let network = MemoryNetwork::new(1);
    let [seed, other, last] = cluster(&network).await?;
    seed.leave().await?;
    other.leave().await?;
    sleep(secs(60)).await;
    assert_eq!(last.readiness(), Ok(()));
    assert!(matches!(last.send("x").await?, Outcome::Met(reach) if reach.of == 1));

    let seed = node(&network).bind(seed.address()).join().await?;
    assert_eq!(seed.send("x").await?.reach().have, 2);
    seed.abort().await;
    until(|| last.readiness() == Err(NotReady::Isolated)).await;
    assert_eq!(last.send("x").await, Err(SendError::NotJoined));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_departure_decides_a_confirmation_early_and_a_failure_does_not() -> Result {
    for (leaves, seconds) in [(true, 0), (false, 30)] {
        let network = MemoryNetwork::new(1);
        let [a, b, c] = cluster(&network).await?;
        let _subscription = c.subscribe("t").await?;
        assert_eq!(a.publish("t", "x").confirmed_by(All).await?.reach().have, 1);
        [&a, &b].iter().for_each(|node| network.block(node.address(), c.address()));
        let (start, timeout) = (Instant::now(), secs(30) + secs(1) / 2);
        let judge = |outcome| {
            assert!(matches!(outcome, Outcome::Missed(it) if it.silent == [c.id()]));
            assert_eq!(start.elapsed().as_secs(), seconds);
        };
        tokio::join!(
            async { judge(a.send("x").timeout(timeout).await.expect("sent")) },
            async {
                judge(
                    a.map()
                        .put("k", "v")
                        .confirmed_by(All)
                        .timeout(timeout)
                        .await
                        .expect("written"),
                )
            },
            async {
                judge(
                    a.publish("t", "x")
                        .confirmed_by(All)
                        .timeout(timeout)
                        .await
                        .expect("published"),
                )
            },
            async {
                if leaves { c.leave().await.expect("nothing to flush") } else { c.abort().await }
            },
        );
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_acknowledgement_that_a_departure_overtakes_still_counts() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b] = cluster(&network).await?;
    let sent = a.send("x").processed().start().await?;
    sleep(secs(1) / 10).await;
    network.set_latency(secs(3) / 10, secs(0));
    b.acknowledge(a.id(), sent.number());
    sleep(secs(1) / 50).await;
    network.set_latency(secs(0), secs(0));
    b.leave().await?;
    until(|| a.member(b.id()).is_some_and(|it| !it.is_live())).await;
    assert_eq!(sent.reach().have, 1);
    assert!(matches!(sent.outcome().await, Outcome::Met(_)));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn accepted_queries_are_answered_before_leaving_and_new_ones_are_refused() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b] = cluster(&network).await?;
    network.set_latency(secs(1) / 100, secs(1) / 50);
    b.respond("echo", |query| async move {
        sleep(secs(3)).await;
        Ok(query.payload)
    })?;
    let ask = |length| a.query("echo", vec![7; length]).to(Recipients::member("n1"));
    let mut accepted = Vec::new();
    for length in [1, 20_000].repeat(10) {
        accepted.push((length, ask(length).await?));
    }
    until(|| b.metrics().queries_received == 20).await;
    let leaving = tokio::spawn(async move { b.leave().await });
    let refused = ask(1).await?.all().await;
    assert!(matches!(&refused[0].answer, Answer::Error(why) if why.contains("is leaving")));
    for (length, replies) in accepted {
        assert_eq!(replies.all().await[0].answer, Answer::Value(vec![7; length].into()));
    }
    Ok(tokio::time::timeout(secs(1), leaving).await???)
}

#[test]
fn a_publication_is_open_if_the_runtime_of_its_node_ends() -> Result {
    let (publishing, _kept) = paused_runtime()?.block_on(async {
        let network = MemoryNetwork::new(1);
        let [a, b] = cluster(&network).await?;
        let subscription = b.subscribe("t").await?;
        assert_eq!(a.publish("t", "x").confirmed_by(All).await?.reach().have, 1);
        network.block(b.address(), a.address());
        let mut publishing = a.publish("t", "x").confirmed_by(All).into_future();
        assert!(tokio::time::timeout(secs(1), &mut publishing).await.is_err());
        Result::Ok((publishing, (b, subscription)))
    })?;
    assert!(matches!(paused_runtime()?.block_on(publishing)?, Outcome::Open(_)));
    Ok(())
}

/// After the short outage, the node still lists the others as live.
#[tokio::test(start_paused = true)]
async fn the_error_lists_the_writes_and_publications_of_a_node_that_is_cut_off() -> Result {
    for outage in [secs(1), secs(20)] {
        let network = MemoryNetwork::new(1);
        let [a, b, c] = cluster(&network).await?;
        let _orders = b.subscribe("orders").await?;
        network.partition([a.address()], [b.address(), c.address()]);
        sleep(outage).await;
        a.map().put("order", "pizza").local().await?;
        a.publish("orders", "pizza").await?;
        let error = a.leave().await.expect_err("nothing has arrived");
        assert!(error.at_risk().writes.is_some());
        assert!(error.at_risk().publications.iter().map(|it| it.id()).eq([b.id()]), "{error}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_crashed_member_costs_no_write_and_a_failed_subscriber_no_error() -> Result {
    let [a, b, _c, crashed] = cluster(&MemoryNetwork::new(1)).await?;
    let _orders = crashed.subscribe("orders").await?;
    crashed.abort().await;
    a.map().put("order", "pizza").local().await?;
    a.leave_within(secs(1)).await?;
    until(|| b.member(crashed.id()).is_some_and(|it| !it.is_live())).await;
    b.publish("orders", "pizza").await?;
    Ok(b.leave().await?)
}

#[tokio::test(start_paused = true)]
async fn an_ephemeral_entry_is_no_loss() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b] = cluster(&network).await?;
    a.map().put("order", "pizza").await?;
    network.partition([a.address()], [b.address()]);
    a.map().put("service", "up").ephemeral().await?;
    Ok(a.leave().await?)
}

#[tokio::test(start_paused = true)]
async fn an_orderly_shutdown_has_no_error() -> Result {
    for (seed, gap) in (0..).zip([0, 1, 3, 100, 5000]) {
        let nodes: [_; 3] = cluster(&MemoryNetwork::new(seed)).await?;
        let stop = async |index: usize| -> Result {
            let _orders = nodes[index].subscribe("orders").await?;
            sleep(millis(gap) * index as u32).await;
            nodes[index].map().put(index.to_string(), "1").local().await?;
            nodes[index].publish("orders", "pizza").await?;
            Ok(nodes[index].leave().await?)
        };
        tokio::try_join!(stop(0), stop(1), stop(2))?;
    }
    Ok(())
}
