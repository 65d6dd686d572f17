//! Nodes that pause, crash, or have a wrong clock.

use rumormill_tokio::cluster::{Cluster, Event, MemoryNetwork};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::time::sleep;

use crate::support::*;

/// Starts a task and a query handler on `node`. Each sends a message after a second.
async fn start_work(caller: &Cluster, node: &Cluster) -> Result<UnboundedReceiver<()>> {
    let (sender, finished) = unbounded_channel();
    let work = move || {
        let sender = sender.clone();
        async move {
            sleep(secs(1)).await;
            sender.send(()).expect("the test listens");
            Ok("")
        }
    };
    let task = work();
    node.spawn(async { drop(task.await) });
    node.respond("work", move |_| work())?;
    tokio::spawn(caller.call(node.id(), "work", "").timeout(secs(60)).into_future());
    sleep(millis(100)).await;
    Ok(finished)
}

#[tokio::test(start_paused = true)]
async fn a_paused_node_stands_still_and_then_reads_what_has_arrived() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b] = cluster(&network).await?;
    let finished = start_work(&a, &b).await?;
    network.pause(b.address())?;
    let sent = network.bytes_sent(b.address());
    a.broadcast("wake up").await?;
    sleep(secs(2)).await;
    assert_eq!(
        (finished.len(), b.metrics().delivered, network.bytes_sent(b.address())),
        (0, 0, sent)
    );

    network.block(a.address(), b.address());
    network.resume(b.address())?;
    sleep(millis(1)).await;
    assert_eq!((finished.len(), b.metrics().delivered), (2, 1));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_crashed_node_sends_nothing_more_and_frees_its_address() -> Result {
    for is_paused in [false, true] {
        let network = MemoryNetwork::new(1);
        let [a, b] = cluster(&network).await?;
        let mut finished = start_work(&a, &b).await?;
        if is_paused {
            network.pause(b.address())?;
        }
        b.broadcast("never sent").await?;
        let sent = network.bytes_sent(b.address());
        network.crash(b.address()).await?;
        assert!(network.resume(b.address()).is_err() && network.crash(b.address()).await.is_err());
        b.closed().await;
        assert_eq!(finished.recv().await, None);
        find(&mut a.events(), |it| matches!(it, Event::Failed(_)).then_some(())).await;
        assert_eq!((a.metrics().delivered, network.bytes_sent(b.address())), (0, sent));

        let again = node(&network).name("n1").bind(b.address()).seed(a.address()).join().await?;
        assert_eq!(again.send("back").await?.reach().have, 2);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_spawned_task_ends_when_its_node_leaves() -> Result {
    let [a] = cluster(&MemoryNetwork::new(1)).await?;
    let (sender, mut finished) = unbounded_channel();
    a.spawn(async move {
        sleep(secs(60)).await;
        sender.send(()).expect("the test listens");
    });
    a.leave().await?;
    assert_eq!(finished.recv().await, None);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_clocks_decide_which_concurrent_write_wins() -> Result {
    for (offsets, winner) in [([0, 0], "later"), ([3000, 0], "earlier"), ([0, -3000], "earlier")] {
        let network = MemoryNetwork::new(1);
        let [a, b] = cluster(&network).await?;
        network.set_clock_offset(a.address(), offsets[0]);
        network.set_clock_offset(b.address(), offsets[1]);
        sleep(secs(10)).await;
        network.partition([a.address()], [b.address()]);
        a.map().put("key", "earlier").local().await?;
        sleep(secs(1)).await;
        b.map().put("key", "later").local().await?;
        network.heal();
        until(|| a.map().get("key") == b.map().get("key")).await;
        assert_eq!(a.map().get("key"), Some(winner.into()), "{offsets:?}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_takes_its_epoch_from_its_own_clock() -> Result {
    let epoch = async |offset| -> Result<u64> {
        let (network, address) = (MemoryNetwork::new(1), "10.0.0.1:1".parse()?);
        network.set_clock_offset(address, offset);
        Ok(node(&network).bind(address).join().await?.id().epoch().0)
    };
    assert_eq!(epoch(500).await? - epoch(-500).await?, 1000);
    assert_eq!(epoch(i64::MIN).await?, 1);
    assert_eq!(epoch(i64::MAX).await?, (1 << 48) - 1, "an epoch has 48 bits");
    Ok(())
}
