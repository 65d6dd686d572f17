//! The certificate and the private key with which an end of a connection identifies itself.

use std::path::Path;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, SystemTime};

use tokio_rustls::rustls::client::Resumption;
use tokio_rustls::rustls::client::danger::ServerCertVerifier;
use tokio_rustls::rustls::crypto::{CryptoProvider, ring};
use tokio_rustls::rustls::pki_types::{CertificateDer, UnixTime};
use tokio_rustls::rustls::server::NoServerSessionStorage;
use tokio_rustls::rustls::server::danger::ClientCertVerifier;
use tokio_rustls::rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio_rustls::rustls::version::TLS13;
use tokio_rustls::rustls::{ClientConfig, Error, ServerConfig};
use tokio_rustls::{TlsAcceptor, TlsConnector};
use webpki::{EndEntityCert, KeyUsage};

use super::pem::Pem;
use super::{TlsError, algorithms, causes};

/// The crypto provider. It is passed explicitly, since the process-wide default belongs to the
/// application.
#[allow(deprecated, reason = "ring has no post-quantum key exchange, but the core needs it anyway")]
pub(super) static PROVIDER: LazyLock<Arc<CryptoProvider>> =
    LazyLock::new(|| Arc::new(ring::default_provider()));

/// A certificate chain with its private key. Its acceptors and connectors never resume a session,
/// since that would skip the verification.
#[derive(Clone)]
pub(super) struct Identity(Arc<CertifiedKey>);

impl Identity {
    pub(super) fn read(certificate: &Path, key: &Path) -> Result<Self, TlsError> {
        let chain = Pem::read(certificate)?.certificates()?;
        check_dates(&chain[0], UnixTime::now())
            .map_err(|error| causes::in_file(certificate, &causes::convert(error)))?;
        let private_key = Pem::read(key)?.private_key()?;
        let has_supported_curve = algorithms::has_supported_curve(private_key.secret_der());
        let has_explicit_curve =
            [private_key.secret_der(), &chain[0]].into_iter().any(algorithms::has_explicit_curve);
        let cause = match CertifiedKey::from_der(chain, private_key, &PROVIDER) {
            Ok(certified) => return Ok(Self(Arc::new(certified))),
            Err(_) if has_explicit_curve => "the key or its certificate has explicit curve parameters, as the openssl of \
                macOS writes them; create both again, and add `-pkeyopt ec_param_enc:named_curve` for the key".into(),
            Err(Error::InconsistentKeys(_)) => format!(
                "it is not the key of the first certificate in {}; that file has the own certificate first, and then its \
                 intermediate CAs",
                certificate.display()
            ),
            Err(_) if has_supported_curve => format!(
                "the key lacks its public part, which Java's keytool omits, or is damaged; write a complete key with \
                 `openssl ec -in '{}' -conv_form uncompressed -out complete.key`",
                key.display()
            ),
            Err(_) => "the key is damaged or not supported; use P-256, P-384, Ed25519, or RSA with 2048 to 4096 bits".into(),
        };
        Err(TlsError::invalid(key, cause))
    }

    /// This end's certificate, and then its intermediate CAs.
    pub(super) fn chain(&self) -> &[CertificateDer<'static>] {
        &self.0.cert
    }

    pub(super) fn acceptor(&self, verifier: Arc<dyn ClientCertVerifier>) -> TlsAcceptor {
        let mut config = ServerConfig::builder_with_provider(Arc::clone(&PROVIDER))
            .with_protocol_versions(&[&TLS13])
            .expect("ring has TLS 1.3")
            .with_client_cert_verifier(verifier)
            .with_cert_resolver(self.resolver());
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        Arc::new(config).into()
    }

    pub(super) fn connector(&self, verifier: Arc<dyn ServerCertVerifier>) -> TlsConnector {
        // Offer only X25519. Otherwise rustls picks P-384, which more than doubles the cost of a
        // handshake.
        let kx_groups = vec![ring::kx_group::X25519];
        let provider = CryptoProvider { kx_groups, ..CryptoProvider::clone(&PROVIDER) };
        let mut config = ClientConfig::builder_with_provider(Arc::new(provider))
            .with_protocol_versions(&[&TLS13])
            .expect("ring has TLS 1.3")
            .dangerous()
            .with_custom_certificate_verifier(verifier)
            .with_client_cert_resolver(self.resolver());
        config.resumption = Resumption::disabled();
        Arc::new(config).into()
    }

