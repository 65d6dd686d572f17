//! Fuzzes the reading and replaying of traces, as in `rumormill replay`, which must never panic.
#![no_main]

use libfuzzer_sys::fuzz_target;
use rumormill_contract::SocketPeer;
use rumormill_contract::trace::{Title, replay};
use rumormill_protocols::stacks::standard::Standard;

fuzz_target!(|trace: &[u8]| {
    let _title = Title::read(trace);
    let _replayed = replay::<SocketPeer, Standard<SocketPeer>>(trace);
});
