//! The TLS flags, and the checks that they are given in a valid combination.

use std::path::PathBuf;

use anyhow::{Result, bail};
use clap::Args;
use rumormill_tokio::cluster::Transport;
use rumormill_tokio::cluster::tls::{ServerCertificate, TlsConfig};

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
        let Self { tls_cert, tls_key, tls_ca, tls_name, tls_crl } = self;
        match (tls_cert, tls_key, tls_ca, &tls_name[..]) {
            (None, None, None, []) if tls_crl.is_none() => Ok(None),
            _ if transport == Some(Transport::Udp) => bail!("TLS needs TCP; leave --transport out"),
            (Some(certificate), Some(key), Some(ca), [name, others @ ..]) => {
                let config = TlsConfig::new(certificate, key, ca, name);
                let config = others.iter().fold(config, TlsConfig::name);
                Ok(Some(tls_crl.iter().fold(config, TlsConfig::crl)))
            }
            _ => {
                let missing = [
                    tls_cert.is_none().then_some("--tls-cert"),
                    tls_key.is_none().then_some("--tls-key"),
                    tls_ca.is_none().then_some("--tls-ca"),
                    tls_name.is_empty().then_some("--tls-name"),
                ];
                let missing: Vec<_> = missing.into_iter().flatten().collect();
                bail!("mutual TLS also needs {}", missing.join(" and "))
            }
        }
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
