//! How a node handles and reports a damaged or full disk.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt, symlink};
use std::process::Command;

use serde_json::Value;

use super::super::http::{TOKEN, ask};
use super::{Nodes, Replica, binary};
use crate::process::{Running, folder, piped};

impl Replica<'_> {
    /// Stores this many values of 1 MiB.
    fn fill(&self, values: usize) {
        for number in 0..values {
            let stored = self.feed(&["put", &format!("key-{number}"), "--stored"], &binary());
            assert_eq!(stored.code, Some(0), "{stored:?}");
        }
    }
}

impl Nodes {
    /// A node whose file cannot grow to hold a value of 1 MiB, and the address of its HTTP server.
    fn with_small_disk(&self, data: &str) -> (Replica<'_>, String) {
        let data = folder(data);
        self.replica(&["--data-dir", &data.to_string_lossy()]).process.end("TERM");
        let blocks = data.join("map.redb").metadata().expect("its file").len().div_ceil(512);
        let script = format!(
            r#"ulimit -f {} && exec "$0" run --bind 127.0.0.1:0 --http 127.0.0.1:0 --expected-size 1 \
                --gossip-interval 50ms --data-dir "$1""#,
            blocks.max(1024)
        );
        let mut command = Command::new("sh");
        command.args(["-c", &script, env!("CARGO_BIN_EXE_rumormill")]).arg(&data);
        command.env("RUMORMILL_SOCKETS", &self.sockets).env("RUMORMILL_HTTP_TOKEN", TOKEN);
        let mut process = Running::of(piped(command));
        let serving = process.wait_for_stderr("serving http://");
        let (_, site) = serving.trim_end().split_once("http://").expect("an address");
        let at = crate::run::address(&mut process);
        self.wait_for(&at, "a synchronized map", |status| status["map"]["synchronized"] == true);
        (Replica { nodes: self, process, at }, site.into())
    }
}

#[test]
fn the_write_that_meets_a_full_disk_names_it_and_the_node_exits_with_an_error() {
    let nodes = Nodes::of("kv-small-disk");
    let (node, _) = nodes.with_small_disk("kv-small-disk-data");
    let open = node.feed(&["put", "big", "--stored", "--within", "3s"], &binary());
    assert_eq!(open.code, Some(4), "{open:?}");
    assert!(open.out.contains("; this node cannot store the map: File too large"), "{open:?}");

    node.process.signal("TERM");
    let ended = node.process.finish();
    let error = "error: the data directory may lack changes of the map: File too large";
    assert!(ended.code == Some(2) && ended.err.contains(error), "{ended:?}");
}

#[test]
fn the_response_to_a_write_that_meets_a_full_disk_names_it() {
    let nodes = Nodes::of("kv-small-http");
    let (_node, site) = nodes.with_small_disk("kv-small-http-data");
    let headers = format!("Host: {site}\r\nAuthorization: Bearer {TOKEN}\r\n");
    let (code, _, body) =
        ask(&site, "PUT /kv/big?stored&within_ms=3000", &headers, &"x".repeat(1 << 20));
    let written: Value = serde_json::from_str(&body).expect("a document");
    assert!(code == 504 && written["outcome"] == "open", "{body}");
    assert!(written["store_error"].to_string().contains("File too large"), "{body}");
}

#[test]
#[ignore = "waits for the timeout of the shutdown; `.ci/full slow` runs it"]
fn a_node_whose_disk_hangs_exits_with_an_error() -> io::Result<()> {
    let (nodes, data) = (Nodes::of("kv-hanging"), folder("kv-hanging-data"));
    let node = nodes.replica(&["--data-dir", &data.to_string_lossy()]);
    // The lock file becomes a named pipe, so the node blocks when it opens that file again.
    assert!(Command::new("mkfifo").arg(data.join("pipe")).status()?.success());
    fs::rename(data.join("pipe"), data.join("lock"))?;
    node.ok("put a 1 --local");
    node.process.signal("TERM");
    let ended = node.process.finish();
    assert!(ended.code == Some(2) && ended.err.contains("may not be stored"), "{ended:?}");
    Ok(())
}

#[test]
fn the_end_of_a_link_is_logged() -> io::Result<()> {
    let (nodes, data) = (Nodes::of("kv-unlinked"), folder("kv-unlinked-data"));
    symlink(folder("kv-unlinked-volume").join("map.redb"), data.join("map.redb"))?;
    let mut node = nodes.replica(&["--data-dir", &data.to_string_lossy()]);
    fs::remove_file(data.join("map.redb"))?;
    node.ok("put a 1 --stored");
    node.process
        .wait_for_stderr("map.redb has changed since the start, so it is a regular file now");
    Ok(())
}

#[test]
fn a_backup_that_is_copied_over_the_file_is_kept_and_named() {
    let (nodes, data) = (Nodes::of("kv-copied-over"), folder("kv-copied-over-data"));
    let mut node = nodes.replica(&["--data-dir", &data.to_string_lossy()]);
    node.ok("put a 1 --stored");
    fs::write(data.join("map.redb"), "a backup").expect("our file");
    node.ok("put b 2 --stored");
    node.process.wait_for_stderr("map.redb.found-1; to restore a backup, stop the node first");
    let said =
        node.process.wait_for_stderr("was overwritten or truncated; the node has written it anew");
    assert!(said.contains("if no other program has written to it, check the disk"), "{said}");
    assert_eq!(fs::read(data.join("map.redb.found-1")).expect("the backup"), b"a backup");
}

