//! `kv import` of the files of other programs.

use std::fs;
use std::path::Path;

use super::{Nodes, Replica};
use crate::process::{Finished, Running, folder};

/// The entries of the exports, in the order of their keys.
const ENTRIES: [(&str, &[u8]); 4] = [
    ("app/binary", b"\xff\xfe\0"),
    ("app/db", b"postgres://db/app?ssl=on"),
    ("app/empty", b""),
    ("app/grüße an alle", b"one\r\n\"two\""),
];

impl Replica<'_> {
    /// Imports a file into the empty map.
    fn import(&self, export: &str, flags: &[&str]) -> Finished {
        self.ok("delete --everything");
        let exports =
            Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/command/operation/map/exports");
        self.feed(&[&["import", &exports.join(export).to_string_lossy()], flags].concat(), b"")
    }
}

#[test]
fn exports_of_consul_etcd_and_sqlite_are_imported_without_loss() {
    let nodes = Nodes::of("kv-exports");
    let node = nodes.replica(&[]);
    for (export, entries) in
        [("consul.json", &ENTRIES[..]), ("etcd.json", &ENTRIES), ("sqlite.csv", &ENTRIES[1..])]
    {
        let imported = node.import(export, &[]);
        assert!(
            imported.err.starts_with(&format!("{} keys imported", entries.len())),
            "{imported:?}"
        );
        assert_eq!(node.ok("list").lines().count(), entries.len());
        assert!(entries.iter().all(|(key, value)| node.bytes(key) == *value), "{export}");
    }
}

#[test]
fn what_the_map_cannot_hold_is_named() {
    let nodes = Nodes::of("kv-export-warnings");
    let node = nodes.replica(&[]);
    for (export, warning, list) in [
        (
            "consul-flags.json",
            "key `more/flagged`: the flags are not imported",
            "more/\t\nmore/flagged\ton\nmore/full/\tx\n",
        ),
        (
            "etcd-lease.json",
            "key `more/leased`: the lease is not imported",
            "more/leased\ton\nmore/plain\ton\n",
        ),
        ("etcd-limit.json", "etcd has more keys than", "app/binary\t(3 bytes of binary data)\n"),
    ] {
        let imported = node.import(export, &[]);
        assert!(imported.err.starts_with(warning), "{imported:?}");
        assert_eq!(node.ok("list"), list);
    }
    for (export, reason) in [
        ("etcd-binary-key.json", r"entry 1: the key `raw/\xff` is not UTF-8"),
        ("etcd-keys-only.json", "no key has a value, as after --keys-only"),
    ] {
        let refused = node.import(export, &[]);
        assert!(refused.error().contains(reason), "{refused:?}");
        assert_eq!(node.ok("list"), "");
    }
    assert_eq!(
        node.import("etcd-keys-only.json", &["--format=etcd", "--json"]).json()["writes"],
        4
    );
}

#[test]
fn the_name_or_the_flag_selects_the_format_and_other_input_gets_a_warning() {
    let (nodes, folder) = (Nodes::of("kv-formats"), folder("kv-formats-files"));
    let node = nodes.replica(&[]);
    let (env, csv) = ("PORT=8080 # public", "db,postgres://db/app?ssl=on");
    for (name, flags, line, list, warning) in [
        (".env", &[][..], env, "PORT\t8080\n", None),
        ("keys", &["--format=env"], env, "PORT\t8080\n", None),
        ("keys", &[], env, "PORT\t8080 # public\n", Some("--format env")),
        (".env", &["--format=plain"], env, "PORT\t8080 # public\n", None),
        ("keys.csv", &[], csv, "db\tpostgres://db/app?ssl=on\n", Some("if it is a header")),
        ("keys", &[], csv, "db,postgres://db/app?ssl\ton\n", Some("--format csv")),
    ] {
        fs::write(folder.join(name), line).expect("a file of the test");
        let imported = node.import(&folder.join(name).to_string_lossy(), flags);
        assert!(imported.err.contains(warning.unwrap_or("1 key imported")), "{imported:?}");
        assert_eq!(imported.err.lines().count(), 1 + usize::from(warning.is_some()));
        assert_eq!(node.ok("list"), list);
    }
}

#[test]
fn a_variable_of_the_importing_process_is_not_substituted() {
    let nodes = Nodes::of("kv-variables");
    let node = nodes.replica(&[]);
    let mut command = nodes.command(&["kv", "import", "--format=env"]);
    command.env("SECRET", "hidden");
    let mut import = Running::of(command);
    import.write_stdin(b"export URL=\"db/${SECRET}\"\n");
    import.close_input();
    let imported = import.finish();
    assert!(imported.err.starts_with("line 1: the value refers to a variable"), "{imported:?}");
    assert_eq!(node.ok("get URL"), "db/${SECRET}");
}

#[test]
fn a_directory_is_refused_with_its_path() {
    let nodes = Nodes::of("kv-directory");
    let refused = nodes.replica(&[]).import("", &[]);
    assert!(refused.error().contains("map/exports/: it is a directory"), "{refused:?}");
}
