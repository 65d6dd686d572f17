//! Mutual TLS: loads a node's certificates, performs handshakes, and re-verifies the peers of open
//! connections.

use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use tokio::sync::watch;
use tokio::time::timeout;
use tokio_rustls::rustls::CertificateError;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};
use webpki::KeyUsage;

use super::identity::{Identity, expiry};
use super::trust::Trust;
use super::turns::Turns;
use super::verifier::Verifier;
use super::watched::{Files, Version, Watched};
use super::{CertificateStatus, TlsError, causes};
use crate::log::WARNINGS;
use crate::net::tcp::security::{Secured, Stream};

/// The longest sleep before an expiry is checked again. It bounds the delay if the system clock
/// jumps.
const CLOCK_INTERVAL: Duration = Duration::from_secs(60);

/// The PEM files and the names for [mutual TLS](crate::cluster::tls).
#[derive(Clone, PartialEq, Eq, Debug)]
#[must_use]
pub struct TlsConfig {
    certificate: PathBuf,
    key: PathBuf,
    ca: PathBuf,
    crl: Option<PathBuf>,
    names: Vec<String>,
    is_client: bool,
}

/// The certificates for [`ClusterBuilder::tls`](crate::cluster::ClusterBuilder::tls). They are
/// reloaded when their files change. Clones share them.
#[derive(Clone, Debug)]
pub struct Tls {
    files: Arc<Watched<Mutual>>,
    turns: Turns,
}

/// A private wrapper that implements `Files`. Implementing that trait for the public `TlsConfig` would expose the
/// private type [`Loaded`].
#[derive(Clone, PartialEq, Debug)]
struct Mutual(TlsConfig);

struct Loaded {
    identity: Identity,
    trust: Arc<Trust>,
    acceptor: TlsAcceptor,
    connector: TlsConnector,
    expires: SystemTime,
    is_revoked: bool,
    crl_warning: Option<String>,
}

/// The other end of an open connection.
struct Peer {
    chain: Vec<CertificateDer<'static>>,
    usage: KeyUsage,
    versions: watch::Receiver<Arc<Version<Mutual>>>,
}

impl TlsConfig {
    /// Names the files, without reading them.
    ///
    /// - `certificate` has this node's certificate, and then its intermediate CAs. It must pass the
    ///   same checks as a peer's.
    /// - `key` has its private key in PKCS#8, PKCS#1 or SEC1, without a passphrase. It must be [secret](crate::check_secrecy).
    /// - `ca` has the CAs to trust.
    /// - `name` is the DNS name or SPIFFE URI that every certificate needs as a subject alternative name. It is not looked
    ///   up, and no wildcard matches it.
    pub fn new(
        certificate: impl Into<PathBuf>,
        key: impl Into<PathBuf>,
        ca: impl Into<PathBuf>,
        name: impl Into<String>,
    ) -> Self {
        let certificate = certificate.into();
        let key = key.into();
        let ca = ca.into();
        Self { certificate, key, ca, crl: None, names: vec![name.into()], is_client: false }
    }

    /// Also accepts certificates with this name.
    pub fn name(mut self, name: impl Into<String>) -> Self {
        self.names.push(name.into());
        self
    }

    /// Rejects certificates that are revoked by the certificate revocation lists (CRLs) in this
    /// file. The file needs one version 2 CRL for each root and intermediate CA. A CRL stays in
    /// force after its `nextUpdate` time.
    ///
    /// Certificates from a CA without a CRL are refused. If a CA's CRL disappears from the file, a reload keeps the
    /// earlier CRL. The [status](CertificateStatus::crl_warning) reports both cases.
    ///
    /// There is one exception: an intermediate CA that is listed in the file of trusted CAs stays trusted even if its
    /// issuer's CRL is missing.
    pub fn crl(self, path: impl Into<PathBuf>) -> Self {
        Self { crl: Some(path.into()), ..self }
    }

    /// Lets this node's certificate lack the usage `serverAuth`, which a
    /// [client](crate::cluster::Config::client) does not need.
    pub fn client_only(self) -> Self {
        Self { is_client: true, ..self }
    }
}

