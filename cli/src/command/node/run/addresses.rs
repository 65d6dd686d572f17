//! Checks the address that the node advertises, and handles a change of the host's address.

use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Error, Result, anyhow, ensure};
use rumormill_tokio::cluster::{Cluster, JoinError, NotReady, Seed, StartError};
use rumormill_tokio::is_on_network;

use super::errors::warn_unchanged;
use super::settings::{Arguments, Settings};
use crate::command::support::output::{log_info, log_warn};

/// How long `--check-config` waits for the seeds' addresses, if it needs them to choose the node's.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// For `--check-config`: determines which address the node would advertise, and fails if it cannot
/// choose one. Other errors are ignored here, because they are reported when the settings are read.
pub(super) async fn check(settings: &Settings) -> Result<()> {
    match settings.builder().join_timeout(LOOKUP_TIMEOUT).advertised_ip().await {
        Ok(ip) if settings.bind.ip().is_unspecified() => {
            log_info(format_args!("the node would advertise {ip}"));
            warn_of_loopback(ip, settings);
        }
        Ok(ip) => warn_of_loopback(ip, settings),
        Err(error @ (JoinError::Advertise(_) | JoinError::AdvertisedName(_))) => {
            return Err(name_flag(error));
        }
        Err(_) => {}
    }
    Ok(())
}

/// Warns of a mix of loopback and other addresses, which works only through a proxy or on one host.
pub(super) fn warn_of_loopback(advertised: IpAddr, settings: &Settings) {
    let is_remote = |seed: &Seed| matches!(seed, Seed::Address(it) if !it.ip().is_loopback());
    if settings.bind.ip().is_loopback() && !advertised.is_loopback() {
        log_warn(format_args!(
            "the node advertises {advertised}, but listens only on the loopback; set --bind, such as 0.0.0.0:7101"
        ));
    } else if advertised.is_loopback()
        && settings.node.advertise.is_some()
        && settings.join.iter().any(is_remote)
    {
        log_warn(format_args!(
            "other hosts cannot reach the node at {advertised}; check --advertise"
        ));
    }
}

/// Explains why a node on a network address that starts without seeds will hold back its answers.
pub(super) fn announce_founding(cluster: &Cluster) {
    let is_founding = cluster.readiness() == Err(NotReady::Founding);
    if is_founding && is_on_network(cluster.address()) && cluster.config().expected_size.is_none() {
        log_info(
            "the node has no seed, so it confirms nothing until another node joins, or 60 probe intervals have passed; \
             if it is meant to be alone, set --expected-size 1",
        );
    }
}

/// Adds the relevant flags to an error of the start, since the library's errors name no flags.
pub(super) fn name_flag(error: JoinError) -> Error {
    match error {
        JoinError::Advertise(_) | JoinError::AdvertisedName(_) => anyhow!("{error} (--advertise)"),
        JoinError::Start(StartError::OtherCluster(_)) => {
            anyhow!("{error} (--label, --adopt-data-from)")
        }
        error => error.into(),
    }
}

/// Logs that the host's address has changed. Fails with `--json` or `--record`, whose output cannot
/// cover a second node.
pub(super) fn announce_move(
    cluster: &Cluster,
    to: IpAddr,
    arguments: &Arguments,
    settings: &Settings,
) -> Result<()> {
    let from = cluster.address().ip();
    ensure!(
        !arguments.json && settings.record.is_none(),
        "the host's address has changed from {from} to {to}, and --json and --record cover only one node; start it again"
    );
    log_info(format_args!("the host's address has changed from {from} to {to}; rejoining"));
    Ok(())
}

/// Reads the settings again for the node that rejoins at a new address, since a reload or a key
/// rotation may have changed them.
///
/// If the settings are now invalid, the previous settings stay in use. In either case, the node
/// keeps its current tags, which `rumormill tag` may have set.
pub(super) fn settings_after_move(
    arguments: &Arguments,
    mut before: Settings,
    node: &Cluster,
) -> Settings {
    let mut settings = Settings::of(arguments, node.tls()).unwrap_or_else(|error| {
        warn_unchanged(&error);
        before.keep_changes_of(node);
        before
    });
    settings.keep_tags_of(node);
    settings
}
