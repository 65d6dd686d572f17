//! Topics, queries and monitoring. A shop publishes an order to the worker of its region, asks the
//! workers for their versions, and sums up their queues. Run it with `cargo run --example services`.

use std::error::Error;

use rumormill::cluster::queries::Answer;
use rumormill::cluster::topics::Delivery;
use rumormill::cluster::{Cluster, Live, tag};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let shop = Cluster::builder().name("shop").join().await?;
    let mut workers = Vec::new();
    for region in ["eu", "us"] {
        let builder = Cluster::builder().name(region).tag("role", "worker").tag("region", region);
        let worker = builder.seed(shop.address()).join().await?;
        worker.respond("version", |_| async { Ok("1.4.2") })?;
        worker.gauge("queue_depth").set(0.0)?;
        // From here on, the worker gets every order of its region.
        workers.push((worker.subscribe(&format!("orders.{region}.*")).await?, worker));
    }

    let outcome = shop.publish("orders.eu.new", "two pizzas").confirmed_by(Live).await?;
    println!("{}", outcome.into_result()?); // 1 of 1 members have it
    let (orders, worker) = &mut workers[0];
    let Some(Delivery::Message { topic, payload, .. }) = orders.next().await else {
        panic!("it has arrived")
    };
    println!("{topic}: {payload:?}");
    worker.gauge("queue_depth").add(1.0)?;

    let mut replies = shop.query("version", "").to(tag("role", "worker")).await?;
    while let Some(reply) = replies.next().await {
        println!("{}: {:?}", reply.from.name(), reply.answer);
        assert_eq!(reply.answer, Answer::Value("1.4.2".into()));
    }

    let stats = shop.stats("queue_depth").of(tag("role", "worker")).by("region").await?;
    for (region, group) in &stats.groups {
        println!("{region:?}: {} on {} of {} members", group.sum, group.covered, group.members);
    }
    assert_eq!((stats.total.count, stats.total.mean()), (2, Some(0.5)));
    Ok(())
}

#[test]
fn the_shop_reaches_its_workers() -> Result<(), Box<dyn Error>> {
    main()
}
