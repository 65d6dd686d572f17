//! Shards survive a departure, even if it is slow or a link is cut.

mod storing;

use std::collections::BTreeMap;
use std::sync::Mutex;

use rumormill_tokio::cluster::ServiceError;
use rumormill_tokio::cluster::testing::Link;

use super::*;

type Handled<T> = std::result::Result<T, HandlerError>;

const fn millis(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// An application whose clones share one record of what has happened to the shards.
#[derive(Clone, Default)]
struct App {
    state: Bytes,
    starting: Duration,
    stopping: Duration,
    fails_to_start: bool,
    fails_to_stop: bool,
    tick_interval: Option<Duration>,
    record: Arc<Mutex<Record>>,
}

#[derive(Clone, Default)]
struct Record {
    created: u32,
    stopped_at: BTreeMap<Shard, Instant>,
    longest_gap: Duration,
    saved: Vec<Shard>,
    ticks: u32,
}

struct State {
    shard: Shard,
    app: App,
    node: Cluster,
}

impl App {
    fn new(bytes: usize, stopping: Duration) -> Self {
        Self { state: vec![7; bytes].into(), stopping, ..Self::default() }
    }

    fn record(&self) -> std::sync::MutexGuard<'_, Record> {
        self.record.lock().expect("no test panics with the lock")
    }

    fn serve(&self, node: &Cluster, shards: u32) -> Result {
        let (app, weak) = (self.clone(), node.weak_clone());
        Ok(node.placement("app").serve(options().shards(shards), move |shard, state| {
            let mut record = app.record();
            record.created += u32::from(state.as_ref() != Some(&app.state));
            let gap = record.stopped_at.remove(&shard).map(|at| at.elapsed());
            record.longest_gap = record.longest_gap.max(gap.unwrap_or_default());
            let state = State { shard, app: app.clone(), node: weak.clone() };
            async move {
                if !state.app.starting.is_zero() {
                    sleep(state.app.starting).await;
                }
                if state.app.fails_to_start { Err("no start".into()) } else { Ok(state) }
            }
        })?)
    }

    async fn run(&self, nodes: &[&Cluster], shards: u32) -> Result {
        nodes.iter().try_for_each(|it| self.serve(it, shards))?;
        until(|| self.record().created == shards).await;
        sleep(secs(2)).await;
        Ok(())
    }

    /// Lets a node leave, and checks that the others have all its states. Returns the duration.
    async fn hand_over(&self, node: &Cluster) -> Result<Duration> {
        let (start, created) = (Instant::now(), self.record().created);
        node.leave().await?;
        let elapsed = start.elapsed();
        assert_eq!(node.unflushed(), None);
        sleep(secs(5)).await;
        let record = self.record().clone();
        assert_eq!((record.created, record.stopped_at.len(), record.saved), (created, 0, vec![]));
        println!("left after {elapsed:?}; the longest gap was {:?}", record.longest_gap);
        Ok(elapsed)
    }
}

impl ShardState for State {
    async fn call(&mut self, call: Call) -> Handled<Bytes> {
        match &call.payload[..] {
            b"hang" => pending().await,
            b"nested" => {
                let refusal = self.node.call("n0", "absent", "").await;
                assert_eq!(refusal, Err(CallError::NoHandler));
                Ok(logs(&self.node).call(call.key, "").await?)
            }
            _ => Ok(Bytes::new()),
        }
    }

    async fn stop(&mut self) -> Handled<Bytes> {
        self.app.record().stopped_at.insert(self.shard, Instant::now());
        sleep(self.app.stopping).await;
        if self.app.fails_to_stop { Err("no stop".into()) } else { Ok(self.app.state.clone()) }
    }

    async fn merge(&mut self, _: Bytes) -> Handled<()> {
        Err("a shard has had two holders".into())
    }

    async fn stop_as_last_holder(&mut self) -> Handled<Bytes> {
        self.stop().await.inspect(|_| self.app.record().saved.push(self.shard))
    }

    fn tick_interval(&self) -> Option<Duration> {
        self.app.tick_interval
    }

    async fn on_tick(&mut self) {
        self.app.record().ticks += 1;
    }
}

fn dropped(node: &Cluster) -> Vec<Shard> {
    node.unflushed().and_then(|mut it| it.shards.remove("app")).unwrap_or_default()
}

fn saved(app: &App) -> Vec<Shard> {
    let mut saved = app.record().saved.clone();
    saved.sort_unstable();
    saved
}

/// Starts a member that has no space for its release tag, and so may have a memory limit.
async fn without_relays(network: &MemoryNetwork, seed: &Cluster) -> Result<Cluster> {
    Ok(node(network).name("x".repeat(173)).seed(seed.address()).join().await?)
}

