//! Settings in environment variables, and printing the effective settings.

use std::fs;

use serde_json::json;

use super::Nodes;
use crate::process::{Finished, Running, command, finish, folder};

/// Runs `--check-config` with these variables, whose names are given without `RUMORMILL_`.
fn check(variables: &[(&str, &str)], flags: &[&str]) -> Finished {
    let mut check = command(&[&["run", "--check-config"], flags].concat());
    check.envs(variables.iter().map(|(name, value)| (format!("RUMORMILL_{name}"), value)));
    Running::of(check).finish()
}

fn file(test: &str, content: &str) -> String {
    let path = folder(test).join("node.toml");
    fs::write(&path, content).expect("a file of the test");
    path.to_str().expect("a path of ASCII").into()
}

#[test]
fn a_flag_overrides_a_variable_and_a_variable_overrides_the_file() {
    let content = "name = 'file'\nlabel = 'file'\nstall_timeout = '3s'\noverlay = true\nhttp_host = ['file']\njoin = ['file:1']";
    let variables = [
        ("CONFIG", &file("precedence", content)[..]),
        ("NAME", "variable"),
        ("LABEL", "variable"),
        ("OVERLAY", "false"),
        ("HTTP_HOST", ""),
        ("JOIN", "a:1, [127.0.0.1]:2,"),
        ("VALUE", "-2.5"),
        ("MAP_CAPACITY", "1MiB"),
        // Kubernetes sets these.
        ("PORT", "udp://10.96.0.7:7101"),
        ("SERVICE_HOST", "10.96.0.7"),
    ];
    let settings = check(&variables, &["--json", "--name", "flag"]).json();
    for (name, value) in [
        ("name", json!("flag")),
        ("label", json!("variable")),
        ("stall_timeout", json!("3s")),
        ("overlay", json!(false)),
        ("http_host", json!(null)),
        ("join", json!(["a:1", "127.0.0.1:2"])),
        ("value", json!(-2.5)),
        ("map_capacity", json!(1 << 20)),
        ("gossip_interval", json!("0.5s")),
    ] {
        assert_eq!(settings[name], value, "{name}");
    }
    let settings = check(&[("OVERLAY", "1"), ("VIEW", "7")], &["--json"]).json();
    assert_eq!((&settings["view"], &settings["size"]), (&json!(7), &json!(1000)));
}

#[test]
fn a_linger_needs_its_unit_unless_it_is_zero() {
    let refused = check(&[], &["--linger=100"]);
    assert!(refused.error().contains("with its unit, such as 100ms, or 0"), "{refused:?}");
    assert_eq!(check(&[], &["--linger=0", "--json"]).json()["linger"], "0s");
}

#[test]
fn each_setting_has_a_variable_that_must_not_be_empty_unless_it_is_a_list() {
    let help = finish(&["run", "--help"]).out;
    let flags =
        help.lines().filter_map(|line| line.strip_prefix("      --")?.split([' ', '[']).next());
    let others =
        ["json", "events", "check-config", "print", "join", "tag", "http-host", "tls-name"];
    let flags: Vec<_> = flags.filter(|flag| !others.contains(flag)).collect();
    assert!(flags.contains(&"key-file"), "{help}");
    for flag in flags {
        let name = flag.replace('-', "_").to_uppercase();
        let refused = check(&[(&name, "")], &[]);
        assert!(
            refused.error().starts_with(&format!("cannot use RUMORMILL_{name}: ")),
            "{refused:?}"
        );
    }
}

