//! A leaving node gives its shards time to be stored, and lists the shards that were not.

use rumormill_tokio::cluster::placement::MAX_STATE;
use tokio::time::timeout;

use super::*;

fn unstored(node: &Cluster) -> Vec<Shard> {
    node.unflushed().and_then(|mut it| it.unstored_shards.remove("app")).unwrap_or_default()
}

/// Returns the only participant, which has just received all shards and runs them with `app`.
async fn last_participant(app: &App) -> Result<Cluster> {
    let [a, b] = cluster(&MemoryNetwork::new(1)).await?;
    App::default().serve(&a, SHARDS)?;
    app.serve(&b, SHARDS)?;
    until(|| status(&a).held + status(&b).held == SHARDS).await;
    a.leave().await?;
    Ok(b)
}

#[tokio::test(start_paused = true)]
async fn the_last_node_lists_the_shards_that_it_has_not_stored() -> Result {
    let all = Vec::from_iter(0..SHARDS);
    for (app, is_stored) in [
        (App::new(9, secs(25)), true),
        (App { starting: secs(25), ..App::new(9, secs(25)) }, true),
        (App::new(9, secs(35)), false),
        (App { fails_to_start: true, ..App::default() }, false),
        (App { fails_to_stop: true, ..App::default() }, false),
    ] {
        let node = last_participant(&app).await?;
        assert_eq!(timeout(secs(60), node.leave()).await?.is_ok(), is_stored);
        assert_eq!(dropped(&node), all);
        assert_eq!([saved(&app), unstored(&node)].concat(), all);
        assert_eq!(unstored(&node).is_empty(), is_stored);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_cut_off_stores_its_shards_shortly_before_a_firm_deadline() -> Result {
    for (is_late, limit) in
        [(false, millis(20)), (false, secs(2)), (false, secs(25)), (true, secs(5))]
    {
        let network = MemoryNetwork::new(1);
        let nodes = cluster::<5>(&network).await?;
        let app = App::new(9, millis(1));
        app.run(&nodes.each_ref(), 256).await?;
        let [node, others @ ..] = &nodes;
        let held = status(node).held as usize;
        network.partition([node.address()], others.iter().map(Cluster::address));
        if is_late {
            assert!(timeout(secs(12), node.leave()).await.is_err());
        }
        assert!(timeout(limit * 3 / 4, node.leave_within(limit)).await.is_err());
        assert!(saved(&app).is_empty(), "{limit:?}");
        timeout(limit / 4 + secs(1), node.closed()).await?;
        assert_eq!((saved(&app).len(), unstored(node)), (held, vec![]), "{limit:?}");
        assert_eq!(saved(&app), dropped(node));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn stored_shards_still_move_until_the_deadline_without_a_restart() -> Result {
    let [a, b] = cluster(&MemoryNetwork::new(2)).await?;
    let app = App { starting: secs(5), ..App::new(9, secs(1)) };
    app.run(&[&a, &b], 1024).await?;
    sleep(secs(5)).await;
    b.leave_within(secs(10)).await?;
    assert!(!saved(&app).is_empty());
    assert_eq!((b.unflushed(), status(&a).held, app.record().created), (None, 1024, 1024));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_shard_with_an_unconfirmed_transfer_is_listed_and_not_stored() -> Result {
    let network = MemoryNetwork::new(3);
    let [a, b] = cluster(&network).await?;
    let app = App::new(2_000_000, millis(1));
    app.run(&[&a, &b], SHARDS).await?;
    network.set_link(b.address(), Link::default().rate(1_000_000));
    assert!(b.leave_within(secs(5)).await.is_err());
    let (in_transit, rest): (Vec<_>, _) =
        dropped(&b).into_iter().partition(|it| unstored(&b).contains(it));
    assert_eq!((in_transit.len(), rest), (1, saved(&app)));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_slow_start_before_a_slow_stop_counts_as_progress() -> Result {
    let [a, b] = cluster(&MemoryNetwork::new(4)).await?;
    let app = App { starting: secs(25), ..App::new(9, secs(25)) };
    app.run(&[&a, &b], 8).await?;
    assert!(app.hand_over(&b).await? > secs(45));
    Ok(())
}

/// With this probe interval, the node waits longer for progress than between two attempts to move
/// an oversized shard. The shard that hangs keeps the node from giving up at once.
#[tokio::test(start_paused = true)]
async fn repeated_attempts_to_move_a_shard_do_not_count_as_progress() -> Result {
    let slow = config(|it| it.probe_interval = Some(secs(3)));
    let builder = node(&MemoryNetwork::new(5)).config(slow);
    let a = builder.clone().name("a").join().await?;
    let b = builder.name("b").seed(a.address()).join().await?;
    let app = App::new(MAX_STATE + 1, millis(1));
    app.run(&[&a, &b], 8).await?;
    assert_eq!(a.placement("app").call("k", "hang").await, Err(CallError::NoReply));
    let owner = a.placement("app").owner("k")?.ok_or("no owner")?;
    let holder = if owner.id() == a.id() { &a } else { &b };
    assert!(timeout(secs(200), holder.leave()).await?.is_err());
    assert!(unstored(holder).len() == 1 && !saved(&app).is_empty());
    Ok(())
}
