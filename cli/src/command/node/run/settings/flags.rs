//! Declares the settings as command-line flags. The keys of the configuration file and the
//! environment variables are derived from these flags.
//!
//! `-h` shows the first paragraph of each flag's help, unless the flag sets `hide_short_help`. That
//! paragraph must fit on one line.

use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use clap::Args;
use clap::builder::TypedValueParser;
use rumormill_tokio::cluster::{Encryption, ForwardSecrecy, Preset, Scheduler, Seed, Transport};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::handlers;
use super::readers::{self, seconds};
use super::seed::WrittenSeed;
use crate::command::support::certificates::HEADING as TLS;
use crate::command::support::logs;
use crate::command::support::parse::{list, transports, variants};

const CLUSTER: &str = "Cluster";
const NODE: &str = "This node";
const ENCRYPTION: &str = "Encryption";
const NETWORK: &str = "Network and timing";
const HTTP: &str = "HTTP";
const DIAGNOSTICS: &str = "Logs and diagnostics";
const OVERLAY: &str = "Partial view";
const SEARCH: &str = "Search";

/// The settings that can be given by a flag, by a variable or in the file.
#[derive(Clone, Args, Serialize, Deserialize, Default)]
#[serde(deny_unknown_fields)]
pub(super) struct Flags {
    /// The address on which to listen [default: 127.0.0.1:0]
    ///
    /// Port 0 chooses a free port.
    #[arg(long, value_name = "IP:PORT", value_parser = readers::address::flag)]
    #[arg(help_heading = CLUSTER)]
    #[serde(default, deserialize_with = "readers::address::file")]
    pub(super) bind: Option<SocketAddr>,
    /// The address by which other nodes reach this one
    ///
    /// An IP address or a host name with or without a port, an interface, or a subnet. A host name is resolved at the start.
    ///
    /// The default is the address of --bind. If that is a wildcard, the node chooses the address with a route to the seeds, or the host's only address.
    #[arg(long, value_name = "ADDRESS", help_heading = CLUSTER)]
    pub(super) advertise: Option<String>,
    /// A seed: a node through which to join; may be repeated
    ///
    /// An address or a host name, or dnssrv+NAME for SRV records (needs the feature `srv`). A seed without a port takes the port of --bind. --peer is an earlier name of this flag.
    ///
    /// file:/PATH names a file with one seed in each line. The node notices when that file changes.
    #[arg(long, alias = "peer", value_name = "HOST:PORT")]
    #[arg(help_heading = CLUSTER)]
    #[serde(default, deserialize_with = "list")]
    pub(super) join: Vec<WrittenSeed>,
    /// The name of the cluster [default: rumormill]
    ///
    /// At most 32 bytes. Messages of other clusters are ignored.
    #[arg(long, value_name = "NAME", help_heading = CLUSTER)]
    pub(super) label: Option<String>,
    /// The number of members that the cluster should have, up to 5000
    ///
    /// The node refuses confirmed messages and writes until it sees a majority of this number.
    ///
    /// A confirmation with --all needs at least this many members on the member list.
    #[arg(long, value_name = "NODES", value_parser = readers::members::flag)]
    #[arg(help_heading = CLUSTER)]
    #[serde(default, deserialize_with = "readers::members::file")]
    pub(super) expected_size: Option<u32>,
    /// Declare that a scheduler starts and stops the members, and that none returns with its disk
    ///
    /// The cluster then recovers by itself when crashed members have taken its majority away. Set this on all members.
    ///
    /// Either value implies --replace-crashed and a --member-retention of 2m, unless these are set.
    #[arg(long, value_name = "SEEDS", value_parser = schedulers())]
    #[arg(help_heading = CLUSTER, hide_short_help = true)]
    pub(super) scheduler: Option<Scheduler>,
    /// How long a failed member stays on the member list, such as 5m [default: 7200 probe intervals]
    ///
    /// Confirmations with --all wait for a failed member as long as it is listed.
    ///
    /// The time must be from 60 to 65535 probe intervals. The setting does not apply with --overlay.
    ///
    /// If the time is shorter than the default, the timer runs only while this node sees a majority. When that timer expires, all nodes forget the member.
    #[arg(long, value_name = "TIME", value_parser = readers::duration::flag)]
    #[arg(help_heading = CLUSTER, hide_short_help = true)]
    #[serde(default, deserialize_with = "readers::duration::file", serialize_with = "seconds")]
    pub(super) member_retention: Option<Duration>,
    /// Declare that a scheduler replaces crashed members under new names
    ///
    /// Each member that joins under a new name then makes the cluster forget one failed member, provided that a majority answers the new member.
    ///
    /// Set this on all members, and only if a replaced member never returns.
    #[arg(long, action = clap::ArgAction::SetTrue, help_heading = CLUSTER, hide_short_help = true)]
    pub(super) replace_crashed: Option<bool>,

