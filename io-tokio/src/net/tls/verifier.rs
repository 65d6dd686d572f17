//! Lets rustls consult a [`Trust`] during a handshake.

use std::sync::{Arc, Weak};

use tokio_rustls::rustls::client::danger::{
    HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier,
};
use tokio_rustls::rustls::crypto::verify_tls13_signature;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use tokio_rustls::rustls::{
    DigitallySignedStruct, DistinguishedName, Error, PeerIncompatible, SignatureScheme,
};
use webpki::KeyUsage;

use super::identity::PROVIDER;
use super::trust::Trust;

/// rustls keeps the verifier for as long as a dialled connection is open. The reference is weak, so
/// that old connections do not keep replaced revocation lists in memory.
#[derive(Debug)]
pub(super) struct Verifier(Weak<Trust>);

impl Verifier {
    /// The caller must keep `trust` until its handshake has ended. Otherwise the handshake fails.
    pub(super) fn of(trust: &Arc<Trust>) -> Arc<Self> {
        Arc::new(Self(Arc::downgrade(trust)))
    }

    fn trust(&self) -> Result<Arc<Trust>, Error> {
        self.0.upgrade().ok_or_else(|| Error::General("the trusted CAs were replaced".into()))
    }
}

/// Implements the signature methods shared by `ClientCertVerifier` and `ServerCertVerifier`. They
/// check that the peer has the private key for its certificate.
macro_rules! verify_signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            _: &[u8],
            _: &CertificateDer<'_>,
            _: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            Err(PeerIncompatible::Tls12NotOffered.into())
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            let algorithms = &PROVIDER.signature_verification_algorithms;
            verify_tls13_signature(message, certificate, signature, algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            PROVIDER.signature_verification_algorithms.supported_schemes()
        }
    };
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _address: &ServerName<'_>,
        _ocsp: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.trust()?.verify(certificate, intermediates, KeyUsage::server_auth())?;
        Ok(ServerCertVerified::assertion())
    }

    verify_signatures!();
}

impl ClientCertVerifier for Verifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.trust()?.verify(certificate, intermediates, KeyUsage::client_auth())?;
        Ok(ClientCertVerified::assertion())
    }

    verify_signatures!();
}
