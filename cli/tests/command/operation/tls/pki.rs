//! CAs and certificates that `rcgen` creates for one test.
//!
//! All state is in files, so that a test can copy and restore it. `NAME.crt` has the key `NAME.key`.
//! Unless `NAME` is a root CA, `NAME.serial` has its serial number. `CA.revoked` has the serial
//! numbers that a CA has revoked.

use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};

use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, DnType,
    ExtendedKeyUsagePurpose, IsCa, Issuer, KeyIdMethod, KeyPair, RevokedCertParams, SanType,
    date_time_ymd,
};
use rumormill::cluster::tls::TlsConfig;

use crate::process::{Running, folder, piped};

pub(super) const NAME: &str = "gossip.example.org";
pub(super) const SPIFFE: &str = "spiffe://example.org/gossip";

/// The contents of a certificate, apart from its subject and its key.
pub(super) struct Profile(CertificateParams);

impl Profile {
    pub(super) fn member() -> Self {
        Self::named(NAME)
    }

    /// A certificate for a DNS name or an IP address.
    pub(super) fn named(name: &str) -> Self {
        Self(CertificateParams::new([name.to_owned()]).expect("a name"))
    }

    pub(super) fn spiffe() -> Self {
        let mut params = CertificateParams::default();
        params.subject_alt_names.push(SanType::URI(SPIFFE.try_into().expect("ASCII")));
        Self(params)
    }

    pub(super) fn ca() -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Self(params)
    }

    pub(super) fn only_for(mut self, usage: ExtendedKeyUsagePurpose) -> Self {
        self.0.extended_key_usages = vec![usage];
        self
    }

    /// Makes the certificate valid from the start of one year to the start of another.
    pub(super) fn years(mut self, start: i32, end: i32) -> Self {
        self.0.not_before = date_time_ymd(start, 1, 1);
        self.0.not_after = date_time_ymd(end, 1, 1);
        self
    }

    pub(super) fn until(mut self, end: SystemTime) -> Self {
        self.0.not_after =
            date_time_ymd(1970, 1, 1) + end.duration_since(UNIX_EPOCH).expect("a time");
        self
    }

    fn with_subject(mut self, name: &str) -> CertificateParams {
        self.0.distinguished_name.push(DnType::CommonName, name);
        self.0
    }
}

/// A folder of certificates, keys and revocation lists.
pub(super) struct Pki(pub(super) PathBuf);

/// A change of the files, as a row of a test's table.
pub(super) type Change = fn(&Pki) -> &Pki;

impl Pki {
    pub(super) fn new(test: &str) -> Self {
        Self(folder(&format!("{test}-pki")))
    }

    pub(super) fn root(&self, name: &str) -> &Self {
        let certificate = Profile::ca().with_subject(name).self_signed(&self.key(name));
        self.write(name, "crt", &certificate.expect("a certificate").pem())
    }

    pub(super) fn intermediate(&self, name: &str, ca: &str) -> &Self {
        self.issue_as(name, ca, Profile::ca())
    }

    pub(super) fn issue(&self, name: &str, ca: &str) -> &Self {
        self.issue_as(name, ca, Profile::member())
    }

    /// Writes a certificate, followed by its intermediate CAs. An existing key is reused.
    pub(super) fn issue_as(&self, name: &str, ca: &str, profile: Profile) -> &Self {
        let serial = next_number();
        let mut params = profile.with_subject(name);
        params.serial_number = Some(serial.into());
        let certificate = params.signed_by(&self.key(name), &self.issuer(ca));
        let mut chain = certificate.expect("a certificate").pem();
        let is_intermediate = self.path(ca, "serial").exists();
        if is_intermediate {
            chain += &self.read(ca, "crt").expect("a CA");
        }
        self.write(name, "serial", &format!("{serial}\n")).write(name, "crt", &chain)
    }

    /// Adds the latest certificate of `name` to the future revocation lists of `ca`.
    pub(super) fn revoke(&self, name: &str, ca: &str) -> &Self {
        let earlier = self.read(ca, "revoked").unwrap_or_default();
        let serial = self.read(name, "serial").expect("a certificate");
        self.write(ca, "revoked", &(earlier + &serial))
    }

    /// Replaces `all.crl` with the revocation lists of these CAs.
    pub(super) fn publish(&self, cas: &[&str]) -> &Self {
        let lists: String = cas.iter().map(|ca| self.revocation_list(ca)).collect();
        self.write("all", "crl", &lists)
    }

    /// Starts a shell script in the folder.
    pub(super) fn start(&self, script: &str) -> Running {
        let mut shell = piped(Command::new("sh"));
        shell.current_dir(&self.0).args(["-ec", &format!("umask 077; {script}")]);
        Running::of(shell)
    }

    /// Runs a shell script in the folder. The script must succeed.
    #[track_caller]
    pub(super) fn run(&self, script: &str) -> &Self {
        let finished = self.start(script).finish();
        assert_eq!(finished.code, Some(0), "{script}: {finished:?}");
        self
    }

    /// The TLS settings for the certificate `holder`, trusting the CAs in `ca.crt`.
    pub(super) fn config(&self, holder: &str, name: &str) -> TlsConfig {
        let [certificate, key] = ["crt", "key"].map(|extension| self.path(holder, extension));
        TlsConfig::new(certificate, key, self.path("ca", "crt"), name)
    }

    fn revocation_list(&self, ca: &str) -> String {
        let past = date_time_ymd(2020, 1, 1);
        let entry = |serial: &str| RevokedCertParams {
            serial_number: serial.parse::<u64>().expect("a number").into(),
            revocation_time: past,
            reason_code: None,
            invalidity_date: None,
        };
        let revoked = self.read(ca, "revoked").unwrap_or_default();
        let list = CertificateRevocationListParams {
            this_update: past,
            next_update: date_time_ymd(2999, 1, 1),
            crl_number: next_number().into(),
            issuing_distribution_point: None,
            revoked_certs: revoked.lines().map(entry).collect(),
            key_identifier_method: KeyIdMethod::Sha256,
        };
        list.signed_by(&self.issuer(ca)).and_then(|it| it.pem()).expect("a revocation list")
    }

    fn issuer(&self, ca: &str) -> Issuer<'static, KeyPair> {
        Issuer::new(Profile::ca().with_subject(ca), self.key(ca))
    }

    /// Reads the key of `name`, or creates it.
    fn key(&self, name: &str) -> KeyPair {
        if let Some(pem) = self.read(name, "key") {
            return KeyPair::from_pem(&pem).expect("a key");
        }
        let key = KeyPair::generate().expect("a key");
        self.write(name, "key", &key.serialize_pem());
        key
    }

    fn path(&self, name: &str, extension: &str) -> PathBuf {
        self.0.join(name).with_extension(extension)
    }

    pub(super) fn read(&self, name: &str, extension: &str) -> Option<String> {
        fs::read_to_string(self.path(name, extension)).ok()
    }

    fn write(&self, name: &str, extension: &str, text: &str) -> &Self {
        let path = self.path(name, extension);
        let file = File::options().write(true).create(true).truncate(true).mode(0o600).open(path);
        file.and_then(|mut it| it.write_all(text.as_bytes())).expect("a file of the test");
        self
    }
}

/// A new number for a certificate or a revocation list.
fn next_number() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    NEXT.fetch_add(1, Ordering::Relaxed)
}
