//! Hosted protocols that answer calls, and keep their state in a data directory.

mod calls;
mod disks;
mod embedded;
mod equality;
mod ledger;
mod limit;

use std::fs;
use std::path::Path;

use rumormill_contract::trace::replay_protocol;
use rumormill_tokio::cluster::hosting::{ProtocolError, ProtocolHandle};
use rumormill_tokio::cluster::{Cluster, ClusterBuilder, JoinError, MemoryNetwork, StartError};
use tempfile::tempdir;

use self::ledger::{Ledger, Op};
use crate::support::{Result, node, until};

const FILE: &str = "protocols.redb";

fn alone(directory: &Path) -> ClusterBuilder {
    node(&MemoryNetwork::new(1)).data_dir(directory)
}

async fn host<const FORMAT: u32>(
    node: ClusterBuilder,
) -> Result<(Cluster, ProtocolHandle<Ledger<FORMAT>>)> {
    let node = node.durable_protocol("ledger", FORMAT, Ledger::<FORMAT>::default()).join().await?;
    Ok((node.clone(), node.protocol("ledger")?))
}

/// Starts a node, makes a call, and crashes.
async fn call_once(directory: &Path, op: Op) -> Result<u64> {
    let (node, ledger) = host::<1>(alone(directory)).await?;
    let answer = ledger.call(op).await;
    node.abort().await;
    Ok(answer?)
}

