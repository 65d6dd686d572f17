//! `rumormill search`: joins a cluster as a client, searches it, prints the results as they arrive, and leaves.

mod joining;
mod mode;
mod quality;
mod results;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::Args;
use joining::wait_for_neighbors;
use mode::ModeFlags;
use quality::{Quality, QualityFlags};
use results::{Document, End, Results};
use rumormill_contract::MAX_MEMBERS;
use rumormill_core::cluster::config::layers::MachineSettings;
use rumormill_protocols::protocols::search::Mode;
use rumormill_tokio::cluster::{Cluster, Config, OverlayConfig, Seed};
use tokio::time::{Instant, timeout};

use crate::command::Outcome;
use crate::command::support::output::{Output, printable};
use crate::command::support::parse::{address, interval, milliseconds};
use crate::command::support::signals::{Signals, force_exit_after_signal};
use crate::command::support::{client, search_text};

/// Search the titles that the nodes of a cluster share, and print the results as they arrive
///
/// Nodes share titles with `run --share`. Matching ignores case and Unicode normalisation, but not accents. Each node
/// returns its first eight matches. Queries and results are not retransmitted, so a search can miss nodes.
///
/// Exit codes: 0 results were found, 1 no results, 2 an error, such as an unreachable cluster.
#[derive(Args)]
pub(crate) struct Arguments {
    /// The words to search for, at most 128 bytes; a title matches if it contains all of them
    query: String,
    /// The address or host name of a seed through which to join as a client; may be repeated
    #[arg(long, required = true, value_name = "HOST:PORT")]
    via: Vec<Seed>,
    /// Set this if the nodes of the cluster run with --overlay
    #[arg(long)]
    overlay: bool,
    #[command(flatten)]
    mode: ModeFlags,
    #[command(flatten)]
    quality: QualityFlags,
    /// How long to wait for results [default: 5s, for walk 10s, for rings 20s]
    #[arg(long, value_name = "TIME", value_parser = interval, conflicts_with = "for_ms")]
    within: Option<Duration>,
    /// How long to wait for neighbours before the search
    #[arg(long, value_name = "TIME", value_parser = interval, conflicts_with = "join_ms")]
    #[arg(default_value = "10s")]
    join_timeout: Duration,
    /// The address on which to listen [default: a free port of the address from which this host reaches
    /// the first --via]
    #[arg(long, value_name = "IP:PORT", value_parser = address)]
    bind: Option<SocketAddr>,
    /// The name of the cluster, at most 32 bytes [default: rumormill]
    #[arg(long, value_name = "NAME")]
    label: Option<String>,
    /// The file with the keys of the cluster [default: the environment variable RUMORMILL_KEY]
    #[arg(long, value_name = "FILE")]
    key_file: Option<PathBuf>,
    #[command(flatten)]
    transport: client::TransportFlags,
    /// The probe interval of the cluster; use the same value as its nodes [default: 1s]
    #[arg(long, value_name = "TIME", value_parser = interval, conflicts_with = "upkeep_ms")]
    probe_interval: Option<Duration>,
    /// Print one JSON document to standard output
    #[arg(long)]
    json: bool,
    /// --within in milliseconds
    #[arg(long, value_name = "MS", value_parser = milliseconds, hide_short_help = true)]
    for_ms: Option<Duration>,
    /// --join-timeout in milliseconds
    #[arg(long, value_name = "MS", value_parser = milliseconds, hide_short_help = true)]
    join_ms: Option<Duration>,
    /// --probe-interval in milliseconds
    #[arg(long, value_name = "MS", value_parser = milliseconds, hide_short_help = true)]
    upkeep_ms: Option<Duration>,
}

impl Arguments {
    fn config(&self) -> Config {
        let mut config = client::config(self.label.as_deref());
        config.probe_interval = self.probe_interval.or(self.upkeep_ms);
        config.overlay = self.overlay.then(OverlayConfig::default);
        config
    }

    fn join_timeout(&self) -> Duration {
        self.join_ms.unwrap_or(self.join_timeout)
    }

    async fn join(&self, config: &Config) -> Result<Cluster> {
        let mut builder =
            client::builder(config, &self.via, self.key_file.as_deref(), &self.transport)?
                .trust_seeds();
        if let Some(address) = self.bind {
            builder = builder.bind(address);
        }
        let advice = |via| {
            format!(
                "no node of the cluster `{}` answers at {via} within {} ms; check firewalls, --via, --label, \
                 --key-file, --transport, the TLS settings and --overlay, or wait longer with --join-timeout",
                printable(&config.label),
                self.join_timeout().as_millis()
            )
        };
        let joined = builder.join_timeout(self.join_timeout()).join().await;
        joined.map_err(|error| client::explain(error, advice))
    }
}

// Runs the search. This thread prints the results, while the node runs on another thread.
#[tokio::main(worker_threads = 1)]
pub(crate) async fn run(arguments: &Arguments) -> Result<Outcome> {
    let output = Output { json: arguments.json };
    search_text::text(arguments.query.as_bytes())?;
    let config = arguments.config();
    let limits = config.search();
    let view = config.overlay.map_or(MAX_MEMBERS, |overlay| overlay.view);
    let quality = arguments.quality.plan(view, &limits)?;
    let asked_for = arguments.mode.mode(&limits)?;
    let mode = quality.map_or(Ok(asked_for), |quality| quality.mode(asked_for))?;
    quality.iter().for_each(Quality::say);
    force_exit_after_signal()?;
    let mut signals = Signals::listen()?;
    let mut node = None;
    let mut results = Results::new(output);
    let searching = async {
        let deadline = Instant::now() + arguments.join_timeout();
        let cluster = node.insert(arguments.join(&config).await?);
        results.begin(wait_for_neighbors(cluster, mode.copies().into(), deadline).await);
        let limit =
            arguments.within.or(arguments.for_ms).unwrap_or(arguments.mode.default_timeout());
        timeout(limit, search(cluster, &arguments.query, mode, &mut results))
            .await
            .unwrap_or(Ok(End::Deadline))
    };
    let searched = tokio::select! {
        () = signals.shutdown_requested() => Ok(End::Interrupted),
        end = searching => end,
    };
    if let Some(cluster) = node {
        cluster.leave().await?;
    }
    let end = searched?;
    results.sum_up(end);
    quality.iter().for_each(|quality| quality.compare(&results));
    output.document(&Document { query: &arguments.query, end, plan: quality, found: &results })?;
    Ok(if end == End::Interrupted { Outcome::Interrupted } else { Outcome::of(results.is_any()) })
}

/// Collects results until the search ends.
async fn search(cluster: &Cluster, query: &str, mode: Mode, results: &mut Results) -> Result<End> {
    let mut hits = cluster.search_with(query.to_owned(), mode).context("cannot search")?;
    while let Some(hit) = hits.next().await {
        results.add(hit.from.id(), hit.hops, &hit.results).await;
    }
    Ok(End::Over)
}
