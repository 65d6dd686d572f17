//! Reuses the buffers in which long frames are reassembled.
//!
//! A stream of long frames would otherwise allocate and free its buffers in bursts. An allocator
//! returns such memory to the operating system, so each new buffer would begin with page faults.
//! With glibc, those faults took a fifth of the processor time of a stream.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use bytes::{Bytes, BytesMut};

/// The smallest buffer that is kept, in bytes. Allocators reuse smaller ones well.
const SMALLEST: usize = 16 << 10;

/// The limit on the kept buffers, in bytes. It covers the unread messages of a subscription that
/// keeps up.
const TOTAL: usize = 2 << 20;

/// Holds a reference to the latest long frames. A frame's buffer is free once all other references
/// to it have been dropped.
#[derive(Default)]
pub(super) struct Recycler {
    /// Each frame with the capacity of its buffer, oldest first.
    frames: VecDeque<(Bytes, usize)>,
    total: usize,
}

impl Recycler {
    /// Keeps the buffer of a reassembled frame, and returns the frame to deliver. That is a copy if
    /// the buffer is less than half full, so that a short frame cannot hold on to a large buffer.
    pub(super) fn keep(&mut self, frame: Bytes) -> Bytes {
        let buffer = BytesMut::from(frame);
        let capacity = buffer.capacity();
        let frame = buffer.freeze();
        if capacity >= SMALLEST {
            self.frames.push_back((frame.clone(), capacity));
            self.total += capacity;
        }
        while let Some((_, capacity)) = self.frames.pop_front_if(|_| self.total > TOTAL) {
            self.total -= capacity;
        }
        if capacity > 2 * frame.len() { Bytes::copy_from_slice(&frame) } else { frame }
    }

    /// Takes a free buffer with a capacity of at most `limit` bytes. The newest is preferred,
    /// because it may still be in the processor's cache.
    pub(super) fn take(&mut self, limit: usize) -> Option<Vec<u8>> {
        let fits = |(frame, capacity): &(Bytes, usize)| *capacity <= limit && frame.is_unique();
        let (frame, capacity) = self.frames.remove(self.frames.iter().rposition(fits)?)?;
        self.total -= capacity;
        let mut buffer = frame.try_into_mut().ok()?;
        buffer.clear();
        Some(buffer.into())
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;
    use core::iter;

    use super::*;

    #[test]
    fn a_buffer_is_reused_once_its_last_slice_is_dropped() {
        let mut recycler = Recycler::default();
        let frame = recycler.keep(vec![7; SMALLEST].into());
        let (address, payload) = (frame.as_ptr(), frame.slice(1..));
        drop(frame);
        assert_eq!(recycler.take(SMALLEST), None);
        drop(payload);
        assert_eq!(recycler.take(SMALLEST - 1), None);
        let buffer = recycler.take(SMALLEST).expect("the buffer is free");
        assert_eq!((buffer.as_ptr(), buffer.len(), buffer.capacity()), (address, 0, SMALLEST));
    }

    #[test]
    fn a_short_frame_does_not_hold_on_to_a_large_buffer() {
        let (mut recycler, mut buffer) = (Recycler::default(), Vec::with_capacity(SMALLEST));
        buffer.push(7);
        let frame = recycler.keep(buffer.into());
        assert!(recycler.take(SMALLEST).is_some());
        assert_eq!(frame[..], [7]);
    }

    #[test]
    fn the_kept_buffers_are_bounded() {
        let mut recycler = Recycler::default();
        (0..9).for_each(|_| drop(recycler.keep(vec![7; TOTAL / 4].into())));
        assert_eq!(iter::from_fn(|| recycler.take(TOTAL)).count(), 4);
    }
}
