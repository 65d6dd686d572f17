//! `rumormill keys`: the key of a cluster is replaced while it runs.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;

use super::{Nodes, members};
use crate::process::{LIMIT, Running, command, finish, folder};
use crate::run::address;

impl Nodes {
    /// The keys of all members, when all have answered.
    fn keys(&self, node: &str) -> Value {
        let since = Instant::now();
        loop {
            let keys = self.ask(&["keys", "--json", "--node", node], "").json();
            if keys["silent"].as_array().is_some_and(Vec::is_empty) {
                return keys;
            }
            assert!(since.elapsed() < LIMIT, "a member is silent: {keys}");
        }
    }
}

fn text(path: &Path) -> &str {
    path.to_str().expect("a path of ASCII")
}

/// Creates a file with a new key.
fn key(folder: &Path, name: &str) -> PathBuf {
    let file = folder.join(name);
    assert_eq!(finish(&["keygen", text(&file)]).code, Some(0));
    file
}

/// Extracts the id of the new key from the output of `keygen`.
fn id(created: &str) -> String {
    created.split_whitespace().nth(3).expect("a name").into()
}

/// Writes numbered lines to a node until it is stopped. Returns the node, and the number of lines.
fn write_lines(mut node: Running, stop: Arc<AtomicBool>) -> thread::JoinHandle<(Running, usize)> {
    thread::spawn(move || {
        let mut lines = 0;
        while !stop.load(Ordering::Relaxed) {
            node.write_stdin(format!("line {lines}\n").as_bytes());
            lines += 1;
            thread::sleep(Duration::from_millis(10));
        }
        (node, lines)
    })
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn the_key_of_thirty_nodes_is_replaced_while_one_is_paused_and_no_line_is_lost() {
    const NODES: usize = 30;
    let (nodes, folder) = (Nodes::of("rotation"), folder("rotation-keys"));
    let old = key(&folder, "old.key");
    let file = |node: usize| folder.join(format!("{node}.key"));
    let start = |node: usize, others: &[&str]| {
        let common =
            ["run", "--probe-interval", "200ms", "--gossip-interval", "100ms", "--key-file"];
        let mut node = nodes.start(&[&common[..], &[text(&file(node))], others].concat());
        let at = address(&mut node);
        (node, at)
    };
    let (mut running, mut places) = (Vec::new(), Vec::<String>::new());
    for node in 0..NODES {
        fs::copy(&old, file(node)).expect("a file of the test");
        let join = places.first().map(|first| vec!["--join", first]).unwrap_or_default();
        let (node, at) = start(node, &join);
        running.push(node);
        places.push(at);
    }
    for at in [&places[0], &places[7]] {
        nodes.wait_for(at, "the cluster", |status| members(status, "alive") == NODES);
    }

    let stop = Arc::new(AtomicBool::new(false));
    let writer = write_lines(running.remove(0), Arc::clone(&stop));
    let (paused, at_paused) = (running.remove(0), places.remove(1));
    paused.signal("STOP");
    let halted = nodes.ask(&["keys", "rotate", "--node", &places[0], "--within", "3s"], "");
    assert_eq!(halted.code, Some(1), "{halted:?}");
    let named = halted.out.contains("not finished") && halted.out.matches(&at_paused).count() > 1;
    assert!(named, "{halted:?}");
    paused.signal("CONT");
    let rotated = nodes.ask(&["keys", "rotate", "--node", &places[5], "--within", "60s"], "");
    assert!(
        rotated.code == Some(0) && rotated.out.contains("refuse all other keys"),
        "{rotated:?}"
    );
    stop.store(true, Ordering::Relaxed);
    let (writer, lines) = writer.join().expect("it has written all lines");
    running.push(paused);
    for node in &mut running {
        node.wait_for_stdout(&format!(": line {}\n", lines - 1));
    }

    let keys = nodes.keys(&places[0]);
    let only = &keys["keys"][0];
    assert_eq!((&keys["members"], keys["keys"].as_array().map(Vec::len)), (&NODES.into(), Some(1)));
    assert!(["active", "accepted", "stored"].iter().all(|use_| only[use_] == NODES), "{keys}");
    let stranger =
        ["send", "a", "--via", &places[0], "--within", "500ms", "--key-file", text(&old)];
    assert!(nodes.ask(&stranger, "").error().contains("check --via"));
    // A restarted node has the next key from its file.
    let restarted = running.pop().expect("it was paused").end("TERM");
    let (mut restarted_again, _) = start(1, &["--join", &places[0]]);
    // The seed may still list the node's previous incarnation, which then leaves.
    restarted_again.wait_for_stderr(&format!(" {NODES} nodes"));

    let next = fs::read_to_string(file(3)).expect("a key");
    assert_ne!(next, fs::read_to_string(&old).expect("a key"));
    running.extend([restarted_again, writer]);
    running.iter().for_each(|node| node.signal("TERM"));
    let ended = running.into_iter().map(Running::finish);
    for (node, ended) in [restarted].into_iter().chain(ended).enumerate() {
        assert!(!format!("{ended:?}").contains(&next[..8]), "the key is printed");
        let heard: Vec<_> = ended.out.lines().filter_map(|line| line.split_once(": ")).collect();
        if node < NODES - 1 {
            let expected: Vec<_> = (0..lines).map(|line| format!("line {line}")).collect();
            let heard: Vec<_> = heard.iter().map(|(_, line)| *line).collect();
            assert_eq!(heard, expected, "node {node}");
        }
    }
}

/// A node with the keys in its environment.
fn start_with(nodes: &Nodes, keys: &str, others: &[&str]) -> (Running, String) {
    let common = ["run", "--gossip-interval", "50ms", "--probe-interval", "50ms"];
    let mut command = command(&[&common[..], others].concat());
    command.env("RUMORMILL_SOCKETS", &nodes.sockets).env("RUMORMILL_KEY", keys);
    let mut node = Running::of(command);
    let at = address(&mut node);
    (node, at)
}

#[test]
fn the_previous_key_is_kept_for_members_that_cannot_store_the_next_one() {
    let (nodes, folder) = (Nodes::of("rotation-by-hand"), folder("rotation-by-hand-keys"));
    let old = fs::read_to_string(key(&folder, "old.key")).expect("a key");
    let next = folder.join("next.key");
    let name = id(&finish(&["keygen", text(&next)]).err);
    let (a, at_a) = start_with(&nodes, &old, &[]);
    let (b, at_b) = start_with(&nodes, &old, &["--join", &at_a]);
    nodes.wait_for(&at_b, "the cluster", |status| members(status, "alive") == 2);
    let refused = nodes.ask(&["keys", "rotate", "--node", &at_a], "");
    assert!(refused.error().contains("`rumormill keys rotate next.key`"), "{refused:?}");
    let halted = nodes.ask(&["keys", "rotate", text(&next), "--node", &at_a], "");
    assert!(halted.code == Some(1) && halted.out.contains("cannot store the key"), "{halted:?}");
    assert!(halted.out.contains(&at_a) && halted.out.contains(&at_b), "{halted:?}");
    assert!(halted.out.contains(&format!("The next key is in {}", text(&next))), "{halted:?}");

    let both = fs::read_to_string(&next).expect("a key") + &old;
    b.end("TERM");
    let (b, _) = start_with(&nodes, &both, &["--bind", &at_b, "--join", &at_a]);
    nodes.wait_for(&at_b, "the cluster", |status| members(status, "alive") == 2);
    a.end("TERM");
    let (a, _) = start_with(&nodes, &both, &["--bind", &at_a, "--join", &at_b]);
    nodes.wait_for(&at_b, "the cluster", |status| members(status, "alive") == 2);
    let undecided = nodes.ask(&["keys", "rotate", "--node", &at_b], "");
    assert!(undecided.error().contains("choose it with --to"), "{undecided:?}");
    let halted = nodes.ask(&["keys", "rotate", "--to", &name, "--node", &at_b, "--json"], "");
    assert_eq!((halted.code, &halted.json()["progress"]), (Some(1), &"refuses".into()));
    assert!(halted.err.contains("would accept other keys again after a restart"), "{halted:?}");
    for node in [a, b] {
        node.end("TERM");
    }
}

#[test]
fn the_place_of_a_created_key_is_named_and_an_unknown_member_is_not_left_out() {
    let (nodes, folder) = (Nodes::of("created-key"), folder("created-key-files"));
    let file = key(&folder, "group.key");
    let (_storing, storing) = nodes.node(&["--key-file", text(&file)]);
    let old = fs::read_to_string(&file).expect("a key");
    let (_other, other) = start_with(&nodes, &old, &["--join", &storing]);
    nodes.wait_for(&storing, "the cluster", |status| members(status, "alive") == 2);
    let rotate = ["keys", "rotate", "--node", &storing];
    let refused = nodes.ask(&[&rotate[..], &["--without", "127.0.0.1:1"]].concat(), "");
    assert!(refused.error().starts_with("127.0.0.1:1 is not a member; the members are "));
    assert!(refused.err.contains(&storing) && refused.err.contains(&other), "{refused:?}");
    let halted = nodes.ask(&rotate, "");
    let place = format!("The next key is the first one of {storing}, in its key file");
    assert!(halted.code == Some(1) && halted.out.contains(&place), "{halted:?}");
    assert!(halted.out.contains(&format!(" --node {storing}`")), "{halted:?}");
}

#[test]
fn a_member_that_has_left_keeps_the_previous_key_in_use_until_it_is_back_or_left_out() {
    let (nodes, folder) = (Nodes::of("rotation-restart"), folder("rotation-restart-keys"));
    let own = key(&folder, "a.key");
    let other = folder.join("b.key");
    fs::copy(&own, &other).expect("files of the test");
    let (_a, at_a) = nodes.node(&["--key-file", text(&own)]);
    let (b, at_b) = nodes.node(&["--key-file", text(&other), "--join", &at_a]);
    nodes.wait_for(&at_a, "the cluster", |status| members(status, "alive") == 2);
    b.end("TERM");
    nodes.wait_for(&at_a, "its leave", |status| members(status, "left") == 1);
    let rotate = ["keys", "rotate", "--node", &at_a];
    let mut interrupted = nodes.start(&rotate);
    interrupted.wait_for_stdout(&format!("waiting for an answer from {at_b}"));
    let interrupted = interrupted.end("INT");
    assert!(interrupted.err.ends_with("interrupted; run it again to resume\n"), "{interrupted:?}");

    let restarted = ["run", "--bind", &at_b, "--join", &at_a, "--key-file", text(&other)];
    let restarted = nodes.start(&restarted);
    let rotated = nodes.ask(&[&rotate[..], &["--within", "60s"]].concat(), "");
    assert!(rotated.out.ends_with("all 2 members refuse all other keys\n"), "{rotated:?}");
    restarted.end("TERM");
    nodes.wait_for(&at_a, "its leave", |status| members(status, "left") == 1);
    let without = nodes.ask(&[&rotate[..], &["--without-failed"]].concat(), "");
    assert!(without.out.starts_with("the only member accepts the next key, "), "{without:?}");
    let hint = format!("left out: {at_b}. Before they start again, copy the key file");
    assert!(without.code == Some(0) && without.err.contains(&hint), "{without:?}");
}

#[test]
fn the_list_of_keys_marks_a_failed_member() {
    let nodes = Nodes::of("failed-keys");
    let file = key(&folder("failed-key-files"), "group.key");
    let (mut a, at_a) = nodes.node(&["--key-file", text(&file)]);
    let (b, at_b) = nodes.node(&["--key-file", text(&file), "--join", &at_a]);
    a.wait_for_stderr("joined: ");
    drop(b);
    a.wait_for_stderr("failed: ");
    let listed = nodes.ask(&["keys", "--node", &at_a], "");
    assert!(listed.out.ends_with(&format!("no answer: {at_b}, which has failed\n")), "{listed:?}");
}

#[test]
fn a_recording_does_not_overwrite_the_key() {
    let file = key(&folder("recorded-key"), "group.key");
    let both = ["run", "--check-config", "--key-file", text(&file), "--record", text(&file)];
    assert!(finish(&both).error().contains("would overwrite the key"));
}

#[test]
fn a_node_says_whether_it_encrypts_and_whether_others_can_read_its_key() {
    let (nodes, folder) = (Nodes::of("encrypted"), folder("encrypted-keys"));
    let file = key(&folder, "group.key");
    let (mut keyed, at_keyed) = nodes.node(&["--key-file", text(&file)]);
    let (_plain, at_plain) = nodes.node(&[]);
    for (node, encrypted, words) in
        [(&at_keyed, true, " ago; encrypted\n"), (&at_plain, false, " ago; not encrypted\n")]
    {
        let status = nodes.ask(&["status", "--json", "--node", node], "").json();
        assert_eq!(status["encrypted"], encrypted);
        let status = nodes.ask(&["status", "--node", node], "");
        assert!(status.out.contains(words), "{status:?}");
    }
    fs::set_permissions(&file, Permissions::from_mode(0o644)).expect("a file of the test");
    nodes.keys(&at_keyed);
    let warning = keyed.wait_for_stderr("a restart would fail");
    assert!(warning.ends_with("defaultMode and fsGroup)\n"), "{warning}");
}

#[test]
fn a_hang_up_reads_the_keys_again() {
    let (nodes, folder) = (Nodes::of("reread-keys"), folder("reread-keys-files"));
    let file = key(&folder, "group.key");
    let (mut node, at) = nodes.node(&["--key-file", text(&file)]);
    let next = folder.join("next.key");
    let name = id(&finish(&["keygen", text(&next)]).err);
    fs::copy(&next, &file).expect("files of the test");
    node.signal("HUP");
    node.wait_for_stderr("reloaded: key_file");
    let keys = nodes.keys(&at);
    assert_eq!((&keys["keys"][0]["key"], &keys["keys"][0]["active"]), (&name.into(), &1.into()));
    let listed = nodes.ask(&["keys", "list", "--node", &at], "");
    assert!(listed.out.contains("of 1 member"), "{listed:?}");
    node.end("TERM");
    let (plain, _) = nodes.node(&[]);
    assert!(nodes.ask(&["keys"], "").error().contains("started without a key"));
    plain.end("TERM");
}

#[test]
fn a_member_that_had_left_before_a_restart_is_named_and_can_be_left_out() {
    let (nodes, folder) = (Nodes::of("rotation-departed"), folder("rotation-departed-files"));
    let (file, data) = (key(&folder, "group.key"), folder.join("data"));
    let durable = ["--name", "a", "--key-file", text(&file), "--data-dir", text(&data)];
    let (a, at_a) = nodes.node(&durable);
    let (b, at_b) = nodes.node(&["--name", "b", "--key-file", text(&file), "--join", &at_a]);
    nodes.wait_for(&at_b, "the cluster", |status| status["ready"] == true);
    b.end("TERM");
    nodes.wait_for(&at_a, "its leave", |status| members(status, "left") == 1);
    a.end("TERM");

    let (_a, at_a) = nodes.node(&durable);
    nodes.wait_for(&at_a, "its members", |status| status["departed"][0]["name"] == "b");
    let halted = nodes.ask(&["keys", "rotate", "--within", "1s"], "");
    assert!(halted.code == Some(1) && halted.out.contains(&format!("{at_b} (b)")), "{halted:?}");
    let rotated = nodes.ask(&["keys", "rotate", "--without", &at_b], "");
    assert!(rotated.code == Some(0) && rotated.err.contains("left out: "), "{rotated:?}");
}
