//! The builder that validates a node's settings, assembles its parts, and starts an [`Endpoint`].

use alloc::string::String;
use alloc::vec::Vec;
use core::net::SocketAddr;
use core::time::Duration;

use rumormill_contract::record::Codec;
use rumormill_contract::trace::Title;
use rumormill_contract::util::text::printable;
use rumormill_contract::wire::{Label, Wire};
use rumormill_contract::{Bias, Durable, Peer, Protocol, SocketPeer};
use rumormill_protocols::driver::session::Parameters;
use rumormill_protocols::driver::{Datagrams, DriverConfig, DriverError, Host, Recording};
use rumormill_protocols::keys::{KeyRing, erasing_stack};
use rumormill_protocols::protocols::lifecycle::Trust;
use sha2::{Digest, Sha256};

use super::config::TICK;
pub use super::hosting::observer::{Observation, Observer};
use super::hosting::{Guard, ProtocolError, Registry, Storage};
use super::lifecycle::{Lifecycle, StoredMembers};
use super::map::{MapService, Snapshot};
use super::services::Services;
use super::services::broadcast::{Broadcast, Duplicates, History, Skipped};
use super::view::NodeView;
use super::{Config, ConfigError, Endpoint, MACHINE};
use crate::transport::Transport;

/// Collects the [`Config`], seeds, keys, storage and protocols of an [`Endpoint`]; see
/// [`Endpoint::builder`].
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct EndpointBuilder {
    config: Config,
    seeds: Vec<SocketAddr>,
    rng_seed: Option<u64>,
    trust: Trust,
    driver: DriverConfig,
    snapshot: Option<Snapshot>,
    predecessor: Option<Predecessor>,
    protocols: Registry,
    record_limit: Option<usize>,
}

/// The state that a new endpoint inherits when it replaces an earlier one. An endpoint is replaced
/// when the host loses its IP address.
#[derive(Clone, Debug)]
pub(super) struct Predecessor {
    pub(super) id: SocketPeer,
    pub(super) members: StoredMembers,
    pub(super) duplicates: Duplicates,
    pub(super) skipped: Skipped,
}

/// Why an endpoint was not started.
#[derive(Clone, PartialEq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// A setting is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The driver has rejected the settings, for example because they require keys and none were
    /// given.
    #[error(transparent)]
    Driver(#[from] DriverError),
    /// No node can have this identity.
    #[error("no node can be at {0}; give the address of one host, a port, and an epoch above 0")]
    Identity(SocketPeer),
    /// No node can be at the address of this seed.
    #[error("no seed can be at {0}; give the address of one host, and a port")]
    Seed(SocketAddr),
    /// A client has no seed.
    #[error("a client needs a seed; give the address of a member")]
    NoSeed,
    /// The stored map belongs to another cluster, which has this label.
    #[error(
        "the stored map belongs to the cluster \"{}\"; use that label or another data directory, \
         or set adopt_data_from to that label to start a separate cluster from a copy",
        printable(.0)
    )]
    OtherCluster(String),
    /// One of the application's own protocols cannot be hosted.
    #[error(transparent)]
    Protocol(#[from] ProtocolError),
}

impl EndpointBuilder {
    /// Replaces the default settings.
    pub fn config(self, config: Config) -> Self {
        Self { config, ..self }
    }

    /// Adds members to join through. A node without seeds founds a cluster.
    pub fn seeds(mut self, seeds: impl IntoIterator<Item = SocketAddr>) -> Self {
        self.seeds.extend(seeds);
        self
    }

    /// Lets a [client](Config::client) copy the member list of a seed even if it may be incomplete.
    /// An incomplete list is good enough for a search. However, a confirmed send will not wait for
    /// members that are missing from the list.
    pub fn trust_seeds(self) -> Self {
        Self { trust: Trust::Complete, ..self }
    }

    /// As [`trust_seeds`](Self::trust_seeds), even if the seed has not joined its cluster.
    pub fn trust_unjoined_seeds(self) -> Self {
        Self { trust: Trust::Any, ..self }
    }

