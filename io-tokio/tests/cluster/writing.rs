//! What a write to the map promises when it returns.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use rumormill_tokio::cluster::map::WriteError;
use rumormill_tokio::cluster::testing::Link;
use rumormill_tokio::cluster::{All, Cluster, Live, MemoryNetwork, NotReady, Outcome, Recipients};
use tempfile::tempdir;
use tokio::task::{JoinSet, yield_now};
use tokio::time::{Instant, sleep};

use crate::map::until_all_have;
use crate::support::{Result, cluster, config, millis, node, secs, until};

#[tokio::test(start_paused = true)]
async fn a_plain_write_survives_a_crash_right_after_it() -> Result {
    let network = MemoryNetwork::new(1);
    let [seed] = cluster(&network).await?;
    for job in 0..20 {
        let writer = node(&network).seed(seed.address()).join().await?;
        network.set_link(writer.address(), Link::default().loss(0.2));
        writer.map().put(job.to_string(), "done").await?;
        writer.abort().await;
        assert_eq!(seed.map().status().keys, job + 1);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn crashed_members_hardly_delay_a_plain_write() -> Result {
    let network = MemoryNetwork::new(2);
    let [writer, others @ .., _survivor] = &cluster::<10>(&network).await?;
    writer.map().put("a", "1").await?;
    for other in others {
        other.abort().await;
        let begun = Instant::now();
        writer.map().put("a", "2").await?;
        assert!(begun.elapsed() < millis(100), "{:?}", begun.elapsed());
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn writes_that_are_awaited_together_share_their_acknowledgements() -> Result {
    let nodes: [_; 10] = cluster(&MemoryNetwork::new(3)).await?;
    let map = nodes[0].map();
    map.put("first", "1").await?;
    let sent = || nodes.iter().map(|it| it.metrics().counters.outgoing.sent).sum::<u64>();
    let before = sent();
    let writes =
        JoinSet::from_iter((0..200).map(|key| map.put(key.to_string(), "1").into_future()));
    assert!(writes.join_all().await.iter().all(|it| it.is_ok()));
    assert!(sent() - before < 200, "{} datagrams", sent() - before);
    Ok(())
}

/// Without latency, only a timer makes time pass.
#[tokio::test(start_paused = true)]
async fn awaited_writes_wait_for_no_timer() -> Result {
    let network = MemoryNetwork::new(3);
    let [a, _b, _c] = &cluster(&network).await?;
    let map = a.map();
    map.put("first", "1").confirmed_by(All).await?.into_result()?;
    network.set_latency(Duration::ZERO, Duration::ZERO);
    sleep(secs(1)).await;
    let begun = Instant::now();
    for _ in 0..10 {
        map.put("plain", "1").await?;
        map.put("confirmed", "1").confirmed_by(All).await?.into_result()?;
        map.put("local", "1").local().await?;
        let (one, other) = tokio::join!(map.put("one", "1"), map.delete("other"));
        one.and(other)?;
    }
    assert_eq!(begun.elapsed(), Duration::ZERO);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn plain_writes_form_a_batch_while_an_acknowledgement_is_awaited() -> Result {
    let [a, b, c] = &cluster(&MemoryNetwork::new(3)).await?;
    a.map().put("first", "1").confirmed_by(All).await?.into_result()?;
    let received = || [b, c].map(|it| it.metrics().counters.incoming.accepted);
    let before = received();
    let mut writes = JoinSet::new();
    for key in 0..50 {
        writes.spawn(a.map().put(key.to_string(), "1").into_future());
        yield_now().await;
    }
    assert!(writes.join_all().await.iter().all(|it| it.is_ok()));
    let after = received();
    let at_bystander = (after[0] - before[0]).min(after[1] - before[1]);
    assert!(at_bystander < 10, "{at_bystander} datagrams");
    Ok(())
}

/// So many writes travel down a tree of relays.
#[tokio::test(start_paused = true)]
async fn a_plain_write_of_a_busy_writer_takes_one_round_trip() -> Result {
    let network = MemoryNetwork::new(3);
    let nodes: [_; 16] = cluster(&network).await?;
    network.set_latency(millis(1), Duration::ZERO);
    sleep(secs(30)).await;
    for writer in &nodes[..4] {
        writer.map().put("large", vec![0; 40_000]).confirmed_by(All).await?.into_result()?;
        let begun = Instant::now();
        for _ in 0..20 {
            writer.map().put("small", "1").await?;
        }
        assert!(begun.elapsed() < 20 * millis(2) + millis(5), "{:?}", begun.elapsed());
    }
    assert!(nodes.iter().any(|it| it.metrics().writes_relayed > 0));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn blocked_writes_sleep_until_their_turn() -> Result {
    const WRITES: usize = 3000;
    let network = MemoryNetwork::new(3);
    let a = node(&network).config(config(|it| it.limits.confirmations = 100)).join().await?;
    let _b = node(&network).seed(a.address()).join().await?;
    a.map().put("first", "1").confirmed_by(All).await?.into_result()?;
    let polls = Arc::new(AtomicUsize::new(0));
    let write = |key: usize| {
        let mut write = a.map().put(key.to_string(), "1").confirmed_by(All).into_future();
        let polls = Arc::clone(&polls);
        poll_fn(move |cx| {
            polls.fetch_add(1, Relaxed);
            write.as_mut().poll(cx)
        })
    };
    for outcome in JoinSet::from_iter((0..WRITES).map(write)).join_all().await {
        outcome?.into_result()?;
    }
    assert!(polls.load(Relaxed) < 6 * WRITES, "{polls:?} polls");
    Ok(())
}

/// The earlier writes take 16 s.
#[tokio::test(start_paused = true)]
async fn a_plain_write_waits_as_long_as_earlier_writes_arrive() -> Result {
    let network = MemoryNetwork::new(4);
    let [a, b] = cluster(&network).await?;
    network.set_link(a.address(), Link::default().rate(200_000));
    for key in 0..400 {
        a.map().put(key.to_string(), vec![0; 1000]).local().await?;
    }
    a.map().put("last", "1").await?;
    assert_eq!(b.map().status().keys, 401);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_cut_off_makes_the_write_and_fails() -> Result {
    let network = MemoryNetwork::new(5);
    let [a, b, c] = cluster(&network).await?;
    network.partition([a.address()], [b.address(), c.address()]);
    for (key, longest) in [("unnoticed", secs(10)), ("isolated", millis(1))] {
        let begun = Instant::now();
        assert!(a.map().put(key, "1").await.is_err_and(|it| it.may_have_been_made()));
        assert!(begun.elapsed() <= longest, "{key}");
        until(|| a.readiness() == Err(NotReady::Isolated)).await;
    }
    a.map().put("local", "1").local().await?;
    network.heal();
    until_all_have(&[&b, &c], &[("unnoticed", "1"), ("isolated", "1"), ("local", "1")]).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_that_has_never_joined_writes_only_to_a_disk() -> Result {
    let stray = node(&MemoryNetwork::new(6)).seed("127.0.0.1:9");
    let in_memory = stray.clone().start().await?;
    assert_eq!(in_memory.map().put("a", "1").await, Err(WriteError::NotJoined(NotReady::Joining)));
    assert_eq!(in_memory.map().get("a"), None);

    let directory = tempdir()?;
    let durable = stray.data_dir(directory.path());
    let first = durable.clone().start().await?;
    first.map().put("a", "1").await?;
    first.abort().await;
    assert_eq!(durable.start().await?.map().get("a"), Some("1".into()));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_write_waits_for_the_join() -> Result {
    let network = MemoryNetwork::new(7);
    let [seed] = cluster(&network).await?;
    let new = node(&network).seed(seed.address()).start().await?;
    new.map().put("a", "1").await?;
    assert_eq!(seed.map().get("a"), Some("1".into()));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_rightly_alone_writes_at_once() -> Result {
    let network = MemoryNetwork::new(8);
    let write = async |node: &Cluster| {
        let begun = Instant::now();
        node.map().put("a", "1").await.map(|()| assert!(begun.elapsed().is_zero()))
    };
    let founder = node(&network).config(config(|it| it.expected_size = Some(3))).start().await?;
    write(&founder).await?;

    let [first, last] = cluster(&network).await?;
    first.leave().await?;
    write(&last).await?;

    let single = node(&network).config(config(|it| it.expected_size = Some(1))).join().await?;
    node(&network).seed(single.address()).join().await?.abort().await;
    until(|| single.diagnostics().links().is_empty()).await;
    Ok(write(&single).await?)
}

#[tokio::test(start_paused = true)]
async fn a_confirmed_write_of_a_new_member_wins_over_a_clock_that_is_ahead() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b] = cluster(&network).await?;
    network.set_clock_offset(a.address(), 30_000);
    assert!(matches!(a.map().put("access", "old").confirmed_by(All).await?, Outcome::Met(_)));
    let new = node(&network).seed(b.address()).start().await?;
    assert!(matches!(new.map().put("access", "new").confirmed_by(All).await?, Outcome::Met(_)));
    until_all_have(&[&a, &b, &new], &[("access", "new")]).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_confirmed_write_after_an_outage_wins_over_a_clock_that_is_ahead() -> Result {
    let network = MemoryNetwork::new(2);
    let [a, b, c] = cluster(&network).await?;
    network.set_clock_offset(a.address(), 30_000);
    network.partition([b.address()], [a.address(), c.address()]);
    sleep(secs(12)).await;
    let old = a.map().put("access", "old").confirmed_by(Recipients::live()).await?;
    assert!(matches!(old, Outcome::Met(_)));
    network.heal();
    assert!(matches!(b.map().delete("access").confirmed_by(All).await?, Outcome::Met(_)));
    until_all_have(&[&a, &b, &c], &[]).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_options_of_a_write_come_in_any_order() -> Result {
    let [a, b, c] = cluster(&MemoryNetwork::new(1)).await?;
    let put = |key| a.map().put(key, "1");
    put("ephemeral").confirmed_by(Live).ephemeral().await?.into_result()?;
    put("leased").trust_member_list().ttl(secs(1)).await?.into_result()?;
    assert_eq!(b.map().item("ephemeral").and_then(|it| it.owner()), Some(a.id()));
    sleep(secs(2)).await;
    assert_eq!(b.map().get("leased"), None);

    c.abort().await;
    assert!(put("two").at_least(2).await?.is_met());
    assert!(put("half").share(0.5).await?.is_met());
    let begun = Instant::now();
    let outcome = put("all").timeout(millis(300)).confirmed_by(All).await?;
    assert!(outcome.into_result().is_err_and(|it| it.reach().have == 2));
    assert!(begun.elapsed() < secs(1), "{:?}", begun.elapsed());
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_timeout_limits_a_plain_write() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b] = cluster(&network).await?;
    b.abort().await;
    let unjoined = node(&network).seed(b.address()).start().await?;
    for (node, is_made) in [(&a, true), (&unjoined, false)] {
        let begun = Instant::now();
        let error =
            node.map().put("a", "1").timeout(millis(300)).await.expect_err("nobody answers");
        assert_eq!((begun.elapsed(), error.may_have_been_made()), (millis(300), is_made));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_error_of_a_write_keeps_its_advice_out_of_its_text() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b] = cluster(&network).await?;
    b.abort().await;
    let unjoined = node(&network).seed(b.address()).start().await?;
    sleep(secs(60)).await;
    for (result, advice) in [
        (a.map().put("a", "1").confirmed_by(Live).await.map(drop), "`trust_member_list`"),
        (a.map().put("", "1").await, "give at least one character"),
        (unjoined.map().put("a", "1").await, "check firewalls"),
    ] {
        let error = result.expect_err(advice);
        assert!(!error.to_string().contains(';'), "{error}");
        assert!(error.advice().is_some_and(|it| it.contains(advice)), "{error:?}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_write_is_stamped_by_the_clock_of_its_node() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b] = cluster(&network).await?;
    network.set_clock_offset(a.address(), 2000);
    sleep(secs(5)).await;
    a.map().put("a", "1").local().await?;
    assert_eq!(a.map().item("a").map(|it| it.timestamp()), Some(a.now()));
    assert_eq!(a.now(), b.now() + secs(2));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_typed_value_is_watched_under_exactly_its_key() -> Result {
    let [node] = cluster(&MemoryNetwork::new(1)).await?;
    let map = node.map();
    let limit = map.value::<u32>("limit");
    map.put("limit-v2", "1").await?;
    let mut early = limit.watch();
    assert!(matches!(early.try_next(), Some(Ok(None))));
    map.put("limit-v3", "1").await?;
    assert!(early.try_next().is_none());

    limit.set(&2).await?;
    limit.set(&3).await?;
    assert_eq!(limit.get()?, Some(3));
    for watch in [&mut early, &mut limit.watch()] {
        assert!(matches!(watch.try_next(), Some(Ok(Some(3)))));
        assert!(watch.try_next().is_none());
    }
    map.put("limit", "high").await?;
    assert!(matches!(early.try_next(), Some(Err(_))));
    limit.delete().await?;
    assert!(matches!(early.try_next(), Some(Ok(None))));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_value_is_not_reported_absent_before_the_first_copy() -> Result {
    let network = MemoryNetwork::new(1);
    let [founder] = cluster(&network).await?;
    founder.map().value("limit").set(&7).await?;
    let joiner = Cluster::builder().network(&network).seed(founder.address()).start().await?;
    let mut present = joiner.map().value::<u32>("limit").watch();
    let mut absent = joiner.map().value::<u32>("other").watch();
    assert!(present.try_next().is_none() && absent.try_next().is_none());
    assert!(matches!(present.next().await, Some(Ok(Some(7)))));
    assert!(matches!(absent.next().await, Some(Ok(None))));
    Ok(())
}
