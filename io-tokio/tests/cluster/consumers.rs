//! Applications that read slowly, or not at all.

use std::time::Duration;

use rumormill_tokio::cluster::{Cluster, MAX_MESSAGE, MemoryNetwork, Outcome, SendError};
use tokio::time::{sleep, timeout};

use crate::support::*;

#[tokio::test(start_paused = true)]
async fn a_slow_consumer_slows_the_sender_and_gets_everything() -> Result {
    let [a, b, _c, _d] = cluster(&MemoryNetwork::new(1)).await?;
    let mut events = b.events();
    let consumer = async {
        for number in 0..10_001_u32 {
            assert_eq!(message(&mut events).await.1[..4], number.to_le_bytes());
            let ahead = a.metrics().sent - u64::from(number);
            assert!(number > 1000 || ahead < 9000, "the sender is {ahead} ahead");
            sleep(Duration::from_millis(1)).await;
        }
    };
    let producer = async {
        for number in 0..10_001_u32 {
            a.broadcast(number.to_le_bytes().repeat(250)).await.expect("it is sent");
        }
    };
    tokio::join!(consumer, producer);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_sender_waits_for_a_consumer_that_reports_progress() -> Result {
    for reports in [true, false] {
        let [a, b, _c] = cluster(&MemoryNetwork::new(1)).await?;
        let mut events = b.events();
        let consumer = async {
            for _ in 0..30 {
                sleep(secs(1)).await;
                reports.then(|| events.report_progress());
            }
            arrivals(&mut events, 20).await
        };
        let producer = async {
            for _ in 0..20 {
                a.broadcast(vec![0; MAX_MESSAGE]).await.expect("it is sent");
            }
        };
        assert_eq!(tokio::join!(consumer, producer).0 == [true; 20], reports);
    }
    Ok(())
}

/// Sends 20 MiB, and returns which messages were confirmed by all.
async fn flood(sender: &Cluster) -> Result<Vec<bool>> {
    let mut confirmed = Vec::new();
    for _ in 0..20 {
        confirmed.push(matches!(sender.send(vec![0; MAX_MESSAGE]).await?, Outcome::Met(_)));
    }
    Ok(confirmed)
}

#[tokio::test(start_paused = true)]
async fn a_stalled_consumer_confirms_only_what_it_gets_and_learns_what_it_missed() -> Result {
    let [a, b, c] = cluster(&MemoryNetwork::new(1)).await?;
    let mut events = b.events();
    let confirmed = flood(&a).await?;
    assert!(b.metrics().paused);
    assert_eq!(c.metrics().delivered, 20);
    let arrived = arrivals(&mut events, 20).await;
    assert!(confirmed[0] && arrived.contains(&false) && arrived[19], "{arrived:?}");
    assert!(confirmed.iter().zip(&arrived).all(|(confirmed, arrived)| confirmed <= arrived));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_application_that_takes_no_events_blocks_nothing() -> Result {
    let [a, never, dropped] = cluster(&MemoryNetwork::new(1)).await?;
    drop(dropped.events());
    let observer = dropped.observe();
    assert_eq!(flood(&a).await?, [true; 20]);
    for mut late in [never.events(), observer] {
        assert_eq!(arrivals(&mut late, 20).await, [&[false; 5][..], &[true; 15]].concat());
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn observers_lose_events_independently() -> Result {
    let [a, b] = cluster(&MemoryNetwork::new(1)).await?;
    let (mut stalled, mut interrupted, mut prompt) = (b.observe(), b.observe(), b.observe());
    let (sent, _, all) =
        tokio::join!(flood(&a), arrivals(&mut interrupted, 10), arrivals(&mut prompt, 20));
    assert_eq!([sent?, all], [[true; 20]; 2]);
    assert!(b.observe().try_next().is_none());
    assert_eq!(arrivals(&mut stalled, 20).await, [&[false; 5][..], &[true; 15]].concat());
    for _ in 10..20 {
        message(&mut interrupted).await;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn each_stream_gets_every_message_and_dropping_a_slow_one_releases_the_sender() -> Result {
    let [a, b] = cluster(&MemoryNetwork::new(1)).await?;
    let (slow, mut one, mut other) = (b.events(), b.events(), b.events());
    for _ in 0..3 {
        a.broadcast(vec![0; MAX_MESSAGE]).await?;
    }
    let release = async {
        sleep(secs(2)).await;
        assert_eq!(b.metrics().delivered, 1);
        drop(slow);
    };
    let (one, other, ()) = tokio::join!(arrivals(&mut one, 3), arrivals(&mut other, 3), release);
    assert_eq!([one, other], [[true; 3]; 2]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn applications_that_send_before_they_read_get_an_error_and_lose_nothing() -> Result {
    let [a, b] = cluster(&MemoryNetwork::new(1)).await?;
    let mut streams = [a.events(), b.events()];
    let send = async |node: &Cluster| loop {
        if let Err(error) = node.broadcast(vec![0; 100_000]).await {
            return error;
        }
    };
    let errors = timeout(secs(60), async { tokio::join!(send(&a), send(&b)) }).await?;
    assert_eq!(errors, (SendError::Deadlock, SendError::Deadlock));
    for (events, sender) in streams.iter_mut().zip([&b, &a]) {
        assert!(!arrivals(events, sender.metrics().sent as usize).await.contains(&false));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn slow_consumers_that_keep_reading_are_no_deadlock() -> Result {
    let [a, b] = cluster(&MemoryNetwork::new(1)).await?;
    for mut events in [a.events(), b.events()] {
        tokio::spawn(async move {
            while events.next().await.is_some() {
                sleep(secs(2)).await;
            }
        });
    }
    let send = async |node: &Cluster| {
        for _ in 0..120 {
            node.broadcast(vec![0; 100_000]).await?;
        }
        Result::Ok(())
    };
    tokio::try_join!(send(&a), send(&b)).map(drop)
}
