//! A hosted protocol that misbehaves harms nothing else.

use std::iter;
use std::panic::catch_unwind;
use std::time::Duration;

use rumormill_contract::trace::replay_protocol;
use rumormill_contract::util::seen;
use rumormill_contract::{Change, Ticks};
use rumormill_protocols::protocols::renyi_erdos::{RenyiErdos, Settings};
use rumormill_tokio::cluster::hosting::{Problem, ProtocolError};
use rumormill_tokio::cluster::{All, Cluster, ClusterBuilder, MemoryNetwork, Outcome};
use tokio::time::{sleep, timeout};

use crate::hosting::{Order, Puppet, blob, host, join, problems, puppet};
use crate::support::{Result, config, node, secs, until};

const MS: Duration = Duration::from_millis(1);

fn with_bystander(builder: ClusterBuilder) -> ClusterBuilder {
    let config = config(|it| it.probe_interval = Some(50 * MS));
    builder.config(config).protocol("bystander", 1, Puppet::default())
}

async fn pair(network: &MemoryNetwork) -> Result<[Cluster; 2]> {
    join(&with_bystander(host(network))).await
}

/// After ten probe intervals, the services and another protocol work promptly. Returns the problems of both nodes.
async fn unharmed([a, b]: &[Cluster; 2]) -> Result<[Vec<Problem>; 2]> {
    sleep(500 * MS).await;
    let working = async {
        assert!(matches!(a.send("message").await?, Outcome::Met(_)));
        assert!(matches!(a.map().put("key", "value").confirmed_by(All).await?, Outcome::Met(_)));
        let _subscription = b.subscribe("topic").await?;
        assert!(matches!(a.publish("topic", "news").confirmed_by(All).await?, Outcome::Met(_)));
        a.protocol::<Puppet>("bystander")?.request(Order::Send(blob(1))).await?;
        assert_eq!(b.protocol::<Puppet>("bystander")?.notices().next().await, Some(Ok(blob(1))));
        Result::Ok(())
    };
    timeout(secs(1), working).await??;
    Ok([a, b].map(problems))
}

/// On this link, the flood's queue alone takes some seconds.
#[tokio::test(start_paused = true)]
async fn a_flood_is_dropped_and_counted() -> Result {
    let network = MemoryNetwork::new(1);
    let nodes = pair(&network).await?;
    network.set_latency(10 * MS, Duration::ZERO);
    network.set_loss(0.02);
    puppet(&nodes[0]).request(Order::Repeat(Ticks(0), Order::Send(blob(1 << 20)).into())).await?;
    assert_eq!(unharmed(&nodes).await?, [vec![Problem::OverQuota, Problem::Throttled], vec![]]);
    let traffic = puppet(&nodes[0]).status().traffic;
    assert!(traffic.sent < 5 && traffic.over_quota > 50, "{traffic:?}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn endless_messages_to_itself_are_throttled() -> Result {
    let nodes = pair(&MemoryNetwork::new(2)).await?;
    puppet(&nodes[0]).request(Order::SendTo(nodes[0].id())).await?;
    assert_eq!(unharmed(&nodes).await?, [vec![Problem::Throttled, Problem::OverQuota], vec![]]);
    assert!(puppet(&nodes[0]).read(|it| it.received) > 1000);
    timeout(MS, puppet(&nodes[0]).request(Order::Send(blob(1)))).await??;
    Ok(timeout(secs(1), nodes[0].leave()).await??)
}

#[tokio::test(start_paused = true)]
async fn messages_that_it_cannot_decode_are_counted() -> Result {
    let (network, memory) =
        (MemoryNetwork::new(3), seen::Memory { origins: 1, forget_after: None });
    let other = RenyiErdos::new(Settings { margin: 0, memory, period: Ticks(100), max_payload: 1 });
    let a = with_bystander(host(&network)).join().await?;
    let b = with_bystander(node(&network))
        .protocol("puppet", 1, other)
        .seed(a.address())
        .join()
        .await?;
    for _ in 0..3 {
        puppet(&a).request(Order::Send(blob(9))).await?;
    }
    assert!(matches!(unharmed(&[a, b.clone()]).await?[1][..], [Problem::Undecodable(..)]));
    assert_eq!(b.protocols()[1].traffic.undecodable, 3);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn unread_notices_become_a_gap() -> Result {
    let nodes = pair(&MemoryNetwork::new(4)).await?;
    for _ in 0..18 {
        puppet(&nodes[0]).request(Order::Send(blob(1 << 20))).await?;
    }
    assert_eq!(unharmed(&nodes).await?, [[], []]);
    let mut notices = puppet(&nodes[1]).notices();
    assert!(notices.try_next() == Some(Err(ProtocolError::Lagged(2))));
    assert_eq!(iter::from_fn(|| notices.try_next()).flatten().count(), 16);
    assert_eq!(puppet(&nodes[1]).status().traffic.dropped_notices, 2);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_change_of_the_view_and_too_long_a_message_are_reported() -> Result {
    let nodes = pair(&MemoryNetwork::new(5)).await?;
    puppet(&nodes[0]).request(Order::Remove(nodes[1].id())).await?;
    puppet(&nodes[0]).request(Order::Send(blob(2_000_000))).await?;
    assert_eq!(unharmed(&nodes).await?[0], [Problem::Refused, Problem::TooLong(2_000_003)]);
    let traffic = puppet(&nodes[0]).status().traffic;
    assert_eq!((traffic.refused, traffic.too_long, traffic.sent), (1, 1, 0));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_panic_stops_that_protocol_alone() -> Result {
    let nodes = pair(&MemoryNetwork::new(6)).await?;
    let [a, b] = nodes.each_ref().map(puppet);
    a.request(Order::Repeat(Ticks(10), Order::Panic.into())).await?;
    let mut notices = a.notices();
    assert_eq!(timeout(secs(1), tokio::spawn(async move { notices.next().await })).await??, None);
    let message = a.status().panic.ok_or("it has panicked")?;
    assert!(message.starts_with("as ordered") && !a.status().running);
    assert_eq!(
        a.request(Order::Send(blob(1))).await,
        Err(ProtocolError::Panicked(message.clone()))
    );
    until(|| b.read(|it| it.changes == [Change::Down(nodes[0].id())])).await;
    assert_eq!(unharmed(&nodes).await?, [vec![Problem::Panicked(message)], vec![]]);
    assert!(matches!(b.request(Order::Panic).await, Err(ProtocolError::Panicked(_))));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_replay_repeats_the_panic() -> Result {
    let node = host(&MemoryNetwork::new(7)).record("a panic").join().await?;
    assert!(puppet(&node).request(Order::Panic).await.is_err());
    let trace = node.take_trace().ok_or("it records")?;
    let panic =
        catch_unwind(|| replay_protocol::<Puppet>(&trace, "puppet", 1)).expect_err("it panics");
    assert_eq!(panic.downcast_ref(), puppet(&node).status().panic.as_ref());
    Ok(())
}
