//! The encodings of messages and entries.

use std::sync::LazyLock;

use proptest::prelude::*;
use proptest::sample::Index;
use rumormill_contract::bytes::Bytes;
use rumormill_contract::wire::{
    Header, Label, Malformed, decode_frame, encode_header, encode_message,
};
use rumormill_contract::{Epoch, Event, SocketPeer, Ticks};
use rumormill_protocols::protocols::map::{
    Entry, InvalidEntry, MAX_KEY, MAX_VALUE, Message, Notice, Request, Settings, Write,
};

use super::Node;
use super::group::Group;
use crate::common::{longest_peer, notices, peer_at, sent, source};
use crate::counting::allocations;

/// The messages of some random runs.
static REAL: LazyLock<Vec<Message<SocketPeer>>> =
    LazyLock::new(|| (0..10).flat_map(|seed| Group::after_faults(seed).sent).collect());

fn encoded(message: &Message<SocketPeer>) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode_message(message, &mut bytes);
    bytes
}

/// The message, and the bytes that decoding it has allocated.
fn decoded(message: &[u8]) -> (Result<Message<SocketPeer>, Malformed>, usize) {
    let (label, mut frame) = (Label::default(), Vec::new());
    encode_header(&Header { label, from: Epoch(1), to: Epoch(2) }, &mut frame);
    frame.extend(message);
    let frame = Bytes::from(frame);
    // The first clone allocates the reference count.
    let _part = frame.clone();
    let (_, bytes, result) = allocations(|| decode_frame(&label, &frame));
    (result.map(|(_, message)| message), bytes)
}

/// A node that sends each write at once, and splits even small ranges.
fn node() -> Node {
    let mut settings = Settings::every(Ticks(1));
    (settings.batch, settings.branching) = (1, 2);
    super::node(0, &settings)
}

/// The entry that a node creates for a write. If `replaces`, the key was written once before.
fn entry(write: &Write, replaces: bool) -> Entry {
    let mut node = node();
    if replaces {
        node.ask(Request::Write(write.clone()));
    }
    match notices(&node.ask(Request::Write(write.clone()))).remove(0) {
        Notice::Changed { new: Some(entry), .. } => entry,
        notice => panic!("{notice:?}"),
    }
}

fn writes() -> impl Strategy<Value = Write> {
    let value = prop::option::of((prop::collection::vec(any::<u8>(), 0..40), 0..3));
    ("\\PC{1,8}", value, 1..1_u64 << 61).prop_map(|(key, value, time)| {
        let owners = [None, Some(peer_at(1, time)), Some(longest_peer(1))];
        let mut write = Write::new(key, value.clone().map(|(bytes, _)| bytes.into()), time);
        write.owner = value.and_then(|(_, owner)| owners[owner as usize]);
        write
    })
}

/// Replaces up to two bytes with others. Small numbers are tags and lengths.
fn damage() -> impl Strategy<Value = (Index, usize, Vec<u8>)> {
    let bytes = prop::collection::vec(prop_oneof![0..8_u8, any::<u8>()], 0..3);
    (any::<Index>(), 0..3_usize, bytes)
}

fn damaged(mut bytes: Vec<u8>, (at, removed, inserted): (Index, usize, Vec<u8>)) -> Vec<u8> {
    let at = at.index(bytes.len());
    bytes.splice(at..bytes.len().min(at + removed), inserted);
    bytes
}

/// An item of a list takes at most 96 bytes in memory and at least one on the wire, and lists nest once.
fn is_refused_or_reads_back(bytes: &[u8]) -> Option<Message<SocketPeer>> {
    let (message, allocated) = decoded(bytes);
    assert!(allocated <= 2 * 96 * bytes.len(), "{allocated} bytes");
    message.ok().inspect(|message| assert_eq!(decoded(&encoded(message)).0.as_ref(), Ok(message)))
}

