//! The subcommands and HTTP work on an application that uses `rumormill::agent`.

use std::error::Error;
use std::fs;
use std::time::Duration;

use rumormill::agent::{self, HttpOptions, SocketError};
use rumormill::cluster::{Cluster, Event, MemoryNetwork, Warning};
use rumormill::{Context, Protocol, SocketPeer};
use serde::{Deserialize, Serialize};
use tokio::runtime::{Builder, Runtime};
use tokio::time::timeout;

use super::Nodes;
use super::http::{TOKEN, ask, get};
use crate::counter::{Add, Counter};
use crate::ledger::{Ledger, Op};
use crate::process::{LIMIT, folder};

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

#[test]
fn an_application_is_operated_like_the_command() -> Result {
    let (nodes, runtime) = (Nodes::of("application"), Runtime::new()?);
    let (mut seed, at_seed) = nodes.node(&[]);
    let (cluster, site) = runtime.block_on(async {
        let cluster =
            Cluster::builder().name("shop").tag("role", "web").seed(&at_seed).join().await?;
        agent::serve_control_socket_in(&cluster, &nodes.sockets)?;
        let options = HttpOptions::new("127.0.0.1:0").token(TOKEN.parse()?).host("Shop.example");
        let site = agent::serve_http(&cluster, options).await?.address().to_string();
        Result::Ok((cluster, site))
    })?;
    let at = cluster.address().to_string();
    let command = |arguments: &[&str]| nodes.ask(&[arguments, &["--node", &at]].concat(), "").out;
    let members = command(&["members"]);
    assert!(
        members.contains(concat!("shop  role=web  v", env!("CARGO_PKG_VERSION"), "  (this node)"))
            && members.contains(&at_seed),
        "{members}"
    );
    assert!(command(&["status"]).contains(": ready; "));
    assert!(command(&["send", "--share", "1", "by socket"]).starts_with("2 of 2 members"));
    seed.wait_for_stdout(": by socket");

    let headers = format!("Host: shop.example\r\nAuthorization: Bearer {TOKEN}\r\n");
    assert_eq!(ask(&site, "POST /messages", &headers, "by HTTP").0, 200);
    seed.wait_for_stdout(": by HTTP");
    assert_eq!(get(&site, "/ready").0, 200);
    assert!(get(&site, "/metrics").2.contains("\nrumormill_sent_messages_total 2\n"));
    let rendered = agent::render_metrics(&cluster);
    assert!(rendered.contains("\nrumormill_sent_messages_total 2\n") && rendered.ends_with('\n'));

    let mut watcher = nodes.start(&["events", "--node", &at]);
    watcher.wait_for_stderr("listening to");
    seed.write_stdin(b"for both\n");
    watcher.wait_for_stdout(": for both");
    let mut events = cluster.events();
    let is_it = |event| matches!(event, Event::Message { payload, .. } if payload == "for both");
    assert!(std::iter::from_fn(|| events.try_next()).any(is_it));

    // Neither the servers nor their clients keep the node running.
    drop(cluster);
    seed.wait_for_stderr(&format!("left: {at}"));
    assert_eq!(watcher.finish().code, Some(0));
    Ok(())
}

#[test]
fn the_status_and_the_metrics_show_a_hosted_protocol() -> Result {
    let (nodes, runtime) = (Nodes::of("hosting"), Runtime::new()?);
    let (_seed, at_seed) = nodes.node(&[]);
    let (a, b, site) = runtime.block_on(async {
        let node = Cluster::builder().seed(&at_seed).protocol("counter", 3, Counter::new());
        let (a, b) = (node.clone().join().await?, node.name("b").join().await?);
        b.protocol::<Counter<_>>("counter")?.request(Add(2)).await?;
        assert_eq!(
            timeout(LIMIT, a.protocol::<Counter<_>>("counter")?.notices().next()).await?,
            Some(Ok(2))
        );
        agent::serve_control_socket_in(&a, &nodes.sockets)?;
        let site = agent::serve_http(&a, "127.0.0.1:0").await?.address().to_string();
        Result::Ok((a, b, site))
    })?;
    let status = nodes.ask(&["status", "--node", &a.address().to_string()], "").out;
    let members = format!("  neighbours: {} (b)\n  does not run it: {at_seed}", b.address());
    assert!(
        status.contains("protocol counter, version 3: running; ") && status.contains(&members),
        "{status}"
    );
    let metrics = get(&site, "/metrics").2;
    let value = |name| {
        let sample = format!("rumormill_protocol_{name}{{protocol=\"counter\"}} ");
        metrics.lines().find_map(|line| line.strip_prefix(&sample)?.parse::<u64>().ok())
    };
    assert!(value("neighbors") == Some(1) && value("received_bytes_total") > Some(0), "{metrics}");
    Ok(())
}

#[test]
fn the_socket_is_removed_if_main_returns_right_after_leaving() -> Result {
    let nodes = Nodes::of("returning");
    let path = Builder::new_current_thread().enable_all().build()?.block_on(async {
        let cluster = Cluster::builder().join().await?;
        let path = agent::serve_control_socket_in(&cluster, &nodes.sockets)?.path().to_owned();
        let second = agent::serve_control_socket_in(&cluster, &nodes.sockets);
        assert!(matches!(second, Err(SocketError::InUse(_))) && path.exists());
        cluster.leave().await?;
        Result::Ok(path)
    })?;
    assert!(!path.exists());
    Ok(())
}

#[tokio::test]
async fn the_socket_is_removed_when_the_node_stops() -> Result {
    let cluster = Cluster::builder().network(&MemoryNetwork::new(1)).join().await?;
    let socket = agent::serve_control_socket_in(&cluster, Nodes::of("stopping").sockets)?;
    let path = socket.path().to_owned();
    cluster.abort().await;
    timeout(LIMIT, socket.closed()).await?;
    assert!(!path.exists());
    Ok(())
}

