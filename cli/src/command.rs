//! The subcommands, grouped by purpose. Each subcommand has a module of its own name.

mod completions;
#[cfg(all(unix, feature = "agent"))]
mod control;
#[cfg(feature = "agent")]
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
    #[cfg(all(unix, feature = "agent"))]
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
    #[cfg(feature = "agent")]
    Run(Box<node::run::Arguments>),
    #[cfg(all(unix, feature = "agent"))]
    Status(control::status::Arguments),
    #[cfg(all(unix, feature = "agent"))]
    Reachability(control::reachability::Arguments),
    #[cfg(all(unix, feature = "agent"))]
    Members(control::members::Arguments),
    #[cfg(all(unix, feature = "agent"))]
    Events(control::events::Arguments),
    #[cfg(all(unix, feature = "agent"))]
    Send(control::send::Arguments),
    #[cfg(all(unix, feature = "agent"))]
    Kv(control::kv::Arguments),
    #[cfg(all(unix, feature = "agent"))]
    Publish(control::publish::Arguments),
    #[cfg(all(unix, feature = "agent"))]
    Subscribe(control::subscribe::Arguments),
    #[cfg(all(unix, feature = "agent"))]
    Query(control::query::Arguments),
    #[cfg(all(unix, feature = "agent"))]
    Stats(control::stats::Arguments),
    #[cfg(all(unix, feature = "agent"))]
    Owner(control::owner::Arguments),
    #[cfg(all(unix, feature = "agent"))]
    Tag(control::tag::Arguments),
    #[cfg(all(unix, feature = "agent"))]
    Gauge(control::gauge::Arguments),
    #[cfg(feature = "agent")]
    Search(node::search::Arguments),
    #[cfg(feature = "agent")]
    Keygen(node::keygen::Arguments),
    #[cfg(all(unix, feature = "agent"))]
    Keys(control::keys::Arguments),
    #[cfg(feature = "agent")]
    Replay(node::replay::Arguments),
    #[cfg(feature = "demo")]
    Check(verify::check::Arguments),
    #[cfg(feature = "checker")]
    Exact(verify::exact::Arguments),
    #[cfg(feature = "demo")]
    Explore(verify::explore::Arguments),
    #[cfg(feature = "checker")]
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
        match self {
            #[cfg(feature = "agent")]
            Self::Run(_) => {}
            _ => logs::begin()?,
        }
        let shuts_down_gracefully = match self {
            #[cfg(feature = "demo")]
            Self::Explore(_) => true,
            #[cfg(feature = "agent")]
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
            #[cfg(feature = "checker")]
            Self::Exact(arguments) => verify::exact::run(&arguments),
            #[cfg(feature = "checker")]
            Self::Simulate(arguments) => verify::simulate::run(&arguments),
            #[cfg(feature = "stress")]
            Self::Stress(arguments) => stress::run(&arguments),
            #[cfg(feature = "demo")]
            Self::Explore(arguments) => verify::explore::run(&arguments),
            #[cfg(feature = "agent")]
            Self::Run(arguments) => node::run::run(&arguments),
            #[cfg(all(unix, feature = "agent"))]
            Self::Members(arguments) => control::members::run(&arguments),
            #[cfg(all(unix, feature = "agent"))]
            Self::Status(arguments) => control::status::run(&arguments),
            #[cfg(all(unix, feature = "agent"))]
            Self::Send(arguments) => control::send::run(&arguments),
            #[cfg(all(unix, feature = "agent"))]
            Self::Events(arguments) => control::events::run(&arguments),
            #[cfg(all(unix, feature = "agent"))]
            Self::Kv(arguments) => control::kv::run(&arguments),
            #[cfg(all(unix, feature = "agent"))]
            Self::Publish(arguments) => control::publish::run(&arguments),
            #[cfg(all(unix, feature = "agent"))]
            Self::Subscribe(arguments) => control::subscribe::run(&arguments),
            #[cfg(all(unix, feature = "agent"))]
            Self::Query(arguments) => control::query::run(&arguments),
            #[cfg(all(unix, feature = "agent"))]
            Self::Reachability(arguments) => control::reachability::run(&arguments),
            #[cfg(all(unix, feature = "agent"))]
            Self::Stats(arguments) => control::stats::run(&arguments),
            #[cfg(all(unix, feature = "agent"))]
            Self::Owner(arguments) => control::owner::run(arguments),
            #[cfg(all(unix, feature = "agent"))]
            Self::Tag(arguments) => control::tag::run(&arguments),
            #[cfg(all(unix, feature = "agent"))]
            Self::Gauge(arguments) => control::gauge::run(&arguments),
            #[cfg(feature = "agent")]
            Self::Search(arguments) => node::search::run(&arguments),
            #[cfg(feature = "agent")]
            Self::Keygen(arguments) => node::keygen::run(&arguments),
            #[cfg(all(unix, feature = "agent"))]
            Self::Keys(arguments) => control::keys::run(&arguments),
            #[cfg(feature = "demo")]
            Self::Cluster(arguments) => verify::cluster::run(&arguments),
            #[cfg(feature = "agent")]
            Self::Replay(arguments) => node::replay::run(&arguments),
            Self::Completions(arguments) => completions::run(&arguments),
        }
    }
}
