//! Fuzzes the message decoders of all protocols: a frame is rejected, or its message survives a
//! round trip.
#![no_main]

use libfuzzer_sys::fuzz_target;
use rumormill_contract::SocketPeer;
use rumormill_contract::bytes::Bytes;
use rumormill_contract::rumor::Rumor;
use rumormill_contract::wire::{Header, Label, VERSION, Wire, decode_frame, encode_frame};
use rumormill_protocols::protocols::{
    gauges, handover, map, path, periodic_gossip, queries, topics,
};
use rumormill_protocols::stacks::{overlay, size_estimator, standard};

fn check<M: Wire + PartialEq + std::fmt::Debug>(datagram: &Bytes) {
    let Ok((header, message)) = decode_frame::<M>(&Label::default(), datagram) else { return };
    let mut frame = Vec::new();
    encode_frame::<M>(&Header { ..header }, &message, &mut frame);
    // Compare messages and not bytes, since the input may encode a number with more bytes than
    // needed.
    let again = decode_frame::<M>(&Label::default(), &frame.into());
    assert_eq!(again, Ok((header, message)));
}

fuzz_target!(|rest: &[u8]| {
    // The header of a frame without a label.
    let datagram = [&[b'r', b'm', VERSION, 0, 1, 0], rest].concat().into();
    check::<standard::Message<SocketPeer>>(&datagram);
    check::<Rumor<SocketPeer>>(&datagram);
    check::<periodic_gossip::Message<SocketPeer>>(&datagram);
    check::<overlay::Message<SocketPeer>>(&datagram);
    check::<size_estimator::Message<SocketPeer>>(&datagram);
    check::<map::Message<SocketPeer>>(&datagram);
    check::<topics::Message>(&datagram);
    check::<queries::Message>(&datagram);
    check::<gauges::Message<SocketPeer>>(&datagram);
    check::<handover::Envelope<SocketPeer>>(&datagram);
    check::<path::Packet>(&datagram);
});
