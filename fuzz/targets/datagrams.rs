//! Fuzzes the session layer, with and without a key. The input is a list of length-prefixed
//! datagrams. None may open as a frame, or cause a reply that is longer than itself.
#![no_main]

use std::net::SocketAddr;

use libfuzzer_sys::fuzz_target;
use rumormill_contract::SocketPeer;
use rumormill_contract::wire::{Label, VERSION};
use rumormill_protocols::driver::session::{Opened, Sessions};

fuzz_target!(|input: &[u8]| {
    let keys = "01".repeat(32).parse().expect("a key");
    for keys in [Some(&keys), None] {
        let node = Sessions::new(keys, Label::default(), &[1; 32]);
        receive(node.expect("this build encrypts"), input);
    }
});

fn receive(mut node: Sessions, input: &[u8]) {
    let source = SocketAddr::from(([192, 0, 2, 1], 7));
    node.connect(SocketPeer::contact(source));
    let mut rest = input;
    while let Some((&length, after)) = rest.split_first() {
        let (datagram, after) = after.split_at(after.len().min(length.into()));
        rest = after;
        // A valid prefix lets the input reach deeper code.
        let mut datagram = [&[b'r', b's', VERSION], datagram].concat();
        let opened = node.open(&mut datagram, source);
        assert!(!matches!(opened, Ok(Opened::Frame(_))), "there is no session");
        if let Ok(Opened::Handshake { reply: Some(reply) }) = opened {
            assert!(reply.len() <= datagram.len(), "the other node has not answered");
        }
    }
}
