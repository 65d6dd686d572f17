//! Gaps that no publisher reports.

use super::*;

const GAP: &str = "?: 0 missed";

async fn is_quiet(subscription: &mut Subscription) -> bool {
    timeout(secs(60), subscription.next()).await.is_err()
}

#[tokio::test(start_paused = true)]
async fn a_subscription_that_begins_in_an_outage_gets_a_gap_before_the_first_message() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b] = cluster(&network).await?;
    let mut earlier = b.subscribe("other").await?;
    network.partition([a.address()], [b.address()]);
    let mut subscription = b.subscribe("a").await?;
    a.publish("other.a", "unheard").await?;
    a.publish("a", "lost").await?;
    network.heal();
    assert_eq!(next(&mut subscription).await, format!("n0 {GAP}"));
    a.publish("a", "x").await?;
    assert_eq!(next(&mut subscription).await, "n0 a: x");
    assert!(is_quiet(&mut earlier).await);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_publisher_that_goes_during_an_outage_leaves_one_gap() -> Result {
    for (length, crashes, restarts) in
        [(2, true, true), (2, true, false), (20, false, true), (200, true, false)]
    {
        let network = MemoryNetwork::new(1);
        let [a, b, c] = cluster(&network).await?;
        let mut subscription = b.subscribe("a").await?;
        network.partition([b.address()], [a.address(), c.address()]);
        sleep(secs(length)).await;
        let _unconfirmed = timeout(millis(100), a.publish("a", "lost")).await;
        if crashes {
            a.abort().await;
        } else {
            let _at_risk = a.leave().await;
        }
        let successor = node(&network).name("n0").bind(a.address()).seed(c.address());
        let _successor = if restarts { Some(successor.start().await?) } else { None };
        network.heal();
        assert!(next(&mut subscription).await.ends_with(GAP), "{length} {crashes} {restarts}");
        assert!(is_quiet(&mut subscription).await, "{length} {crashes} {restarts}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn neither_an_outage_nor_a_crash_nor_a_departure_alone_leaves_a_gap() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, others @ ..] = cluster::<5>(&network).await?;
    let mut subscription = a.subscribe("a").await?;
    network.partition([a.address()], others.iter().map(Cluster::address));
    assert!(is_quiet(&mut subscription).await);
    network.heal();
    assert!(is_quiet(&mut subscription).await);
    others[0].abort().await;
    assert!(is_quiet(&mut subscription).await);
    others[1].leave().await?;
    assert!(is_quiet(&mut subscription).await);
    Ok(())
}
