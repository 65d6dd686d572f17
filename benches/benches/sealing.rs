//! The time to encrypt and decrypt a datagram: through a session, and with the cipher alone.

use std::hint::black_box;
use std::net::SocketAddr;

use criterion::{Criterion, criterion_group, criterion_main};
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use rumormill_contract::SocketPeer;
use rumormill_contract::wire::Label;
use rumormill_protocols::driver::session::{Opened, Sessions};
use rumormill_protocols::keys::{Key, KeyRing};

/// A node and its address.
struct SessionEnd(Sessions, SocketAddr);

/// Two nodes with a session.
fn connected_pair() -> [SessionEnd; 2] {
    let keys = KeyRing::new(Key::generate());
    let host = |number: u8| {
        let sessions = Sessions::new(Some(&keys), Label::default(), &[number; 32]);
        SessionEnd(sessions.expect("this build encrypts"), ([127, 0, 0, number], 1).into())
    };
    let [mut a, mut b] = [host(1), host(2)];
    let mut next = a.0.connect(SocketPeer::contact(b.1));
    while let Some(mut sent) = next {
        let Ok(Opened::Handshake { reply }) = b.0.open(&mut sent, a.1) else {
            unreachable!("it is a handshake packet")
        };
        next = reply;
        std::mem::swap(&mut a, &mut b);
    }
    while a.0.is_handshaking() || b.0.is_handshaking() {
        a.0.tick(|_, _| ());
        b.0.tick(|_, _| ());
    }
    [a, b]
}

fn sealing(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("sealing");
    for length in [100, 1000] {
        let frame = vec![7; length];
        group.bench_function(format!("cipher alone, {length} bytes"), |bencher| {
            let key = UnboundKey::new(&AES_256_GCM, &[3; 32]).expect("the right length");
            let key = LessSafeKey::new(key);
            let (mut datagram, mut number) = (frame.clone(), 0_u64);
            bencher.iter(|| {
                number += 1;
                let mut nonce = [0; 12];
                nonce[4..].copy_from_slice(&number.to_be_bytes());
                let nonce = || Nonce::assume_unique_for_key(nonce);
                datagram.truncate(length);
                let sealed =
                    key.seal_in_place_append_tag(nonce(), Aad::empty(), black_box(&mut datagram));
                sealed.expect("it is short");
                let opened = key.open_in_place(nonce(), Aad::empty(), black_box(&mut datagram));
                opened.expect("it is authentic").len()
            });
        });
        group.bench_function(format!("session, {length} bytes"), |bencher| {
            let [mut sender, mut receiver] = connected_pair();
            let (to, mut datagram) = (SocketPeer::contact(receiver.1), Vec::new());
            bencher.iter(|| {
                datagram.clear();
                sender.0.seal(to, black_box(&frame), &mut datagram);
                receiver.0.open(black_box(&mut datagram), sender.1).expect("it is authentic")
            });
        });
    }
}

criterion_group!(benches, sealing);
criterion_main!(benches);
