//! The earlier names of flags, variables and keys. All other tests use the current names.

use std::fs;
use std::net::UdpSocket;

use serde_json::json;

use crate::process::{Finished, Running, command, finish, folder};
use Source::{File, Flag, Variable};

/// Each renamed setting by its earlier and its current name: a key, a value, and that value as it
/// is printed.
const RENAMED: [[(&str, &str, &str); 2]; 4] = [
    [("upkeep_ms", "300", r#""0.3s""#), ("probe_interval", "2s", r#""2s""#)],
    [("period_ms", "300", r#""0.3s""#), ("gossip_interval", "70ms", r#""0.07s""#)],
    [("hot", "3", r#""1.5s""#), ("stall_timeout", "1m", r#""60s""#)],
    [("margin", "-1", "-1.0"), ("fanout_margin", "2.5", "2.5")],
];

#[derive(Clone, Copy, Debug)]
enum Source {
    File,
    Variable,
    Flag,
}

/// Runs `--check-config` with these settings. `form` is `--json` or `--print`.
fn check(test: &str, form: &str, settings: &[(Source, &str, &str)]) -> Finished {
    let mut check = command(&["run", "--check-config", form]);
    let mut content = String::new();
    for (source, key, value) in settings {
        match source {
            File => content += &format!("{key} = '{value}'\n"),
            Variable => _ = check.env(format!("RUMORMILL_{}", key.to_uppercase()), value),
            Flag => _ = check.arg(format!("--{}", key.replace('_', "-"))).arg(value),
        }
    }
    let file = folder(test).join("node.toml");
    fs::write(&file, content).expect("a file of the test");
    check.arg("--config").arg(file);
    Running::of(check).finish()
}

#[test]
fn only_the_current_name_is_printed() {
    for [(earlier, value, printed), (current, ..)] in RENAMED {
        for source in [File, Variable, Flag] {
            let print = |form| check("printed-names", form, &[(source, earlier, value)]);
            let document = print("--json").json();
            assert_eq!(document[current].to_string(), printed, "{earlier} in {source:?}");
            assert_eq!(document.get(earlier), None);
            let file = print("--print").out;
            assert!(file.contains(&format!("\n{current} = {printed}\n")), "{file}");
            assert!(!file.contains(&format!("\n{earlier} = ")), "{file}");
        }
    }
}

#[test]
fn either_name_of_a_setting_overrides_the_other_in_a_lower_source() {
    for [earlier, current] in RENAMED {
        for (low, high) in [(File, Variable), (File, Flag), (Variable, Flag)] {
            for (loser, (key, value, printed)) in [(earlier, current), (current, earlier)] {
                let settings = [(low, loser.0, loser.1), (high, key, value)];
                let document = check("either-name", "--json", &settings).json();
                assert_eq!(document[current.0].to_string(), printed, "{key}: {high:?}, {low:?}");
            }
        }
    }
}

#[test]
fn both_names_of_a_setting_in_one_source_are_refused() {
    for names in RENAMED {
        for source in [File, Variable, Flag] {
            let settings = names.map(|(key, value, _)| (source, key, value));
            let refused = check("both-names", "--json", &settings);
            let error = refused.error().to_lowercase().replace('-', "_");
            assert!(names.iter().all(|(key, ..)| error.contains(key)), "{error}");
            assert!(error.contains("are the same setting"), "{error}");
        }
    }
}

#[test]
fn hot_counts_up_to_255_gossip_intervals_of_any_source() {
    for (settings, timeout) in [
        ([(File, "hot", "4"), (Flag, "gossip_interval", "250ms")], "1s"),
        ([(Flag, "hot", "4"), (File, "period_ms", "500")], "2s"),
        ([(Variable, "hot", "65535"), (Variable, "period_ms", "1000")], "255s"),
    ] {
        assert_eq!(check("hot", "--json", &settings).json()["stall_timeout"], timeout);
    }
}

#[test]
fn an_invalid_value_is_reported_under_the_name_that_was_given() {
    for (setting, complaint) in [
        ((File, "hot", "65536"), "line 1: give a whole number from 1 to 65535, in `hot`"),
        ((Variable, "period_ms", "-1"), "cannot use RUMORMILL_PERIOD_MS"),
        ((Flag, "upkeep_ms", "1s"), "'1s' for '--upkeep-ms <MS>': give a whole number from 1 to"),
    ] {
        let refused = check("invalid-earlier", "--json", &[setting]);
        assert!(refused.err.contains(complaint) && refused.code == Some(2), "{refused:?}");
    }
}

#[test]
fn seeds_and_tags_are_read_under_their_earlier_names() {
    let file = folder("earlier-lists").join("node.toml");
    let path = file.to_str().expect("a path of ASCII");
    let check = |content, flags: &[&str]| {
        fs::write(&file, content).expect("a file of the test");
        finish(&[&["run", "--check-config", "--json", "--config", path], flags].concat())
    };
    let lists = "peers = ['127.0.0.1:1']\ntags = ['a=b']";
    let document = check(lists, &[]).json();
    assert_eq!([&document["join"], &document["tag"]], [&json!(["127.0.0.1:1"]), &json!(["a=b"])]);
    assert_eq!(check(lists, &["--peer", "127.0.0.1:2"]).json()["join"], json!(["127.0.0.1:2"]));
    let refused = check("tags = ['a=b']\ntag = ['c=d']", &[]);
    assert!(refused.error().contains("`tags` and `tag` are the same setting"), "{refused:?}");
}

#[test]
fn a_search_takes_its_times_in_milliseconds() {
    let silent = UdpSocket::bind("127.0.0.1:0").expect("a socket");
    let via = silent.local_addr().expect("an address").to_string();
    let times = ["--join-ms=300", "--upkeep-ms=50", "--for-ms=100"];
    let failed = finish(&[&["search", "song", "--via", &via][..], &times].concat());
    assert!(failed.error().contains("within 300 ms"), "{failed:?}");
}

#[test]
fn earlier_names_are_only_in_the_long_help() {
    for (subcommand, earlier, current) in [
        ("run", "--upkeep-ms", "--probe-interval"),
        ("run", "--period-ms", "--gossip-interval"),
        ("run", "--hot", "--stall-timeout"),
        ("send", "--doubt", "--error-probability"),
        ("search", "--for-ms", "--within"),
        ("search", "--join-ms", "--join-timeout"),
    ] {
        let [short, long] = ["-h", "--help"].map(|flag| finish(&[subcommand, flag]).out);
        assert!(short.contains(current) && !short.contains(earlier), "{short}");
        assert!(long.contains(current) && long.contains(earlier), "{long}");
    }
}

#[test]
fn doubt_is_the_error_probability_of_a_message() {
    let refused = finish(&["send", "hello", "--doubt", "high"]);
    assert!(refused.error().contains("'high' for '--error-probability"), "{refused:?}");
}
