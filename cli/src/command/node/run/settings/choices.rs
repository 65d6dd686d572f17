//! The choices that have no safe default. A node starts only after its user has made them.

use anyhow::{Result, ensure};
use rumormill_tokio::cluster::Encryption;
use rumormill_tokio::is_on_network;

use super::Settings;

/// How to encrypt a cluster. An operator should need no other text.
const KEY_RECIPE: &str = "run `rumormill keygen group.key` on one host, copy that file to the others with \
                          `scp -p`, and start every node with --key-file group.key and with --join for the address of \
                          another";

/// Refuses a node that any host could join, and handlers that any user of this host could run.
pub(super) fn check_key(settings: &Settings, has_secret: bool) -> Result<()> {
    if has_secret || settings.node.insecure {
        return Ok(());
    }
    ensure!(
        !is_on_network(settings.bind),
        "other hosts can reach {}, and the node has no key or certificates; {KEY_RECIPE}. To let any host read and \
         change the cluster's data instead, set `insecure` (--insecure)",
        settings.bind
    );
    ensure!(
        settings.handlers.is_empty(),
        "the node has handlers but accepts unencrypted traffic, so any user of this host could run them; {KEY_RECIPE}. \
         To let anybody run them instead, set `insecure` (--insecure)"
    );
    Ok(())
}

/// Refuses handlers while a node with a key still accepts strangers.
pub(super) fn check_stage(settings: &Settings) -> Result<()> {
    let is_staged = settings.keys.is_some()
        && settings.tls.is_none()
        && settings.config.encryption != Encryption::Require;
    ensure!(
        settings.handlers.is_empty() || settings.node.insecure || !is_staged,
        "the node has handlers but accepts unencrypted traffic, so anybody who reaches its port could run them; set \
         --encryption require. To let anybody run them instead, set `insecure` (--insecure)"
    );
    Ok(())
}

/// Refuses a node of a real cluster that would lose its map without the user's knowledge.
pub(super) fn check_storage(settings: &Settings) -> Result<()> {
    let needs_data_dir =
        is_on_network(settings.bind) && settings.node.needs_data_dir(&settings.config);
    ensure!(
        settings.node.data_dir.is_some() || !needs_data_dir,
        "the node has no data directory, so stopping all nodes would erase the map; give each node its own, such as \
         --data-dir rumormill-data. To keep the map only in memory instead, set `in_memory` (--in-memory)"
    );
    Ok(())
}
