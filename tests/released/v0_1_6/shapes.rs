//! The types of arguments, results and fields, which cargo-semver-checks does not compare. The compiler is the test.

use std::collections::BTreeSet;
use std::time::Duration;

use rumormill::bytes::Bytes;
use rumormill::cluster::reachability::{Fault, Finding, Link, Party, Reachability, Untested};
use rumormill::cluster::{
    Capability, Cluster, ClusterBuilder, Config, Endpoint, Event, Histogram, JoinError, Member,
    Metrics, SendError, ServiceError, Unsent, Warning,
};
use rumormill::models::check::{CheckError, Counterexample, Timings, Topology};
use rumormill::models::simulate::Distribution;
use rumormill::models::stress::Invariant;
use rumormill::models::{ClusterCheck, ClusterState, ModelPeer};
use rumormill::reach::Uncertainty;
use rumormill::{SocketPeer, Ticks};

use super::application::Udp;
use super::checking::Relay;

calls!(ClusterBuilder {
    socket(This, Udp) -> This;
    skip_lagging(This) -> This;
});
calls!(Cluster {
    try_broadcast(&This, Bytes) -> Result<u64, Unsent>;
    reachability(&This).await -> Result<Reachability, ServiceError>;
});
calls!(Endpoint { test_reachability(&mut This, Duration) -> Result<(), ServiceError>; });
calls!(Member { is_described(&This) -> bool; });
calls!(Reachability { is_healthy(&This) -> bool; });
calls!(Finding { to_string(&This) -> String; });
calls!(Party { to_string(&This) -> String; });
calls!(Histogram {
    buckets(&This).collect() -> Vec<(Duration, u64)>;
    count(&This) -> u64;
    sum(&This) -> Duration;
});
calls!(Topology {
    ring(u32) -> This;
    star() -> This;
    random(u32) -> This;
    from_fn(fn(u32, u32) -> Vec<u32>) -> This;
});
calls!(ClusterCheck<ModelPeer, Relay> {
    topology(This, Topology, u32) -> This;
    round_length(This, Ticks) -> This;
    eventually_silent(This, &'static str, fn(&()) -> bool) -> This;
});
calls!(ClusterState<'static, ModelPeer, Relay> {
    views(&This).collect() -> Vec<(ModelPeer, &'static [ModelPeer])>;
    degrees(&This).collect() -> Vec<usize>;
    in_degrees(&This).collect() -> Vec<usize>;
    is_connected(&This) -> bool;
    is_strongly_connected(&This) -> bool;
});
calls!(Timings { in_degrees(&This, u32) -> Option<&Distribution>; });

fields!(Config { replace_crashed: bool, linger: Duration });
fields!(Metrics {
    indirect_members: BTreeSet<SocketPeer>,
    loses_probes: bool,
    unanswered_probes: u64,
    probe_round_trips: Histogram,
    confirmation_times: Histogram,
    write_ages: Histogram
});
fields!(Unsent { payload: Bytes, reason: SendError });
fields!(Reachability {
    findings: Vec<Finding>,
    members: Vec<Member>,
    links: Vec<Vec<Option<Link>>>,
    untested: Vec<(Member, Untested)>,
    unsampled: u32,
    started: Duration
});
fields!(Link { sent: u32, received: u32, long_sent: u32, long_received: u32, rtt: Option<Duration> });
fields!(Finding { fault: Fault, from: Party, to: Party });

variants!(Event: Reachability { 0: Box<Reachability> });
variants!(Warning: SocketFailed { 0: String });
variants!(Uncertainty: BelowExpectedSize { absent: u32 });
variants!(Fault: Lossy { 0: u8 });
variants!(Party: Member { 0: Member }, Zone { 0: String });
variants!(CheckError:
    InvalidTopology { node: u32, reason: String },
    SilenceAsGoal { 0: &'static str },
    Unsettled { 0: Box<Counterexample> },
    LongTimer { timer: String, rounds: u32 }
);

const _: &[Capability] =
    &[Capability::Turnover, Capability::Currency, Capability::Collecting, Capability::Reachability];
const _: &[JoinError] =
    &[JoinError::SocketWithTcp, JoinError::SocketWithoutPort, JoinError::SocketInUse];
const _: &[Untested] = &[Untested::Silent, Untested::Failed, Untested::Busy, Untested::Unsupported];
const _: &[Fault] = &[Fault::Separated, Fault::Blocked, Fault::LongDatagramsLost];
const _: &[Party] = &[Party::All];
const _: &[CheckError] = &[CheckError::TopologyUnderStress];
const _: &[Invariant] =
    &[Invariant::Succession, Invariant::Lag, Invariant::Availability, Invariant::Leave];
