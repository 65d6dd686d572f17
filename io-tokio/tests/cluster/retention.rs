//! Failed members stop counting, but never so that a minority confirms by itself.

use rumormill_core::cluster::config::layers::MachineSettings;
use rumormill_tokio::cluster::{Cluster, ForgetError, MemberState, MemoryNetwork, Outcome};
use tokio::time::sleep;

use crate::support::*;

fn failed(node: &Cluster) -> usize {
    node.members().iter().filter(|it| it.state() == MemberState::Failed).count()
}

/// Five nodes that retain members for this number of seconds.
async fn retaining(
    network: &MemoryNetwork,
    seconds: u64,
    size: Option<u32>,
) -> Result<Vec<Cluster>> {
    let config = config(|it| (it.member_retention, it.expected_size) = (Some(secs(seconds)), size));
    let mut nodes = Vec::<Cluster>::new();
    for _ in 0..5 {
        let seed = nodes.first().map(Cluster::address);
        nodes.push(node(network).config(config.clone()).seeds(seed).join().await?);
    }
    Ok(nodes)
}

#[tokio::test(start_paused = true)]
async fn only_a_majority_forgets_all_failed_members_unless_it_is_forced() -> Result {
    let [a, b, c, workers @ ..] = cluster::<36>(&MemoryNetwork::new(1)).await?;
    c.abort().await;
    until(|| failed(&a) == 1).await;
    assert_eq!(a.forget_failed(false)?.len(), 1);

    for worker in &workers {
        worker.abort().await;
    }
    sleep(secs(6)).await;
    assert_eq!(a.forget_failed(false), Err(ForgetError::Probing));
    until(|| failed(&a) == 33).await;
    assert!(matches!(a.forget_failed(false), Err(ForgetError::Uncertain(_))));
    assert_eq!(a.forget_failed(true)?.len(), 33);
    sleep(secs(1) / 100).await;
    assert!(matches!(b.send("x").await?, Outcome::Met(reach) if reach.of == 2));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_shortened_retention_runs_only_in_a_majority_of_the_expected_size() -> Result {
    for (size, listed) in [(None, 3), (Some(6), 5)] {
        let network = MemoryNetwork::new(1);
        let nodes = retaining(&network, 60, size).await?;
        let (few, most) = nodes.split_at(2);
        network.partition(few.iter().map(Cluster::address), most.iter().map(Cluster::address));
        sleep(secs(60)).await;
        assert_eq!(failed(&most[0]), 2);
        sleep(secs(30)).await;
        assert_eq!(failed(&most[0]), listed - 3);
        sleep(secs(60)).await;
        assert_eq!((most[0].members().len(), failed(&few[0])), (listed, 3));
        network.heal();
        until(|| nodes.iter().flat_map(Cluster::members).filter(|it| it.is_live()).count() == 25)
            .await;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_retention_can_exceed_the_default_but_not_undercut_a_suspicion() -> Result {
    let error = retaining(&MemoryNetwork::new(1), 59, None).await.expect_err("too short");
    assert!(error.to_string().contains("`member_retention` is out of range"), "{error}");
    assert_eq!(config(|it| it.member_retention = Some(secs(36_000))).membership().remember, 36_000);
    Ok(())
}
