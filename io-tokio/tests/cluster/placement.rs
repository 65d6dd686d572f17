//! Owners, and shards that move with their states.

mod damping;
mod departure;
mod loss;

use std::collections::BTreeSet;
use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use bytes::Bytes;
use rumormill_tokio::cluster::placement::*;
use rumormill_tokio::cluster::queries::{CallError, HandlerError};
use rumormill_tokio::cluster::{Cluster, Event, Events, MemoryNetwork, Warning};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::support::*;

const SHARDS: u32 = 32;

/// A shard that appends each payload other than a command, and replies with its length.
struct Log(Vec<u8>);

impl ShardState for Log {
    async fn call(&mut self, call: Call) -> std::result::Result<Bytes, HandlerError> {
        match &call.payload[..] {
            b"hang" => pending().await,
            b"slow" => sleep(Duration::from_millis(10)).await,
            b"panic" => panic!("as asked"),
            b"fail" => return Err("not held: ".into()),
            b"swell" => self.0 = vec![0; MAX_STATE + 1],
            b"shrink" => self.0.truncate(3 << 20),
            payload => self.0.extend(payload),
        }
        Ok(self.0.len().to_string().into())
    }

    async fn stop(&mut self) -> std::result::Result<Bytes, HandlerError> {
        Ok(std::mem::take(&mut self.0).into())
    }

    async fn merge(&mut self, state: Bytes) -> std::result::Result<(), HandlerError> {
        self.0.extend(state);
        Ok(())
    }
}

fn options() -> Options {
    Options::default().shards(SHARDS)
}

fn logs(node: &Cluster) -> Placement {
    node.placement("logs")
}

fn serve(node: &Cluster, options: Options) -> std::result::Result<(), PlacementError> {
    logs(node).serve(options, |_, state| async { Ok(Log(state.unwrap_or_default().into())) })
}

fn status(node: &Cluster) -> ServingStatus {
    node.placements().remove(0).serving.expect("it serves")
}

async fn settled(nodes: &[&Cluster]) {
    let held = |it: ServingStatus| (it.missing + it.misplaced + it.sending == 0).then_some(it.held);
    until(|| nodes.iter().map(|it| held(status(it))).sum::<Option<_>>() == Some(SHARDS)).await;
}

async fn servers<const N: usize>(
    network: &MemoryNetwork,
    options: Options,
) -> Result<[Cluster; N]> {
    let nodes = cluster(network).await?;
    nodes.iter().try_for_each(|it| serve(it, options))?;
    settled(&nodes.each_ref()).await;
    Ok(nodes)
}

/// Keys of two shards that this node owns.
fn keys_of(node: &Cluster) -> Result<[String; 2]> {
    let (table, mut seen) = (logs(node).table(1)?, BTreeSet::new());
    let mut keys = (0..999).map(|it| it.to_string()).filter(|key| {
        table.owner(key).is_some_and(|it| it.id() == node.id()) && seen.insert(table.shard_of(key))
    });
    Ok([keys.next().ok_or("no shard")?, keys.next().ok_or("one shard")?])
}

async fn problem(events: &mut Events) -> Problem {
    find(events, |event| match event {
        Event::Warning(Warning::Placement { problem, .. }) => Some(problem),
        _ => None,
    })
    .await
}

