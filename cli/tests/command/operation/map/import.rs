//! `kv export` and `kv import`.

use std::fs;

use super::{Nodes, binary};
use crate::process::folder;

fn assignments(keys: usize) -> String {
    (0..keys).map(|key| format!("key/{key:06}={key}\n")).collect()
}

#[test]
fn an_export_is_imported_without_loss() {
    let nodes = Nodes::of("kv-export");
    let (source, target) = (nodes.replica(&[]), nodes.replica(&[]));
    let values =
        [("a=b ü", &b" one\r\n\"two\"\n"[..]), ("binary", &binary()[..999]), ("empty", b"")];
    for (key, value) in values {
        source.feed(&["put", key], value);
    }
    let export = source.ok("export");
    let saved = format!("\u{feff}\r\n{}", export.trim_end().replace('\n', "\r\n\r\n"));
    let file = folder("kv-export-file").join("map.jsonl");
    let utf16: Vec<_> = saved.encode_utf16().flat_map(u16::to_le_bytes).collect();
    fs::write(&file, utf16).expect("a file of the test");
    let imported = target.feed(&["import", &file.to_string_lossy()], b"");
    assert!(imported.err.starts_with("3 keys imported"), "{imported:?}");
    assert_eq!(target.ok("export --json"), export);
    assert!(values.iter().all(|(key, value)| target.bytes(key) == *value));
}

#[test]
fn a_refused_import_writes_nothing() {
    let nodes = Nodes::of("kv-bad-import");
    let node = nodes.replica(&["--map-capacity", "2kB"]);
    for (flags, file, reason) in [
        (&[][..], "a=1\n\nb\n", "nothing was imported: line 3: expected key=value"),
        (&[], "a=1\na=2", "nothing was imported: line 2: line 1 has the same key"),
        (&[], &assignments(12), "line 12: the keys up to here would take 2054 of 2000 bytes"),
        (&["--at-least=2", "--within=50ms"], "a=1\nb=2", "2 members must have it"),
    ] {
        let refused = node.feed(&[&["import"], flags].concat(), file.as_bytes());
        assert!(refused.error().contains(reason), "{refused:?}");
    }
    assert_eq!(node.ok("list"), "");
    assert_eq!(node.kv("import --json").json()["writes"], 0);
    for _replacing in [false, true] {
        assert_eq!(
            node.feed(&["import", "--json"], assignments(11).as_bytes()).json()["writes"],
            11
        );
    }
    let refused = node.feed(&["import"], b"one/more=1");
    assert!(refused.error().contains("nothing was imported: the map would take"), "{refused:?}");
}

fn a_confirmation_covers_an_import(keys: usize) {
    let nodes = Nodes::of(&format!("kv-import-{keys}"));
    let [a, b] = nodes.pair(&[], &[]);
    let imported = a.feed(&["import", "--all", "--within=2m"], assignments(keys).as_bytes());
    assert!(imported.out.starts_with("2 of 2 members have it"), "{imported:?}");
    assert!(b.ok("list") == assignments(keys).replace('=', "\t"));
}

#[test]
fn a_confirmation_covers_all_batches() {
    a_confirmation_covers_an_import(2000);
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn a_confirmation_covers_a_hundred_thousand_keys() {
    a_confirmation_covers_an_import(100_000);
}