    fn resolver(&self) -> Arc<SingleCertAndKey> {
        Arc::new(Arc::clone(&self.0).into())
    }
}

/// The last second in which a certificate is valid. webpki reveals it only in an error, so this
/// checks the certificate at the latest possible time.
pub(super) fn expiry(certificate: &CertificateDer<'_>) -> SystemTime {
    match check_dates(certificate, UnixTime::since_unix_epoch(Duration::MAX)) {
        Err(webpki::Error::CertExpired { not_after, .. }) => {
            SystemTime::UNIX_EPOCH + Duration::from_secs(not_after.as_secs())
        }
        _malformed => SystemTime::UNIX_EPOCH,
    }
}

/// Checks only the validity period. This needs no CA, since webpki checks the dates before it looks
/// for an issuer.
fn check_dates(certificate: &CertificateDer<'_>, time: UnixTime) -> Result<(), webpki::Error> {
    use webpki::Error::{CertExpired, CertNotValidYet, InvalidCertValidity};
    let parsed = EndEntityCert::try_from(certificate)?;
    match parsed.verify_for_usage(&[], &[], &[], time, KeyUsage::server_auth(), None, None) {
        Err(it @ (CertExpired { .. } | CertNotValidYet { .. } | InvalidCertValidity)) => Err(it),
        _ => Ok(()),
    }
}

#[cfg(all(test, unix))]
mod tests {
    use tokio_rustls::rustls::NamedGroup;

    use super::super::certificates;
    use super::super::trust::Trust;
    use super::super::verifier::Verifier;
    use super::*;

    #[tokio::test]
    async fn a_certificate_without_its_key_is_refused_at_both_ends()
    -> Result<(), Box<dyn std::error::Error>> {
        let folder = certificates()?;
        let path = |name| folder.path().join(name);
        let trust = Arc::new(Trust::read(&path("ca.crt"), None, &["a".into()])?);
        let right = Identity::read(&path("a.crt"), &path("a.key"))?;
        let other_key = Identity::read(&path("ca.crt"), &path("ca.key"))?.0.key.clone();
        let wrong = Identity(Arc::new(CertifiedKey::new(right.chain().into(), other_key)));
        for (client, server, is_accepted) in
            [(&right, &right, true), (&wrong, &right, false), (&right, &wrong, false)]
        {
            let (near, far) = tokio::io::duplex(1 << 16);
            let connecting = client.connector(Verifier::of(&trust)).connect("a".try_into()?, near);
            let both =
                tokio::try_join!(connecting, server.acceptor(Verifier::of(&trust)).accept(far));
            assert_eq!(both.is_ok(), is_accepted);
        }
        Ok(())
    }

    #[tokio::test]
    async fn nodes_exchange_keys_by_x25519() -> Result<(), Box<dyn std::error::Error>> {
        let folder = certificates()?;
        let (near, far) = tokio::io::duplex(1 << 16);
        let path = |name| folder.path().join(name);
        let trust = Arc::new(Trust::read(&path("ca.crt"), None, &["a".into()])?);
        let node = Identity::read(&path("a.crt"), &path("a.key"))?;
        let connecting = node.connector(Verifier::of(&trust)).connect("a".try_into()?, near);
        let (dialled, _) =
            tokio::try_join!(connecting, node.acceptor(Verifier::of(&trust)).accept(far))?;
        let group = dialled.get_ref().1.negotiated_key_exchange_group();
        assert_eq!(group.map(|it| it.name()), Some(NamedGroup::X25519));
        Ok(())
    }

    #[tokio::test]
    async fn an_open_connection_keeps_no_revocation_lists_in_memory()
    -> Result<(), Box<dyn std::error::Error>> {
        let folder = certificates()?;
        let (near, far) = tokio::io::duplex(1 << 16);
        let path = |name| folder.path().join(name);
        let trust = Arc::new(Trust::read(&path("ca.crt"), None, &["a".into()])?);
        let node = Identity::read(&path("a.crt"), &path("a.key"))?;
        let connecting = node.connector(Verifier::of(&trust)).connect("a".try_into()?, near);
        let _open = tokio::try_join!(connecting, node.acceptor(Verifier::of(&trust)).accept(far))?;
        assert_eq!(Arc::strong_count(&trust), 1);
        Ok(())
    }
}