impl Tls {
    /// Reads the files. This blocks.
    ///
    /// # Errors
    /// If a file cannot be used, or a peer with the same settings would refuse the certificate.
    pub fn load(config: TlsConfig) -> Result<Self, TlsError> {
        Ok(Self { files: Watched::start(Mutual(config), None)?, turns: Turns::default() })
    }

    /// Reads the files for a later [`replace`](Self::replace), without changing `self`. Like a reload,
    /// this keeps the current revocation list of a CA that has none in the file. This blocks.
    ///
    /// # Errors
    /// As for [`load`](Self::load).
    pub fn load_replacement(&self, config: TlsConfig) -> Result<Self, TlsError> {
        let files = Watched::start(Mutual(config), Some(&self.files.current().loaded))?;
        Ok(Self { files, turns: Turns::default() })
    }

    /// Reads the files again at once. This blocks.
    ///
    /// # Errors
    /// As for [`load`](Self::load). The current certificate then stays in use.
    ///
    /// Valid new CAs and revocation lists can still take effect. The node checks its current
    /// certificate against them. It applies them if that certificate passes, or fails only because
    /// it is revoked.
    pub fn reload(&self) -> Result<(), TlsError> {
        self.files.reload()
    }

    /// Switches to the names and certificate files of `other`, and watches those files from now on.
    /// Returns whether anything changed.
    pub fn replace(&self, other: &Self) -> bool {
        self.files.replace(&other.files)
    }

    /// The state of the node's certificate.
    #[must_use]
    pub fn status(&self) -> CertificateStatus {
        let current = self.files.current();
        let Loaded { expires, is_revoked, .. } = current.loaded;
        let crl_warning = current.loaded.crl_warning.clone();
        CertificateStatus { expires, is_revoked, reload_error: current.error(), crl_warning }
    }

    /// Completes at the first reload after this call.
    pub(crate) fn reloaded(&self) -> impl Future<Output = ()> {
        let mut versions = self.files.subscribe();
        async move { _ = versions.changed().await }
    }

    pub(crate) async fn connect(&self, stream: Box<dyn Stream>) -> io::Result<Secured> {
        // With an IP address as the server name, rustls sends no SNI, which would be plaintext.
        // The verifier ignores this address, and checks the cluster's names.
        let address = ServerName::from(IpAddr::V4(Ipv4Addr::UNSPECIFIED));
        // The verifier needs this version until the handshake ends.
        let version = self.files.current();
        let connector = &version.loaded.connector;
        let stream = self.turns.run(async { connector.connect(address, stream).await }).await?;
        self.admit(stream.into(), KeyUsage::server_auth())
    }

    pub(crate) async fn accept(&self, stream: Box<dyn Stream>) -> io::Result<Secured> {
        // The verifier needs this version until the handshake ends.
        let version = self.files.current();
        let accepting = version.loaded.acceptor.accept(stream);
        let stream = self.turns.run(accepting).await?;
        self.admit(stream.into(), KeyUsage::client_auth())
    }

    /// Verifies the peer again, since the files may have changed during the handshake.
    fn admit(&self, stream: TlsStream<Box<dyn Stream>>, usage: KeyUsage) -> io::Result<Secured> {
        let chain = stream.get_ref().1.peer_certificates().unwrap_or_default().to_vec();
        let mut peer = Peer { chain, usage, versions: self.files.subscribe() };
        let expires = peer.verify()?;
        Ok(Secured {
            stream: Box::new(stream),
            revoked: Box::pin(self.clone().revoked(peer, expires)),
        })
    }

    /// Verifies the peer again whenever the files change or its certificate expires, until that
    /// fails.
    async fn revoked(self, mut peer: Peer, mut expires: SystemTime) -> io::Error {
        loop {
            // A certificate is valid throughout its last second.
            let end = expires + Duration::from_secs(1);
            if let Ok(left) = end.duration_since(SystemTime::now())
                && timeout(left.min(CLOCK_INTERVAL), peer.versions.changed()).await.is_err()
            {
                continue;
            }
            match self.turns.run(async { peer.verify() }).await {
                Ok(time) => expires = time,
                Err(error) => return error,
            }
        }
    }
}

