//! The command `rumormill`.
//!
//! This crate holds the subcommands, one in each module: flags go in, and text or JSON comes out. It may depend on
//! every other crate of rumormill. It has no logic of a node, and no crate depends on it.
#![deny(unsafe_code)]
#![cfg_attr(
    not(all(unix, feature = "checker", feature = "stress")),
    allow(
        dead_code,
        unused_imports,
        reason = "shared modules also serve the subcommands that are left out"
    )
)]

mod command;
mod help;
#[cfg(all(test, unix, feature = "checker", feature = "stress"))]
mod reference;
mod usage;

use std::ffi::OsString;
use std::fmt::Display;
use std::process::ExitCode;

use clap::{CommandFactory, Parser};

/// Gossip protocols whose state machines are model-checked, and then run unchanged on sockets
///
/// Exit codes: 0 success; 1 a negative result, such as a violated property, an unmet delivery requirement, a missing key
/// or a replay that differs; 2 an error, such as wrong usage; 3 a limit was reached before everything was checked; 4 timed
/// out, and a message or a write may still spread, or a member is silent. On Ctrl-C, subcommands that serve until they
/// are stopped, such as `run`, exit with 0; the others are interrupted like any program.
#[derive(Parser)]
#[command(name = "rumormill", version)]
struct Arguments {
    #[command(subcommand)]
    command: command::Command,
}

fn parse(command_line: impl Iterator<Item = OsString>) -> Result<Arguments, clap::Error> {
    usage::parse(help::grouped(Arguments::command()), command_line)
}

fn main() -> ExitCode {
    let arguments = match parse(std::env::args_os()) {
        Ok(arguments) => arguments,
        Err(error) => match usage::in_a_line(&error) {
            Some(line) => return fail(line),
            None => error.exit(),
        },
    };
    let code = match arguments.command.run() {
        Ok(command::Outcome::Success | command::Outcome::Interrupted) => ExitCode::SUCCESS,
        Ok(command::Outcome::Fails) => ExitCode::from(1),
        Ok(command::Outcome::Incomplete) => ExitCode::from(3),
        #[cfg(all(unix, feature = "agent"))]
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
