//! An application that serves its own metrics, and tests its deployments with random faults.

use std::time::Duration;

use rumormill::Cluster;
use rumormill::agent::{METRICS_CONTENT_TYPE, render_metrics};
use rumormill::cluster::MemoryNetwork;
use rumormill::cluster::testing::{Error, FaultKind, FaultTest};

use super::Result;
use crate::early_0_1_0::agent::has_every_metric;

#[tokio::test(start_paused = true)]
async fn an_application_renders_the_metrics() -> Result {
    let node = Cluster::builder().network(&MemoryNetwork::new(1)).join().await?;
    let metrics = render_metrics(&node);
    has_every_metric(&metrics, include_str!("metrics.txt"));
    assert!(metrics.ends_with('\n'));
    assert!(METRICS_CONTENT_TYPE.starts_with("text/plain; version=0.0.4"));
    Ok(())
}

/// The first fault of a seed, among the kinds that this release added. Later faults do not depend
/// on the seed alone, because they wait for nodes to start and to leave.
async fn first_fault(seed: u64) -> String {
    let kinds =
        [FaultKind::Restart, FaultKind::Replace, FaultKind::Scale, FaultKind::UncertainCommit];
    let test = FaultTest::new(seed, |builder, index| async move {
        Ok(builder.data_dir(format!("data-{index}")).start().await?)
    });
    let running = test.faults(kinds).run(async |cluster| -> Result<(), Error> {
        cluster.inject_faults(Duration::from_secs(10)).await?;
        Err("on purpose".into())
    });
    running.await.expect_err("it fails on purpose").schedule.remove(0)
}

#[tokio::test(start_paused = true)]
async fn seeds_keep_their_first_faults() {
    let mut faults = String::new();
    for seed in 0..12 {
        faults += &format!("seed {seed:2}: {}\n", first_fault(seed).await);
    }
    assert_eq!(faults, include_str!("data/faults.txt"));
}
