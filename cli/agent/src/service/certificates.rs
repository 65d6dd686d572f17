//! Reports the status of the node's TLS certificate and of its HTTPS certificate.

use super::Service;
#[cfg(feature = "tls")]
use crate::protocol::status::Certificate;
use crate::protocol::status::Certificates;
#[cfg(feature = "tls")]
use rumormill_tokio::cluster::tls;

#[cfg(feature = "tls")]
impl Service {
    pub(crate) fn with_https(self, https: Option<tls::ServerCertificate>) -> Self {
        Self { https, ..self }
    }

    pub(super) fn certificates(&self) -> Certificates {
        let describe = |status: tls::CertificateStatus| {
            let expires = status.expires.duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
            Certificate {
                expires: expires.as_millis() as u64,
                revoked: status.is_revoked,
                reload_error: status.reload_error,
            }
        };
        Certificates {
            cluster: self.cluster.tls().map(|it| describe(it.status())),
            http: self.https.as_ref().map(|it| describe(it.status())),
        }
    }

    pub(super) fn crl_warning(&self) -> Option<String> {
        self.cluster.tls()?.status().crl_warning
    }
}

#[cfg(not(feature = "tls"))]
impl Service {
    pub(super) fn certificates(&self) -> Certificates {
        Certificates::default()
    }

    pub(super) fn crl_warning(&self) -> Option<String> {
        None
    }
}
