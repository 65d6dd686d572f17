//! `rumormill keygen`, and nodes with keys.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use crate::process::{Running, command, finish, folder};
use crate::run::node;

/// A key as `openssl rand -base64 32` prints it.
const BASE64: &str = "pUqJ+VyV/j5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";

#[test]
fn keygen_creates_a_file_that_only_its_owner_can_read_and_never_replaces_one() {
    let printed = finish(&["keygen"]);
    let key = printed.out.trim_end();
    assert_eq!((printed.code, &printed.err[..], key.len()), (Some(0), "", 64));
    assert!(key.chars().all(|digit| digit.is_ascii_hexdigit()));

    let file = folder("keygen").join("group.key");
    let path = file.to_str().expect("text");
    let created = finish(&["keygen", path]);
    assert_eq!((created.code, &created.out[..]), (Some(0), ""));
    let mode = fs::metadata(&file).expect("it exists").permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    let text = fs::read_to_string(&file).expect("a text");
    assert!(text.trim_end().len() == 64 && text.trim_end() != key);
    assert!(!created.err.contains(&text[..8]), "{created:?}");
    let again = finish(&["keygen", path]);
    assert!(again.error().contains("exists"), "{again:?}");
    assert_eq!(fs::read_to_string(&file).expect("a text"), text);
}

#[test]
fn a_key_that_others_can_read_or_that_is_none_is_refused_with_its_cause() {
    let file = folder("exposed").join("group.key");
    let path = file.to_str().expect("text");
    finish(&["keygen", path]);
    fs::set_permissions(&file, Permissions::from_mode(0o640)).expect("it is ours");
    let refused = finish(&["run", "--key-file", path]);
    assert!(refused.error().contains("(mode 640); run `chmod 600"), "{refused:?}");
    fs::set_permissions(&file, Permissions::from_mode(0o600)).expect("it is ours");
    fs::write(&file, "correct horse").expect("it is ours");
    let refused = finish(&["run", "--key-file", path]);
    let error = refused.error();
    assert!(error.contains("line 1 is not a key") && !error.contains("horse"), "{refused:?}");
    let folder = file.parent().and_then(|folder| folder.to_str()).expect("text");
    let refused = finish(&["run", "--key-file", folder]);
    assert!(refused.error().ends_with("exposed is not a file"), "{refused:?}");
    let missing = format!("{path}.not");
    assert!(finish(&["run", "--key-file", &missing]).error().contains("No such file"));
    let mut empty = command(&["run"]);
    empty.env("RUMORMILL_KEY", "");
    let empty = Running::of(empty).finish();
    assert!(empty.error().contains("RUMORMILL_KEY: there is no key"), "{empty:?}");
}

#[test]
fn a_key_may_be_in_base64_and_a_raw_or_short_one_is_refused_with_advice() {
    let file = folder("key-formats").join("group.key");
    let path = file.to_str().expect("text");
    finish(&["keygen", path]);
    let check = |content: &[u8]| {
        fs::write(&file, content).expect("it is ours");
        finish(&["run", "--check-config", "--key-file", path])
    };
    assert_eq!(check(format!("{BASE64}\r\n").as_bytes()).code, Some(0));
    for (content, advice) in [
        (&[0xe9; 32][..], "in hexadecimal or base64, as `rumormill keygen` writes it"),
        (b"cg8StVXbQJ0gPvMd9o7yrg==\n", "with 16 or 24 bytes, are too short); `rumormill keygen`"),
        (
            &[b"# Schl\xfcssel\n", BASE64.as_bytes()].concat(),
            "line 1 is not valid text; save the file as UTF-8",
        ),
    ] {
        let refused = check(content);
        assert!(refused.error().contains(advice), "{refused:?}");
    }
}

#[test]
fn nodes_with_the_key_understand_each_other_and_others_are_reported() {
    let folder = folder("keys");
    let file = folder.join("group.key");
    let path = file.to_str().expect("text");
    finish(&["keygen", path]);
    let key = fs::read_to_string(&file).expect("a text");
    let settings = folder.join("node.toml");
    fs::write(&settings, format!("key_file = {path:?}")).expect("a file of the test");

    let (mut a, at_a) = node(&["--key-file", path, "--json"]);
    let (mut b, _) = node(&["--config", settings.to_str().expect("text"), "--join", &at_a]);
    let mut c =
        command(&["run", "--join", &at_a, "--gossip-interval", "50ms", "--probe-interval", "50ms"]);
    c.env("RUMORMILL_KEY", key.trim_end());
    let mut c = Running::of(c);
    let (mut stranger, _) = node(&["--join", &at_a]);
    a.wait_for_stderr("that is not encrypted; give all nodes of the cluster the same key");
    stranger.write_stdin(b"an intruder\n");
    stranger.wait_for_stderr("waiting for a peer");
    let log = stranger.end_with_loss().err;
    assert!(log.contains(" for handshakes)") && !log.contains("sent (0 for handshakes)"), "{log}");
    b.write_stdin(b"from b\n");
    c.wait_for_stdout("from b");
    c.write_stdin(b"from c\n");
    b.wait_for_stdout("from c");
    a.write_stdin(b"from a\n");
    b.wait_for_stdout("from a");
    let finished = [a, b, c].map(|node| node.end("TERM"));
    let document = finished[0].json();
    assert_eq!(document["deliveries"].as_array().map(Vec::len), Some(2), "{document}");
    assert!(document["counters"]["incoming"]["refused"]["not_encrypted"].as_u64() > Some(0));
    for node in finished {
        assert!(!format!("{node:?}").contains(&key[..8]), "the key is printed");
    }
}

#[test]
fn a_key_on_the_command_line_is_refused_and_not_repeated() {
    let printed = finish(&["keygen"]);
    let keys = [printed.out.trim_end(), BASE64];
    for line in [
        "run",
        "run --key-file",
        "run --config",
        "run --http 127.0.0.1:0 --http-token-file",
        "keys rotate",
        "keys rotate --to",
    ] {
        for key in keys {
            let refused = finish(&line.split(' ').chain([key]).collect::<Vec<_>>());
            assert!(!refused.error().contains(&key[..8]), "{refused:?}");
        }
    }
}

#[test]
fn only_its_owner_can_read_the_recording_of_a_node_with_a_key() {
    let folder = folder("secret-recording");
    let [key, trace] = ["key", "trace"].map(|name| folder.join(name).display().to_string());
    finish(&["keygen", &key]);
    fs::write(&trace, "an earlier one").expect("a file of the test");
    node(&["--key-file", &key, "--record", &trace]).0.end("TERM");
    assert_eq!(fs::metadata(&trace).expect("it exists").permissions().mode() & 0o777, 0o600);
}
