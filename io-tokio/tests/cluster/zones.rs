//! What the zone of a node decides, besides the relays.

use rumormill_tokio::cluster::{MemoryNetwork, Recipients};

use crate::support::*;

#[tokio::test(start_paused = true)]
async fn the_zone_stands_in_for_a_missing_tag() -> Result {
    let network = MemoryNetwork::new(1);
    let first = node(&network).zone("a").join().await?;
    let other = || node(&network).seed(first.address());
    let _others = [
        other().tag("zone", "a").join().await?,
        other().zone("a").tag("zone", "b").join().await?,
        other().join().await?,
    ];
    for (zone, members) in [("a", 2), ("b", 1)] {
        let replies = first.query("q", "").to(Recipients::tag("zone", zone)).await?.all().await;
        assert_eq!(replies.len(), members);
    }
    assert!(first.query("q", "").to(Recipients::tag("rack", "a")).await.is_err());
    Ok(())
}
