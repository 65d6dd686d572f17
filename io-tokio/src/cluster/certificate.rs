//! Monitors the node's own TLS certificate, because the node's readiness depends on a valid
//! certificate.

use std::sync::Arc;
use std::time::Duration;

use rumormill_core::cluster::endpoint::adapter::Adapter;
use tokio::time::timeout;

use super::shared::Shared;
use crate::log::WARNINGS;
use crate::net::tcp::Security;
use crate::net::tls::CertificateStatus;

/// How often the expiry is checked. A reload of the files is noticed at once.
const INTERVAL: Duration = Duration::from_secs(1);

/// Spawns a task that reports to the endpoint whether the node's certificate is valid, and warns of
/// missing revocation lists.
pub(super) fn watch(shared: &Arc<Shared>) {
    let Security::Tls(tls) = shared.security.clone() else { return };
    // Report once right now, because the application may check the node's readiness before the task
    // first runs.
    report(shared, &tls.status());
    let node = Arc::clone(shared);
    tokio::spawn(async move {
        let mut logged = None;
        while !node.lock().is_closed() {
            let reloaded = tls.reloaded();
            let status = tls.status();
            report(&node, &status);
            if let Some(warning) = &status.crl_warning
                && status.crl_warning != logged
            {
                tracing::warn!(target: WARNINGS, "{warning}");
            }
            logged = status.crl_warning;
            let _unchanged = timeout(INTERVAL, reloaded).await;
        }
    });
}

fn report(node: &Shared, status: &CertificateStatus) {
    let has_expired = status.expires.elapsed().is_ok();
    node.update(|state, _| {
        state.endpoint.set_certificate_valid(!status.is_revoked && !has_expired)
    });
}
