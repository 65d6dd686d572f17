//! Fuzzes the decoders of placement: a participant's tag, a call to a shard, and the error of such
//! a call.
#![no_main]
#![expect(dead_code, reason = "only the decoders are fuzzed")]

extern crate alloc;

#[path = "../../core/src/cluster/services/placement/options.rs"]
mod options;
#[path = "../../core/src/cluster/services/placement/table.rs"]
mod table;
#[path = "../../core/src/cluster/services/placement/wire.rs"]
mod wire;

use libfuzzer_sys::fuzz_target;
use options::Tag;
use rumormill_contract::{rumor, subject};
use rumormill_core::cluster;
use rumormill_core::cluster::placement::{MAX_SHARDS, PlacementError, Shard};
use rumormill_core::cluster::queries::CallError;
use rumormill_protocols::protocols;

fuzz_target!(|bytes: &[u8]| {
    if let Some((key, payload)) = wire::read_call(&bytes.to_vec().into()) {
        let call = wire::write_call(&key, &payload).expect("it is short");
        assert_eq!(wire::read_call(&call), Some((key, payload)));
    }
    let Ok(text) = str::from_utf8(bytes) else { return };
    if let Some(tag) = Tag::read(text) {
        assert_eq!(Tag::read(&tag.text()), Some(tag));
    }
    if let refusal @ (CallError::NoHolder, to) = wire::read_error(CallError::Failed(text.into())) {
        assert_eq!(wire::read_error(CallError::Failed(wire::not_held(to))), refusal);
    }
});
