//! Subscribers that fall behind. Subscribers on slow links are tested in `rumormill-testbed`.

use rumormill_tokio::cluster::topics::Overflow;

use super::*;

#[tokio::test(start_paused = true)]
async fn a_subscription_that_drops_its_oldest_holds_up_no_publisher() -> Result {
    let [a, b] = cluster(&MemoryNetwork::new(1)).await?;
    let mut latest = b.subscribe_with("a", Overflow::Drop).await?;
    let begun = Instant::now();
    // A message follows each gap, however much is dropped meanwhile.
    for (round, expected) in ["6 dropped", "6", "19 dropped", "26"].into_iter().enumerate() {
        for number in 10 * round..10 * (round + 1) {
            let outcome = a.publish("a", padded(number, 300_000)).confirmed_by(All).await?;
            assert!(matches!(outcome, Outcome::Met(_)));
        }
        assert_eq!(next(&mut latest).await, format!("n0 a: {expected}"));
    }
    assert!(begun.elapsed() < secs(4));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_publisher_that_does_not_wait_skips_a_busy_reader_and_leaves_at_once() -> Result {
    let [a, b] = cluster(&MemoryNetwork::new(2)).await?;
    let (mut busy, mut other) = (b.subscribe("a").await?, b.subscribe("other").await?);
    let publish = |number| a.publish("a", padded(number, MAX_MESSAGE)).overflow(Overflow::Drop);
    let begun = Instant::now();
    for number in 0..11 {
        publish(number).await?;
    }
    assert!(matches!(publish(11).confirmed_by(All).await?, Outcome::Missed(_)));
    a.publish("other", "passes").await?;
    assert_eq!(next(&mut other).await, "n0 other: passes");
    assert_eq!(a.metrics().skipped_subscribers, [b.id()].into());
    a.leave().await?;
    assert!(begun.elapsed() < secs(4));
    for number in 0..9 {
        assert_eq!(next(&mut busy).await, format!("n0 a: {number}"));
    }
    assert_eq!(next(&mut busy).await, "n0 a: 3 missed");
    Ok(())
}

/// More messages are waiting than one report can list as gaps.
#[tokio::test(start_paused = true)]
async fn a_subscriber_behind_a_cut_link_is_named_and_learns_of_its_whole_backlog() -> Result {
    let network = MemoryNetwork::new(3);
    let [a, b, c] = cluster(&network).await?;
    let (mut cut, _other) = (b.subscribe("*").await?, c.subscribe_with("*", Overflow::Drop).await?);
    network.partition([a.address()], [b.address()]);
    for topic in ["a", "b"].repeat(7000) {
        a.publish(topic, "").await?;
    }
    assert_eq!(a.metrics().lagging_subscribers, [b.id()].into());
    until(|| a.metrics().skipped_subscribers == [b.id()].into()).await;
    network.heal();
    while b.metrics().topic_messages_missed < 14_000 {
        assert!(next(&mut cut).await.ends_with("missed"));
    }
    a.publish("a", "after").await?;
    assert_eq!(next(&mut cut).await, "n0 a: after");
    assert!(a.metrics().skipped_subscribers.is_empty());
    Ok(())
}
