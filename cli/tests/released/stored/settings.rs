//! The settings of agents in `node.toml`, and the serialised `Config` of an application.

use std::fs;
use std::io::ErrorKind;
use std::net::UdpSocket;
use std::path::Path;
use std::time::Duration;

use rumormill::cluster::{Config, Preset};
use rumormill_contract::trace::Title;
use serde_json::{Value, json};

use crate::pki::{NAME, SPIFFE};
use crate::process::{LIMIT, Running, command};
use crate::support::{Result, certify, copy_of, data, start, until};

/// The effective settings of an agent with these flags, and with a variable for each of these keys.
fn effective(folder: &Path, flags: &[&str], variables: &[(&str, String)]) -> Value {
    let mut check = command(&["run", "--check-config", "--json"]);
    check.args(flags).current_dir(folder);
    for (key, text) in variables {
        check.env(format!("RUMORMILL_{}", key.to_uppercase()), text);
    }
    let checked = Running::of(check).finish();
    assert_eq!(checked.code, Some(0), "{flags:?}, {variables:?}: {checked:?}");
    checked.json()
}

/// Each row has a key of the file, a text for its variable, and the values without and with that variable.
#[test]
fn each_key_has_its_value_unless_a_variable_overrides_it() -> Result {
    let names = format!("{NAME},{SPIFFE}");
    for (file, key, text, values) in [
        ("0.1.1/node.toml", "skip_history", "false", json!([true, false])),
        ("0.1.2/node.toml", "zone", "b", json!(["a", "b"])),
        ("0.1.2/node.toml", "forward_secrecy", "off", json!(["require", "off"])),
        ("0.1.2/node.toml", "member_retention", "7m", json!(["300s", "420s"])),
        ("0.1.2/node.toml", "record_limit", "2MiB", json!([1 << 20, 2 << 20])),
        ("0.1.2/node.toml", "http_require_token", "false", json!([true, false])),
        ("0.1.3/node.toml", "probe_interval", "2s", json!(["0.5s", "2s"])),
        ("0.1.3/node.toml", "gossip_interval", "1s", json!(["0.1s", "1s"])),
        ("0.1.3/node.toml", "stall_timeout", "5s", json!(["20s", "5s"])),
        ("0.1.3/node.toml", "fanout_margin", "-1.5", json!([2.5, -1.5])),
        ("0.1.3/node.toml", "lag_allowance", "2MiB", json!([1 << 20, 2 << 20])),
        ("0.1.3/node.toml", "pacing_interval", "0", json!(["0.005s", "0s"])),
        ("0.1.3/node.toml", "transport", "tcp", json!(["tcp", "tcp"])),
        ("0.1.3/node.toml", "tls_cert", "./a.crt", json!(["a.crt", "./a.crt"])),
        ("0.1.3/node.toml", "tls_key", "./a.key", json!(["a.key", "./a.key"])),
        ("0.1.3/node.toml", "tls_ca", "./ca.crt", json!(["ca.crt", "./ca.crt"])),
        ("0.1.3/node.toml", "tls_crl", "./all.crl", json!(["all.crl", "./all.crl"])),
        ("0.1.3/node.toml", "tls_name", &names, json!([[NAME], [NAME, SPIFFE]])),
        ("0.1.3/https.toml", "http_tls_cert", "./a.crt", json!(["a.crt", "./a.crt"])),
        ("0.1.3/https.toml", "http_tls_key", "./a.key", json!(["a.key", "./a.key"])),
        ("0.1.3/https.toml", "transport", "tcp", json!([null, "tcp"])),
        ("0.1.4/node.toml", "subscription_capacity", "2MiB", json!([16 << 20, 2 << 20])),
        ("0.1.4/node.toml", "no_mtu_discovery", "false", json!([true, null])),
        ("0.1.5/node.toml", "skip_lagging", "false", json!([true, false])),
        ("0.1.5/copy.toml", "adopt_data_from", "shop", json!(["rumormill", "shop"])),
        ("0.1.6/node.toml", "linger", "50ms", json!(["0.02s", "0.05s"])),
        ("0.1.6/node.toml", "replace_crashed", "false", json!([true, false])),
        (
            "0.1.7/node.toml",
            "scheduler",
            "partial-seeds",
            json!(["complete-seeds", "partial-seeds"]),
        ),
        (
            "0.1.7/node.toml",
            "join",
            "127.0.0.1:7102",
            json!([["file:/etc/rumormill/seeds"], ["127.0.0.1:7102"]]),
        ),
    ] {
        let (release, name) = file.split_once('/').ok_or("a release")?;
        let folder = copy_of(release, "keys-and-variables")?;
        certify(&folder);
        // The check would refuse a stored map that belongs to another cluster.
        let flags = ["--config", name, "--data-dir=empty"];
        let stored = effective(&folder, &flags, &[]);
        let overridden = effective(&folder, &flags, &[(key, text.into())]);
        assert_eq!(json!([stored[key], overridden[key]]), values, "{file}: {key}");
    }
    Ok(())
}

