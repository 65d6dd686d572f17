//! Nodes with data directories.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::sync::mpsc::{Sender, channel};
use std::{fs, thread};

use rumormill::cluster::{Cluster, MemoryNetwork};
use serde_json::{Value, json};

use super::{Nodes, members};
use crate::process::{LIMIT, Running, connect_unix, folder};
use crate::run::address;

/// A loopback address on which no other test can take the port of a node that is down.
const HOST: &str = if cfg!(target_os = "linux") { "127.0.0.28:0" } else { "127.0.0.1:0" };

fn path(directory: &Path, name: &str) -> String {
    directory.join(name).to_string_lossy().into()
}

#[test]
fn a_restarted_node_has_its_keys_and_needs_no_seed() {
    let (nodes, data) = (Nodes::of("kv-restart"), folder("kv-restart-data"));
    let [first, second] = ["a", "b"].map(|name| path(&data, name));
    let [a, b] = nodes.pair(
        &["--bind", HOST, "--data-dir", &first, "--name", "a"],
        &["--bind", HOST, "--data-dir", &second, "--name", "b"],
    );
    assert!(a.ok("put a 1 --stored").starts_with("2 of 2 members have stored it after"));
    let (at_a, at_b) = (a.at.clone(), b.at.clone());
    drop((a, b));

    let restart = |at: &str, name: &str| {
        let data = path(&data, name);
        let place = ["--bind", at, "--data-dir", &data, "--name", name];
        let mut node = nodes.start(&[&["run", "--probe-interval=200ms"], &place[..]].concat());
        node.wait_for_stderr("and has 1 key");
        node.wait_for_stderr("rejoining 1 remembered member");
        node
    };
    let restarted = (restart(&at_a, "a"), restart(&at_b, "b"));
    nodes.wait_for(&at_a, "the other node", |status| members(status, "alive") == 2);
    drop(restarted);

    let _alone = restart(&at_a, "a");
    let status = nodes.ask(&["status"], "").out;
    assert!(status.contains(&format!("absent since the restart: {at_b}")), "{status}");
    assert!(status.contains("map: 1 key, ") && status.contains("; durable"), "{status}");
    assert!(nodes.ask(&["members", "forget", &at_b], "").out.starts_with("forgotten: "));
    assert_eq!(nodes.ask(&["status", "--json"], "").json()["absent"], json!([]));
    assert_eq!(nodes.ask(&["kv", "get", "a"], "").out, "1");
}

#[test]
fn a_data_directory_is_adopted_under_another_label() {
    let nodes = Nodes::of("kv-adopt");
    let directory = path(&folder("kv-adopt-data"), "a");
    let original = nodes.replica(&["--data-dir", &directory]);
    original.ok("put a 1 --stored");
    original.process.end("TERM");

    let source = "--adopt-data-from=rumormill";
    let refusal = |flag| nodes.ask(&["run", "--data-dir", &directory, flag], "");
    assert!(refusal("--label=staging").error().contains("--adopt-data-from"));
    assert!(refusal(source).error().contains("another --label"));
    assert!(nodes.ask(&["run", "--label=staging", source], "").error().contains("--data-dir"));
    let _clone = nodes.node(&["--data-dir", &directory, "--label=staging", source]);
    assert_eq!(nodes.ask(&["kv", "get", "a"], "").out, "1");
}

#[test]
fn a_member_without_a_data_directory_never_stores() {
    let (nodes, data) = (Nodes::of("kv-unstored"), folder("kv-unstored-data"));
    let [a, b] = nodes.pair(&["--data-dir", &path(&data, "a")], &[]);
    let missed = a.kv("put a 1 --stored --within 1m");
    assert!(missed.code == Some(1) && missed.out.contains("without --data-dir"), "{missed:?}");
    assert!(b.ok("delete a --stored --at-least 1").starts_with("1 of 2 members have stored it"));
}

#[test]
fn a_data_directory_that_cannot_be_used_is_refused_with_the_reason() {
    let (nodes, data) = (Nodes::of("kv-bad-data"), folder("kv-bad-data-files"));
    let refusal = |flags: &[&str]| nodes.ask(&[&["run"], flags].concat(), "").error().to_owned();
    let (directory, file) = (path(&data, "a"), path(&data, "node.toml"));
    let settings = |capacity| format!("data_dir = {directory:?}\nmap_capacity = {capacity}\n");
    fs::write(&file, settings("'1 MiB'")).expect("a file of the test");
    let mut node = nodes.replica(&["--config", &file]);
    node.ok("put a 1 --stored");
    assert!(nodes.ask(&["status"], "").out.contains("of 1.00 MiB; synchronized; durable"));
    assert!(refusal(&["--config", &file]).contains("another node uses the data directory"));
    fs::write(&file, settings("1000").replace("/a\"", "/b\"")).expect("our file");
    node.process.signal("HUP");
    node.process.wait_for_stderr("changed only by a restart: data_dir, map_capacity");
    node.process.end("TERM");

    assert!(refusal(&["--data-dir", &directory, "--label", "b"]).contains("cluster \"rumormill\""));
    for path in [file.clone(), format!("{file}/map")] {
        assert!(refusal(&["--data-dir", &path, "--check-config"]).contains("is not a directory"));
    }
    let too_long = format!("{directory}/{}", "a".repeat(300));
    assert!(refusal(&["--data-dir", &too_long]).contains("check its permissions"));
    assert!(refusal(&["--map-capacity", "5 apples"]).contains("such as 512MiB"));
    fs::write(data.join("a/map.redb"), "damaged").expect("our file");
    assert!(refusal(&["--data-dir", &directory]).contains("is damaged"));
}