#[test]
fn the_subcommands_and_http_select_an_application_by_its_zone() -> Result {
    let (nodes, runtime) = (Nodes::of("zone-tag"), Runtime::new()?);
    let (_seed, at_seed) = nodes.node(&["--zone", "b"]);
    let cluster = runtime.block_on(Cluster::builder().zone("a").seed(&at_seed).join())?;
    let site = runtime.block_on(agent::serve_http(&cluster, "127.0.0.1:0"))?.address().to_string();
    let listed = nodes.ask(&["members", "--tag", "zone=a"], "").out;
    for list in [listed, get(&site, "/members?tag=zone=a").2] {
        assert!(
            list.contains(&cluster.address().to_string()) && !list.contains(&at_seed),
            "{list}"
        );
    }
    let sent = nodes.ask(&["send", "--all", "--tag", "zone=a", "x"], "");
    assert!(sent.out.starts_with("1 of 1 "), "{sent:?}");
    Ok(())
}

/// Panics at its first request.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Fragile;

impl Protocol<SocketPeer> for Fragile {
    type Message = Counter<SocketPeer>;
    type Timer = ();
    type Request = ();
    type Notice = ();

    fn on_message(
        &mut self,
        _: &mut Context<'_, SocketPeer, Self>,
        _: SocketPeer,
        _: Self::Message,
    ) {
    }

    fn on_request(&mut self, _: &mut Context<'_, SocketPeer, Self>, (): ()) {
        panic!("as requested");
    }
}

#[test]
fn the_status_fails_after_a_hosted_protocol_has_panicked() -> Result {
    let (nodes, runtime) = (Nodes::of("panicked"), Runtime::new()?);
    let cluster = runtime.block_on(Cluster::builder().protocol("fragile", 1, Fragile).join())?;
    runtime.block_on(async { agent::serve_control_socket_in(&cluster, &nodes.sockets) })?;
    assert_eq!(nodes.ask(&["status"], "").code, Some(0));
    let _stopped = runtime.block_on(cluster.protocol::<Fragile>("fragile")?.request(()));
    for arguments in [&["status"][..], &["status", "--json"]] {
        let status = nodes.ask(arguments, "");
        assert!(status.code == Some(1) && status.out.contains("as requested"), "{status:?}");
    }
    Ok(())
}

#[test]
fn the_failing_disk_of_a_protocol_shows_in_the_status_and_the_probe() -> Result {
    let (nodes, runtime, data) = (Nodes::of("ledger"), Runtime::new()?, folder("ledger-data"));
    let (_cluster, site) = runtime.block_on(async {
        let node = Cluster::builder().durable_protocol("ledger", 1, Ledger::<1>::default());
        let cluster = node.data_dir(&data).join().await?;
        cluster.protocol::<Ledger>("ledger")?.call(Op::Add(1)).timeout(LIMIT).await?;
        agent::serve_control_socket_in(&cluster, &nodes.sockets)?;
        let site = agent::serve_http(&cluster, "127.0.0.1:0").await?.address().to_string();
        let mut events = cluster.events();
        fs::create_dir(data.join("protocols.new"))?;
        fs::remove_file(data.join("protocols.redb"))?;
        let is_it = |event| matches!(event, Event::Warning(Warning::Protocol { .. }));
        while !is_it(timeout(LIMIT, events.next()).await?.ok_or("the node runs")?) {}
        Result::Ok((cluster, site))
    })?;
    let status = nodes.ask(&["status"], "");
    for text in [": not ready; ", "version 1: paused, ", "protocols.redb was removed"] {
        assert!(status.code == Some(1) && status.out.contains(text), "{status:?}");
    }
    assert_eq!((get(&site, "/ready").0, get(&site, "/live").0), (503, 200));
    assert!(get(&site, "/metrics").2.contains("protocol_store_failed{protocol=\"ledger\"} 1\n"));
    Ok(())
}

#[test]
fn the_status_and_the_metrics_show_an_overdue_commit() -> Result {
    let nodes = Nodes::of("overdue");
    let runtime = Builder::new_current_thread().enable_all().start_paused(true).build()?;
    runtime.block_on(async {
        let network = MemoryNetwork::new(1);
        network.simulate_disks();
        let cluster = Cluster::builder().network(&network).data_dir("data").join().await?;
        network.set_disk_latency(cluster.address(), Duration::MAX);
        cluster.map().put("key", "").local().await?;
        tokio::time::sleep(Duration::from_secs(12)).await;
        tokio::time::resume();

        agent::serve_control_socket_in(&cluster, &nodes.sockets)?;
        let site = agent::serve_http(&cluster, "127.0.0.1:0").await?.address().to_string();
        let asking = tokio::task::spawn_blocking(move || {
            let status = nodes.ask(&["status"], "");
            assert!(status.out.contains("durable; a commit is overdue"), "{status:?}");
            assert!(get(&site, "/metrics").2.contains("\nrumormill_map_commit_overdue 1\n"));
        });
        Ok(asking.await?)
    })
}

#[test]
fn the_socket_is_refused_outside_a_runtime() -> Result {
    let (nodes, runtime) = (Nodes::of("no-runtime"), Runtime::new()?);
    let cluster = runtime.block_on(Cluster::builder().join())?;
    let serve = || agent::serve_control_socket_in(&cluster, &nodes.sockets);
    assert!(matches!(serve(), Err(SocketError::NoRuntime)));
    let _entered = runtime.enter();
    assert!(serve()?.path().exists());
    Ok(())
}
