//! A complete cluster node: membership, reliable broadcast, confirmations, search, a replicated [`map`], [`topics`],
//! [`queries`], [`gauges`] and [`placement`]. It can [host](hosting) protocols of the application, too.
//!
//! [`Endpoint`] is the node without I/O. With the feature `node`, `Cluster` runs it on tokio or on any other executor,
//! over UDP, TCP or an in-memory network. `Cluster` adds only I/O: sockets, DNS, the key file and the data directory.
//! Tests can run endpoints on a simulated [`network`].
//!
//! ```no_run
//! use rumormill::cluster::{Cluster, Event, Recipients};
//!
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! let cluster = Cluster::builder().name("web-1").key_file("group.key").seed("seed.example:7101").join().await?;
//! let mut events = cluster.events();
//! let outcome = cluster.send("invalidate cache v42").confirmed_by(Recipients::tag("role", "db")).await?;
//! println!("{}", outcome.reach());
//! while let Some(event) = events.next().await {
//!     if let Event::Message { from, payload, .. } = event {
//!         println!("{}: {payload:?}", from.name());
//!     }
//! }
//! # Ok(())
//! # }
//! ```

pub use rumormill_contract::MAX_MEMBERS;
pub use rumormill_core::cluster::{
    Aggregate, All, Config, ConfigError, ConfirmationCounts, Encryption, Endpoint, EndpointBuilder,
    EndpointDiagnostics, Event, ForgetError, ForgetRule, ForwardSecrecy, Histogram, Hit, KeyList,
    KeyUsage, LeaveError, Links, Live, MAX_MESSAGE, Member, MemberState, Metrics, NextKey,
    NotReady, Outcome, Output, OverlayConfig, PathStats, Preset, RecentMessage, Recipients,
    Requirement, RotateOptions, Rotation, RotationError, Scheduler, SearchId, SendError,
    ServiceError, Size, Stale, StartError, Uncertainty, Unconfirmed, Unflushed, Unmet, Warning,
    tag,
};
#[cfg(not(feature = "node"))]
pub use rumormill_core::cluster::{gauges, hosting, map, placement, queries, reachability, topics};
pub use rumormill_protocols::protocols::key_rotation::{
    Change as KeyChange, OperationId, Progress as RotationProgress, Storage,
};
#[cfg(feature = "tls")]
pub use rumormill_tokio::cluster::tls;
#[cfg(feature = "node")]
pub use rumormill_tokio::cluster::{
    AddressError, AdvertiseError, AdvertisedNameError, Cluster, ClusterBuilder, ConfirmedSend,
    Connections, DatagramSocket, Diagnostics, Events, InvalidSeed, JoinError, MemoryNetwork,
    RotateKey, Search, Seed, SeedFault, SeedProblem, Settings, SettingsError, Transport, Unsent,
    members, testing,
};
// These modules hold the items of the core, too, so the docs must not mark them as needing the feature.
#[cfg_attr(docsrs, doc(auto_cfg = false))]
#[cfg(feature = "node")]
pub use rumormill_tokio::cluster::{
    gauges, hosting, map, placement, queries, reachability, topics,
};

/// A simulated network of [`Endpoint`]s, for tests without sockets, threads or a clock.
///
/// Start with [`Network`](network::Network). The manual's page `docs/embed/endpoint.md` has an example.
pub mod network {
    pub use rumormill_core::cluster::network::{
        Bottleneck, Conditions, Datagram, Impairment, Network, Traffic,
    };
}
