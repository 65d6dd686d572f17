//! `rumormill explore`: serves stateright's interactive explorer for a suite.

use std::net::{SocketAddr, TcpListener};
use std::thread;

use anyhow::{Context, Result, anyhow};
use clap::Args;
use rumormill_suites::Suite;
use serde::Serialize;
use tokio::sync::oneshot;

use super::check::find_suites;
use crate::command::Outcome;
use crate::command::support::output::Output;
use crate::command::support::parse;
use crate::command::support::signals::{Signals, force_exit_after_signal, waiting_runtime};

/// Step through the states of a suite in a browser
#[derive(Args)]
pub(crate) struct Arguments {
    /// The suite; `check --list` lists them
    suite: String,
    /// The address to serve on; port 0 chooses a free port
    #[arg(long, value_name = "IP:PORT", default_value = "127.0.0.1:3000", value_parser = parse::address)]
    at: SocketAddr,
    /// Print one JSON document to standard output
    #[arg(long)]
    json: bool,
}

#[derive(Serialize)]
struct Report<'a> {
    suite: &'a str,
    url: String,
}

pub(crate) fn run(arguments: &Arguments) -> Result<Outcome> {
    let output = Output { json: arguments.json };
    let suite = find_suites(std::slice::from_ref(&arguments.suite))?.remove(0);
    let at = free_address(arguments.at)?;
    let url = format!("http://{at}");
    force_exit_after_signal()?;
    let runtime = waiting_runtime()?;
    let mut signals = Signals::listen_within(&runtime)?;
    output.say(format_args!("{}: {}", suite.name, suite.about));
    output.say(format_args!("Open {url} in a browser. Press Ctrl-C to stop the server."));
    output.document(&Report { suite: &suite.name, url })?;
    runtime.block_on(async {
        tokio::select! {
            () = signals.shutdown_requested() => Ok(Outcome::Success),
            error = serve(suite, at) => Err(error),
        }
    })
}

/// Checks that the address can be bound, because stateright's server would panic otherwise.
fn free_address(wanted: SocketAddr) -> Result<SocketAddr> {
    let probe = TcpListener::bind(wanted).and_then(|listener| listener.local_addr());
    probe.with_context(|| format!("cannot serve at {wanted}; choose another address with --at"))
}

/// Runs the explorer's server until it fails, and returns the error. The server's thread is never
/// joined.
async fn serve(suite: Suite, at: SocketAddr) -> anyhow::Error {
    let (end, ended) = oneshot::channel();
    thread::spawn(move || end.send(suite.explore(at)));
    match ended.await {
        Ok(Err(error)) => error.into(),
        Ok(Ok(())) | Err(_) => anyhow!("the server stopped unexpectedly; start it again"),
    }
}
