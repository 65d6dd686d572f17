//! Control messages do not wait behind the bulk data on a slow link.

use std::time::Duration;

use rumormill_core::cluster::topics::Delivery;
use rumormill_tokio::cluster::testing::{Error, Link};
use rumormill_tokio::cluster::{Cluster, MemoryNetwork};
use tokio::time::{sleep, timeout};

/// A few round trips through the full queue of the slow link.
const SOON: Duration = Duration::from_millis(800);

#[derive(Clone, Copy, Debug)]
enum Service {
    Map,
    Topic,
    Broadcast,
}

/// Two nodes on a link of 500 kbit/s. The first keeps the link full with payloads of `length` bytes.
async fn backlogged(service: Service, length: usize) -> Result<[Cluster; 2], Error> {
    let network = MemoryNetwork::new(2);
    let busy = Cluster::builder().network(&network).join().await?;
    let join = || Cluster::builder().network(&network).seed(busy.address()).join();
    let slow = join().await?;
    // A healthy member lets the sender run ahead of the slow one.
    let healthy = join().await?;
    let mut bulk = slow.subscribe("bulk").await?;
    tokio::spawn(async move { while bulk.next().await.is_some() {} });
    sleep(Duration::from_secs(8)).await;
    network.set_link(slow.address(), Link::default().rate(500_000));
    let sender = busy.clone();
    tokio::spawn(async move {
        for key in 0..3_000_000 / length {
            let payload = vec![0; length];
            let is_sent = match service {
                Service::Map => sender.map().put(key.to_string(), payload).await.is_ok(),
                Service::Topic => sender.publish("bulk", payload).await.is_ok(),
                Service::Broadcast => sender.broadcast(payload).await.is_ok(),
            };
            assert!(is_sent);
        }
        sleep(Duration::from_secs(60)).await;
        drop(healthy);
    });
    sleep(Duration::from_secs(2)).await;
    Ok([busy, slow])
}

#[tokio::test(start_paused = true)]
async fn a_subscription_begins_promptly_whichever_service_has_a_backlog() -> Result<(), Error> {
    for service in [Service::Map, Service::Topic, Service::Broadcast] {
        for length in [1000, 1_000_000] {
            println!("{service:?}, {length} bytes");
            let [busy, slow] = backlogged(service, length).await?;
            let mut alerts = timeout(SOON, busy.subscribe("alerts")).await??;
            let orders = timeout(SOON, slow.subscribe("orders")).await??;
            for _ in 0..40 {
                timeout(SOON, slow.publish("alerts", "fire")).await??;
                let delivery = timeout(SOON, alerts.next()).await?;
                assert!(matches!(delivery, Some(Delivery::Message { .. })));
                assert!(alerts.unaware().is_empty() && orders.unaware().is_empty());
                sleep(Duration::from_millis(250)).await;
            }
        }
    }
    Ok(())
}
