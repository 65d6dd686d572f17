//! The TLS flags, and the checks that they are given in a valid combination.

use std::path::PathBuf;

use anyhow::{Result, anyhow, bail};
use clap::Args;
use rumormill_tokio::cluster::tls::{ServerCertificate, TlsConfig};
use rumormill_tokio::cluster::{Settings, Transport};

use super::parse::flag;

pub(crate) const HEADING: &str = "Mutual TLS";

// The TLS flags of `search` and `send --via`. `rumormill run` declares the same flags separately,
// because there they are also keys of the configuration file.
#[derive(Clone, Args)]
#[group(requires = "via")]
pub(crate) struct MutualTls {
    /// With --via: use mutual TLS with the certificate in this PEM file
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    pub(crate) tls_cert: Option<PathBuf>,
    /// The PEM file with the private key of the certificate
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    pub(crate) tls_key: Option<PathBuf>,
    /// The PEM file with the certificates of the trusted CAs
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    pub(crate) tls_ca: Option<PathBuf>,
    /// The DNS name or SPIFFE URI that every certificate needs; may be repeated
    #[arg(long, value_name = "NAME", help_heading = HEADING)]
    pub(crate) tls_name: Vec<String>,
    /// The revocation lists of the CAs
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    pub(crate) tls_crl: Option<PathBuf>,
}

impl MutualTls {
    /// The TLS configuration, or `None` if no TLS flag is given.
    pub(crate) fn config(&self, transport: Option<Transport>) -> Result<Option<TlsConfig>> {
        let Self { tls_cert, tls_key, tls_ca, tls_name, tls_crl } = self.clone();
        let mut settings = Settings::default();
        settings.transport = transport;
        settings.tls_cert = tls_cert;
        settings.tls_key = tls_key;
        settings.tls_ca = tls_ca;
        settings.tls_name = tls_name;
        settings.tls_crl = tls_crl;
        settings.tls().map_err(|error| anyhow!(error.describe(flag)))
    }
}

pub(crate) fn https(
    certificate: Option<PathBuf>,
    key: Option<PathBuf>,
) -> Result<Option<ServerCertificate>> {
    match (certificate, key) {
        (None, None) => Ok(None),
        (Some(certificate), Some(key)) => Ok(Some(ServerCertificate::load(certificate, key)?)),
        _ => bail!("HTTPS needs both --http-tls-cert and --http-tls-key"),
    }
}
