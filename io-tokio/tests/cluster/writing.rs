//! What a write to the map promises when it returns.

use rumormill_tokio::cluster::{All, MemoryNetwork, Outcome, Recipients};
use tokio::time::sleep;

use crate::map::until_all_have;
use crate::support::{Result, cluster, node, secs};

#[tokio::test(start_paused = true)]
async fn a_confirmed_write_of_a_new_member_wins_over_a_clock_that_is_ahead() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b] = cluster(&network).await?;
    network.set_clock_offset(a.address(), 30_000);
    assert!(matches!(a.map().put("access", "old").confirmed_by(All).await?, Outcome::Met(_)));
    let new = node(&network).seed(b.address()).start().await?;
    assert!(matches!(new.map().put("access", "new").confirmed_by(All).await?, Outcome::Met(_)));
    until_all_have(&[&a, &b, &new], &[("access", "new")]).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_confirmed_write_after_an_outage_wins_over_a_clock_that_is_ahead() -> Result {
    let network = MemoryNetwork::new(2);
    let [a, b, c] = cluster(&network).await?;
    network.set_clock_offset(a.address(), 30_000);
    network.partition([b.address()], [a.address(), c.address()]);
    sleep(secs(12)).await;
    let old = a.map().put("access", "old").confirmed_by(Recipients::live()).await?;
    assert!(matches!(old, Outcome::Met(_)));
    network.heal();
    assert!(matches!(b.map().delete("access").confirmed_by(All).await?, Outcome::Met(_)));
    until_all_have(&[&a, &b, &c], &[]).await;
    Ok(())
}
