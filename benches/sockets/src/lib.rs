//! What the comparisons share.

pub mod counters;

use std::env;
use std::process::Command;

use anyhow::Result;

/// A command that runs this program in a network namespace of its own, so that only its packets count.
/// Loopback has the MTU of ordinary Ethernet there.
pub fn isolated() -> Result<Command> {
    let mut command = Command::new("unshare");
    command
        .args(["--user", "--map-root-user", "--net", "sh", "-c"])
        .arg(r#"ip link set lo mtu 1500 up && exec "$0" "$@""#)
        .arg(env::current_exe()?);
    Ok(command)
}

pub fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values: Vec<_> = values.collect();
    values.sort_unstable_by(f64::total_cmp);
    values[values.len() / 2]
}

/// The round with the median ratio. Its figures were measured under the same load of the host, and their
/// quotient is that ratio.
pub fn median_round<T>(rounds: impl Iterator<Item = T>, ratio: impl Fn(&T) -> f64) -> T {
    let mut rounds: Vec<_> = rounds.collect();
    rounds.sort_by(|a, b| ratio(a).total_cmp(&ratio(b)));
    rounds.swap_remove(rounds.len() / 2)
}
