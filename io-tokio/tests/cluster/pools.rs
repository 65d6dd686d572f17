//! No handler, shard or caller exhausts what all of them share.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering::Relaxed};
use std::time::Duration;

use bytes::Bytes;
use rumormill_tokio::cluster::placement::{Call, Options, ShardState};
use rumormill_tokio::cluster::queries::{Answer, CallError, HandlerError};
use rumormill_tokio::cluster::testing::Link;
use rumormill_tokio::cluster::{
    All, Cluster, MAX_MESSAGE, MemoryNetwork, Outcome, Recipients, ServiceError,
};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::support::*;

type Reply = std::result::Result<Bytes, HandlerError>;

/// A shard that takes a second for a key that begins with `slow`. Its reply counts its calls.
#[derive(Default)]
struct Counter(u32);

impl ShardState for Counter {
    async fn call(&mut self, call: Call) -> Reply {
        if call.key.starts_with(b"slow") {
            sleep(secs(1)).await;
        }
        self.0 += 1;
        Ok(self.0.to_string().into())
    }

    async fn stop(&mut self) -> Reply {
        Ok(Bytes::new())
    }

    async fn merge(&mut self, _: Bytes) -> std::result::Result<(), HandlerError> {
        Ok(())
    }
}

fn zeros(length: usize) -> Bytes {
    vec![0; length].into()
}

/// A cluster in which every node has the handlers `ping`, `echo`, `hang` and `long`.
async fn responders<const N: usize>(network: &MemoryNetwork) -> Result<[Cluster; N]> {
    let (nodes, long) = (cluster(network).await?, zeros(MAX_MESSAGE));
    for (node, long) in nodes.iter().map(|node| (node, long.clone())) {
        node.respond("ping", |_| async { Ok("") })?;
        node.respond("echo", |query| async { Ok(query.payload) })?;
        node.respond("hang", |_| pending::<Reply>())?;
        node.respond("long", move |_| std::future::ready(Ok(long.clone())))?;
    }
    Ok(nodes)
}

async fn serve(nodes: &[Cluster], name: &str) -> Result {
    let options = Options::default().min_members(nodes.len() as u32);
    for node in nodes {
        node.placement(name).serve(options, |_, _| async { Ok(Counter::default()) })?;
    }
    sleep(secs(8)).await;
    Ok(())
}

/// Starts `count` operations at once. Dropping the result cancels them.
fn start<F>(count: usize, operation: impl Fn(usize) -> F) -> JoinSet<F::Output>
where
    F: IntoFuture<Output: Send + 'static, IntoFuture: Send + 'static>,
{
    (0..count).map(|number| operation(number).into_future()).collect()
}

/// Waits for calls that must all succeed, and returns how long they took.
async fn finish<T: 'static>(calls: JoinSet<std::result::Result<T, CallError>>) -> Result<Duration> {
    let begun = Instant::now();
    calls.join_all().await.into_iter().try_for_each(|result| result.map(drop))?;
    Ok(begun.elapsed())
}

