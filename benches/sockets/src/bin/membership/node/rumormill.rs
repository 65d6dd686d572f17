//! A `Cluster` with the default settings.

use std::net::SocketAddr;

use anyhow::Result;
use rumormill::cluster::{Cluster, Event};

use super::Change;

pub async fn run(seed: Option<SocketAddr>) -> Result<()> {
    let node = Cluster::builder().seeds(seed).start().await?;
    println!("{}", node.address());
    let mut events = node.events();
    while let Some(event) = events.next().await {
        match event {
            Event::Joined(member) | Event::Recovered(member) => {
                println!("{}", Change::Listed(member.address()));
            }
            Event::Failed(member) => println!("{}", Change::Failed(member.address())),
            _ => {}
        }
    }
    Ok(())
}