    /// The name in the member list; with the tags, at most 200 bytes
    #[arg(long, help_heading = NODE)]
    pub(super) name: Option<String>,
    /// A tag in the member list, such as role=web; may be repeated
    #[arg(long, value_name = "KEY=VALUE", help_heading = NODE)]
    #[serde(default, deserialize_with = "list")]
    pub(super) tag: Vec<String>,
    /// The availability zone, rack or site, such as eu-west-1a
    ///
    /// Bulk traffic of broadcasts, topics and the map enters each other zone once. The name has at most 63 characters.
    #[arg(long, value_name = "NAME", help_heading = NODE)]
    pub(super) zone: Option<String>,
    /// This node's input to the cluster-wide mean, minimum and maximum, from -1e12 to 1e12 [default: 0]
    #[arg(long, value_name = "NUMBER", allow_hyphen_values = true, value_parser = readers::value::flag)]
    #[arg(help_heading = NODE, hide_short_help = true)]
    #[serde(default, deserialize_with = "readers::value::file")]
    pub(super) value: Option<f64>,
    /// Store the map and the members here
    ///
    /// A restart then loses nothing, and needs no seed. The directory is created if necessary.
    #[arg(long, value_name = "DIR", help_heading = NODE)]
    pub(super) data_dir: Option<PathBuf>,
    /// Permit a start without --data-dir; stopping all nodes then erases the map
    ///
    /// A node needs --data-dir or this flag if other hosts can reach --bind. --scheduler and --overlay imply this flag.
    ///
    /// A data directory is still used if it is given.
    #[arg(long, help_heading = NODE)]
    #[serde(default)]
    pub(super) in_memory: bool,
    /// Take over a --data-dir that was copied from the cluster with this label
    ///
    /// The node keeps the map, stores it under its own --label, and drops the remembered members. The two labels must differ.
    #[arg(long, value_name = "LABEL", help_heading = NODE, hide_short_help = true)]
    pub(super) adopt_data_from: Option<String>,
    /// The size beyond which the map refuses writes, such as 64MiB or 2GB [default: 512MiB]
    ///
    /// An entry takes its key, its value and 160 bytes. The size should be the same on all nodes.
    #[arg(long, value_name = "SIZE", value_parser = readers::size::flag)]
    #[arg(help_heading = NODE, hide_short_help = true)]
    #[serde(default, deserialize_with = "readers::size::file")]
    pub(super) map_capacity: Option<u64>,
    /// How far a subscriber may fall behind the others before publications of this node wait for it [default: 8MiB]
    #[arg(long, value_name = "SIZE", value_parser = readers::size_or_zero::flag)]
    #[arg(help_heading = NODE, hide_short_help = true)]
    #[serde(default, deserialize_with = "readers::size_or_zero::file")]
    pub(super) lag_allowance: Option<u64>,
    /// How much memory the unread messages of all subscriptions may take, at least 1MiB [default: 128MiB]
    #[arg(long, value_name = "SIZE", value_parser = readers::size::flag)]
    #[arg(help_heading = NODE, hide_short_help = true)]
    #[serde(default, deserialize_with = "readers::size::file")]
    pub(super) subscription_capacity: Option<u64>,
    /// How long a stream of publications to ten or more subscribers waits to form a batch, up to 1s; 0 turns that off [default: 10ms]
    #[arg(long, value_name = "TIME", value_parser = readers::pacing::flag)]
    #[arg(help_heading = NODE, hide_short_help = true)]
    #[serde(default, deserialize_with = "readers::pacing::file", serialize_with = "seconds")]
    pub(super) pacing_interval: Option<Duration>,
    /// How long this node's broadcasts and map writes may wait for those of other members, up to --gossip-interval [default: 0]
    ///
    /// Set it if many members each send a little, such as their load every second. Their updates then share datagrams. 100ms is a good start.
    #[arg(long, value_name = "TIME", value_parser = readers::duration_or_zero::flag)]
    #[arg(help_heading = NODE, hide_short_help = true)]
    #[serde(
        default,
        deserialize_with = "readers::duration_or_zero::file",
        serialize_with = "seconds"
    )]
    pub(super) linger: Option<Duration>,
    /// Skip the broadcasts that were sent before this node joined
    ///
    /// By default, a new node receives the earlier broadcasts that other members still store.
    ///
    /// With this flag, the node neither prints nor confirms those broadcasts.
    #[arg(long, help_heading = NODE, hide_short_help = true)]
    #[serde(default)]
    pub(super) skip_history: bool,
    /// Let this node's broadcasts leave a minority of lagging members behind
    ///
    /// By default, the slowest member that keeps reading sets the pace, and misses nothing.
    ///
    /// With this flag, a lagging member gets the messages that are still stored, and reports the rest as missed. The flag has no effect with --overlay.
    #[arg(long, help_heading = NODE, hide_short_help = true)]
    #[serde(default)]
    pub(super) skip_lagging: bool,

    /// Encrypt with the key in this file, from `rumormill keygen`
    ///
    /// All nodes need the same key. Of several keys, the first encrypts, and all are accepted.
    ///
    /// The default is the keys in the environment variable RUMORMILL_KEY.
    #[arg(long, value_name = "FILE", help_heading = ENCRYPTION)]
    pub(super) key_file: Option<PathBuf>,
    /// Permit a start without a key; any host can then read and write
    ///
    /// A node needs a key, certificates or this flag if other hosts can reach --bind, or if it has handlers.
    ///
    /// A key or certificates are still used if they are given.
    #[arg(long, help_heading = ENCRYPTION)]
    #[serde(default)]
    pub(super) insecure: bool,
    /// How a node with a key uses it [default: require]
    ///
    /// To encrypt a running cluster, go through the stages in order. Finish each stage on all nodes before you begin the next.
    #[arg(long, value_name = "STAGE", value_parser = stages())]
    #[arg(help_heading = ENCRYPTION, hide_short_help = true)]
    pub(super) encryption: Option<Encryption>,
    /// Whether a node with a key uses the Noise key exchange [default: prefer]
    ///
    /// With forward secrecy, a leaked cluster key cannot decrypt traffic that was recorded earlier.
    #[arg(long, value_name = "MODE", value_parser = secrecy_modes())]
    #[arg(help_heading = ENCRYPTION, hide_short_help = true)]
    pub(super) forward_secrecy: Option<ForwardSecrecy>,

    /// Use mutual TLS over TCP, with the certificate and its intermediate CAs in this PEM file
    ///
    /// Mutual TLS also needs --tls-key, --tls-ca and --tls-name. The files are read again when they change.
    #[arg(long, value_name = "FILE", help_heading = TLS, hide_short_help = true)]
    pub(super) tls_cert: Option<PathBuf>,
    /// The PEM file with the private key of the certificate
    #[arg(long, value_name = "FILE", help_heading = TLS, hide_short_help = true)]
    pub(super) tls_key: Option<PathBuf>,
    /// The PEM file with the certificates of the trusted CAs
    #[arg(long, value_name = "FILE", help_heading = TLS, hide_short_help = true)]
    pub(super) tls_ca: Option<PathBuf>,
    /// The DNS name or SPIFFE URI that every certificate needs; may be repeated
    #[arg(long, value_name = "NAME", help_heading = TLS, hide_short_help = true)]
    #[serde(default, deserialize_with = "list")]
    pub(super) tls_name: Vec<String>,
    /// The revocation lists: one from each root and intermediate CA
    #[arg(long, value_name = "FILE", help_heading = TLS, hide_short_help = true)]
    pub(super) tls_crl: Option<PathBuf>,

    /// The transport between nodes; must be the same on all nodes [default: udp]
    #[arg(long, value_name = "PROTOCOL", value_parser = transports())]
    #[arg(help_heading = NETWORK, hide_short_help = true)]
    pub(super) transport: Option<Transport>,
    /// The timing [default: local]
    ///
    /// A preset sets the probe interval and the timeouts of failure detection, and may differ between nodes.
    #[arg(long, value_name = "NETWORK", value_parser = presets())]
    #[arg(help_heading = NETWORK)]
    pub(super) preset: Option<Preset>,
    /// How often to probe a member [default: 1s, or as in --preset]
    ///
    /// With --overlay, the node probes all its neighbours at this interval. It cannot estimate the cluster size if other nodes probe more often.
    #[arg(long, value_name = "TIME", value_parser = readers::interval::flag)]
    #[arg(help_heading = NETWORK)]
    #[serde(default, deserialize_with = "readers::interval::file", serialize_with = "seconds")]
    pub(super) probe_interval: Option<Duration>,
    /// How often to compare digests with a neighbour [default: 500ms]
    #[arg(long, value_name = "TIME", value_parser = readers::interval::flag)]
    #[arg(help_heading = NETWORK)]
    #[serde(default, deserialize_with = "readers::interval::file", serialize_with = "seconds")]
    pub(super) gossip_interval: Option<Duration>,
    /// How long to wait for a stalled member [default: 10 gossip intervals]
    ///
    /// A sender waits this long for a member that does not answer or read. A receiver waits this long for a missing message.
    ///
    /// The time is rounded up to whole gossip intervals. The maximum is 255 intervals.
    #[arg(long, value_name = "TIME", value_parser = readers::interval::flag)]
    #[arg(help_heading = NETWORK)]
    #[serde(default, deserialize_with = "readers::interval::file", serialize_with = "seconds")]
    pub(super) stall_timeout: Option<Duration>,
    /// The c in the fanout ln N + c with which a node's first message is flooded, from -32 to 32 [default: 4]
    #[arg(long, value_name = "PEERS", value_parser = readers::margin::flag)]
    #[arg(help_heading = NETWORK, hide_short_help = true)]
    #[serde(default, deserialize_with = "readers::margin::file")]
    pub(super) fanout_margin: Option<f64>,
    /// The maximum datagram size in bytes, from 233 to 65507; must be the same on all nodes [default: 1200, over TCP 16000]
    #[arg(long, value_name = "BYTES", value_parser = readers::max_datagram::flag)]
    #[arg(help_heading = NETWORK, hide_short_help = true)]
    #[serde(default, deserialize_with = "readers::max_datagram::file")]
    pub(super) max_datagram: Option<usize>,
    /// Never exceed --max-datagram, even if the path to a member carries jumbo frames
    #[arg(long, help_heading = NETWORK, hide_short_help = true)]
    #[serde(default)]
    pub(super) no_mtu_discovery: bool,

    /// Serve the status page, metrics, health probes and the API here
    ///
    /// The API has the members, messages, the map, topics and queries.
    #[arg(long, value_name = "HOST:PORT", help_heading = HTTP)]
    pub(super) http: Option<Seed>,
    /// A file with the bearer token
    ///
    /// With a token, all requests but the health probes need one.
    ///
    /// Without a token, --http must be a loopback address. A node with a key then serves only the probes and the metrics, and a node without a key also serves reads.
    #[arg(long, value_name = "FILE", help_heading = HTTP)]
    pub(super) http_token_file: Option<PathBuf>,
    /// A file with a second token, which permits only reads
    ///
    /// Give it to Prometheus, and to those who only look at the status page.
    #[arg(long, value_name = "FILE", help_heading = HTTP, hide_short_help = true)]
    pub(super) http_read_token_file: Option<PathBuf>,
    /// Refuse to run without a token, also on a loopback address; use it behind a proxy
    #[arg(long, help_heading = HTTP, hide_short_help = true)]
    #[serde(default)]
    pub(super) http_require_token: bool,
    /// A host name that the HTTP server accepts besides `localhost` and IP addresses; may be repeated
    #[arg(long, value_name = "NAME")]
    #[arg(help_heading = HTTP, hide_short_help = true)]
    #[serde(default, deserialize_with = "list")]
    pub(super) http_host: Vec<String>,
    /// Serve HTTPS, with the certificate and its intermediate CAs in this PEM file
    #[arg(long, value_name = "FILE", help_heading = HTTP, hide_short_help = true)]
    pub(super) http_tls_cert: Option<PathBuf>,
    /// The PEM file with the private key of the certificate
    #[arg(long, value_name = "FILE", help_heading = HTTP, hide_short_help = true)]
    pub(super) http_tls_key: Option<PathBuf>,

    /// error, warn, info, debug or trace [default: warn]
    ///
    /// The level may also be a filter by target, such as warn,rumormill_tokio=debug. With --log-format, the default is info.
    #[arg(long, value_name = "LEVEL", help_heading = DIAGNOSTICS)]
    pub(super) log_level: Option<String>,
    /// Log with timestamps and levels
    ///
    /// All of standard error then has this format.
    #[arg(long, value_name = "FORMAT", help_heading = DIAGNOSTICS)]
    pub(super) log_format: Option<logs::Form>,
    /// Print the broadcasts that the node receives [default: true, unless --log-format is set]
    ///
    /// A supervisor usually collects standard output as a log, where the users' messages do not belong.
    ///
    /// --events and --json always print the messages. A message that is not printed counts as processed at once.
    #[arg(long, action = clap::ArgAction::SetTrue, help_heading = DIAGNOSTICS, hide_short_help = true)]
    pub(super) print_messages: Option<bool>,
    /// Record a trace for `replay`, and write it to this file at shutdown
    #[arg(long, value_name = "FILE")]
    #[arg(help_heading = DIAGNOSTICS, hide_short_help = true)]
    pub(super) record: Option<PathBuf>,
    /// End the recording at about this size [default: 64MiB]
    #[arg(long, value_name = "SIZE", value_parser = readers::size::flag)]
    #[arg(help_heading = DIAGNOSTICS, hide_short_help = true)]
    #[serde(default, deserialize_with = "readers::size::file")]
    pub(super) record_limit: Option<u64>,
    /// The random seed, which must differ between nodes; for seed nodes, see --join [default: random]
    #[arg(long, value_parser = readers::seed::flag)]
    #[arg(help_heading = DIAGNOSTICS, hide_short_help = true)]
    #[serde(default, deserialize_with = "readers::seed::file")]
    pub(super) seed: Option<u64>,
    /// The injected datagram loss in percent, from 0 to 90; for experiments [default: 0]
    #[arg(long, value_name = "PERCENT", value_parser = readers::loss::flag)]
    #[arg(help_heading = DIAGNOSTICS, hide_short_help = true)]
    #[serde(default, deserialize_with = "readers::loss::file")]
    pub(super) loss: Option<u32>,

    /// Keep a partial view (CYCLON) instead of the full member list, for more than 5000 nodes
    ///
    /// Set it on all nodes or on none.
    #[arg(long, help_heading = OVERLAY, hide_short_help = true)]
    #[serde(default)]
    pub(super) overlay: bool,
    /// With --overlay: the cluster size to assume until there is an estimate [default: 1000]
    ///
    /// A larger value costs messages; a smaller one makes it less certain that all nodes get a message.
    #[arg(long, value_name = "NODES", value_parser = readers::positive::flag)]
    #[arg(help_heading = OVERLAY, hide_short_help = true)]
    #[serde(default, deserialize_with = "readers::positive::file")]
    pub(super) size: Option<NonZeroU32>,
    /// With --overlay: the number of neighbours in the view, from 1 to 250 [default: 20]
    #[arg(long, value_name = "NODES", value_parser = readers::view::flag)]
    #[arg(help_heading = OVERLAY, hide_short_help = true)]
    #[serde(default, deserialize_with = "readers::view::file")]
    pub(super) view: Option<u32>,

    /// Make the names of the files below this directory searchable by other nodes
    #[arg(long, value_name = "DIR")]
    #[arg(help_heading = SEARCH, hide_short_help = true)]
    pub(super) share: Option<PathBuf>,
    /// Make the lines of this text file searchable by other nodes
    #[arg(long, value_name = "FILE")]
    #[arg(help_heading = SEARCH, hide_short_help = true)]
    pub(super) share_list: Option<PathBuf>,

    #[arg(skip)]
    #[serde(default, deserialize_with = "handlers::tables")]
    pub(super) handler: Vec<handlers::Table>,
}

