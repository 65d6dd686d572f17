//! The types of arguments, results and fields, which cargo-semver-checks does not compare. The compiler is the test.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use rumormill::agent::{ControlSocket, SocketError, serve_control_socket_with_https};
use rumormill::cluster::gauges::Stats;
use rumormill::cluster::hosting::Problem as HostingProblem;
use rumormill::cluster::map::{Change, Map, Watch, WatchId};
use rumormill::cluster::placement::{Job, Obstacle, Placement, Problem};
use rumormill::cluster::queries::Replies;
use rumormill::cluster::testing::*;
use rumormill::cluster::tls::*;
use rumormill::cluster::{
    Cluster, ClusterBuilder, Config, Endpoint, Member, MemoryNetwork, Metrics, NotReady, Stale,
    Uncertainty,
};
use rumormill::endpoint::Transmit;

type Freshness = Result<(), Stale>;

calls!(Endpoint {
    freshness(&This) -> Freshness;
    map_freshness(&This) -> Freshness;
    map_watch_freshness(&mut This, WatchId);
    set_certificate_valid(&mut This, bool);
    placement_problem(&This, &str) -> Option<Problem>;
});
calls!(Cluster {
    freshness(&This) -> Freshness;
    freshness_changed(&This, Freshness).await -> Option<Freshness>;
    tls(&This) -> Option<&Tls>;
});
calls!(Map { freshness(&This) -> Freshness; });
calls!(Replies { freshness(&This) -> Freshness; });
calls!(Watch { with_freshness(This) -> This; });
calls!(Placement { problem(&This) -> Option<Problem>; });
calls!(Tls { load_replacement(&This, TlsConfig) -> Result<This, TlsError>; });
calls!(MemoryNetwork {
    set_link(&This, SocketAddr, Link);
    set_path(&This, SocketAddr, SocketAddr, Link);
    pause(&This, SocketAddr) -> Result<(), NotRunning>;
    resume(&This, SocketAddr) -> Result<(), NotRunning>;
    crash(&This, SocketAddr).await -> Result<(), NotRunning>;
    set_clock_offset(&This, SocketAddr, i64);
    simulate_disks(&This);
    set_disk_latency(&This, SocketAddr, Duration);
    set_disk_failing(&This, SocketAddr, bool);
    bytes_sent(&This, SocketAddr) -> u64;
});
calls!(Link {
    delay(This, Duration) -> This;
    jitter(This, Duration) -> This;
    loss(This, f64) -> This;
    rate(This, u64) -> This;
    queue(This, Duration) -> This;
});
calls!(FaultTest<Cluster> {
    nodes(This, usize) -> This;
    faults(This, Vec<FaultKind>) -> This;
    time_limit(This, Duration) -> This;
});
calls!(TestCluster<Cluster> {
    nodes(&This) -> Vec<Cluster>;
    builder(&This) -> ClusterBuilder;
    network(&This) -> &MemoryNetwork;
    inject_faults(&This, Duration).await -> Result<BTreeMap<FaultKind, u32>, Error>;
});

const _: &[FaultKind] = FaultKind::ALL;
const _: fn(&Cluster, &ServerCertificate) -> Result<ControlSocket, SocketError> =
    serve_control_socket_with_https;

fields!(Config { subscription_capacity: u64, max_protocol_state: u64, required_protocols: Vec<String>, mtu_discovery: Option<bool> });
fields!(Metrics { large_datagrams: u64 });
fields!(Stats { stale: Option<Stale> });
fields!(Job { is_last_holder: bool });
fields!(Transmit<'_> { dont_fragment: bool });
fields!(CertificateStatus { crl_warning: Option<String> });
fields!(TestFailure { seed: u64, cause: String, schedule: Vec<String> });

variants!(Stale: NotReady { 0: NotReady }, Uncertain { 0: Uncertainty });
variants!(Change: Stale { 0: Stale });
variants!(Obstacle: Silent { 0: Member });
variants!(Problem: DrainBlocked { 0: Box<Member> }, NoParticipant { 0: Vec<String> });
variants!(HostingProblem: LargeState { bytes: u64, limit: u64 });
