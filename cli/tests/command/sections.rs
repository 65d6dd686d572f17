//! The trace of a node holds its services and its hosted protocols.

use std::error::Error;
use std::fs;
use std::time::Duration;

use rumormill::cluster::{All, Cluster, Config, MemberState, MemoryNetwork};
use rumormill::{Context, Protocol, SocketPeer};
use rumormill_contract::trace::{Section, SectionError, Title, replay_protocol};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::time::sleep;

use crate::counter::{Add, Counter};
use crate::process::{finish, folder};

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

/// The trace of a node that uses everything under loss, while a member comes and goes.
async fn record(limit: usize) -> Result<Vec<u8>> {
    let network = MemoryNetwork::new(1);
    let node = Cluster::builder().network(&network).protocol("counter", 1, Counter::new());
    let a = node.clone().join().await?;
    network.set_loss(0.1);
    let node = node.seed(a.address());
    let mut config = Config::default();
    config.skip_history = true;
    let b = node.clone().config(config).record_limit(limit).record("a test").join().await?;
    let c = node.join().await?;
    let (mut news, _unread) = (b.subscribe("news").await?, a.subscribe("news").await?);
    for node in [&a, &b, &c].repeat(3) {
        node.protocol::<Counter<_>>("counter")?.request(Add(2)).await?;
        let _outcome = node.map().put("key", "in the map").confirmed_by(All).await?;
        node.publish("news", "on a topic").await?;
        news.next().await;
        node.gauge("load").set(1.0)?;
        node.stats("load").await?;
        node.query("name", "").await?.next().await;
    }
    c.leave().await?;
    sleep(Duration::from_secs(10)).await;
    assert!(network.dropped() > 10 && b.protocol("counter")?.read(Counter::value) > 0);
    Ok(b.take_trace().ok_or("it records")?)
}

/// The exit code of `replay`, its text, and the sections in its document.
fn replay(name: &str, trace: &[u8]) -> Result<(Option<i32>, String, Vec<Value>)> {
    let file = folder(name).join("node.trace");
    fs::write(&file, trace)?;
    let file = &*file.to_string_lossy();
    let (text, mut json) = (finish(&["replay", file]), finish(&["replay", "--json", file]).json());
    Ok((text.code, text.out, serde_json::from_value(json[0]["sections"].take())?))
}

#[tokio::test(start_paused = true)]
async fn all_machines_replay_and_one_that_differs_is_named() -> Result {
    let trace = record(64 << 20).await?;
    assert!(replay_protocol::<Counter<_>>(&trace, "counter", 1)?.draws > 0);
    let (code, text, sections) = replay("sections", &trace)?;
    assert!(code == Some(0) && text.contains("- protocol counter, not compared"), "{text}");
    let busy = ["map", "topics", "queries", "gauges", "life cycle"].map(|it| (it, 5));
    for (machine, steps) in busy.into_iter().chain([("currency", 0), ("history", 0)]) {
        let section = sections.iter().find(|it| it["machine"] == machine).ok_or(machine)?;
        assert!(section["steps"].as_u64() > Some(steps) && section["cut"] == false, "{text}");
    }

    for (machine, payload) in [("map", b"in the map"), ("topics", b"on a topic")] {
        let mut changed = trace.clone();
        changed[trace.windows(10).position(|it| it == payload).ok_or("it is recorded")?] += 1;
        let (code, text, _) = replay("sections", &changed)?;
        assert!(text.contains(&format!("✗ {machine}, step ")), "{text}");
        assert_eq!((code, text.matches('✗').count()), (Some(1), 1));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_that_replaces_a_crashed_member_and_leaves_replays() -> Result {
    let node = Cluster::builder().network(&MemoryNetwork::new(1));
    let founder = node.clone().join().await?;
    let node = node.seed(founder.address());
    let (_survivor, crashed) = (node.clone().join().await?, node.clone().join().await?);
    crashed.abort().await;
    sleep(Duration::from_secs(30)).await;
    let mut config = Config::default();
    config.replace_crashed = true;
    let joiner = node.config(config).record("a test").join().await?;
    sleep(Duration::from_secs(30)).await;
    assert!(founder.members().iter().all(|it| it.state() != MemberState::Failed));
    joiner.leave().await?;

    let (code, text, sections) = replay("turnover", &joiner.take_trace().ok_or("it records")?)?;
    assert_eq!(code, Some(0), "{text}");
    for machine in ["departure", "ages", "replacement"] {
        let section = sections.iter().find(|it| it["machine"] == machine).ok_or(machine)?;
        assert!(section["verdict"] == "identical" && section["steps"].as_u64() > Some(1), "{text}");
    }
    Ok(())
}

/// A protocol with the types of the counter, but with different handlers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Changed(Counter<SocketPeer>);

impl Protocol<SocketPeer> for Changed {
    type Message = Counter<SocketPeer>;
    type Timer = ();
    type Request = Add;
    type Notice = i128;

    fn on_message(
        &mut self,
        _: &mut Context<'_, SocketPeer, Self>,
        _: SocketPeer,
        theirs: Self::Message,
    ) {
        self.0 = theirs;
    }
}

#[tokio::test(start_paused = true)]
async fn a_changed_protocol_differs() -> Result {
    let replayed = replay_protocol::<Changed>(&record(64 << 20).await?, "counter", 1);
    let error = replayed.expect_err("it differs").to_string();
    assert!(
        error.starts_with("step 0 of the protocol counter differs: in the replay of Start"),
        "{error}"
    );
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn sections_of_another_version_and_missing_ones_are_named() -> Result {
    let trace = record(64 << 20).await?;
    assert_eq!(
        replay_protocol::<Counter<_>>(&trace, "counter", 2),
        Err(SectionError::Version("1".into()))
    );
    let ((title, entries), mut sections) = (Title::read(&trace)?, Section::read_all(&trace)?);
    let mut other = Vec::new();
    title.write(&mut other);
    other.extend(entries);
    assert!(matches!(
        replay_protocol::<Counter<_>>(&other, "counter", 1),
        Err(SectionError::Missing(_))
    ));
    let (code, text, _) = replay("other-sections", &other)?;
    assert_eq!((code, text.matches("not in the trace").count()), (Some(0), 5), "{text}");

    sections[1].version = "7.0.0".into();
    Section::write_all(&sections, &mut other);
    let (code, text, _) = replay("other-sections", &other)?;
    assert!(
        code == Some(0) && text.contains("- map, not compared: it was recorded with version 7.0.0"),
        "{text}"
    );
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_recording_ends_at_its_limit_and_replays_until_there() -> Result {
    let trace = record(10_000).await?;
    assert!((10_000..12_000).contains(&trace.len()), "{}", trace.len());
    let replayed = replay_protocol::<Counter<_>>(&trace, "counter", 1);
    assert!(matches!(replayed, Err(SectionError::Cut(it)) if it.steps > 0), "{replayed:?}");
    let (code, text, _) = replay("cut-sections", &trace)?;
    assert!(
        code == Some(0) && text.matches("until the limit of the recording").count() == 12,
        "{text}"
    );
    Ok(())
}
