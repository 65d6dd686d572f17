//! Fuzzes the reading and replaying of traces.
//!
//! Reading must never panic. Neither must a node that starts in a real state, whatever the steps are.
//! An impossible first state may cause a panic, which `rumormill replay` reports as damage. But it must
//! not make the replay hang, abort or exhaust the memory.
#![no_main]

#[path = "../../cli/src/command/support/panics.rs"]
mod panics;

use std::sync::LazyLock;
use std::time::Duration;

use libfuzzer_sys::fuzz_target;
use rumormill_contract::trace::{self, Section, Title};
use rumormill_contract::{Epoch, SocketPeer};
use rumormill_core::cluster::Endpoint;
use rumormill_protocols::stacks::standard::Standard;

type Record<'a> = trace::Record<'a, SocketPeer, Standard<SocketPeer>>;

/// The first two entries of a real node's trace: its first state, and the step that starts it.
static REAL_BEGIN: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let id = SocketPeer::new(([192, 0, 2, 1], 7101).into(), Epoch(1));
    let builder = Endpoint::builder().record("");
    let mut node = builder.start(id, &[1; 32], Duration::ZERO).expect("valid settings");
    let trace = node.take_trace().expect("the node records");
    let (_, entries) = Title::read(&trace).expect("a trace");
    let (_, rest) = postcard::take_from_bytes::<[Record<'_>; 2]>(entries).expect("two entries");
    entries[..entries.len() - rest.len()].into()
});

/// A real start, followed by the entries that are no first state.
fn with_real_begin(mut entries: &[u8]) -> Vec<u8> {
    let mut real = REAL_BEGIN.clone();
    while let Ok((record, rest)) = postcard::take_from_bytes::<Record<'_>>(entries) {
        if !matches!(record, Record::Begin(_)) {
            record.write(&mut real);
        }
        entries = rest;
    }
    real
}

fuzz_target!(|input: &[u8]| {
    let replay = trace::replay::<SocketPeer, Standard<SocketPeer>>;
    let _title = Title::read(input);
    let _sections = Section::read_all(input);
    let _replayed = replay(&with_real_begin(input));
    let _replayed_or_panicked = panics::catch(|| replay(input));
});