#[tokio::test(start_paused = true)]
async fn leaving_goes_on_while_shards_or_bytes_move() -> Result {
    for (shards, app, link) in [
        (2048, App::new(8000, millis(0)), Link::default().delay(millis(20)).loss(0.01)),
        (4096, App::new(0, millis(100)), Link::default()),
        (4, App::new(1_000_000, millis(0)), Link::default().rate(200_000).queue(millis(500))),
    ] {
        let network = MemoryNetwork::new(1);
        let [a, b] = cluster(&network).await?;
        app.run(&[&a, &b], shards).await?;
        network.set_link(b.address(), link);
        assert!(app.hand_over(&b).await? > secs(10));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_firm_deadline_ends_a_drain_that_makes_progress() -> Result {
    let ([a, b, c], app) = (cluster(&MemoryNetwork::new(2)).await?, App::new(0, secs(1)));
    app.run(&[&a, &b, &c], 2048).await?;
    assert!(tokio::time::timeout(secs(12), c.leave()).await.is_err());
    for node in [c, b] {
        let start = Instant::now();
        let error = node.leave_within(secs(2)).await.expect_err("shards are left");
        assert!(start.elapsed() < millis(2200));
        assert_eq!(error.at_risk().shards["app"], dropped(&node));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn leaving_outlasts_a_crashed_taker_and_gives_up_on_a_hung_shard() -> Result {
    let ([a, b, c, _d], app) = (cluster(&MemoryNetwork::new(3)).await?, App::default());
    app.run(&[&a, &b, &c], SHARDS).await?;
    c.abort().await;
    b.drain_and_leave(secs(1)).await?;
    assert_eq!(b.unflushed(), None);

    let ([a, b], app) = (cluster(&MemoryNetwork::new(3)).await?, App::default());
    app.run(&[&a, &b], SHARDS).await?;
    assert_eq!(a.placement("app").call("k", "hang").await, Err(CallError::NoReply));
    let owner = a.placement("app").owner("k")?.ok_or("no owner")?;
    let (holder, start) = (if owner.id() == a.id() { &a } else { &b }, Instant::now());
    assert!(holder.leave().await.is_err());
    assert_eq!((start.elapsed().as_secs(), dropped(holder).len()), (30, 1));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn lost_shards_restart_although_only_a_bystander_links_the_participants() -> Result {
    let network = MemoryNetwork::new(4);
    let ([_bystander, a, b, c], app) = (cluster(&network).await?, App::default());
    app.run(&[&a, &b, &c], 4096).await?;
    network.partition([a.address()], [b.address()]);
    let (start, lost) = (Instant::now(), status(&c).held);
    c.abort().await;
    until(|| app.record().created == 4096 + lost).await;
    println!("restarted after {:?}", start.elapsed());
    assert!(start.elapsed() < secs(30));
    assert_eq!((status(&a).held + status(&b).held, status(&a).obstacle), (4096, None));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn shards_move_around_a_link_that_fails_before_or_during_a_departure() -> Result {
    for (is_outbound_cut, is_inbound_cut) in [(true, true), (true, false), (false, true)] {
        for delay in [millis(0), millis(500)] {
            let network = MemoryNetwork::new(5);
            let ([a, b, c, d], app) = (cluster(&network).await?, App::new(100_000, millis(100)));
            app.run(&[&a, &b, &c, &d], 256).await?;
            let cut = async {
                sleep(delay).await;
                is_outbound_cut.then(|| network.block(d.address(), a.address()));
                is_inbound_cut.then(|| network.block(a.address(), d.address()));
            };
            let elapsed = tokio::join!(cut, app.hand_over(&d)).1?;
            assert!(secs(3) < elapsed && elapsed < secs(10));
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_relay_that_reaches_only_one_end_is_replaced() -> Result {
    let network = MemoryNetwork::new(6);
    let ([a, b, c, d, _e], app) = (cluster(&network).await?, App::new(1000, millis(0)));
    app.run(&[&a, &b], SHARDS).await?;
    network.partition([a.address()], [b.address(), c.address()]);
    network.partition([b.address()], [d.address()]);
    app.hand_over(&b).await.map(drop)
}

#[tokio::test(start_paused = true)]
async fn a_member_without_a_release_tag_gets_nothing_relayed_and_is_named() -> Result {
    let network = MemoryNetwork::new(7);
    let ([a, b, c], app) = (cluster(&network).await?, App::default());
    let untagged = without_relays(&network, &a).await?;
    app.run(&[&a, &b, &c, &untagged], 256).await?;
    network.partition([b.address()], [untagged.address()]);
    c.abort().await;
    sleep(secs(30)).await;
    assert!(matches!(status(&b).obstacle, Some(Obstacle::Silent(it)) if it.id() == untagged.id()));

    let mut events = b.events();
    assert!(b.leave().await.is_err());
    while !matches!(problem(&mut events).await, Problem::DrainBlocked(it) if it.id() == untagged.id())
    {
    }
    assert!(!dropped(&b).is_empty());
    assert_eq!(saved(&app), dropped(&b));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_handlers_of_a_leaving_node_make_calls_until_it_has_drained() -> Result {
    let network = MemoryNetwork::new(8);
    network.set_latency(millis(10), millis(0));
    let ([a, b, c], app) = (servers(&network, options()).await?, App::new(20_000, millis(0)));
    app.run(&[&a, &b, &c], 1024).await?;
    let calling = async {
        let mut calls = JoinSet::new();
        for key in 0..1500 {
            calls.spawn(a.placement("app").call(key.to_string(), "nested").into_future());
            sleep(millis(1)).await;
        }
        calls.join_all().await.into_iter().find_map(|it| it.err())
    };
    let refusal = async {
        until(|| c.placements().iter().flat_map(|it| &it.serving).all(|it| it.held == 0)).await;
        logs(&c).call("k", "").await
    };
    let (left, error, refusal) = tokio::join!(app.hand_over(&c), calling, refusal);
    assert_eq!((error, refusal), (None, Err(ServiceError::Closed.into())));
    left.map(drop)
}

#[tokio::test(start_paused = true)]
async fn a_large_shard_does_not_wait_behind_others() -> Result {
    let network = MemoryNetwork::new(9);
    let (nodes, app) = (cluster::<6>(&network).await?, App::new(4_000_000, millis(0)));
    app.run(&nodes.each_ref(), 64).await?;
    let [a, b, ..] = nodes.clone();
    network.set_link(b.address(), Link::default().rate(100_000_000));
    let mut calls = JoinSet::new();
    let calling = async {
        for key in 0..300 {
            let call = a.placement("app").call(key.to_string(), "").timeout(secs(2));
            calls.spawn(call.into_future());
            sleep(millis(20)).await;
        }
    };
    tokio::join!(calling, app.hand_over(&b)).1?;
    assert_eq!(calls.join_all().await.into_iter().find_map(|it| it.err()), None);
    assert!(app.record().longest_gap < secs(1));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn when_all_leave_each_shard_has_one_last_holder() -> Result {
    for pause in [0, 3, 60, 400, 5000].map(millis) {
        let (nodes, app) = (cluster::<3>(&MemoryNetwork::new(10)).await?, App::new(9, millis(50)));
        app.run(&nodes.each_ref(), 256).await?;
        let mut leaving = JoinSet::new();
        for node in nodes {
            leaving.spawn(async move { node.leave().await.map(|()| dropped(&node).len()).ok() });
            sleep(pause).await;
        }
        let start = Instant::now();
        assert_eq!(leaving.join_all().await.into_iter().sum::<Option<usize>>(), Some(256));
        assert_eq!((saved(&app), app.record().created), (Vec::from_iter(0..256), 256), "{pause:?}");
        assert!(start.elapsed() < secs(3), "{pause:?}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_taker_that_appears_during_the_last_stops_gets_the_states() -> Result {
    let ([a, b], app) = (cluster(&MemoryNetwork::new(11)).await?, App::new(9, secs(1)));
    app.run(&[&a, &b], SHARDS).await?;
    a.placement("app").drain(secs(30)).await?;
    assert!(tokio::time::timeout(millis(500), b.leave()).await.is_err());
    a.placement("app").set_weight(1)?;
    b.closed().await;
    assert_eq!(saved(&app), Vec::from_iter(0..SHARDS));
    assert_eq!((b.unflushed(), status(&a).held, app.record().created), (None, SHARDS, SHARDS));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn each_shard_ticks_once_per_interval_even_after_it_has_returned() -> Result {
    let [a, b] = cluster(&MemoryNetwork::new(12)).await?;
    let app = App { tick_interval: Some(secs(10)), ..App::default() };
    app.run(&[&a, &b], SHARDS).await?;
    a.placement("app").drain(secs(1)).await?;
    a.placement("app").set_weight(1)?;
    sleep(secs(35)).await;
    assert_eq!(app.record().ticks, 3 * SHARDS);
    tokio::join!(a.abort(), b.abort());
    until(|| Arc::strong_count(&app.record) == 1).await;
    Ok(())
}
