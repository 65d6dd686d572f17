//! Which members a confirmation counts, and when a node refuses to count.

use rumormill_tokio::Key;
use rumormill_tokio::cluster::{
    Cluster, Event, MemberState, MemoryNetwork, NotReady, Outcome, Recipients, Requirement,
    RotationError, SendError, Uncertainty,
};
use tokio::time::sleep;

use crate::support::*;

#[tokio::test(start_paused = true)]
#[ignore = "slow; `.ci/run slow` runs it"]
async fn an_expected_size_outlasts_the_memory_of_failed_members() -> Result {
    let network = MemoryNetwork::new(1);
    let builder =
        node(&network).config(config(|it| it.expected_size = Some(3))).keys(Key::generate());
    let a = builder.clone().join().await?;
    let b = builder.clone().seed(a.address()).join().await?;
    let refused = a.send("early").await;
    assert!(matches!(
        refused,
        Err(SendError::Uncertain(Uncertainty::BelowExpectedSize { known: 2, .. }))
    ));
    assert!(matches!(a.rotate_key().await, Err(RotationError::Uncertain(_))));
    assert_eq!(a.send("a majority").confirmed_by(Recipients::live()).await?.reach().have, 2);

    let c = builder.seed(a.address()).join().await?;
    assert_eq!(a.send("complete").await?.reach().have, 3);
    network.partition([a.address(), b.address()], [c.address()]);
    sleep(secs(3 * 3600)).await;
    assert_eq!(a.members().len(), 2);
    assert!(matches!(a.send("x").await, Err(SendError::Uncertain(_))));
    assert!(matches!(a.send("x").trust_member_list().await?, Outcome::Met(_)));

    let client =
        node(&network).config(config(|it| it.client = true)).keys(a.key_ring().ok_or("keys")?);
    assert!(matches!(
        client.seed(a.address()).join().await?.send("x").await,
        Err(SendError::Uncertain(_))
    ));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_absolute_number_waits_for_enough_members() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, _b] = cluster(&network).await?;
    assert!(matches!(
        a.send("x").at_least(3).await,
        Err(SendError::TooFewRecipients { known: 2, .. })
    ));
    let (outcome, _c) = tokio::join!(
        a.send("x").at_least(3).into_future(),
        node(&network).seed(a.address()).join()
    );
    assert!(matches!(outcome?, Outcome::Met(reach) if reach.have == 3));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_forgotten_member_has_left_on_all_nodes_and_rejoins_if_it_runs() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b, c] = cluster(&network).await?;
    network.partition([a.address(), b.address()], [c.address()]);
    let state = |at: &Cluster| at.member(c.id()).map(|member| member.state());
    until(|| [&a, &b].map(state) == [Some(MemberState::Failed); 2]).await;
    assert_eq!(a.forget(c.address())?.len(), 1);
    find(&mut b.events(), |event| {
        matches!(event, Event::Left(it) if it.name() == "n2").then_some(())
    })
    .await;
    assert!(matches!(b.send("x").await?, Outcome::Met(reach) if reach.of == 2));
    assert_eq!(b.forget("n2")?, []);
    network.heal();
    until(|| [&a, &b].map(state) == [Some(MemberState::Alive); 2]).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn processed_means_that_the_application_has_acknowledged() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b, _helper] = cluster(&network).await?;
    b.set_tag("role", "db")?;
    until(|| a.member(b.id()).is_some_and(|it| it.tag("role").is_some())).await;
    let send = || a.send("x").confirmed_by(Recipients::tag("role", "db")).processed();
    let (skipped, handled) = (send().start().await?, send().start().await?);
    sleep(secs(3)).await;
    assert_eq!((b.metrics().delivered, handled.reach().have), (2, 0));
    network.block(b.address(), a.address());
    b.acknowledge(a.id(), handled.number());
    assert!(matches!(handled.outcome().await, Outcome::Met(_)));
    assert!(matches!(skipped.outcome().await, Outcome::Missed(_)));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn nodes_that_join_at_once_through_different_seeds_know_each_other() -> Result {
    for seed in 0..20 {
        let network = MemoryNetwork::new(seed);
        network.set_latency(secs(1) / 100, secs(1) / 20);
        let old = cluster::<6>(&network).await?;
        let join = |via: &Cluster| node(&network).seed(via.address()).join();
        let new = <[_; 3]>::from(tokio::try_join!(join(&old[0]), join(&old[1]), join(&old[2]))?);
        assert!(old.iter().chain(&new).all(|node| node.members().len() == 9), "seed {seed}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn nodes_that_have_waited_long_do_not_found_a_cluster_before_a_new_seed_can_answer() -> Result
{
    let network = MemoryNetwork::new(1);
    let [founder] = cluster(&network).await?;
    let a = node(&network).seed("127.0.0.1:7109").start().await?;
    let b = node(&network).seed(a.address()).start().await?;
    tokio::time::sleep(secs(20)).await;
    network.block(a.address(), founder.address());
    a.set_seeds([b.address(), founder.address()])?;
    tokio::time::sleep(secs(1)).await;
    assert!(a.readiness().is_err());
    network.heal();
    a.ready().await?;
    assert_eq!(a.send("x").await?.reach().have, 3);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_chain_of_nodes_joins_when_its_first_one_does() -> Result {
    let network = MemoryNetwork::new(1);
    let mut chain = vec![node(&network).seed("127.0.0.1:7101").start().await?];
    for previous in 0..2 {
        chain.push(node(&network).seed(chain[previous].address()).start().await?);
    }
    sleep(secs(60)).await;
    assert!(chain.iter().all(|node| node.readiness() == Err(NotReady::SeedNotJoined)));
    let founder = node(&network).bind("127.0.0.1:7101").join().await?;
    until(|| chain.iter().all(|node| node.readiness().is_ok())).await;
    assert_eq!(founder.send("x").await?.reach().have, 4);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn most_of_the_live_members_are_never_a_minority_of_all() -> Result {
    let network = MemoryNetwork::new(1);
    let nodes: [_; 7] = cluster(&network).await?;
    let (few, most) = nodes.split_at(3);
    // The smaller side detects two failures before the others.
    network.partition(
        nodes[..5].iter().map(Cluster::address),
        nodes[5..].iter().map(Cluster::address),
    );
    until(|| few[0].members().iter().filter(|it| it.is_live()).count() == 5).await;
    network.heal();
    network.partition(few.iter().map(Cluster::address), most.iter().map(Cluster::address));
    let mut requirement = Requirement::from(Recipients::live());
    (requirement.share, requirement.timeout) = (0.51, secs(1) / 4);
    let mut sizes = Vec::new();
    for _ in 0..100 {
        for node in few {
            if let Ok(outcome) = node.send("x").require(requirement.clone()).await {
                assert!(!matches!(outcome, Outcome::Met(_)), "{outcome:?}");
                sizes.push(outcome.reach().of);
            }
        }
    }
    assert!(sizes.iter().any(|size| *size <= 5), "three were never most of the live members");
    assert!(matches!(most[0].send("x").require(requirement).await?, Outcome::Met(_)));
    Ok(())
}

/// When the last message is sent, the first is still tracked, but the second is not.
#[tokio::test(start_paused = true)]
async fn a_message_does_not_ask_the_recipients_of_one_from_before_a_restart() -> Result {
    let network = MemoryNetwork::new(9);
    let a = node(&network).join().await?;
    let b = node(&network).tag("role", "db").seed(a.address()).join().await?;
    b.abort().await;
    let _first = a.send("all").timeout(secs(60)).start().await?;
    let second =
        a.send("db").confirmed_by(Recipients::tag("role", "db")).timeout(secs(2)).start().await?;
    let _b = node(&network).bind(b.address()).seed(a.address()).join().await?;
    assert!(!second.at(1.0).await);
    sleep(secs(1)).await;
    assert!(matches!(a.send("again").await?, Outcome::Met(_)));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn each_confirmation_is_counted_once_by_its_outcome() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b, c] = cluster(&network).await?;
    let _subscriptions = [b.subscribe("t").await?, c.subscribe("t").await?];
    let confirm_each_kind = async |requirement: Requirement| {
        let _counted = a.send("x").require(requirement.clone()).await;
        let _counted = a.map().put("k", "x").require(requirement.clone()).await;
        let _counted = a.publish("t", "x").require(requirement).await;
        let counts = a.metrics().confirmations;
        [counts.met, counts.open, counts.missed, counts.refused]
    };
    assert_eq!(confirm_each_kind(Requirement::default()).await, [3, 0, 0, 0]);

    c.abort().await;
    let mut brief = Requirement::default();
    brief.timeout = millis(300);
    assert_eq!(confirm_each_kind(brief).await, [3, 3, 0, 0]);
    let has_failed = |node: &Cluster| a.member(node.id()).is_some_and(|it| !it.is_live());
    until(|| has_failed(&c)).await;
    assert_eq!(confirm_each_kind(Requirement::default()).await, [3, 3, 3, 0]);

    b.abort().await;
    until(|| has_failed(&b)).await;
    assert_eq!(confirm_each_kind(Recipients::live().into()).await, [3, 3, 3, 3]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_message_that_a_lone_node_has_confirmed_is_not_unconfirmed() -> Result {
    let network = MemoryNetwork::new(1);
    let [alone] = cluster(&network).await?;
    alone.broadcast("before").await?;
    assert!(matches!(alone.send("confirmed").await?, Outcome::Met(_)));
    alone.broadcast("after").await?;
    assert_eq!(alone.metrics().unconfirmed, 2);

    let joiner = node(&network).seed(alone.address()).join().await?;
    until(|| joiner.metrics().delivered == 3 && alone.metrics().unconfirmed == 0).await;
    joiner.abort().await;
    alone.broadcast("lost").await?;
    sleep(secs(1)).await;
    assert_eq!(alone.metrics().unconfirmed, 1);
    Ok(())
}
