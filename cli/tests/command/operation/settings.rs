//! The agent and a service read the node's keys with the same type.

use std::collections::BTreeMap;
use std::fs;

use rumormill::cluster::Settings;
use serde_json::json;

use crate::process::{finish, folder};

/// Reads these keys as the section `[cluster]` of a service's own file.
pub(super) fn section(keys: &str) -> Result<Settings, toml::de::Error> {
    let mut file: BTreeMap<String, Settings> = toml::from_str(&format!("[cluster]\n{keys}"))?;
    Ok(file.remove("cluster").expect("the section"))
}

fn file(test: &str, content: &str) -> String {
    let path = folder(test).join("node.toml");
    fs::write(&path, content).expect("a file of the test");
    path.to_str().expect("a path of ASCII").into()
}

#[test]
fn a_section_of_a_service_has_the_values_of_the_agents_file() {
    let keys = "bind = '127.0.0.1:7101'\njoin = ['127.0.0.1:7102']\ntag = ['role=web']\nmap_capacity = '1MiB'\n\
                probe_interval = '1360ms'\nlinger = 0\nvalue = -2\nscheduler = 'partial-seeds'\nreplace_crashed = false";
    let path = file("shared-keys", keys);
    let of_agent = finish(&["run", "--check-config", "--json", "--config", &path]).json();
    let of_service = json!(section(keys).expect("valid settings"));
    for key in keys.lines().filter_map(|line| line.split(' ').next()) {
        assert_eq!(of_service[key], of_agent[key], "{key}");
    }
    assert_eq!(of_agent["probe_interval"], "1.36s");
}

#[test]
fn a_misspelt_key_is_refused_with_its_line_and_the_valid_keys() {
    let keys = "name = 'a'\nkeyfile = 'group.key'";
    let of_service = section(keys).expect_err("a misspelt key").to_string();
    for part in ["line 3", "unknown field `keyfile`", "`key_file`"] {
        assert!(of_service.contains(part), "{of_service}");
    }
    let of_agent = finish(&["run", "--config", &file("misspelt-key", keys)]);
    for part in ["line 2: unknown field `keyfile`", "`key_file`", "`http_token_file`"] {
        assert!(of_agent.error().contains(part), "{of_agent:?}");
    }
}

#[test]
fn a_flag_turns_the_printing_of_messages_on_or_off() {
    for (in_file, flags, prints) in [
        ("", &["--print-messages=false"][..], false),
        ("print_messages = true", &["--print-messages=false"], false),
        ("print_messages = false", &["--print-messages"], true),
        ("print_messages = false", &[], false),
        ("log_format = 'text'", &["--print-messages=true"], true),
    ] {
        let path = file("print-messages", in_file);
        let check = ["run", "--check-config", "--json", "--config", &path];
        let settings = finish(&[&check, flags].concat()).json();
        assert_eq!(settings["print_messages"], prints, "{in_file}, {flags:?}");
    }
}