    /// Encrypts all datagrams. This needs the feature `encryption`.
    pub fn keys(mut self, keys: KeyRing) -> Self {
        self.driver.keys = Some(keys);
        self
    }

    /// Makes the node durable. The node starts with the map and the members in `snapshot`, and
    /// [`Output::Commit`](crate::cluster::Output::Commit) has the changes to store.
    ///
    /// The snapshot also holds the epoch (the start time) of the previous run. If the new epoch is
    /// not greater, the node raises it; see [`Endpoint::id`].
    pub fn storage(self, snapshot: Snapshot) -> Self {
        Self { snapshot: Some(snapshot), ..self }
    }

    /// Lets the node replace `former`, which has stopped because its address is gone. The new node
    /// uses the members of `former` as further seeds, announces that `former` has left, and does
    /// not deliver the same messages again.
    pub fn successor_of(self, former: &Endpoint) -> Self {
        Self { predecessor: Some(former.to_predecessor()), ..self }
    }

    /// [Hosts](super::hosting) a protocol, with `protocol` as its initial state. Its neighbours are
    /// the live members that host the same name and version. Change the version whenever the
    /// protocol's messages change.
    pub fn protocol<X>(self, name: &str, version: u32, protocol: X) -> Self
    where
        X: Protocol<SocketPeer, Message: Wire>,
    {
        self.protocol_with(name, version, protocol, None)
    }

    /// As [`protocol`](Self::protocol), but the protocol recovers its state from the
    /// [storage](Self::protocol_storage). The stored record is looked up by name, whatever the
    /// version.
    pub fn durable_protocol<X>(self, name: &str, version: u32, protocol: X) -> Self
    where
        X: Durable<SocketPeer, Message: Wire>,
    {
        self.protocol_with(name, version, protocol, Some(Codec::of::<SocketPeer>()))
    }

    /// Hosts a protocol. If a `codec` is given, the node uses it to store and recover the
    /// protocol's state. Not part of the public API.
    #[doc(hidden)]
    pub fn protocol_with<X>(
        self,
        name: &str,
        version: u32,
        protocol: X,
        codec: Option<Codec<X>>,
    ) -> Self
    where
        X: Protocol<SocketPeer, Message: Wire>,
    {
        host_observed(self, name, version, protocol, codec, None)
    }

    /// Provides the stored states of durable protocols: for each name, the latest record that
    /// [`Output::ProtocolCommit`](crate::cluster::Output::ProtocolCommit) has yielded. Pass no records for a new node.
    pub fn protocol_storage(
        mut self,
        records: impl IntoIterator<Item = (String, Vec<u8>)>,
    ) -> Self {
        self.protocols.storage = Some(Storage::new(records.into_iter().collect()));
        self
    }

    /// Whether any of the added protocols is durable. Shared with the tokio adapter; not part of
    /// the public API.
    #[doc(hidden)]
    #[must_use]
    pub fn needs_protocol_storage(&self) -> bool {
        self.protocols.needs_storage
    }

    /// Sets the function that catches panics in hosted protocols. Shared with the tokio adapter;
    /// not part of the public API.
    #[doc(hidden)]
    pub fn guard_protocols(mut self, guard: Guard) -> Self {
        self.protocols.guard = guard;
        self
    }

    /// Records a trace of the node's state machines, with `about` as its description; see
    /// [`Endpoint::take_trace`].
    pub fn record(mut self, about: &str) -> Self {
        let title = Title { machine: MACHINE.into(), about: about.into() };
        self.driver.recording = Some(Recording::new(title));
        self
    }

    /// Ends the [recording](Self::record) at about this number of bytes. Default: 64 MiB.
    pub fn record_limit(self, bytes: usize) -> Self {
        Self { record_limit: Some(bytes), ..self }
    }

    /// Fixes the random choices of the protocols, for experiments. Each node needs a different
    /// value.
    pub fn rng_seed(self, seed: u64) -> Self {
        Self { rng_seed: Some(seed), ..self }
    }

