//! The kernel buffers of a socket. Datagrams are lost when they overflow.

use std::sync::Once;
use std::{io, iter};

use socket2::{SockRef, Socket};
use tokio::net::UdpSocket;

use crate::log::WARNINGS;

/// The size that each buffer should have, in bytes.
///
/// This holds a few thousand datagrams, enough to avoid loss while the process is briefly
/// descheduled.
const DESIRED: usize = 4 << 20;

/// Makes both buffers as large as the system allows, up to [`DESIRED`].
pub(super) fn enlarge(socket: &Socket) {
    largest(|size| socket.set_recv_buffer_size(size), || socket.recv_buffer_size());
    largest(|size| socket.set_send_buffer_size(size), || socket.send_buffer_size());
}

/// Logs a warning if a buffer is smaller than [`DESIRED`], once for each process.
pub(super) fn warn_of_limits(socket: &UdpSocket) {
    static CHECKED: Once = Once::new();
    CHECKED.call_once(|| {
        let socket = SockRef::from(socket);
        let receive = usable(socket.recv_buffer_size().unwrap_or(DESIRED));
        let send = usable(socket.send_buffer_size().unwrap_or(DESIRED));
        let limits =
            [("receive", "net.core.rmem_max", receive), ("send", "net.core.wmem_max", send)];
        for advice in limits.into_iter().filter_map(advice) {
            tracing::warn!(target: WARNINGS, "{advice}");
        }
    });
}

/// Sets the largest size that is allowed.
fn largest(set: impl Fn(usize) -> io::Result<()>, get: impl Fn() -> io::Result<usize>) {
    let before = usable(get().unwrap_or(0));
    // Linux clamps a size that is too large. Other systems refuse it.
    let sizes = iter::successors(Some(DESIRED), |size| Some(size / 2));
    let _allowed = sizes.take_while(|&size| size > before).find(|&size| set(size).is_ok());
}

/// The usable part of a reported buffer size. Linux reports twice the requested size, to account
/// for its own bookkeeping.
fn usable(reported: usize) -> usize {
    if cfg!(any(target_os = "linux", target_os = "android")) { reported / 2 } else { reported }
}

/// How to raise the limit of a buffer that is too small.
fn advice((buffer, setting, size): (&str, &str, usize)) -> Option<String> {
    let remedy = if cfg!(any(target_os = "linux", target_os = "android")) {
        format!("raise it with `sysctl -w {setting}={DESIRED}`")
    } else {
        format!("raise it to {DESIRED} bytes")
    };
    (size < DESIRED).then(|| {
        format!(
            "the system limits the {buffer} buffer of a socket to {size} bytes, so bursts of messages may be lost; \
             {remedy}"
        )
    })
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use socket2::{Domain, Type};

    use super::*;

    #[test]
    fn a_socket_has_the_desired_buffers_or_the_largest_that_are_allowed() -> io::Result<()> {
        let socket = || Socket::new(Domain::IPV4, Type::DGRAM, None);
        let (plain, enlarged) = (socket()?, socket()?);
        enlarge(&enlarged);
        assert!(enlarged.recv_buffer_size()? >= plain.recv_buffer_size()?);
        assert!(enlarged.send_buffer_size()? >= plain.send_buffer_size()?);
        let size = enlarged.recv_buffer_size()?;
        let _refused = enlarged.set_recv_buffer_size(DESIRED);
        assert!(enlarged.recv_buffer_size()? <= size, "a larger buffer was possible");
        Ok(())
    }

    /// A system that refuses sizes above its limit, as macOS does.
    #[test]
    fn a_smaller_size_is_tried_if_the_system_refuses_one() {
        let size = Cell::new(1000);
        let set = |desired| {
            if desired > DESIRED / 3 {
                return Err(io::ErrorKind::InvalidInput.into());
            }
            size.set(desired);
            Ok(())
        };
        largest(set, || Ok(size.get()));
        assert_eq!(size.get(), DESIRED / 4);
    }

    #[test]
    fn a_limit_that_is_too_small_is_named_with_its_remedy() {
        let limit = |size| advice(("receive", "net.core.rmem_max", size));
        assert_eq!(limit(DESIRED), None);
        let advice = limit(212_992).expect("it is too small");
        assert!(advice.contains("212992 bytes") && advice.contains("4194304"), "{advice}");
        if cfg!(target_os = "linux") {
            assert!(advice.contains("`sysctl -w net.core.rmem_max=4194304`"), "{advice}");
        }
    }
}
