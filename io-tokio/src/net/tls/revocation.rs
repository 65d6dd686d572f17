//! The certificate revocation lists (CRLs) that are in force.
//!
//! A node that checks for revocation needs one list per CA, and refuses all certificates from a CA
//! whose list is missing. Accidentally dropping a list from the file would therefore split the
//! cluster. To prevent that, a reload keeps that CA's earlier list.
//!
//! A CA may divide its list into *partitions*, each with its own distribution point (RFC 5280,
//! 5.2.5). A missing partition is kept in the same way.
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
    /// The lists from earlier files that no later list has replaced, newest first. webpki uses the
    /// first list that covers a certificate.
    kept: Vec<List>,
}

impl RevocationLists {
    pub(super) fn read(path: &Path) -> Result<Self, TlsError> {
        Ok(Self { in_file: read_crls(path)?.into_iter().map(Arc::new).collect(), kept: Vec::new() })
    }

    /// Keeps the `earlier` lists that no list here replaces. `removed` has the subjects of
    /// the CAs whose lists are no longer needed.
    pub(super) fn keep_missing(&mut self, earlier: &Self, removed: &[&[u8]]) {
        if self.in_file.is_empty() {
            return;
        }
        let is_missing = |old: &List| {
            !self.iter().any(|new| replaces(new, old)) && !removed.contains(&old.issuer())
        };
        let missing: Vec<_> = earlier.iter().filter(|it| is_missing(it)).cloned().collect();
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
            let part = if has_issuer(&self.in_file, ca) { "a partition of " } else { "" };
            format!("{part}{}, {effect}", describe_ca(ca))
        };
        let missing = subjects
            .iter()
            .filter(|ca| !has_issuer(&self.in_file, ca) || has_issuer(&self.kept, ca));
        let missing = missing.map(describe).reduce(|all, it| format!("{all}, and of {it}"))?;
        let path = path.display();
        Some(format!(
            "{path} lacks the revocation list of {missing}; put one list of each CA into the file, \
             or all of its partitions"
        ))
    }
}

/// Whether `new` covers all certificates that `old` covers. A list without a distribution point
/// covers all certificates of its CA.
fn replaces(new: &List, old: &List) -> bool {
    let partition = new.issuing_distribution_point();
    new.issuer() == old.issuer()
        && (partition.is_none() || partition == old.issuing_distribution_point())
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

#[cfg(test)]
mod tests {
    use rcgen::{
        CertificateParams, CertificateRevocationListParams, CrlDistributionPoint,
        CrlIssuingDistributionPoint, Issuer, KeyIdMethod, KeyPair, date_time_ymd,
    };

    use super::*;

    const WHOLE: Option<&str> = None;
    const A: Option<&str> = Some("http://ca.test/a.crl");
    const B: Option<&str> = Some("http://ca.test/b.crl");

    /// A list with this distribution point. All lists have the same issuer name.
    fn list(partition: Option<&str>) -> List {
        let issuer = Issuer::new(CertificateParams::default(), KeyPair::generate().expect("a key"));
        let parameters = CertificateRevocationListParams {
            this_update: date_time_ymd(2020, 1, 1),
            next_update: date_time_ymd(2021, 1, 1),
            crl_number: 1.into(),
            issuing_distribution_point: partition.map(|uri| CrlIssuingDistributionPoint {
                distribution_point: CrlDistributionPoint { uris: vec![uri.into()] },
                scope: None,
            }),
            revoked_certs: Vec::new(),
            key_identifier_method: KeyIdMethod::Sha256,
        };
        let signed = parameters.signed_by(&issuer).expect("valid parameters");
        Arc::new(OwnedCertRevocationList::from_der(signed.der()).expect("a valid list").into())
    }

    #[test]
    fn a_list_stays_in_force_with_a_warning_until_another_one_covers_its_certificates() {
        let mut earlier = RevocationLists::default();
        for (file, kept) in [
            (&[A, B][..], &[][..]),
            (&[A], &[B]),
            (&[A], &[B]),
            (&[B], &[A]),
            (&[B, A], &[]),
            (&[WHOLE], &[]),
            (&[A], &[WHOLE]),
            (&[B], &[A, WHOLE]),
            (&[WHOLE], &[]),
        ] {
            let in_file = file.iter().copied().map(list).collect();
            let mut lists = RevocationLists { in_file, kept: Vec::new() };
            lists.keep_missing(&earlier, &[]);

            let scope = |it: &List| it.issuing_distribution_point().map(Vec::from);
            let expected = file.iter().chain(kept).map(|&it| scope(&list(it)));
            assert!(lists.iter().map(scope).eq(expected), "{file:?} {kept:?}");
            let warning = lists.warning(Path::new("crl"), &[lists.in_file[0].issuer()].into(), &[]);
            assert_eq!(warning.is_none(), kept.is_empty(), "{warning:?}");
            assert!(warning.is_none_or(|it| it.contains("list of a partition of")));
            earlier = lists;
        }
    }
}
