//! The replicated map on loopback: beside the `chitchat` crate, and alone with a million keys.
//!
//! The contestants do not do the same work: see `README.md`.

mod announce;
mod compare;
mod copy;
mod entry;
mod filled;
mod replica;
mod spread;

use std::env;
use std::num::NonZero;
use std::os::unix::process::CommandExt;
use std::time::Duration;

use anyhow::{Context, Result, bail};

const USAGE: &str = "usage: map [--interval MILLISECONDS] | map announce [NODES] | map copy [KEYS]";

fn main() -> Result<()> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match arguments[..] {
        [] => isolate(["compare", "500"]),
        ["--interval", interval] => isolate(["compare", interval]),
        ["announce"] => isolate(["announcements", "100"]),
        ["announce", nodes] => isolate(["announcements", nodes]),
        ["copy"] => isolate(["copies", "1000000"]),
        ["copy", keys] => isolate(["copies", keys]),
        // Internal subcommands, with which the benchmark starts its own processes.
        ["compare", interval] => compare::print(Duration::from_millis(positive(interval)? as u64)),
        ["announcements", nodes] => announce::print(positive(nodes)?),
        ["copies", keys] => copy::print(positive(keys)?),
        ["source", keys] => copy::node::source(positive(keys)?, None),
        ["source", keys, data_dir] => copy::node::source(positive(keys)?, Some(data_dir)),
        ["new", keys, seed] => copy::node::new(positive(keys)?, seed, None),
        ["new", keys, seed, data_dir] => copy::node::new(positive(keys)?, seed, Some(data_dir)),
        _ => bail!(USAGE),
    }
}

/// Continues with an internal subcommand, in a network namespace of its own.
fn isolate(arguments: [&str; 2]) -> Result<()> {
    let error = sockets::isolated()?.args(arguments).exec();
    Err(error).context("cannot start `unshare`; install util-linux")
}

fn positive(argument: &str) -> Result<usize> {
    Ok(argument.parse::<NonZero<usize>>().context(USAGE)?.get())
}
