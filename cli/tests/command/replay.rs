//! `rumormill replay`.

use std::fs;
use std::path::{Path, PathBuf};

use rumormill::SocketPeer;
use rumormill::protocol::Draw;
use rumormill_contract::trace::{Record, Title};
use rumormill_protocols::stacks::standard::Standard;
use rumormill_tokio::cluster::MACHINE;

use crate::process::{Finished, finish, folder};
use crate::run::node;

/// Records the trace of a node that chooses at random between two neighbours.
fn record(folder: &Path) -> PathBuf {
    let file = folder.join("good.trace");
    let (mut a, at_a) = node(&[]);
    let (mut c, at_c) = node(&["--join", &at_a]);
    let path = file.to_str().expect("a path of ASCII");
    let (mut b, _) = node(&["--join", &at_a, "--join", &at_c, "--record", path]);
    b.wait_for_stderr(" has 3 nodes");
    a.write_stdin(b"asked for\n");
    b.wait_for_stdout("asked for");
    c.wait_for_stdout("asked for");
    b.end("TERM");
    file
}

fn replay(file: &Path) -> Finished {
    finish(&["replay", file.to_str().expect("a path of ASCII")])
}

/// Returns the trace with a different outcome of its first draw of a peer.
fn flip_a_draw(trace: &[u8]) -> Vec<u8> {
    let (title, mut entries) = Title::read(trace).expect("a trace");
    let mut flipped = Vec::new();
    title.write(&mut flipped);
    let mut done = false;
    while !entries.is_empty() {
        let (mut entry, rest): (Record<'_, SocketPeer, Standard<SocketPeer>>, _) =
            postcard::take_from_bytes(entries).expect("an entry");
        if let Record::Step { draws, .. } = &mut entry
            && let Some(Draw::Below { outcomes, got }) = draws.to_mut().first_mut()
            && !done
        {
            *got = (*got + 1) % *outcomes;
            done = true;
        }
        entry.write(&mut flipped);
        entries = rest;
    }
    assert!(done, "there is a draw to flip");
    flipped
}

#[test]
fn a_trace_replays_and_a_damaged_one_does_not() {
    let folder = folder("spoiled-traces");
    let good = record(&folder);
    let trace = fs::read(&good).expect("the trace");
    let people = replay(&good);
    assert_eq!(people.code, Some(0), "{people:?}");
    assert!(people.out.contains("identical"), "{people:?}");

    let spoil = |name: &str, bytes: &[u8]| {
        let file = folder.join(name);
        fs::write(&file, bytes).expect("a file of the test");
        replay(&file)
    };
    let flipped = spoil("flipped.trace", &flip_a_draw(&trace));
    assert_eq!(flipped.code, Some(1), "{flipped:?}");
    assert!(flipped.out.contains("effects"), "{flipped:?}");
    let short = spoil("short.trace", &trace[..trace.len() - 1]);
    assert_eq!(short.code, Some(1), "{short:?}");
    assert!(short.out.contains("cut short"), "{short:?}");

    let mut another_version = trace.clone();
    let version = 1 + "rumormill trace".len();
    another_version[version] += 1;
    let another_version = spoil("version.trace", &another_version);
    assert!(another_version.error().contains("version 2"), "{another_version:?}");
    for (name, bytes) in [("text.trace", &b"once upon a time"[..]), ("empty.trace", b"")] {
        assert!(spoil(name, bytes).error().contains("not a trace of rumormill"), "{name}");
    }
    let mut unknown = Vec::new();
    Title { machine: "perpetuum\x1b[2J mobile".into(), about: String::new() }.write(&mut unknown);
    let unknown = spoil("unknown.trace", &unknown);
    assert!(unknown.error().contains("mobile"), "{unknown:?}");
    assert!(!unknown.err.contains('\x1b'), "{unknown:?}");
    assert!(replay(&folder.join("none")).error().contains("cannot read"));
    assert!(replay(&folder).error().contains("cannot read"));
}

#[test]
fn an_impossible_first_state_is_reported_as_damage() {
    // A node without a stream of its own, and a step that reads this stream.
    const ENTRIES: [u8; 71] = [
        0, 1, 1, 1, 59, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 2, 1, 0, 0, 0,
        0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 2, 1, 0, 0, 0, 0, 0, 0,
        0, 0, 0, 1, 0, 2, 1, 0, 0, 0, 0,
    ];
    let mut trace = Vec::new();
    Title { machine: MACHINE.into(), about: String::new() }.write(&mut trace);
    trace.extend(ENTRIES);
    let file = folder("impossible-trace").join("impossible.trace");
    fs::write(&file, trace).expect("a file of the test");
    let finished = replay(&file);
    assert_eq!(finished.code, Some(1), "{finished:?}");
    assert!(finished.out.contains("the trace is damaged"), "{finished:?}");
    assert!(!finished.err.contains("panicked"), "{finished:?}");
}

#[test]
fn the_document_has_every_file() {
    let folder = folder("two-traces");
    let good = record(&folder);
    let bad = folder.join("bad.trace");
    fs::write(&bad, flip_a_draw(&fs::read(&good).expect("the trace"))).expect("a file of the test");
    let files = [&good, &bad].map(|file| file.to_str().expect("a path of ASCII"));
    let finished = finish(&["replay", "--json", files[0], files[1]]);
    assert_eq!(finished.code, Some(1), "{finished:?}");
    let document = finished.json();
    assert_eq!((&document[0]["holds"], &document[1]["holds"]), (&true.into(), &false.into()));
    assert!(document[0]["steps"].as_u64() > Some(0) && document[0]["draws"].as_u64() > Some(0));
    assert!(document[1]["difference"].as_str().is_some_and(|text| text.contains("effects")));
}
