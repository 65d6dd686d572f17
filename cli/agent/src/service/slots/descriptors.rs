//! Divides the process's file descriptors between the node's own connections and the clients of its
//! servers.
//!
//! Each client connection takes one *slot* from a pool. There are separate pools for *arrivals*
//! (new connections), *operations* (finite requests) and *streams* (requests that last until the
//! client disconnects).

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use super::{ARRIVALS, HTTP_ARRIVALS};

/// The number of servers: the HTTP server and the control socket.
const SERVERS: u64 = 2;

/// The number of slots for streams. This limit is process-wide, like the limit on file descriptors.
pub(super) const STREAMS: u64 = 2048;

/// The number of file descriptors that streams may not use. They are reserved for the node, and for
/// the other pools of the HTTP server and the control socket.
const RESERVED: u64 = 512;

/// The number of connections for operations that `RESERVED` includes, per server.
const MIN_OPERATIONS: u64 = 128;

/// The number of further connections for operations, per server, if the limit of open files allows
/// them.
const MORE_OPERATIONS: u64 = 1536;

/// The number of new HTTP connections that `RESERVED` does not include.
const MORE_ARRIVALS: u64 = (HTTP_ARRIVALS - ARRIVALS) as u64;

/// The file descriptors that the node needs for its own connections.
static CONNECTIONS: AtomicU64 = AtomicU64::new(0);

pub(super) fn needed_descriptors() -> u64 {
    STREAMS + RESERVED + MORE_ARRIVALS + SERVERS * MORE_OPERATIONS + CONNECTIONS.load(Relaxed)
}

/// The number of file descriptors that the servers may use: the process's limit, minus those for
/// the node's own connections. The servers always get at least a quarter of the limit.
pub(super) fn server_descriptors() -> u64 {
    let all = descriptor_limit();
    all.saturating_sub(CONNECTIONS.load(Relaxed)).max(all / 4)
}

/// The number of connections, per server, whose operations may run or queue.
///
/// Beyond `MIN_OPERATIONS`, the servers share the descriptors that the other pools leave over. If
/// few are left, each server still gets an eighth of `descriptors`. This overbooks the descriptors,
/// which is acceptable because the other pools are rarely all full.
pub(super) fn operation_limit(descriptors: u64) -> usize {
    let spare = descriptors.saturating_sub(RESERVED + STREAMS + MORE_ARRIVALS);
    let share = (spare / SERVERS).max(descriptors / 8);
    (MIN_OPERATIONS + share.min(MORE_OPERATIONS)) as usize
}

pub(super) fn stream_limit(descriptors: u64) -> u64 {
    descriptors.saturating_sub(RESERVED).max(descriptors / 4).min(STREAMS)
}

#[cfg(unix)]
#[allow(clippy::useless_conversion, reason = "the type depends on the platform")]
fn descriptor_limit() -> u64 {
    use nix::sys::resource::{Resource, getrlimit};
    let limits = getrlimit(Resource::RLIMIT_NOFILE).ok();
    limits.and_then(|(soft, _)| soft.try_into().ok()).unwrap_or(u64::MAX)
}

#[cfg(not(unix))]
fn descriptor_limit() -> u64 {
    u64::MAX
}

/// Raises the soft limit of open files so that all slots can be used, as far as the hard
/// limit allows. The limit is raised no further than needed, because child processes inherit it.
#[cfg(unix)]
pub fn raise_descriptor_limit() {
    use nix::sys::resource::{Resource, getrlimit, rlim_t, setrlimit};
    let raised = getrlimit(Resource::RLIMIT_NOFILE).and_then(|(soft, hard)| {
        let needed = hard.min(needed_descriptors() as rlim_t);
        setrlimit(Resource::RLIMIT_NOFILE, soft.max(needed), hard)
    });
    if let Err(error) = raised {
        tracing::debug!(%error, "cannot raise the limit of open files");
    }
}

/// Reserves file descriptors for the node's own connections over `transport`, so that client
/// streams cannot take them. Also [raises](raise_descriptor_limit) the process limit by that
/// number, and warns if it remains too low.
#[cfg(unix)]
pub fn reserve_descriptors(transport: rumormill_tokio::cluster::Transport) {
    let connections = transport.max_connections() as u64;
    CONNECTIONS.fetch_max(connections, Relaxed);
    raise_descriptor_limit();
    let limit = descriptor_limit();
    let needed = needed_descriptors();
    if connections > 0 && limit < connections + RESERVED {
        tracing::warn!(
            "the limit of open files is {limit}, and over TCP each member takes two; raise it (ulimit -n) to {needed}"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn streams_leave_descriptors_for_the_rest() {
        let limits = [256, 1024, 1512, 2560, u64::MAX].map(stream_limit);
        assert_eq!(limits, [64, 512, 1000, 2048, 2048]);
    }

    #[test]
    fn operations_get_the_descriptors_that_streams_leave() {
        let limits = [256, 1024, 2560, 4096, 5824, u64::MAX].map(operation_limit);
        assert_eq!(limits, [160, 256, 448, 800, 1664, 1664]);
    }
}
