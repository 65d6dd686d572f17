//! Says why a certificate or a handshake was refused, and what to do.

use std::io;
use std::path::Path;
use std::sync::Arc;

use tokio_rustls::rustls::{AlertDescription, CertificateError, Error, OtherError};

use super::TlsError;

const EXPIRED: &str = "has expired, or an intermediate CA has; renew it, or check the clocks";
const REVOKED: &str = "is revoked, or an intermediate CA is; issue another one with a new key";
const USAGE: &str = "lacks an extended key usage; a member needs both serverAuth and clientAuth";

/// The object identifier of a common name, in DER.
const COMMON_NAME: &[u8] = b"\x06\x03\x55\x04\x03";

/// A certificate has none of the cluster's names.
#[derive(Debug, thiserror::Error)]
#[error("has the subject alternative names {found:?}, and needs one of {required:?}")]
pub(super) struct OtherName {
    pub(super) found: Vec<String>,
    pub(super) required: Vec<String>,
}

/// A CA in a certificate's chain has a key whose signatures cannot be verified.
#[derive(Debug, thiserror::Error)]
#[error(
    "is from {0}, whose key is not supported; a CA needs P-256, P-384, Ed25519, or RSA with 2048 to 8192 bits \
     (not the key type RSA-PSS); to avoid explicit curve parameters, create the key with \
     `-pkeyopt ec_param_enc:named_curve`"
)]
pub(super) struct UnsupportedCa(pub(super) String);

/// Names a CA in a message, by the common name in its DER-encoded subject.
pub(super) fn describe_ca(subject: &[u8]) -> String {
    let common_name = (0..subject.len()).find_map(|at| {
        let [_string_type, length @ ..0x80, rest @ ..] = subject[at..].strip_prefix(COMMON_NAME)?
        else {
            return None;
        };
        rest.get(..usize::from(*length))
    });
    match common_name {
        Some(name) => format!("the CA {:?}", String::from_utf8_lossy(name)),
        None => "a CA without a common name".into(),
    }
}

/// Converts an error of webpki. rustls chooses the alert for the peer by the resulting variant.
pub(super) fn convert(error: webpki::Error) -> CertificateError {
    use webpki::Error::*;
    match error {
        CertExpired { .. } | InvalidCertValidity => CertificateError::Expired,
        CertNotValidYet { .. } => CertificateError::NotValidYet,
        CertRevoked => CertificateError::Revoked,
        // The two signature errors mean that the issuer is another CA with the same subject.
        UnknownIssuer
        | InvalidSignatureForPublicKey
        | UnsupportedSignatureAlgorithmForPublicKeyContext(_) => CertificateError::UnknownIssuer,
        UnknownRevocationStatus => CertificateError::UnknownRevocationStatus,
        RequiredEkuNotFoundContext(_) => CertificateError::InvalidPurpose,
        error => other(error),
    }
}

pub(super) fn other(error: impl std::error::Error + Send + Sync + 'static) -> CertificateError {
    CertificateError::Other(OtherError(Arc::new(error)))
}

pub(super) fn in_file(path: &Path, error: &CertificateError) -> TlsError {
    TlsError::invalid(path, format_args!("the certificate {}", of_certificate(error)))
}

/// Explains why a TLS connection has failed. `None` if the error does not come from TLS.
pub(crate) fn of_connection(error: &io::Error) -> Option<String> {
    Some(match error.get_ref()?.downcast_ref()? {
        Error::InvalidCertificate(error) => format!("its certificate {}", of_certificate(error)),
        Error::NoCertificatesPresented => "it has sent no certificate".into(),
        Error::InvalidMessage(_) => "it does not use TLS; give certificates to all nodes".into(),
        Error::PeerIncompatible(why) => format!("it needs TLS 1.3 with a common cipher ({why:?})"),
        Error::AlertReceived(alert) => {
            let cause = match alert {
                AlertDescription::CertificateExpired => EXPIRED,
                AlertDescription::CertificateRevoked => REVOKED,
                AlertDescription::UnsupportedCertificate => USAGE,
                AlertDescription::UnknownCA => {
                    "is from a CA that it does not trust, or whose revocation list it lacks"
                }
                AlertDescription::CertificateUnknown => {
                    "may lack the name that it requires; its log has the cause"
                }
                _ => return Some(format!("it has sent the alert {alert:?}")),
            };
            format!("it refuses the certificate of this node, which {cause}")
        }
        error => error.to_string(),
    })
}

/// Explains an error, as the rest of a sentence that begins with "the certificate".
pub(super) fn of_certificate(error: &CertificateError) -> String {
    use webpki::Error::*;
    let text = match error {
        CertificateError::Expired => EXPIRED,
        CertificateError::NotValidYet => "is not valid yet; check the clocks",
        CertificateError::Revoked => REVOKED,
        CertificateError::InvalidPurpose => USAGE,
        CertificateError::UnknownIssuer => {
            "is not from a trusted CA; add its CA to the file of CAs, or append its intermediate CAs to it"
        }
        CertificateError::UnknownRevocationStatus => {
            "is from a CA without a revocation list; once there is one list, each root and intermediate CA needs one"
        }
        CertificateError::Other(OtherError(error)) => match error.downcast_ref() {
            None => return error.to_string(),
            Some(CaUsedAsEndEntity) => "is that of a CA; issue one with basicConstraints=CA:FALSE",
            Some(UnsupportedCertVersion) => "has version 1; issue one with a subjectAltName",
            Some(
                InvalidCrlSignatureForPublicKey
                | UnsupportedCrlSignatureAlgorithmForPublicKeyContext(_),
            ) => {
                "is from a CA that has not signed the revocation list with its subject; give each CA another subject"
            }
            Some(IssuerNotCrlSigner) => "is from a CA that lacks the key usage cRLSign",
            Some(UnsupportedSignatureAlgorithmContext(_)) => {
                "has an unsupported signature; sign with P-256, P-384, Ed25519 or RSA (RSA-PSS keys are not supported), \
                 and with SHA-256 or SHA-384"
            }
            Some(error) => return format!("is invalid ({error})"),
        },
        error => return format!("is invalid ({error})"),
    };
    text.into()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_ca_is_named_only_by_a_complete_common_name(before: Vec<u8>, name in "[a-zé ]{1,60}") {
            let header = [0x0c, name.len() as u8];
            let subject = [&before[..], COMMON_NAME, &header, name.as_bytes()].concat();
            prop_assert_eq!(describe_ca(&subject), format!("the CA \"{name}\""));
            for end in 0..subject.len() {
                prop_assert_eq!(describe_ca(&subject[..end]), "a CA without a common name");
            }
        }
    }
}
