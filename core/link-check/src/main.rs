//! Runs an endpoint without an operating system. If this links, the core needs none.
#![no_std]
#![no_main]

mod heap;

use core::hint::black_box;
use core::panic::PanicInfo;
use core::time::Duration;

use rumormill::cluster::{Endpoint, Requirement};
use rumormill::{Epoch, SocketPeer};

#[global_allocator]
static HEAP: heap::Heap = heap::Heap::new();

#[panic_handler]
fn panic(_: &PanicInfo<'_>) -> ! {
    loop {}
}

/// The entry point.
#[unsafe(no_mangle)]
pub extern "C" fn _start() -> ! {
    black_box(run());
    loop {}
}

/// Uses each input and each output, so that the linker keeps them.
fn run() -> Option<()> {
    let id = SocketPeer::new(([192, 0, 2, 1], 7000).into(), Epoch(1));
    let seed = ([192, 0, 2, 2], 7000).into();
    let builder = Endpoint::builder().seeds([seed]).keys(black_box("").parse().ok()?);
    let mut node = builder.start(id, &[0; 32], Duration::ZERO).ok()?;
    loop {
        let now = node.poll_timeout()?;
        node.handle_timeout(now);
        node.handle_datagram(now, seed, black_box(&mut [0; 100]));
        black_box(node.send(now, "hello", &Requirement::default()).is_ok());
        black_box(node.poll(now));
        black_box(node.poll_transmit(1));
    }
}
