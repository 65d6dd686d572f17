//! A cluster node for applications on tokio: [`Cluster`] adds sockets, DNS, the key file and the data directory to an
//! [`Endpoint`].

mod advice;
mod builder;
#[cfg(feature = "tls")]
mod certificate;
mod cork;
mod diagnostics;
mod events;
mod gathering;
pub mod gauges;
mod handlers;
pub mod hosting;
mod join_error;
mod keys;
mod lines;
pub mod map;
pub mod members;
mod moving;
pub mod placement;
pub mod queries;
pub mod reachability;
mod requirement;
mod resolver;
mod search;
mod sending;
pub(crate) mod shared;
mod spawning;
mod stream;
mod subscribers;
mod task;
pub mod testing;
pub mod topics;
mod transport;
mod waiters;

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_core::cluster::endpoint::adapter::Adapter;

pub use self::resolver::SeedProblem;
pub use crate::net::addresses::AddressError;
pub use crate::net::advertise::{AdvertiseError, AdvertisedNameError};
pub use crate::net::custom::DatagramSocket;
pub use crate::net::found::SeedFault;
pub use crate::net::memory::MemoryNetwork;
pub use crate::net::seed::{InvalidSeed, Seed};
pub use builder::settings::{Settings, SettingsError};
pub use builder::{ClusterBuilder, settings};
pub use diagnostics::Diagnostics;
pub use events::Events;
pub use join_error::JoinError;
pub use keys::RotateKey;
pub use rumormill_core::cluster::{
    Aggregate, All, Config, ConfigError, ConfirmationCounts, Encryption, Endpoint, EndpointBuilder,
    Event, EventQueue, ForgetError, ForgetRule, ForwardSecrecy, Histogram, Hit, KeyList, KeyUsage,
    LeaveError, Limits, Links, Live, MACHINE, MAX_MESSAGE, Member, MemberState, Metrics, NextKey,
    NotReady, Outcome, Output, OverlayConfig, PathStats, Preset, RecentMessage, Recipients,
    Requirement, RotateOptions, Rotation, RotationError, Scheduler, SearchId, SendError,
    ServiceError, Size, Stale, StartError, Uncertainty, Unconfirmed, Unflushed, Unmet, Warning,
    tag,
};
pub use search::Search;
pub use sending::{ConfirmedSend, Unsent};
use shared::Shared;
pub use transport::Transport;

pub use crate::net::tcp::Connections;
#[cfg(feature = "tls")]
pub use crate::net::tls;

/// The flush timeout of [`Cluster::leave`]: twice the default stall timeout.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(10);

/// A running node. Clones share it; when the last one is dropped, the node [leaves](Self::leave) in the background,
/// provided that the runtime lives long enough.
///
/// Most programs need only these ten methods:
///
/// | method | use it to |
/// |---|---|
/// | [`builder`](Self::builder) | configure a node, and join a cluster |
/// | [`readiness`](Self::readiness) | answer a readiness probe |
/// | [`member_state`](Self::member_state) | publish this node's state, and follow the live members with theirs |
/// | [`events`](Self::events) | receive messages, membership changes and warnings |
/// | [`broadcast`](Self::broadcast) | send a message to all members |
/// | [`send`](Self::send) | do the same, and learn who has the message |
/// | [`map`](Self::map) | read, write and watch shared state |
/// | [`publish`](Self::publish) | send a message to the subscribers of a topic |
/// | [`subscribe`](Self::subscribe) | receive the messages of a topic |
/// | [`leave`](Self::leave) | shut down without being taken for crashed |
///
/// The other methods form these groups:
///
/// | group | begin with |
/// |---|---|
/// | the member list | [`members`](Self::members), [`watch_members`](Self::watch_members), [`local_member`](Self::local_member) |
/// | background work | [`spawn`](Self::spawn), [`now`](Self::now) |
/// | calls between members | [`query`](Self::query), [`call`](Self::call), [`respond`](Self::respond) |
/// | further services | [`placement`](Self::placement), [`gauge`](Self::gauge), [`search`](Self::search), [`protocol`](Self::protocol) |
/// | this node's identity and settings | [`address`](Self::address), [`config`](Self::config), [`set_tag`](Self::set_tag), [`set_seeds`](Self::set_seeds) |
/// | failures and partitions | [`freshness`](Self::freshness), [`forget`](Self::forget) |
/// | encryption | [`rotate_key`](Self::rotate_key), [`set_encryption`](Self::set_encryption) |
/// | monitoring | [`metrics`](Self::metrics), [`observe`](Self::observe), [`reachability`](Self::reachability), [`diagnostics`](Self::diagnostics) |
/// | other ways to stop | [`leave_within`](Self::leave_within), [`abort`](Self::abort), [`closed`](Self::closed) |
///
/// All methods are cancel safe. The synchronous ones read local state, and work after the node has stopped, too.
///
/// In the crate `rumormill`, this needs the feature `node`.
#[derive(Clone)]
pub struct Cluster {
    shared: Arc<Shared>,
    _owner: Option<Arc<Owner>>,
}

