//! Exports of data directories, and of nodes that are cut off or crash.

use std::io::Read;
use std::os::unix::process::ExitStatusExt;
use std::process::{Child, Command};
use std::{fs, mem};

use super::super::http::{get, server};
use super::{Nodes, members};
use crate::process::{Finished, folder};

const LINE: &str = "{\"key\":\"app/a\",\"text\":\"1\"}\n";

/// The error of an export that has printed only an unfinished entry.
#[track_caller]
fn refusal(mut export: Finished) -> String {
    assert_eq!(mem::take(&mut export.out), "{\n", "{export:?}");
    export.error().into()
}

#[test]
fn a_delete_is_undone_from_the_directory_of_a_crashed_node() {
    let (nodes, backup) = (Nodes::of("kv-backup"), folder("kv-backup-data"));
    let (directory, file) = (backup.to_string_lossy(), backup.join("map.redb"));
    let export = |path: &str| nodes.ask(&["kv", "export", "app/", "--data-dir", path], "");
    assert!(refusal(export(&directory)).contains("there is no map"));

    let [a, b] = nodes.pair(&[], &["--data-dir", &directory]);
    for write in ["put app/a 1", "put app/b 2 --ephemeral", "put app/c 3", "delete app/c"] {
        b.ok(write);
    }
    b.ok("put other 4 --stored --at-least 1 --within 1m");
    assert!(refusal(export(&directory)).contains("a node runs on"));
    assert!(b.kv("export --data-dir x").error().contains("either --node or --data-dir"));
    drop(b);
    a.ok("delete app/a");

    let before = fs::read(&file).expect("a file");
    for exported in [export(&directory), export(&file.to_string_lossy())] {
        assert_eq!((exported.code, &exported.out[..]), (Some(0), LINE), "{exported:?}");
        a.feed(&["import"], exported.out.as_bytes());
    }
    assert!(a.ok("get app/a") == "1" && fs::read(&file).expect("a file") == before);
    fs::write(&file, LINE).expect("our file");
    assert!(refusal(export(&directory)).contains("is damaged, or is no map"));
}

#[test]
fn a_node_that_is_cut_off_exports_only_on_demand() {
    let nodes = Nodes::of("kv-cut-off");
    let (_node, at, site) = server(&nodes, &["--expected-size", "1"]);
    let ask = |words: &[&str]| nodes.ask(&[words, &["--node", &at]].concat(), "");
    nodes.wait_for(&at, "a synchronized map", |status| status["map"]["synchronized"] == true);
    ask(&["kv", "put", "app/a", "1"]);
    let (other, _) = nodes.node(&["--join", &at]);
    nodes.wait_for(&at, "the other node", |status| members(status, "alive") == 2);
    drop(other);
    nodes.wait_for(&at, "the failure", |status| members(status, "failed") == 1);

    let refused = refusal(ask(&["kv", "export"]));
    assert!(refused.contains("is cut off (") && refused.ends_with("--allow-stale"));
    let stale = ask(&["kv", "export", "--allow-stale"]);
    assert!(stale.code == Some(0) && stale.out == LINE && stale.err.contains("is cut off ("));
    let (code, _, reason) = get(&site, "/export");
    assert!(code == 503 && reason.contains("is cut off (") && reason.contains("allow_stale"));
    let (_, head, body) = get(&site, "/export?allow_stale");
    assert!(body == LINE && head.contains("rumormill-synchronized: false"), "{head}");
    assert_eq!([ask(&["kv", "get", "app/a"]).out, get(&site, "/kv/app/a").2], ["1", "1"]);
}

#[test]
fn a_refused_export_names_the_missing_majority() {
    let nodes = Nodes::of("kv-no-majority");
    let (_node, at, site) = server(&nodes, &["--expected-size", "3"]);
    nodes.wait_for(&at, "the mark", |status| status["map_stale"]["cause"] == "no_majority");
    let refused = nodes.ask(&["kv", "export", "--node", &at], "");
    assert!(refused.code == Some(2) && refused.err.contains("no majority"), "{refused:?}");
    let (code, _, reason) = get(&site, "/export");
    assert!(code == 503 && reason.contains("no majority"), "{reason}");
}

#[test]
fn an_export_that_is_interrupted_or_whose_node_crashes_cannot_be_imported() {
    let nodes = Nodes::of("kv-cut-export");
    let (source, target) = (nodes.replica(&[]), nodes.replica(&[]));
    // The export must be larger than the buffers of the socket and the pipe.
    let lines = (0..2000).map(|key| format!("{key}={}\n", "x".repeat(1000)));
    source.feed(&["import"], String::from_iter(lines).as_bytes());
    let cut = |interrupt: &dyn Fn(&mut Child)| {
        let mut export =
            nodes.command(&["kv", "export", "--node", &source.at]).spawn().expect("it starts");
        let mut first = [0];
        export.stdout.as_mut().expect("a pipe").read_exact(&mut first).expect("a byte");
        interrupt(&mut export);
        let cut = export.wait_with_output().expect("it exits");
        let refused = target.feed(&["import"], &[&first, &cut.stdout[..]].concat());
        assert!(refused.error().contains("cut short"), "{refused:?}");
        cut.status
    };
    for signal in [2, 9, 15] {
        let status = cut(&|export| {
            let kill = format!("kill -{signal} {}", export.id());
            Command::new("sh").args(["-c", &kill]).status().expect("a shell");
            export.wait().expect("it exits");
        });
        assert_eq!(status.signal(), Some(signal));
    }
    assert_eq!(cut(&|_| source.process.signal("KILL")).code(), Some(2));
}

#[test]
fn a_full_replica_and_its_directory_export_only_on_demand() {
    let (nodes, backup) = (Nodes::of("kv-partial"), folder("kv-partial-data"));
    let directory = backup.to_string_lossy();
    let [a, b] = nodes.pair(&[], &["--data-dir", &directory, "--map-capacity", "1kB"]);
    a.ok("put app/a 1 --all");
    a.ok(&format!("put long {} --local", "x".repeat(2000)));
    nodes.wait_for(&b.at, "a full replica", |status| status["map"]["full"] == true);
    let online = b.kv("export");
    b.process.signal("TERM");
    b.process.finish();

    let offline = nodes.ask(&["kv", "export", "--data-dir", &directory], "");
    for refused in [online, offline] {
        assert!(refused.code == Some(2) && refused.err.contains("--allow-stale"), "{refused:?}");
        assert!(a.feed(&["import"], refused.out.as_bytes()).error().contains("cut short"));
    }
    let stale = nodes.ask(&["kv", "export", "--data-dir", &directory, "--allow-stale"], "");
    assert!(stale.code == Some(0) && stale.out == LINE && stale.err.contains("was full"));
}
