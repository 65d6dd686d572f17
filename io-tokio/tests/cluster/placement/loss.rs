//! A lossy participant delays the restart of lost shards only a little, once it knows of the crash.

use rumormill_tokio::cluster::testing::Link;

use super::*;

#[tokio::test(start_paused = true)]
async fn lost_shards_restart_soon_although_a_participant_loses_most_answers() -> Result {
    for seed in 0..3 {
        let network = MemoryNetwork::new(seed);
        let nodes: [Cluster; 30] = cluster(&network).await?;
        nodes.iter().try_for_each(|it| serve(it, options().shards(1024)))?;
        until(|| nodes.iter().map(|it| status(it).held).sum::<u32>() == 1024).await;
        let [healthy @ .., crashing, lossy] = &nodes;
        for node in &nodes[..29] {
            network.set_path(lossy.address(), node.address(), Link::default().loss(0.8));
        }
        let dropped = network.dropped();
        sleep(secs(10)).await;
        assert!(network.dropped() > dropped);

        network.crash(crashing.address()).await?;
        let has_noticed = |node: &Cluster| {
            node.members().iter().all(|it| it.id() != crashing.id() || !it.is_live())
        };
        until(|| healthy.iter().chain([lossy]).all(has_noticed)).await;
        let noticed_at = Instant::now();
        until(|| healthy.iter().all(|it| status(it).missing == 0)).await;
        let delay = noticed_at.elapsed();
        assert!(delay <= secs(5), "seed {seed}: {delay:?}");
    }
    Ok(())
}
