//! The buffers that the connections of a node share. An idle connection holds none.

use std::mem;
use std::ops::{Deref, DerefMut};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::time::sleep;

use super::format::HEADER;
use crate::system::lock;

/// The size of a buffer in bytes. It holds one datagram of the maximum size, or four of the default
/// size.
const SIZE: usize = HEADER + u16::MAX as usize;

/// The maximum number of unused buffers kept in the pool. Reusing them avoids the page faults of
/// newly allocated memory during a burst.
const SPARE: usize = 64;

/// Once this many buffers (32 MiB) are in use, each connection's send queue is limited to its
/// minimum size.
const SCARCE: usize = 512;

/// A spare buffer is freed when it has not been needed for this long.
const IDLE: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct Pool(Mutex<Stock>);

#[derive(Default)]
struct Stock {
    /// The unused buffers, the most recently used last.
    spare: Vec<Vec<u8>>,
    /// The first `idle` buffers of `spare` have not been used since the last pass of
    /// `free_idle_buffers`. The next pass frees them.
    idle: usize,
    in_use: usize,
}

/// A buffer that returns to its pool when it is dropped.
pub(super) struct Buffer {
    bytes: Vec<u8>,
    pool: Arc<Pool>,
}

impl Pool {
    pub(super) fn take(self: &Arc<Self>) -> Buffer {
        let mut stock = lock(&self.0);
        let spare = stock.spare.pop();
        stock.idle = stock.idle.min(stock.spare.len());
        stock.in_use += 1;
        Buffer { bytes: spare.unwrap_or_else(|| Vec::with_capacity(SIZE)), pool: Arc::clone(self) }
    }

    pub(super) fn is_scarce(&self) -> bool {
        lock(&self.0).in_use >= SCARCE
    }

    /// Periodically frees the spare buffers that have not been needed. Never returns.
    ///
    /// A buffer's pages become resident only when they are first written. If buffers were kept for
    /// ever, resident memory would creep up, and look like a slow leak.
    pub(super) async fn free_idle_buffers(self: Arc<Self>) {
        loop {
            sleep(IDLE).await;
            let Stock { spare, idle, .. } = &mut *lock(&self.0);
            spare.drain(..*idle);
            *idle = spare.len();
        }
    }

    /// The numbers of buffers in use, and of spare buffers.
    #[cfg(test)]
    pub(super) fn counts(&self) -> (usize, usize) {
        let stock = lock(&self.0);
        (stock.in_use, stock.spare.len())
    }
}

impl Buffer {
    /// How many more bytes fit.
    pub(super) fn free(&self) -> usize {
        self.bytes.capacity() - self.bytes.len()
    }

    /// Moves the bytes from `at` on into another buffer, if there are any.
    pub(super) fn split_rest(&mut self, at: usize) -> Option<Self> {
        let mut rest = (at < self.len()).then(|| self.pool.take())?;
        rest.extend_from_slice(&self[at..]);
        self.truncate(at);
        Some(rest)
    }
}

impl Deref for Buffer {
    type Target = Vec<u8>;

    fn deref(&self) -> &Vec<u8> {
        &self.bytes
    }
}

impl DerefMut for Buffer {
    fn deref_mut(&mut self) -> &mut Vec<u8> {
        &mut self.bytes
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        let Stock { spare, in_use, .. } = &mut *lock(&self.pool.0);
        *in_use -= 1;
        if spare.len() < SPARE {
            self.bytes.clear();
            spare.push(mem::take(&mut self.bytes));
        }
    }
}
