//! Test helpers that connect two transports in memory, without loss or delay.

use alloc::vec::Vec;
use core::iter;
use core::time::Duration;

use rumormill_contract::{Epoch, SocketPeer};
use rumormill_protocols::driver::{Datagrams, DriverConfig};

use super::Transport;
use super::frame::Frame;

pub(crate) fn peer(port: u16) -> SocketPeer {
    SocketPeer::new(([192, 0, 2, 1], port).into(), Epoch(1))
}

pub(crate) fn transport(port: u16) -> Transport {
    let config = DriverConfig::default();
    let datagrams =
        Datagrams::new(&config, peer(port), &[port as u8; 32]).expect("the defaults are valid");
    Transport::new(datagrams, config.max_datagram, "rumormill", config.budget, 0)
}

/// Passes datagrams between two transports until both are silent. Returns the frames that each has got.
pub(crate) fn exchange(now: Duration, mut ends: [(u16, &mut Transport); 2]) -> [Vec<Frame>; 2] {
    let mut arrived = [Vec::new(), Vec::new()];
    let mut silent = 0;
    for turn in (0..2).cycle() {
        let [(from, sender), (to, receiver)] = &mut ends;
        sender.paths.handle_timeout(now);
        sender.flush(now, |_, _| panic!("no datagram is too large"));
        silent += 1;
        while let Some(transmit) = sender.datagrams.poll_transmit(1) {
            if transmit.destination == peer(*to).address() {
                let datagram = &mut transmit.contents.to_vec();
                let opened = receiver.datagrams.extract(now, &[], peer(*from).address(), datagram);
                opened.and_then(|(source, frame)| {
                    receiver.receive(now, source.address(), frame, true)
                });
                arrived[1 - turn].extend(iter::from_fn(|| receiver.poll_frame(now, peer(*from))));
            }
            silent = 0;
        }
        if silent == 2 {
            break;
        }
        ends.reverse();
    }
    arrived
}
