//! The subcommands, one file each.

#[cfg(unix)]
mod ask;
#[cfg(feature = "command")]
mod bounds;
mod certificates;
#[cfg(feature = "command")]
mod check;
mod client;
#[cfg(feature = "command")]
mod cluster;
mod completions;
mod confirmation;
#[cfg(feature = "command")]
mod demo;
#[cfg(unix)]
mod events;
#[cfg(feature = "command")]
mod exact;
#[cfg(feature = "command")]
mod explore;
#[cfg(feature = "command")]
mod figure;
#[cfg(unix)]
mod gauge;
mod keys;
#[cfg(unix)]
mod kv;
mod lines;
#[cfg(unix)]
mod local;
mod logs;
mod machines;
#[cfg(unix)]
mod members;
mod numbers;
mod output;
#[cfg(unix)]
mod owner;
mod parse;
#[cfg(unix)]
mod payload;
#[cfg(unix)]
mod publish;
mod query;
mod replay;
#[cfg(feature = "command")]
mod replays;
#[cfg(feature = "command")]
mod report;
#[cfg(unix)]
mod requirement;
mod run;
mod search;
mod sections;
#[cfg(unix)]
mod selection;
#[cfg(unix)]
mod send;
mod signals;
#[cfg(feature = "command")]
mod simulate;
#[cfg(unix)]
mod stats;
#[cfg(unix)]
mod status;
#[cfg(feature = "stress")]
mod stress;
#[cfg(unix)]
mod subscribe;
#[cfg(unix)]
mod tag;
mod text;

use anyhow::Result;
use clap::Subcommand;

pub(crate) use output::log_error;
pub(crate) use output::stderr::flush_stderr;

/// How a subcommand ended, which determines the exit code.
pub(crate) enum Outcome {
    /// Everything held.
    Holds,
    /// A property failed, or a replay differed.
    Fails,
    /// Nothing failed, but a limit was reached before everything was checked.
    Incomplete,
    /// The timeout expired, and a message or a write may still spread, or a member is silent.
    #[cfg(unix)]
    Open,
    /// The command was interrupted. What it has printed is complete.
    Interrupted,
}

impl Outcome {
    fn of(holds: bool) -> Self {
        if holds { Self::Holds } else { Self::Fails }
    }
}

// In the order of the help, whose groups are in `help.rs`.
#[derive(Subcommand)]
pub(crate) enum Command {
    Run(Box<run::Arguments>),
    #[cfg(unix)]
    Status(status::Arguments),
    #[cfg(unix)]
    Members(members::Arguments),
    #[cfg(unix)]
    Events(events::Arguments),
    #[cfg(unix)]
    Send(send::Arguments),
    #[cfg(unix)]
    Kv(kv::Arguments),
    #[cfg(unix)]
    Publish(publish::Arguments),
    #[cfg(unix)]
    Subscribe(subscribe::Arguments),
    #[cfg(unix)]
    Query(ask::Arguments),
    #[cfg(unix)]
    Stats(stats::Arguments),
    #[cfg(unix)]
    Owner(owner::Arguments),
    #[cfg(unix)]
    Tag(tag::Arguments),
    #[cfg(unix)]
    Gauge(gauge::Arguments),
    Search(search::Arguments),
    Keygen(keys::Arguments),
    #[cfg(unix)]
    Keys(keys::cluster::Arguments),
    Replay(replay::Arguments),
    #[cfg(feature = "command")]
    Check(check::Arguments),
    #[cfg(feature = "command")]
    Exact(exact::Arguments),
    #[cfg(feature = "command")]
    Explore(explore::Arguments),
    #[cfg(feature = "command")]
    Simulate(Box<simulate::Arguments>),
    #[cfg(feature = "stress")]
    Stress(stress::Arguments),
    #[cfg(feature = "command")]
    Demo(demo::Arguments),
    #[cfg(feature = "command")]
    Cluster(cluster::Arguments),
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
            #[cfg(feature = "command")]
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
            // A shutdown signal arrived before its output was read.
            false if shuts_down_gracefully => {
                output::warn_of_unwritten();
                Ok(Outcome::Holds)
            }
            false => signals::exit_interrupted(),
        }
    }

    fn outcome(self) -> Result<Outcome> {
        match self {
            #[cfg(feature = "command")]
            Self::Demo(arguments) => demo::run(&arguments),
            #[cfg(feature = "command")]
            Self::Check(arguments) => check::run(&arguments),
            #[cfg(feature = "command")]
            Self::Exact(arguments) => exact::run(&arguments),
            #[cfg(feature = "command")]
            Self::Simulate(arguments) => simulate::run(&arguments),
            #[cfg(feature = "stress")]
            Self::Stress(arguments) => stress::run(&arguments),
            #[cfg(feature = "command")]
            Self::Explore(arguments) => explore::run(&arguments),
            Self::Run(arguments) => run::run(&arguments),
            #[cfg(unix)]
            Self::Members(arguments) => members::run(&arguments),
            #[cfg(unix)]
            Self::Status(arguments) => status::run(&arguments),
            #[cfg(unix)]
            Self::Send(arguments) => send::run(&arguments),
            #[cfg(unix)]
            Self::Events(arguments) => events::run(&arguments),
            #[cfg(unix)]
            Self::Kv(arguments) => kv::run(&arguments),
            #[cfg(unix)]
            Self::Publish(arguments) => publish::run(&arguments),
            #[cfg(unix)]
            Self::Subscribe(arguments) => subscribe::run(&arguments),
            #[cfg(unix)]
            Self::Query(arguments) => ask::run(&arguments),
            #[cfg(unix)]
            Self::Stats(arguments) => stats::run(&arguments),
            #[cfg(unix)]
            Self::Owner(arguments) => owner::run(arguments),
            #[cfg(unix)]
            Self::Tag(arguments) => tag::run(&arguments),
            #[cfg(unix)]
            Self::Gauge(arguments) => gauge::run(&arguments),
            Self::Search(arguments) => search::run(&arguments),
            Self::Keygen(arguments) => keys::generate(&arguments),
            #[cfg(unix)]
            Self::Keys(arguments) => keys::cluster::run(&arguments),
            #[cfg(feature = "command")]
            Self::Cluster(arguments) => cluster::run(&arguments),
            Self::Replay(arguments) => replay::run(&arguments),
            Self::Completions(arguments) => completions::run(&arguments),
        }
    }
}
