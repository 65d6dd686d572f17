//! Control messages do not wait behind the bulk data on a slow link.

use std::ops::RangeInclusive;
use std::time::Duration;

use rumormill_core::cluster::topics::Delivery;
use rumormill_tokio::cluster::testing::{Error, Link};
use rumormill_tokio::cluster::{Cluster, MemoryNetwork};
use tokio::runtime::Builder;
use tokio::time::{sleep, timeout};

const SEEDS: RangeInclusive<u64> = 1..=12;
const SERVICES: [Service; 3] = [Service::Map, Service::Topic, Service::Broadcast];
const LENGTHS: [usize; 2] = [1000, 1_000_000];

/// A few round trips through the queue of the slow link.
const SOON: Duration = Duration::from_millis(800);

/// The queue of a slow link, and the time within which a subscription begins on that link.
#[derive(Clone, Copy, Debug)]
struct Bottleneck {
    queue: Duration,
    bound: Duration,
}

/// Congestion control keeps this queue from overflowing, so only the sender's backlog could delay a
/// control message.
const DEEP: Bottleneck = Bottleneck { queue: Duration::from_secs(1), bound: SOON };

/// This queue holds three datagrams. One member's bulk data can keep it so full that another member
/// loses several probes in a row, and probes back off to one a second. The bound allows for four such
/// seconds.
const SHALLOW: Bottleneck =
    Bottleneck { queue: Duration::from_millis(50), bound: Duration::from_secs(4) };

#[derive(Clone, Copy, Debug)]
enum Service {
    Map,
    Topic,
    Broadcast,
}

/// Two nodes on a link of 500 kbit/s. The first keeps the link full with payloads of `length` bytes.
async fn backlogged(
    seed: u64,
    queue: Duration,
    service: Service,
    length: usize,
) -> Result<[Cluster; 2], Error> {
    let network = MemoryNetwork::new(seed);
    let busy = Cluster::builder().network(&network).join().await?;
    let join = || Cluster::builder().network(&network).seed(busy.address()).join();
    let slow = join().await?;
    // A healthy member lets the sender run ahead of the lagging one.
    let healthy = join().await?;
    let mut bulk = slow.subscribe("bulk").await?;
    tokio::spawn(async move { while bulk.next().await.is_some() {} });
    sleep(Duration::from_secs(8)).await;
    network.set_link(slow.address(), Link::default().rate(500_000).queue(queue));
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

async fn subscribe_beside_backlog(
    seed: u64,
    link: Bottleneck,
    service: Service,
    length: usize,
) -> Result<(), Error> {
    println!("seed {seed}, {link:?}, {service:?}, {length} bytes");
    let [busy, slow] = backlogged(seed, link.queue, service, length).await?;
    let mut alerts = timeout(link.bound, busy.subscribe("alerts")).await??;
    let orders = timeout(link.bound, slow.subscribe("orders")).await??;
    for _ in 0..40 {
        timeout(SOON, slow.publish("alerts", "fire")).await??;
        let delivery = timeout(SOON, alerts.next()).await?;
        assert!(matches!(delivery, Some(Delivery::Message { .. })));
        assert!(alerts.unaware().is_empty() && orders.unaware().is_empty());
        sleep(Duration::from_millis(250)).await;
    }
    Ok(())
}

fn subscribe_beside_each_backlog(seed: u64, link: Bottleneck) -> Result<(), Error> {
    for service in SERVICES {
        for length in LENGTHS {
            run(subscribe_beside_backlog(seed, link, service, length))?;
        }
    }
    Ok(())
}

/// Runs a case in simulated time. Its nodes end with it, so they do not disturb the next case.
fn run(case: impl Future<Output = Result<(), Error>>) -> Result<(), Error> {
    Builder::new_current_thread().enable_time().start_paused(true).build()?.block_on(case)
}

#[test]
fn a_subscription_begins_promptly_whichever_service_has_a_backlog() -> Result<(), Error> {
    subscribe_beside_each_backlog(1, DEEP)
}

/// The map is the hardest case, since the lagging replica also fetches from the healthy member.
#[test]
fn a_subscription_begins_although_the_link_drops_its_probes() -> Result<(), Error> {
    SEEDS
        .into_iter()
        .try_for_each(|seed| run(subscribe_beside_backlog(seed, SHALLOW, Service::Map, 1000)))
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn both_bounds_of_a_subscription_hold_for_every_seed_and_backlog() -> Result<(), Error> {
    for seed in SEEDS {
        subscribe_beside_each_backlog(seed, DEEP)?;
        subscribe_beside_each_backlog(seed, SHALLOW)?;
    }
    Ok(())
}
