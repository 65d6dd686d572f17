//! A FIFO queue that tracks how much memory its items take. It holds the messages and notices of
//! hosted protocols.

use alloc::collections::VecDeque;

use rumormill_contract::util::budget::{self, MemoryBudget};

/// A queue is full once it holds this many bytes. A memory limit may lower this capacity.
const CAPACITY: usize = 16 << 20;

/// The estimated memory overhead of an item, in bytes. It is added to the item's encoded length.
pub(super) const OVERHEAD: usize = 128;

pub(super) struct ByteQueue<T> {
    items: VecDeque<(T, usize)>,
    bytes: usize,
    capacity: usize,
}

impl<T> ByteQueue<T> {
    pub(super) fn new(budget: MemoryBudget) -> Self {
        Self { items: VecDeque::new(), bytes: 0, capacity: budget.cap(budget::QUEUE, CAPACITY) }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.items.len()
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn is_full(&self) -> bool {
        self.bytes >= self.capacity
    }

    pub(super) fn push(&mut self, item: T, length: usize) {
        self.bytes += length + OVERHEAD;
        self.items.push_back((item, length));
    }

    pub(super) fn pop(&mut self) -> Option<T> {
        self.pop_with_length().map(|(item, _)| item)
    }

    pub(super) fn pop_with_length(&mut self) -> Option<(T, usize)> {
        let (item, length) = self.items.pop_front()?;
        self.bytes -= length + OVERHEAD;
        debug_assert_eq!(self.items.is_empty(), self.bytes == 0);
        Some((item, length))
    }
}
