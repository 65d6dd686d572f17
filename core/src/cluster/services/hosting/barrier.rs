//! Holds back the output of each step of a durable protocol until the resulting state is on disk.
//!
//! A *step* is one run of a handler. Its output consists of messages to peers and *notices* to the
//! application. Output is held even if its step changed nothing, because it may reveal an earlier
//! change that is not yet stored.

use alloc::vec::Vec;
use core::{iter, mem};

use bytes::Bytes;
use rumormill_contract::SocketPeer;
use rumormill_contract::util::budget::{self, MemoryBudget};

use super::queue::ByteQueue;

/// The protocol is paused when this many bytes of output are held. This amount plus one message of
/// the maximum size still fits into the send queue for a member.
const BACKLOG: usize = 512 << 10;

type Message = (Vec<SocketPeer>, Bytes);

pub(super) struct Barrier {
    messages: ByteQueue<Message>,
    backlog: usize,
    /// The number of steps that the protocol has taken.
    pub(super) steps: u64,
    /// The number of steps whose resulting state is on disk.
    pub(super) stored: u64,
    covered: Covered,
    pub(super) is_disk_failing: bool,
}

/// The prefix of the held output that the commit in progress will release.
#[derive(Default)]
struct Covered {
    steps: u64,
    messages: usize,
    notices: usize,
}

impl Barrier {
    pub(super) fn new(budget: MemoryBudget) -> Self {
        Self {
            messages: ByteQueue::new(budget),
            backlog: budget.cap(budget::BACKLOG, BACKLOG),
            steps: 0,
            stored: 0,
            covered: Covered::default(),
            is_disk_failing: false,
        }
    }

    pub(super) fn is_clear(&self) -> bool {
        self.stored == self.steps
    }

    /// Whether further steps must wait for the disk. `notice_bytes` is the size of the held
    /// notices, which are kept in the protocol's `Instance` and not here.
    pub(super) fn is_behind(&self, notice_bytes: usize) -> bool {
        self.is_disk_failing || self.messages.bytes() + notice_bytes >= self.backlog
    }

    pub(super) fn hold(&mut self, to: &[SocketPeer], message: Bytes) {
        let length = message.len();
        self.messages.push((to.into(), message), length);
    }

    /// Notes that a commit of the current state begins. It covers all output held so far.
    pub(super) fn cover(&mut self, notices: usize) {
        let steps = self.steps - self.stored;
        let messages = self.messages.len();
        self.covered = Covered { steps, messages, notices };
    }

    /// Releases the output that the completed commit covers. Returns the messages, and the number
    /// of notices.
    pub(super) fn release(&mut self) -> (impl Iterator<Item = Message>, usize) {
        let Covered { steps, messages, notices } = mem::take(&mut self.covered);
        self.stored += steps;
        (iter::from_fn(|| self.messages.pop()).take(messages), notices)
    }
}
