//! Fuzzes the splitting of bundles and the reassembly of chunks on a path. The receiver must never
//! deliver more bytes than it has received.
#![no_main]

use libfuzzer_sys::fuzz_target;
use rumormill_contract::wire::{Label, VERSION, decode_frame};
use rumormill_protocols::protocols::path::{Data, Packet, ReceiveBuffer};

fuzz_target!(|packets: Vec<(bool, &[u8])>| {
    let (mut buffer, mut received, mut delivered) = (ReceiveBuffer::default(), 0, 0);
    for (may_wait, rest) in packets {
        // The header of a frame without a label, and the flags of a packet with only a chunk.
        let frame = [&[b'r', b'm', VERSION, 0, 1, 0, 4], rest].concat().into();
        let Ok((_, packet)) = decode_frame::<Packet>(&Label::default(), &frame) else { continue };
        received += packet.data.as_ref().map_or(0, Data::length);
        buffer.receive(packet.data, may_wait, |bytes| delivered += bytes.len());
        assert!(delivered <= received);
    }
});
