//! The choices that have no safe default. A node starts only after its user has made them.

use anyhow::{Result, ensure};
use rumormill::node::is_on_network;

use super::Settings;

/// How to encrypt a cluster. An operator should need no other text.
const KEY_RECIPE: &str = "run `rumormill keygen group.key` on one host, copy that file to the others with \
                          `scp -p`, and start every node with --key-file group.key";

/// Refuses a node that any host could join.
pub(super) fn check_key(settings: &Settings, has_secret: bool) -> Result<()> {
    ensure!(
        has_secret || settings.insecure || !is_on_network(settings.bind),
        "other hosts can reach {}, and the node has no key; {KEY_RECIPE}. To let any host read and change the \
         cluster's data instead, set `insecure` (--insecure)",
        settings.bind
    );
    Ok(())
}

/// Refuses handlers that a stranger could run. On the loopback, every user of the host is such a stranger.
pub(super) fn check_handlers(settings: &Settings, accepts_plaintext: bool) -> Result<()> {
    ensure!(
        settings.handlers.is_empty() || settings.insecure || !accepts_plaintext,
        "the node has handlers but accepts unencrypted traffic, so any user who reaches its port could run them; \
         {KEY_RECIPE}. Leave --encryption at `require`. To let anybody run them instead, set `insecure` (--insecure)"
    );
    Ok(())
}

/// Refuses a node of a real cluster that would lose its map without the user's knowledge.
pub(super) fn check_storage(settings: &Settings) -> Result<()> {
    // A scheduler's members return without their disks, and an overlay has no map.
    let needs_no_disk =
        settings.in_memory || settings.config.scheduler.is_some() || settings.is_overlay();
    ensure!(
        settings.data_dir.is_some() || needs_no_disk || !is_on_network(settings.bind),
        "the node has no data directory, so stopping all nodes would erase the map; give each node its own, such as \
         --data-dir rumormill-data. To keep the map only in memory instead, set `in_memory` (--in-memory)"
    );
    Ok(())
}
