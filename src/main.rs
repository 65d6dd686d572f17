//! The command `rumormill`.
#![forbid(unsafe_code)]
#![cfg_attr(
    not(all(unix, feature = "command")),
    allow(dead_code, reason = "shared modules also serve the subcommands that are left out")
)]

mod command;
#[cfg(all(test, unix, feature = "command"))]
mod reference;
mod usage;

use std::fmt::Display;
use std::process::ExitCode;

use clap::Parser;

/// Check, simulate and run gossip protocols. All three use the same state machines.
///
/// Exit codes: 0 everything holds; 1 a property fails, or a replay differs; 2 an error, such as wrong usage;
/// 3 a limit was reached before everything was checked; 4 the time is over, and a message may still spread. Ctrl-C ends `explore` and `run` with 0, and interrupts
/// the others, like any program.
#[derive(Parser)]
#[command(version)]
struct Arguments {
    #[command(subcommand)]
    command: command::Command,
}

fn main() -> ExitCode {
    let arguments: Arguments = match usage::parse() {
        Ok(arguments) => arguments,
        Err(error) => match usage::in_a_line(&error) {
            Some(line) => return fail(line),
            None => error.exit(),
        },
    };
    let code = match arguments.command.run() {
        Ok(command::Outcome::Holds | command::Outcome::Interrupted) => ExitCode::SUCCESS,
        Ok(command::Outcome::Fails) => ExitCode::from(1),
        Ok(command::Outcome::Incomplete) => ExitCode::from(3),
        #[cfg(unix)]
        Ok(command::Outcome::Open) => ExitCode::from(4),
        Err(error) => fail(format_args!("{error:#}")),
    };
    command::flush_stderr();
    code
}

fn fail(reason: impl Display) -> ExitCode {
    command::log_error(usage::without_keys(&reason.to_string()));
    ExitCode::from(2)
}
