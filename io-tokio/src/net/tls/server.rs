//! TLS for a server that does not ask its clients for certificates.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::server::NoClientAuth;

use super::identity::{Identity, expiry};
use super::watched::{Files, Watched};
use super::{CertificateStatus, TlsError};

/// The certificate of an HTTPS server. It is reloaded when its files change. Clones share it.
#[derive(Clone, Debug)]
pub struct ServerCertificate(Arc<Watched<Paths>>);

#[derive(Clone, PartialEq, Debug)]
struct Paths {
    certificate: PathBuf,
    key: PathBuf,
}

struct Loaded {
    acceptor: TlsAcceptor,
    expires: SystemTime,
}

impl ServerCertificate {
    /// Reads two PEM files, as in [`TlsConfig::new`](super::TlsConfig::new). This blocks.
    ///
    /// # Errors
    /// If a file cannot be used, or the certificate has expired.
    pub fn load(
        certificate: impl Into<PathBuf>,
        key: impl Into<PathBuf>,
    ) -> Result<Self, TlsError> {
        Watched::start(Paths { certificate: certificate.into(), key: key.into() }, None).map(Self)
    }

    /// Switches to the certificate files of `other`, and watches them from now on. Returns whether
    /// anything changed.
    pub fn replace(&self, other: &Self) -> bool {
        self.0.replace(&other.0)
    }

    /// The state of the certificate.
    #[must_use]
    pub fn status(&self) -> CertificateStatus {
        let current = self.0.current();
        CertificateStatus {
            expires: current.loaded.expires,
            is_revoked: false,
            reload_error: current.error(),
            crl_warning: None,
        }
    }

    /// Performs the TLS handshake with a client. The caller must apply a timeout.
    ///
    /// # Errors
    /// If the connection breaks, or the client does not use TLS 1.3.
    pub async fn accept<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        stream: S,
    ) -> io::Result<impl AsyncRead + AsyncWrite + Unpin + use<S>> {
        self.0.current().loaded.acceptor.accept(stream).await
    }
}

impl Files for Paths {
    type Loaded = Loaded;

    fn paths(&self) -> Vec<&Path> {
        vec![&self.certificate, &self.key]
    }

    fn load(&self, _: Option<&Loaded>) -> Result<Loaded, TlsError> {
        let identity = Identity::read(&self.certificate, &self.key)?;
        let expires = expiry(&identity.chain()[0]);
        Ok(Loaded { acceptor: identity.acceptor(Arc::new(NoClientAuth)), expires })
    }
}