/// Makes the node leave when the last handle is dropped.
struct Owner(Arc<Shared>);

impl Cluster {
    /// Returns a builder with the default [`Config`], no seeds and no key.
    pub fn builder() -> ClusterBuilder {
        ClusterBuilder::default()
    }

    fn new(shared: Arc<Shared>) -> Self {
        Self { _owner: Some(Arc::new(Owner(Arc::clone(&shared)))), shared }
    }

    /// A handle that does not keep the node running, for background tasks. Its clones are weak,
    /// too.
    #[must_use]
    pub fn weak_clone(&self) -> Self {
        Self { shared: Arc::clone(&self.shared), _owner: None }
    }

    /// The identity of this node: its advertised address, and its *epoch*, a number that grows with each restart.
    #[must_use]
    pub fn id(&self) -> SocketPeer {
        self.shared.id
    }

    /// The address at which other nodes reach this one. It can be their seed.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.id().address()
    }

    /// The address to which the socket is bound.
    #[must_use]
    pub fn local_address(&self) -> SocketAddr {
        self.shared.local_address
    }

    /// The node's clock, as the time since 1970. The [timestamps](map::Item::timestamp) of this node's writes are on
    /// this clock, which is simulated on a [`MemoryNetwork`].
    #[must_use]
    pub fn now(&self) -> Duration {
        self.shared.network.system_time(self.local_address())
    }

    /// The settings in effect.
    #[must_use]
    pub fn config(&self) -> Config {
        self.shared.lock().endpoint.config().clone()
    }

    /// Whether the node uses TLS, or encrypts the sessions that it initiates. This is already
    /// `true` with [`Prefer`](Encryption::Prefer). In that mode, however, peers without a key still
    /// get plaintext answers.
    #[must_use]
    pub fn is_encrypted(&self) -> bool {
        self.shared.security.is_encrypted() || self.shared.lock().endpoint.is_encrypted()
    }

    /// Moves on to another stage of [encryption](Config::encryption). A node that requires [forward
    /// secrecy](Config::forward_secrecy) always stays at the final stage.
    pub fn set_encryption(&self, stage: Encryption) {
        self.shared.update(|state, now| state.endpoint.set_encryption(now, stage));
    }

    /// The member list, including this node and members that have recently failed or left; see
    /// [`Member::is_live`]. In overlay mode, a node knows only some of the members, and this
    /// returns that partial view.
    ///
    /// For some seconds after a partition, a live member may lack its name and tags; see [`Member::is_described`].
    #[must_use]
    pub fn members(&self) -> Vec<Member> {
        self.shared.lock().endpoint.members()
    }

    /// This node as a member. In overlay mode, no member has a name or tags.
    #[must_use]
    pub fn local_member(&self) -> Member {
        self.shared.lock().endpoint.local_member()
    }

    /// Looks up a member by its identity, for example one that a confirmation reports as silent.
    #[must_use]
    pub fn member(&self, id: SocketPeer) -> Option<Member> {
        self.shared.lock().endpoint.member(id)
    }

    /// Marks the failed members with this name, address or identity as left, on all reachable
    /// nodes, and returns them.
    ///
    /// A matching member that had already left is not returned. Key rotations stop waiting for
    /// every matching member, whether it is returned or not. A member that is still running rejoins
    /// by itself.
    ///
    /// Forgetting does not lower the [expected size](Config::expected_size) for confirmations. Each
    /// node keeps its own record of [absent](Diagnostics::absent_members) members, so repeat the
    /// call on a node that has missed it.
    ///
    /// # Errors
    /// If there is no such member, or only a live one.
    pub fn forget(&self, member: impl Into<queries::Callee>) -> Result<Vec<Member>, ForgetError> {
        self.shared.update(|state, now| state.endpoint.forget(now, member))
    }

    /// [Forgets](Self::forget) all failed members, and returns them.
    ///
    /// # Errors
    /// If the node sees no majority, unless `force` is set; see [`Endpoint::forget_failed`].
    pub fn forget_failed(&self, force: bool) -> Result<Vec<Member>, ForgetError> {
        self.shared.update(|state, now| state.endpoint.forget_failed(now, force))
    }

    /// The smoothed round-trip time to a member, from acknowledgements and probes. `None` before
    /// the first sample.
    #[must_use]
    pub fn rtt(&self, id: SocketPeer) -> Option<Duration> {
        self.shared.lock().endpoint.rtt(id)
    }

    /// The round trip, congestion window and counters of the path to a peer. `None` if the node has
    /// no path to that peer.
    #[must_use]
    pub fn path_stats(&self, id: SocketPeer) -> Option<PathStats> {
        self.shared.lock().endpoint.path_stats(id)
    }

    /// The size of the cluster. In overlay mode, where a node knows only some of the members, this is `None` until the
    /// node has its first estimate.
    #[must_use]
    pub fn size(&self) -> Option<Size> {
        self.shared.lock().endpoint.size()
    }

    /// Starts an estimate of the size by random walks. [`Event::SizeSampled`] follows.
    pub fn sample_size(&self) {
        self.shared.update(|state, now| state.endpoint.sample_size(now));
    }

    /// The aggregate of the members' [values](Config::value). In overlay mode, this is `None` until the node has its
    /// first estimate.
    #[must_use]
    pub fn aggregate(&self) -> Option<Aggregate> {
        self.shared.lock().endpoint.aggregate()
    }

    /// The current counters.
    #[must_use]
    pub fn metrics(&self) -> Metrics {
        let state = self.shared.lock();
        let mut metrics = state.endpoint.metrics();
        metrics.confirmations.refused = state.refused_confirmations;
        metrics
    }

    /// Whether the node has joined, has copied the map, and still reaches its cluster: the answer
    /// to a readiness probe. A rolling update that waits for it loses no keys.
    ///
    /// The node waits for the map only while a copy can come. A client and a replica without
    /// capacity for the map do not wait. A node below a majority of the [expected
    /// size](Config::expected_size) waits only for what its neighbours have.
    ///
    /// A node that is alone is ready if it has no seeds, or if all other members have left.
    /// [`ClusterBuilder::join`] says how long such a founder waits first.
    ///
    /// A node stops being ready in these cases, among others:
    ///
    /// - All other members have failed.
    /// - No member has replied for 16 probe intervals, and for at least 5 s.
    /// - The process was paused for that long, and has not refreshed its member list yet.
    /// - The other members cannot reach its advertised address. An overlay only logs that.
    /// - Its own TLS certificate is revoked or has expired.
    ///
    /// A ready node can still be [stale](Self::freshness), for example on the smaller side of a
    /// partition.
    ///
    /// # Errors
    /// The reason why it is not ready.
    pub fn readiness(&self) -> Result<(), NotReady> {
        self.shared.lock_current().endpoint.readiness()
    }

    /// Waits until the node is [ready](Self::readiness).
    ///
    /// # Errors
    /// If the node has left, a setting differs from that of every seed, or a required protocol has stopped.
    pub async fn ready(&self) -> Result<(), NotReady> {
        self.until_ready(Endpoint::readiness).await
    }

    /// As [`ready`](Self::ready), for callers that do not use the map. Not part of the public API.
    #[doc(hidden)]
    pub async fn ready_without_map(&self) -> Result<(), NotReady> {
        self.until_ready(Endpoint::readiness_without_map).await
    }

    async fn until_ready(
        &self,
        readiness: fn(&Endpoint) -> Result<(), NotReady>,
    ) -> Result<(), NotReady> {
        let is_final = |it: &_| {
            matches!(
                it,
                Ok(()) | Err(NotReady::Closed | NotReady::Mismatch(..) | NotReady::ProtocolStopped)
            )
        };
        self.shared.detect_pause(&mut self.shared.lock());
        self.shared.wait(|state, _| Some(readiness(&state.endpoint)).filter(is_final)).await
    }

    /// Checks whether the [member list](Self::members) is fresh, as far as the node can tell.
    /// Key owners and query recipients are derived from this list. The map has [its own
    /// check](map::Map::freshness), which includes this one.
    ///
    /// `Ok` means that the node knows of no problem. [`Stale`] has the causes, and says what a node
    /// cannot know.
    ///
    /// # Errors
    /// The reason why the node's answers may be stale.
    pub fn freshness(&self) -> Result<(), Stale> {
        self.shared.lock_current().endpoint.freshness()
    }

    /// Waits until the [freshness](Self::freshness) differs from `known`, and returns it. Returns `None` once the node
    /// has stopped.
    pub async fn freshness_changed(&self, known: Result<(), Stale>) -> Option<Result<(), Stale>> {
        self.shared.detect_pause(&mut self.shared.lock());
        let changed = self.shared.wait(|state, _| match state.endpoint.freshness() {
            _ if state.is_closed() => Some(None),
            freshness => (freshness != known).then_some(Some(freshness)),
        });
        changed.await
    }

    /// Replaces the name, the tags and the value of this node, and announces them.
    ///
    /// # Errors
    /// If they are invalid. Nothing changes then.
    pub fn set_metadata(
        &self,
        name: String,
        tags: BTreeMap<String, String>,
        value: f64,
    ) -> Result<(), ConfigError> {
        self.shared.update(|state, now| state.endpoint.set_metadata(now, name, tags, value))
    }

    /// Sets one tag of this node, and announces it.
    ///
    /// # Errors
    /// If it is invalid, or the tags become too long. Nothing changes then.
    pub fn set_tag(&self, key: &str, text: &str) -> Result<(), ConfigError> {
        self.shared.update(|state, now| {
            let Config { name, mut tags, value, .. } = state.endpoint.config().clone();
            tags.insert(key.into(), text.into());
            state.endpoint.set_metadata(now, name, tags, value)
        })
    }

    /// Removes one tag of this node, and announces that. Returns its value.
    pub fn remove_tag(&self, key: &str) -> Option<String> {
        self.shared.update(|state, now| {
            let Config { name, mut tags, value, .. } = state.endpoint.config().clone();
            let text = tags.remove(key)?;
            state.endpoint.set_metadata(now, name, tags, value).expect("the rest was valid");
            Some(text)
        })
    }

    /// Replaces the seeds. Each is written as for [`ClusterBuilder::seed`].
    ///
    /// # Errors
    /// If a seed is [malformed](JoinError::InvalidSeed), or the socket [cannot reach](JoinError::Address) its address.
    /// Nothing changes then.
    pub fn set_seeds(&self, seeds: impl IntoIterator<Item: ToString>) -> Result<(), JoinError> {
        let port = self.shared.lock().seeds.default_port;
        let seeds = builder::parse_seeds(seeds, port)?;
        seeds.iter().try_for_each(|seed| seed.check(self.local_address()))?;
        resolver::Resolver::new(seeds, port, self.shared.network.clone()).follow(&self.shared);
        Ok(())
    }

    /// Ends the [recording](ClusterBuilder::record), and returns a trace for `rumormill replay` and
    /// [`replay_protocol`](rumormill_contract::trace::replay_protocol). It contains messages and the map in plain text, and no key.
    #[must_use]
    pub fn take_trace(&self) -> Option<Vec<u8>> {
        self.shared.lock().endpoint.take_trace()
    }

    /// Leaves the cluster gracefully, and stops the node for all clones. Call it before the program
    /// exits. Once polled, the departure goes on even if the future is dropped.
    ///
    /// The node first *flushes*, for up to ten seconds. It waits for the live members to
    /// acknowledge its broadcasts, writes and publications, and
    /// [drains](placement::Placement::drain) its shards. It also waits for a member that is copying
    /// its map, and for running query handlers. A handler that awaited this call would thus wait
    /// for itself, so it should spawn the call instead.
    ///
    /// The node then announces its departure to every live member, which takes up to 2 s more. A
    /// member that is cut off for all that time learns of the departure by gossip, or declares the
    /// node failed.
    ///
    /// # When it takes longer
    ///
    /// In three cases, the flush goes on beyond the ten seconds. For a firm deadline, use
    /// [`leave_within`](Self::leave_within).
    ///
    /// | the node waits while | it gives up |
    /// |---|---|
    /// | shards are moving | after 30 s without progress, or after 30 probe intervals if that is longer |
    /// | a [lagging](Config::lag_allowance) subscriber reads its publications | when the subscriber stops answering, or has acknowledged nothing for two minutes |
    /// | another replica of the map lacks writes, and no complete replica has all that this one has | when those members fail, when no member has fetched from it for two minutes, or after an hour |
    ///
    /// Give the process a grace period that covers these waits. Kubernetes' default of 30 s is too
    /// short if the new owner of a shard is unreachable. If the process is killed first, a lagging
    /// subscriber loses the buffered messages without a reported gap.
    ///
    /// # Shards
    ///
    /// Your functions can make calls and queries until the last shard has stopped. The node then
    /// redirects calls to the new holders for one probe interval.
    ///
    /// Progress is a transfer that advances, or a successful `start`, `merge` or `stop`. Calls,
    /// errors and repeated attempts to move one shard are no progress. When the node gives up, it
    /// cancels the functions that hang. Shards that no member takes are [stopped as their last
    /// holder](placement::ShardState::stop_as_last_holder).
    ///
    /// # The map
    ///
    /// The node does not wait for a member that has been declared failed. It waits for a silent
    /// member only briefly, unless there have been bulk writes recently. A node that knows no
    /// other live member leaves at once, and its keys remain only in its [data
    /// directory](ClusterBuilder::data_dir). If the last changes could not be stored there, the
    /// map's [status](map::Map::status) has a `store_error` afterwards.
    ///
    /// # Errors
    /// The messages, writes, publications and shards that may be lost. The node has stopped
    /// nevertheless. The call succeeds if all of this holds:
    ///
    /// - Every live member has received the node's messages, or has reported them as missed.
    ///   Members that joined after the last message do not count. In an overlay, only the node's
    ///   children in its broadcast tree count. If the node never joined, no acknowledgement counts.
    /// - Another member has the node's writes, or its own disk. No member still needs its replica.
    /// - The subscribers have its publications.
    /// - Other members have taken its shards.
    ///
    /// It is no error to be the last member with its messages and writes, or the last participant
    /// of a placement whose shards have stopped in good order. [`unflushed`](Self::unflushed) has
    /// the details in any case.
    pub async fn leave(&self) -> Result<(), LeaveError> {
        self.drain_and_leave(FLUSH_TIMEOUT).await
    }

    /// As [`leave`](Self::leave), with another timeout in place of the ten seconds. Announcing the
    /// departure can take 2 s beyond the timeout.
    ///
    /// # Errors
    /// All that may be lost.
    pub async fn drain_and_leave(&self, timeout: Duration) -> Result<(), LeaveError> {
        self.shared.update(|state, now| state.endpoint.leave(now, timeout));
        self.closed().await;
        self.shared.lock().endpoint.flushed()
    }

    /// As [`leave`](Self::leave), with a firm timeout. The flush and the announcement end on time.
    /// The call may follow `leave`, for example at a second Ctrl-C. **Shards that have not moved by
    /// then are lost, unless the application stores them.**
    ///
    /// - Handovers go on until the deadline, at which functions that hang are cancelled.
    /// - The shards that have not begun to move are [stopped as their last
    ///   holder](placement::ShardState::stop_as_last_holder) in the last fifth of `timeout`, or in
    ///   the last 5 s if that is shorter.
    /// - About 2 s before the deadline, the node sends its buffered publications even to a
    ///   subscriber that has paused them, unless that subscriber has a memory limit.
    ///
    /// # Errors
    /// All that may be lost.
    pub async fn leave_within(&self, timeout: Duration) -> Result<(), LeaveError> {
        self.shared.update(|state, now| state.endpoint.leave_within(now, timeout));
        self.closed().await;
        self.shared.lock().endpoint.flushed()
    }

    /// After [`leave`](Self::leave): all that remained unconfirmed, even if it was no error.
    #[must_use]
    pub fn unflushed(&self) -> Option<Unflushed> {
        self.shared.lock().endpoint.unflushed()
    }

    /// Stops the node as a crash would: it flushes and announces nothing.
    pub async fn abort(&self) {
        self.shared.update(|state, _| state.endpoint.abort());
        self.closed().await;
    }

    /// Waits until the node has stopped, and has released its socket and its data directory. The future does not keep
    /// the node running.
    pub fn closed(&self) -> impl Future<Output = ()> + Send + use<> {
        self.shared.closed()
    }
}

impl Drop for Owner {
    fn drop(&mut self) {
        self.0.update(|state, now| state.endpoint.leave(now, FLUSH_TIMEOUT));
    }
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cluster").field("id", &self.id()).finish_non_exhaustive()
    }
}
