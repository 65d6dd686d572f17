//! Encryption is turned on in a running cluster.

use rumormill_tokio::cluster::{
    Cluster, ClusterBuilder, Encryption, Event, ForwardSecrecy, JoinError, MemoryNetwork, Outcome,
    Preset, RotationError,
};
use rumormill_tokio::{Key, KeyRing};
use tokio::time::sleep;

use crate::support::*;

const STAGES: [Option<Encryption>; 4] =
    [None, Some(Encryption::Allow), Some(Encryption::Prefer), Some(Encryption::Require)];

fn staged(network: &MemoryNetwork, stage: Option<Encryption>) -> ClusterBuilder {
    let Some(stage) = stage else { return node(network) };
    let keys = KeyRing::new(Key::from_bytes([7; 32]));
    node(network).config(config(|it| it.encryption = stage)).keys(keys)
}

async fn assert_all_confirm(nodes: &[Cluster]) -> Result {
    for node in nodes {
        let outcome = node.send(vec![1; 3000]).await?;
        assert!(
            matches!(&outcome, Outcome::Met(it) if it.have as usize == nodes.len()),
            "{outcome:?}"
        );
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_joins_exactly_the_seeds_that_accept_the_form_in_which_it_contacts_them() -> Result {
    for (a, b) in (0..4_usize).flat_map(|a| (0..4).map(move |b| (a, b))) {
        let network = MemoryNetwork::new(1);
        let seed = staged(&network, STAGES[a]).join().await?;
        let joined = staged(&network, STAGES[b]).seed(seed.address()).join().await;
        assert_eq!(joined.is_ok(), if b < 2 { a < 3 } else { a > 0 }, "{a} {b}: {joined:?}");
        if let Ok(joined) = joined {
            assert_all_confirm(&[seed, joined]).await?;
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_rolling_restart_through_the_stages_and_back_never_splits_the_cluster() -> Result {
    let network = MemoryNetwork::new(1);
    network.set_loss(0.05);
    let seeds = [1, 2, 3, 4].map(|port| format!("127.0.0.1:{port}"));
    let start =
        |number: usize, stage| staged(&network, stage).bind(&seeds[number]).seeds(&seeds).start();
    let mut nodes = Vec::new();
    for number in 0..4 {
        nodes.push(start(number, None).await?);
    }
    for stage in [1, 2, 3, 2, 1, 0] {
        for number in 0..4 {
            until(|| nodes.iter().all(|it| it.readiness().is_ok())).await;
            assert_all_confirm(&nodes).await?;
            nodes[number].leave().await?;
            nodes[number] = start(number, STAGES[stage]).await?;
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn running_nodes_change_their_stage_and_then_send_no_plaintext() -> Result {
    let network = MemoryNetwork::new(1);
    let mut nodes = Vec::<Cluster>::new();
    for _ in 0..3 {
        let builder = staged(&network, STAGES[1]).store_keys(|_| async { Ok(()) });
        nodes.push(builder.seeds(nodes.first().map(Cluster::address)).join().await?);
    }
    let mut events = nodes[0].observe_members();
    assert!(matches!(nodes[0].rotate_key().await, Err(RotationError::NotEncrypting)));
    for stage in [Encryption::Prefer, Encryption::Allow, Encryption::Prefer, Encryption::Require] {
        for node in &nodes {
            node.set_encryption(stage);
            assert_eq!(node.is_encrypted(), stage != Encryption::Allow);
            assert_all_confirm(&nodes).await?;
        }
        sleep(secs(1)).await;
        let before = nodes[0].metrics().plaintext_frames;
        sleep(secs(20)).await;
        assert_eq!(nodes[0].metrics().plaintext_frames > before, stage == Encryption::Allow);
    }
    while let Some(event) = events.try_next() {
        assert!(matches!(event, Event::Joined(_) | Event::Outcome { .. }), "{event:?}");
    }
    nodes[0].rotate_key().await?;
    assert!(node(&network).seed(nodes[0].address()).join().await.is_err());
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn clients_with_and_without_the_key_work_until_the_last_stage() -> Result {
    for (stage, has_key) in [(1, false), (1, true), (2, false), (2, true)] {
        let network = MemoryNetwork::new(1);
        let seed = staged(&network, STAGES[stage]).join().await?;
        let _other = staged(&network, STAGES[stage]).seed(seed.address()).join().await?;
        let client =
            staged(&network, STAGES[3].filter(|_| has_key)).config(config(|it| it.client = true));
        assert_eq!(client.seed(seed.address()).join().await?.send("x").await?.reach().have, 2);
    }
    Ok(())
}

fn with_secrecy(network: &MemoryNetwork, setting: ForwardSecrecy) -> ClusterBuilder {
    node(network).config(config(|it| it.forward_secrecy = setting)).keys(Key::from_bytes([7; 32]))
}

#[tokio::test(start_paused = true)]
async fn members_without_forward_secrecy_are_named_through_an_upgrade_and_a_rollback() -> Result {
    let network = MemoryNetwork::new(1);
    let seed = with_secrecy(&network, ForwardSecrecy::Prefer).join().await?;
    for setting in [ForwardSecrecy::Off, ForwardSecrecy::Require, ForwardSecrecy::Off] {
        let other =
            with_secrecy(&network, setting).bind("127.0.0.1:9").seed(seed.address()).join().await?;
        assert_all_confirm(&[seed.clone(), other.clone()]).await?;
        let named = Vec::from_iter(
            seed.diagnostics().members_without_forward_secrecy().iter().map(|it| it.id()),
        );
        assert_eq!(named, Vec::from_iter((setting == ForwardSecrecy::Off).then(|| other.id())));
        other.leave().await?;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_that_requires_forward_secrecy_never_accepts_plaintext() -> Result {
    let network = MemoryNetwork::new(1);
    let keyless = node(&network).config(config(|it| it.forward_secrecy = ForwardSecrecy::Require));
    assert!(keyless.start().await.is_err());
    let seed = with_secrecy(&network, ForwardSecrecy::Require).join().await?;
    seed.set_encryption(Encryption::Allow);
    assert!(seed.is_encrypted() && seed.config().encryption == Encryption::Require);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn key_exchanges_at_the_longest_round_trip_get_no_member_declared_failed() -> Result {
    let network = MemoryNetwork::new(1);
    network.set_latency(secs(1) / 2, secs(0));
    let wide =
        config(|it| (it.preset, it.forward_secrecy) = (Preset::Wide, ForwardSecrecy::Require));
    let builder = || node(&network).config(wide.clone()).keys(Key::from_bytes([7; 32]));
    let mut nodes = vec![builder().join().await?];
    let mut events = nodes[0].observe_members();
    for _ in 1..12 {
        nodes.push(builder().seed(nodes[0].address()).join().await?);
    }
    sleep(secs(60)).await;
    while let Some(event) = events.try_next() {
        assert!(!matches!(event, Event::Failed(_)), "{event:?}");
    }
    assert_all_confirm(&nodes).await
}

#[tokio::test]
async fn a_node_that_other_hosts_can_reach_needs_a_key_or_must_be_insecure() -> Result {
    let folder = tempfile::tempdir()?;
    let data = folder.path().join("data");
    let node = Cluster::builder().bind("0.0.0.0:0").advertise("127.0.0.1");
    assert!(matches!(node.validate(), Err(JoinError::NoKey(_))));
    let refused = node.clone().data_dir(&data).start().await;
    assert!(matches!(refused, Err(JoinError::NoKey(_))), "{refused:?}");
    assert!(!data.exists(), "a refused start leaves nothing behind");

    assert!(!node.clone().insecure().start().await?.is_encrypted());
    assert!(node.clone().keys(Key::generate()).start().await?.is_encrypted());
    assert!(node.insecure().keys(Key::generate()).start().await?.is_encrypted());
    Ok(())
}
