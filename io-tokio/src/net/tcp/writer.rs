//! Writes the datagrams of an [`Outbox`] to a connection.
//!
//! An urgent datagram, such as a probe of the failure detector, cannot overtake bytes that TLS or
//! the kernel has accepted. On a slow connection, bulk data is therefore written in small portions,
//! and urgent datagrams go ahead of each portion. A fast connection gets larger portions, which
//! need fewer system calls.

use std::io;
use std::time::Duration;

use bytes::Buf;
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::time::Instant;

use super::format;
use super::outbox::Outbox;

/// The lower bound on a portion's size limit, in bytes. Even on a very slow connection, several
/// short datagrams can thus share one write.
const MIN_PORTION: usize = 4 << 10;

/// The interval over which the speed of a connection is measured.
const INTERVAL: Duration = Duration::from_millis(100);

/// Writes until the outbox is closed and empty.
pub(super) async fn run(outbox: &Outbox, mut stream: impl AsyncWrite + Unpin) -> io::Result<()> {
    let mut portions = Portions { since: Instant::now(), written: 0 };
    while outbox.has_more().await {
        let buffer = outbox.pop_bulk();
        let mut bulk = buffer.as_deref().map_or(&[][..], Vec::as_slice);
        loop {
            let urgent = outbox.take_urgent();
            let portion = portions.split_off(&mut bulk);
            stream.write_all_buf(&mut Buf::chain(&urgent[..], portion)).await?;
            stream.flush().await?;
            if bulk.is_empty() {
                break;
            }
        }
    }
    stream.shutdown().await
}

struct Portions {
    /// The start of the current interval.
    since: Instant,
    /// The bytes of bulk data that were written in the current interval.
    written: usize,
}

impl Portions {
    /// Removes the next portion from `bulk`. A portion consists of whole datagrams, and has at
    /// least one. Its size limit is a quarter of the bytes written in the current interval, but at
    /// least `MIN_PORTION`.
    fn split_off<'a>(&mut self, bulk: &mut &'a [u8]) -> &'a [u8] {
        if self.since.elapsed() >= INTERVAL {
            self.since = Instant::now();
            self.written = 0;
        }
        let limit = MIN_PORTION.max(self.written / 4);
        let mut ends = format::datagrams(bulk, 0).map(|it| it.end);
        let first = ends.next().unwrap_or(0);
        let length = ends.take_while(|end| *end <= limit).last().unwrap_or(first);
        let (portion, rest) = bulk.split_at(length);
        self.written += length;
        *bulk = rest;
        portion
    }
}
