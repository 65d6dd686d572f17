//! The certificate revocation lists (CRLs) that are in force.
//!
//! A node that checks for revocation needs one list per CA, and refuses all certificates from a CA
//! whose list is missing. Accidentally dropping a list from the file would therefore split the
//! cluster. To prevent that, a reload keeps that CA's earlier list.
//!
//! An intermediate CA in the CA file is a trust anchor, and stays trusted without its issuer's list.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use tokio_rustls::rustls::pki_types::CertificateDer;
use webpki::{CertRevocationList, EndEntityCert, OwnedCertRevocationList};

use super::TlsError;
use super::causes::describe_ca;
use super::pem::Pem;

type List = Arc<CertRevocationList<'static>>;

/// Empty if the node does not check for revocation.
#[derive(Clone, Default, Debug)]
pub(super) struct RevocationLists {
    in_file: Vec<List>,
    /// The lists from earlier files, for the CAs that have no list in the current file.
    kept: Vec<List>,
}

impl RevocationLists {
    pub(super) fn read(path: &Path) -> Result<Self, TlsError> {
        Ok(Self { in_file: read_crls(path)?.into_iter().map(Arc::new).collect(), kept: Vec::new() })
    }

    /// Keeps the `earlier` lists of the CAs that have no list here. `removed` has the subjects of
    /// the CAs whose lists are no longer needed.
    pub(super) fn keep_missing(&mut self, earlier: &Self, removed: &[&[u8]]) {
        if self.in_file.is_empty() {
            return;
        }
        let is_missing = |ca: &[u8]| !has_issuer(self.iter(), ca) && !removed.contains(&ca);
        let missing: Vec<_> =
            earlier.iter().filter(|it| is_missing(it.issuer())).cloned().collect();
        self.kept.extend(missing);
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &List> {
        self.in_file.iter().chain(&self.kept)
    }

    /// Whether a list contains the certificate. The list's signature is not verified.
    pub(super) fn contains(&self, certificate: &CertificateDer<'_>) -> bool {
        EndEntityCert::try_from(certificate).is_ok_and(|it| {
            let mut of_issuer = self.iter().filter(|crl| crl.issuer() == it.issuer());
            of_issuer.any(|crl| matches!(crl.find_serial(it.serial()), Ok(Some(_))))
        })
    }

    /// Returns a warning if the file at `path` lacks a required list.
    ///
    /// CAs are identified by their subject names. `subjects` names the CAs that need a list.
    /// `parents` names the issuers of trusted intermediate CAs, for which the warning describes a
    /// different effect.
    pub(super) fn warning(
        &self,
        path: &Path,
        subjects: &BTreeSet<&[u8]>,
        parents: &[&[u8]],
    ) -> Option<String> {
        let describe = |ca: &&[u8]| {
            let effect = match has_issuer(&self.kept, ca) {
                true => "whose earlier list stays in force only until the node restarts",
                false if parents.contains(ca) => {
                    "whose intermediate CAs in the CA file stay trusted even if they are revoked, \
                     while its other certificates are refused"
                }
                false => "whose certificates are therefore refused",
            };
            format!("{}, {effect}", describe_ca(ca))
        };
        let missing = subjects.iter().filter(|ca| !has_issuer(&self.in_file, ca));
        let missing = missing.map(describe).reduce(|all, it| format!("{all}, and of {it}"))?;
        let path = path.display();
        Some(format!(
            "{path} lacks the revocation list of {missing}; put one list of each CA into the file"
        ))
    }
}

fn has_issuer<'a>(lists: impl IntoIterator<Item = &'a List>, subject: &[u8]) -> bool {
    lists.into_iter().any(|list| list.issuer() == subject)
}

fn read_crls(path: &Path) -> Result<Vec<CertRevocationList<'static>>, TlsError> {
    let parse = |der: &[u8]| {
        OwnedCertRevocationList::from_der(der).map(CertRevocationList::from).map_err(|error| {
            let cause = format!(
                "a revocation list has version 1, or is otherwise not supported ({error}); give a complete list of version \
                 2, as `openssl ca` writes it with `crlnumber` in its configuration"
            );
            TlsError::invalid(path, cause)
        })
    };
    let crls =
        Pem::read(path)?.crls()?.iter().map(|it| parse(it)).collect::<Result<Vec<_>, _>>()?;
    // Reject overlapping lists, since webpki would consult only the first one that covers a
    // certificate.
    let scopes: BTreeSet<_> =
        crls.iter().map(|it| (it.issuer(), it.issuing_distribution_point())).collect();
    let overlap =
        scopes.iter().any(|&(issuer, part)| part.is_some() && scopes.contains(&(issuer, None)));
    if overlap || scopes.len() < crls.len() {
        let cause = "two revocation lists have the same issuer; keep the latest, and give each CA another subject";
        return Err(TlsError::invalid(path, cause));
    }
    Ok(crls)
}
