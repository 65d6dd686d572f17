//! Queries, and statistics of gauges.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::task::{Context, Waker};

use bytes::Bytes;
use rumormill_tokio::cluster::queries::{Answer, CallError, PendingQuery};
use rumormill_tokio::cluster::{
    MAX_MESSAGE, MemoryNetwork, OverlayConfig, Recipients, SendError, ServiceError, tag,
};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

use crate::support::*;

/// The answers to a query, ordered by member name.
async fn answers(query: PendingQuery) -> Result<Vec<Answer>> {
    let mut replies = query.await?.all().await;
    replies.sort_by(|one, other| one.from.name().cmp(other.from.name()));
    Ok(replies.into_iter().map(|reply| reply.answer).collect())
}

#[tokio::test(start_paused = true)]
async fn a_query_tells_a_reply_from_an_error_a_missing_handler_and_silence() -> Result {
    let [a, b, c, d, e, f] = cluster(&MemoryNetwork::new(1)).await?;
    a.respond("echo", |query| async { Ok(query.payload) })?;
    b.respond("echo", |_| async { Err::<Bytes, _>("é".repeat(600).into()) })?;
    c.respond("other", |_| async { Ok("") })?;
    d.abort().await;
    e.respond("echo", |query| async move { Ok([""][query.payload.len()]) })?;
    f.respond("echo", |_| async { Ok(vec![0; MAX_MESSAGE + 1]) })?;
    let expected = [
        Answer::Value("hi".into()),
        Answer::Error("é".repeat(512)),
        Answer::NoHandler,
        Answer::Silent,
        Answer::Error("the handler has panicked".into()),
        Answer::Error("the reply has 1048577 bytes; at most 1048576 are allowed".into()),
    ];
    assert_eq!(answers(a.query("echo", "hi").timeout(secs(1))).await?, expected);

    until(|| a.member(d.id()).is_some_and(|member| !member.is_live())).await;
    let begun = Instant::now();
    assert_eq!(answers(a.query("echo", "hi")).await?, expected);
    assert!(begun.elapsed() < secs(1), "a failed member is not waited for");
    a.stop_responding("echo");
    assert_eq!(
        answers(b.query("echo", "").to(Recipients::member("n0"))).await?,
        [Answer::NoHandler]
    );
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_query_goes_only_to_its_recipients() -> Result {
    let [a, b, c] = cluster(&MemoryNetwork::new(2)).await?;
    c.set_tag("role", "web")?;
    for node in [&b, &c] {
        node.respond("name", |query| async move { Ok(query.from.name().to_owned()) })?;
    }
    until(|| a.member(c.id()).is_some_and(|member| member.tag("role").is_some())).await;
    let by_address = Recipients::from(&a.member(c.id()).expect("it is listed"));
    for to in [tag("role", "web"), Recipients::member("n2"), by_address] {
        assert_eq!(answers(a.query("name", "").to(to)).await?, [Answer::Value("n0".into())]);
    }
    assert_eq!((b.metrics().queries_received, c.metrics().queries_received), (0, 3));
    let unmatched = a.query("name", "").to(tag("role", "db")).await;
    assert_eq!(unmatched.err(), Some(ServiceError::Members(SendError::NoRecipients)));
    assert_eq!((c.remove_tag("role"), c.remove_tag("role")), (Some("web".into()), None));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn queries_that_wait_for_crashed_members_leave_slots_for_others() -> Result {
    let [a, _b, c, d] = cluster(&MemoryNetwork::new(1)).await?;
    let mut open = Vec::new();
    for (crashed, name, total) in [(c, "n2", 1024), (d, "n3", 1536)] {
        crashed.abort().await;
        let ask = || a.query("any", "").to(Recipients::member(name));
        while let Ok(replies) = timeout(secs(1) / 100, ask()).await {
            open.push(replies?);
        }
        assert_eq!(open.len(), total);
        let healthy = a.query("any", "").to(Recipients::member("n1")).timeout(secs(1) / 10);
        assert_eq!(answers(healthy).await?, [Answer::NoHandler]);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn long_replies_of_a_crashed_member_do_not_hold_up_those_of_others() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b, c] = cluster(&network).await?;
    network.set_latency(secs(1) / 100, secs(0));
    b.respond("long", |_| async { Ok(vec![0; 10_000]) })?;
    c.respond("long", |_| async { Ok(vec![0; MAX_MESSAGE]) })?;
    let mut open = Vec::new();
    for _ in 0..8 {
        open.push(a.query("long", "").to(Recipients::member("n2")).await?);
    }
    // The offers have arrived, and the beginning of the first reply.
    sleep(secs(1) / 15).await;
    assert_eq!(c.metrics().queries_received, 8);
    c.abort().await;
    let healthy = a.query("long", "").to(Recipients::member("n1")).timeout(secs(1) / 5);
    assert!(matches!(answers(healthy).await?[..], [Answer::Value(_)]));
    assert_eq!(open.remove(0).all().await[0].answer, Answer::Silent);
    Ok(())
}

/// The paths give up during the partition, so the query itself has to repair that.
#[tokio::test(start_paused = true)]
async fn long_replies_survive_loss_and_a_partition_and_each_handler_runs_once() -> Result {
    let (network, runs) = (MemoryNetwork::new(3), Arc::new(AtomicUsize::new(0)));
    let builder = node(&network).config(config(|it| it.probe_interval = Some(secs(10))));
    let asker = builder.clone().name("a").join().await?;
    let mut members = Vec::new();
    for name in ["b", "c", "d"] {
        let (member, runs) =
            (builder.clone().name(name).seed(asker.address()).join().await?, Arc::clone(&runs));
        member.respond("long", move |_| {
            runs.fetch_add(1, Relaxed);
            async { Ok(vec![7; MAX_MESSAGE]) }
        })?;
        members.push(member);
    }
    network.set_loss(0.05);
    network.partition([asker.address()], [members[0].address()]);
    let faults = async {
        sleep(secs(1) / 100).await;
        network.partition([asker.address()], [members[1].address()]);
        sleep(secs(9)).await;
        network.heal();
    };
    let (answers, ()) = tokio::join!(answers(asker.query("long", "").timeout(secs(30))), faults);
    assert!(answers?[1..].iter().all(|it| *it == Answer::Value(vec![7; MAX_MESSAGE].into())));
    assert_eq!(runs.load(Relaxed), 3);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_slow_query_outlasts_many_others_and_an_abandoned_handler_is_cancelled() -> Result {
    let [a, b] = cluster(&MemoryNetwork::new(4)).await?;
    let (running, mut cancelled) = mpsc::channel::<()>(1);
    b.respond("sleep", move |query| {
        let running = running.clone();
        async move {
            sleep(secs(query.payload.len() as u64 * 100)).await;
            drop(running);
            Ok("")
        }
    })?;
    let ask = |payload| a.query("sleep", payload).to(Recipients::member("n1")).timeout(secs(150));
    let mut slow = ask("x").await?;
    for _ in 0..1100 {
        assert_eq!(answers(ask("")).await?, [Answer::Value("".into())]);
    }
    assert_eq!(slow.next().await.map(|reply| reply.answer), Some(Answer::Value("".into())));

    let begun = Instant::now();
    assert_eq!(answers(ask("xxx")).await?, [Answer::Silent]);
    b.stop_responding("sleep");
    assert!(cancelled.recv().await.is_none() && begun.elapsed() < secs(151));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn dropped_calls_free_their_slots_at_once() -> Result {
    let [a, b] = cluster(&MemoryNetwork::new(4)).await?;
    b.respond("echo", |query| async { Ok(query.payload) })?;
    for _ in 0..3000 {
        let mut call = a.call(b.id(), "echo", "dropped").into_future();
        assert!(call.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
    }
    assert_eq!(a.metrics().queries_sent, 3000, "no call has waited for a slot");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn calls_are_answered_while_their_futures_are_not_polled() -> Result {
    let [a, b] = cluster(&MemoryNetwork::new(4)).await?;
    b.respond("echo", |query| async { Ok(query.payload) })?;
    let call = |number: usize| a.call(b.id(), "echo", number.to_string()).into_future();
    let mut calls = Vec::from_iter((0..1500).map(call));
    for call in &mut calls {
        assert!(call.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
    }
    assert!(a.metrics().queries_sent < 1500, "some calls wait in the queue");
    sleep(secs(5)).await;
    for (number, call) in calls.into_iter().enumerate() {
        assert_eq!(timeout(secs(1), call).await??, number.to_string());
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn statistics_are_grouped_filtered_and_exact_for_the_members_that_they_cover() -> Result {
    let nodes = cluster::<12>(&MemoryNetwork::new(5)).await?;
    for (number, node) in nodes.iter().enumerate().skip(1) {
        node.set_tag("zone", ["a", "b"][number % 2])?;
        node.gauge("depth").set(number as f64 / 10.0)?;
    }
    nodes[2].gauge("depth").remove();
    nodes[11].gauge("depth").add(-2.0)?;
    until(|| nodes[0].members().iter().filter(|it| it.tag("zone").is_some()).count() == 11).await;
    // This member is the first of a branch of the aggregation tree.
    nodes[1].abort().await;

    let stats = nodes[0].stats("depth").by("zone").await?;
    let groups = stats
        .groups
        .iter()
        .map(|(zone, it)| (zone.as_deref(), [it.members, it.covered, it.count], it.sum));
    assert_eq!(
        Vec::from_iter(groups),
        [(None, [1, 1, 0], 0.0), (Some("a"), [5, 5, 4], 2.8), (Some("b"), [6, 5, 5], 1.5)]
    );
    let [min, max] =
        [stats.total.min, stats.total.max].map(|it| it.map(|(value, member)| (value, member.id())));
    assert_eq!(
        (stats.total.sum, min, max),
        (4.3, Some((-0.9, nodes[11].id())), Some((1.0, nodes[10].id())))
    );
    assert_eq!(Vec::from_iter(stats.silent.iter().map(|member| member.name())), ["n1"]);
    assert!(secs(1) < stats.age && stats.age < secs(2), "{:?}", stats.age);

    let mut watch = nodes[0].stats("depth").of(tag("zone", "a")).watch(secs(5));
    let first = watch.next().await.expect("it runs")?;
    nodes[2].gauge("depth").set(0.2)?;
    let second = watch.next().await.expect("it runs")?;
    assert_eq!(
        (first.total.mean(), second.total.mean(), second.groups.len()),
        (Some(0.7), Some(0.6), 0)
    );
    assert_eq!((second.started - first.started).as_secs_f64().round(), 5.0);
    nodes[0].leave().await?;
    assert_eq!(watch.next().await, None);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_overlay_has_gauges_but_no_statistics_and_no_gauge_is_infinite() -> Result {
    let overlay = config(|it| it.overlay = Some(OverlayConfig::default()));
    let node = node(&MemoryNetwork::new(6)).config(overlay).start().await?;
    node.gauge("bytes").set(u64::MAX as f64)?;
    for value in [f64::NAN, f64::INFINITY, -1e21] {
        assert!(
            node.gauge("bytes").set(value).is_err_and(|error| error.to_string().contains("finite"))
        );
    }
    assert!(matches!(node.gauge("queue depth").set(1.0), Err(ServiceError::InvalidName(_))));
    assert_eq!(node.gauges(), [("bytes".into(), u64::MAX as f64)].into());
    assert_eq!(node.stats("bytes").await, Err(ServiceError::Overlay));
    assert_eq!(node.query("a", "").await.err(), Some(ServiceError::Overlay));
    Ok(())
}

/// A rolling restart proceeds as soon as a node reports that it has caught up, so that must not be
/// early.
#[tokio::test(start_paused = true)]
async fn a_restarted_seed_waits_to_be_found_before_it_counts_the_members_or_has_the_map() -> Result
{
    for expected_size in [None, Some(3)] {
        let network = MemoryNetwork::new(7);
        let [seed, b, _c] = cluster(&network).await?;
        b.map().put("a", "1").await?;
        let _subscription = b.subscribe("a").await?;
        seed.leave().await?;
        sleep(secs(4)).await;
        let config = config(|it| it.expected_size = expected_size);
        let seed = node(&network).config(config).bind(seed.address()).join().await?;
        let caught_up = async {
            until(|| !seed.map().status().catching_up).await;
            seed.map().get("a")
        };
        let (value, answers, stats, subscribers) = tokio::join!(
            caught_up,
            answers(seed.query("a", "")),
            seed.stats("a"),
            seed.publish("a", "")
        );
        assert_eq!(
            (value, answers?.len(), stats?.total.covered, subscribers?),
            (Some("1".into()), 3, 3, 1)
        );
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_error_of_a_call_says_whether_the_handler_may_have_run() -> Result {
    let [a, b, c] = cluster(&MemoryNetwork::new(21)).await?;
    let failure = |result: std::result::Result<Bytes, CallError>| {
        result.err().map(|it| (it.may_have_run(), it))
    };
    b.respond("echo", |query| async { Ok(query.payload) })?;
    b.respond(
        "fail",
        |query| async move { Err::<Bytes, _>(str::from_utf8(&query.payload)?.into()) },
    )?;
    assert_eq!(a.call(b.id(), "echo", "1").await?, "1");
    assert_eq!(a.call(b.address(), "echo", "2").await?, "2");
    assert_eq!(b.call("n1", "echo", "3").await?, "3");
    assert_eq!(
        failure(a.call("n1", "fail", "no").await),
        Some((true, CallError::Failed("no".into())))
    );
    assert_eq!(failure(a.call("n2", "echo", "").await), Some((false, CallError::NoHandler)));
    assert_eq!(failure(a.call("n9", "echo", "").await), Some((false, CallError::Unreachable)));
    assert!(matches!(failure(a.call("n1", "a b", "").await), Some((false, CallError::NotSent(_)))));

    c.respond("hang", |_| std::future::pending::<std::result::Result<Bytes, _>>())?;
    (0..1024).for_each(|_| drop(tokio::spawn(b.call("n2", "hang", "").into_future())));
    until(|| c.metrics().queries_received == 1024).await;
    assert_eq!(failure(a.call("n2", "hang", "").await), Some((false, CallError::Busy)));
    let refused = answers(a.query("hang", "").to(Recipients::member("n2"))).await?;
    let [Answer::Error(refusal)] = &refused[..] else { panic!("{refused:?}") };
    let passed_on = failure(a.call("n1", "fail", refusal.clone()).await);
    assert!(matches!(passed_on, Some((true, CallError::Failed(_)))), "{passed_on:?}");

    b.abort().await;
    assert_eq!(
        failure(a.call("n1", "echo", "").timeout(secs(1)).await),
        Some((true, CallError::NoReply))
    );
    until(|| a.member(b.id()).is_some_and(|member| !member.is_live())).await;
    assert_eq!(failure(a.call(b.id(), "echo", "").await), Some((false, CallError::Unreachable)));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_call_by_name_follows_a_restart() -> Result {
    let network = MemoryNetwork::new(22);
    let [a, old, _c] = cluster(&network).await?;
    old.respond("life", |_| async { Ok("old") })?;
    assert_eq!(a.call("n1", "life", "").await?, "old");
    old.abort().await;
    let builder = rumormill_tokio::cluster::Cluster::builder().network(&network);
    let new = builder.name("n1").seed(a.address()).join().await?;
    new.respond("life", |_| async { Ok("new") })?;
    until(|| a.member(new.id()).is_some_and(|member| member.name() == "n1")).await;
    assert_eq!(a.call("n1", "life", "").timeout(secs(20)).await?, "new");
    Ok(())
}
