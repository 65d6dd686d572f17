//! Members that run only for a moment between long pauses do not make the others stale.

use rumormill_tokio::cluster::{Cluster, MemoryNetwork};
use tokio::time::sleep;

use crate::support::{Result, cluster, millis, secs};

#[tokio::test(start_paused = true)]
async fn healthy_members_stay_fresh_beside_starved_ones() -> Result {
    let network = MemoryNetwork::new(1);
    let nodes: [Cluster; 64] = cluster(&network).await?;
    let (healthy, starved) = nodes.split_at(62);
    sleep(secs(20)).await;
    for _ in 0..4 {
        starved.iter().try_for_each(|it| network.pause(it.address()))?;
        for _ in 0..64 {
            sleep(millis(250)).await;
            assert_eq!(healthy.iter().find_map(|it| it.freshness().err()), None);
        }
        assert_eq!(healthy[0].members().iter().filter(|it| it.is_live()).count(), healthy.len());
        starved.iter().try_for_each(|it| network.resume(it.address()))?;
        sleep(millis(10)).await;
    }
    Ok(())
}
