//! A service that joins `rumormill run`. docs/agent/README.md has the commands.
use rumormill::cluster::{Cluster, Event, Live};

#[tokio::main]
pub(crate) async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let seed = std::env::var("SEED").unwrap_or("localhost:7101".into());
    let node = Cluster::builder().name("web-2").tag("role", "web").key_file("group.key");
    let cluster = node.seed(seed).join().await?;
    let (mut events, mut stop) = (cluster.events(), tokio::spawn(stop_signal()));
    println!("{}", cluster.send("invalidate cache v42").confirmed_by(Live).await?.reach());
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

/// Waits for Ctrl-C, or for the signal with which a supervisor stops a service.
async fn stop_signal() -> std::io::Result<()> {
    #[cfg(unix)]
    let mut terminate = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::terminate())?;
    #[cfg(windows)]
    let mut terminate = tokio::signal::windows::ctrl_shutdown()?;
    tokio::select! {
        result = tokio::signal::ctrl_c() => result,
        _ = terminate.recv() => Ok(()),
    }
}
