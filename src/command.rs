//! The subcommands, grouped by purpose. Each subcommand has a module of its own name.

mod completions;
#[cfg(unix)]
mod control;
mod node;
#[cfg(feature = "stress")]
mod stress;
mod support;
#[cfg(feature = "demo")]
mod verify;

use anyhow::Result;
use clap::Subcommand;

pub(crate) use support::output::log_error;
pub(crate) use support::output::stderr::flush_stderr;
use support::{logs, output, signals};

/// How a subcommand ended, which determines the exit code.
pub(crate) enum Outcome {
    /// The subcommand succeeded, and every property that it checked holds.
    Success,
    /// A property failed, a replay differed, or an agent has left with work that may be lost.
    Fails,
    /// Nothing failed, but a limit was reached before everything was checked.
    Incomplete,
    /// The timeout expired with the result undecided: a message or a write may still spread, or a
    /// member has not answered.
    #[cfg(unix)]
    Open,
    /// The command was interrupted. What it has printed is complete.
    Interrupted,
}

impl Outcome {
    fn of(holds: bool) -> Self {
        if holds { Self::Success } else { Self::Fails }
    }
}

// The subcommands are declared in the order in which `--help` lists them. `help.rs` assigns them to
// groups.
#[derive(Subcommand)]
pub(crate) enum Command {
    Run(Box<node::run::Arguments>),
    #[cfg(unix)]
    Status(control::status::Arguments),
    #[cfg(unix)]
    Reachability(control::reachability::Arguments),
    #[cfg(unix)]
    Members(control::members::Arguments),
    #[cfg(unix)]
    Events(control::events::Arguments),
    #[cfg(unix)]
    Send(control::send::Arguments),
    #[cfg(unix)]
    Kv(control::kv::Arguments),
    #[cfg(unix)]
    Publish(control::publish::Arguments),
    #[cfg(unix)]
    Subscribe(control::subscribe::Arguments),
    #[cfg(unix)]
    Query(control::query::Arguments),
    #[cfg(unix)]
    Stats(control::stats::Arguments),
    #[cfg(unix)]
    Owner(control::owner::Arguments),
    #[cfg(unix)]
    Tag(control::tag::Arguments),
    #[cfg(unix)]
    Gauge(control::gauge::Arguments),
    Search(node::search::Arguments),
    Keygen(node::keygen::Arguments),
    #[cfg(unix)]
    Keys(control::keys::Arguments),
    Replay(node::replay::Arguments),
    #[cfg(feature = "demo")]
    Check(verify::check::Arguments),
    #[cfg(feature = "command")]
    Exact(verify::exact::Arguments),
    #[cfg(feature = "demo")]
    Explore(verify::explore::Arguments),
    #[cfg(feature = "command")]
    Simulate(Box<verify::simulate::Arguments>),
    #[cfg(feature = "stress")]
    Stress(stress::Arguments),
    #[cfg(feature = "demo")]
    Demo(verify::demo::Arguments),
    #[cfg(feature = "demo")]
    Cluster(verify::cluster::Arguments),
    Completions(completions::Arguments),
}

impl Command {
    /// Runs the subcommand, and returns when its output is written.
    pub(crate) fn run(self) -> Result<Outcome> {
        // A node starts its log after it has read its settings.
        if !matches!(self, Self::Run(_)) {
            logs::begin()?;
        }
        let shuts_down_gracefully = match self {
            #[cfg(feature = "demo")]
            Self::Explore(_) => true,
            Self::Run(_) => true,
            _ => false,
        };
        let outcome = self.outcome();
        let is_written = output::finish();
        let outcome = outcome?;
        match is_written? {
            true if matches!(outcome, Outcome::Interrupted) => signals::exit_interrupted(),
            true => Ok(outcome),
            // A shutdown signal arrived before all output was written.
            false if shuts_down_gracefully => {
                output::warn_of_unwritten();
                Ok(Outcome::of(!matches!(outcome, Outcome::Fails)))
            }
            false => signals::exit_interrupted(),
        }
    }

    fn outcome(self) -> Result<Outcome> {
        match self {
            #[cfg(feature = "demo")]
            Self::Demo(arguments) => verify::demo::run(&arguments),
            #[cfg(feature = "demo")]
            Self::Check(arguments) => verify::check::run(&arguments),
            #[cfg(feature = "command")]
            Self::Exact(arguments) => verify::exact::run(&arguments),
            #[cfg(feature = "command")]
            Self::Simulate(arguments) => verify::simulate::run(&arguments),
            #[cfg(feature = "stress")]
            Self::Stress(arguments) => stress::run(&arguments),
            #[cfg(feature = "demo")]
            Self::Explore(arguments) => verify::explore::run(&arguments),
            Self::Run(arguments) => node::run::run(&arguments),
            #[cfg(unix)]
            Self::Members(arguments) => control::members::run(&arguments),
            #[cfg(unix)]
            Self::Status(arguments) => control::status::run(&arguments),
            #[cfg(unix)]
            Self::Send(arguments) => control::send::run(&arguments),
            #[cfg(unix)]
            Self::Events(arguments) => control::events::run(&arguments),
            #[cfg(unix)]
            Self::Kv(arguments) => control::kv::run(&arguments),
            #[cfg(unix)]
            Self::Publish(arguments) => control::publish::run(&arguments),
            #[cfg(unix)]
            Self::Subscribe(arguments) => control::subscribe::run(&arguments),
            #[cfg(unix)]
            Self::Query(arguments) => control::query::run(&arguments),
            #[cfg(unix)]
            Self::Reachability(arguments) => control::reachability::run(&arguments),
            #[cfg(unix)]
            Self::Stats(arguments) => control::stats::run(&arguments),
            #[cfg(unix)]
            Self::Owner(arguments) => control::owner::run(arguments),
            #[cfg(unix)]
            Self::Tag(arguments) => control::tag::run(&arguments),
            #[cfg(unix)]
            Self::Gauge(arguments) => control::gauge::run(&arguments),
            Self::Search(arguments) => node::search::run(&arguments),
            Self::Keygen(arguments) => node::keygen::run(&arguments),
            #[cfg(unix)]
            Self::Keys(arguments) => control::keys::run(&arguments),
            #[cfg(feature = "demo")]
            Self::Cluster(arguments) => verify::cluster::run(&arguments),
            Self::Replay(arguments) => node::replay::run(&arguments),
            Self::Completions(arguments) => completions::run(&arguments),
        }
    }
}
