//! Fuzzes the recovery of a durable protocol from its stored record, which must never panic.
#![no_main]

#[path = "../../io-tokio/tests/cluster/durable/ledger.rs"]
mod ledger;

use std::time::Duration;

use libfuzzer_sys::fuzz_target;
use rumormill_contract::{Epoch, SocketPeer};
use rumormill_core::cluster::Endpoint;

fuzz_target!(|record: &[u8]| {
    let id = SocketPeer::new(([192, 0, 2, 1], 7101).into(), Epoch(1));
    let _started_or_refused = Endpoint::builder()
        .durable_protocol("ledger", 1, ledger::Ledger::<2>::default())
        .protocol_storage([("ledger".into(), record.into())])
        .start(id, &[1; 32], Duration::ZERO);
});
