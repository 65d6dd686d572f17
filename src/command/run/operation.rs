//! The settings of what surrounds a node: its log, and HTTP.

use std::net::SocketAddr;
use std::path::PathBuf;

use anyhow::Result;
use tracing_subscriber::filter::{LevelFilter, Targets};

use crate::command::logs;

/// The settings of what surrounds a node.
#[derive(Clone, Default)]
pub(in crate::command) struct Operation {
    /// Where to serve HTTP.
    pub(in crate::command) http: Option<SocketAddr>,
    pub(in crate::command) http_token_file: Option<PathBuf>,
    /// Further names in the URLs of the server.
    pub(in crate::command) http_host: Vec<String>,
    pub(in crate::command) log_format: Option<logs::Form>,
    pub(in crate::command) log_level: Option<Targets>,
}

impl Operation {
    /// Starts the log. Advice on the limits of the system is for nodes that run for long.
    pub(super) fn begin_log(&self) -> Result<()> {
        logs::begin_with(self.log_format, self.log_level.clone(), self.usual_level())
    }

    /// What is logged, unless the environment has another filter.
    pub(super) fn filter(&self) -> Targets {
        self.log_level.clone().unwrap_or_else(|| logs::all_from(self.usual_level()))
    }

    fn usual_level(&self) -> LevelFilter {
        if self.log_format.is_some() { LevelFilter::INFO } else { LevelFilter::WARN }
    }
}
