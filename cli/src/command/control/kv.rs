//! `rumormill kv`: reads and writes the replicated map through a running node.

mod delete;
mod export;
mod format;
mod get;
mod import;
mod stream;
mod write;

use anyhow::Result;
use clap::{Args, Subcommand};
use delete::Delete;
use export::Export;
use import::Import;
use rumormill_agent::protocol::map::Prefix;
use write::Put;

use super::common::freshness::FreshnessFlag;
use super::common::local::Target;
use crate::command::Outcome;
use crate::command::support::output::Output;
use crate::command::support::signals::exit_on_signal;

/// Read and write the replicated map through a local node
///
/// Reads are local. They wait up to two seconds for the node's first synchronization, and fail without it. They warn
/// if the answer may be stale.
/// A write returns once another member has it, or the node's disk. A flag such as --share or --stored waits for more,
/// and --local for less.
///
/// Exit codes: 0 success; 1 the key does not exist, or too many members have failed, left or cannot store the write; 2
/// an error, or the node's member list or an export may be incomplete; 4 timed out, and the write may still spread.
#[derive(Args)]
pub(crate) struct Arguments {
    #[command(flatten)]
    target: Target,
    /// Print one JSON document to standard output; `watch` and `export` print JSON lines
    #[arg(long, global = true)]
    json: bool,
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Print the value of a key: its exact bytes, unless standard output is a terminal
    Get {
        /// The key
        key: String,
        #[command(flatten)]
        stale: StaleFlags,
    },
    /// Set the value of a key
    Put(Put),
    /// Delete a key, whether it exists or not, or all keys with a prefix
    Delete(Delete),
    /// Print the keys in order, each with a tab and the beginning of its value
    List(Selection),
    /// Print the keys, and then their changes; a slow reader skips to the latest value of each key
    Watch {
        #[command(flatten)]
        keys: Selection,
        /// Also print `start of snapshot`, `stale` when the node's map may be out of date, and `fresh` when it no longer is
        #[arg(long)]
        freshness: bool,
    },
    /// Print the keys and their exact values as JSON lines for `import`, without the ephemeral ones
    ///
    /// The export fails if the node may lack keys because it is not synchronized, is full, or is cut off from the majority of its cluster.
    ///
    /// It also fails on a lagging replica, and until a node has fetched the writes that it missed in an outage.
    /// --allow-stale exports anyway. At the beginning and the end of an outage, an export can succeed although it is
    /// marked as stale; --refuse-stale prevents that.
    ///
    /// A minority does not know that it is cut off if it has forgotten the others and has no --expected-size. A node of
    /// an overlay knows it only if it reaches no other node.
    ///
    /// The output of a failed or interrupted export ends within an entry, which `import` refuses. Wrong usage, a full
    /// disk or SIGKILL can still leave a file that is empty or cut between two lines.
    Export(Export),
    /// Set the keys of a file; nothing is written if a line is invalid, or the keys do not fit
    ///
    /// Without --format, exports of `kv`, Consul and etcd are recognised by their content, and `.env`, `.env.*`, `*.env`,
    /// `*.csv` and `*.tsv` by their names. Other input is read as lines of key=value. Other keys of the map stay as they are.
    Import(Import),
}

#[derive(Args)]
struct Selection {
    /// Include only the keys with this prefix
    prefix: Option<String>,
    #[command(flatten)]
    stale: StaleFlags,
}

#[derive(Args, Clone, Copy)]
struct StaleFlags {
    #[command(flatten)]
    freshness: FreshnessFlag,
    /// Answer with what the node has, and a warning, even if it may lack keys
    #[arg(long, conflicts_with = "refuse_stale")]
    allow_stale: bool,
}

impl Selection {
    fn to_list(&self) -> Prefix {
        Prefix {
            prefix: self.prefix.clone().unwrap_or_default(),
            refuse_stale: self.stale.freshness.refuse_stale,
            allow_stale: self.stale.allow_stale,
        }
    }
}

#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(arguments: &Arguments) -> Result<Outcome> {
    let Arguments { target, json, action } = arguments;
    let output = Output { json: *json };

    if *json && !matches!(action, Action::List(_) | Action::Watch { .. } | Action::Export(_)) {
        exit_on_signal(output)?;
    }
    match action {
        Action::Get { key, stale } => get::run(target, key, *stale, output).await,
        Action::Put(put) => write::put(target, put, output).await,
        Action::Delete(delete) => delete::run(target, delete, output).await,
        Action::List(keys) => stream::list(target, keys, *json).await,
        Action::Watch { keys, freshness } => stream::watch(target, keys, *freshness, *json).await,
        Action::Export(export) => export::run(target, export).await,
        Action::Import(import) => import::run(target, import, output).await,
    }
}
