//! Checks a builder, opens the node's files and its socket, and spawns its tasks.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_core::cluster::StartError;
use tokio::task::spawn_blocking;

use super::ClusterBuilder;
use super::addresses::ANYWHERE;
use super::settings::SettingsError;
use crate::cluster::keys::KeyStore;
use crate::cluster::shared::Shared;
use crate::cluster::task::Task;
use crate::cluster::{Cluster, JoinError, Transport, moving, testing};
use crate::net::bind::{bind_error, is_on_network};
use crate::net::network::{Network, Socket};
use crate::net::tcp::{Security, Tcp};
use crate::runtime::Runtime;
use crate::storage::data_dir::Store;
use crate::{KeyFileError, KeyRing, read_key_file};

impl ClusterBuilder {
    pub(super) async fn runtime(&self) -> Result<Runtime, JoinError> {
        let wants_thread = self.wants_thread && matches!(self.network, Network::System);
        Runtime::new(wants_thread).await.map_err(JoinError::Thread)
    }

    /// The checks of [`validate`](Self::validate), for a builder whose settings are applied.
    pub(super) fn check(&self) -> Result<(), JoinError> {
        self.effective_config().validate().map_err(StartError::from)?;
        if self.socket.is_some() && self.effective_transport() == Transport::Tcp {
            return Err(JoinError::SocketWithTcp);
        }
        if self.socket.as_ref().is_some_and(|it| it.address().port() == 0) {
            return Err(JoinError::SocketWithoutPort);
        }
        self.parsed_seeds()?;
        let advertise = self.parsed_advertise()?;
        let Some(bind) = self.parsed_bind()? else { return Ok(()) };
        self.check_addresses(&advertise, bind)?;
        self.check_choices(bind)
    }

    /// Refuses a node that other hosts can reach, unless the user has made the choices that have no safe default.
    fn check_choices(&self, bind: SocketAddr) -> Result<(), JoinError> {
        if !matches!(self.network, Network::System) || !is_on_network(bind) {
            return Ok(());
        }
        let is_protected = self.has_key() || self.has_tls() || self.socket.is_some();
        if !is_protected && !self.is_insecure {
            return Err(JoinError::NoKey(bind.ip()));
        }
        let needs_data_dir =
            self.settings.as_ref().is_some_and(|it| it.needs_data_dir(&self.effective_config()));
        if needs_data_dir && self.data_dir.is_none() {
            return Err(SettingsError::NoDataDir.into());
        }
        Ok(())
    }

    /// Opens the storage and the socket, and spawns the node's tasks. With `resolves_first`, it
    /// fails unless a seed has an address.
    pub(super) async fn launch(
        &self,
        runtime: &Runtime,
        resolves_first: bool,
    ) -> Result<Cluster, JoinError> {
        self.check()?;
        let mut endpoint = self.endpoint.clone().config(self.effective_config());
        if let Some(keys) = self.read_keys().await? {
            endpoint = endpoint.keys(keys);
        }
        let security = self.load_security().await?;

        let mut resolver = self.resolver()?;
        let advertise = self.resolved_advertise().await?;
        let (mut bind, ip) = self.locate(&advertise, &mut resolver, resolves_first).await?;
        // Check before the data directory is created, so that a refused start leaves nothing behind.
        self.check_choices(bind)?;

        let mut data = None;
        if let Some(directory) = self.data_dir.clone() {
            let (store, loaded) = Store::open(directory, endpoint, &self.network).await?;
            endpoint = loaded;
            data = Some(store);
        }

        if let Network::Memory(_) = self.network {
            // The in-memory network has no NAT, so the node must bind the address that it
            // advertises.
            bind = advertise.with(ip, bind.port());
        }
        let mut socket = self.open(bind, security, |port| advertise.with(ip, port)).await?;

        let (epoch, entropy) = self.network.new_epoch(socket.address());
        let address = match &socket {
            Socket::Tcp(tcp) => tcp.advertised(),
            _ => advertise.with(ip, socket.address().port()),
        };
        let id = SocketPeer::new(address, epoch);
        let endpoint = endpoint.seeds(resolver.addresses(Some(bind)));
        let mut endpoint = endpoint.start(id, &entropy, Duration::ZERO)?;
        if advertise.fixed(bind).is_some() && id.address() != socket.address() {
            endpoint.check_address(Duration::ZERO);
        }
        socket.prepare(id.address(), endpoint.key_ring().is_some());
        let given = self.parsed_bind()?.unwrap_or(ANYWHERE);
        let choice = advertise.fixed(given).is_none().then_some((advertise, given));
        let shared = Shared::new(endpoint, &socket, choice, self.network.clone(), runtime.clone());
        moving::watch(&shared);
        #[cfg(feature = "tls")]
        crate::cluster::certificate::watch(&shared);
        resolver.follow(&shared);
        shared.update(|state, now| state.endpoint.handle_timeout(now));
        let store = KeyStore::spawn(&shared, self.key_file.clone(), self.store_keys.clone());
        shared.spawn(
            Task::new(Arc::clone(&shared), socket, Arc::clone(&self.catalogue), store).run(data),
        );
        let cluster = Cluster::new(shared);
        testing::leave_on_termination(&cluster);
        Ok(cluster)
    }

    async fn open(
        &self,
        bind: SocketAddr,
        security: Security,
        advertise: impl FnOnce(u16) -> SocketAddr,
    ) -> Result<Socket, JoinError> {
        let bound = match (&self.network, self.effective_transport(), &self.socket) {
            (Network::System, _, Some(socket)) => {
                Ok(Socket::Custom(Box::new(socket.lend().ok_or(JoinError::SocketInUse)?)))
            }
            (Network::System, Transport::Tcp, None) => {
                let tcp = Tcp::bind(bind, advertise, &self.config, security);
                tcp.map(Box::new).map(Socket::Tcp)
            }
            _ => self.network.bind(bind).await,
        };
        Ok(bound.map_err(|error| bind_error(bind, error))?)
    }

    async fn read_keys(&self) -> Result<Option<KeyRing>, KeyFileError> {
        let (None, Some(path)) = (&self.keys, &self.key_file) else { return Ok(self.keys.clone()) };
        let file = path.clone();
        let path = path.clone();
        let read = spawn_blocking(move || read_key_file(&file)).await;
        read.map_err(|error| KeyFileError::Unreadable { path, source: error.into() })?.map(Some)
    }

    /// The certificates of [`tls`](Self::tls), or else those that the settings name.
    #[cfg(feature = "tls")]
    async fn load_security(&self) -> Result<Security, SettingsError> {
        use crate::cluster::tls::{Tls, TlsError};

        let Some(files) = self.tls_files()? else { return Ok(self.security.clone()) };
        let loaded = spawn_blocking(move || Tls::load(files)).await;
        let loaded = loaded.unwrap_or_else(|error| Err(TlsError::Thread(error.into())));
        loaded.map(Security::Tls).map_err(SettingsError::Certificates)
    }

    #[cfg(not(feature = "tls"))]
    async fn load_security(&self) -> Result<Security, SettingsError> {
        Ok(self.security.clone())
    }
}
