//! Lets callers wait until a write would outlive this process. Shared with the tokio adapter and the stress
//! test; not part of the public API.

use core::time::Duration;

use super::Endpoint;
use crate::cluster::map::{Write, WriteError, WriteId};

/// Makes a write. If that returns an id, the write is not finished before [`poll`] yields that id, or the
/// node closes.
pub fn write(
    node: &mut Endpoint,
    now: Duration,
    write: &Write,
) -> Result<Option<WriteId>, WriteError> {
    let (services, cx) = &mut node.at(now);
    services.map.write_secured(cx, write, &mut services.collecting)
}

/// A write that has finished, with its result.
pub fn poll(node: &mut Endpoint) -> Option<(WriteId, Result<(), WriteError>)> {
    node.services.map.poll_secured()
}
