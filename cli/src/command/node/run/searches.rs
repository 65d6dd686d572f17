//! Runs the searches that a user starts by typing `/find` into `rumormill run`, and prints their
//! results.

use anyhow::{Result, ensure};
use rumormill_tokio::cluster::{Cluster, Search};
use serde::Serialize;
use tokio::task::JoinSet;

use super::printer::{Form, print_hit};
use crate::command::support::numbers::counted;
use crate::command::support::output::{log_info, printable, writable};
use crate::command::support::search_text;

/// The maximum number of searches whose results wait for standard output.
const UNPRINTED: usize = 16;

pub(super) struct Searches {
    form: Form,
    /// The running searches. Each task returns its numbers of responders and of results.
    running: JoinSet<(u64, u64)>,
    counted: SearchCounters,
}

/// The counters of the searches that were typed.
#[derive(Clone, Copy, Default, Serialize)]
pub(super) struct SearchCounters {
    typed: u64,
    /// Searches that could not start.
    not_begun: u64,
    /// The number of responding nodes, summed over all searches.
    servers: u64,
    results: u64,
}

impl Searches {
    pub(super) fn new(form: Form) -> Self {
        Self { form, running: JoinSet::new(), counted: SearchCounters::default() }
    }

    /// Starts a search, or says why not.
    pub(super) fn start(&mut self, cluster: &Cluster, query: &[u8]) {
        while let Some(Ok(found)) = self.running.try_join_next() {
            self.count(found);
        }
        self.counted.typed += 1;
        if let Err(why) = self.try_start(cluster, query) {
            self.counted.not_begun += 1;
            log_info(format_args!("not searched: {why}"));
        }
    }

    fn try_start(&mut self, cluster: &Cluster, query: &[u8]) -> Result<()> {
        ensure!(self.running.len() < UNPRINTED, "the standard output is read too slowly");
        let text = printable(search_text::text(query)?);
        let hits = cluster.search(query.to_vec())?;
        self.running.spawn(print(cluster.clone(), text, hits, self.form));
        Ok(())
    }

    /// Waits for the searches, which end with the node.
    pub(super) async fn finish(mut self) -> SearchCounters {
        while let Some(Ok(found)) = self.running.join_next().await {
            self.count(found);
        }
        self.counted
    }

    fn count(&mut self, (servers, results): (u64, u64)) {
        self.counted.servers += servers;
        self.counted.results += results;
    }
}

async fn print(cluster: Cluster, query: String, mut hits: Search, form: Form) -> (u64, u64) {
    let mut servers = 0;
    let mut results = 0;
    while let Some(hit) = hits.next().await {
        tokio::select! {
            () = writable() => {}
            () = cluster.closed() => {}
        }
        print_hit(form, &hit);
        servers += 1;
        results += hit.results.len() as u64;
    }
    let have = counted(servers as usize, "node has it", "nodes have it");
    log_info(format_args!("the search for `{query}` has ended: {have}"));
    (servers, results)
}