#[test]
fn checking_the_settings_reads_the_data_directory_without_changing_it() {
    let nodes = Nodes::of("kv-check");
    let directory = folder("kv-check-data").join("a");
    let flag = format!("--data-dir={}", directory.display());
    let check = |label| nodes.ask(&["run", "--check-config", &flag, "--label", label], "");
    assert_eq!(check("shop").code, Some(0));
    assert!(!directory.exists());

    let mut node = nodes.replica(&[&flag, "--label=shop"]);
    node.ok("put a 1 --stored");
    let in_use = check("staging");
    assert!(in_use.code == Some(0) && in_use.err.contains("a running node uses"), "{in_use:?}");

    node.process.kill();
    node.process.finish();
    let contents = || fs::read(directory.join("map.redb")).expect("the node has written it");
    let crashed = contents();
    assert_eq!(check("shop").code, Some(0));
    assert!(check("staging").error().contains("belongs to the cluster \"shop\""));
    assert!(contents() == crashed);
}

/// A write that was confirmed as stored, and the members that did not count.
struct Stored {
    key: String,
    silent: String,
}

/// Writes until the node is killed. Returns whether a write was in flight then.
fn write_until_killed(socket: &Path, name: &str, at_least: u32, report: &Sender<Stored>) -> bool {
    let Ok(mut node) = connect_unix(socket).map(BufReader::new) else { return false };
    let wanted = json!({"share": 1, "at_least": at_least, "stored": true, "within_ms": 60_000});
    for key in (0_u32..).map(|number| format!("{name}/{number}")) {
        let put = json!({"put": {"key": key, "text": key, "wanted": wanted}}).to_string() + "\n";
        if node.get_mut().write_all(put.as_bytes()).is_err() {
            break;
        }
        let mut line = String::new();
        if node.read_line(&mut line).is_err() || !line.ends_with('\n') {
            return true;
        }
        let written = &serde_json::from_str::<Value>(&line).expect("JSON")["written"];
        assert!(written["outcome"] == "met" && written["stored"] == true, "{line}");
        report.send(Stored { key, silent: written["silent"].to_string() }).expect("the test runs");
    }
    false
}

/// The keys in a copy of a data directory, where no other node can repair them.
#[tokio::main(flavor = "current_thread")]
async fn keys_on_disk(directory: &str) -> BTreeSet<String> {
    let copy = folder("kv-kills-copy");
    fs::copy(format!("{directory}/map.redb"), copy.join("map.redb")).expect("a copy");
    let node = Cluster::builder().network(&MemoryNetwork::new(1)).data_dir(copy).start().await;
    let items = node.as_ref().expect("an intact directory").map().list("");
    items.filter(|item| item.value() == item.key()).map(|item| item.key().into()).collect()
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn stored_writes_survive_a_hundred_kills_of_all_nodes() {
    const ROUNDS: usize = 100;
    let (nodes, data) = (Nodes::of("kv-kills"), folder("kv-kills-data"));
    let directories = ["a", "b", "c"].map(|name| path(&data, name));
    let start = |index: usize, flags: &[&str]| {
        let common = [
            "run",
            "--gossip-interval=50ms",
            "--probe-interval=200ms",
            "--data-dir",
            &directories[index],
        ];
        let mut node = nodes.start(&[&common, flags].concat());
        let at = address(&mut node);
        (node, at)
    };
    let first = start(0, &["--bind", HOST]);
    let [second, third] = [1, 2].map(|index| start(index, &["--bind", HOST, "--join", &first.1]));
    let (mut running, addresses): (Vec<_>, Vec<_>) = [first, second, third].into_iter().unzip();
    let (mut stored, mut in_flight) = (Vec::<Stored>::new(), 0);
    let check = |stored: &[Stored], at: &str, keys: BTreeSet<String>| {
        let lost = stored.iter().find(|it| !it.silent.contains(at) && !keys.contains(&it.key));
        assert_eq!(lost.map(|it| &it.key), None, "{at} has lost a stored write");
    };

    for round in 0..=ROUNDS {
        for at in &addresses {
            let is_back =
                |it: &Value| members(it, "alive") == 3 && it["map"]["synchronized"] == true;
            nodes.wait_for(at, "the whole cluster", is_back);
            let list = nodes.ask(&["kv", "list", "--node", at], "").out;
            check(&stored, at, list.split_whitespace().map(String::from).collect());
        }
        if round == ROUNDS {
            break;
        }
        let (report, reports) = channel();
        thread::scope(|scope| {
            let writers = [0, 1, 2, 3, 4, 5].map(|writer| {
                let (socket, report) = (nodes.socket(&addresses[writer % 3]), &report);
                let (name, at_least) = (format!("{round}/{writer}"), 2 + writer as u32 % 2);
                scope.spawn(move || write_until_killed(&socket, &name, at_least, report))
            });
            let confirmed = (0..10 + round % 17).map_while(|_| reports.recv_timeout(LIMIT).ok());
            stored.extend(confirmed);
            running.iter_mut().for_each(Running::kill);
            let interrupted = writers.map(|writer| writer.join().expect("a writer"));
            in_flight += usize::from(interrupted.contains(&true));
        });
        stored.extend(reports.try_iter());
        running.clear();
        for (directory, at) in directories.iter().zip(&addresses) {
            check(&stored, at, keys_on_disk(directory));
        }
        running.extend((0..3).map(|index| start(index, &["--bind", &addresses[index]]).0));
    }
    assert!(stored.len() >= 10 * ROUNDS && in_flight >= ROUNDS * 9 / 10, "{in_flight} in flight");
}
