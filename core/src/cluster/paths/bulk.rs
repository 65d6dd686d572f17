//! Sends [frames of any length](crate::transport::path::Bulk) over paths, and bounds what they take.

use bytes::Bytes;

use super::{Path, Paths};
use crate::SocketPeer;
use crate::cluster::Endpoint;
use crate::cluster::frame::Frame;
use crate::transport::path::{Bulk, Fragment};
use crate::wire::{Reader, Wire};

/// The most bytes that wait in a path; further frames are dropped. The paths share most of them.
const QUEUE: usize = 4 << 20;

/// With this many bytes waiting, a path is backlogged. Our choice: a millisecond of a fast link.
const BACKLOG: usize = 128 << 10;

/// The most backlogged paths with which a node still sends long replies.
const BACKLOGGED: usize = 64;

/// The most bytes of incomplete frames, in all paths. Our choice: the longest values of 32 writers.
const REASSEMBLY: usize = 32 << 20;

impl Paths {
    /// Whether the peer is known to support paths.
    pub(in crate::cluster) fn is_open(&self, peer: SocketPeer) -> bool {
        self.table.get(&peer).is_some_and(|path| path.sender.is_open)
    }

    /// Whether frames wait on the path to a peer that answers.
    pub(in crate::cluster) fn is_draining(&self, peer: SocketPeer) -> bool {
        self.table
            .get(&peer)
            .is_some_and(|it| it.sender.bulk.bytes() > 0 && !it.sender.is_stalled())
    }

    /// A frame whose last payload was taken out, followed by that payload.
    pub(in crate::cluster) fn encode(&mut self, frame: &Frame, tail: Bytes) -> Bulk {
        self.scratch.encode(frame, tail)
    }

    /// Whether paced frames are backlogged on a path whose peer answers.
    pub(in crate::cluster) fn is_congested(&self) -> bool {
        self.backlogged()
            .any(|it| it.sender.bulk.paced_bytes() >= BACKLOG && !it.sender.is_stalled())
    }

    pub(in crate::cluster) fn has_room_for_reply(&self) -> bool {
        self.backlogged().count() < BACKLOGGED
    }

    fn backlogged(&self) -> impl Iterator<Item = &Path> {
        let paths = self.backlogged.iter().filter_map(|peer| self.table.get(peer));
        paths.map(|path| &**path).filter(|path| path.sender.bulk.bytes() >= BACKLOG)
    }

    /// Keeps the list of backlogged paths current.
    pub(super) fn note_backlog(&mut self, peer: SocketPeer, bytes: usize) {
        match bytes >= BACKLOG {
            true => self.backlogged.insert(peer),
            false => self.backlogged.remove(&peer),
        };
    }
}

impl Endpoint {
    /// Sends a frame with retransmission and congestion control. It is lost if the peer has no
    /// paths, stops answering, or is far behind.
    pub(in crate::cluster) fn send_bulk(&mut self, to: &[SocketPeer], bulk: Bulk) {
        let now = self.now;
        for &peer in to {
            let backlog = self.paths.with(now, peer, |path| {
                path.say_hello(now, peer, &mut self.driver);
                if path.sender.bulk.bytes() < QUEUE || bulk.is_windowed() {
                    path.sender.bulk.push(bulk.clone());
                }
                path.sender.bulk.bytes()
            });
            self.paths.note_backlog(peer, backlog.unwrap_or_default());
        }
    }

    pub(super) fn receive_fragment(&mut self, from: SocketPeer, fragment: Fragment) {
        let Paths { table, reassembling, .. } = &mut self.paths;
        let Some(incoming) = table.get_mut(&from).map(|path| &mut path.incoming) else { return };
        let before = incoming.buffered();
        let frame = incoming.join(fragment, *reassembling < REASSEMBLY);
        *reassembling = *reassembling + incoming.buffered() - before;
        match frame.map(|frame| Frame::decode(&mut Reader::new(&frame))) {
            Some(Ok(Frame::Path(_)) | Err(_)) => self.refuse_garbled(),
            Some(Ok(frame)) => self.receive(from, frame),
            None => {}
        }
    }
}