/// The first `callers` nodes flood the slow shards that the other nodes serve.
async fn beside_slow_shards<const N: usize>(callers: usize, keys: usize, bytes: usize) -> Result {
    let nodes = responders::<N>(&MemoryNetwork::new(1)).await?;
    serve(&nodes[callers..], "reports").await?;
    serve(&nodes[callers..], "sessions").await?;
    let (a, last, payload) = (&nodes[0], nodes[N - 1].id(), zeros(bytes));
    let (reports, slow) = (a.placement("reports"), |number| format!("slow{}", number % keys));
    let mut flood = start(32 * keys * callers, |it| {
        nodes[it % callers].placement("reports").call(slow(it / callers), payload.clone())
    });
    let table = reports.table(1)?;
    let is_prompt =
        |key: &String| (0..keys).all(|it| table.shard_of(slow(it)) != table.shard_of(key));
    for key in (0..).map(|it| it.to_string()).filter(is_prompt).take(22) {
        sleep(millis(500)).await;
        let mut calls = start(4, |_| reports.call(&key, ""));
        calls.spawn(a.placement("sessions").call(&key, "").into_future());
        calls.spawn(a.call(last, "ping", "").into_future());
        let took = finish(calls).await?;
        assert!(took < millis(100), "{took:?}");
    }
    assert!(std::iter::from_fn(|| flood.try_join_next()).flatten().any(|it| it.is_err()));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn slow_shards_delay_no_other_shard_or_handler() -> Result {
    beside_slow_shards::<2>(1, 64, 0).await?;
    beside_slow_shards::<4>(1, 64, 0).await?;
    beside_slow_shards::<7>(1, 200, 0).await
}

#[tokio::test(start_paused = true)]
async fn slow_shards_with_long_payloads_delay_no_other() -> Result {
    beside_slow_shards::<2>(1, 5, 500_000).await
}

#[tokio::test(start_paused = true)]
async fn slow_shards_with_several_callers_delay_no_other() -> Result {
    beside_slow_shards::<4>(3, 64, 0).await
}

/// Compares calls that start at once with the same calls made by a few workers.
async fn burst(calls: usize, bytes: usize, workers: usize) -> Result {
    let nodes = responders::<3>(&MemoryNetwork::new(2)).await?;
    serve(&nodes[1..], "s").await?;
    let payload = zeros(bytes);
    for is_sharded in [true, false] {
        let run = |workers| {
            finish(start(workers, |worker| {
                let (a, payload) = (nodes[0].clone(), payload.clone());
                async move {
                    for key in (0..calls / workers).map(|it| format!("{worker}.{it}")) {
                        match is_sharded {
                            true => a.placement("s").call(key, payload.clone()).await?,
                            false => a.call("n1", "ping", payload.clone()).await?,
                        };
                    }
                    Ok(())
                }
            }))
        };
        let (pooled, at_once) = (run(workers).await?, run(calls).await?);
        assert!(at_once <= 2 * pooled, "{at_once:?} at once, and {pooled:?} with workers");
    }
    assert_eq!(nodes[0].metrics().dropped_frames, 0);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_burst_of_short_calls_is_as_fast_as_a_pool_of_workers() -> Result {
    burst(5000, 20, 500).await
}

#[tokio::test(start_paused = true)]
async fn a_burst_of_long_calls_is_as_fast_as_a_pool_of_workers() -> Result {
    burst(120, 100_000, 20).await?;
    burst(24, 900_000, 4).await
}

#[tokio::test(start_paused = true)]
async fn a_burst_of_long_queries_drops_no_frame() -> Result {
    let ([a, _b, _c], payload) = (responders(&MemoryNetwork::new(3)).await?, zeros(500_000));
    for replies in start(30, |_| a.query("ping", payload.clone())).join_all().await {
        assert!(replies?.all().await.iter().all(|it| matches!(it.answer, Answer::Value(_))));
    }
    assert_eq!(a.metrics().dropped_frames, 0);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_burst_waits_instead_of_overfilling_the_memory_of_its_responder() -> Result {
    let ([a, b], payload) = (cluster(&MemoryNetwork::new(4)).await?, zeros(MAX_MESSAGE));
    b.respond("slow", |query| async move {
        sleep(secs(2)).await;
        Ok(query.payload.slice(..2000))
    })?;
    assert!(finish(start(70, |_| a.call("n1", "slow", payload.clone()))).await? > secs(4));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_handler_that_hangs_leaves_capacity_for_the_other_handlers_of_its_member() -> Result {
    for (payload, running) in [(zeros(0), 1024), (zeros(MAX_MESSAGE), 64)] {
        let [a, b, c] = responders(&MemoryNetwork::new(5)).await?;
        let _flood = start(3000, |_| a.call("n1", "hang", payload.clone()));
        sleep(secs(2)).await;
        assert_eq!(b.metrics().queries_received, running);
        for caller in [&a, &c] {
            let took = finish(start(100, |_| caller.call("n1", "echo", zeros(2000)))).await?;
            assert!(took < millis(200), "{took:?}");
        }
        assert_eq!(timeout(millis(50), a.query("ping", "")).await??.all().await.len(), 3);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_call_from_the_reserve_fails_no_queued_call() -> Result {
    let [a, b] = responders(&MemoryNetwork::new(5)).await?;
    b.respond("slow", |_| async {
        sleep(secs(1)).await;
        Ok("")
    })?;
    let flood = start(2500, |_| a.call("n1", "slow", ""));
    sleep(millis(500)).await;
    let _hanging = start(3, |_| a.call("n1", "hang", ""));
    sleep(millis(100)).await;
    assert_eq!(b.metrics().queries_received, 1024 + 3);
    finish(flood).await.map(drop)
}

/// Either flood takes the link for over eight seconds.
#[tokio::test(start_paused = true)]
async fn handlers_take_turns_on_a_slow_link() -> Result {
    for (name, calls, payload) in [("ping", 500, zeros(100_000)), ("long", 50, zeros(0))] {
        let network = MemoryNetwork::new(6);
        let [a, b, _c] = responders(&network).await?;
        network.set_link(b.address(), Link::default().rate(50_000_000));
        let _flood = start(calls, |_| a.call("n1", name, payload.clone()));
        sleep(millis(500)).await;
        let took = finish(start(50, |_| a.call("n1", "echo", zeros(2000)))).await?;
        assert!(took < secs(1), "{took:?} beside {name}");
        a.call("n2", name, payload.clone()).timeout(millis(100)).await?;
        let mut replies = timeout(millis(10), a.query("ping", payload.clone())).await??;
        assert!(replies.next().await.is_some());
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn unfetched_replies_leave_memory_for_other_callers() -> Result {
    let network = MemoryNetwork::new(7);
    let [a, b, c] = responders(&network).await?;
    network.set_link(a.address(), Link::default().rate(1_000_000));
    let mut flood = start(100, |_| a.call("n1", "long", ""));
    assert!(flood.join_next().await.ok_or("no call")??.is_err(), "the memory is full");
    assert_eq!(c.call(b.id(), "long", "").timeout(millis(200)).await?.len(), MAX_MESSAGE);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_call_that_ends_in_the_queue_is_never_sent() -> Result {
    let network = MemoryNetwork::new(8);
    let nodes = responders(&network).await?;
    let [a, b] = &nodes;
    serve(&nodes[1..], "s").await?;
    let runs = Arc::new(AtomicU8::new(0));
    b.respond("count", move |_| std::future::ready(Ok(vec![runs.fetch_add(1, Relaxed)])))?;
    network.set_link(b.address(), Link::default().rate(4_000_000));
    let ahead = start(1, |_| a.call("n1", "ping", zeros(MAX_MESSAGE)));
    sleep(millis(10)).await;

    let plain = || a.call("n1", "count", zeros(2000));
    let sharded = || a.placement("s").call("k", zeros(2000));
    assert_eq!(plain().timeout(millis(100)).await, Err(ServiceError::Blocked.into()));
    assert_eq!(sharded().timeout(millis(100)).await, Err(ServiceError::Blocked.into()));
    assert!(timeout(millis(100), plain()).await.is_err());
    assert!(timeout(millis(100), sharded()).await.is_err());

    // A short call does not overtake a waiting call to the same shard.
    let (long, short) = tokio::join!(biased; sharded(), a.placement("s").call("k", ""));
    assert_eq!([long?, short?, plain().await?], ["1", "2", "\0"]);
    finish(ahead).await.map(drop)
}

#[tokio::test(start_paused = true)]
async fn a_waiting_call_learns_that_either_node_has_stopped() -> Result {
    let closed = || ServiceError::Closed.into();
    let cases = [(0, true, closed()), (0, false, closed()), (1, false, CallError::Unreachable)];
    for (stopped, leaves, expected) in cases {
        let nodes = responders::<3>(&MemoryNetwork::new(9)).await?;
        let calls = start(1100, |_| nodes[0].call("n1", "hang", "").timeout(secs(600)));
        until(|| nodes[1].metrics().queries_received == 1024).await;
        match leaves {
            true => nodes[stopped].leave().await?,
            false => nodes[stopped].abort().await,
        }
        let results = timeout(secs(60), calls.join_all()).await?;
        let count = |error| results.iter().filter(|it| it.as_ref().err() == Some(error)).count();
        assert_eq!((count(&CallError::NoReply), count(&expected)), (1024, 76));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn more_long_calls_than_a_node_can_reassemble_are_repeated() -> Result {
    let network = MemoryNetwork::new(10);
    let (nodes, payload) = (responders::<41>(&network).await?, zeros(MAX_MESSAGE));
    nodes[1..]
        .iter()
        .for_each(|it| network.set_link(it.address(), Link::default().rate(50_000_000)));
    let took = finish(start(40, |it| nodes[it + 1].call("n0", "ping", payload.clone()))).await?;
    assert!(nodes[0].metrics().dropped_frames > 0 && took < secs(2), "{took:?}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_with_many_requests_for_statistics_still_answers_others() -> Result {
    let [a, b, crashed] = cluster(&MemoryNetwork::new(11)).await?;
    crashed.abort().await;
    let mut flood = start(1100, |_| a.stats("depth"));
    sleep(millis(100)).await;
    let stats = b.stats("depth").of(Recipients::member("n0")).timeout(millis(200)).await?;
    assert!(stats.silent.is_empty() && flood.try_join_next().is_none());
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn confirmations_that_wait_for_a_failed_member_delay_no_other_requirement() -> Result {
    let [a, _b, crashed] = cluster(&MemoryNetwork::new(12)).await?;
    crashed.abort().await;
    let _writes = start(1300, |it| a.map().put(it.to_string(), "").confirmed_by(All));
    let _messages = start(1300, |_| a.send(""));
    sleep(millis(500)).await;
    let written = (0..1300).filter_map(|it| a.map().get(&it.to_string())).count();
    assert_eq!((written, a.metrics().sent), (1000, 1000));

    timeout(millis(10), a.map().put("plain", "")).await??;
    let healthy = || Recipients::member("n1");
    let writes = start(300, |_| a.map().put("k", "").confirmed_by(healthy()).timeout(secs(2)));
    let messages = start(300, |_| a.send("").confirmed_by(healthy()).timeout(secs(2)));
    assert!(writes.join_all().await.iter().all(|it| matches!(it, Ok(Outcome::Met(_)))));
    assert!(messages.join_all().await.iter().all(|it| matches!(it, Ok(Outcome::Met(_)))));
    Ok(())
}
