//! Publish/subscribe.

mod allowance;
mod lagging;
mod outages;
mod strangers;
mod streams;

use std::ops::Range;

use bytes::Bytes;
use rumormill_tokio::cluster::topics::{Delivery, MAX_SUBSCRIPTIONS, Subscription};
use rumormill_tokio::cluster::{
    All, Cluster, Event, MAX_MESSAGE, MemoryNetwork, Outcome, OverlayConfig, Recipients,
    Requirement, ServiceError, Warning,
};
use tokio::time::{Instant, sleep, timeout};

use crate::support::*;

/// The next delivery as text: `n0 a: x`, or `n0 a: 2 missed`.
async fn next(subscription: &mut Subscription) -> String {
    match timeout(secs(300), subscription.next()).await.expect("it comes in time") {
        Some(Delivery::Message { from, topic, payload, .. }) => {
            format!(
                "{} {topic}: {}",
                from.name(),
                String::from_utf8_lossy(&payload).trim_end_matches('\0')
            )
        }
        Some(Delivery::Missed { from, topic, count, lagged, .. }) => {
            let topic = topic.map_or("?".into(), String::from);
            format!(
                "{} {topic}: {count} {}",
                from.name(),
                if lagged { "dropped" } else { "missed" }
            )
        }
        other => panic!("{other:?}"),
    }
}

fn padded(number: usize, length: usize) -> Bytes {
    let mut payload = number.to_string().into_bytes();
    payload.resize(length, 0);
    payload.into()
}