    /// Drops outgoing datagrams with this probability, for experiments.
    pub fn inject_loss(mut self, probability: Bias) -> Self {
        self.driver.loss.probability = probability;
        self
    }

    /// Starts the node at the time `now`.
    ///
    /// `id` is the address at which others reach the node, plus an epoch. The epoch must grow at
    /// each restart, so use the milliseconds since 1970.
    ///
    /// `entropy` must be fresh bytes from a cryptographic generator. The node derives its session
    /// keys from it, and the id under which it writes to the map. Fill the array in place and
    /// overwrite it afterwards: anyone who has both the entropy and the cluster key can decrypt all
    /// sessions of this run.
    ///
    /// # A reused epoch
    /// The other members take the node's new messages for duplicates. The node detects this when a
    /// member reports more of its broadcasts or publications than this run has sent. It then
    /// [warns](super::Warning::EpochReused), stays not ready, and refuses broadcasts, publications,
    /// queries, calls and writes. Leave, and restart it with a greater epoch.
    ///
    /// Do not rely on that detection. Messages can be lost without a warning if the earlier run
    /// neither broadcast nor published, or if the members have forgotten its messages. That can also
    /// happen if the new run has sent as much as the earlier one before a member reports it.
    ///
    /// # Reused entropy
    /// Two nodes with equal entropy cannot complete a handshake with each other. The node cannot
    /// detect the entropy of an earlier run. Such entropy breaks the encryption, and together with a
    /// reused epoch it also loses writes to the map.
    ///
    /// # Errors
    /// If a setting or an address is invalid.
    pub fn start(
        mut self,
        id: SocketPeer,
        entropy: &[u8; 32],
        now: Duration,
    ) -> Result<Endpoint, StartError> {
        let Self { config, seeds, snapshot, predecessor, .. } = &mut self;
        let seed_ids = || seeds.iter().copied().map(SocketPeer::contact);
        if id.names_no_process() {
            return Err(StartError::Identity(id));
        } else if let Some(seed) = seed_ids().find(SocketPeer::is_nowhere) {
            return Err(StartError::Seed(seed.address()));
        } else if config.client && seeds.is_empty() {
            return Err(StartError::NoSeed);
        }
        snapshot.as_ref().map_or(Ok(()), |it| check_cluster(it, config))?;
        *snapshot = snapshot.take().map(|it| it.adopt_from(config.adopt_data_from.as_deref()));
        let members =
            predecessor.as_ref().map(|it| &it.members).or(snapshot.as_ref().map(|it| &it.members));
        let mut members = members.cloned().unwrap_or_default();
        let foreign = members.foreign_data(id, &config.name).filter(|_| predecessor.is_none());
        if foreign.is_some() {
            members.forget_others();
        }
        let is_contradictory = snapshot.is_some() && config.scheduler.is_some();
        let warnings = [foreign, is_contradictory.then_some(super::Warning::StorageUnderScheduler)];
        let system_time = Duration::from_millis(id.epoch().0);
        let id = members.successor(id, &config.name);
        let request = members.start((id, &config.name), seed_ids().collect());
        // The endpoint stays inside the `Result`, since each move leaves a copy of it on the stack.
        let mut assembled = self.assemble(id, entropy, now, system_time);
        if let Ok(endpoint) = &mut assembled {
            endpoint.start(request, warnings.into_iter().flatten());
        }
        assembled
    }

