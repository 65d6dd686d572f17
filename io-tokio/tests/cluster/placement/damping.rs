//! A member that fails and returns repeatedly does not get its shards back each time.

use super::*;

fn weights(node: &Cluster) -> Vec<u8> {
    node.placements().remove(0).shares.iter().map(|it| it.weight).collect()
}

/// The names of the members that this node lists as damped.
fn damped(node: &Cluster) -> Vec<String> {
    let shares = node.placements().remove(0).shares;
    shares.iter().filter(|it| it.is_damped).map(|it| it.member.name().into()).collect()
}

fn created(nodes: &[Cluster]) -> u64 {
    nodes.iter().map(|it| status(it).created).sum()
}

async fn pause(network: &MemoryNetwork, node: &Cluster, length: Duration) -> Result {
    network.pause(node.address())?;
    sleep(length).await;
    Ok(network.resume(node.address())?)
}

/// Pauses the last node until it is declared failed, and lets it return.
async fn fail_last(network: &MemoryNetwork, nodes: &[Cluster; 4]) -> Result {
    network.pause(nodes[3].address())?;
    sleep(secs(15)).await;
    assert!(nodes[0].members().iter().all(|it| it.id() != nodes[3].id() || !it.is_live()));
    network.resume(nodes[3].address())?;
    sleep(secs(10)).await;
    Ok(())
}

/// Asserts that the shards of the last node have started empty one to five times during `flap`.
async fn check_restarts(flap: impl AsyncFn(&MemoryNetwork, &[Cluster; 6]) -> Result) -> Result {
    let network = MemoryNetwork::new(1);
    let nodes = servers(&network, options()).await?;
    let share = u64::from(status(&nodes[5]).held);
    let end = Instant::now() + secs(300);
    while Instant::now() < end {
        flap(&network, &nodes).await?;
    }
    let restarts = created(&nodes) - u64::from(SHARDS);
    assert!((share..=5 * share).contains(&restarts), "{restarts} restarts of {share} shards");
    sleep(secs(10)).await;
    assert_eq!(damped(&nodes[0]), ["n5"]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_shards_of_a_starved_member_restart_only_a_few_times() -> Result {
    for length in [8, 16, 40] {
        check_restarts(async |network, nodes| {
            pause(network, &nodes[5], secs(length)).await?;
            sleep(millis(100)).await;
            Ok(())
        })
        .await?;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_shards_behind_a_flipping_one_way_block_restart_only_a_few_times() -> Result {
    for is_inbound in [false, true] {
        check_restarts(async |network, nodes| {
            let flapping = nodes[5].address();
            for other in nodes[..5].iter().map(Cluster::address) {
                let (from, to) = if is_inbound { (other, flapping) } else { (flapping, other) };
                network.block(from, to);
            }
            sleep(secs(20)).await;
            network.heal();
            sleep(secs(20)).await;
            Ok(())
        })
        .await?;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn damping_begins_with_the_second_failure_and_ends_with_the_latest_weight() -> Result {
    for weight in [0, 3] {
        let network = MemoryNetwork::new(2);
        let nodes = servers(&network, options()).await?;
        fail_last(&network, &nodes).await?;
        assert_eq!(weights(&nodes[0]), [1, 1, 1, 1]);
        let mut events = nodes[3].events();
        fail_last(&network, &nodes).await?;
        assert_eq!(problem(&mut events).await, Problem::Damped(secs(60)));

        logs(&nodes[3]).set_weight(weight)?;
        nodes[3].set_tag("colour", "red")?;
        sleep(secs(10)).await;
        assert_eq!((weights(&nodes[0]), status(&nodes[3]).held), (vec![1, 1, 1, 0], 0));
        assert_eq!(problem(&mut events).await, Problem::DampingEnded);
        sleep(secs(5)).await;
        assert_eq!(weights(&nodes[0]), [1, 1, 1, weight]);
        assert!(damped(&nodes[0]).is_empty());
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_placement_that_waits_for_failed_members_damps_none() -> Result {
    let network = MemoryNetwork::new(3);
    let nodes = servers(&network, options().wait_for_failed(true)).await?;
    for _ in 0..3 {
        fail_last(&network, &nodes).await?;
        assert_eq!(weights(&nodes[0]), [1, 1, 1, 1]);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_damped_member_serves_when_too_few_others_do() -> Result {
    let network = MemoryNetwork::new(4);
    let nodes = servers(&network, options()).await?;
    fail_last(&network, &nodes).await?;
    fail_last(&network, &nodes).await?;
    assert_eq!(damped(&nodes[0]), ["n3"]);
    nodes[..2].iter().try_for_each(|it| logs(it).set_weight(0))?;
    sleep(secs(5)).await;
    assert_eq!(weights(&nodes[0]), [0, 0, 1, 0]);
    logs(&nodes[2]).set_weight(0)?;
    sleep(secs(5)).await;
    assert_eq!(status(&nodes[3]).held, SHARDS);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_damped_member_takes_over_the_states_when_all_others_leave_at_once() -> Result {
    let network = MemoryNetwork::new(6);
    network.set_latency(millis(20), millis(5));
    let nodes = servers(&network, options()).await?;
    fail_last(&network, &nodes).await?;
    fail_last(&network, &nodes).await?;
    let [a, b, c, last] = &nodes;
    assert_eq!(damped(a), ["n3"]);
    let before = status(last).created;
    tokio::try_join!(a.leave(), b.leave(), c.leave())?;
    assert_eq!((status(last).held, status(last).created), (SHARDS, before));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn repeated_faults_of_the_whole_network_leave_a_placement_its_owners() -> Result {
    let network = MemoryNetwork::new(5);
    let nodes: [_; 6] = servers(&network, options()).await?;
    let addresses = nodes.each_ref().map(Cluster::address);
    let mut was_any_damped = false;
    for _ in 0..4 {
        let before = created(&nodes);
        for end in [2, 4] {
            network.partition(addresses[..end].to_vec(), addresses[end..].to_vec());
        }
        sleep(secs(40)).await;
        assert!(created(&nodes) > before, "each pair starts the shards of the others");
        network.heal();
        for _ in 0..500 {
            sleep(millis(20)).await;
            was_any_damped |= nodes.iter().any(|it| !damped(it).is_empty());
            nodes.iter().for_each(|it| assert!(matches!(logs(it).owner("k"), Ok(Some(_)))));
        }
        for _ in 0..20 {
            let takers = weights(&nodes[0]).into_iter().filter(|it| *it > 0);
            assert!(takers.count() >= 3);
            sleep(millis(500)).await;
        }
        settled(&nodes.each_ref()).await;
    }
    assert!(was_any_damped);
    Ok(())
}
