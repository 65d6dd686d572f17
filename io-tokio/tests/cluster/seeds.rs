//! Seeds and advertised addresses that are names or files. A part of the seeds serves for joining, and never passes for
//! the whole.

mod settings;

use std::fs;
use std::net::SocketAddr;

use rumormill_tokio::cluster::{
    Cluster, ClusterBuilder, JoinError, MemberState, MemoryNetwork, NotReady, Scheduler, Seed,
    SeedFault,
};
use tempfile::NamedTempFile;
use tokio::time::sleep;

use crate::support::*;

fn address(host: u8) -> SocketAddr {
    SocketAddr::from(([10, 0, 0, host], 7101))
}

fn host(network: &MemoryNetwork, number: u8) -> ClusterBuilder {
    node(network).bind(address(number))
}

fn file(text: &str) -> Result<(NamedTempFile, Seed)> {
    let file = NamedTempFile::new()?;
    fs::write(&file, text)?;
    let seed = Seed::File(file.path().into());
    Ok((file, seed))
}

fn faults(node: &Cluster) -> Vec<SeedFault> {
    node.diagnostics().seed_problems().iter().map(|it| it.fault).collect()
}

#[tokio::test(start_paused = true)]
async fn a_file_with_a_dead_name_serves_for_joining_and_forgets_nobody() -> Result {
    let network = MemoryNetwork::new(1);
    let (file, seed) = file("10.0.0.1:7101\nretired:7101\n")?;
    let pod = |number| host(&network, number).scheduler(Scheduler::CompleteSeeds).expected_size(1);
    let lost = pod(1).join().await?;
    let survivor = pod(2).seed(&seed).join().await?;
    assert!(
        survivor.diagnostics().seed_problems()[0].cause.starts_with("cannot look up retired:7101")
    );

    fs::write(&file, "10.0.0.2:7101\nretired:7101\n")?;
    network.crash(lost.address()).await?;
    let state = || survivor.member(lost.id()).map(|it| it.state());
    sleep(secs(100)).await;
    assert_eq!((state(), faults(&survivor)), (Some(MemberState::Failed), vec![SeedFault::Lookup]));

    fs::write(&file, "10.0.0.2:7101\n")?;
    sleep(secs(15)).await;
    assert_eq!((state(), faults(&survivor)), (Some(MemberState::Left), vec![]));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_that_finds_only_itself_in_a_part_of_its_seeds_founds_no_cluster() -> Result {
    let network = MemoryNetwork::new(1);
    let (_file, seed) = file("10.0.0.1:7101\nother:7101\n")?;
    let waiting = host(&network, 1).seed(seed).start().await?;
    sleep(secs(100)).await;
    assert_eq!(waiting.readiness(), Err(NotReady::NoSeedAddress));
    network.set_name("other:7101", [address(1)]);
    until(|| waiting.readiness().is_ok()).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_seed_without_an_address_is_named_with_its_cause() -> Result {
    let network = MemoryNetwork::new(1);
    let (_file, malformed) = file("not a seed\n")?;
    for (seed, fault, cause) in [
        (malformed.to_string(), SeedFault::File, "line 1 is not a seed"),
        ("typo:7101".into(), SeedFault::Lookup, "unknown name"),
    ] {
        let node = node(&network).bind("10.0.0.1:0").seed(&seed).start().await?;
        until(|| faults(&node) == [fault]).await;
        let problem = &node.diagnostics().seed_problems()[0];
        assert!(problem.seed == seed && problem.cause.contains(cause), "{problem:?}");
        assert_eq!(node.readiness(), Err(NotReady::NoSeedAddress));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_seed_may_have_a_comment_and_take_the_fixed_port_of_the_node() -> Result {
    let network = MemoryNetwork::new(1);
    let _first = host(&network, 1).join().await?;
    let (_file, seed) = file("10.0.0.1 # rack 4\n")?;
    host(&network, 2).seed(&seed).join().await?;
    host(&network, 3).seed("10.0.0.1").join().await?;

    let reconfigured = host(&network, 4).start().await?;
    reconfigured.set_seeds([seed.clone()])?;
    until(|| reconfigured.diagnostics().resolved_seeds()[&seed.to_string()] == [address(1)]).await;

    let error = node(&network).seed(seed).join().await.expect_err("its port is not fixed");
    assert!(format!("{error:?}").contains("add the port"), "{error:?}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_running_node_takes_its_seeds_in_the_forms_of_the_builder() -> Result {
    let network = MemoryNetwork::new(1);
    let first = host(&network, 1).join().await?;
    network.set_name("first.test:7101", [address(1)]);
    let start = |number| host(&network, number).seed(address(99)).start();
    let nodes = [start(2).await?, start(3).await?, start(4).await?];
    nodes[0].set_seeds([first.address()])?;
    nodes[1].set_seeds(["10.0.0.1"])?;
    nodes[2].set_seeds(vec![String::from("first.test:7101")])?;

    // A refused list replaces nothing.
    let malformed = nodes[0].set_seeds(["10.0.0.99", "http://first.test"]);
    assert!(matches!(malformed, Err(JoinError::InvalidSeed(..))), "{malformed:?}");
    let unreachable = nodes[1].set_seeds(["[fd00::1]:7101"]);
    assert!(matches!(unreachable, Err(JoinError::Address(_))), "{unreachable:?}");
    until(|| first.members().len() == 4).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_advertised_host_name_needs_one_usable_address() -> Result {
    let network = MemoryNetwork::new(1);
    let loopback = SocketAddr::from(([127, 0, 1, 1], 7101));
    let ipv6 = SocketAddr::from(([0xfd00, 0, 0, 0, 0, 0, 0, 1], 7101));
    network.set_name("1st.test:7101", [loopback, ipv6, address(1), address(1)]);
    network.set_name("mapped.test:9", [address(2)]);
    network.set_name("pool.test:7101", [address(1), address(2)]);
    network.set_name("own.test:7101", [loopback]);
    let start = |name| node(&network).bind("[::]:7101").advertise(name).start();
    assert_eq!(start("1st.test").await?.address(), address(1));
    assert_eq!(start("mapped.test:9").await?.address().to_string(), "10.0.0.2:9");
    for (name, cause) in [
        ("pool.test", "several addresses: 10.0.0.1, 10.0.0.2"),
        ("own.test", "resolves to 127.0.1.1, at which other nodes cannot reach"),
        ("eth9", "neither an interface with an address, nor a host name"),
    ] {
        let error = start(name).await.expect_err(name).to_string();
        assert!(error.contains(cause), "{error}");
    }
    Ok(())
}