/// The file has `upkeep_ms = 200`, `period_ms = 50`, `hot = 80` and `margin = 3.5`.
#[test]
fn the_former_keys_set_the_current_settings() -> Result {
    let folder = copy_of("early-0.1.0", "former-keys")?;
    let settings = effective(&folder, &["--config=node.toml"], &[]);
    let keys = ["probe_interval", "gossip_interval", "stall_timeout", "fanout_margin"];
    assert_eq!(json!(keys.map(|key| &settings[key])), json!(["0.2s", "0.05s", "4s", 3.5]));
    Ok(())
}

#[test]
fn the_alternative_keys_and_values_are_read() -> Result {
    let folder = copy_of("early-0.1.0", "alternatives")?;
    let stored = fs::read_to_string(folder.join("node.toml"))?;
    for (from, to, key, value) in [
        ("join =", "peers =", "join", json!(["127.0.0.1:7102"])),
        ("tag =", "tags =", "tag", json!(["role=web"])),
        ("overlay = false", "overlay = true", "overlay", json!(true)),
        ("share_list = \"titles.txt\"", "share = \".\"", "share", json!(".")),
    ] {
        assert!(stored.contains(from), "{from}");
        fs::write(folder.join("node.toml"), stored.replace(from, to))?;
        assert_eq!(effective(&folder, &["--config=node.toml"], &[])[key], value, "{to}");
    }
    Ok(())
}

/// Only the handlers have no variable.
#[test]
fn variables_give_the_same_settings_as_a_file() -> Result {
    for release in ["0.1.0", "0.1.7"] {
        let folder = copy_of(release, &format!("variables-{release}"))?;
        let mut settings = effective(&folder, &["--config=node.toml"], &[]);
        let keys = settings.as_object_mut().ok_or("an object")?;
        keys.remove("handler").ok_or("the handlers")?;
        let variables = Vec::from_iter(keys.iter().map(|(key, it)| (key.as_str(), variable(it))));
        assert_eq!(effective(&folder, &[], &variables), settings, "{release}");
    }
    Ok(())
}

fn variable(value: &Value) -> String {
    match value {
        Value::Array(items) => Vec::from_iter(items.iter().map(variable)).join(","),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

#[test]
fn a_node_runs_with_the_settings_of_its_file() -> Result {
    let folder = copy_of("first", "running")?;
    fs::create_dir(folder.join("shared"))?;
    fs::write(folder.join("shared/song.flac"), "")?;
    fs::write(folder.join("titles.txt"), "one\ntwo\n")?;
    let settings = fs::read_to_string(folder.join("node.toml"))?;
    let other = settings.replace("join", "peers");
    let other = other.replace("share = \"shared\"", "share_list = \"titles.txt\"");
    for (settings, shared) in [(settings, 1), (other, 2)] {
        let document = run_until_seed_is_contacted(&folder, &settings)?;
        assert_eq!(document["shared"], shared);
        assert!(document["peer"].as_str().is_some_and(|it| it.starts_with("127.0.0.1:7101#")));
        let trace = fs::read(folder.join("node.trace"))?;
        assert_eq!(Title::read(&trace)?.0.machine, "socket/standard");
    }
    Ok(())
}

/// Runs a node with these settings, and returns the document that it prints at its end.
fn run_until_seed_is_contacted(folder: &Path, settings: &str) -> Result<Value> {
    let seed = UdpSocket::bind("127.0.0.1:0")?;
    seed.set_read_timeout(Some(LIMIT))?;
    let address = seed.local_addr()?.to_string();
    fs::write(folder.join("node.toml"), settings.replace("127.0.0.1:7102", &address))?;
    let node = start(folder, "run --config node.toml --json");
    while let Err(error) = seed.recv(&mut [0; 1000]) {
        assert_eq!(error.kind(), ErrorKind::Interrupted, "{error}");
    }
    let status = || start(folder, "status --json").finish().out;
    until(|| !status().is_empty());
    assert_eq!(serde_json::from_str::<Value>(&status())?["cluster"], "released");
    Ok(node.end("TERM").json())
}

#[test]
fn every_key_of_a_serialised_config_is_read_and_written() -> Result {
    for file in ["0.1.0/config.json", "0.1.7/config.json"] {
        let stored: Value = serde_json::from_str(&fs::read_to_string(data(file))?)?;
        let config: Config = serde_json::from_value(stored.clone())?;
        assert_eq!(
            (config.preset, config.stall_timeout),
            (Preset::OneHost, Duration::from_secs(3))
        );
        let written = serde_json::to_value(config)?;
        for (key, value) in stored.as_object().ok_or("an object")? {
            assert_eq!(&written[key], value, "{file}: {key}");
        }
    }
    Ok(())
}
