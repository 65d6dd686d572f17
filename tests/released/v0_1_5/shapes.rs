//! The types of arguments, results and fields, which cargo-semver-checks does not compare. The compiler is the test.

use std::collections::BTreeMap;
use std::convert::{Infallible, identity};
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::ops::Range;
use std::time::Duration;

use rumormill::agent::{METRICS_CONTENT_TYPE, render_metrics};
use rumormill::cluster::map::{DecodeError, Item, MapStatus, TypedItem, TypedMap, Watch};
use rumormill::cluster::placement::Shard;
use rumormill::cluster::{
    Capability, Cluster, ClusterBuilder, Config, Endpoint, EndpointBuilder, Member, Metrics,
    NotReady, PathStats, SendError, Stale, Unflushed, Warning,
};
use rumormill::driver::Transmit;
use rumormill::models::check::{CheckError, Counterexample, Probabilities, Timings};
use rumormill::models::exact::Answer;
use rumormill::models::experiments::CheckedSummary;
use rumormill::models::plot::Plot;
use rumormill::models::{ClusterCheck, ModelPeer};
use rumormill::protocols::reach;
use rumormill::reach::Reach;
use rumormill::{Bias, Durable, SocketPeer, Ticks};
use rumormill::{driver, endpoint, models, node, peer_index, places, stacks};

use crate::v0_1_3::application::Total;

calls!(EndpointBuilder { successor_of(This, &Endpoint) -> This; });
calls!(ClusterBuilder { successor_of(This, &Cluster) -> This; });
calls!(Endpoint { path_stats(&This, SocketPeer) -> Option<PathStats>; });
calls!(Cluster { path_stats(&This, SocketPeer) -> Option<PathStats>; });
calls!(TypedMap<u8> { watch_items(&This, &str) -> Watch<TypedItem<u8>>; });
calls!(TypedItem<u8> { from(Item) -> This; });
calls!(Reach<SocketPeer> {
    acknowledged(&This) -> u32;
    recipients(&This) -> u32;
    error_probability(&This) -> f64;
});
calls!(ClusterCheck<ModelPeer, Total> {
    loss_rate(This, Bias) -> This;
    browse(&This, u16) -> Result<Infallible, CheckError>;
    exact(&This, &str, usize) -> Result<Probabilities, CheckError>;
});
calls!(ClusterCheck<u32, Total> {
    from_index(fn(u32) -> Total) -> This;
    unsynchronised(This, Ticks, Ticks) -> This;
    max_rounds(This, u32) -> This;
    simulate(&This, &str, Vec<u32>, Range<u64>) -> Result<Timings, CheckError>;
});
calls!(Probabilities {
    within(&This, usize) -> Option<&Answer>;
    ever(&This) -> &Answer;
    expected_rounds(&This) -> &Answer;
});
calls!(Timings {
    rounds(&This, u32) -> Option<CheckedSummary>;
    never(&This, u32) -> Option<usize>;
    csv(&This) -> String;
    plot(&This) -> Plot;
});
calls!(CheckError { html(&This) -> String; });
calls!(Counterexample { diagram(&This) -> &str; });

const _: &str = METRICS_CONTENT_TYPE;
const _: fn(&Cluster) -> String = render_metrics;
const _: bool = <Total as Durable<SocketPeer>>::HAS_EXACT_EQ;

fields!(Config { adopt_data_from: Option<String>, skip_lagging: bool });
fields!(Metrics { retransmissions: u64, congestion_events: u64 });
fields!(MapStatus { lagging: bool, commit_overdue: bool });
fields!(Unflushed { replicas: Vec<Member>, unstored_shards: BTreeMap<String, Vec<Shard>> });
fields!(Transmit<'_> { prefers_new_port: bool });
fields!(PathStats {
    rtt: Option<Duration>,
    min_rtt: Option<Duration>,
    window: u64,
    in_flight: u64,
    sent_packets: u64,
    retransmissions: u64,
    congestion_events: u64
});
fields!(TypedItem<u8> {
    key: String,
    value: Result<u8, DecodeError>,
    owner: Option<SocketPeer>,
    timestamp: Duration
});

variants!(NotReady: SeedLeadsBack { 0: SocketAddr }, SeedElsewhere { 0: SocketAddr });
variants!(Warning:
    SlowReplica { 0: Member },
    IncompleteReplica { 0: Member },
    EpochReused { 0: Member },
    TimeWentBack { 0: Duration },
    EqualEntropy { 0: Member },
    QueryOverdue { name: String },
    JobOverdue { placement: String, shard: Shard },
    ForeignData { 0: String },
    VirtualSeed { seed: SocketAddr, reason: NotReady }
);
variants!(CheckError:
    Undecided { property: &'static str, reason: String },
    NeedsLossyNetwork { 0: &'static str },
    UnknownProperty { name: String, known: Vec<&'static str> },
    InvariantAsGoal { 0: &'static str },
    NoRoomAtStart { 0: usize },
    Panicked { 0: String },
    Serve { 0: ErrorKind }
);

const _: &[Capability] = &[Capability::Overtaking, Capability::Watermarks, Capability::Moving];
const _: &[NotReady] = &[NotReady::Paused, NotReady::EpochReused];
const _: &[Stale] = &[Stale::MapLagging, Stale::TimeWentBack];
const _: &[SendError] = &[SendError::EpochReused];
const _: &[Warning] = &[Warning::CommitOverdue, Warning::KeysOverdue];
const _: &[CheckError] = &[
    CheckError::NoSizes,
    CheckError::TooManyStates,
    CheckError::TooManyEvents,
    CheckError::RoundTooLarge,
    CheckError::TooManyNodes,
];

// Each former name denotes the same type as the new name.
const _: fn(endpoint::Gate) -> driver::FrameFilter = identity;
const _: fn(node::Config) -> node::driver::Config = identity;
const _: fn(reach::Prover<u32>) -> reach::Confirmer<u32> = identity;
const _: fn(reach::Among<u32>) -> reach::RecipientSet<u32> = identity;
const _: fn(stacks::crowd::Notice<u32>) -> stacks::partial_view::Notice<u32> = identity;
const _: fn(stacks::census::Settings) -> stacks::size_estimator::Settings = identity;
const _: fn(places::Places) -> peer_index::PeerIndex = identity;
const _: fn(models::posed::Posed) -> models::erased::ErasedModel = identity;
