//! A service that joins `rumormill run`. The quick start has the commands.
use rumormill::cluster::{Cluster, Event};

#[tokio::main]
pub(crate) async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let seed = std::env::var("SEED").unwrap_or("localhost:7101".into());
    let node = Cluster::builder().name("web-1").tag("role", "web").key_file("group.key");
    let cluster = node.seed(seed).join().await?;
    let (mut events, mut stop) = (cluster.events(), Box::pin(tokio::signal::ctrl_c()));
    println!("{}", cluster.send("invalidate cache v42").await?.reach());
    loop {
        tokio::select! {
            Some(event) = events.next() => match event {
                Event::Message { from, payload, .. } => println!("{from}: {payload:?}"),
                Event::Failed(member) => println!("{member} has failed"),
                _ => {}
            },
            _ = &mut stop => return Ok(cluster.leave().await?),
        }
    }
}