#[tokio::test(start_paused = true)]
async fn a_message_reaches_the_matching_subscriptions_of_all_members() -> Result {
    let [a, b, c] = cluster(&MemoryNetwork::new(1)).await?;
    let (mut own, mut eu) = (a.subscribe("orders.>").await?, b.subscribe("*.eu").await?);
    let mut orders = b.subscribe("orders.*").await?;
    assert_eq!(eu.unaware(), []);
    for (topic, members) in
        [("orders.eu", 2), ("orders.eu.new", 1), ("orders", 0), ("alerts.eu", 1)]
    {
        assert_eq!(a.publish(topic, "x").await?, members, "{topic}");
    }
    assert_eq!(
        [next(&mut own).await, next(&mut own).await],
        ["n0 orders.eu: x", "n0 orders.eu.new: x"]
    );
    assert_eq!([next(&mut eu).await, next(&mut eu).await], ["n0 orders.eu: x", "n0 alerts.eu: x"]);
    c.publish("orders.us", "y").await?;
    assert_eq!(
        [next(&mut orders).await, next(&mut orders).await],
        ["n0 orders.eu: x", "n2 orders.us: y"]
    );

    drop((own, eu, orders));
    sleep(secs(1)).await;
    assert_eq!((c.publish("orders.eu", "z").await?, b.metrics().subscriptions), (0, 0));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn loss_and_reordering_leave_no_gap_from_the_first_message_on() -> Result {
    let network = MemoryNetwork::new(2);
    let [a, b] = cluster(&network).await?;
    network.set_loss(0.1);
    network.set_latency(secs(1) / 100, secs(1) / 100);
    let mut subscription = b.subscribe("a").await?;
    let newcomer = node(&network).name("new").seed(a.address()).start().await?;
    let lengths =
        || (0..300).map(|number| if number % 100 == 50 { MAX_MESSAGE } else { 10 + number });
    let publishing = async {
        for (number, length) in lengths().enumerate() {
            assert_eq!(newcomer.publish("a", padded(number, length)).await, Ok(1));
        }
    };
    let reading = async {
        for number in 0..300 {
            assert_eq!(next(&mut subscription).await, format!("new a: {number}"));
        }
    };
    tokio::join!(publishing, reading);
    assert!(network.dropped() > 100);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_partition_is_reported_by_topic_even_if_nothing_follows() -> Result {
    let network = MemoryNetwork::new(3);
    let [a, b, c] = cluster(&network).await?;
    let mut subscription = c.subscribe(">").await?;
    assert_eq!(a.publish("a", "before").confirmed_by(All).await?.reach().have, 1);
    network.partition([a.address(), b.address()], [c.address()]);
    a.publish("a", "in flight").await?;
    sleep(secs(30)).await;
    for topic in ["a", "b", "b"] {
        a.publish(topic, "skipped").await?;
    }
    let outcome = a.publish("b", "skipped").confirmed_by(All).await?;
    assert!(matches!(outcome, Outcome::Missed(reach) if reach.silent == [c.id()]));
    let late = c.subscribe("late").await?;
    assert_eq!(late.unaware().len(), 2);

    network.heal();
    for expected in ["n0 a: before", "n0 a: 2 missed", "n0 b: 3 missed"] {
        assert_eq!(next(&mut subscription).await, expected);
    }
    until(|| late.unaware().is_empty()).await;
    a.publish("b", "after").await?;
    assert_eq!(next(&mut subscription).await, "n0 b: after");
    assert_eq!(c.metrics().topic_messages_missed, 5);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_gap_of_very_many_topics_is_still_counted() -> Result {
    let network = MemoryNetwork::new(3);
    let [a, b] = cluster(&network).await?;
    let mut subscription = b.subscribe("orders.*").await?;
    assert_eq!(a.publish("orders.first", "").confirmed_by(All).await?.reach().have, 1);
    network.partition([a.address()], [b.address()]);
    sleep(secs(30)).await;
    for number in 0..3000 {
        a.publish(format!("orders.{number}"), "").await?;
    }
    network.heal();
    let mut deliveries = Vec::new();
    while deliveries.len() < 1 + 1024 + 1 {
        deliveries.push(next(&mut subscription).await);
    }
    assert_eq!(
        (&deliveries[1][..], &deliveries[1025][..]),
        ("n0 orders.0: 1 missed", "n0 ?: 1976 missed")
    );
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_member_that_was_forgotten_learns_that_it_may_have_missed_anything() -> Result {
    let network = MemoryNetwork::new(4);
    let [a, b] = cluster(&network).await?;
    let mut subscription = b.subscribe("a").await?;
    assert_eq!(a.publish("a", "before").confirmed_by(All).await?.reach().have, 1);
    network.partition([a.address()], [b.address()]);
    a.publish("a", "lost").await?;
    sleep(secs(30)).await;
    a.forget("n1")?;
    sleep(secs(2)).await;
    network.heal();
    while a.publish("a", "after").await? == 0 {
        sleep(secs(1)).await;
    }
    for expected in ["n0 a: before", "n0 ?: 0 missed", "n0 a: after"] {
        assert_eq!(next(&mut subscription).await, expected);
    }
    Ok(())
}

/// Nothing is in flight when the partition begins, and the subscriber may never have had a message.
#[tokio::test(start_paused = true)]
async fn what_is_published_while_a_member_is_forgotten_is_reported() -> Result {
    for (had_one, is_mutual) in [(true, false), (false, false), (true, true), (false, true)] {
        let network = MemoryNetwork::new(4);
        let [a, b] = cluster(&network).await?;
        let mut subscription = b.subscribe("a").await?;
        if had_one {
            assert_eq!(a.publish("a", "before").confirmed_by(All).await?.reach().have, 1);
            assert_eq!(next(&mut subscription).await, "n0 a: before");
        }
        network.partition([a.address()], [b.address()]);
        sleep(secs(30)).await;
        a.forget("n1")?;
        if is_mutual {
            b.forget("n0")?;
        }
        sleep(secs(2)).await;
        assert_eq!(a.publish("a", "dropped").await?, 0);
        network.heal();
        while a.publish("a", "after").await? == 0 {
            sleep(secs(1)).await;
        }
        for expected in ["n0 ?: 0 missed", "n0 a: after"] {
            assert_eq!(next(&mut subscription).await, expected, "{had_one}, {is_mutual}");
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_slow_subscription_paces_its_topic_and_no_other() -> Result {
    let [a, b] = cluster(&MemoryNetwork::new(5)).await?;
    let (mut slow, mut other) = (b.subscribe("slow").await?, b.subscribe("other").await?);
    let begun = Instant::now();
    let publishing = async {
        for number in 0..80 {
            a.publish("slow", padded(number, 200_000)).await.expect("it runs");
        }
        assert!(begun.elapsed() > secs(50));
    };
    let reading = async {
        for number in 0..80 {
            sleep(secs(2)).await;
            assert_eq!(next(&mut slow).await, format!("n0 slow: {number}"));
            let before = Instant::now();
            a.publish("other", "x").await.expect("it runs");
            assert_eq!(next(&mut other).await, "n0 other: x");
            assert!(before.elapsed() < secs(1) / 10);
        }
    };
    tokio::join!(publishing, reading);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_subscription_that_reports_progress_holds_its_publishers_beyond_the_stall_timeout()
-> Result {
    let [a, b] = cluster(&MemoryNetwork::new(5)).await?;
    let busy = b.subscribe("a").await?;
    let publishing = async {
        for _ in 0..4 {
            a.publish("a", vec![0; MAX_MESSAGE]).await.expect("it runs");
        }
        Instant::now()
    };
    let working = async {
        for _ in 0..30 {
            sleep(secs(1)).await;
            busy.report_progress();
        }
        Instant::now()
    };
    let (published, worked) = tokio::join!(publishing, working);
    assert!((secs(4)..secs(6)).contains(&(published - worked)));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_subscription_that_is_not_read_is_left_behind_and_counts_as_lacking_what_it_drops()
-> Result {
    let config = config(|it| (it.limits.shrink_services, it.expected_size) = (5, Some(1)));
    let a = node(&MemoryNetwork::new(6)).config(config).name("a").join().await?;
    let mut unread = a.subscribe("a").await?;
    for number in 0..14 {
        a.publish("a", padded(number, 100_000)).await?;
    }
    assert!(matches!(a.publish("a", "").confirmed_by(All).await?, Outcome::Missed(_)));
    for number in 0..11 {
        assert_eq!(next(&mut unread).await, format!("a a: {number}"));
    }
    assert_eq!(next(&mut unread).await, "a a: 4 dropped");
    assert!(matches!(a.publish("a", "again").confirmed_by(All).await?, Outcome::Met(_)));
    assert_eq!(next(&mut unread).await, "a a: again");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_confirmation_counts_the_subscribers_and_the_members_that_may_be() -> Result {
    let network = MemoryNetwork::new(7);
    let [a, b, c, d] = cluster(&network).await?;
    d.abort().await;
    assert_eq!(a.publish("a", "").confirmed_by(All).await, Err(ServiceError::NoSubscribers));
    let _subscriptions = (b.subscribe("a").await?, c.subscribe("*").await?);
    until(|| a.member(d.id()).is_some_and(|member| !member.is_live())).await;

    let outcome = a.publish("a", "").confirmed_by(All).await?;
    assert!(
        matches!(&outcome, Outcome::Missed(it) if (it.have, it.of) == (2, 3) && it.silent == [d.id()]),
        "{outcome:?}"
    );
    let outcome = a.publish("a", "").confirmed_by(Recipients::live()).await?;
    assert!(matches!(outcome, Outcome::Met(reach) if (reach.have, reach.of) == (2, 2)));
    assert!(matches!(a.publish("a", "").confirmed_by(All).at_least(2).await?, Outcome::Met(_)));
    assert_eq!(
        a.publish("b", "").confirmed_by(Recipients::member("n1")).await,
        Err(ServiceError::NoSubscribers)
    );
    assert_eq!(a.metrics().published, 3);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_publication_that_times_out_before_it_is_sent_names_the_member_that_it_awaits() -> Result
{
    let network = MemoryNetwork::new(7);
    let [a, b] = cluster(&network).await?;
    let mut subscription = b.subscribe("a").await?;
    // The first publication of a node, and a later one.
    for (text, address) in [("first", "127.0.0.1:7101"), ("later", "127.0.0.1:7102")] {
        let address = address.parse()?;
        network.block(address, a.address());
        let new = node(&network).bind(address).seed(b.address()).join().await?;
        until(|| a.member(new.id()).is_some()).await;
        let publish = |payload| a.publish("a", payload).confirmed_by(Recipients::member("n1"));
        let refused = publish("unsent").timeout(secs(1)).await;
        assert_eq!(refused, Err(ServiceError::UnknownSubscriptions(address)));
        assert!(matches!(publish(text).await?, Outcome::Met(_)));
        assert_eq!(next(&mut subscription).await, format!("n0 a: {text}"));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_that_leaves_flushes_its_publications_or_warns() -> Result {
    let network = MemoryNetwork::new(8);
    let [a, b, c] = cluster(&network).await?;
    let mut subscription = c.subscribe("a").await?;
    a.publish("a", padded(1, MAX_MESSAGE)).await?;
    a.leave().await?;
    assert_eq!(next(&mut subscription).await, "n0 a: 1");

    assert_eq!(b.publish("a", "2").confirmed_by(All).await?.reach().have, 1);
    let mut events = b.observe();
    network.block(b.address(), c.address());
    b.publish("a", "3").await?;
    let error = b.leave_within(secs(1)).await.expect_err("a subscriber is out of reach");
    assert_eq!(a.unflushed(), None);
    assert_eq!(error.at_risk().publications[0].id(), c.id());
    find(&mut events, |it| {
        matches!(it, Event::Warning(Warning::UnconfirmedPublications(_))).then_some(())
    })
    .await;

    c.leave().await?;
    assert_eq!(next(&mut subscription).await, "n1 a: 2");
    // The subscriber has had an outage, so it may report the members that have gone.
    while let Some(last) = subscription.next().await {
        assert!(matches!(last, Delivery::Missed { topic: None, .. }), "{last:?}");
    }
    assert_eq!(c.publish("a", "").await, Err(ServiceError::Closed));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn what_cannot_work_is_refused_with_its_cause() -> Result {
    let network = MemoryNetwork::new(9);
    let [a] = cluster(&network).await?;
    let refusal = async |node: &Cluster, pattern| {
        node.subscribe(pattern).await.expect_err(pattern).to_string()
    };
    assert!(refusal(&a, "orders*").await.contains("whole token"));
    assert!(matches!(a.publish("orders.*", "").await, Err(ServiceError::InvalidName(_))));
    assert!(matches!(
        a.publish("a", vec![0; MAX_MESSAGE + 1]).await,
        Err(ServiceError::TooLong(_))
    ));
    let mut processed = Requirement::default();
    processed.processed = true;
    assert_eq!(a.publish("a", "").require(processed).await, Err(ServiceError::Processed));

    let mut subscriptions = Vec::new();
    for _ in 0..MAX_SUBSCRIPTIONS {
        subscriptions.push(a.subscribe("a").await?);
    }
    assert!(refusal(&a, "a").await.contains("at most 16384 subscriptions"));

    let overlay = node(&network)
        .config(config(|it| it.overlay = Some(OverlayConfig::default())))
        .start()
        .await?;
    assert!(refusal(&overlay, "a").await.contains("overlay"));
    Ok(())
}