#[test]
fn real_messages_read_back_unless_they_are_cut_short_or_continued() {
    for message in REAL.iter() {
        let mut bytes = encoded(message);
        assert_eq!(decoded(&bytes).0.as_ref(), Ok(message));
        assert!(decoded(&bytes[..bytes.len() - 1]).0.is_err(), "{message:?}");
        bytes.push(0);
        assert_eq!(decoded(&bytes).0, Err(Malformed::Trailing));
    }
}

#[test]
fn a_claimed_length_is_not_allocated() {
    let (many, mebibyte) = ([0x80, 0x08], [0x80, 0x80, 0x40]);
    let (writes, query, answer) = ([0], [2, 1, 1], [3, 1, 0]);
    for parts in [
        &[&writes[..], &many][..],
        &[&writes, &[0], &many],
        &[&writes, &[1], &mebibyte],
        &[&[4, 0], &many],
        &[&[4, 0, 0, 1], &many],
        &[&query, &many],
        &[&query, &[1, 1], &many],
        &[&answer, &many],
        &[&answer, &[1, 2], &many],
        &[&answer, &[1, 3], &many],
    ] {
        let (message, allocated) = decoded(&parts.concat());
        assert!(message == Err(Malformed::Garbled) && allocated <= 96, "{parts:?}: {allocated}");
    }
}

#[test]
fn the_longest_entry_travels_and_a_longer_one_is_refused() {
    let mut write = Write::new("k".repeat(MAX_KEY), Some(vec![0; MAX_VALUE].into()), 0);
    write.owner = Some(longest_peer(1));
    let mut node = node();
    node.ask(Request::Write(write.clone()));
    let (_, message) = sent(&node.ask(Request::Write(write.clone()))).remove(0);
    assert!(decoded(&encoded(&message)).0 == Ok(message));
    let longer = [entry(&write, true).encoded(), &[0][..]].concat();
    assert_eq!(Entry::decode(&longer), Err(InvalidEntry::ValueTooLong(MAX_VALUE + 1)));
}

proptest! {
    #[test]
    fn any_bytes_are_refused_or_read_back(
        kind in 0..6_u8,
        rest in prop::collection::vec(prop_oneof![4 => 0..4_u8, 1 => any::<u8>()], 0..24),
    ) {
        is_refused_or_reads_back(&[&[kind], &rest[..]].concat());
    }

    /// The messages are consecutive ones of a real run, so the node has entries and repairs in
    /// progress.
    #[test]
    fn damaged_messages_are_refused_or_handled(
        first: Index,
        damages in prop::collection::vec(damage(), 50),
    ) {
        let (mut node, random) = (node(), &mut source(0));
        for (real, damage) in REAL[first.index(REAL.len())..].iter().zip(damages) {
            if let Some(message) = is_refused_or_reads_back(&damaged(encoded(real), damage)) {
                node.act(Event::Message { from: peer_at(1, 1), message }, random);
            }
        }
    }

    #[test]
    fn an_entry_has_the_fields_of_its_write(write in writes(), replaces: bool) {
        let entry = Entry::decode(entry(&write, replaces).encoded())?;
        prop_assert_eq!((entry.key(), entry.value()), (write.key.as_bytes(), write.value.as_deref()));
        prop_assert_eq!((entry.stamp(), entry.owner()), (write.time + u64::from(replaces), write.owner));
        prop_assert_eq!((entry.dot().writer, entry.dot().counter), (0, replaces.into()));
        prop_assert_eq!(entry.replaces().map(|dot| dot.counter), replaces.then_some(0));
    }

    #[test]
    fn a_damaged_entry_is_refused_or_valid(write in writes(), replaces: bool, damage in damage()) {
        let bytes = damaged(entry(&write, replaces).encoded().to_vec(), damage);
        for length in 0..=bytes.len() {
            if let Ok(entry) = Entry::decode(&bytes[..length]) {
                Entry::validate(str::from_utf8(entry.key())?, entry.value().unwrap_or_default())?;
                prop_assert!(entry.owner().is_none() || !entry.is_tombstone());
            }
        }
    }
}
