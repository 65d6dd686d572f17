//! The streams of the member list, and the calls that take or return a member.

use std::collections::HashSet;
use std::iter;

use rumormill_tokio::cluster::members::{MemberUpdate, MemberWatch};
use rumormill_tokio::cluster::{Event, Events, ForgetError, Member, MemberState, MemoryNetwork};
use serde_json::json;
use tokio::time::{sleep, timeout};

use crate::support::*;

fn names(members: &[Member]) -> Vec<&str> {
    members.iter().map(Member::name).collect()
}

async fn next(watch: &mut MemberWatch) -> MemberUpdate {
    timeout(secs(60), watch.next()).await.expect("an update comes").expect("the node runs")
}

/// The waiting events that say whether a member is live.
fn arrivals_and_departures(events: &mut Events) -> Vec<String> {
    let describe = |event| match event {
        Event::Joined(member) => Some(format!("joined {}", member.name())),
        Event::Recovered(member) => Some(format!("recovered {}", member.name())),
        Event::Failed(member) => Some(format!("failed {}", member.name())),
        Event::Left(member) => Some(format!("left {}", member.name())),
        _ => None,
    };
    iter::from_fn(|| events.try_next()).filter_map(describe).collect()
}

#[tokio::test(start_paused = true)]
async fn a_watch_yields_the_members_and_then_each_change() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b, c] = cluster(&network).await?;
    sleep(secs(10)).await;
    let mut watch = a.watch_members();
    let first = next(&mut watch).await;
    assert_eq!((names(&first.added), first.freshness), (vec!["n0", "n1", "n2"], Ok(())));
    assert!(timeout(secs(60), watch.next()).await.is_err(), "nothing has changed");

    for node in [&a, &b] {
        node.set_tag("role", "db")?;
        let update = timeout(millis(900), watch.next()).await?.expect("the node runs");
        assert!(
            matches!(&update.changed[..], [it] if it.id() == node.id() && it.tag("role").is_some())
        );
    }
    c.leave().await?;
    let update = next(&mut watch).await;
    assert_eq!((names(&update.removed), names(&update.live)), (vec!["n2"], vec!["n0", "n1"]));

    let stopping = a.clone();
    tokio::spawn(async move { stopping.abort().await });
    assert!(timeout(secs(1), watch.next()).await?.is_none());
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_slow_reader_skips_to_the_latest_members() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b] = cluster(&network).await?;
    let mut watch = a.watch_members();
    next(&mut watch).await;
    node(&network).name("passing").seed(a.address()).join().await?.leave().await?;
    let _late = node(&network).name("late").seed(a.address()).join().await?;
    b.leave().await?;
    sleep(secs(10)).await;
    let update = next(&mut watch).await;
    assert_eq!((names(&update.added), names(&update.removed)), (vec!["late"], vec!["n1"]));
    assert!(watch.try_next().is_none());
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_watch_reports_the_beginning_and_the_end_of_an_outage() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b, c] = cluster(&network).await?;
    let mut watch = a.watch_members();
    network.partition([a.address()], [b.address(), c.address()]);
    let mut update = next(&mut watch).await;
    while update.live.len() > 1 {
        update = next(&mut watch).await;
    }
    assert!(update.freshness.is_err());
    // The node waits in vain for `c`, and then becomes fresh although no member changes.
    c.abort().await;
    network.heal();
    while update.freshness.is_err() {
        update = next(&mut watch).await;
    }
    assert_eq!(names(&update.live), ["n0", "n1"]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_events_begin_with_the_present_members_after_a_call_of_events() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b, c, d, e] = cluster(&network).await?;
    drop(a.events());
    network.partition([d.address()], [&a, &b, &c, &e].map(|it| it.address()));
    e.abort().await;
    sleep(secs(60)).await;
    let mut events = a.observe_members();
    assert_eq!(arrivals_and_departures(&mut events), ["joined n1", "joined n2"]);

    a.forget(e.id())?;
    network.heal();
    sleep(secs(60)).await;
    assert_eq!(arrivals_and_departures(&mut events), ["joined n3"]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_events_begin_with_the_present_members_after_the_early_events_are_dropped() -> Result {
    let [a, b] = cluster(&MemoryNetwork::new(1)).await?;
    for _ in 0..17 {
        b.send(vec![0; 1 << 20]).await?.into_result()?;
    }
    assert_eq!(arrivals_and_departures(&mut a.observe_members()), ["joined n1"]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_identity_forgets_only_its_own_process() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, _b, c] = cluster(&network).await?;
    c.abort().await;
    let successor = node(&network).name("n2").bind(c.address()).seed(a.address()).join().await?;
    successor.abort().await;
    until(|| a.member(successor.id()).is_some_and(|it| it.state() == MemberState::Failed)).await;
    assert!(matches!(a.forget(c.id()), Err(ForgetError::Unknown(_))));
    assert_eq!(names(&a.forget(successor.id())?), ["n2"]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_local_member_can_be_hashed_and_serialised() -> Result {
    let network = MemoryNetwork::new(1);
    let [seed] = cluster(&network).await?;
    let client = node(&network).config(config(|it| it.client = true)).seed(seed.address());
    for builder in [node(&network), client] {
        let node = builder.name("web-1").tag("role", "web").start().await?;
        let member = node.local_member();
        let expected = json!({
            "name": "web-1",
            "address": node.address(),
            "epoch": node.id().epoch().0,
            "state": "alive",
            "zone": null,
            "tags": {"role": "web"},
        });
        assert_eq!(serde_json::to_value(&member)?, expected);
        assert_eq!(HashSet::from([member.clone(), member]).len(), 1);
    }
    Ok(())
}
