//! Fuzzes the reading and replaying of traces, as in `rumormill replay`, which must never panic.
#![no_main]

use libfuzzer_sys::fuzz_target;
use rumormill_core::SocketPeer;
use rumormill_core::stacks::standard::Standard;
use rumormill_core::trace::{Title, replay};

fuzz_target!(|trace: &[u8]| {
    let _title = Title::read(trace);
    let _replayed = replay::<SocketPeer, Standard<SocketPeer>>(trace);
});