#[test]
fn an_error_names_its_variable() {
    for (name, value, advice) in [
        ("VIEW", "0", "give a whole number from 1 to 250"),
        ("BIND", "127.0.0.1", "add the port"),
        ("JOIN", "a:1 b:1", "commas separate the items"),
        ("PRESET", "lan", "choose one of one-host, local, wide"),
        ("OVERLAY", "maybe", "choose one of true, false"),
        ("CONFIG", "/none", "does not exist"),
        ("TAG", "web", "give a key and a value"),
        ("KEY_FILE", "/none", "cannot read the keys"),
        ("KEY_FILE", "/none", "`rumormill keygen /none`"),
        ("SEED", "localhost:7101", "use --join"),
        ("PROBE_INTERVAL", "500", "such as 500ms"),
        ("STALL_TIMEOUT", "1000000000000000h", "at most 49 days"),
        ("STALL_TIMEOUT", "24h", "at most 127.5s"),
    ] {
        let Finished { code, err, .. } = check(&[(name, value)], &[]);
        let is_named = err.contains(&format!("RUMORMILL_{name}"));
        assert!(code == Some(2) && is_named && err.contains(advice), "{err}");
    }
    let both = check(&[("SIZE", "0"), ("VIEW", "0"), ("LOG_FORMAT", "json")], &[]);
    assert_eq!(both.err.lines().filter(|line| line.starts_with('{')).count(), 2, "{both:?}");
}

#[test]
fn the_printed_settings_are_a_configuration_file_without_secrets() {
    let handler = "insecure = true\n[[handler]]\nquery = 'a'\ncommand = ['sh']\ntimeout = '1500ms'\nenv = { PASSWORD = 'sesame' }";
    let (key, token) = ("ab".repeat(32), "cd".repeat(16));
    let variables = [("KEY", &key[..]), ("HTTP_TOKEN", &token), ("TAG", "a=\"1\",b=2")];
    let seed = format!("--seed={}", u64::MAX);
    let flags = ["--config", &file("printed", handler), "--preset=wide", "--http=[::1]:80", &seed];
    let silent = check(&variables, &flags);
    assert_eq!((&silent.out[..], &silent.err[..]), ("", "the settings are valid\n"));

    let printed = check(&variables, &[&flags[..], &["--print"]].concat());
    assert_eq!((printed.code, &printed.err), (Some(0), &silent.err));
    for line in
        ["probe_interval = \"2s\"\n", "timeout = \"1.5s\"\n", "PASSWORD = \"<not shown>\"\n"]
    {
        assert!(printed.out.contains(line), "{printed:?}");
    }
    let document = check(&variables, &[&flags[..], &["--json"]].concat());
    for secret in [&key, &token, "sesame"] {
        assert!(!printed.out.contains(secret) && !document.out.contains(secret));
    }
    let again = check(&[], &["--json", "--config", &file("printed-again", &printed.out)]);
    assert_eq!(again.json(), document.json());
}

#[test]
fn a_variable_still_overrides_the_file_after_a_reload() {
    let (nodes, path) = (Nodes::of("reloaded-variables"), file("reloaded-file", "name = 'a'"));
    let mut node = nodes.command(&["run"]);
    node.env("RUMORMILL_CONFIG", &path).env("RUMORMILL_NAME", "web-1");
    let mut node = Running::of(node);
    node.wait_for_stderr("listening on");
    fs::write(&path, "name = 'b'\nvalue = 1").expect("our file");
    node.signal("HUP");
    node.wait_for_stderr("reloaded: value\n");
    assert!(nodes.ask(&["members"], "").out.contains("web-1"));
    node.end("TERM");
}

#[test]
fn a_check_names_a_misspelt_variable_and_an_address_that_cannot_work() {
    let mut check = Nodes::of("misspelt-variable").command(&["run", "--check-config"]);
    check.envs([
        ("RUMORMILL_KEYFILE", "k"),
        ("RUMORMILL_PORT", "1"),
        ("RUMORMILL_ADVERTISE", "192.0.2.1:1"),
    ]);
    let checked = crate::process::Running::of(check).finish();
    assert!(
        checked.err.contains("RUMORMILL_KEYFILE") && !checked.err.contains("RUMORMILL_PORT"),
        "{checked:?}"
    );
    assert!(
        checked.code == Some(0) && checked.err.contains("listens only on the loopback"),
        "{checked:?}"
    );
}
