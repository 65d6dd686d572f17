//! `rumormill kv delete`: deletes a key, or the keys with a prefix.

use std::pin::pin;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::Args;
use rumormill_agent::protocol::Answer;
use rumormill_agent::protocol::map::{self, Change, DeletePrefix, Get, Lookup, Prefix, Written};
use rumormill_agent::protocol::request::Request;
use rumormill_tokio::cluster::map::Write;
use serde_json::Value;
use tokio::time::timeout;

use super::stream;
use super::write::{ConfirmationFlags, report, report_keys};
use crate::command::Outcome;
use crate::command::control::common::freshness::FreshnessFlag;
use crate::command::control::common::local::{Target, unexpected};
use crate::command::support::output::{Output, log_warn, printable};

/// How often the command checks that the node still responds, during a long deletion.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// The time limit for the lookups behind `hint`. Reads block on a node that is not synchronized,
/// and must not delay the delete for long.
const HINT_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Args)]
pub(super) struct Delete {
    /// The key, or with --prefix the beginning of the keys
    #[arg(required_unless_present = "everything")]
    key: Option<String>,
    /// Delete the keys that `kv list KEY` prints, and say how many; KEY must not be empty
    ///
    /// The node deletes only the keys that it can see, so hidden ephemeral entries and keys that have not arrived yet
    /// survive.
    #[arg(long)]
    prefix: bool,
    /// Delete all keys of the map
    #[arg(long, conflicts_with_all = ["key", "prefix"])]
    everything: bool,
    /// With --prefix or --everything, delete the keys that the node has, even if it has never had the whole map
    #[arg(long)]
    allow_stale: bool,
    #[command(flatten)]
    confirming: ConfirmationFlags,
}

pub(super) async fn run(target: &Target, delete: &Delete, output: Output) -> Result<Outcome> {
    let &Delete { ref key, prefix, everything, allow_stale, ref confirming } = delete;
    let key = key.clone().unwrap_or_default();
    let local = confirming.local;
    let wanted = confirming.wanted()?;
    if !prefix && !everything {
        Write::delete(&key).validate()?;
        let hint = timeout(HINT_TIMEOUT, hint(target, &key)).await;
        let request = Request::Delete(map::Delete { key, local, wanted });
        let written = confirming.send(&mut target.connect().await?, &request).await?;
        let outcome = report(&written, "deleted", output)?;
        if let Ok(Ok(Some(hint))) = hint {
            log_warn(printable(&hint));
        }
        return Ok(outcome);
    }
    ensure!(
        everything || !key.is_empty(),
        "the prefix is empty, so nothing was deleted; to delete all keys, use --everything"
    );
    let request =
        Request::DeletePrefix(DeletePrefix { prefix: key, everything, allow_stale, local, wanted });
    let written = send(target, &request).await?;
    if let Some(mark) = &written.mark {
        FreshnessFlag::default().check_map(mark)?;
    }
    report_keys(&written, "deleted", output)
}

/// Returns a hint for the user if `key` does not exist, but other keys begin with it. The user then
/// probably forgot `--prefix`.
async fn hint(target: &Target, key: &str) -> Result<Option<String>> {
    let mut node = target.connect().await?;
    let prefix = key.trim_end_matches('*');
    let lookup = node
        .ask::<Value>(&Request::Get(Get {
            key: key.into(),
            refuse_stale: false,
            allow_stale: false,
        }))
        .await?;
    if !matches!(lookup, Answer::Value(Lookup { item: None, .. })) {
        return Ok(None);
    }
    node.write(&Request::List(Prefix { prefix: prefix.into(), ..Prefix::default() })).await?;
    let remaining = match prefix {
        "" => "all keys remain; to delete them, use --everything".into(),
        _ => format!(
            "the keys that begin with `{prefix}` remain; to delete them, give that with --prefix"
        ),
    };
    let has_keys = matches!(stream::next(&mut node).await?, Change::Put(_));
    Ok(has_keys.then(|| format!("there was no key `{key}`, and {remaining}")))
}

/// Sends the deletion of a prefix. Its duration depends on the number of keys, so there is no
/// timeout while the node answers other requests.
async fn send(target: &Target, request: &Request) -> Result<Written> {
    let mut node = target.connect().await?;
    let mut check = target.connect().await?;
    let mut answer = pin!(node.ask_for::<Value>(request, Duration::MAX));
    loop {
        match timeout(CHECK_INTERVAL, &mut answer).await {
            Ok(answer) => {
                let Answer::Written(written) = answer? else { return Err(unexpected()) };
                return Ok(written);
            }
            Err(_) => check.reopen().await.context("some keys may have been deleted")?,
        }
    }
}
