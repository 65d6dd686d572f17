//! What a server does when it cannot accept a client.

use std::io::{self, ErrorKind};
use std::time::Duration;

use tokio::time::sleep;

use super::throttle::Throttle;

const PAUSE: Duration = Duration::from_millis(100);

/// Warns and pauses, unless the error only means that the client has given up.
pub(crate) async fn back_off(server: &str, error: io::Error, warnings: &Throttle) {
    if matches!(error.kind(), ErrorKind::ConnectionAborted | ErrorKind::ConnectionReset) {
        return;
    }
    if warnings.allows() {
        tracing::warn!(
            "{server} cannot accept clients: {error}; check the node's limit of open files (ulimit -n) and its memory"
        );
    }
    sleep(PAUSE).await;
}
