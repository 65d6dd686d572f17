//! Starting a node must leave no secret on the stack.
#![cfg(target_os = "linux")]

use std::fs::File;
use std::hint::black_box;
use std::os::unix::fs::FileExt;
use std::thread;
use std::time::Duration;

use rumormill_core::cluster::Endpoint;
use rumormill_protocols::driver::session::Sessions;

use crate::driver_pair::peer;
use crate::support::{label, ring};

static ENTROPY: [u8; 32] = *b"revealed; the rest stays secret.";

/// Runs `act` deep in the stack, so that the code that reads the stack does not overwrite its
/// frames.
#[inline(never)]
fn further_down(act: fn()) {
    let gap = [0_u8; 1 << 14];
    act();
    black_box(&gap);
}

/// Whether `act` leaves the entropy behind: as it is, or with one of the pads of HMAC.
fn leaves_entropy(act: fn()) -> bool {
    let read_stack = move || {
        let mut stack = vec![0; 1 << 19];
        let start = (&raw const stack).addr() - stack.len();
        further_down(act);
        File::open("/proc/self/mem")?.read_exact_at(&mut stack, start as u64).map(|()| stack)
    };
    let stack = thread::spawn(read_stack).join().expect("no panic").expect("its own memory");
    [0, 0x36, 0x5c].into_iter().any(|pad| {
        let padded = ENTROPY.map(|byte| byte ^ pad);
        stack.windows(16).any(|bytes| bytes == &padded[16..])
    })
}

#[test]
fn a_start_leaves_no_entropy_on_the_stack() {
    assert!(!leaves_entropy(|| _ = Sessions::new(Some(&ring(1)), label(), &ENTROPY)));
    assert!(!leaves_entropy(|| {
        let builder = Endpoint::builder().keys(ring(1));
        builder.start(peer(0), &ENTROPY, Duration::ZERO).expect("valid settings");
    }));
    assert!(leaves_entropy(|| _ = black_box([ENTROPY; 8])));
}
