//! A replicated counter, hosted by three nodes of an encrypted cluster. Run it with `cargo run --example counter`.

mod counter;

use std::error::Error;
use std::time::Duration;

use rumormill::node::{Key, KeyRing};
use rumormill::{Cluster, SocketPeer};
use tokio::time::timeout;

use crate::counter::{Add, Counter};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let node = Cluster::builder().keys(KeyRing::new(Key::generate()));
    // Members need not host the same protocols. The seed hosts none.
    let seed = node.clone().name("seed").join().await?;
    let node = node.seed(seed.address()).protocol("counter", 1, Counter::new());

    let mut counters = Vec::new();
    for n in [5, -2, 4] {
        let counter = node.clone().join().await?.protocol::<Counter<SocketPeer>>("counter")?;
        counter.request(Add(n)).await?;
        counters.push(counter);
    }
    for counter in &counters {
        let mut values = counter.notices();
        while counter.read(Counter::value) != 7 {
            timeout(Duration::from_secs(60), values.next())
                .await?
                .ok_or("the counter has stopped")??;
        }
        let (value, status) = (counter.read(Counter::value), counter.status());
        println!(
            "{value}, after {} messages from {} neighbours",
            status.traffic.received,
            status.neighbors.len()
        );
    }
    Ok(())
}

#[test]
fn the_counters_converge() -> Result<(), Box<dyn Error>> {
    main()
}
