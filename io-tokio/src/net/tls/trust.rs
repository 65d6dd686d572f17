//! Decides which certificates are accepted. One function checks clients, servers, open connections
//! and the node's own certificate. webpki verifies the chain.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::SystemTime;

use tokio_rustls::rustls::CertificateError;
use tokio_rustls::rustls::pki_types::{CertificateDer, DnsName, TrustAnchor, UnixTime};
use webpki::{EndEntityCert, KeyUsage, RevocationOptionsBuilder, VerifiedPath};

use super::causes::{self, OtherName, UnsupportedCa};
use super::identity::{PROVIDER, expiry};
use super::pem::Pem;
use super::revocation::RevocationLists;
use super::{TlsError, algorithms};

#[derive(Clone, Debug)]
pub(super) struct Trust {
    anchors: Vec<TrustAnchor<'static>>,
    /// The certificates of the `anchors`, in the same order.
    certificates: Vec<CertificateDer<'static>>,
    crls: RevocationLists,
    names: Vec<String>,
}

impl Trust {
    pub(super) fn read(ca: &Path, crl: Option<&Path>, names: &[String]) -> Result<Self, TlsError> {
        if let Some(name) = names.iter().find(|name| !is_name(name)) {
            return Err(TlsError::InvalidName(name.clone()));
        }
        let file = Pem::read(ca)?;
        let crls = crl.map(RevocationLists::read).transpose()?.unwrap_or_default();
        let certificates = file.certificates()?;
        let mut anchors = Vec::new();
        for certificate in &certificates {
            let anchor = webpki::anchor_from_trusted_cert(certificate)
                .map_err(|error| causes::in_file(ca, &causes::convert(error)))?;
            anchors.push(anchor.to_owned());
        }
        if file.has_crl() && crl != Some(ca) {
            let cause =
                "its revocation list would have no effect; give it as the file of those lists, too";
            return Err(TlsError::invalid(ca, cause));
        }
        Ok(Self { anchors, certificates, crls, names: names.into() })
    }

    /// Carries over the `earlier` revocation lists that are missing from the new file. A list is
    /// dropped only if its CA was removed from the trusted CAs.
    ///
    /// Keeping just the lists of trusted CAs would not be enough, since an intermediate CA may
    /// appear only in the chains that peers present.
    pub(super) fn keep_missing_lists(&mut self, earlier: &Self) {
        let removed = earlier.anchors.iter().filter(|it| !self.anchors.contains(it));
        let removed: Vec<_> = removed.map(|it| &*it.subject).collect();
        self.crls.keep_missing(&earlier.crls, &removed);
    }

    /// A warning if the file `crl` lacks the list of a trusted CA, or of an intermediate CA in the
    /// node's own `chain`.
    pub(super) fn crl_warning(&self, crl: &Path, chain: &[CertificateDer<'_>]) -> Option<String> {
        let chain: Vec<_> = chain.iter().flat_map(EndEntityCert::try_from).collect();
        let trusted = self.anchors.iter().filter(|it| !self.is_revoked(it));
        let trusted: BTreeSet<_> = trusted.map(|it| &*it.subject).collect();
        // Verification ends at the first trusted CA, so the CAs above that one need no list.
        let own = chain.iter().map(|it| it.issuer()).take_while(|it| !trusted.contains(it));
        let cas: Vec<_> = self.certificates.iter().flat_map(EndEntityCert::try_from).collect();
        let intermediates = cas.iter().filter(|it| it.issuer() != it.subject());
        let parents: Vec<_> = intermediates.map(|it| it.issuer()).collect();
        self.crls.warning(crl, &own.chain(trusted.iter().copied()).collect(), &parents)
    }

    /// Verifies a chain and its name. Returns the earliest expiry in the chain.
    pub(super) fn verify(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        usage: KeyUsage,
    ) -> Result<SystemTime, CertificateError> {
        let parsed = EndEntityCert::try_from(certificate).map_err(causes::convert)?;
        let crls: Vec<_> = self.crls.iter().map(|it| &**it).collect();
        let check_anchor = |path: &VerifiedPath<'_>| {
            if self.is_revoked(path.anchor()) { Err(webpki::Error::CertRevoked) } else { Ok(()) }
        };
        let path = parsed.verify_for_usage(
            PROVIDER.signature_verification_algorithms.all,
            &self.anchors,
            intermediates,
            UnixTime::now(),
            usage,
            RevocationOptionsBuilder::new(&crls).ok().map(RevocationOptionsBuilder::build),
            Some(&check_anchor),
        );
        let path = path.map_err(|error| match causes::convert(error) {
            error @ CertificateError::UnknownIssuer => {
                self.unsupported_ca(&parsed, intermediates).map_or(error, causes::other)
            }
            error => error,
        })?;
        self.check_name(&parsed).map_err(causes::other)?;
        let others = path.intermediate_certificates().map(|it| expiry(&it.der()));
        Ok(others.fold(expiry(certificate), SystemTime::min))
    }

    /// Whether a list revokes a trusted CA. webpki never checks a trust anchor for revocation, but
    /// a CA file often contains intermediate CAs, too.
    fn is_revoked(&self, anchor: &TrustAnchor<'_>) -> bool {
        let mut trusted = self.anchors.iter().zip(&self.certificates);
        trusted.any(|(it, certificate)| it == anchor && self.crls.contains(certificate))
    }

    /// Finds a CA with an unsupported key among the issuers of a chain.
    fn unsupported_ca(
        &self,
        certificate: &EndEntityCert<'_>,
        intermediates: &[CertificateDer<'_>],
    ) -> Option<UnsupportedCa> {
        let parsed: Vec<_> = intermediates.iter().flat_map(EndEntityCert::try_from).collect();
        let issuers: Vec<_> = parsed.iter().chain([certificate]).map(|it| it.issuer()).collect();
        let cas = self.certificates.iter().chain(intermediates);
        cas.flat_map(webpki::anchor_from_trusted_cert)
            .filter(|ca| issuers.contains(&&*ca.subject))
            .find(|ca| !algorithms::can_verify_with(&ca.subject_public_key_info))
            .map(|ca| UnsupportedCa(causes::describe_ca(&ca.subject)))
    }

    /// Requires an exact match with one of the cluster's names. Wildcards do not match; otherwise a
    /// company's wildcard web certificate could be used to join the cluster.
    fn check_name(&self, certificate: &EndEntityCert<'_>) -> Result<(), OtherName> {
        let has = |name: &String| match name.contains("://") {
            true => certificate.valid_uri_names().any(|it| it == name),
            false => certificate.valid_dns_names().any(|it| it.eq_ignore_ascii_case(name)),
        };
        if self.names.iter().any(has) {
            return Ok(());
        }
        let found = certificate.valid_dns_names().chain(certificate.valid_uri_names());
        Err(OtherName { found: found.map(Into::into).collect(), required: self.names.clone() })
    }
}

fn is_name(name: &str) -> bool {
    name.contains("://") && !name.contains('*') || DnsName::try_from(name).is_ok()
}
