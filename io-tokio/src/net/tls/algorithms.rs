//! Recognises the kinds of keys, only to explain why a key was refused. The errors of webpki and
//! ring do not distinguish an unsupported key from a wrong or damaged key.

use std::ops::RangeInclusive;

use tokio_rustls::rustls::pki_types::alg_id::RSA_ENCRYPTION;

use super::identity::PROVIDER;

/// The encoded lengths of RSA public keys with 2048 to 8192 bits, which ring can verify.
const RSA_LENGTHS: RangeInclusive<usize> = 273..=1045;

/// The object identifiers of P-256 and P-384, in DER (RFC 5480, section 2.1.1.1).
const CURVES: [&[u8]; 2] =
    [b"\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07", b"\x06\x05\x2b\x81\x04\x00\x22"];

/// The object identifier `prime-field`, in DER. It occurs only in explicit curve parameters (RFC 3279,
/// section 2.3.5).
const PRIME_FIELD: &[u8] = b"\x06\x07\x2a\x86\x48\xce\x3d\x01\x01";

/// Whether signatures can be verified with a key, given the contents of its `SubjectPublicKeyInfo`.
pub(super) fn can_verify_with(key_info: &[u8]) -> bool {
    let [_sequence, length, rest @ ..] = key_info else { return false };
    let Some((algorithm, key)) = rest.split_at_checked(usize::from(*length)) else { return false };
    if *algorithm == *RSA_ENCRYPTION {
        return RSA_LENGTHS.contains(&key.len());
    }
    let supported = PROVIDER.signature_verification_algorithms.all;
    supported.iter().any(|it| *it.public_key_alg_id() == *algorithm)
}

/// Whether a private key in DER names P-256 or P-384 as its curve.
pub(super) fn has_supported_curve(key: &[u8]) -> bool {
    CURVES.iter().any(|curve| contains(key, curve))
}

/// Whether a key or a certificate in DER lists the parameters of its curve instead of naming it.
pub(super) fn has_explicit_curve(der: &[u8]) -> bool {
    contains(der, PRIME_FIELD)
}

fn contains(der: &[u8], identifier: &[u8]) -> bool {
    der.windows(identifier.len()).any(|it| it == identifier)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn random_bytes_are_no_supported_key(bytes: Vec<u8>) {
            prop_assert!(!can_verify_with(&bytes) && !has_supported_curve(&bytes));
            prop_assert!(!has_explicit_curve(&bytes));
        }
    }
}
