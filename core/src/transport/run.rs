//! Joins the packets that arrive in a row on one *path*, the reliable channel to one peer.
//!
//! The system hands over many datagrams of a bulk transfer at once. Their headers differ only in
//! two counters, so each header can be predicted from the one before (Jacobson, 1990). A packet that
//! matches the prediction is not decoded: its chunk is appended to the *run*. The path then handles
//! the whole run as one packet, like a bundle that the sender has joined.
//!
//! Any other packet ends the run, and is handled as usual. As in a bundle, a malformed message makes
//! the node drop the rest of the run, which it counts as garbled.

use alloc::vec::Vec;

use bytes::BytesMut;
use rumormill_contract::wire::{DEFAULT_MAX_DATAGRAM, Header, Writer, encode_header};
use rumormill_contract::{Peer, SocketPeer};
use rumormill_protocols::protocols::path::{Head, Packet};

use super::frame::PATH;

/// The most chunks in a run. Linux hands over at most 64 kB at once.
const LONGEST: u8 = 64;

#[derive(Default)]
pub(super) struct Run {
    /// The sender and the head of the latest packet. `None` if no packet is predicted.
    latest: Option<(SocketPeer, Head)>,
    /// The number of chunks in `chunks`.
    count: u8,
    chunks: BytesMut,
    /// The predicted beginning of the next frame.
    predicted: Vec<u8>,
    /// The length of the part of `predicted` that is the same for the whole run.
    constant: usize,
}

impl Run {
    /// Begins an empty run behind a packet that the path has received in order. `header` is that
    /// packet's frame header.
    pub(super) fn begin(&mut self, from: SocketPeer, header: &Header, head: Head) {
        // A frame within a larger chunk would not be copied out, and could keep the run in memory.
        self.latest = (head.length() <= DEFAULT_MAX_DATAGRAM).then_some((from, head));
        self.predicted.clear();
        encode_header(header, &mut self.predicted);
        self.predicted.push(PATH);
        self.constant = self.predicted.len();
    }

    /// Appends the chunk of a frame if the frame is as predicted. Returns whether it was.
    pub(super) fn extend(&mut self, source: SocketPeer, frame: &[u8]) -> bool {
        let Some((from, latest)) = &mut self.latest else { return false };
        let next = latest.next();
        self.predicted.truncate(self.constant);
        next.encode(&mut Writer::new(&mut self.predicted));
        let Some(chunk) = frame.strip_prefix(&self.predicted[..]) else { return false };
        if !from.shares_place_with(&source) || chunk.len() != next.length() || self.count == LONGEST
        {
            return false;
        }
        if self.count == 0 {
            self.chunks.reserve(usize::from(LONGEST) * chunk.len());
        }
        self.chunks.extend_from_slice(chunk);
        self.count += 1;
        *latest = next;
        true
    }

    /// Ends the run. Returns its sender and its chunks as one packet, unless the run is empty.
    pub(super) fn end(&mut self) -> Option<(SocketPeer, Packet)> {
        let (from, latest) = self.latest.take().filter(|_| self.count > 0)?;
        let packet = latest.bundle(self.count, self.chunks.split().freeze());
        self.count = 0;
        Some((from, packet))
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use rumormill_contract::wire::encode_frame;
    use rumormill_protocols::protocols::path::SendBuffer;

    use super::*;
    use crate::transport::frame::Frame;
    use crate::transport::testing::{peer, transport};

    const LENGTH: usize = 100;

    /// A burst of packets whose chunk numbers pass from one byte to two. Each chunk is filled with
    /// its index.
    fn burst() -> Vec<Packet> {
        let mut sender = SendBuffer::new(120);
        let packet = |index| {
            let chunk = Bytes::from(alloc::vec![index; LENGTH]);
            let (serial, data) = sender.send((), LENGTH, LENGTH, |_, _| chunk.into());
            Packet { serial: Some(serial), data, ..Packet::default() }
        };
        (0..=LONGEST + 1).map(packet).collect()
    }

    fn header() -> Header {
        transport(2).datagrams.header_from(peer(1))
    }

    fn frame(packet: &Packet) -> Vec<u8> {
        let mut frame = Vec::new();
        encode_frame(&header(), &Frame::Path(packet.clone()), &mut frame);
        frame
    }

    fn run_behind(packet: &Packet) -> Run {
        let mut run = Run::default();
        run.begin(peer(1), &header(), Head::of(packet).expect("it has a whole chunk"));
        run
    }

    #[test]
    fn a_burst_becomes_one_packet_of_limited_length() {
        let burst = burst();
        let mut run = run_behind(&burst[0]);
        let joined =
            burst[1..].iter().take_while(|it| run.extend(peer(1).to_contact(), &frame(it)));
        assert_eq!(joined.count(), usize::from(LONGEST));
        let chunks = (1..=LONGEST).flat_map(|index| [index; LENGTH]).collect();
        let last = Head::of(&burst[usize::from(LONGEST)]).expect("it has a whole chunk");
        assert_eq!(run.end(), Some((peer(1), last.bundle(LONGEST, chunks))));
        assert_eq!(run.end(), None);
    }

    #[test]
    fn a_packet_that_differs_from_the_prediction_is_left_out() {
        let burst = burst();
        let mut run = run_behind(&burst[0]);
        let source = peer(1).to_contact();
        let next = frame(&burst[1]);
        for index in 0..next.len() - LENGTH {
            let mut changed = next.clone();
            changed[index] ^= 1;
            assert!(!run.extend(source, &changed), "byte {index}");
        }
        assert!(!run.extend(source, &next[..next.len() - 1]));
        assert!(!run.extend(source, &[&next[..], &[0]].concat()));
        assert!(!run.extend(source, &frame(&burst[2])));
        assert!(!run.extend(peer(3).to_contact(), &next));
        assert!(run.extend(source, &next));
    }
}