impl Flags {
    /// The settings that have a value, under their keys in the configuration file. `None`, `false`
    /// and empty lists are left out.
    pub(super) fn given(&self) -> Result<Map<String, Value>> {
        let mut fields: Map<String, Value> = serde_json::from_value(serde_json::to_value(self)?)?;
        let nothing = [Value::Null, Value::Bool(false), Value::Array(Vec::new())];
        fields.retain(|_, value| !nothing.contains(value));
        Ok(fields)
    }
}

fn presets() -> impl TypedValueParser<Value = Preset> {
    variants([
        ("one-host", "All nodes on one host: a probe every 500 ms"),
        ("local", "A local network: a probe every second"),
        ("wide", "Round trips of up to a second: a probe every two seconds"),
    ])
}

fn schedulers() -> impl TypedValueParser<Value = Scheduler> {
    variants([
        (
            "complete-seeds",
            "--join lists every process; failed members that it lacks are forgotten",
        ),
        (
            "partial-seeds",
            "The retention runs without a majority; a longer partition can leave two majorities",
        ),
    ])
}

fn stages() -> impl TypedValueParser<Value = Encryption> {
    variants([
        ("allow", "Contact others in plaintext, and accept both"),
        ("prefer", "Contact others with encryption, and accept both"),
        ("require", "Encrypt, and refuse plaintext"),
    ])
}

fn secrecy_modes() -> impl TypedValueParser<Value = ForwardSecrecy> {
    variants([
        ("off", "Never; a handshake takes one round trip instead of two"),
        ("prefer", "With each peer that offers it"),
        ("require", "Refuse peers that do not offer it"),
    ])
}