    /// Creates the parts of the node, which has not yet taken a step.
    ///
    /// This is never inlined, so that its temporaries leave a microcontroller's small stack before
    /// the node runs.
    #[inline(never)]
    fn assemble(
        self,
        id: SocketPeer,
        entropy: &[u8; 32],
        now: Duration,
        system_time: Duration,
    ) -> Result<Endpoint, StartError> {
        let Self {
            config,
            seeds,
            rng_seed,
            trust,
            driver,
            snapshot,
            predecessor,
            protocols,
            record_limit,
        } = self;
        let mut node = config.node_with(
            config.announced_profile()?,
            config.streams_on_paths(),
            id,
            seeds.into_iter().map(SocketPeer::contact),
        );
        // A trace shows each delivered message as a notice of its own, unless memory is short.
        node.protocol.delivery.streams.delivers_batches =
            driver.recording.is_none() || config.budget().is_limited();
        // The protocols' random choices may reveal these 64 bits of the entropy. The other 192 bits
        // remain secret.
        let drawn = u64::from_le_bytes(*entropy.first_chunk().expect("it is longer"));
        let rng_seed = rng_seed.unwrap_or(drawn);
        let mut driver = driver;
        driver.label = Label::new(&config.label).map_err(ConfigError::from)?;
        driver.tick = TICK;
        driver.max_datagram = config.max_datagram;
        driver.rng_seed = rng_seed;
        driver.loss.seed = rng_seed.rotate_left(32);
        driver.parameters = Some(Parameters {
            max_datagram: config.max_datagram as u16,
            overlay: config.overlay.is_some(),
            adapts: config.client,
        });
        driver.advertised = (!config.client).then(|| id.address());
        driver.encryption = config.encryption;
        if let (Some(recording), Some(limit)) = (&mut driver.recording, record_limit) {
            recording.limit = limit;
        }
        driver.budget = config.budget();
        driver.forward_secrecy = config.forward_secrecy;
        let mut transport = Transport::new(
            Datagrams::new(&driver, id, entropy)?,
            config.max_datagram,
            &config.label,
            config.budget(),
            rng_seed.rotate_left(24),
        );
        if config.discovers_mtu() {
            transport.discover_mtu();
        }
        let mut host = Host::new(TICK, rng_seed);
        host.record(driver.recording.as_ref(), &node);
        let skipped = predecessor.as_ref().map(|it| it.skipped.clone());
        let (former_id, duplicates) = predecessor.map(|it| (it.id, it.duplicates)).unzip();
        let writer = erasing_stack(|| writer(id, entropy));
        let map = MapService::new(&config, writer, snapshot, rng_seed.rotate_left(56));
        let mut view = NodeView::new(config, node, now);
        view.set_system_time(system_time);
        let lifecycle = Lifecycle::new(&view, trust, former_id, rng_seed.rotate_left(8));
        let history = History::new(&view, skipped, rng_seed.rotate_left(40));
        let broadcast = Broadcast::new(
            &view,
            duplicates.unwrap_or_default(),
            history,
            rng_seed.rotate_left(16),
        );
        let hosting = protocols.start(&view, rng_seed)?;
        let services = Services::new(&view, broadcast, map, hosting, rng_seed.rotate_left(52));
        Ok(Endpoint::new(view, host, lifecycle, transport, services))
    }
}

/// Checks that a stored map belongs to the node's cluster, or to the cluster whose data it adopts.
pub fn check_cluster(snapshot: &Snapshot, config: &Config) -> Result<(), StartError> {
    match &snapshot.label {
        Some(label) if *label != config.label && snapshot.label != config.adopt_data_from => {
            Err(StartError::OtherCluster(label.clone()))
        }
        _ => Ok(()),
    }
}

/// Adds a hosted protocol to `builder`, and reports each step of the protocol to `observer`.
pub fn host_observed<X>(
    mut builder: EndpointBuilder,
    name: &str,
    version: u32,
    protocol: X,
    codec: Option<Codec<X>>,
    observer: Option<Observer<X>>,
) -> EndpointBuilder
where
    X: Protocol<SocketPeer, Message: Wire>,
{
    builder.protocols.add(name, version, protocol, codec, observer);
    builder
}

/// Derives the writer id under which this run writes to the map. Other nodes see the id, so the
/// entropy is hashed.
fn writer(id: SocketPeer, entropy: &[u8; 32]) -> u128 {
    let id = postcard::to_allocvec(&id).expect("its length is known");
    let hash =
        Sha256::new().chain_update("rumormill writer").chain_update(id).chain_update(entropy);
    u128::from_be_bytes(*hash.finalize().first_chunk().expect("it is longer"))
}