#[tokio::test(start_paused = true)]
async fn calls_and_requests_survive_a_crash_and_a_later_run_replays() -> Result {
    let data = tempdir()?;
    call_once(data.path(), Op::Add(7)).await?;
    let (node, ledger) = host::<1>(alone(data.path()).record("a restart")).await?;
    assert_eq!(ledger.call(Op::Add(1)).await, Ok(8));
    ledger.request((None, Op::Add(1))).await?;
    let trace = node.take_trace().ok_or("it records")?;
    node.abort().await;
    assert_eq!(replay_protocol::<Ledger>(&trace, "ledger", 1)?.steps, 3);
    assert_eq!(call_once(data.path(), Op::Add(0)).await?, 9);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_durable_protocol_does_not_run_without_storage() -> Result {
    let (data, ledger) = (tempdir()?, Ledger::<1>::default);
    for node in [
        node(&MemoryNetwork::new(1)).durable_protocol("a", 1, ledger()),
        alone(data.path()).protocol("a", 1, ledger()),
        alone(data.path()).durable_protocol("b", 1, ledger()).protocol("a", 1, ledger()),
    ] {
        let expected = StartError::from(ProtocolError::NoStorage("a".into()));
        assert!(matches!(node.start().await, Err(JoinError::Start(it)) if it == expected));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_rolling_upgrade_migrates_the_state_and_a_rollback_is_refused() -> Result {
    let (network, root, mut nodes) = (MemoryNetwork::new(1), tempdir()?, Vec::new());
    let member = |port: u64| {
        let node = node(&network).bind(format!("127.0.0.1:{port}")).seed("127.0.0.1:1");
        node.data_dir(root.path().join(port.to_string()))
    };
    for port in 1..=3 {
        let (node, ledger) = host::<1>(member(port)).await?;
        ledger.call(Op::Add(port)).await?;
        nodes.push(node);
    }
    for (port, node) in (1..).zip(&mut nodes) {
        node.leave().await?;
        let (upgraded, ledger) = host::<2>(member(port)).await?;
        assert_eq!(ledger.call(Op::Add(0)).await, Ok(100 * port));
        *node = upgraded;
    }
    until(|| nodes[0].protocols()[0].neighbors.len() == 2).await;
    nodes[0].leave().await?;
    let error = host::<1>(member(1)).await.expect_err("it is refused").to_string();
    assert!(error.contains("`ledger` has the later format 2"), "{error}");
    assert_eq!(host::<2>(member(1)).await?.1.call(Op::Add(0)).await, Ok(100));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_protocol_that_fails_stops_alone_and_keeps_its_last_state() -> Result {
    let data = tempdir()?;
    call_once(data.path(), Op::Add(7)).await?;
    call_once(data.path(), Op::Pad((1 << 20) - 5)).await?;
    for (op, cause) in [
        (Op::Pad((1 << 20) - 4), "1048577 bytes"),
        (Op::Skip, "read back"),
        (Op::Panic, "panicked"),
    ] {
        let both = alone(data.path()).durable_protocol("other", 1, Ledger::<1>::default());
        let (node, ledger) = host::<1>(both).await?;
        let (open, failed) = tokio::join!(ledger.call(Op::Echo(1000)), ledger.request((None, op)));
        let error = failed.expect_err("it stops");
        assert!(error.to_string().contains(cause) && !ledger.status().running, "{error}");
        assert_eq!((open, ledger.notices().next().await), (Err(error), None));
        node.protocol::<Ledger>("other")?.call(Op::Add(1)).await?;
        node.leave().await?;
        assert_eq!(call_once(data.path(), Op::Add(0)).await?, 7);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_first_format_opens_and_a_damaged_file_is_left_alone() -> Result {
    let (data, stored) = (tempdir()?, include_bytes!("durable/format-1.redb"));
    let file = data.path().join(FILE);
    fs::write(&file, stored)?;
    assert_eq!(call_once(data.path(), Op::Add(0)).await?, 1234);
    for damaged in [&stored[..0], &stored[..5000], b"no database"] {
        fs::write(&file, damaged)?;
        let error =
            call_once(data.path(), Op::Add(0)).await.expect_err("it is refused").to_string();
        assert!(
            error.contains("protocols.redb is damaged") && error.contains("erases votes"),
            "{error}"
        );
        assert!(fs::read(&file)? == damaged);
    }
    Ok(())
}

#[cfg(unix)]
#[tokio::test(start_paused = true)]
async fn a_lost_file_is_rewritten_with_the_protocols_that_are_not_hosted() -> Result {
    let data = tempdir()?;
    let (directory, file) = (data.path(), data.path().join(FILE));
    call_once(directory, Op::Add(7)).await?;
    let backup = fs::read(&file)?;
    let losses: [&dyn Fn() -> _; _] = [
        &|| fs::remove_file(&file),
        &|| fs::write(&file, &backup),
        &|| fs::remove_dir_all(directory),
        &|| Ok(()),
    ];
    for (total, lose) in (1..).zip(losses) {
        let node =
            alone(directory).durable_protocol("other", 1, Ledger::<1>::default()).join().await?;
        lose()?;
        assert_eq!(node.protocol::<Ledger>("other")?.call(Op::Add(1)).await, Ok(total));
        node.abort().await;
        assert_eq!(call_once(directory, Op::Add(0)).await?, 7);
    }
    Ok(())
}

#[cfg(unix)]
#[tokio::test(start_paused = true)]
async fn a_failing_disk_holds_an_answer_until_it_works_again() -> Result {
    use rumormill_tokio::cluster::NotReady;

    let data = tempdir()?;
    let ((node, ledger), draft) =
        (host::<1>(alone(data.path())).await?, data.path().join("protocols.new"));
    ledger.call(Op::Add(3)).await?;
    fs::create_dir(&draft)?;
    fs::remove_file(data.path().join(FILE))?;
    let held =
        tokio::spawn(ledger.call(Op::Add(4)).timeout(crate::support::secs(100)).into_future());
    until(|| node.readiness() == Err(NotReady::StoreFailed)).await;
    assert_eq!(ledger.call(Op::Add(1)).await, Err(ProtocolError::Blocked));
    assert!(!held.is_finished() && ledger.status().store_error.is_some());

    fs::remove_dir(&draft)?;
    assert_eq!((held.await?, node.readiness(), ledger.status().store_error), (Ok(7), Ok(()), None));
    node.abort().await;
    assert_eq!(call_once(data.path(), Op::Add(0)).await?, 7);
    Ok(())
}
