//! Fuzzes complete nodes: the input says how to damage the real traffic between three endpoints.
#![no_main]

#[path = "../../core/tests/all/cluster/mail.rs"]
mod mail;
#[path = "../../core/tests/all/cluster/damage/traffic.rs"]
mod traffic;

use libfuzzer_sys::fuzz_target;

fuzz_target!(|script: &[u8]| {
    traffic::run(script);
});
