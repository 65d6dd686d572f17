//! The subcommands, one file each.

mod bounds;
mod check;
mod cluster;
mod demo;
#[cfg(unix)]
mod events;
mod exact;
mod explore;
mod found;
mod group;
mod http;
mod keys;
#[cfg(unix)]
mod local;
mod logs;
mod machines;
mod member;
#[cfg(unix)]
mod members;
mod monitor;
mod numbers;
mod output;
mod proof;
mod replay;
mod replays;
mod report;
mod run;
mod search;
#[cfg(unix)]
mod send;
mod signals;
mod simulate;
#[cfg(unix)]
mod status;
mod text;
mod wish;

use anyhow::Result;
use clap::Subcommand;

pub(crate) use output::aside::finish_aside;
pub(crate) use output::fail_aside;

/// How a subcommand ended, which decides on the exit code.
pub(crate) enum Outcome {
    /// Everything held.
    Holds,
    /// A property failed, or a replay differed.
    Fails,
    /// Nothing failed, but a limit was reached before everything was checked.
    Incomplete,
    /// The time is over, and a message may still spread.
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

#[derive(Subcommand)]
pub(crate) enum Command {
    Demo(demo::Arguments),
    Check(check::Arguments),
    Exact(exact::Arguments),
    Simulate(Box<simulate::Arguments>),
    Explore(explore::Arguments),
    Run(Box<run::Arguments>),
    #[cfg(unix)]
    Members(members::Arguments),
    #[cfg(unix)]
    Status(status::Arguments),
    #[cfg(unix)]
    Send(send::Arguments),
    #[cfg(unix)]
    Events(events::Arguments),
    Search(search::Arguments),
    Keygen(keys::Arguments),
    #[cfg(unix)]
    Keys(keys::cluster::Arguments),
    Cluster(cluster::Arguments),
    Replay(replay::Arguments),
}

impl Command {
    /// Runs the subcommand, and returns when its output is written.
    pub(crate) fn run(self) -> Result<Outcome> {
        // A node begins its log when it has read its settings.
        if !matches!(self, Self::Run(_)) {
            logs::begin()?;
        }
        let ends_when_asked = matches!(self, Self::Explore(_) | Self::Run(_));
        let outcome = self.outcome();
        let is_written = output::finish();
        let outcome = outcome?;
        match is_written? {
            true if matches!(outcome, Outcome::Interrupted) => signals::end_interrupted(),
            true => Ok(outcome),
            // The process was asked to end before its output was read.
            false if ends_when_asked => {
                output::warn_of_unwritten();
                Ok(Outcome::Holds)
            }
            false => signals::end_interrupted(),
        }
    }

    fn outcome(self) -> Result<Outcome> {
        match self {
            Self::Demo(arguments) => demo::run(&arguments),
            Self::Check(arguments) => check::run(&arguments),
            Self::Exact(arguments) => exact::run(&arguments),
            Self::Simulate(arguments) => simulate::run(&arguments),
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
            Self::Search(arguments) => search::run(&arguments),
            Self::Keygen(arguments) => keys::generate(&arguments),
            #[cfg(unix)]
            Self::Keys(arguments) => keys::cluster::run(&arguments),
            Self::Cluster(arguments) => cluster::run(&arguments),
            Self::Replay(arguments) => replay::run(&arguments),
        }
    }
}