impl Peer {
    /// Verifies the peer against the current files, and returns the expiry time of its chain.
    ///
    /// A rejection is reported as `ConnectionAborted`, which is not logged as a warning, because
    /// the peer may reconnect with a renewed certificate. If it does not renew, its next handshake
    /// logs the warning.
    fn verify(&mut self) -> io::Result<SystemTime> {
        let trust = Arc::clone(&self.versions.borrow_and_update().loaded.trust);
        let (own, others) = self.chain.split_first().ok_or(io::ErrorKind::PermissionDenied)?;
        trust.verify(own, others, self.usage).map_err(|error| {
            io::Error::new(
                io::ErrorKind::ConnectionAborted,
                format!("its certificate {}", causes::of_certificate(&error)),
            )
        })
    }
}

impl Files for Mutual {
    type Loaded = Loaded;

    fn paths(&self) -> Vec<&Path> {
        let TlsConfig { certificate, key, ca, crl, .. } = &self.0;
        [certificate, key, ca].into_iter().chain(crl).map(PathBuf::as_path).collect()
    }

    fn load(&self, in_use: Option<&Loaded>) -> Result<Loaded, TlsError> {
        self.load_for(Identity::read(&self.0.certificate, &self.0.key)?, in_use)
    }

    /// Loads the new CAs and revocation lists, but keeps the node's current certificate. An invalid new certificate
    /// thus does not delay the revocation of a peer.
    fn load_partly(&self, in_use: &Loaded) -> Option<Loaded> {
        self.load_for(in_use.identity.clone(), Some(in_use)).ok()
    }

    fn merge(&self, new: &Loaded, in_use: &Loaded) -> Option<Loaded> {
        self.assemble(new.identity.clone(), Trust::clone(&new.trust), Some(in_use)).ok()
    }
}

impl Mutual {
    fn load_for(&self, identity: Identity, in_use: Option<&Loaded>) -> Result<Loaded, TlsError> {
        let TlsConfig { ca, crl, names, .. } = &self.0;
        self.assemble(identity, Trust::read(ca, crl.as_deref(), names)?, in_use)
    }

    /// Completes the revocation lists, and verifies the node's own certificate as a peer would.
    fn assemble(
        &self,
        identity: Identity,
        mut trust: Trust,
        in_use: Option<&Loaded>,
    ) -> Result<Loaded, TlsError> {
        let TlsConfig { certificate, ca, crl, is_client, .. } = &self.0;
        if let Some(in_use) = in_use {
            trust.keep_missing_lists(&in_use.trust);
        }
        let chain = identity.chain();
        let verify = |usage| trust.verify(&chain[0], &chain[1..], usage);
        let mut verified = verify(KeyUsage::client_auth());
        if !is_client {
            verified = verified.and(verify(KeyUsage::server_auth()));
        }
        let is_in_use = in_use.is_some_and(|it| it.identity.chain() == chain);
        let is_revoked = verified == Err(CertificateError::Revoked);
        let expires = match verified {
            Ok(expires) => expires,
            // Load a new revocation list even if it revokes this node's own certificate. The list
            // may revoke peers, too, and the node must stop admitting them.
            Err(error @ CertificateError::Revoked) if is_in_use => {
                tracing::warn!(target: WARNINGS, "{}", causes::in_file(certificate, &error));
                expiry(&chain[0])
            }
            Err(error) => {
                let cause = causes::of_certificate(&error);
                let lists =
                    crl.as_ref().map(|it| format!(" and {}", it.display())).unwrap_or_default();
                let cause =
                    format!("the certificate {cause} (verified with {}{lists})", ca.display());
                return Err(TlsError::invalid(certificate, cause));
            }
        };
        let crl_warning = crl.as_ref().and_then(|crl| trust.crl_warning(crl, chain));
        let trust = Arc::new(trust);
        let acceptor = identity.acceptor(Verifier::of(&trust));
        let connector = identity.connector(Verifier::of(&trust));
        Ok(Loaded { identity, trust, acceptor, connector, expires, is_revoked, crl_warning })
    }
}
