//! A call takes at most one and a half times the round trips that its messages need. `limit` has the exceptions.

mod calls;
mod group;
mod ping;

use std::future::poll_fn;
use std::pin::pin;
use std::time::Duration;

use rumormill_tokio::catalogue::Memory;
use rumormill_tokio::cluster::{All, MemoryNetwork, Outcome};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use self::calls::Call;
use self::group::{Group, NAME, Result};
use crate::support::{config, millis, node, secs};

const HOP: Duration = millis(1);
const ROUND_TRIP: Duration = millis(2);
const SHARDS: u32 = 64;

/// How often each caller calls. This outlasts the bursts that the node's pacers allow.
const TIMES: u32 = 10;

fn network() -> MemoryNetwork {
    let network = MemoryNetwork::new(1);
    network.set_latency(HOP, Duration::ZERO);
    network
}

/// The time that the messages of a call need.
fn needed(call: Call, members: usize) -> Duration {
    let is_large = members > 10;
    // The depth of the trees that carry broadcasts and statistics, and bulk writes.
    let depth = if is_large { 3 } else { 1 };
    let write_depth = if is_large { 2 } else { 1 };
    let hops = match call {
        Call::Publish => 1,
        Call::Broadcast => depth,
        Call::PutWatched => write_depth,
        Call::Send
        | Call::SendAtLeast
        | Call::SendProcessed
        | Call::SendSampled
        | Call::SendByTag => depth + 1,
        Call::Put | Call::PutConfirmed | Call::Delete | Call::MemberState => write_depth + 1,
        Call::Stats => 2 * depth,
        Call::PublishConfirmed
        | Call::Subscribe
        | Call::Request
        | Call::Query
        | Call::QueryByTag
        | Call::Shard
        | Call::Hosted => 2,
    };
    HOP * hops
}

fn limit(call: Call, members: usize, callers: u64) -> Duration {
    let needed = needed(call, members);
    match call {
        // A publisher cannot tell this caller from a steady stream, which it sends in batches.
        Call::Publish if members > 10 => config(|_| {}).pacing_interval,
        // Concurrent messages form a batch, which waits until the batch in flight is acknowledged.
        Call::Broadcast
        | Call::Send
        | Call::SendAtLeast
        | Call::SendProcessed
        | Call::SendSampled
        | Call::SendByTag
        | Call::PutWatched
            if callers > 1 =>
        {
            2 * needed.max(ROUND_TRIP)
        }
        _ => needed * 3 / 2,
    }
}

async fn check(members: usize, callers: u64) -> Result {
    let group = Group::start(node(&network()), members, SHARDS).await?;
    let mut slow = Vec::new();
    for call in Call::ALL {
        sleep(secs(1)).await;
        call.repeat(&group, 1, 1).await?;
        let start = Instant::now();
        call.repeat(&group, callers, TIMES.into()).await?;
        let taken = start.elapsed() / TIMES;
        let limit = limit(call, members, callers);
        if taken > limit {
            slow.push(format!("{call:?} takes {taken:?}, which is over {limit:?}"));
        }
    }
    assert!(slow.is_empty(), "{slow:#?}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn one_caller_among_three_members() -> Result {
    check(3, 1).await
}

#[tokio::test(start_paused = true)]
async fn many_callers_among_three_members() -> Result {
    check(3, 64).await
}

#[tokio::test(start_paused = true)]
async fn one_caller_among_thirty_members() -> Result {
    check(30, 1).await
}

#[tokio::test(start_paused = true)]
async fn many_callers_among_thirty_members() -> Result {
    check(30, 8).await
}

#[tokio::test(start_paused = true)]
async fn the_first_hit_of_a_search_takes_one_round_trip() -> Result {
    let builder = node(&network()).catalogue(Memory::of(["title"]));
    let group = Group::start(builder, 3, SHARDS).await?;
    let start = Instant::now();
    group.caller().search("title")?.next().await.ok_or("nothing was found")?;
    assert_eq!(start.elapsed(), ROUND_TRIP);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_query_takes_one_round_trip_for_each_burst() -> Result {
    let bursts_of_two = config(|it| it.limits.shrink_services = 6);
    let group = Group::start(node(&network()).config(bursts_of_two), 8, SHARDS).await?;
    sleep(secs(3)).await;
    let start = Instant::now();
    assert_eq!(group.caller().query(NAME, "").await?.all().await.len(), 8);
    assert_eq!(start.elapsed(), 4 * ROUND_TRIP);
    Ok(())
}

/// How often the future of each call is polled, if so many calls begin at once.
async fn polls_per_call<F>(calls: usize, call: impl Fn() -> F) -> usize
where
    F: Future<Output = ()> + Send + 'static,
{
    let counted = |call: F| async {
        let mut call = pin!(call);
        let mut polls = 0;
        let counting = poll_fn(|context| {
            polls += 1;
            call.as_mut().poll(context)
        });
        counting.await;
        polls
    };
    let polls = JoinSet::from_iter((0..calls).map(|_| counted(call()))).join_all().await;
    polls.into_iter().sum::<usize>() / calls
}

#[tokio::test(start_paused = true)]
async fn blocked_publications_and_statistics_sleep_until_their_turn() -> Result {
    let few_slots = config(|it| it.limits.confirmations = 100);
    let group = Group::start(node(&network()).config(few_slots), 3, SHARDS).await?;
    let publish = || {
        let publishing = group.caller().publish(NAME, vec![0; 10_000]);
        async { assert!(publishing.await.is_ok()) }
    };
    let confirm = || {
        let publishing = group.caller().publish(NAME, "").confirmed_by(All);
        async { assert!(matches!(publishing.await, Ok(Outcome::Met(_)))) }
    };
    let collect = || {
        let collecting = group.caller().stats(NAME);
        async { assert!(collecting.await.is_ok()) }
    };
    let polls = [
        polls_per_call(2000, publish).await,
        polls_per_call(3000, confirm).await,
        polls_per_call(12_000, collect).await,
    ];
    assert!(polls.iter().all(|polls| *polls < 5), "{polls:?}");
    Ok(())
}
