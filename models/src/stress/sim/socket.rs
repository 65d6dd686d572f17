//! The receive buffer of a simulated socket with offload, as the tokio adapter has it on Linux.

use std::collections::VecDeque;
use std::net::SocketAddr;

/// The most datagrams that one system call sends or receives.
pub(super) const LONGEST_BATCH: usize = 64;

/// The most bytes that one system call receives.
const LARGEST_BATCH: usize = u16::MAX as usize;

#[derive(Default)]
pub(crate) struct Socket {
    batches: VecDeque<Batch>,
}

/// Datagrams that one system call returns. They have one source and one length, except that the last
/// may be shorter.
pub(super) struct Batch {
    pub(super) source: SocketAddr,
    pub(super) datagrams: Vec<Vec<u8>>,
}

impl Socket {
    pub(super) fn push(&mut self, source: SocketAddr, datagram: Vec<u8>) {
        match self.batches.back_mut().filter(|it| it.admits(source, datagram.len())) {
            Some(batch) => batch.datagrams.push(datagram),
            None => self.batches.push_back(Batch { source, datagrams: vec![datagram] }),
        }
    }

    pub(super) fn pop(&mut self) -> Option<Batch> {
        self.batches.pop_front()
    }

    pub(super) fn is_readable(&self) -> bool {
        !self.batches.is_empty()
    }
}

impl Batch {
    fn admits(&self, source: SocketAddr, length: usize) -> bool {
        let count = self.datagrams.len();
        let full = self.datagrams[0].len();
        let is_open = self.datagrams[count - 1].len() == full;
        let has_capacity = count < LONGEST_BATCH && count * full + length <= LARGEST_BATCH;
        source == self.source && length <= full && is_open && has_capacity
    }
}