#[tokio::test(start_paused = true)]
async fn a_tag_makes_an_owner_and_the_stream_reports_what_moves() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b, c, d] = cluster(&network).await?;
    let (mut changes, mut events) = (logs(&a).watch(1)?, a.events());
    assert_eq!((logs(&a).owner("k")?, changes.try_next()), (None, None));
    a.set_tag("placement.logs", "1/32")?;
    assert_eq!(changes.next().await.ok_or("ended")?.gained, Vec::from_iter(0..SHARDS));
    b.set_tag("placement.logs", "3/32")?;
    let change = changes.next().await.ok_or("ended")?;
    let expected =
        Table::new([("n0", 1), ("n1", 3)], 32, 2, |it| Candidate::new(it.0).weight(it.1))?;
    let of_b = (0..SHARDS).filter(|it| expected.owners_of(*it).next() == Some(&("n1", 3)));
    assert_eq!((&change.lost, change.gained), (&of_b.collect(), vec![]));

    c.set_tag("placement.logs", "1/64")?;
    assert!(matches!(problem(&mut events).await, Problem::Refused(it) if it.member.id() == c.id()));
    sleep(secs(5)).await;
    for node in [&a, &b, &c, &d] {
        let names = logs(node).owners("k", 3)?.map(|it| it.name().to_owned());
        assert!(names.eq(expected.owners("k").map(|it| it.0)));
    }
    b.abort().await;
    assert_eq!(changes.next().await.ok_or("ended")?.gained, change.lost);
    a.leave().await?;
    assert_eq!(changes.next().await, None);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn each_call_runs_once_while_all_servers_are_replaced() -> Result {
    let network = MemoryNetwork::new(2);
    network.set_latency(Duration::from_millis(2), Duration::from_millis(3));
    network.set_loss(0.01);
    let [caller, a, b, c, d] = cluster(&network).await?;
    serve(&a, options()).and(serve(&b, options()))?;
    let mut clients = JoinSet::new();
    let (table, mut seen) = (logs(&a).table(1)?, BTreeSet::new());
    let keys = (0..20_u8).filter(|key| seen.insert(table.shard_of([*key])));
    for (key, logs) in keys.map(|key| (key, logs(&caller))) {
        clients.spawn(async move {
            for length in 1..=150 {
                assert_eq!(logs.call([key], "x").await, Ok(length.to_string().into()));
                sleep(Duration::from_millis(30)).await;
            }
        });
    }
    for (old, new) in [(&a, &c), (&b, &d)] {
        sleep(secs(1)).await;
        serve(new, options())?;
        old.leave().await?;
        assert_eq!(old.unflushed(), None);
    }
    assert!(clients.try_join_next().is_none());
    clients.join_all().await;
    assert_eq!([&c, &d].map(|it| status(it).created + status(it).merged), [0, 0]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn members_that_begin_to_serve_at_once_start_each_shard_once() -> Result {
    let nodes = servers::<4>(&MemoryNetwork::new(3), options().min_members(1)).await?;
    assert_eq!(nodes.iter().map(|it| status(it).created).sum::<u64>(), u64::from(SHARDS));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_lone_node_starts_shards_only_if_it_expects_no_others() -> Result {
    let network = MemoryNetwork::new(4);
    let [a] = cluster(&network).await?;
    let mut events = a.events();
    serve(&a, options())?;
    assert_eq!(logs(&a).call("k", "x").await, Err(CallError::NoHolder));
    assert_eq!(logs(&a).problem(), Some(Problem::Waiting(Obstacle::TooFewMembers(2))));
    assert_eq!(problem(&mut events).await, Problem::Waiting(Obstacle::TooFewMembers(2)));

    let [founder] = cluster(&network).await?;
    serve(&founder, options().min_members(1))?;
    assert_eq!(status(&founder).obstacle, Some(Obstacle::UncertainList));
    assert_eq!(logs(&founder).call("k", "x").await?, "1");

    let b = node(&network).config(config(|it| it.expected_size = Some(1))).name("b").join().await?;
    serve(&b, options())?;
    assert_eq!(logs(&b).drain(secs(1)).await, Err(PlacementError::NoTaker(32)));
    assert_eq!(logs(&b).call("k", "x").await?, "1");
    b.leave().await?;
    assert_eq!(b.unflushed().ok_or("no report")?.shards["logs"], Vec::from_iter(0..SHARDS));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_warning_of_a_misspelt_placement_lists_the_known_ones() -> Result {
    let [a, _b] = servers(&MemoryNetwork::new(14), options()).await?;
    let (mut events, expected) = (a.events(), Problem::NoParticipant(vec!["logs".into()]));
    assert_eq!(a.placement("log").call("k", "").await, Err(CallError::NoHolder));
    assert_eq!(problem(&mut events).await, expected);
    assert_eq!((a.placement("log").problem(), logs(&a).problem()), (Some(expected), None));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn without_a_taker_shards_are_served_and_leaving_does_not_wait() -> Result {
    let [a, b] = servers(&MemoryNetwork::new(5), options()).await?;
    let [key, _] = keys_of(&b)?;
    logs(&a).set_weight(0).and(logs(&b).set_weight(0))?;
    sleep(secs(2)).await;
    assert_eq!(logs(&a).call(&key, "x").await?, "1");
    let (start, held) = (Instant::now(), status(&b).held as usize);
    b.leave().await?;
    assert!(start.elapsed() < secs(2));
    assert_eq!(b.unflushed().ok_or("no report")?.shards["logs"].len(), held);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn invalid_options_and_another_number_of_shards_are_refused() -> Result {
    use PlacementError::*;
    let network = MemoryNetwork::new(6);
    let [a, b] = servers(&network, options()).await?;
    let nameless = node(&network).seed(a.address()).join().await?;
    assert_eq!(serve(&nameless, options()), Err(Unnamed));
    assert_eq!(serve(&a, options()), Err(AlreadyServing));
    assert_eq!(serve(&a, options().shards(100)), Err(InvalidShards(100)));
    assert_eq!(logs(&nameless).drain(secs(1)).await, Err(NotServing));
    assert_eq!(logs(&a).table(0), Err(InvalidOwners(0)));
    assert!(a.placement("no name").owner("k").is_err());
    assert!(matches!(logs(&a).call("k", vec![0; 1 << 20]).await, Err(CallError::NotSent(_))));
    let late = node(&network).name("late").seed(a.address()).join().await?;
    assert!(matches!(serve(&late, options().shards(8)), Err(Mismatch(_))));

    let mut events = b.events();
    let early = node(&network).name("early").seed(a.address()).start().await?;
    serve(&early, options().shards(8).min_members(1))?;
    assert!(problem(&mut events).await.to_string().contains("(early)"));
    serve(&late, options())?;
    a.abort().await;
    settled(&[&b, &late]).await;
    assert_eq!(status(&early).held, 0);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_drain_can_be_called_off_and_new_metadata_moves_nothing() -> Result {
    let [a, b] = servers(&MemoryNetwork::new(7), options()).await?;
    let held = status(&a).held;
    a.set_metadata("n0".into(), [("role".into(), "db".into())].into(), 0.0)?;
    sleep(secs(3)).await;
    assert_eq!((status(&a).sent, status(&b).held), (0, SHARDS - held));
    for _ in 0..2 {
        logs(&a).drain(secs(5)).await?;
        assert_eq!(status(&b).held, SHARDS);
        logs(&a).set_weight(1)?;
        until(|| status(&a).held == held).await;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_handler_that_hangs_delays_only_its_shard() -> Result {
    let [a, b] = servers(&MemoryNetwork::new(8), options()).await?;
    let [slow, other] = keys_of(&a)?;
    let calls = JoinSet::from_iter((0..1100).map(|_| logs(&b).call(&slow, "hang").into_future()));
    sleep(Duration::from_millis(100)).await;
    assert_eq!(logs(&b).call(&other, "x").timeout(Duration::from_millis(50)).await?, "1");
    drop(calls);
    assert_eq!(logs(&a).drain(secs(2)).await, Err(PlacementError::Draining(1)));
    let error = a.leave_within(secs(1)).await.expect_err("the shard hangs");
    let shard = logs(&b).table(1)?.shard_of(&slow);
    assert_eq!(error.at_risk().shards["logs"], [shard]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn many_callers_of_one_key_take_turns() -> Result {
    let nodes = servers::<3>(&MemoryNetwork::new(13), options()).await?;
    let client = |logs: Placement| async move {
        for _ in 0..5 {
            assert_eq!(logs.call("k", "slow").timeout(secs(2)).await, Ok("0".into()));
        }
    };
    JoinSet::from_iter(nodes.iter().cycle().take(150).map(logs).map(client)).join_all().await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_state_outlives_errors_and_panics_of_the_application() -> Result {
    let [a, b] = cluster(&MemoryNetwork::new(9)).await?;
    serve(&a, options().min_members(1))?;
    assert_eq!(logs(&b).call("k", "x").await?, "1");
    assert_eq!(logs(&b).call("k", "fail").await, Err(CallError::Failed("not held: ".into())));
    assert!(logs(&b).call("k", "panic").await.is_err_and(|it| it.may_have_run()));

    let (works, mut events) = (Arc::new(AtomicBool::new(false)), b.events());
    let switch = Arc::clone(&works);
    logs(&b).serve(options(), move |_, state| {
        let state = state.filter(|_| works.load(Relaxed));
        async { Ok(Log(state.ok_or("unreadable")?.into())) }
    })?;
    logs(&a).drain(secs(5)).await?;
    assert!(matches!(problem(&mut events).await, Problem::JobFailed(_, it) if it == "unreadable"));
    assert_eq!(status(&b).missing, SHARDS);
    assert_eq!(logs(&a).call("k", "x").await, Err(CallError::NoHolder));
    logs(&a).set_weight(1)?;
    logs(&b).drain(secs(1)).await?;
    assert_eq!(logs(&b).call("k", "x").await?, "2");

    logs(&b).set_weight(1)?;
    logs(&a).drain(secs(5)).await?;
    switch.store(true, Relaxed);
    assert_eq!(logs(&a).call("k", "x").await?, "3");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_state_that_is_too_large_stays_and_is_served() -> Result {
    let [a, b] = servers(&MemoryNetwork::new(10), options()).await?;
    let [key, _] = keys_of(&a)?;
    logs(&b).call(&key, "swell").await?;
    let shard = logs(&a).table(1)?.shard_of(&key);
    assert_eq!(logs(&a).drain(secs(5)).await, Err(PlacementError::TooLarge(vec![shard])));
    assert_eq!(status(&b).held, SHARDS - 1);
    let length = logs(&b).call(&key, "shrink").await?;
    logs(&a).drain(secs(5)).await?;
    assert_eq!(logs(&b).call(&key, "").await?, length);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn after_a_partition_one_holder_has_both_states() -> Result {
    let network = MemoryNetwork::new(11);
    let [a, b, c] = servers(&network, options()).await?;
    let ([key, _], held) = (keys_of(&c)?, status(&c).held);
    network.partition([a.address(), b.address()], [c.address()]);
    assert_eq!(logs(&a).call(&key, "").await, Err(CallError::NoReply));
    settled(&[&a, &b]).await;
    assert_eq!(logs(&a).call(&key, "x").await?, "1");
    assert_eq!(logs(&c).call(&key, "yy").await?, "2");
    sleep(secs(30)).await;
    assert_eq!(status(&c).held, held);
    network.heal();
    settled(&[&a, &b, &c]).await;
    assert_eq!(logs(&b).call(&key, "").await?, "3");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn on_request_the_shards_of_a_failed_member_wait_for_it() -> Result {
    let (network, options) = (MemoryNetwork::new(12), options().wait_for_failed(true));
    let [a, b, c, d] = servers(&network, options).await?;
    let ([of_c, _], [of_d, _]) = (keys_of(&c)?, keys_of(&d)?);
    c.abort().await;
    sleep(secs(30)).await;
    assert_eq!(logs(&a).call(&of_c, "x").await, Err(CallError::Unreachable));
    let c = node(&network).name("n2").seed(a.address()).join().await?;
    serve(&c, options)?;
    assert_eq!(logs(&a).call(&of_c, "x").await?, "1");

    d.abort().await;
    sleep(secs(30)).await;
    assert_eq!(logs(&a).call(&of_d, "x").await, Err(CallError::Unreachable));
    b.forget("n3")?;
    assert_eq!(logs(&a).call(&of_d, "x").await?, "1");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_holder_refuses_calls_while_most_participants_have_failed() -> Result {
    for (options, is_refused) in [
        (options(), true),
        (options().min_members(1), false),
        (options().wait_for_failed(true), false),
    ] {
        let network = MemoryNetwork::new(1);
        let [a, b, c] = servers(&network, options).await?;
        let [key, _] = keys_of(&a)?;
        network.partition([a.address()], [b.address(), c.address()]);
        sleep(secs(30)).await;
        assert_eq!(logs(&a).call(&key, "x").await.err(), is_refused.then_some(CallError::NoHolder));
        assert_eq!(logs(&a).problem() == Some(Problem::CutOff(2)), is_refused);
        network.heal();
        sleep(secs(30)).await;
        assert_eq!(logs(&a).call(&key, "").await? == "0", is_refused);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_holder_answers_beside_one_failed_participant_and_many_crashed_jobs() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b] = servers(&network, options()).await?;
    let [key, _] = keys_of(&a)?;
    for _ in 0..3 {
        node(&network).seed(a.address()).join().await?.abort().await;
    }
    b.abort().await;
    until(|| a.members().iter().filter(|it| it.is_live()).count() == 1).await;
    assert_eq!(logs(&a).call(&key, "x").await?, "1");
    Ok(())
}
