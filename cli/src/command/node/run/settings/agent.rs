//! The settings that only the agent has. Each is a flag, a variable and a key of the file, except that handlers are only
//! in the file.

use std::path::PathBuf;

use clap::Args;
use clap::builder::BoolishValueParser;
use rumormill_tokio::cluster::Seed;
use rumormill_tokio::cluster::settings::read;
use serde::{Deserialize, Deserializer, Serialize};

use super::handlers;
use crate::command::support::logs;
use crate::command::support::parse::{size, whole};

const HTTP: &str = "HTTP";
const DIAGNOSTICS: &str = "Logs and diagnostics";
const SEARCH: &str = "Search";

/// The settings of what the agent adds to a node.
#[derive(Default, Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct AgentSettings {
    /// Serve the status page, metrics, health probes and the API here
    ///
    /// The API has the members, messages, the map, topics and queries.
    #[arg(long, value_name = "HOST:PORT", help_heading = HTTP)]
    pub(super) http: Option<Seed>,
    /// A file with the bearer token
    ///
    /// With a token, all requests but the health probes need one.
    ///
    /// The default is the token in the environment variable RUMORMILL_HTTP_TOKEN. A reload that replaces a token
    /// disconnects the streams that used the old one. Removing the last token needs a restart.
    ///
    /// Without a token, --http must be a loopback address. A node with a key then serves only the probes and the metrics, and a node without a key also serves reads.
    #[arg(long, value_name = "FILE", help_heading = HTTP)]
    pub(super) http_token_file: Option<PathBuf>,
    /// A file with a second token, which permits only reads
    ///
    /// Give it to Prometheus, and to those who only look at the status page.
    ///
    /// The default is the token in the environment variable RUMORMILL_HTTP_READ_TOKEN. This token does not permit
    /// /respond.
    #[arg(long, value_name = "FILE", help_heading = HTTP, hide_short_help = true)]
    pub(super) http_read_token_file: Option<PathBuf>,
    /// Refuse to run without a token, also on a loopback address; use it behind a proxy
    ///
    /// Without this flag, an agent that has no token only warns when it recognises the requests of a proxy. It cannot
    /// recognise a plain TCP tunnel.
    #[arg(long, help_heading = HTTP, hide_short_help = true)]
    pub(super) http_require_token: bool,
    /// A host name that the HTTP server accepts besides `localhost` and IP addresses; may be repeated
    #[arg(long, value_name = "NAME")]
    #[arg(help_heading = HTTP, hide_short_help = true)]
    #[serde(deserialize_with = "read::list")]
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
    ///
    /// The variable RUMORMILL_LOG applies if the level is set nowhere else. Logging never blocks the node: when 1 MiB
    /// of output is waiting, further lines are dropped and counted. A panic is logged as an error, and RUST_BACKTRACE=1
    /// adds a backtrace.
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
    #[arg(long, value_name = "BOOL", value_parser = BoolishValueParser::new())]
    #[arg(num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    #[arg(help_heading = DIAGNOSTICS, hide_short_help = true)]
    pub(super) print_messages: Option<bool>,
    /// Record a trace for `replay`, and write it to this file at shutdown
    ///
    /// The node keeps the trace in memory until then, so a crash loses it. A trace contains messages, queries and the
    /// map in plain text, but no encryption key.
    #[arg(long, value_name = "FILE")]
    #[arg(help_heading = DIAGNOSTICS, hide_short_help = true)]
    pub(super) record: Option<PathBuf>,
    /// End the recording at about this size [default: 64MiB]
    #[arg(long, value_name = "SIZE", value_parser = size)]
    #[arg(help_heading = DIAGNOSTICS, hide_short_help = true)]
    #[serde(deserialize_with = "read::size")]
    pub(super) record_limit: Option<u64>,
    /// The random seed, which must differ between nodes; for seed nodes, see --join [default: random]
    #[arg(long, value_parser = seed)]
    #[arg(help_heading = DIAGNOSTICS, hide_short_help = true)]
    #[serde(deserialize_with = "read_seed")]
    pub(super) seed: Option<u64>,
    /// The injected datagram loss in percent, from 0 to 90; for experiments [default: 0]
    #[arg(long, value_name = "PERCENT", value_parser = loss)]
    #[arg(help_heading = DIAGNOSTICS, hide_short_help = true)]
    #[serde(deserialize_with = "read_loss")]
    pub(super) loss: Option<u32>,

    /// Make the names of the files below this directory searchable by other nodes
    ///
    /// The agent never reads the contents of the files. It scans the directory again a minute after each scan, hidden
    /// files included.
    ///
    /// A scan skips and counts symbolic links, special or unreadable files, names that are not UTF-8, paths over 128
    /// bytes, and anything beyond 16 levels or 50,000 files.
    #[arg(long, value_name = "DIR")]
    #[arg(help_heading = SEARCH, hide_short_help = true)]
    pub(super) share: Option<PathBuf>,
    /// Make the lines of this text file searchable by other nodes
    #[arg(long, value_name = "FILE")]
    #[arg(help_heading = SEARCH, hide_short_help = true)]
    pub(super) share_list: Option<PathBuf>,

    #[arg(skip)]
    #[serde(deserialize_with = "handlers::tables")]
    pub(super) handler: Vec<handlers::Table>,
}

fn seed(text: &str) -> Result<u64, String> {
    whole(0..=u64::MAX, text).map_err(|range| {
        format!("this is the random seed, so {range}; to join through a seed node, use --join")
    })
}

fn read_seed<'de, D: Deserializer<'de>>(file: D) -> Result<Option<u64>, D::Error> {
    read::with(seed, file)
}

fn loss(text: &str) -> Result<u32, String> {
    whole(0..=90, text)
}

fn read_loss<'de, D: Deserializer<'de>>(file: D) -> Result<Option<u32>, D::Error> {
    read::with(loss, file)
}
