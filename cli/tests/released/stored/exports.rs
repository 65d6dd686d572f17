//! Exports of the map, and the files of other programs that `kv import` has accepted.

use std::fs;

use tokio::runtime::Runtime;

use crate::process::folder;
use crate::support::{Result, copy_of, data, node, start};

#[test]
fn an_export_is_imported_and_exported_to_the_same_bytes() -> Result {
    for release in ["0.1.0", "0.1.7"] {
        let runtime = Runtime::new()?;
        let folder = folder(&format!("released-export-{release}"));
        let map = node(&runtime, &folder)?.map();
        let export = fs::read_to_string(data(&format!("{release}/export.jsonl")))?;
        fs::write(folder.join("export.jsonl"), &export)?;
        assert_eq!(start(&folder, "kv import export.jsonl --json").finish().json()["writes"], 5);
        assert_eq!(map.get("binary").as_deref(), Some(&b"\xff\xfe\0"[..]), "{release}");
        runtime.block_on(map.synchronized())?;
        assert_eq!(start(&folder, "kv export").finish().out, export, "{release}");
    }
    Ok(())
}

/// `FORMAT.jsonl` is the export of 0.1.1 after it had imported the file of that format.
#[test]
fn every_format_is_recognised_and_imported_to_the_same_entries() -> Result {
    let runtime = Runtime::new()?;
    let folder = copy_of("0.1.1", "formats")?;
    let cluster = node(&runtime, &folder)?;
    runtime.block_on(cluster.map().synchronized())?;
    let kv = |line: &str| {
        let finished = start(&folder, &format!("kv {line}")).finish();
        assert_eq!(finished.code, Some(0), "{line}: {finished:?}");
        finished.out
    };
    for (format, file) in [
        ("plain", "plain.txt"),
        ("env", "app.env"),
        ("csv", "flags.csv"),
        ("consul", "consul.json"),
        ("etcd", "etcd.json"),
    ] {
        let export = fs::read_to_string(folder.join(format!("{format}.jsonl")))?;
        fs::copy(folder.join(file), folder.join("input"))?;
        let stated = format!("input --format {format}");
        let exported = format!("{format}.jsonl --format jsonl");
        let mut calls = vec![file, &stated, &exported];
        if ["env", "csv"].contains(&format) {
            let refused = start(&folder, "kv import input").finish();
            assert!(refused.error().contains(&format!("--format {format}")), "{refused:?}");
        } else {
            calls.push("input");
        }
        for arguments in calls {
            kv(&format!("import {arguments}"));
            assert_eq!(kv("export"), export, "{file}: {arguments}");
            kv("delete --everything");
        }
    }
    Ok(())
}
