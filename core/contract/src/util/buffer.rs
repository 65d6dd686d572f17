//! Lets short byte strings share a buffer, so that they need no allocation of their own.

use bytes::{Bytes, BytesMut};

/// Copies `bytes` into the unused part of `buffer`. A full buffer is reused if all earlier copies in
/// it have been dropped, and is otherwise replaced by one of `capacity` bytes. Longer strings get a
/// buffer of their own.
#[inline]
pub fn copy_into(buffer: &mut BytesMut, capacity: usize, bytes: &[u8]) -> Bytes {
    if bytes.len() > capacity {
        return Bytes::copy_from_slice(bytes);
    }
    if !buffer.try_reclaim(bytes.len()) {
        *buffer = BytesMut::with_capacity(capacity);
    }
    buffer.extend_from_slice(bytes);
    buffer.split().freeze()
}