#[test]
fn a_node_outlives_a_panic_of_redb() -> io::Result<()> {
    let (nodes, data) = (Nodes::of("kv-rotten"), folder("kv-rotten-data"));
    let flags = ["--data-dir", &data.to_string_lossy()];
    let mut node = nodes.replica(&[&flags[..], &["--log-format", "json"]].concat());
    // Store more than redb's cache holds.
    node.fill(10);

    // Corrupt the file as a disk would, without changing its metadata. The node is stopped
    // meanwhile, so that it cannot check the file halfway.
    node.process.signal("STOP");
    let file = File::options().write(true).open(data.join("map.redb"))?;
    let before = file.metadata()?;
    file.write_all_at(&vec![0; before.len() as usize - 4096], 4096)?;
    file.set_modified(before.modified()?)?;
    node.process.signal("CONT");

    for number in 0..10 {
        node.ok(&format!("put key-{number} new --stored --within 1m"));
    }
    let said = node.process.wait_for_stderr("the node has written it anew from memory");
    assert!(said.contains("is damaged") && said.contains("a panic in redb"), "{said}");
    assert!(File::open(data.join("lock"))?.try_lock().is_err());
    assert_eq!(fs::read_dir(&data)?.count(), 2, "the damaged file is not kept");
    let log = node.process.end("TERM").err;
    let lines = log.lines().map(serde_json::from_str).collect::<Result<Vec<Value>, _>>();
    let is_panic = |line: &Value| {
        line["level"] == "ERROR" && line["message"].to_string().contains("panicked at")
    };
    assert!(lines.is_ok_and(|lines| lines.iter().any(is_panic)), "{log}");
    assert_eq!(nodes.replica(&flags).ok("list").matches("\tnew\n").count(), 10);
    Ok(())
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "needs root; `.ci/full slow` runs it"]
fn a_full_disk_is_not_read_again_and_again_and_its_recovery_is_logged() -> io::Result<()> {
    let (nodes, data) = (Nodes::of("kv-full-disk"), folder("kv-full-disk-data"));
    let script = r#"mount -t tmpfs -o size=32m tmpfs "$1" && echo $$ &&
        exec "$0" run --bind 127.0.0.1:0 --expected-size 1 --gossip-interval 50ms --data-dir "$1""#;
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", script, env!("CARGO_BIN_EXE_rumormill")]).arg(&data);
    command.env("RUMORMILL_SOCKETS", &nodes.sockets);
    let mut process = Running::of(piped(command));
    let proc = format!("/proc/{}", process.wait_for_stdout("").trim());
    let at = crate::run::address(&mut process);
    let mut node = Replica { nodes: &nodes, process, at };
    let inside = |name| format!("{proc}/root{}/{name}", data.display());
    let bytes_read = || {
        let counters = fs::read_to_string(format!("{proc}/io")).expect("the counters");
        counters.split_whitespace().nth(1).and_then(|it| it.parse::<u64>().ok()).expect("rchar")
    };
    node.fill(4);

    let filling = io::copy(&mut io::repeat(0), &mut File::create(inside("filler"))?);
    assert_eq!(filling.map_err(|it| it.kind()), Err(io::ErrorKind::StorageFull));
    let before = bytes_read();
    // The endpoint repeats the commit every second while this waits.
    let open = node.feed(&["put", "late", "--stored", "--within", "5s"], &binary());
    assert_eq!(open.code, Some(4), "{open:?}");
    node.process.wait_for_stderr("No space left on device");
    let read = bytes_read() - before;
    assert!(read < 4 << 20, "{read} bytes are more than the map");

    fs::remove_file(inside("filler"))?;
    node.process.wait_for_stderr("the map can be stored again");
    node.ok("put last 1 --stored");
    let copy = folder("kv-full-disk-copy");
    fs::copy(inside("map.redb"), copy.join("map.redb"))?;
    assert!(nodes.replica(&["--data-dir", &copy.to_string_lossy()]).bytes("late") == binary());
    Ok(())
}

#[test]
#[ignore = "needs Linux and root; `.ci/full slow` runs it"]
fn checking_the_settings_refuses_a_read_only_disk_and_only_warns_of_other_obstacles() {
    let disk = folder("kv-read-only");
    // Mounts the disk in a private namespace, and checks without root's right to ignore permissions.
    let check = |options: &str, path: &str| {
        let script = format!(
            r#"mount -t tmpfs -o {options} none "$1" &&
                exec setpriv --bounding-set=-all "$0" run --check-config --data-dir "$1/{path}""#
        );
        let mut command = Command::new("unshare");
        command.args(["--mount", "sh", "-c", &script, env!("CARGO_BIN_EXE_rumormill")]).arg(&disk);
        Running::of(piped(command)).finish()
    };
    assert!(check("ro", "").error().contains("Read-only file system"));
    for (options, path, cause) in
        [("ro", "missing", "Read-only file system"), ("uid=1,mode=700", "", "Permission denied")]
    {
        let checked = check(options, path);
        assert!(checked.code == Some(0) && checked.err.contains(cause), "{checked:?}");
    }
}
