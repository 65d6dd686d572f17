//! Reads PEM files. Tolerates the changes of encoding and white space that editors, YAML and `cat`
//! tend to introduce.
//!
//! A damaged section is an error, because skipping it could silently drop a CA or a revocation.

use std::fs;
use std::path::Path;

use tokio_rustls::rustls::pki_types::pem::{Error, PemObject};
use tokio_rustls::rustls::pki_types::{
    CertificateDer, CertificateRevocationListDer, PrivateKeyDer,
};
use zeroize::Zeroizing;

use super::TlsError;
use crate::{check_secrecy, decode_text};

/// The maximum size of a file in bytes: about 300,000 revocations.
const LARGEST: u64 = 16 << 20;

const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
const DASHES: &str = "-----";
const CRL: &str = "X509 CRL";

pub(super) struct Pem<'a> {
    path: &'a Path,
    metadata: fs::Metadata,
    sections: Vec<Section>,
}

struct Section {
    label: String,
    body: Zeroizing<String>,
}

impl<'a> Pem<'a> {
    pub(super) fn read(path: &'a Path) -> Result<Self, TlsError> {
        if path.to_string_lossy().contains(BEGIN) {
            return Err(TlsError::TextAsPath);
        }
        let unreadable = |error| TlsError::Unreadable(path.into(), error);
        let metadata = fs::metadata(path).map_err(unreadable)?;
        if !metadata.is_file() || metadata.len() > LARGEST {
            return Err(TlsError::invalid(path, "it is not a regular file of at most 16 MiB"));
        }
        let bytes = Zeroizing::new(fs::read(path).map_err(unreadable)?);
        let sections = parse(&bytes).map_err(|cause| TlsError::invalid(path, cause))?;
        Ok(Self { path, metadata, sections })
    }

    pub(super) fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        self.decode("CERTIFICATE")
    }

    pub(super) fn crls(&self) -> Result<Vec<CertificateRevocationListDer<'static>>, TlsError> {
        self.decode(CRL)
    }

    pub(super) fn has_crl(&self) -> bool {
        self.sections.iter().any(|section| section.label == CRL)
    }

    pub(super) fn private_key(&self) -> Result<PrivateKeyDer<'static>, TlsError> {
        let keys = self.decode("PRIVATE KEY")?;
        check_secrecy(self.path, &self.metadata)?;
        let several = |_| TlsError::invalid(self.path, "it has several private keys; keep one");
        keys.try_into().map(|[key]: [_; 1]| key).map_err(several)
    }

    /// Decodes the sections whose labels end with `kind`. It is an error if there is none.
    fn decode<T: PemObject>(&self, kind: &str) -> Result<Vec<T>, TlsError> {
        let matching = self.sections.iter().filter(|section| section.label.ends_with(kind));
        let decoded: Result<Vec<T>, String> = matching.map(Section::decode).collect();
        let cause = match (decoded, self.sections.first()) {
            (Ok(items), _) if !items.is_empty() => return Ok(items),
            (Ok(_), Some(other)) => format!("it has no {kind}, but a section {}", other.label),
            (Ok(_), None) => format!("it has no line `{BEGIN}{kind}{DASHES}`; give a PEM file"),
            (Err(cause), _) => cause,
        };
        Err(TlsError::invalid(self.path, cause))
    }
}

impl Section {
    fn decode<T: PemObject>(&self) -> Result<T, String> {
        let Self { label, body } = self;
        if label.starts_with("ENCRYPTED") || body.contains(",ENCRYPTED") {
            return Err("the key has a passphrase; remove it with `openssl pkey`".into());
        }
        let (first, last) = (format!("{BEGIN}{label}{DASHES}"), format!("{END}{label}{DASHES}"));
        let lines = [first.as_str()].into_iter().chain(body.split_whitespace());
        let text = Zeroizing::new(lines.chain([last.as_str()]).collect::<Vec<_>>().join("\n"));
        T::from_pem_slice(text.as_bytes()).map_err(|error| match error {
            Error::NoItemsFound => {
                format!("the format {label} is not supported; convert it with `openssl`")
            }
            _ => format!("a section {label} is not valid base64; copy the file again"),
        })
    }
}

fn parse(bytes: &[u8]) -> Result<Vec<Section>, String> {
    let text = decode_text(bytes)
        .map_err(|error| format!("{error}, or convert DER and PKCS#12 to PEM with `openssl`"))?;
    if text.starts_with("LS0t") {
        return Err("it is in base64 as a whole; decode it with `base64 -d`".into());
    }
    let section = |text: &str| {
        let (label, rest) = text.split_once(DASHES)?;
        let (body, _comment) = rest.split_once(&format!("{END}{label}{DASHES}"))?;
        Some(Section { label: label.into(), body: Zeroizing::new(body.into()) })
    };
    let sections: Option<Vec<_>> = text.split(BEGIN).skip(1).map(section).collect();
    sections
        .filter(|sections| sections.len() == text.matches(END).count())
        .ok_or_else(|| "a section lacks its line BEGIN or END; copy the whole file".into())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const ONE: &str = "-----BEGIN CERTIFICATE-----\nAQID\nBA==\n-----END CERTIFICATE-----";

    fn decoded(bytes: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
        parse(bytes)?.iter().map(Section::decode).collect()
    }

    proptest! {
        #[test]
        fn white_space_comments_and_encodings_change_nothing(
            space in "[ \t\r\n\u{a0}]{0,3}",
            comment in "[a-z#=é\n\u{feff}]{0,9}",
        ) {
            let text = format!("{comment}{}", ONE.replace('\n', &space)).repeat(2);
            let utf16 = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
            for file in [utf16, text.into_bytes()] {
                prop_assert_eq!(decoded(&file), Ok(vec![vec![1, 2, 3, 4].into(); 2]));
            }
        }

        #[test]
        fn a_damaged_section_is_never_skipped(at in 0..2 * ONE.len(), byte: u8) {
            let mut file = ONE.repeat(2).into_bytes();
            file[at] = byte;
            prop_assert!(decoded(&file).ok().is_none_or(|sections| sections.len() == 2));
        }
    }
}
