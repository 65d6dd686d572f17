//! A confirmed call does not overtake the lingering updates of its node.

use rumormill_tokio::cluster::{All, Cluster, Event, Events, MemoryNetwork, Outcome};
use tokio::time::{sleep, timeout};

use crate::support::*;

#[derive(Clone, Copy, Debug)]
enum Update {
    Put,
    Delete,
    Broadcast,
    /// The last of so many broadcasts that it waits for its segment to fill. They stay within the quota.
    Burst,
}

#[derive(Clone, Copy, Debug)]
enum Call {
    Send,
    Write,
    Publish,
}

const CALLS: [Call; 3] = [Call::Send, Call::Write, Call::Publish];

/// Nodes that linger, in three zones.
async fn lingering(size: usize) -> Result<Vec<Cluster>> {
    let network = MemoryNetwork::new(1);
    network.set_latency(millis(5), millis(0));
    let builder = node(&network).config(config(|it| it.linger = millis(400)));
    let mut nodes = Vec::<Cluster>::new();
    for number in 0..size {
        let seed = nodes.first().map(Cluster::address);
        nodes.push(builder.clone().zone(format!("z{}", number % 3)).seeds(seed).join().await?);
    }
    sleep(secs(15)).await;
    Ok(nodes)
}

async fn confirm(sender: &Cluster, call: Call) -> Result {
    let outcome = match call {
        Call::Send => sender.send("reload").confirmed_by(All).await?,
        Call::Write => sender.map().put("reload", "").confirmed_by(All).await?,
        Call::Publish => sender.publish("reload", "").confirmed_by(All).await?,
    };
    assert!(matches!(outcome, Outcome::Met(_)), "{call:?}: {outcome:?}");
    Ok(())
}

/// Whether the message is among the events that have arrived.
async fn has_arrived(events: &mut Events, message: &str) -> bool {
    while let Ok(Some(event)) = timeout(millis(0), events.next()).await {
        if matches!(event, Event::Message { payload, .. } if payload == message) {
            return true;
        }
    }
    false
}

/// Makes the update and the call, and counts the members that then lack the update.
async fn lacking(nodes: &[Cluster], sender: &Cluster, update: Update, call: Call) -> Result<usize> {
    let others = nodes.iter().filter(|it| it.id() != sender.id());
    let others = Vec::from_iter(others.map(|it| (it, it.events())));
    sender.map().put("key", "old").await?;
    sleep(secs(1)).await;
    match update {
        Update::Put => sender.map().put("key", "new").await?,
        Update::Delete => sender.map().delete("key").await?,
        Update::Broadcast => _ = sender.broadcast("new").await?,
        Update::Burst => {
            for payload in ["old"; 80].into_iter().chain(["new"]) {
                sender.broadcast(payload).await?;
            }
        }
    }
    confirm(sender, call).await?;
    let mut lacking = 0;
    for (node, mut events) in others {
        let has_it = match update {
            Update::Broadcast | Update::Burst => has_arrived(&mut events, "new").await,
            _ => node.map().get("key").is_none_or(|it| it == "new"),
        };
        lacking += usize::from(!has_it);
    }
    Ok(lacking)
}

/// Tries each pair of an update and a call from the first `senders` nodes.
async fn check_all_pairs(size: usize, senders: usize) -> Result {
    let nodes = lingering(size).await?;
    let mut subscriptions = Vec::new();
    for node in &nodes {
        subscriptions.push(node.subscribe("reload").await?);
    }
    for update in [Update::Put, Update::Delete, Update::Broadcast, Update::Burst] {
        for call in CALLS {
            for sender in &nodes[..senders] {
                assert_eq!(lacking(&nodes, sender, update, call).await?, 0, "{update:?} {call:?}");
            }
        }
    }
    Ok(())
}

/// One of the senders is the collector.
#[tokio::test(start_paused = true)]
async fn each_confirmed_call_takes_each_update_with_it() -> Result {
    check_all_pairs(5, 5).await
}

#[tokio::test(start_paused = true)]
async fn a_confirmed_call_overtakes_no_update_that_would_take_relays() -> Result {
    check_all_pairs(40, 2).await
}
