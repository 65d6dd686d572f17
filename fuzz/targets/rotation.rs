//! A key rotation frame is rejected, or round-trips to the same bytes.
#![no_main]

use libfuzzer_sys::fuzz_target;
use rumormill_core::endpoint::rewrite_key_frame as rewrite;
use rumormill_core::wire::VERSION;

fuzz_target!(|rest: &[u8]| {
    // The header of a frame without a label.
    let frame = [&[b'r', b'm', VERSION, 0, 1, 0], rest].concat().into();
    // A number may have been written with more bytes than it needs.
    if let Some(written) = rewrite(&frame) {
        assert_eq!(rewrite(&written.clone().into()), Some(written));
    }
});
