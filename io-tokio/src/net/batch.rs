//! The datagrams that one system call has received.

use std::mem;
use std::net::SocketAddr;

/// Datagrams from one source. All are equally long, except that the last may be shorter.
pub(crate) struct Batch<'a> {
    pub(crate) source: SocketAddr,
    contents: &'a mut [u8],
    segment_size: usize,
    /// The number of datagrams that are left. `contents` cannot tell, since a datagram may be empty.
    left: usize,
}

impl<'a> Batch<'a> {
    pub(super) fn new(source: SocketAddr, contents: &'a mut [u8], segment_size: usize) -> Self {
        let left = contents.len().div_ceil(segment_size.max(1)).max(1);
        Self { source, contents, segment_size, left }
    }

    pub(super) fn single((source, datagram): (SocketAddr, &'a mut [u8])) -> Self {
        Self { source, segment_size: datagram.len(), contents: datagram, left: 1 }
    }
}

impl<'a> Iterator for Batch<'a> {
    type Item = &'a mut [u8];

    fn next(&mut self) -> Option<&'a mut [u8]> {
        self.left = self.left.checked_sub(1)?;
        let length = self.segment_size.min(self.contents.len());
        let (datagram, rest) = mem::take(&mut self.contents).split_at_mut(length);
        self.contents = rest;
        Some(datagram)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }
}

impl ExactSizeIterator for Batch<'_> {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_yields_each_datagram_even_if_it_is_empty() {
        let lengths = |bytes, segment_size| {
            let contents = &mut vec![0; bytes];
            let batch = Batch::new(([192, 0, 2, 1], 1).into(), contents, segment_size);
            Vec::from_iter(batch.map(|datagram| datagram.len()))
        };
        assert_eq!(lengths(7, 3), [3, 3, 1]);
        assert_eq!(lengths(6, 3), [3, 3]);
        assert_eq!(lengths(0, 0), [0]);
    }
}
