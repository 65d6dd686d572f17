//! Collects and prints the results of `rumormill search`.

use bytes::Bytes;
use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::search::MAX_RESULTS;
use serde::Serialize;
use tokio::time::Instant;

use super::quality::Quality;
use crate::command::support::numbers::{counted, seconds};
use crate::command::support::output::{Output, log_info};
use crate::command::support::search_text::{line, title};

/// Why a search ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum End {
    /// The protocol expects no more hits.
    Over,
    /// The time limit has passed.
    Deadline,
    /// The command was interrupted.
    Interrupted,
}

/// The results so far.
#[derive(Serialize)]
pub(super) struct Results {
    #[serde(skip)]
    output: Output,
    #[serde(skip)]
    begun: Instant,
    /// The number of neighbours at the start of the search.
    neighbors: usize,
    /// The number of nodes that answered.
    servers: u64,
    /// The number of nodes that sent the maximum number of titles. They may have more.
    full: u64,
    results: Vec<Match>,
}

/// A result.
#[derive(Serialize)]
struct Match {
    title: String,
    address: String,
    server: String,
    hops: u8,
    /// The time from the query to the result.
    seconds: f64,
}

/// The JSON document.
#[derive(Serialize)]
pub(super) struct Document<'a> {
    pub(super) query: &'a str,
    pub(super) end: End,
    /// The flood that was planned for `--recall`.
    pub(super) plan: Option<Quality>,
    #[serde(flatten)]
    pub(super) found: &'a Results,
}

impl Results {
    pub(super) fn new(output: Output) -> Self {
        let begun = Instant::now();
        Self { output, begun, neighbors: 0, servers: 0, full: 0, results: Vec::new() }
    }

    /// Starts the clock of the search.
    pub(super) fn begin(&mut self, neighbors: usize) {
        self.begun = Instant::now();
        self.neighbors = neighbors;
        let neighbors = counted(neighbors, "neighbour", "neighbours");
        log_info(format_args!("joined: {neighbors}; searching"));
    }

    /// Adds and prints one node's results. No deduplication or limit is needed here, because the
    /// protocol provides both.
    pub(super) async fn add(&mut self, server: SocketPeer, hops: u8, results: &[Bytes]) {
        self.servers += 1;
        self.full += u64::from(results.len() >= MAX_RESULTS);
        let seconds = self.begun.elapsed().as_secs_f64();
        for result in results {
            self.output.say_async(line(result, &server, hops)).await;
            self.results.push(Match {
                title: title(result),
                address: server.address().to_string(),
                server: server.to_string(),
                hops,
                seconds,
            });
        }
    }

    /// The number of neighbours at the start of the search, and of nodes that answered.
    pub(super) fn neighbors_and_servers(&self) -> (usize, u64) {
        (self.neighbors, self.servers)
    }

    pub(super) fn is_any(&self) -> bool {
        !self.results.is_empty()
    }

    pub(super) fn sum_up(&self, end: End) {
        let why = match end {
            End::Over => "the search ended",
            End::Deadline => "the time limit passed",
            End::Interrupted => "interrupted",
        };
        let what = match self.results.last() {
            None => "no results".into(),
            Some(last) => self.in_words(last),
        };
        let lasted = seconds(self.begun.elapsed().as_secs_f64());
        log_info(format_args!("{what}; {why} after {lasted}"));
        if self.full > 0 {
            log_info(format_args!(
                "{} sent {MAX_RESULTS} titles, which is the maximum, and may have more",
                counted(self.full as usize, "node", "nodes")
            ));
        }
    }

    fn in_words(&self, last: &Match) -> String {
        let results = counted(self.results.len(), "result", "results");
        let servers = counted(self.servers as usize, "node", "nodes");
        let hops = self.results.iter().map(|find| find.hops);
        let nearest = hops.clone().min().unwrap_or(0);
        let farthest = hops.max().unwrap_or(0);
        let from = if nearest < farthest { format!("{nearest} to ") } else { String::new() };
        let hops = counted(farthest.into(), "hop", "hops");
        let last = seconds(last.seconds);
        format!("{results} at {servers}, {from}{hops} away, the last after {last}")
    }
}
