//! Fuzzes the decoder of key rotation frames: a frame is rejected, or its re-encoding is stable.
#![no_main]

use libfuzzer_sys::fuzz_target;
use rumormill_contract::wire::VERSION;
use rumormill_protocols::driver::rewrite_key_frame as rewrite;

fuzz_target!(|rest: &[u8]| {
    // The header of a frame without a label.
    let frame = [&[b'r', b'm', VERSION, 0, 1, 0], rest].concat().into();
    // Compare two re-encodings, since the input may encode a number with more bytes than needed.
    if let Some(written) = rewrite(&frame) {
        assert_eq!(rewrite(&written.clone().into()), Some(written));
    }
});
