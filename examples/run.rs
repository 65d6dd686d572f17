//! A service that joins `rumormill run`. The README has the commands.
use rumormill::cluster::{Cluster, Event};

#[tokio::main]
pub(crate) async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let seed = std::env::var("SEED").unwrap_or("localhost:7101".into());
    let node = Cluster::builder().name("web-1").tag("role", "web").key_file("group.key");
    let cluster = node.seed(seed).join().await?;
    let mut events = cluster.events();
    println!("{}", cluster.send("cache v42 is void").await?.reach()); // 2 of 2 members have it
    while let Some(event) = events.next().await {
        match event {
            Event::Message { payload, .. } if payload == "quit" => break,
            Event::Message { from, payload, .. } => println!("{}: {payload:?}", from.name()),
            Event::Failed(member) => println!("{member} has failed"),
            _ => {}
        }
    }
    Ok(cluster.leave().await?)
}
