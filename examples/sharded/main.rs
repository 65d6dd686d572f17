//! A sharded store keeps its entries while all of its servers are replaced.
//! Run it with `cargo run --example sharded`.

mod store;

use std::collections::VecDeque;
use std::error::Error;

use rumormill::cluster::Cluster;
use rumormill::cluster::placement::Options;
use store::Store;

async fn server(name: &str, seed: &Cluster) -> Result<Cluster, Box<dyn Error>> {
    let node = Cluster::builder().name(name).seed(seed.address()).join().await?;
    Store(node.placement("store")).serve(Options::default().shards(256))?;
    Ok(node)
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let client = Cluster::builder().join().await?;
    let mut servers = VecDeque::from([server("a", &client).await?, server("b", &client).await?]);
    let store = Store(client.placement("store"));
    let keys = Vec::from_iter((0..100).map(|number| format!("user/{number}")));
    for key in &keys {
        store.put(key, key.to_uppercase().as_bytes()).await?;
    }

    for name in ["c", "d"] {
        servers.push_back(server(name, &client).await?);
        let oldest = servers.pop_front().expect("there are three");
        oldest.leave().await?; // hands its shards over
        assert_eq!(oldest.unflushed(), None);
        for key in &keys {
            assert_eq!(store.get(key).await?, key.to_uppercase());
        }
        println!("{name} has replaced {}, and all entries are there", oldest.config().name);
        for (member, shards) in store.0.table(1)?.shares() {
            println!("  {} owns {shards} shards", member.name());
        }
    }
    Ok(())
}

#[test]
fn the_entries_outlive_their_servers() -> Result<(), Box<dyn Error>> {
    main()
}
