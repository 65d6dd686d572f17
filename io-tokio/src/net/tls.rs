//! Mutual TLS 1.3 between nodes, and the certificate of an HTTPS server. This needs the feature `tls`.
//!
//! Each end of a connection verifies the other's certificate chain, and requires one of the
//! cluster's names in the certificate. A thread checks the files twice a second, and reloads
//! changed files once they have stopped changing. If the new files are invalid, the earlier ones
//! stay in force. A peer is disconnected when its certificate expires or is revoked, or its CA is
//! no longer trusted.
//!
//! ```no_run
//! # use rumormill_tokio as rumormill;
//! use rumormill::cluster::Cluster;
//! use rumormill::cluster::tls::{Tls, TlsConfig};
//!
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! let config = TlsConfig::new("node.crt", "node.key", "ca.crt", "gossip.example.org");
//! let tls = Tls::load(config.crl("ca.crl"))?;
//! let cluster = Cluster::builder().tls(tls).seed("seed.example:7101").join().await?;
//! # Ok(())
//! # }
//! ```

mod algorithms;
pub(crate) mod causes;
mod identity;
mod mutual;
mod pem;
mod revocation;
mod server;
mod trust;
mod turns;
mod verifier;
mod watched;

use std::path::{Path, PathBuf};
use std::time::SystemTime;
use std::{fmt, io};

use crate::NotSecret;
pub use mutual::{Tls, TlsConfig};
pub use server::ServerCertificate;

/// The log target.
pub(crate) const TARGET: &str = "rumormill_tokio::tls";

/// The state of a certificate that is in use.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct CertificateStatus {
    /// When the certificate expires. For mutual TLS, this is the earliest expiry of the certificate
    /// and its intermediate CAs.
    pub expires: SystemTime,
    /// Whether the node's own revocation lists revoke the certificate.
    pub is_revoked: bool,
    /// Why the files on disk could not be reloaded.
    pub reload_error: Option<String>,
    /// A warning that names the CAs whose [revocation lists](TlsConfig::crl) are missing from the
    /// file.
    pub crl_warning: Option<String>,
}

/// Why certificates cannot be used. Its `Debug` output is its message, so `main` can return it.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum TlsError {
    /// This file cannot be read.
    #[error("cannot read {path}: {1}", path = .0.display())]
    Unreadable(PathBuf, io::Error),
    /// PEM text was given as a path. The error does not contain it, since it may be a key.
    #[error("PEM text was given instead of a path; put it into a file, and give the path of that")]
    TextAsPath,
    /// Other users have access to the private key.
    #[error(transparent)]
    NotSecret(#[from] NotSecret),
    /// A file is malformed, or does not fit the others.
    #[error("cannot use {}: {cause}", path.display())]
    #[non_exhaustive]
    Invalid {
        /// The file.
        path: PathBuf,
        /// What is wrong, and what to do.
        cause: String,
    },
    /// This name is malformed.
    #[error(
        "`{0}` is not a name for certificates; give a DNS name without a wildcard, such as gossip.example.org, or a URI, \
         such as spiffe://example.org/gossip"
    )]
    InvalidName(String),
    /// The thread that watches the files cannot be created.
    #[error("cannot start the thread that watches the certificates; check the limit on threads")]
    Thread(#[source] io::Error),
}

impl TlsError {
    fn invalid(path: &Path, cause: impl ToString) -> Self {
        Self::Invalid { path: path.into(), cause: cause.to_string() }
    }
}

impl fmt::Debug for TlsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A folder with the certificates and keys of `ca`, and of a node with the name `a`.
#[cfg(all(test, unix))]
pub(crate) fn certificates() -> Result<tempfile::TempDir, Box<dyn std::error::Error>> {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt;

    use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

    let mut ca = CertificateParams::default();
    ca.distinguished_name.push(DnType::CommonName, "ca");
    ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let ca = CertifiedIssuer::self_signed(ca, KeyPair::generate_for(&rcgen::PKCS_ED25519)?)?;
    let key = KeyPair::generate_for(&rcgen::PKCS_ED25519)?;
    let certificate = CertificateParams::new(["a".to_owned()])?.signed_by(&key, &ca)?;

    let folder = tempfile::tempdir()?;
    for (name, pem) in [
        ("ca.crt", ca.pem()),
        ("ca.key", ca.key().serialize_pem()),
        ("a.crt", certificate.pem()),
        ("a.key", key.serialize_pem()),
    ] {
        let path = folder.path().join(name);
        fs::write(&path, pem)?;
        fs::set_permissions(&path, Permissions::from_mode(0o600))?;
    }
    Ok(folder)
}
