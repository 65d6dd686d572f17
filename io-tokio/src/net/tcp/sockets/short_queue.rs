//! Keeps the kernel's send queue of a TCP socket short, on Linux.
//!
//! A probe of the failure detector cannot overtake the bytes in that queue, so a long queue could
//! make a live peer seem to have failed.

use std::io::{self, ErrorKind, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use nix::libc::{MSG_EOR, MSG_NOSIGNAL};
use socket2::SockRef;
use tokio::io::{AsyncWrite, Interest};
use tokio::net::tcp::OwnedWriteHalf;

/// The kernel accepts no further write while this many bytes are unsent.
const UNSENT: u32 = 4 << 10;

pub(super) struct ShortQueue(OwnedWriteHalf);

impl ShortQueue {
    pub(super) fn new(writer: OwnedWriteHalf) -> Self {
        let _unsupported = SockRef::from(writer.as_ref()).set_tcp_notsent_lowat(UNSENT);
        Self(writer)
    }
}

impl AsyncWrite for ShortQueue {
    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let stream = self.0.as_ref();
        // The kernel checks the limit only when it begins a new packet buffer, which holds up to
        // 64 KiB. `MSG_EOR` makes it begin one for the next write.
        let send =
            || SockRef::from(stream).send_vectored_with_flags(slices, MSG_EOR | MSG_NOSIGNAL);
        loop {
            ready!(stream.poll_write_ready(cx))?;
            match stream.try_io(Interest::WRITABLE, send) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                result => return Poll::Ready(result),
            }
        }
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}
