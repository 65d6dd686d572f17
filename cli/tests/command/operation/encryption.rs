//! The stages of encryption, and what else an operator sees during an upgrade.

use std::fs;

use super::{Nodes, members};
use crate::process::folder;

#[test]
fn a_reload_changes_the_stage_and_status_warns_until_the_last_one() {
    let (nodes, home) = (Nodes::of("stages"), folder("stages/files"));
    let [key, file] =
        ["key", "node.toml"].map(|name| home.join(name).to_string_lossy().into_owned());
    assert_eq!(nodes.ask(&["keygen", &key], "").code, Some(0));
    let set = |stage| fs::write(&file, format!("encryption = '{stage}'\n")).expect("a file");
    set("allow");
    let (plain, at_plain) = nodes.node(&[]);
    let (mut staged, at) =
        nodes.node(&["--config", &file, "--key-file", &key, "--join", &at_plain]);
    let status = nodes.wait_for(&at, "the other node", |status| members(status, "alive") == 2);
    assert!(status["encrypted"] == false && status["totals"]["plaintext"] != 0, "{status}");
    plain.end("TERM");

    for (stage, advice) in [("prefer", Some("set --encryption require")), ("require", None)] {
        set(stage);
        staged.signal("HUP");
        staged.wait_for_stderr("reloaded: encryption");
        let text = nodes.ask(&["status", "--node", &at], "").out;
        let warning = text.lines().find(|line| line.contains("still accepts plain datagrams"));
        assert_eq!(warning.and_then(|line| line.rsplit(", ").next()), advice, "{text}");
        assert!(text.contains("; encrypted"), "{text}");
    }
}

#[test]
fn a_stage_needs_a_key() {
    let refused = Nodes::of("keyless-stage").ask(&["run", "--encryption", "require"], "");
    assert!(refused.error().contains("--encryption needs a key"), "{refused:?}");
}

#[test]
fn forward_secrecy_cannot_be_required_without_a_key() {
    let refused = Nodes::of("keyless-secrecy").ask(&["run", "--forward-secrecy", "require"], "");
    assert!(refused.error().contains("require needs a key"), "{refused:?}");
}

#[test]
fn members_shows_the_release_and_the_capabilities() {
    let nodes = Nodes::of("release");
    let (_node, _) = nodes.node(&[]);
    let text = nodes.ask(&["members"], "").out;
    assert!(
        text.contains(concat!("  v", env!("CARGO_PKG_VERSION"))) && !text.contains("lacks"),
        "{text}"
    );
    let member = &nodes.ask(&["members", "--json"], "").json()[0];
    assert!(member["capabilities"][1] == "map" && member["tags"].is_null(), "{member}");
}
